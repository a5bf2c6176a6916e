/** Goal: a node reports an erasure only when no file has the bytes of a deleted job, and no step of it can lose another job. */
import { describe, expect, it } from 'vitest';
import { UNREFERENCED_MS } from '../../../../src/cluster/node/blobs/keeper.js';
import { marker, markersIn } from '../../../checker/markers.js';
import type { SimClusterOptions, SimNode } from '../../../simulator/cluster.js';
import { SeededRandom } from '../../../simulator/random.js';
import { SimFixture } from './sim-fixture.js';

const KIB = 1024;
const SMALL = {
  segmentBytes: 64 * KIB,
  snapshotLogBytes: 256 * KIB,
  keepLogBytes: 128 * KIB,
  jobsMemoryBytes: 128 * KIB,
  diskReserveBytes: 64 * KIB,
};
const SIZES = [0, 0, 0, 3_000, 3_000, 12_000];
const payloadOf = (job: number): Buffer =>
  Buffer.from(marker(job, 'payload') + '-'.repeat(SIZES[job % SIZES.length]!));
/** Few, so that no file is worth a rewrite without an erasure. The last jobs are in the newest files. */
const isDeleted = (job: number): boolean => job % 7 === 0;

/** Returns a cluster with jobs in the log, in a snapshot and in spill files, and deletes some of them. */
async function withDeletedJobs(count: number, options: Partial<SimClusterOptions> = {}) {
  const f = await SimFixture.started(1, { nodes: 1, ...SMALL, ...options });
  const api = f.leader.node!;
  const ids: string[] = [];
  for (let job = 0; job < count; job++) ids.push(await f.submit(f.leader, { payload: payloadOf(job) }));
  for (const { node } of f.cluster.nodes) await f.settled(node!.engine!.snapshots.take());
  const deleting = ids
    .filter((_, job) => isDeleted(job))
    .map(async (id) => {
      await api.change('cancelJob', { namespace: 'default', id, reason: '', graceMs: 0 }, {});
      await api.change('deleteJob', { namespace: 'default', id }, {});
    });
  await f.settled(Promise.all(deleting));
  return { f, ids };
}

const request = async (f: SimFixture): Promise<number> =>
  (await f.settled(f.leader.node!.change('requestErasure', {}, {}))).value;
const statusOf = ({ node }: SimNode) => node?.engine?.status;
const hasErased = (node: SimNode, index: number): boolean => (statusOf(node)?.erasedIndex ?? 0) >= index;

/** The folders that have a deleted job, now or after a power loss. */
function foldersWithDeleted({ disk }: SimNode): string[] {
  const crashed = disk.copy();
  const { names, files } = crashed.unsynced();
  crashed.crashKeeping({
    names: names.map(() => false),
    files: files.map(({ writes }) => writes.map(() => [])),
  });
  const paths = [disk, crashed].flatMap((one) =>
    one.paths().filter((path) => [...markersIn(one.contentOf(path)).values()].some(isDeleted)),
  );
  return [...new Set(paths.map((path) => path.split('/').at(-2)!))].sort();
}

async function expectOthersIntact(f: SimFixture, ids: readonly string[]): Promise<void> {
  const read = { consistency: 'linearizable', minRevision: 0 } as const;
  const payloads = ids.map((id, job) =>
    isDeleted(job)
      ? true
      : f.leader.node!.getJob('default', id, read).then(({ payload }) => payloadOf(job).equals(payload)),
  );
  expect(await f.settled(Promise.all(payloads))).not.toContain(false);
}

