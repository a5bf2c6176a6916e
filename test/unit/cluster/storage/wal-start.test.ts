/**
 * Tests of opening a log at a start. `openWal` returns only the newest entries and leaves the others on disk, so that the memory
 * needed does not grow with the log.
 */
import { describe, expect, it } from 'vitest';
import type { LogEntry } from '../../../../src/cluster/consensus/types.js';
import type { Disk, Wal, WalRecovery } from '../../../../src/cluster/storage/index.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { disks, entries, entry, openLog, plain, readAll, state } from './support.js';

const FIRST = '/wal/0000000000000001.wal';
const BLOCK = 4096;
const KEEP_BYTES = 200_000;
const ENTRIES = 200;

/**
 * Creates a log with the entries 1 to `ENTRIES`, which fill many segments. Each entry has its own write batch, whose commit index
 * is the index of the entry minus `behind`.
 */
async function filled(disk: Disk, path: string, behind = 1): Promise<{ wal: Wal; list: LogEntry[] }> {
  const { wal } = await openLog(disk, { path });
  const list = entries(1, ENTRIES, 1, 3_000);
  for (const one of list) {
    wal.append(state(1, Math.max(0, one.index - behind)), [one]);
    await wal.sync();
  }
  return { wal, list };
}

/** Index of the first entry that the start returned; one past the end of the log if it returned none. */
const held = ({ entries, outline }: WalRecovery): number => entries[0]?.index ?? outline.last + 1;

describe.each(disks)('a start on $name', ({ use }) => {
  it('returns the newest committed entries, and the others can be read', async () => {
    await use(async (disk, path) => {
      const { wal, list } = await filled(disk, path);
      await wal.close();
      const { wal: again, recovery } = await openLog(disk, { path, seed: 2, keepBytes: KEEP_BYTES });
      const { outline } = recovery;
      expect([outline.first, outline.last]).toEqual([1, ENTRIES]);
      expect(held(recovery)).toBeGreaterThan(ENTRIES - KEEP_BYTES / BLOCK);
      expect(held(recovery)).toBeLessThan(ENTRIES - KEEP_BYTES / BLOCK / 2);
      expect(plain(recovery.entries)).toEqual(plain(list.slice(held(recovery) - 1)));
      expect(plain(readAll(again, 1, ENTRIES))).toEqual(plain(list));
      again.append(null, [entry(ENTRIES + 1)]);
      await again.sync();
      expect(plain(readAll(again, ENTRIES, ENTRIES + 1))).toEqual(plain([list.at(-1)!, entry(ENTRIES + 1)]));
      await again.close();
    });
  });

  it('with keepBytes 0 returns all uncommitted entries and no others', async () => {
    await use(async (disk, path) => {
      const { wal, list } = await filled(disk, path, 150);
      await wal.close();
      const { wal: again, recovery } = await openLog(disk, { path, seed: 2, keepBytes: 0 });
      expect(held(recovery)).toBe(ENTRIES - 150 + 1);
      expect(plain(recovery.entries)).toEqual(plain(list.slice(50)));
      again.append(state(2, ENTRIES), []);
      await again.sync();
      await again.close();
      const { wal: third, recovery: all } = await openLog(disk, { path, seed: 3, keepBytes: 0 });
      expect(all.entries).toEqual([]);
      expect(all.outline.last).toBe(ENTRIES);
      await third.close();
    });
  });

  it('returns the current terms and membership changes after entries were replaced', async () => {
    await use(async (disk, path) => {
      const { wal } = await openLog(disk, { path });
      const log = [...entries(1, 30, 1, 3_000), ...entries(31, 44, 2, 3_000), ...entries(45, 80, 4, 3_000)];
      log[19] = { ...log[19]!, kind: 'membership' };
      const rounds = [entries(1, 60, 1, 3_000), entries(31, 50, 2, 3_000), entries(48, 60, 3), log.slice(44)];
      rounds[0]![19] = log[19]!;
      rounds[1]![17] = { ...rounds[1]![17]!, kind: 'membership' };
      for (const [at, list] of rounds.entries()) {
        wal.append(state(at + 1, list[0]!.index - 1), list);
        await wal.sync();
      }
      wal.append(state(4, 80), []);
      await wal.close();
      const closed = await openLog(disk, { path, seed: 2, keepBytes: 80_000 });
      const { outline } = closed.recovery;
      expect(log.map(({ index }) => outline.termAt(index))).toEqual(log.map(({ term }) => term));
      expect([outline.changesMembership(1, 19), outline.changesMembership(20, 20)]).toEqual([false, true]);
      expect(outline.changesMembership(21, 80)).toBe(false);
      expect(held(closed.recovery)).toBe(45);
      expect(plain(closed.recovery.entries)).toEqual(plain(log.slice(44)));
      expect(plain(readAll(closed.wal, 1, 80))).toEqual(plain(log));
      await closed.wal.close();
    });
  });

  it('continues after a reset, and returns no entry that a snapshot includes', async () => {
    await use(async (disk, path) => {
      const { wal } = await filled(disk, path);
      await wal.reset({ index: 500, term: 3 }, state(3, 500));
      wal.append(state(3, 500), entries(501, 540, 3, 3_000));
      await wal.sync();
      await wal.release({ index: 530, term: 3 }, 510);
      await wal.close();
      const { wal: again, recovery } = await openLog(disk, { path, seed: 2, keepBytes: 100 * KEEP_BYTES });
      expect(recovery.outline.first).toBeGreaterThan(500);
      expect(recovery.outline.first).toBeLessThanOrEqual(510);
      expect(recovery.outline.termAt(530)).toBe(3);
      expect(recovery.outline.termAt(ENTRIES)).toBeNull();
      expect(held(recovery)).toBe(531);
      expect(plain(readAll(again, 510, 540))).toEqual(plain(entries(510, 540, 3, 3_000)));
      await again.close();
    });
  });
});

