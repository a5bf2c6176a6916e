/** Goal: the events of a job keep their order while they wait for room, and its watchers share their bytes. */
import { expect, it } from 'vitest';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import type { JobView } from '../../../../../src/cluster/state/types.js';
import { PacedWatcher } from '../../../../../src/server/api/common/paced-watcher.js';
import { Outflow } from '../../../../../src/shared/base/transit/outflow.js';
import { DEFAULT_TRANSIT_PLAN } from '../../../../../src/shared/base/transit/plan.js';
import { Transit } from '../../../../../src/shared/base/transit/transit.js';
import { jobView } from '../grpc/fake-node.js';
import { ManualClock } from '../grpc/manual-clock.js';

const SIZE = 100_000;
const ended = (fill = 1) =>
  jobView({ state: 'succeeded', retentionMs: -1, result: Buffer.alloc(SIZE, fill) });

/** The share `sending` is full until `free`. */
function start(getJob = (): Promise<JobView> => Promise.resolve(ended())) {
  const clock = new ManualClock();
  const transit = new Transit(clock, { ...DEFAULT_TRANSIT_PLAN, sending: SIZE, slow: 10 * SIZE });
  const flowOf = (cut = () => {}) =>
    new Outflow(transit, { name: 'a', isWorker: false }, { address: () => '', movedBytes: () => null, cut });
  const blocker = flowOf();
  blocker.add(2 * SIZE);
  const watch = (backlogBytesMax = 3 * SIZE) => {
    const events: string[] = [];
    const flow = flowOf(() => events.push('cut'));
    const send = (event: string) => {
      events.push(event);
      flow.add(0);
    };
    const watcher = {
      state: (kind: string, { result }: JobView) => send(`${kind} ${result.length} ${result[0]}`),
      progress: (numerator: number) => send(`progress ${numerator}`),
      data: (_: number, first: number) => send(`data ${first}`),
      dataGap: (_: number, from: number, to: number) => send(`gap ${from}-${to}`),
      failed: ({ code }: GearmeshError) => send(code),
    };
    return { events, paced: new PacedWatcher({ api: { getJob }, flow, watcher, backlogBytesMax }) };
  };
  const free = async () => {
    blocker.close();
    await clock.walk(20, 1);
  };
  return { transit, watch, free };
}

it('rule: transit - all watchers share the events that wait, and get them in order', async () => {
  const { transit, watch, free } = start();
  const all = Array.from({ length: 30 }, () => watch());
  const [chunks, job] = [[Buffer.alloc(SIZE)], ended()];
  for (const { paced } of all) {
    paced.data(1, 0, chunks, 1);
    paced.progress(5, 9, '');
    paced.state('ended', job);
  }
  // The bytes of a view do not outlast the turn.
  job.result.fill(0);
  expect(transit.slow.used).toBeLessThan(2.2 * SIZE);
  await free();
  for (const { events } of all) expect(events).toEqual(['data 0', 'progress 5', `ended ${SIZE} 1`]);
  expect([transit.slow.used, transit.sending.used]).toEqual([0, 0]);
});

it('chunks beyond the backlog become one gap', async () => {
  const { watch, free } = start();
  const { paced, events } = watch();
  for (let first = 0; first < 9; first++) paced.data(1, first, [Buffer.alloc(SIZE)], 1);
  paced.state('ended', ended());
  await free();
  expect(events).toEqual(['data 0', 'data 1', 'data 2', 'gap 3-8', `ended ${SIZE} 1`]);
});

it('rule: transit - without gaps, the client that is furthest behind is disconnected, and the others miss nothing', async () => {
  const { transit, watch, free } = start();
  const [behind, other] = [watch(Infinity), watch(Infinity)];
  for (let first = 0; first < 12; first++) behind.paced.data(1, first, [Buffer.alloc(SIZE)], 1);
  for (let first = 0; first < 5; first++) other.paced.data(1, first, [Buffer.alloc(SIZE)], 1);
  await free();
  expect(behind.events).toEqual(['cut']);
  expect(other.events).toEqual([0, 1, 2, 3, 4].map((first) => `data ${first}`));
  expect(transit.slow.used).toBe(0);
});

it.each([
  [
    'is not that of a later job with the same id',
    () => Promise.resolve({ ...ended(2), seq: 99 }),
    'WRONG_STATE',
  ],
  ['is read again', () => Promise.resolve(ended(2)), `ended ${SIZE} 2`],
  [
    'does not look like a failure of its job if that is deleted',
    () => Promise.reject(new GearmeshError('NOT_FOUND')),
    'WRONG_STATE',
  ],
])('a result without room to wait %s', async (_, getJob, last) => {
  const { transit, watch, free } = start(getJob);
  const all = Array.from({ length: 30 }, () => watch());
  for (const { paced } of all) paced.state('ended', ended());
  expect(transit.slow.used).toBeLessThan(6 * SIZE);
  await free();
  expect([all[0]!.events, all.at(-1)!.events]).toEqual([[`ended ${SIZE} 1`], [last]]);
});