describe('erasure', () => {
  it('rule: erasure - replaces each kind of file, one node after the other, and is remembered after a restart', async () => {
    const { f, ids } = await withDeletedJobs(600, { nodes: 3 });
    const { nodes } = f.cluster;
    expect(foldersWithDeleted(f.follower)).toEqual(['snapshots', 'spill', 'wal']);
    const index = await request(f);
    for (const [at, node] of nodes.entries()) {
      await f.until(() => hasErased(node, index));
      expect(nodes.map(foldersWithDeleted).map((folders) => folders.length)).toEqual(
        nodes.map((_, i) => (i > at ? 3 : 0)),
      );
    }
    const { follower } = f;
    follower.kill(true);
    f.lines.length = 0;
    void follower.start();
    await f.until(() => f.cluster.allReady() && f.agree());
    await f.pass(2_000);
    expect([hasErased(follower, index), f.lines.filter((line) => line.includes('erasure.'))]).toEqual([
      true,
      [],
    ]);
    await expectOthersIntact(f, ids);
  });

  it('rule: erasure - replaces the images of pages', async () => {
    const f = await SimFixture.started(1, { nodes: 1, ...SMALL, jobsMemoryBytes: KIB });
    const ids: string[] = [];
    // The images of the other pages stay in use, and keep the file.
    for (let job = 0; job < 2_000; job++)
      ids.push(await f.submit(f.leader, { payload: payloadOf(job === 300 ? 0 : 1) }));
    const job = { namespace: 'default', id: ids[300]! };
    await f.settled(f.leader.node!.change('cancelJob', { ...job, reason: '', graceMs: 0 }, {}));
    await f.settled(f.leader.node!.change('deleteJob', job, {}));
    expect(foldersWithDeleted(f.leader)).toContain('spill');
    const index = await request(f);
    await f.until(() => hasErased(f.leader, index));
    expect(foldersWithDeleted(f.leader)).toEqual([]);
  });

  it('loses no job at a power loss before any of its disk operations', { timeout: 240_000 }, async () => {
    let steps = 0;
    for (let isInterrupted = true; isInterrupted; steps++) {
      const { f, ids } = await withDeletedJobs(60, {
        segmentBytes: 16 * KIB,
        snapshotLogBytes: 64 * KIB,
        keepLogBytes: 16 * KIB,
      });
      const node = f.leader;
      const index = await request(f);
      const stopAt = node.disk.changes + steps;
      await f.until(() => node.disk.changes >= stopAt || hasErased(node, index));
      isInterrupted = !hasErased(node, index);
      node.kill(true);
      void node.start();
      await f.until(() => f.cluster.allReady() && hasErased(node, index), 30_000);
      expect(foldersWithDeleted(node), `step ${steps}`).toEqual([]);
      await expectOthersIntact(f, ids);
    }
    expect(steps).toBeGreaterThan(30);
  });

  it('names a full disk as its obstacle, and needs much less room than the data has', async () => {
    const { f, ids } = await withDeletedJobs(1_200);
    const node = f.leader;
    const { disk } = node;
    // Each snapshot needs room for the changed pages.
    await f.settled(node.node!.engine!.snapshots.take());
    const index = await request(f);
    const { bytes } = disk;
    await f.world.run(f.world.now + 20_000, () => {
      disk.sizeBytes = Math.min(disk.sizeBytes, disk.bytes);
      return false;
    });
    expect([hasErased(node, index), statusOf(node)!.erasureObstacle]).toEqual([
      false,
      expect.stringContaining('too little room'),
    ]);
    const stored = ids.reduce((sum, _, job) => sum + payloadOf(job).length, 0);
    disk.sizeBytes = bytes + stored / 10;
    await f.until(() => hasErased(node, index), 120_000);
    expect(foldersWithDeleted(node)).toEqual([]);
    await expectOthersIntact(f, ids);
  });

  it('rule: erasure - waits for a payload file without a job, and lets the next node begin meanwhile', async () => {
    const { f } = await withDeletedJobs(1, { nodes: 3 });
    const writer = await f.settled(f.leader.node!.createBlob(-1, {}));
    await f.settled(writer.write(payloadOf(0)));
    await f.settled(writer.finish());
    const index = await request(f);
    await f.until(() =>
      f.cluster.nodes.every((node) => statusOf(node)!.erasureObstacle.includes('payload files')),
    );
    expect(f.cluster.nodes.map(foldersWithDeleted)).toEqual([['blobs'], ['blobs'], ['blobs']]);
    // That file does not hold back the other files of a later erasure.
    const id = await f.submit(f.leader, { payload: payloadOf(7) });
    await f.settled(
      f.leader.node!.change('cancelJob', { namespace: 'default', id, reason: '', graceMs: 0 }, {}),
    );
    await f.settled(f.leader.node!.change('deleteJob', { namespace: 'default', id }, {}));
    const later = await request(f);
    await f.pass(20_000);
    expect(f.cluster.nodes.map(foldersWithDeleted)).toEqual([['blobs'], ['blobs'], ['blobs']]);
    expect(f.cluster.nodes.some((node) => hasErased(node, index))).toBe(false);
    await f.until(() => f.cluster.nodes.every((node) => hasErased(node, later)), 2 * UNREFERENCED_MS);
    expect(f.cluster.nodes.flatMap(foldersWithDeleted)).toEqual([]);
  });

  it.each([1, 3])(
    'rule: erasure - leaves a backup what it needs after a kill of all %i nodes',
    async (nodes) => {
      const { f } = await withDeletedJobs(10, { nodes });
      /** The backup stores the log up to now, and records that. Returns its last index. */
      const store = async (): Promise<number> => {
        await f.pass(30_000);
        const { appliedIndex } = f.core(f.leader);
        await f.settled(
          f.leader.node!.change('noteBackup', { wall: f.leader.node!.wallMs(), isOfLog: true }, {}),
        );
        return appliedIndex;
      };
      const expectLogAfter = async (stored: number): Promise<void> => {
        for (const node of f.cluster.nodes) node.kill(true);
        for (const node of f.cluster.nodes) void node.start();
        await f.until(() => f.cluster.allReady() && f.agree());
        for (const { node } of f.cluster.nodes) {
          const indexes: number[] = [];
          const read = async (): Promise<void> => {
            for await (const { entries, completeWall } of node!.backup.readLog(stored, {
              storedIndex: stored,
            })) {
              if (completeWall !== 0) return;
              indexes.push(...entries.map(({ index }) => index));
            }
          };
          await f.settled(read());
          expect(indexes.slice(0, 2)).toEqual([stored, stored + 1]);
        }
      };
      let stored = await store();
      const index = await request(f);
      await f.until(() =>
        f.cluster.nodes.every((node) => statusOf(node)!.erasureObstacle.includes('backup')),
      );
      for (const { node } of f.cluster.nodes) await f.settled(node!.engine!.snapshots.take());
      await expectLogAfter(stored);
      for (let records = 0; !f.cluster.nodes.every((node) => hasErased(node, index)); records++) {
        expect(records).toBeLessThan(2);
        stored = await store();
        await f.pass(20_000);
      }
      expect(f.cluster.nodes.flatMap(foldersWithDeleted)).toEqual([]);
      await expectLogAfter(stored);

      // A backup that has stopped delays an erasure only for some minutes.
      const later = await request(f);
      await f.until(() => f.cluster.nodes.every((node) => hasErased(node, later)), 330_000);
    },
  );

  it('rule: erasure - waits for the jobs of a running purge', async () => {
    const f = await SimFixture.started(1, { nodes: 1, ...SMALL, settings: { sweepSteps: 100 } });
    const random = new SeededRandom(1);
    for (let job = 0; job < 1_500; job++)
      await f.submit(f.leader, { payload: payloadOf(42 * random.below(100)) });
    await f.settled(
      f.leader.node!.change('purgeQueue', { namespace: 'default', fn: 'f', states: ['queued'] }, {}),
    );
    const index = await request(f);
    expect(f.core(f.leader).isPurging).toBe(true);
    await f.until(() => hasErased(f.leader, index), 60_000);
    expect(foldersWithDeleted(f.leader)).toEqual([]);
  });
});
