import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { purge, withClients } from '../bench-cluster.js';
import type { Context } from '../context.js';
import { quiet } from '../gauge.js';
import { submissionsDuring } from '../workloads/bulk.js';
import { checkouts, countedCluster } from './checkouts.js';

const PURGED = 'purged';
/** With the default of `--scale`, the backlog has 2 GiB. */
const BYTES_PER_SCALE = 2_148;
/** A purge is timed for at least this long, so that the deletion of its files counts. Milliseconds. */
const TIMED_MS = 2_000;

/** W38: the writes for a backlog with default settings, and the delay of other submissions while it is purged. */
export async function backlog({ options, report }: Context): Promise<void> {
  for (const checkout of checkouts(options)) {
    for (const kib of [16, 250]) {
      const { cluster, counters } = await countedCluster(checkout, {});
      try {
        const payload = randomBytes(kib * 1024);
        const jobs = 2 * Math.ceil((options.scale * BYTES_PER_SCALE) / payload.length / 2);
        const addHalf = async (): Promise<number> => {
          let left = jobs / 2;
          await withClients(cluster, (clients) =>
            Promise.all(
              Array.from({ length: 32 }, async (_, i) => {
                while (left-- > 0) await clients[i % clients.length]!.submit(PURGED, payload);
              }),
            ),
          );
          await quiet(
            cluster.nodes.map(({ pid }) => pid),
            5_000,
          );
          return ((await counters()).fileBytesWritten ?? Number.NaN) / (jobs * payload.length);
        };
        // The first half includes the zeros of the log files, which a node then reuses.
        const [early, writes] = [await addHalf(), await addHalf()];
        const idle = await submissionsDuring(cluster, () => sleep(TIMED_MS));
        const busy = await submissionsDuring(cluster, () =>
          Promise.all([purge(cluster, [PURGED]), sleep(TIMED_MS)]),
        );
        await cluster.agreedHash();
        report.add(
          'W38',
          `${jobs} jobs of ${kib} KiB: ${writes.toFixed(2)} bytes written per payload byte and node, ` +
            `${(2 * (writes - early)).toFixed(2)} in the second half; other submissions in ` +
            `${busy.seconds.toFixed(1)} s of their purge p99 ${busy.p99.toFixed(1)} ms, without it ${idle.p99.toFixed(1)} ms`,
          { writes, ratio: busy.p99 / idle.p99 },
          { side: checkout.side },
        );
      } finally {
        await cluster.remove();
      }
    }
  }
}
