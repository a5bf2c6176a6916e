import { mkdir, writeFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { type Disk, openDataDirectory, realDisk } from '../../../../src/cluster/storage/index.js';
import { systemRandom } from '../../../../src/shared/common/random.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { inTemporaryDirectory, seeded } from './support.js';

const CLUSTER = { id: 'c-1', name: 'blue' };

function open(disk: Disk, nodeName = 'n1', seed = 1) {
  return openDataDirectory(disk, '/data', { nodeName, clusterName: CLUSTER.name, random: seeded(seed) });
}

/** Changes the JSON line of the identity file and gives it a valid checksum. */
async function rewriteIdentity(disk: MemoryDisk, change: (identity: string) => string): Promise<void> {
  const { crc32 } = await import('node:zlib');
  const line = Buffer.from(change(disk.contentOf('/data/identity').toString().split('\n')[1]!));
  const file = await disk.open('/data/identity', { create: false });
  await file.truncate(0);
  const crc = crc32(line).toString(16).padStart(8, '0');
  await file.write([Buffer.from(`gearmesh crc32 ${crc}\n`), line, Buffer.from('\n')], 0);
}

/** Returns the content of every file by its path. */
function contents(disk: MemoryDisk): Map<string, Buffer> {
  return new Map(disk.paths().map((path) => [path, disk.contentOf(path)]));
}

describe('the data directory', () => {
  it('deletes for good the jobs that an interrupted recovery has spilled', async () => {
    const disk = new MemoryDisk();
    const first = await open(disk);
    const path = `${first.recoverySpillPath}/spill-00000001`;
    await disk.makeDirectory(first.recoverySpillPath);
    await (await disk.open(path, { create: true })).close();
    await disk.syncDirectory(first.recoverySpillPath);
    await first.close();
    expect(disk.paths()).toContain(path);
    await (await open(disk)).close();
    expect(disk.paths()).not.toContain(path);
    expect(disk.unsynced().names.join()).not.toContain('spill');
  });

  it('rule: formation - a data directory is created with a random disk id and keeps it', async () => {
    const disk = new MemoryDisk();
    const first = await open(disk);
    const { identity } = first;
    expect(identity).toMatchObject({ formatVersion: 1, nodeName: 'n1', cluster: null });
    expect(identity.diskId).toMatch(/^[0-9a-f]{32}$/);
    expect(first.walPath).toBe('/data/wal');
    await first.close();
    const second = await open(disk, 'n1', 99);
    expect(second.identity).toEqual(identity);
    const other = await openDataDirectory(disk, '/other', {
      nodeName: 'n1',
      clusterName: 'blue',
      random: seeded(2),
    });
    expect(other.identity.diskId).not.toBe(identity.diskId);
  });

  it('joins one cluster, durably', async () => {
    const disk = new MemoryDisk();
    const directory = await open(disk);
    await directory.join(CLUSTER);
    await directory.join(CLUSTER);
    await expect(directory.join({ id: 'c-2', name: 'red' })).rejects.toMatchObject({
      code: 'FOREIGN',
      message: expect.stringContaining('give the node an empty directory'),
    });
    disk.crash({ random: seeded(3), tear: true });
    expect((await open(disk)).identity.cluster).toEqual(CLUSTER);
  });

  it('rejects a node with another name, names the option to correct, and releases its lock', async () => {
    const disk = new MemoryDisk();
    await (await open(disk)).close();
    for (let attempt = 0; attempt < 2; attempt++) {
      await expect(open(disk, 'n2')).rejects.toMatchObject({
        code: 'FOREIGN',
        message: expect.stringMatching(/belongs to the node "n1".*--id n1/),
      });
    }
  });

  it('rule: newer data - a directory in a newer format is rejected and not modified', async () => {
    const disk = new MemoryDisk();
    await (await open(disk)).close();
    await rewriteIdentity(disk, (line) => line.replace('"formatVersion":1', '"formatVersion":10'));
    const before = contents(disk);
    await expect(open(disk)).rejects.toMatchObject({
      code: 'FORMAT',
      message: '/data was written by a newer version of gearmesh: start that version',
    });
    expect(contents(disk)).toEqual(before);
  });

  it('rule: set aside - a cluster with another name is rejected with both names, and nothing is modified', async () => {
    const disk = new MemoryDisk();
    const directory = await open(disk);
    await directory.join(CLUSTER);
    await directory.close();
    await (await disk.open('/data/identity.tmp', { create: true })).close();
    const before = contents(disk);
    const options = { nodeName: 'n1', clusterName: 'red', random: seeded(1) };
    await expect(openDataDirectory(disk, '/data', options)).rejects.toMatchObject({
      code: 'FOREIGN',
      message:
        '/data belongs to the cluster "blue", but this node is started for the cluster "red": start it with ' +
        '--cluster-name blue. The data is intact: do not empty the directory',
    });
    expect(contents(disk)).toEqual(before);
    expect((await open(disk)).identity.cluster).toEqual(CLUSTER);
  });

  it('has the same bytes as with version 0.1.0 until its format is raised', async () => {
    const disk = new MemoryDisk();
    const directory = await open(disk);
    await directory.join(CLUSTER);
    const { diskId } = directory.identity;
    const line = (): string => disk.contentOf('/data/identity').toString().split('\n')[1]!;
    expect(line()).toBe(
      `{"formatVersion":1,"diskId":"${diskId}","nodeName":"n1","cluster":{"id":"c-1","name":"blue"}}`,
    );
    // Two calls at the same time, like those for a snapshot and for a change of the feature level.
    await Promise.all([directory.raiseFormat(2), directory.raiseFormat(4)]);
    disk.crashKeeping({ names: [], files: [] });
    expect(line()).toContain('"formatVersion":2');
    const again = await open(disk);
    expect(again.identity).toEqual({ ...directory.identity, formatVersion: 2 });
    const { changes } = disk;
    await again.raiseFormat(4);
    await again.join(CLUSTER);
    expect(disk.changes).toBe(changes);
  });

  it.each([
    [3, 5],
    [4, 6],
    [5, 7],
    [6, 8],
    [7, 9],
    [8, 10],
    [9, 11],
  ])(
    'gets format %i for feature level %i, also while the format of a lower level is written',
    async (format, level) => {
      const disk = new MemoryDisk();
      const directory = await open(disk);
      await directory.join(CLUSTER);
      await Promise.all([2, level, 2].map((one) => directory.raiseFormat(one)));
      disk.crashKeeping({ names: [], files: [] });
      expect((await open(disk)).identity.formatVersion).toBe(format);
    },
  );

  it('rejects an identity with a flipped bit in any byte', async () => {
    const whole = new MemoryDisk();
    await (await open(whole)).close();
    const { length } = whole.contentOf('/data/identity');
    for (let offset = 0; offset < length; offset++) {
      const disk = new MemoryDisk();
      await (await open(disk)).close();
      disk.flipBit('/data/identity', offset, offset % 8);
      await expect(open(disk)).rejects.toMatchObject({ code: 'DAMAGED' });
    }
  });

  it('rejects data without an identity', async () => {
    const disk = new MemoryDisk();
    const directory = await open(disk);
    await disk.makeDirectory(directory.walPath);
    await directory.close();
    disk.lose('/data/identity');
    await expect(open(disk)).rejects.toMatchObject({
      code: 'DAMAGED',
      message: expect.stringContaining('cluster replace n1'),
    });
  });

  it('rejects a second process', async () => {
    const disk = new MemoryDisk();
    const first = await open(disk);
    await expect(open(disk)).rejects.toMatchObject({ code: 'LOCKED' });
    await first.close();
    await first.close();
    await (await open(disk)).close();
  });

  it('stores, replaces and deletes notes', async () => {
    const disk = new MemoryDisk();
    const directory = await open(disk);
    expect(await directory.readNote('formation')).toBeNull();
    await directory.writeNote('formation', { peers: { n1: 'ä', n2: [1, 2] } });
    await directory.writeNote('damage', 'old');
    await directory.writeNote('damage', { at: 7 });
    disk.crash({ random: seeded(4), tear: true });
    const again = await open(disk);
    expect(await again.readNote('formation')).toEqual({ peers: { n1: 'ä', n2: [1, 2] } });
    expect(await again.readNote('damage')).toEqual({ at: 7 });
    await again.writeNote('damage', null);
    await again.writeNote('damage', null);
    expect(await again.readNote('damage')).toBeNull();
    await expect(again.writeNote('../x', 1)).rejects.toThrow('invalid note name');
    disk.flipBit('/data/notes/formation', 30);
    await expect(again.readNote('formation')).rejects.toMatchObject({ code: 'DAMAGED' });
    await again.close();
    await expect(again.readNote('formation')).rejects.toMatchObject({ code: 'CLOSED' });
  });

  it('survives a power failure at every operation while it is created, joins a cluster and stores a note', async () => {
    for (let at = 0; ; at++) {
      const disk = new MemoryDisk();
      let operations = 0;
      let crashed = false;
      const random = seeded(at + 1);
      disk.before = () => {
        if (operations++ === at) {
          crashed = true;
          disk.crash({ random, tear: true });
        }
      };
      const done = { diskId: '', joined: false, note: 0 };
      try {
        const directory = await open(disk.mount(), 'n1', at + 1);
        done.diskId = directory.identity.diskId;
        await directory.join(CLUSTER);
        done.joined = true;
        await directory.writeNote('count', 1);
        done.note = 1;
        await directory.writeNote('count', 2);
        done.note = 2;
      } catch (error) {
        if (!crashed) throw error;
      }
      disk.before = null;
      if (!crashed) disk.stop();
      const again = await open(disk, 'n1', 1_000 + at);
      if (done.diskId !== '') expect(again.identity.diskId).toBe(done.diskId);
      if (done.joined) expect(again.identity.cluster).toEqual(CLUSTER);
      const note = ((await again.readNote('count')) ?? 0) as number;
      expect([done.note, done.note + 1]).toContain(note);
      expect((await disk.list('/data')).some((name) => name.endsWith('.tmp'))).toBe(false);
      if (!crashed) break;
    }
  });

  it("works on the machine's disk, next to other files of the volume", () =>
    inTemporaryDirectory(async (path) => {
      await mkdir(`${path}/lost+found`);
      await writeFile(`${path}/README`, 'mine');
      const options = { nodeName: 'n1', clusterName: CLUSTER.name, random: systemRandom };
      const directory = await openDataDirectory(realDisk(), path, options);
      await directory.join(CLUSTER);
      await directory.writeNote('seen', [1]);
      await expect(openDataDirectory(realDisk(), path, options)).rejects.toMatchObject({ code: 'LOCKED' });
      await directory.close();
      const again = await openDataDirectory(realDisk(), path, options);
      expect(again.identity).toEqual({ ...directory.identity });
      expect(await again.readNote('seen')).toEqual([1]);
      await again.close();
    }));
});

it.each([
  { formatVersion: 0 },
  { diskId: 1 },
  { nodeName: null },
  { setAside: 1 },
  { cluster: { id: 'c-1' } },
])('an identity with a valid checksum and %j is damaged, and stays unchanged', async (fields) => {
  const disk = new MemoryDisk();
  await (await open(disk)).close();
  await rewriteIdentity(disk, (line) => JSON.stringify({ ...JSON.parse(line), ...fields }));
  const before = contents(disk);
  await expect(open(disk)).rejects.toMatchObject({ code: 'DAMAGED' });
  expect(contents(disk)).toEqual(before);
});

it('a directory with an interrupted restore does not become an empty node', async () => {
  const disk = new MemoryDisk();
  await disk.makeDirectory('/data/restoring');
  await expect(open(disk)).rejects.toMatchObject({
    code: 'DAMAGED',
    message: expect.stringContaining('backup restore" again'),
  });
  expect(disk.paths()).toEqual([]);
});
