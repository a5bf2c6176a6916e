import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { openSnapshots } from '../../../../src/cluster/storage/index.js';
import { BATCH_HEADER, BLOCK } from '../../../../src/cluster/storage/wal-format.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { entries, openLog, state } from './support.js';

const SEGMENT = '/wal/0000000000000001.wal';
const MANIFEST = '/s/manifest-0000000000000001';

async function rewrite(disk: MemoryDisk, path: string, change: (bytes: Buffer) => void): Promise<void> {
  const bytes = Buffer.from(disk.contentOf(path));
  change(bytes);
  const file = await disk.open(path, { create: false });
  await file.write([bytes], 0);
  await file.sync();
}

async function writtenLog(): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  const { wal } = await openLog(disk);
  wal.append(state(1), entries(1, 2));
  await wal.sync();
  await wal.close();
  return disk;
}

async function expectRefused(disk: MemoryDisk, start: () => Promise<unknown>, what: string): Promise<void> {
  const before = contents(disk);
  await expect(start()).rejects.toMatchObject({
    code: 'FORMAT',
    message: `${what} was written by a newer version of gearmesh: start that version`,
  });
  expect(contents(disk).equals(before)).toBe(true);
}

/** Returns the names and content of all files. */
function contents(disk: MemoryDisk): Buffer {
  return Buffer.concat(disk.paths().flatMap((path) => [Buffer.from(path), disk.contentOf(path)]));
}

it('rule: newer data - a log segment in a newer format is not reported as damage', async () => {
  const disk = await writtenLog();
  await rewrite(disk, SEGMENT, (bytes) => {
    bytes.writeUInt32LE(2, 8);
    bytes.writeUInt32LE(crc32(bytes.subarray(8, 40)), 4);
  });
  await expectRefused(disk, () => openLog(disk), 'the log segment 0000000000000001.wal');
});

it('rule: newer data - a log entry of an unknown kind is not reported as damage', async () => {
  const disk = await writtenLog();
  await rewrite(disk, SEGMENT, (bytes) => {
    const batch = bytes.subarray(BLOCK);
    batch.writeUInt32LE(7, BATCH_HEADER + 20);
    const body = batch.subarray(BATCH_HEADER, BATCH_HEADER + batch.readUInt32LE(32));
    batch.writeUInt32LE(crc32(body), 36);
    batch.writeUInt32LE(crc32(batch.subarray(8, BATCH_HEADER)), 4);
  });
  await expectRefused(disk, () => openLog(disk), 'an entry of the log');
});

it('rule: newer data - a snapshot in a newer format is not reported as damage', async () => {
  const disk = new MemoryDisk();
  const store = await openSnapshots(disk, '/s', { log: SILENT_LOG });
  const membership = { voters: [1], outgoing: [], learners: [], learnersNext: [], autoLeave: false };
  const writer = await store.begin({ index: 1, term: 1, membership });
  await writer.write({ key: 'a', version: 1, bytes: Buffer.from('page') });
  await writer.finish();
  await store.close();
  await rewrite(disk, MANIFEST, (bytes) => {
    const format = bytes.indexOf('gearmesh snapshot') + 'gearmesh snapshot'.length;
    expect(bytes.readUInt32LE(format)).toBe(1);
    bytes.writeUInt32LE(2, format);
    bytes.writeUInt32LE(crc32(bytes.subarray(0, -4)), bytes.length - 4);
  });
  await expectRefused(
    disk,
    () => openSnapshots(disk, '/s', { log: SILENT_LOG }),
    'the snapshot manifest-0000000000000001',
  );
});

it.each<[string, (batch: Buffer) => unknown]>([
  ['another last index before it', (batch) => batch.writeDoubleLE(1, 88)],
  ['a gap in its indexes', (batch) => batch.writeDoubleLE(9, BATCH_HEADER + 8)],
  ['more entries than fit', (batch) => batch.writeUInt32LE(99, 40)],
  ['an entry longer than its body', (batch) => batch.writeUInt32LE(9_999, BATCH_HEADER + 16)],
])('a synced write batch with valid checksums and %s is damage', async (_, change) => {
  const disk = await writtenLog();
  const { wal } = await openLog(disk);
  for (const index of [3, 4]) {
    wal.append(null, entries(index, index));
    await wal.sync();
  }
  await wal.close();
  const data = Buffer.alloc(100, 3);
  await rewrite(disk, disk.paths().find((path) => disk.contentOf(path).includes(data))!, (bytes) => {
    const at = bytes.indexOf(data);
    const batch = bytes.subarray(at - (at % BLOCK));
    change(batch);
    batch.writeUInt32LE(crc32(batch.subarray(BATCH_HEADER, BATCH_HEADER + batch.readUInt32LE(32))), 36);
    batch.writeUInt32LE(crc32(batch.subarray(8, BATCH_HEADER)), 4);
  });
  const { recovery } = await openLog(disk);
  expect([recovery.damage?.file, recovery.entries.map(({ index }) => index)]).toEqual([SEGMENT, [1, 2]]);
});

it('a log segment with the header of another number is damage', async () => {
  const disk = await writtenLog();
  await rewrite(disk, SEGMENT, (bytes) => {
    bytes.writeDoubleLE(2, 16);
    bytes.writeUInt32LE(crc32(bytes.subarray(8, 40)), 4);
  });
  expect((await openLog(disk)).recovery).toMatchObject({ damage: { file: SEGMENT, offset: 0 }, entries: [] });
});
