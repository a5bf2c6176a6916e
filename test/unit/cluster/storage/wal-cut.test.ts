/** For an erasure, the log continues in a segment without old bytes. */
import { expect, it } from 'vitest';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { entries, openLog, plain, state } from './support.js';

it.each([
  ['the log may keep no file in advance', 'none'],
  ['the next segment does not fit', 'enough'],
] as const)('a cut reports a full disk if %s, and succeeds later', async (_, space) => {
  const disk = new MemoryDisk();
  const { wal } = await openLog(disk);
  wal.append(state(1), entries(1, 2));
  await wal.sync();
  await wal.setSpace('none');
  disk.fullAfter(0);
  await wal.setSpace(space);
  expect([await wal.cut(), wal.lastBeforeCut]).toEqual([false, null]);
  disk.fullAfter(Number.POSITIVE_INFINITY);
  await wal.setSpace('enough');
  expect([await wal.cut(), wal.lastBeforeCut]).toEqual([true, 2]);
  wal.append(null, entries(3, 3));
  await wal.sync();
  await wal.close();
  const { recovery } = await openLog(disk);
  expect([recovery.damage, plain(recovery.entries)]).toEqual([null, plain(entries(1, 3))]);
});

it('a cut reports a full disk if overwriting a segment needs space, as with copy-on-write', async () => {
  const disk = new MemoryDisk();
  const { wal } = await openLog(disk);
  wal.append(state(1), entries(1, 2));
  await wal.sync();
  let isWiping = false;
  disk.before = ({ kind, path }) => {
    if (!path.endsWith('2.wal')) return;
    isWiping ||= kind === 'size';
    if (isWiping && kind === 'write') throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
  };
  expect([await wal.cut(), wal.lastBeforeCut]).toEqual([false, null]);
  disk.before = null;
  expect([await wal.cut(), wal.lastBeforeCut]).toEqual([true, 2]);
});
