/**
 * Minimal reproductions of bugs that the torture tests found. They do not rely on the seeds that found them, because the steps of
 * a seed change whenever the workload changes.
 */

import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { openDataDirectory, openSnapshots, realDisk } from '../../src/cluster/storage/index.js';
import { segmentName } from '../../src/cluster/storage/wal-format.js';
import { SILENT_LOG } from '../../src/shared/base/log.js';
import type { DiskOperation } from '../simulator/memory-disk.js';
import { MemoryDisk } from '../simulator/memory-disk.js';
import { entries, inTemporaryDirectory, openLog, seeded, state } from '../unit/cluster/storage/support.js';
import { OWNER } from './examine.js';
import { startNode } from './first-starts.js';

const NOTHING_KEPT = { names: [], files: [] };
const MARK = {
  term: 1,
  membership: { voters: [1], outgoing: [], learners: [], learnersNext: [], autoLeave: false },
};

/** Runs `work` until the process is killed before the first matching operation. The machine continues to run. */
async function killedBefore(
  disk: MemoryDisk,
  matches: (operation: DiskOperation) => boolean,
  work: () => Promise<unknown>,
): Promise<void> {
  let killed = false;
  disk.before = (operation) => {
    if (killed || !matches(operation)) return;
    killed = true;
    disk.stop();
  };
  await work().catch(() => {});
  disk.before = null;
  expect(killed).toBe(true);
}

describe('a process killed between a rename and the directory sync, followed by a start and a power failure', () => {
  it('loses no log segment with acknowledged entries', async () => {
    const disk = new MemoryDisk();
    const { wal } = await openLog(disk, { segmentBytes: 4 * 4096 });
    wal.append(state(1), entries(1, 1));
    await wal.sync();
    // The first segment is in use, and the second one is being prepared.
    const made = (): boolean => disk.paths().includes('/wal/0000000000000002.wal');
    await killedBefore(
      disk,
      ({ kind }) => kind === 'syncDirectory' && made(),
      async () => {
        for (let index = 2; index < 9; index++) {
          wal.append(null, entries(index, index));
          await wal.sync();
        }
      },
    );
    const second = await openLog(disk, { segmentBytes: 4 * 4096, seed: 2 });
    let last = second.recovery.entries.at(-1)!.index;
    for (let synced = false; !synced; last++) {
      second.wal.append(state(last + 1), entries(last + 1, last + 1));
      await second.wal.sync();
      synced = second.wal.segments === 2;
      if (synced) disk.crashKeeping(NOTHING_KEPT);
    }
    const { recovery } = await openLog(disk, { segmentBytes: 4 * 4096, seed: 3 });
    expect(recovery.damage).toBeNull();
    expect(recovery.entries.at(-1)!.index).toBe(last);
    expect(recovery.hardState).toEqual(state(last));
  });

  it('leaves the previous snapshot or the new one', async () => {
    const disk = new MemoryDisk();
    const write = async (index: number): Promise<void> => {
      const store = await openSnapshots(disk.mount(), '/s', { log: SILENT_LOG });
      const writer = await store.begin({ ...MARK, index });
      await writer.write({ key: 'a', version: index, bytes: Buffer.alloc(100, index) });
      await writer.finish();
    };
    await write(1);
    const renamed = (): boolean => disk.paths().includes('/s/manifest-0000000000000002');
    await killedBefore(
      disk,
      ({ kind }) => kind === 'syncDirectory' && renamed(),
      () => write(2),
    );
    // Power fails during the next start. The deletions of that start survive, but the rename of the killed process is lost.
    const before = disk.unsynced().names.length;
    let lost = false;
    disk.before = ({ kind }) => {
      if (kind !== 'syncDirectory' || !disk.unsynced().names.some((name) => name.includes('-manifest')))
        return;
      if (disk.unsynced().names.length === before || lost) return;
      lost = true;
      disk.crashKeeping({ names: disk.unsynced().names.map((_, at) => at >= before), files: [] });
    };
    await openSnapshots(disk.mount(), '/s', { log: SILENT_LOG }).catch(() => {});
    disk.before = null;
    if (!lost) disk.crashKeeping(NOTHING_KEPT);
    const store = await openSnapshots(disk.mount(), '/s', { log: SILENT_LOG });
    expect(store.damage).toBeNull();
    expect(store.newest?.mark.index).toBeGreaterThan(0);
  });

  it('loses no note that the start has read', async () => {
    const disk = new MemoryDisk();
    const open = (seed: number) =>
      openDataDirectory(disk.mount(), '/data', { ...OWNER, random: seeded(seed) });
    const directory = await open(1);
    await killedBefore(
      disk,
      ({ kind, path }) => kind === 'syncDirectory' && path === '/data/notes',
      () => directory.writeNote('formation', { promised: true }),
    );
    expect(await (await open(2)).readNote('formation')).toEqual({ promised: true });
    disk.crashKeeping(NOTHING_KEPT);
    expect(await (await open(3)).readNote('formation')).toEqual({ promised: true });
  });
});

