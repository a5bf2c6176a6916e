import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { RealCluster } from '../support/real-cluster.js';
import { REQUIRED } from '../support/required.js';
import { NO_STRACE, readTrace, straceTo, type Traced, whyNoStrace } from '../support/strace.js';

/**
 * Goal: an acknowledged submission is on disk, after fdatasync, on a majority (docs/using/guarantees.md, promise 1). SIGKILL
 * does not affect the page cache, so the other tests cannot prove that data is synced. Here every node runs under strace.
 * For each submission, two nodes must have written its payload to their log and completed the fdatasync of that file
 * between the submission and its acknowledgement.
 */
const reason = whyNoStrace();
const SUBMISSIONS = 30;

interface Submission {
  readonly marker: string;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

/**
 * Returns the time at which the payload with this marker became durable at a node. That is the end of the first sync that began
 * after the payload was written. Infinity if there was no such sync.
 */
function durableMs(trace: readonly Traced[], marker: string): number {
  const write = trace.find((one) => one.kind === 'write' && one.shown.includes(marker));
  if (write === undefined) return Number.POSITIVE_INFINITY;
  const sync = trace.find(
    (one) => one.kind === 'sync' && one.file === write.file && one.begunMs >= write.doneMs,
  );
  return sync?.doneMs ?? Number.POSITIVE_INFINITY;
}

it.runIf(REQUIRED)('strace is installed in CI', () => {
  // Only a missing strace is a failure. If the system forbids tracing, the test below is skipped, with the reason in its title.
  expect(reason).not.toBe(NO_STRACE);
});

describe.skipIf(reason !== null)(`syncing${reason === null ? '' : ` (skipped: ${reason})`}`, () => {
  let cluster: RealCluster;
  afterEach(async () => {
    await cluster.remove();
  });

  it('acknowledges a submission only after two nodes have it on disk', async () => {
    const traces = new Map<string, string>();
    cluster = await RealCluster.prepare({
      wrap: (name, directory) => {
        traces.set(name, join(directory, `${name}.trace`));
        return straceTo(traces.get(name)!);
      },
      // Tracing slows the nodes down. Longer timeouts avoid elections and nodes marked as down.
      flags: ['--election-timeout-ms', '3000', '--node-down-ms', '10000'],
    });
    for (const node of cluster.nodes) node.start();
    await cluster.ready();

    const submissions: Submission[] = [];
    for (const node of cluster.nodes) {
      const client = cluster.client({ only: node.name });
      await client.submit('warm-up');
      for (let i = 0; i < SUBMISSIONS; i++) {
        const marker = `<${node.name} marker ${i}>`;
        // Times are whole milliseconds. The rounding extends the measured interval by at most one millisecond at each
        // end.
        const sentMs = Date.now();
        await client.submit('sync', marker);
        submissions.push({ marker, sentMs, acknowledgedMs: Date.now() + 1 });
      }
      await client.close();
    }
    await Promise.all(cluster.nodes.map((node) => node.end('SIGTERM')));

    const logs = [...traces.values()].map(readTrace);
    let waits = 0;
    for (const { marker, sentMs, acknowledgedMs } of submissions) {
      const durable = logs.map((log) => durableMs(log, marker)).sort((a, b) => a - b);
      expect(durable[0]!, marker).toBeGreaterThanOrEqual(sentMs);
      expect(durable[1]!, `${marker}: second node`).toBeLessThanOrEqual(acknowledgedMs);
      waits += acknowledgedMs - durable[1]!;
    }
    console.log(
      `${submissions.length} submissions; acknowledged ${(waits / submissions.length).toFixed(1)} ms after the second sync`,
    );
  });
});