describe('starting a log', () => {
  it('ignores the commit index of a torn tail', async () => {
    const disk = new MemoryDisk();
    const { list } = await filled(disk, '/wal', 40);
    const lastBatch = (path: string): number => disk.contentOf(path).lastIndexOf('GMBT');
    const newest = disk.paths().findLast((path) => path.endsWith('.wal') && lastBatch(path) > 0)!;
    disk.stop();
    disk.flipBit(newest, lastBatch(newest) + 200);
    const { wal, recovery } = await openLog(disk, { seed: 2, keepBytes: 0 });
    expect(recovery.damage).toBeNull();
    expect(recovery.tornBytes).toBe(BLOCK);
    expect(recovery.hardState!.commit).toBe(ENTRIES - 41);
    expect(held(recovery)).toBe(ENTRIES - 40);
    expect(recovery.outline.last).toBe(ENTRIES - 1);
    expect(plain(readAll(wal, 1, ENTRIES - 1))).toEqual(plain(list.slice(0, -1)));
  });

  it('detects damage in entries that it does not return', async () => {
    const disk = new MemoryDisk();
    const { wal } = await filled(disk, '/wal');
    await wal.close();
    disk.flipBit(FIRST, 3 * BLOCK + 300);
    const { recovery } = await openLog(disk, { seed: 2, keepBytes: KEEP_BYTES });
    expect(recovery.damage).toMatchObject({ file: FIRST, offset: 3 * BLOCK });
    expect(recovery.outline.last).toBe(2);
  });

  it('leaves older entries on disk, and a read reports if they were damaged after the start', async () => {
    const disk = new MemoryDisk();
    const { wal, list } = await filled(disk, '/wal');
    await wal.close();
    const { wal: again, recovery } = await openLog(disk, { seed: 2, keepBytes: KEEP_BYTES });
    expect(recovery.damage).toBeNull();
    disk.flipBit(FIRST, 3 * BLOCK + 300);
    expect(plain(readAll(again, 1, 2))).toEqual(plain(list.slice(0, 2)));
    expect(() => again.read(1, ENTRIES, 100_000)).toThrow(`${FIRST}, byte ${3 * BLOCK}`);
    expect(() => again.read(3, 3, 1)).toThrow(expect.objectContaining({ code: 'DAMAGED' }));
  });

  it('uses little more memory than the returned entries', async () => {
    const disk = new MemoryDisk();
    const segmentBytes = 4 * 1024 * 1024;
    const keepBytes = 1024 * 1024;
    const { wal } = await openLog(disk, { segmentBytes });
    // These entries are much smaller than their blocks, so most of the data read with them is unused.
    for (let index = 1; index <= 3_000; index++) {
      wal.append(state(1, index - 1), [entry(index, 1, Buffer.alloc(index % 50 === 0 ? 9_000 : 10))]);
      await wal.sync();
    }
    await wal.close();
    const { recovery } = await openLog(disk, { seed: 2, segmentBytes, keepBytes });
    const buffers = new Set(recovery.entries.map(({ data }) => data.buffer));
    const bytes = [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
    expect(bytes).toBeGreaterThan(keepBytes / 2);
    expect(bytes).toBeLessThan(2 * keepBytes);
  });
});