describe('a first start', () => {
  it('that is interrupted twice does not make the next start report a lost log', async () => {
    const disk = new MemoryDisk();
    const random = seeded(1);
    const begun = (): boolean => disk.paths().some((path) => path.includes('/manifest-'));
    // The cluster's first snapshot exists, the first batch of the log does not.
    await killedBefore(
      disk,
      ({ kind, path }) => kind === 'write' && path.endsWith('.wal') && begun(),
      () => startNode(disk, random),
    );
    const NOTE = '/data/notes/formation';
    let lost = false;
    disk.before = ({ kind, path }) => {
      if (lost || kind !== 'syncDirectory' || path !== '/data/notes' || disk.paths().includes(NOTE)) return;
      lost = true;
      const { names } = disk.unsynced();
      disk.crashKeeping({ names: names.map(() => true), files: [] });
    };
    await startNode(disk, random).catch(() => {});
    disk.before = null;
    expect(lost).toBe(true);
    expect(await startNode(disk, random)).toBeGreaterThan(0);
  });

  it('with a damaged formation note reports a damaged disk and names the command that replaces the node', async () => {
    const disk = new MemoryDisk();
    const random = seeded(1);
    await killedBefore(
      disk,
      ({ path }) => path.startsWith('/data/snapshots'),
      () => startNode(disk, random),
    );
    disk.flipBit('/data/notes/formation', 40);
    await expect(startNode(disk, random)).rejects.toMatchObject({
      name: 'DamagedDiskError',
      message: expect.stringContaining('cluster replace'),
    });
  });

  it('with a missing formation note fails only after all its disk operations have ended', async () => {
    const disk = new MemoryDisk();
    const random = seeded(1);
    await killedBefore(
      disk,
      ({ path }) => path.startsWith('/data/snapshots'),
      () => startNode(disk, random),
    );
    disk.lose('/data/notes/formation');
    let changes = 0;
    const failing = startNode(disk, random).catch((error) => {
      changes = disk.changes;
      throw error;
    });
    await expect(failing).rejects.toMatchObject({ name: 'DamagedDiskError' });
    for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
    expect(disk.changes).toBe(changes);
  });
});

describe('a damaged directory', () => {
  it('on a real disk is set aside in a second folder if the folder for its disk id already exists', () =>
    inTemporaryDirectory(async (path) => {
      const directory = await openDataDirectory(realDisk(), path, { ...OWNER, random: seeded(1) });
      const { diskId } = directory.identity;
      const aside = `${path}/damaged-${diskId.slice(0, 12)}`;
      for (const folder of [`${aside}/notes`, `${aside}/wal`, directory.walPath, `${path}/notes`]) {
        await mkdir(folder, { recursive: true });
        await writeFile(`${folder}/file`, folder);
      }
      expect(await directory.setAside()).toBe(`${aside}-2`);
      expect(directory.identity.diskId).not.toBe(diskId);
      expect((await readdir(aside)).sort()).toEqual(['notes', 'wal']);
      expect((await readdir(`${aside}-2`)).sort()).toEqual(['identity', 'notes', 'wal']);
      await directory.close();
    }));
});

