/** Tests of the files for data that does not fit into memory: stored data is found, and unused files are deleted. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { DiskFile } from '../../../../src/cluster/storage/disk.js';
import { type OpenSpill, openSpill, realDisk } from '../../../../src/cluster/storage/index.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { logTo } from '../../../support/log.js';
import { ManualClock } from '../../server/api/grpc/manual-clock.js';
import { inTemporaryDirectory, seeded } from './support.js';

const FILE_BYTES = 4 * 1024 * 1024;
const DIRECTORY = '/data/spill';

interface Fixture {
  readonly disk: MemoryDisk;
  readonly clock: ManualClock;
  readonly spill: OpenSpill;
  readonly logged: string[];
}

async function fixture(disk = new MemoryDisk()): Promise<Fixture> {
  const clock = new ManualClock();
  const logged: string[] = [];
  const log = logTo(({ event }) => logged.push(event));
  const spill = await openSpill(disk.mount(), DIRECTORY, { clock, log, fileBytes: FILE_BYTES });
  onTestFinished(() => spill.close());
  return { disk, clock, spill, logged };
}

/** Waits until all started operations of an in-memory disk have completed. */
async function settled(): Promise<void> {
  for (let i = 0; i < 200; i++) await Promise.resolve();
}

const filled = (length: number, value: number): Buffer => Buffer.alloc(length, value);

