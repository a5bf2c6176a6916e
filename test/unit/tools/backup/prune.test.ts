import { beforeEach, expect, it } from 'vitest';
import { Archive } from '../../../../src/tools/backup/archive.js';
import { BaseWriter } from '../../../../src/tools/backup/base-writer.js';
import { readCatalog, windowsOf } from '../../../../src/tools/backup/catalog.js';
import { logBlobName, logName } from '../../../../src/tools/backup/names.js';
import { prune } from '../../../../src/tools/backup/prune.js';
import type { Store } from '../../../../src/tools/backup/store.js';

/** Fails when `removals` is used up. */
class MemoryStore implements Store {
  readonly location = 'memory';
  files = new Map<string, { content: Uint8Array; modified: number }>();
  removals = Number.POSITIVE_INFINITY;

  put = async (name: string, content: Uint8Array) =>
    void this.files.set(name, { content, modified: Date.now() });
  get = async (name: string) => (this.files.get(name)?.content as Buffer | undefined) ?? null;
  list = async (prefix: string) =>
    [...this.files]
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, { content, modified }]) => ({ name, bytes: content.length, modified }));

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) {
      if (this.removals-- <= 0) throw new Error('interrupted');
      this.files.delete(name);
    }
  }
}

let store: MemoryStore;
let archive: Archive;

beforeEach(async () => {
  store = new MemoryStore();
  archive = await Archive.claim({ store, key: null }, { id: 'id', name: 'test' });
});

/** In these stores, the entry with index N has the time N. */
async function beginBase(index: number, isOffline = false): Promise<BaseWriter> {
  const writer = new BaseWriter(archive, { index, time: index, level: 5, stateHash: '', jobs: 0, isOffline });
  await writer.page({ key: 'meta', data: Buffer.alloc(8 * 1024 * 1024) });
  return writer;
}
const base = async (index: number, isOffline = false) => (await beginBase(index, isOffline)).finish();
const log = (first: number, last: number, until = last) =>
  archive.write(logName({ first, last, until }), Buffer.of());
const blobName = (index: number): string => `${logBlobName(index, 'a'.repeat(32))}-1`;

async function windows(): Promise<number[][]> {
  const catalog = await readCatalog(archive);
  expect(catalog.losses).toEqual([]);
  return windowsOf(catalog.bases).map(({ from, until }) => [from, until]);
}

it('keeps the base, log and blobs that the oldest kept time needs, wherever it is interrupted', async () => {
  for (const index of [10, 25, 45]) await base(index);
  for (const first of [11, 21, 31, 41]) await log(first, first + 9);
  for (const index of [25, 26]) await archive.write(blobName(index), Buffer.of());
  await store.put('log/notes.txt', Buffer.of());
  const all = store.files;
  expect(await prune(archive, 35, true)).toMatchObject({ bases: 1, files: 4 });
  expect(await windows()).toEqual([[10, 50]]);
  for (let removals = 1; removals <= 4; removals++) {
    Object.assign(store, { files: new Map(all), removals });
    await prune(archive, 35, false).catch(() => {});
    expect(await windows()).toEqual([[25, 50]]);
  }
  expect([blobName(25), blobName(26), 'log/notes.txt'].map((name) => store.files.has(name))).toEqual([
    false,
    true,
    true,
  ]);
});

it('keeps the newest base of a running cluster, and the time that an idle log adds to it', async () => {
  await base(10);
  await base(20);
  await log(21, 20, 25);
  await base(30, true);
  await prune(archive, 1_000, false);
  expect(await windows()).toEqual([
    [20, 25],
    [30, 30],
  ]);
});

it('leaves what a running create or follow has written', async () => {
  await base(10);
  const slow = await beginBase(15);
  await base(20);
  await archive.write(blobName(22), Buffer.of());
  await prune(archive, 1_000, false);
  await slow.finish();
  expect(await windows()).toEqual([
    [15, 15],
    [20, 20],
  ]);
  expect(store.files.has(blobName(22))).toBe(true);
});

it('deletes an abandoned base, which can then not be completed', async () => {
  await base(10);
  const suspended = await beginBase(20);
  await store.put(`${logName({ first: 11, last: 11, until: 11 })}.0badf00d.tmp`, Buffer.of());
  for (const file of store.files.values()) file.modified -= 2 * 86_400_000;
  expect(await prune(archive, 0, false)).toMatchObject({ bases: 0, files: 2 });
  await expect(suspended.finish()).rejects.toThrow('were deleted during the backup');
  expect(await windows()).toEqual([[10, 10]]);
});

it.each(['part-1', 'manifest'])(
  'keeps the last intact base if a newer %s is damaged, until both are replaced',
  async (suffix) => {
    await base(5);
    await base(10);
    await store.put(`${(await base(20)).name}.${suffix}`, Buffer.of());
    expect(await prune(archive, 1_000, false)).toMatchObject({
      bases: 1,
      kept: [{ index: 10 }],
      damage: { length: 1 },
    });
    await base(30);
    expect(await prune(archive, 1_000, false)).toMatchObject({ bases: 2, damage: [] });
  },
);

it('keeps log within the kept time whose base has lost its manifest', async () => {
  store.files.delete(`${(await base(10)).name}.manifest`);
  await base(25);
  for (const first of [11, 21]) await log(first, first + 9);
  expect(await prune(archive, 15, false)).toMatchObject({ files: 0 });
  expect(await prune(archive, 26, false)).toMatchObject({ files: 1 });
});

it('deletes nothing if no base is intact', async () => {
  for (const index of [10, 20]) store.files.delete(`${(await base(index)).name}.part-1`);
  store.removals = 0;
  await expect(prune(archive, 1_000, false)).rejects.toThrow('lacks 1 of its 2 files');
});

it('joins the overlapping log files of two processes, and ends a window at a gap', async () => {
  await base(10);
  for (const [first, last] of [
    [11, 15],
    [11, 13],
    [14, 18],
    [16, 17],
  ] as const)
    await log(first, last);
  await base(30);
  await log(31, 33);
  expect(await windows()).toEqual([
    [10, 18],
    [30, 33],
  ]);
  await log(36, 37);
  expect((await readCatalog(archive)).losses.map(({ error }) => error.message)).toEqual([
    'memory/log/ lacks a base or the entries before 36',
  ]);
});
