import { describe, expect, it } from 'vitest';
import type { SimNode } from '../../../simulator/cluster.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const KIB = 1024;
const SNAPSHOT_BYTES = 512 * KIB;
const KEEP_BYTES = 64 * KIB;
/** Segment size of the simulated cluster. */
const SEGMENT_BYTES = 256 * KIB;
/** Number of jobs in one page of the state. */
const JOBS_PER_PAGE = 256;

/** Size of all log files, including those that are prepared or kept for reuse. */
function logBytes({ disk }: SimNode): number {
  const paths = disk.paths().filter((path) => path.includes('/wal/'));
  return paths.reduce((sum, path) => sum + disk.contentOf(path).length, 0);
}

/**
 * Goal: the log uses no more disk space than docs/operating/data-directory.md states, even if jobs arrive one by one, so that each fills a
 * block of 4 KiB.
 */
describe('the log under a light load', () => {
  it.each([1, 3])(
    'uses the documented disk space on %i nodes, with no more snapshots than necessary',
    async (nodes) => {
      let snapshots = 0;
      const fixture = await SimFixture.started(7, {
        nodes,
        snapshotLogBytes: SNAPSHOT_BYTES,
        keepLogBytes: KEEP_BYTES,
        observer: (name) => (name === 'n1' ? { snapshotTaken: () => snapshots++ } : {}),
      });
      const [node] = fixture.cluster.nodes;
      const first = node!.node!.booted!.core.appliedIndex;
      snapshots = 0;
      let most = 0;
      for (let i = 0; i < 500; i++) {
        await fixture.submit(fixture.leader);
        if (i % 25 === 0) most = Math.max(most, ...fixture.cluster.nodes.map(logBytes));
      }
      const written = (node!.node!.booted!.core.appliedIndex - first) * 4 * KIB;
      expect(written).toBeGreaterThan(3 * SNAPSHOT_BYTES);
      expect(most).toBeLessThanOrEqual(1.5 * SNAPSHOT_BYTES + KEEP_BYTES + 3 * SEGMENT_BYTES);
      expect(snapshots).toBeGreaterThan(0);
      expect(snapshots).toBeLessThanOrEqual(Math.ceil(written / SNAPSHOT_BYTES));
    },
  );

  it('causes snapshots that write at most twice as many bytes as the log, even if each entry changes another page', async () => {
    const fixture = await SimFixture.started(8, {
      nodes: 1,
      snapshotLogBytes: SNAPSHOT_BYTES,
      keepLogBytes: 0,
    });
    const { node, disk } = fixture.leader;
    // Jobs in 32 pages. Each change of a job writes its whole page again.
    const specs = Array.from({ length: 32 * JOBS_PER_PAGE }, () =>
      jobSpec({ id: node!.newJobId(), payload: Buffer.alloc(100) }),
    );
    for (let i = 0; i < specs.length; i += 1_024) {
      await fixture.settled(node!.submit('default', specs.slice(i, i + 1_024), { allOrNothing: true }));
    }
    await fixture.settled(node!.engine!.snapshots.take());
    const { before } = disk;
    let snapshots = 0;
    disk.before = async (operation) => {
      if (operation.kind === 'write' && operation.path.includes('/snapshots/')) snapshots += operation.bytes;
      await before!(operation);
    };
    const { appliedIndex } = node!.booted!.core;
    for (let i = 0; i < 512; i++) {
      const { id } = specs[(i % 32) * JOBS_PER_PAGE + (i >> 5)]!;
      await fixture.settled(
        node!.change('cancelJob', { namespace: 'default', id, reason: '', graceMs: 0 }, {}),
      );
    }
    const log = (node!.booted!.core.appliedIndex - appliedIndex) * 4 * KIB;
    expect(log).toBeGreaterThan(3 * SNAPSHOT_BYTES);
    expect(snapshots).toBeLessThanOrEqual(2 * log);
  });
});
