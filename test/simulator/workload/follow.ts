import type { JobWatcher, Watch } from '../../../src/cluster/node/index.js';
import type { Watched } from '../../checker/history.js';
import type { SimNode } from '../cluster.js';
import type { WorkloadContext } from './context.js';
import { isNotFound, recordRead } from './reads.js';
import { NAMESPACE } from './specs.js';
import { seenOf } from './text.js';

/**
 * Reason for the end of a watch. `broken`: the connection or the node failed. `left`: the client left. `refused`: the watch never
 * began. `absent`: the job does not exist.
 */
export type WatchEnd = 'ended' | 'broken' | 'left' | 'refused' | 'absent';

export interface WatchOptions {
  readonly by: string;
  /** Unique for each watch. */
  readonly watch: string;
  readonly job: string;
  /** Time after which the client leaves, in milliseconds; 0: it stays to the end. */
  readonly leaveAfterMs: number;
}

/** Follows a job through one node until the watch ends, and records all events. */
export function follow(context: WorkloadContext, target: SimNode, options: WatchOptions): Promise<WatchEnd> {
  const { world } = context;
  const { by, watch, job } = options;
  return new Promise((resolve, reject) => {
    let isEnded = false;
    let hasEvents = false;
    let opened: Watch | null = null;
    const processNumber = target.processNumber;
    const record = (event: Watched['event'], seen: Watched['seen']): void =>
      context.record({ type: 'watched', at: world.now, watch, node: target.name, job, event, seen });
    const leave = options.leaveAfterMs > 0 ? world.after(options.leaveAfterMs, () => end('left')) : null;
    const end = (reason: WatchEnd): void => {
      if (isEnded) return;
      isEnded = true;
      leave?.cancel();
      if (reason !== 'ended' && hasEvents) record('broken', null);
      if (reason === 'left' && target.processNumber === processNumber)
        target.attached(async () => opened?.close()).catch(() => {});
      resolve(reason);
    };
    const watcher: JobWatcher = {
      state: (kind, view) => {
        if (isEnded) return;
        hasEvents = true;
        record(kind, seenOf(view));
        if (kind === 'ended') end('ended');
      },
      progress: () => {},
      data: () => {},
      dataGap: () => {},
      failed: () => end('broken'),
    };
    context
      .call(
        by,
        target,
        (node, { signal }) => {
          const read = { consistency: 'linearizable', minRevision: 0, signal: signal! } as const;
          return node.watchJob(NAMESPACE, job, watcher, read);
        },
        (reply) => {
          // A reply that the job does not exist counts as a read.
          if (isNotFound(reply)) recordRead(context, by, job, 'linearizable', reply);
          if (reply.value === null) end(isNotFound(reply) ? 'absent' : 'refused');
          else opened = reply.value;
        },
      )
      .then(() => {
        if (isEnded) return;
        // Detects the loss of the connection: the promise passed to `attached` never resolves, so `attached` rejects when the
        // process dies.
        if (target.processNumber !== processNumber) end('broken');
        else target.attached(() => new Promise<never>(() => {})).catch(() => end('broken'));
      })
      .catch(reject);
  });
}
