import { describe, expect, it } from 'vitest';
import type { LogEntry } from '../../../../src/cluster/consensus/types.js';
import { openSalvage, openSnapshots, openWal } from '../../../../src/cluster/storage/index.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { seeded } from './support.js';

const FOLDERS = { wal: '/d/wal', snapshots: '/d/snapshots' };
const MEMBERSHIP = { voters: [1], outgoing: [], learners: [], learnersNext: [], autoLeave: false };
const BLOCK = 4096;
const MARK = { index: 10, term: 2 };

const log = SILENT_LOG;

/** Creates a snapshot at index 10 with a few pages, and entries 11 to 40 in several segments, each in its own write batch. */
async function written(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const store = await openSnapshots(disk, FOLDERS.snapshots, { log });
  for (const index of [5, MARK.index]) {
    const writer = await store.begin({ index, term: 2, membership: MEMBERSHIP });
    for (const key of ['a', 'b', 'c']) {
      if (writer.has(key, key === 'c' ? index : 1)) writer.reuse(key, 1);
      else await writer.write({ key, version: key === 'c' ? index : 1, bytes: Buffer.alloc(1_000, key) });
    }
    await writer.finish();
  }
  await store.close();
  const { wal } = await openWal(disk, FOLDERS.wal, { segmentBytes: 8 * BLOCK, random: seeded(1), log });
  await wal.reset(MARK, { term: 2, vote: 1, commit: MARK.index });
  for (let index = 11; index <= 40; index++) {
    wal.append(null, [{ index, term: 3, kind: 'command', data: Buffer.from(`entry ${index}`) }]);
    await wal.sync();
  }
  await wal.close();
  return disk;
}

async function read(disk: MemoryDisk) {
  const before = new Map(disk.paths().map((path) => [path, disk.contentOf(path)]));
  const { store, log, close } = await openSalvage(disk, FOLDERS);
  const damaged: string[] = [];
  const pages: string[] = [];
  for await (const page of store.pages('', (key) => damaged.push(key))) pages.push(page.key);
  const entries: LogEntry[] = [];
  for (let next = MARK.index + 1; next <= log.last.index; next = entries.at(-1)!.index + 1) {
    entries.push(...log.read(next, 100));
  }
  expect(entries.map(({ data }) => String(data))).toEqual(
    Array.from({ length: entries.length }, (_, i) => `entry ${MARK.index + 1 + i}`),
  );
  await close();
  expect(new Map(disk.paths().map((path) => [path, disk.contentOf(path)]))).toEqual(before);
  const { last, newest, isGone } = log;
  return { pages, damaged, last: last.index, newest, isGone };
}

const segments = (disk: MemoryDisk): string[] => disk.paths().filter((path) => path.endsWith('.wal'));

describe('salvage reads data without changing it', () => {
  it('completely if there is no damage', async () => {
    const disk = await written();
    expect(await read(disk)).toEqual({
      pages: ['a', 'b', 'c'],
      damaged: [],
      last: 40,
      newest: 40,
      isGone: false,
    });
  });

  it('up to a flipped bit of the log, and reports the last index found beyond the damage', async () => {
    const disk = await written();
    const [, second] = segments(disk);
    disk.flipBit(second!, 3 * BLOCK + 150);
    const { last, newest } = await read(disk);
    expect(last).toBeGreaterThan(MARK.index);
    expect(last).toBeLessThan(30);
    expect(newest).toBe(40);
  });

  it('beside files that are no segments', async () => {
    const disk = await written();
    disk.lose(segments(disk)[2]!);
    await disk.open(`${FOLDERS.wal}/notes.txt`, { create: true });
    expect((await read(disk)).newest).toBe(40);
  });

  it('up to a missing segment', async () => {
    const disk = await written();
    disk.lose(segments(disk)[2]!);
    const { last, newest } = await read(disk);
    expect(last).toBeGreaterThan(MARK.index);
    expect(last).toBeLessThan(40);
    expect(newest).toBe(40);
  });

  it('without the log if its first segment is missing', async () => {
    const disk = await written();
    disk.lose(segments(disk)[0]!);
    expect(await read(disk)).toMatchObject({ last: MARK.index, newest: 40 });
  });

  it('without the log if all of it is missing', async () => {
    const disk = await written();
    for (const path of disk.paths()) if (path.startsWith(FOLDERS.wal)) disk.lose(path);
    expect(await read(disk)).toMatchObject({ last: MARK.index, newest: MARK.index, isGone: true });
  });

  it('without the pages of a missing or damaged pack', async () => {
    const disk = await written();
    const packs = disk.paths().filter((path) => path.includes('/pack-'));
    const flipped = disk.copy();
    flipped.flipBit(packs[0]!, 1_500);
    expect(await read(flipped)).toMatchObject({ pages: ['a', 'c'], damaged: ['b'] });
    disk.lose(packs[0]!);
    expect(await read(disk)).toMatchObject({ pages: ['c'], damaged: ['a', 'b'] });
  });
});