it('two torn writes of one entry at the start of a segment lose no vote that was synced between them', async () => {
  const disk = new MemoryDisk();
  const open = () => openLog(disk, { segmentBytes: 4 * 4096 });
  const halves = [
    [0, 4096],
    [4096, 3 * 4096],
  ] as const;
  for (const [at, kept] of halves.entries()) {
    const { wal } = await open();
    wal.append(state(at + 1), at === 0 ? entries(1, 1) : []);
    await wal.sync();
    wal.append(null, entries(2, 2, 1, 10_000));
    await killedBefore(
      disk,
      ({ kind, path }) => kind === 'sync' && path.endsWith('.wal'),
      () => wal.sync(),
    );
    const files = disk.unsynced().files.map(({ path }) => (path.endsWith('.wal') ? [[kept]] : []));
    disk.crashKeeping({ names: [], files });
  }
  expect((await open()).recovery).toMatchObject({ hardState: state(2), damage: null });
});

describe('a log on a disk without space for its next segment', () => {
  const OPTIONS = { segmentBytes: 8 * 4096 };

  /** Writes ten entries, of which the second segment has three. */
  async function filled() {
    const disk = new MemoryDisk();
    const { wal } = await openLog(disk, OPTIONS);
    for (let index = 1; index <= 10; index++) {
      wal.append(state(1), entries(index, index));
      await wal.sync();
    }
    await wal.setSpace('none');
    disk.fullAfter(0);
    return { disk, wal };
  }

  it.for([2, 9, 50])('is reset to a snapshot at %i, and continues in the freed space', async (index) => {
    const { disk, wal } = await filled();
    const mark = { index, term: 2 };
    await wal.reset(mark, state(2));
    const later = entries(index + 1, index + 6, 2);
    for (const entry of later) {
      wal.append(null, [entry]);
      await wal.sync();
    }
    expect(wal.read(index + 1, index + 6, Infinity)).toEqual(later);
    disk.crashKeeping(NOTHING_KEPT);
    const { recovery } = await openLog(disk, OPTIONS);
    expect(recovery).toMatchObject({ mark, hardState: state(2), entries: later, damage: null });
  });

  it('has all its entries or the reset, if power fails at any point of a reset', async () => {
    const mark = { index: 9, term: 2 };
    const before = { hardState: state(1), entries: entries(1, 10), damage: null };
    const after = { mark, hardState: state(2), entries: [], damage: null };
    const outcomes = new Set<object>();
    for (let point = 1, isDone = false; !isDone; point++) {
      const { disk, wal } = await filled();
      let left = point;
      disk.before = () => void (--left === 0 && disk.stop());
      await wal.reset(mark, state(2)).catch(() => {});
      isDone = left > 0;
      for (let seed = 1; seed <= 8; seed++) {
        const copy = disk.copy();
        copy.crash({ random: seeded(seed), tear: true });
        const { recovery } = await openLog(copy, OPTIONS);
        const expected = isDone || recovery.mark.index === mark.index ? after : before;
        expect(recovery, `point ${point}, seed ${seed}`).toMatchObject(expected);
        if (!isDone) outcomes.add(expected);
      }
    }
    expect(outcomes.size).toBe(2);
  });

  it('rejects a reset behind damage, where no start would find it', async () => {
    const { disk, wal } = await filled();
    await wal.close();
    const file = await disk.mount().open(`/wal/${segmentName(1)}`, { create: false });
    await file.write([Buffer.alloc(4096)], 2 * 4096);
    const damaged = await openLog(disk, OPTIONS);
    expect(damaged.recovery.damage).not.toBeNull();
    await expect(damaged.wal.reset({ index: 50, term: 2 }, state(2))).rejects.toMatchObject({ code: 'FULL' });
  });
});
