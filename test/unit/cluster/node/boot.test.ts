import { describe, expect, it } from 'vitest';
import { raftIdFromDiskId } from '../../../../src/cluster/consensus/index.js';
import { DEFAULT_TIMINGS, type NodeOptions } from '../../../../src/cluster/node/contract/options.js';
import { boot, FORMATION_NOTE } from '../../../../src/cluster/node/engine/boot.js';
import { DamagedDiskError } from '../../../../src/cluster/node/replication/restore-snapshot.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { settingKeys } from '../../../../src/cluster/state/settings/settings.js';
import { openDataDirectory } from '../../../../src/cluster/storage/index.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { systemClock } from '../../../../src/shared/base/time/system-clock.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { SeededRandom } from '../../../simulator/random.js';

const entry = (index: number, term: number) =>
  ({ index, term, kind: 'command', data: Buffer.alloc(0) }) as const;

describe('the start from a disk', () => {
  async function formed(logMemoryBytes?: number) {
    const random = new SeededRandom(1);
    const disk = new MemoryDisk();
    const options = {
      clock: systemClock,
      jobsMemoryBytes: 2 ** 28,
      name: 'n1',
      clusterName: 'c',
      disk: disk.mount(),
      random,
      log: SILENT_LOG,
      timings: DEFAULT_TIMINGS,
      segmentBytes: 64 * 1024,
      logMemoryBytes,
    } as unknown as NodeOptions;
    const directory = await openDataDirectory(options.disk, '/data', {
      nodeName: 'n1',
      clusterName: options.clusterName,
      random,
    });
    const { diskId } = directory.identity;
    const members = [{ name: 'n1', diskId, raftId: raftIdFromDiskId(diskId), peer: 'n1:7731' }];
    const formation = { clusterId: 'id', clusterName: 'c', members, settings: {} };
    await directory.writeNote(FORMATION_NOTE, { adopted: false, formation });
    await directory.join({ id: 'id', name: 'c' });
    return { options, directory, disk };
  }

  interface Previous {
    /** Index of the snapshot. */
    readonly index?: number;
    readonly commit?: number;
    readonly logMemoryBytes?: number;
    /** Index up to which the log has no entries. */
    readonly reset?: number;
  }

  /**
   * Starts a node after a crash. Before the crash, the node wrote four entries of term 1, and then a snapshot with the given
   * `index` and `term`. The entries have the indexes 2 to 5, or follow the index `reset` if that is set.
   */
  async function bootAfterCrash(
    term: number,
    { index = 3, commit = 1, logMemoryBytes, reset }: Previous = {},
  ) {
    const { options, directory } = await formed(logMemoryBytes);
    const first = await boot(options, directory);
    if (reset !== undefined) await first.wal.reset({ index: reset, term: 1 }, { term: 1, vote: 0, commit });
    first.wal.append(
      { term: 1, vote: first.raftId, commit },
      [2, 3, 4, 5].map((at) => entry(at + (reset ?? 1) - 1, 1)),
    );
    await first.wal.sync();
    for (let at = 2; at <= index; at++) first.core.skip(at);
    const writer = await first.store.begin({ index, term, membership: first.membership });
    const cursor = first.core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      await writer.write({ key: page.key, version: page.version, bytes: page.bytes! });
    }
    await writer.finish();
    await first.wal.close();
    await first.store.close();
    return boot(options, directory);
  }

  it('continues with the log after the snapshot', async () => {
    const { consensus, core } = await bootAfterCrash(1);
    expect(core.appliedIndex).toBe(3);
    expect(consensus.status()).toMatchObject({ term: 1, lastIndex: 5, commit: 3 });
  });

  describe('with committed entries that are only on disk', () => {
    const onDisk = { commit: 5, logMemoryBytes: 0 };

    it('applies the entries after the snapshot and ignores earlier ones', async () => {
      const { consensus } = await bootAfterCrash(1, onDisk);
      expect(consensus.status()).toMatchObject({ commit: 5, firstIndex: 4, heldFrom: 6, lastIndex: 5 });
      expect(consensus.take()!.committed.map(({ index }) => index)).toEqual([4, 5]);
    });

    it('keeps only uncommitted entries in memory', async () => {
      const { consensus } = await bootAfterCrash(1, { ...onDisk, commit: 4 });
      expect(consensus.status()).toMatchObject({ commit: 4, firstIndex: 4, heldFrom: 5, lastIndex: 5 });
    });

    it('discards these entries if they conflict with the snapshot or end before it', async () => {
      for (const previous of [onDisk, { ...onDisk, index: 9 }]) {
        const { index = 3 } = previous as Previous;
        const { consensus, wal } = await bootAfterCrash(2, previous);
        const behind = { firstIndex: index + 1, heldFrom: index + 1, lastIndex: index };
        expect(consensus.status()).toMatchObject({ term: 2, vote: 0, commit: index, ...behind });
        wal.append(null, [entry(index + 1, 2)]);
        await wal.sync();
        expect(() => wal.read(index, index, 1)).toThrow('on disk');
        expect(wal.read(index + 1, index + 1, 1).length).toBe(1);
      }
    });

    it('reports entries that are missing between the snapshot and the log', async () => {
      const failed = bootAfterCrash(1, { ...onDisk, commit: 13, reset: 9 });
      await expect(failed).rejects.toThrow(
        'the log begins at index 10, the snapshot ends at 3: entries between them are missing',
      );
      await expect(failed).rejects.toBeInstanceOf(DamagedDiskError);
    });
  });

  it.each([
    ['page nodes is missing', 'nodes'],
    ['it has index 3, but its pages have 1', null],
  ])('reports a snapshot with intact pages that cannot be restored: %s', async (reason, without) => {
    const { options, directory } = await formed();
    const first = await boot(options, directory);
    const writer = await first.store.begin({ index: 3, term: 1, membership: first.membership });
    const cursor = first.core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      if (page.key === without) continue;
      await writer.write({ key: page.key, version: page.version, bytes: page.bytes! });
    }
    await writer.finish();
    await first.wal.close();
    await first.store.close();
    const failed = await boot(options, directory).catch((error: unknown) => error);
    expect(failed).toBeInstanceOf(DamagedDiskError);
    expect((failed as Error).message).toBe(`the newest snapshot cannot be restored: ${reason}`);
  });

  type Pages = Map<string, Buffer>;

  /** Changes one number in the page `meta`. `at`: its offset after the version of the page. */
  function inMeta(pages: Pages, at: number, value: number): Pages {
    const meta = Buffer.from(pages.get('meta')!);
    meta.writeUInt32LE(value, 8 + at);
    return new Map([...pages, ['meta', meta]]);
  }

  /** Adds a setting to the page `meta`, as a newer version could. */
  function withSetting(pages: Pages): Pages {
    const meta = pages.get('meta')!;
    // The page begins with version, format, level, cluster name, sixteen numbers and members.
    const members = 8 + 8 + 4 + 'c'.length + 16 * 8;
    const count = members + 4 + meta.readUInt32LE(members);
    const settings = count + 4 + meta.readUInt32LE(count) * 8;
    const longer = Buffer.concat([meta.subarray(0, settings), Buffer.alloc(8), meta.subarray(settings)]);
    longer.writeUInt32LE(meta.readUInt32LE(count) + 1, count);
    return new Map([...pages, ['meta', longer]]);
  }

  it.each<[string, (pages: Pages) => Pages]>([
    ['of format 3', (pages) => inMeta(pages, 0, 3)],
    // Other pages of a newer version may have an unknown format.
    [
      `of feature level ${SUPPORTED_LEVEL + 1}`,
      (pages) =>
        new Map([['jobs/0', Buffer.alloc(20, 7)] as const, ...inMeta(pages, 4, SUPPORTED_LEVEL + 1)]),
    ],
    ['with the page what/1', (pages) => new Map([...pages, ['what/1', Buffer.alloc(9)]])],
    [`with ${settingKeys(1).length + 1} settings`, withSetting],
  ])(
    'rule: newer data - a snapshot %s is not reported as damage, and nothing on the disk changes',
    async (what, change) => {
      const { options, directory, disk } = await formed();
      const first = await boot(options, directory);
      const pages: Pages = new Map();
      const cursor = first.core.beginSnapshot();
      for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
        pages.set(page.key, Buffer.from(page.bytes!));
      }
      const writer = await first.store.begin({ index: 1, term: 1, membership: first.membership });
      for (const [key, bytes] of change(pages)) await writer.write({ key, version: 99, bytes });
      await writer.finish();
      await first.wal.close();
      await first.store.close();
      const contents = (): Buffer => Buffer.concat(disk.paths().map((path) => disk.contentOf(path)));
      const before = contents();
      const failed = await boot(options, directory).catch((error: unknown) => error);
      expect(failed).toMatchObject({ name: 'NewerStateError' });
      const { message } = failed as Error;
      expect(message).toMatch(
        /^a snapshot .* was written by a newer version of gearmesh: start that version$/,
      );
      expect(message.slice('a snapshot '.length, message.indexOf(' was written'))).toBe(what);
      expect(contents().equals(before)).toBe(true);
    },
  );

  it('discards a log that conflicts with a snapshot received before the crash', async () => {
    const { consensus, core, appliedTerm } = await bootAfterCrash(2);
    expect(core.appliedIndex).toBe(3);
    expect(appliedTerm).toBe(2);
    expect(consensus.status()).toMatchObject({ term: 2, vote: 0, lastIndex: 3, commit: 3 });
  });

  it('finds the members of the cluster if the node has only just been added', async () => {
    const { options, directory } = await formed();
    const members = [{ name: 'n2', diskId: 'ab'.repeat(16), raftId: 77, peer: 'n2:7731' }];
    const formation = { clusterId: 'id', clusterName: 'c', members, settings: {} };
    await directory.writeNote(FORMATION_NOTE, { adopted: true, formation });
    const booted = await boot(options, directory);
    expect(booted.members).toEqual(members);
    expect(booted.consensus.status().membership.voters).toEqual([]);
  });
});
