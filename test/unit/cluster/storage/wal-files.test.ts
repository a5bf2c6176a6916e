/** Tests of the log's files: their number, their size on disk, and unique names. */
import { describe, expect, it } from 'vitest';
import type { Wal } from '../../../../src/cluster/storage/types.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { disks, entries, entry, openLog, plain, SMALL_SEGMENT_BYTES, state } from './support.js';

const BLOCK = 4096;

for (const { name, use } of disks) {
  describe(`the size of the log on ${name}`, () => {
    it('is counted in whole blocks, whatever they contain', () =>
      use(async (disk, path) => {
        const segmentBytes = 16 * SMALL_SEGMENT_BYTES;
        const { wal } = await openLog(disk, { path, segmentBytes });
        for (let index = 1; index <= 600; index++) {
          wal.append(state(1, index), [entry(index)]);
          await wal.sync();
        }
        const written = 600 * BLOCK;
        const step = 64 * 1024;
        expect(Math.abs(wal.bytesBetween(1, 600) - written)).toBeLessThanOrEqual(step + 2 * BLOCK);
        expect(Math.abs(wal.bytesBetween(301, 600) - written / 2)).toBeLessThanOrEqual(step + 2 * BLOCK);
        expect(wal.bytesBetween(601, 600)).toBe(0);
        const kept = 600 - wal.newest(written / 4, 600) + 1;
        expect(kept * BLOCK).toBeLessThanOrEqual(written / 4);
        expect(kept * BLOCK).toBeGreaterThan(written / 4 - 2 * step);
        expect(wal.newest(0, 600)).toBe(601);
        expect(wal.newest(written * 2, 600)).toBe(1);
        await wal.close();
        // The size is the same after a restart.
        const again = await openLog(disk, { path, segmentBytes, seed: 2 });
        expect(Math.abs(again.wal.bytesBetween(1, 600) - written)).toBeLessThanOrEqual(step + 2 * BLOCK);
        await again.wal.release({ index: 600, term: 1 }, 500);
        expect(again.wal.newest(written * 2, 600)).toBeLessThanOrEqual(500);
        await again.wal.close();
      }));
  });
}

describe('segments that grow', () => {
  const GROWING = { firstSegmentBytes: 4 * BLOCK, segmentBytes: 24 * BLOCK };
  const blocksOf = (disk: MemoryDisk): number[] =>
    disk
      .paths()
      .sort()
      .map((path) => disk.contentOf(path).length / BLOCK);

  async function writeUntil(wal: Wal, from: number, segments: number): Promise<number> {
    for (let index = from; ; index++) {
      wal.append(state(1), [entry(index)]);
      await wal.sync();
      if (wal.segments >= segments) return index;
    }
  }

  it('double up to the full size, and only those of the full size are reused', async () => {
    const disk = new MemoryDisk();
    const { wal } = await openLog(disk, GROWING);
    const last = await writeUntil(wal, 1, 5);
    await expect.poll(() => blocksOf(disk)).toEqual([4, 8, 16, 24, 24, 24]);
    await wal.release({ index: last, term: 1 });
    expect(blocksOf(disk)).toEqual([24, 24, 24]);
    expect(disk.paths()).toContain('/wal/spare-used-4');
  });

  it('hold an entry that is larger than they are', async () => {
    const disk = new MemoryDisk();
    const written = entries(1, 3, 1, 20 * BLOCK);
    const { wal } = await openLog(disk, GROWING);
    wal.append(state(1), written);
    await wal.sync();
    disk.stop();
    expect(plain((await openLog(disk, { ...GROWING, seed: 2 })).recovery.entries)).toEqual(plain(written));
  });

  it('can be turned on and off between two starts', async () => {
    const disk = new MemoryDisk();
    const FIXED = { segmentBytes: GROWING.segmentBytes };
    let last = 0;
    for (const [i, options] of [GROWING, FIXED, GROWING, FIXED].entries()) {
      const { wal, recovery } = await openLog(disk, { ...options, seed: i + 1 });
      expect([recovery.damage, recovery.entries.length]).toEqual([null, last]);
      last = await writeUntil(wal, last + 1, i + 1);
      disk.stop();
    }
  });
});

it('a start does not reuse an unfinished segment, because a failed sync may have lost its size', async () => {
  const disk = new MemoryDisk();
  disk.failSync((path) => path === '/wal/spare-1');
  const removal = new Promise<void>((resolve) => {
    disk.before = ({ kind }) => {
      if (kind !== 'remove') return;
      disk.stop();
      resolve();
    };
  });
  await openLog(disk);
  await removal;
  disk.before = null;
  disk.failSync(null);
  expect(disk.paths()).toEqual(['/wal/spare-1']);

  const { wal } = await openLog(disk, { seed: 2 });
  wal.append(state(1), [entry(1)]);
  await wal.sync();
  disk.crashKeeping({ names: [], files: [] });
  expect((await openLog(disk, { seed: 3 })).recovery).toMatchObject({
    damage: null,
    entries: [{ index: 1 }],
  });
});
