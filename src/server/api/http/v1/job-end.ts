import type { JobWatcher, ReadOptions } from '../../../../cluster/node/contract/interface.js';
import type { GearmeshError } from '../../../../cluster/state/errors.js';
import type { JobView } from '../../../../cluster/state/types.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import { PacedWatcher } from '../../common/paced-watcher.js';
import type { Call } from './call.js';

function ignore(): void {}

/** Resolves with the job when it has ended, and with null after `waitMs`. Of the bytes of the job, only the result stays valid. */
export async function waitForEnd(
  { exchange, api, namespace }: Call,
  id: string,
  waitMs: number,
  consistency: ReadOptions['consistency'],
): Promise<JobView | null> {
  const { signal, clock } = exchange;
  let finish: (end: JobView | GearmeshError | null) => void = ignore;
  const finished = new Promise<JobView | GearmeshError | null>((resolve) => {
    finish = resolve;
  });
  const ignoring = { failed: finish, progress: ignore, data: ignore, dataGap: ignore };
  const { outflow } = exchange;
  const ended = (job: JobView): void => {
    // The answer is written later in this turn, and counts itself then.
    const { length } = job.result;
    outflow.add(length);
    void finished.then(() => outflow.release(length));
    finish({ ...job, payload: NO_BYTES, result: Buffer.from(job.result) });
  };
  const paced = new PacedWatcher({
    api,
    flow: outflow,
    watcher: { ...ignoring, state: (_, job) => ended(job) },
    backlogBytesMax: 0,
  });
  exchange.cleanUps.push(() => paced.close());
  const watcher: JobWatcher = {
    ...ignoring,
    state: (kind, job) => kind === 'ended' && paced.state(kind, job),
  };
  const watch = await exchange.step((call) =>
    api.watchJob(namespace, id, watcher, { ...call, consistency, minRevision: 0 }),
  );
  const timer = clock.setTimer(waitMs, () => paced.hasEnded || finish(null));
  if (signal.aborted) finish(signal.reason);
  else signal.addEventListener('abort', () => finish(signal.reason));
  const end = await finished;
  timer.cancel();
  watch.close();
  if (end instanceof Error) throw end;
  return end;
}
