import { describe, expect, it } from 'vitest';
import type { DataDirectory } from '../../../../src/cluster/storage/index.js';
import { openDataDirectory } from '../../../../src/cluster/storage/index.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { seeded } from './support.js';

const CLUSTER = { id: 'c-1', name: 'blue' };
const NOTES = { return: { done: false } };

function open(disk: MemoryDisk, seed: number): Promise<DataDirectory> {
  const options = { nodeName: 'n1', clusterName: CLUSTER.name, random: seeded(seed) };
  return openDataDirectory(disk.mount(), '/data', options);
}

async function write(disk: MemoryDisk, path: string): Promise<void> {
  await disk.makeDirectory(path.slice(0, path.lastIndexOf('/')));
  const file = await disk.open(path, { create: true });
  await file.write([Buffer.from(path)], 0);
  await file.sync();
  await disk.syncDirectory(path.slice(0, path.lastIndexOf('/')));
}

/** Returns a disk with data of a cluster, and the content of its files. */
async function used(): Promise<{ disk: MemoryDisk; diskId: string; before: Map<string, string> }> {
  const disk = new MemoryDisk();
  const directory = await open(disk, 1);
  await directory.join(CLUSTER);
  await directory.writeNote('count', 1);
  for (const name of ['wal/1', 'snapshots/1', 'blobs/1']) await write(disk, `/data/${name}`);
  await directory.close();
  return { disk, diskId: directory.identity.diskId, before: contents(disk, '/data/') };
}

/** Returns the content of the files in `folder` by their names there. */
function contents(disk: MemoryDisk, folder: string): Map<string, string> {
  const paths = disk.paths().filter((path) => path.startsWith(folder));
  return new Map(paths.map((path) => [path.slice(folder.length), disk.contentOf(path).toString()]));
}

function without(files: Map<string, string>, name: string): Map<string, string> {
  return new Map([...files].filter(([path]) => path !== name));
}

/** Moves the data back as an operator does on a stopped node. */
async function putBack(disk: MemoryDisk, folder: string): Promise<void> {
  for (const path of disk.paths()) if (path.startsWith('/data/notes/')) await disk.remove(path);
  for (const name of ['identity', 'notes', 'wal', 'snapshots']) {
    await disk.rename(`/data/${folder}/${name}`, `/data/${name}`);
  }
}

describe('a disk whose data was set aside', () => {
  it('rule: set aside - until it joins a cluster, its new identity names the folder and has format 2, which version 0.1.0 rejects', async () => {
    const { disk, diskId, before } = await used();
    const directory = await open(disk, 2);
    const folder = `damaged-${diskId.slice(0, 12)}`;
    expect(await directory.setAside(NOTES)).toBe(`/data/${folder}`);
    const marked = { formatVersion: 2, nodeName: 'n1', cluster: null, setAside: folder };
    expect(directory.identity).toMatchObject(marked);
    expect(directory.identity.diskId).not.toBe(diskId);
    expect(contents(disk, `/data/${folder}/`)).toEqual(without(before, 'blobs/1'));
    expect(await directory.readNote('return')).toEqual(NOTES.return);
    expect(await directory.readNote('count')).toBeNull();
    await directory.close();

    const again = await open(disk, 3);
    expect(again.identity).toEqual(directory.identity);
    await again.join(CLUSTER);
    expect(again.identity).toEqual({
      ...directory.identity,
      formatVersion: 1,
      cluster: CLUSTER,
      setAside: null,
    });
    await again.close();
    // The folder still exists, but the identity no longer names it.
    expect((await open(disk, 4)).identity).toEqual(again.identity);
    expect(disk.contentOf('/data/identity').toString()).not.toContain('setAside');
  });

  it('rule: set aside - if version 0.1.0 set the data aside, the next start records the folder in the identity', async () => {
    const disk = new MemoryDisk();
    const born = await open(disk, 1);
    await born.close();
    await write(disk, '/data/damaged-0123456789ab/wal/1');
    const directory = await open(disk, 2);
    const { diskId } = born.identity;
    expect(directory.identity).toMatchObject({
      diskId,
      formatVersion: 2,
      setAside: 'damaged-0123456789ab',
    });
    await directory.close();
    disk.crashKeeping({ names: [], files: [] });
    expect((await open(disk, 3)).identity).toEqual(directory.identity);
  });

  it('can be used again by this version and 0.1.0 after identity, notes, log and snapshots were moved back', async () => {
    const { disk, diskId, before } = await used();
    const directory = await open(disk, 2);
    const aside = await directory.setAside(NOTES);
    await directory.close();
    await putBack(disk, aside.slice('/data/'.length));
    expect(contents(disk, '/data/')).toEqual(before);
    const again = await open(disk, 3);
    expect(again.identity).toMatchObject({ diskId, formatVersion: 1, cluster: CLUSTER, setAside: null });
    expect(await again.readNote('count')).toBe(1);
    expect(await again.setAside()).toBe(aside);
  });

  it('ends up in the same state if the power fails at any operation, and again during the next start', async () => {
    let crashes = 0;
    for (let first = 0; ; first++) {
      const whole = await used();
      if (!(await interrupted(whole.disk, first))) break;
      for (const second of [null, 0, 3, 9, 15, 21, 27]) {
        const disk = whole.disk.copy();
        if (second !== null) await interrupted(disk, second);
        const directory = await setAside(disk);
        const folder = directory.identity.setAside!;
        expect(folder).toBe(`damaged-${whole.diskId.slice(0, 12)}`);
        expect(directory.identity).toMatchObject({ formatVersion: 2, cluster: null });
        expect(contents(disk, `/data/${folder}/`)).toEqual(without(whole.before, 'blobs/1'));
        const rest = [...contents(disk, '/data/').keys()].filter((path) => !path.startsWith(folder));
        expect(rest).toEqual(['blobs/1', 'identity', 'notes/return']);
        crashes += 1;
      }
    }
    expect(crashes).toBeGreaterThan(150);
  });
});

/** Opens the directory and, as a node does, sets its data aside if the directory still has its old identity. */
async function setAside(disk: MemoryDisk): Promise<DataDirectory> {
  const directory = await open(disk, 5);
  if (directory.identity.cluster !== null) await directory.setAside(NOTES);
  return directory;
}

/** Interrupts `setAside` by a power failure before operation `at`. Returns false if there were fewer operations. */
async function interrupted(disk: MemoryDisk, at: number): Promise<boolean> {
  let operations = 0;
  let crashed = false;
  disk.before = () => {
    if (operations++ !== at) return;
    crashed = true;
    disk.crash({ random: seeded(at + 1), tear: true });
  };
  await setAside(disk).catch((error: unknown) => {
    if (!crashed) throw error;
  });
  disk.before = null;
  disk.stop();
  return crashed;
}