describe('spilled bytes', () => {
  it('are read in large pieces in their order, and singly out of order', async () => {
    const disk = new MemoryDisk().mount();
    const open = vi.spyOn(disk, 'open');
    const spill = await openSpill(disk, DIRECTORY, { clock: new ManualClock(), log: SILENT_LOG });
    onTestFinished(() => spill.close());
    const handles = Array.from({ length: 1_200 }, (_, i) => spill.put(filled(1_000, i), 'body'));
    await settled();
    const read = vi.spyOn((await open.mock.results[0]!.value) as DiskFile, 'readSync');
    const isRight = (i: number): boolean => filled(1_000, i).equals(spill.get(handles[i]!, 1_000));
    expect([500, 20, 900].every(isRight)).toBe(true);
    expect(read.mock.calls.map(([, target]) => target.length)).toEqual([1_004, 1_004, 1_004]);
    expect(handles.every((_, i) => isRight(i))).toBe(true);
    expect(read.mock.calls.length).toBeLessThan(25);
  });

  it('are synced every 4 MiB', async () => {
    const { disk, spill } = await fixture();
    const operations: string[] = [];
    disk.before = async ({ kind }) => void operations.push(kind);
    for (let i = 0; i < 9; i++) {
      spill.put(filled(1024 * 1024, i), 'body');
      await settled();
    }
    expect(operations.filter((kind) => kind === 'sync')).toHaveLength(2);
  });

  it('that arrive during a write need one further write for each file', async () => {
    const { disk, spill } = await fixture();
    const operations: string[] = [];
    disk.before = async ({ kind }) => void operations.push(kind);
    const records = Array.from({ length: 8 }, (_, i) => filled(1024 * 1024 + i, i));
    const handles = records.map((bytes, i) => spill.put(bytes, i % 2 === 0 ? 'body' : 'page'));
    await settled();
    expect(operations.filter((kind) => kind === 'write')).toHaveLength(3);
    expect(records.every((bytes, i) => bytes.equals(spill.get(handles[i]!, bytes.length)))).toBe(true);
  });

  it('of any size can be read until they are released, even before they are written to disk', async () => {
    await inTemporaryDirectory(async (path) => {
      const clock = new ManualClock();
      const spill = await openSpill(realDisk(), `${path}/spill`, {
        clock,
        log: SILENT_LOG,
        fileBytes: FILE_BYTES,
      });
      const random = seeded(5);
      const kept = new Map<number, Buffer>();
      for (let step = 0; step < 3_000; step++) {
        const handles = [...kept.keys()];
        if (random.below(5) < 2 && handles.length > 0) {
          const handle = handles[random.below(handles.length)]!;
          const bytes = kept.get(handle)!;
          expect(Buffer.compare(spill.get(handle, bytes.length), bytes)).toBe(0);
          spill.release(handle, bytes.length);
          kept.delete(handle);
        } else {
          const length = random.below(100) === 0 ? 3 * 1024 * 1024 : random.below(20_000);
          const bytes = filled(length, step & 0xff);
          kept.set(spill.put(bytes, 'body'), bytes);
        }
        // Lets background writes run from time to time.
        if (step % 100 === 0) await new Promise((resolve) => setImmediate(resolve));
      }
      for (const [handle, bytes] of kept) {
        expect(Buffer.compare(spill.get(handle, bytes.length), bytes)).toBe(0);
      }
      await spill.close();
    });
  });

  it('free their file when the last bytes in it are released', async () => {
    const { spill, disk } = await fixture();
    const handles: number[] = [];
    for (let i = 0; i < 100; i++) handles.push(spill.put(filled(200_000, i), 'body'));
    await settled();
    expect((await disk.list(DIRECTORY)).length).toBeGreaterThan(3);
    expect(spill.fileBytes).toBe(100 * 200_004);
    for (const handle of handles) spill.release(handle, 200_000);
    await settled();
    // The file that is being filled remains.
    expect((await disk.list(DIRECTORY)).length).toBeLessThanOrEqual(1);
    expect(spill.fileBytes).toBeLessThan(FILE_BYTES);
  });

  it('are reported as scattered if their file is mostly unused; the file is deleted once they are moved', async () => {
    const { spill, disk } = await fixture();
    const kept: number[] = [];
    for (let i = 0; i < 200; i++) {
      const handle = spill.put(filled(200_000, i), 'body');
      if (i % 20 === 0) kept.push(handle);
      else spill.release(handle, 200_000);
    }
    await settled();
    const before = (await disk.list(DIRECTORY)).length;
    expect(spill.isWasteful).toBe(false);
    // The moved bodies must fit into the room above the reserve.
    spill.setRoom(100_000);
    spill.review();
    expect(spill.isWasteful).toBe(false);
    spill.setRoom(500_000);
    spill.review();
    expect(spill.isWasteful).toBe(true);
    while (spill.isWasteful) {
      const at = kept.findIndex((handle) => spill.isScattered(handle));
      const bytes = Buffer.from(spill.get(kept[at]!, 200_000));
      spill.release(kept[at]!, 200_000);
      kept[at] = spill.put(bytes, 'body');
    }
    await settled();
    expect((await disk.list(DIRECTORY)).length).toBeLessThan(before);
    for (const [i, handle] of kept.entries()) expect(spill.get(handle, 200_000)[0]).toBe(i * 20);
  });

  it('stay in memory if the disk is full, and the store accepts no more until there is space again', async () => {
    const { spill, disk, clock, logged } = await fixture();
    disk.fullAfter(500_000);
    const handles = [1, 2, 3].map((value) => spill.put(filled(1024 * 1024, value), 'body'));
    await settled();
    expect(spill.accepts).toBe(false);
    expect(logged).toContain('spill.write_failed');
    for (const [i, handle] of handles.entries()) expect(spill.get(handle, 1024 * 1024)[9]).toBe(i + 1);
    disk.fullAfter(50_000_000);
    clock.advance(2_000);
    await settled();
    expect(spill.accepts).toBe(true);
    for (const [i, handle] of handles.entries()) expect(spill.get(handle, 1024 * 1024)[9]).toBe(i + 1);
  });

  it('are not accepted while the space is needed for other data or the disk is too slow', async () => {
    const { spill, disk } = await fixture();
    spill.setRoom(1_000);
    expect(spill.accepts).toBe(true);
    const first = spill.put(filled(1_000, 1), 'image');
    expect(spill.accepts).toBe(false);
    spill.release(first, 1_000);
    spill.setRoom(Number.POSITIVE_INFINITY);
    let open = (): void => {};
    const gate = new Promise<void>((resolve) => {
      open = resolve;
    });
    disk.before = () => gate;
    const handles: number[] = [];
    for (let i = 0; spill.accepts; i++) handles.push(spill.put(filled(500_000, i), 'body'));
    expect(handles.length).toBe(Math.ceil((16 * 1024 * 1024) / 500_004));
    open();
    await settled();
    expect(spill.accepts).toBe(true);
  });

  it('cause an error if the disk returns other data', async () => {
    const { spill, disk } = await fixture();
    const handle = spill.put(filled(1024 * 1024, 1), 'body');
    spill.put(filled(1024 * 1024, 2), 'body');
    await settled();
    const [name] = await disk.list(DIRECTORY);
    disk.flipBit(`${DIRECTORY}/${name}`, 4_000, 3);
    expect(() => spill.get(handle, 1024 * 1024)).toThrow(/returned wrong data at byte 0/);
  });

  it('of an earlier process are deleted', async () => {
    const { spill, disk } = await fixture();
    for (let i = 0; i < 20; i++) spill.put(filled(500_000, i), 'body');
    await settled();
    await spill.close();
    expect((await disk.list(DIRECTORY)).length).toBeGreaterThan(1);
    await fixture(disk);
    expect(await disk.list(DIRECTORY)).toEqual([]);
  });
});

it('a spill file that was cut gives no short content', async () => {
  const { disk, spill } = await fixture();
  const handle = spill.put(filled(1024 * 1024, 1), 'body');
  await settled();
  await (await disk.open(disk.paths()[0]!, { create: false })).truncate(100);
  expect(() => spill.get(handle, 1024 * 1024)).toThrow('is shorter than expected');
});

it('an erasure is not complete while a spill file cannot be deleted', async () => {
  const { disk, spill } = await fixture();
  const handle = spill.put(filled(1024 * 1024, 1), 'image');
  await settled();
  spill.expire();
  disk.before = ({ kind }) => {
    if (kind === 'remove') throw Object.assign(new Error('EIO'), { code: 'EIO' });
  };
  spill.release(handle, 1024 * 1024);
  await expect(spill.emptyExpired(0)).rejects.toThrow('EIO');
  disk.before = null;
  expect([await spill.emptyExpired(0), disk.paths()]).toEqual(['gone', []]);
});
