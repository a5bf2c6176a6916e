/**
 * Goal: a running node can restart with the same disk and memory, dead bytes are freed without new writes, and the volume that the
 * manual asks for is enough. The sizes of the log and the reserve are the defaults, divided by 256.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { OfflineState } from '../../../../src/cluster/node/cluster/offline-state.js';
import { writeState } from '../../../../src/cluster/node/engine/boot.js';
import { openSnapshots } from '../../../../src/cluster/storage/index.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { SimCluster, type SimClusterOptions, type SimNode } from '../../../simulator/cluster.js';
import {
  acceptsAgain,
  call,
  fill,
  purge,
  restartAll,
  submit,
  waitFor,
} from '../../../simulator/come-back.js';
import { whyNotAtRest } from '../../../simulator/rest.js';
import { World } from '../../../simulator/world.js';
import { ROOT } from '../../../support/root.js';
import { pass, settled } from './parts.js';

const [KiB, MiB] = [1 << 10, 1 << 20];
const SCALE = 256;
const LARGE = 40_000;

async function formed(options: Partial<SimClusterOptions> = {}, prepare = (_: SimNode): void => {}) {
  const cluster = new SimCluster(new World(7), {
    nodes: 1,
    snapshotLogBytes: MiB,
    keepLogBytes: 128 * KiB,
    diskReserveBytes: MiB,
    jobsMemoryBytes: 256 * KiB,
    ...options,
  });
  for (const node of cluster.nodes) {
    prepare(node);
    node.boot();
  }
  await waitFor(cluster, () => whyNotAtRest(cluster));
  return cluster;
}

/** Submits jobs with these sizes in turn, until they have `total` bytes. */
async function backlog(cluster: SimCluster, total: number, sizes = [LARGE], fn = (_: number) => 'leaves') {
  for (let [bytes, at] = [0, 0]; bytes < total; bytes += sizes[at++ % sizes.length]!) {
    expect(await submit(cluster, fn(at), sizes[at % sizes.length])).toBe(true);
    await pass(cluster.world, sizes[at % sizes.length]! / 500);
  }
}

/** Counts the bytes that the node writes outside its log. */
function countWrites(node: SimNode): { bytes: number } {
  const written = { bytes: 0 };
  node.stalls.add(({ kind, path, bytes }) => {
    if (kind === 'write' && !path.includes('/wal/')) written.bytes += bytes;
    return null;
  });
  return written;
}

function rejectLinks(node: SimNode): void {
  node.stalls.add(({ kind }) => (kind === 'link' ? Promise.reject(new Error('EPERM')) : null));
}

const bytesOfJobs = ({ disk }: SimNode): number =>
  disk.bytes -
  disk.paths().reduce((sum, path) => sum + (path.includes('/wal/') ? disk.contentOf(path).length : 0), 0);

describe('a restart', () => {
  it('with large payloads writes at most a tenth of them', async () => {
    const cluster = await formed();
    await backlog(cluster, 16 * MiB);
    const written = countWrites(cluster.nodes[0]!);
    for (let round = 0; round < 2; round++) {
      written.bytes = 0;
      await restartAll(cluster);
      await pass(cluster.world, 5_000);
      expect(written.bytes).toBeLessThan(1.6 * MiB);
    }
  });

  it.each([
    ['mixed sizes', [300, 3_000, 6_000, 9_000], undefined],
    ['small payloads', [3_000, 5_000], undefined],
    ['a file system without links', [LARGE], rejectLinks],
  ])('needs no more disk than the running node, with %s', async (_, sizes, prepare) => {
    const cluster = await formed({}, prepare);
    const { disk } = cluster.nodes[0]!;
    await backlog(cluster, 6 * MiB, sizes);
    await call(cluster, (one) => one.engine!.snapshots.take());
    await backlog(cluster, 128 * KiB, sizes);
    disk.sizeBytes = disk.bytes + MiB;
    await restartAll(cluster);
    expect(disk.refusedWrites).toBe(0);
  });

  it('moves the jobs of a long log to disk while it applies them, even if the disk is nearly full', async () => {
    const cluster = await formed({ snapshotLogBytes: 256 * MiB, diskReserveBytes: 64 * MiB });
    const node = cluster.nodes[0]!;
    await backlog(cluster, 48 * MiB, [250_000]);
    node.disk.sizeBytes = node.disk.bytes + 60 * MiB;
    let peak = 0;
    cluster.onApplied = () => {
      peak = Math.max(peak, node.node?.booted?.core.counts().payloadBytes ?? 0);
    };
    await restartAll(cluster);
    expect(peak).toBeGreaterThan(0);
    expect(peak).toBeLessThan(24 * MiB);
  });

  it('does so too while a snapshot that does not fit fills the disk', { tags: 'long' }, async () => {
    const cluster = await formed({ snapshotLogBytes: 256 * MiB, diskReserveBytes: 64 * MiB }, rejectLinks);
    const node = cluster.nodes[0]!;
    await backlog(cluster, 128 * MiB, [250_000]);
    node.disk.sizeBytes = node.disk.bytes + 2 * MiB;
    let spilled = 0;
    const wait = (ms: number) => new Promise<void>((resolve) => node.clock!.setTimer(ms, resolve));
    node.stalls.add(({ kind, path, bytes }) => {
      if (kind === 'remove' && path.includes('/snapshots/')) return wait(100);
      if (kind !== 'write' || !path.includes('/spill/')) return null;
      spilled += bytes;
      // The snapshot begins after a second, when half of the jobs are spilled.
      return spilled > 50 * MiB ? wait(Math.ceil(bytes / 10_000)) : null;
    });
    let peak = 0;
    cluster.onApplied = () => {
      peak = Math.max(peak, node.node?.booted?.core.counts().payloadBytes ?? 0);
    };
    node.kill();
    node.boot();
    await waitFor(cluster, () => whyNotAtRest(cluster));
    expect(node.disk.refusedWritesOf('/spill/')).toBeGreaterThan(0);
    expect(peak).toBeLessThan(24 * MiB);
  });
});

describe('large payloads are on the disk once', () => {
  it('at a node that receives a snapshot, whether its disk is empty or has most of them', async () => {
    const cluster = await formed({ nodes: 3 });
    const node = cluster.nodes[2]!;
    const written = countWrites(node);
    for (const [total, added] of [
      [8, 8],
      [10, 2],
    ] as const) {
      node.kill();
      await pass(cluster.world, 3_000);
      await backlog(cluster, added * MiB);
      const { installs } = cluster;
      written.bytes = 0;
      node.boot();
      await waitFor(cluster, () => whyNotAtRest(cluster));
      expect(cluster.installs).toBe(installs + 1);
      expect(written.bytes).toBeLessThan((added + 1.5) * MiB);
      expect(bytesOfJobs(node)).toBeLessThan((total + 1) * MiB);
    }
    // The received files are freed one by one, too.
    expect(node.disk.paths().filter((path) => path.includes('/pack-')).length).toBeGreaterThan(20);
  });

  it('after a recovery or a restore', async () => {
    const cluster = await formed();
    await backlog(cluster, 4 * MiB);
    const node = cluster.nodes[0]!;
    const [disk, clock] = [node.disk.copy(), node.clock!];
    const before = disk.bytes;
    const old = await openSnapshots(disk, '/data/snapshots', { log: SILENT_LOG });
    const next = await openSnapshots(disk, '/next', { log: SILENT_LOG });
    const options = { disk, clock, jobsMemoryBytes: 256 * KiB, clusterName: 'sim' };
    const [state, again] = [await OfflineState.open(options, '/a'), await OfflineState.open(options, '/b')];
    await settled(cluster.world, state.load(old));
    await settled(cluster.world, writeState(state.core, next, old.newest!.mark, clock, state.spill));
    await state.close();
    expect(disk.bytes - before).toBeLessThan(100 * KiB);
    await settled(cluster.world, again.load(next));
    expect(again.core.stateHash()).toBe(state.core.stateHash());
  });
});

describe('dead bytes are freed without new writes', () => {
  it.each([
    ['large', [LARGE]],
    ['small', [3_000]],
  ])('at each node whose disk has room, with %s payloads', async (_, sizes) => {
    const cluster = await formed({ nodes: 3 });
    await backlog(cluster, 4 * MiB, sizes);
    await purge(cluster);
    await pass(cluster.world, 10_000);
    for (const node of cluster.nodes) expect(bytesOfJobs(node)).toBeLessThan(MiB);
  });

  it.each([
    ['links', undefined],
    ['no links', rejectLinks],
  ])('if a part of each file stays in use, with %s', async (_, prepare) => {
    const cluster = await formed({}, prepare);
    const node = cluster.nodes[0]!;
    node.disk.sizeBytes = 12 * MiB;
    await fill(cluster, 5);
    const full = bytesOfJobs(node);
    await purge(cluster);
    await acceptsAgain(cluster);
    await pass(cluster.world, 20_000);
    expect(bytesOfJobs(node)).toBeLessThan(full * 0.6);
  });

  it('if the neighbours of the deleted jobs exceed the free space, and snapshots share no files', async () => {
    const cluster = await formed({}, rejectLinks);
    cluster.nodes[0]!.disk.sizeBytes = 8 * MiB;
    await fill(cluster, 3);
    await restartAll(cluster);
    await purge(cluster);
    await acceptsAgain(cluster);
  });

  it('if the log has outgrown the free space, so that no snapshot fits at a start', async () => {
    const cluster = await formed({ jobsMemoryBytes: 8 * MiB });
    const node = cluster.nodes[0]!;
    const sizes = [300, 2_000, 6_000, 9_000, 30_000];
    node.disk.sizeBytes = 8 * MiB;
    let isLate = true;
    const full = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
    node.stalls.add(({ kind, path }) =>
      isLate && node.disk.free < 3.5 * MiB && kind === 'write' && path.includes('/snapshots/')
        ? Promise.reject(full)
        : null,
    );
    await fill(cluster, 5, sizes);
    isLate = false;
    node.kill(false);
    node.boot();
    await waitFor(cluster, () => whyNotAtRest(cluster));
    await pass(cluster.world, 3_000);
    await purge(cluster);
    await acceptsAgain(cluster);
  });

  it.each([false, true])('on a disk without a free byte (restarted: %s)', async (isRestarted) => {
    const cluster = await formed();
    const node = cluster.nodes[0]!;
    await backlog(cluster, 4 * MiB);
    // No file can be freed without a snapshot, and another program takes all space that the log gives up.
    node.disk.sizeBytes = node.disk.bytes + MiB / 8;
    await pass(cluster.world, 5_000);
    await call(cluster, (one) => one.engine!.snapshots.take());
    node.disk.sizeBytes = node.disk.bytes;
    await pass(cluster.world, 2_000);
    expect(await submit(cluster, 'leaves')).toBe(false);
    const events: string[] = [];
    cluster.onLog = (_, event) => events.push(event);
    await purge(cluster);
    if (isRestarted) await restartAll(cluster);
    await acceptsAgain(cluster);
    expect(events).toContain('snapshot.disk_full');
    await backlog(cluster, MiB);
    await restartAll(cluster);
  });

  it('and a disk that is full of waiting jobs causes no further snapshots', async () => {
    const cluster = await formed();
    const node = cluster.nodes[0]!;
    node.disk.sizeBytes = 6 * MiB;
    await fill(cluster, Infinity);
    const written = countWrites(node);
    await pass(cluster.world, 60_000);
    expect(written.bytes).toBeLessThan(KiB);
  });
});

describe('the volume that the manual asks for', { tags: 'long' }, () => {
  const text = readFileSync(join(ROOT, 'docs/operating/sizes.md'), 'utf8');
  const [, fixed, large, small] = /(\d+) GiB \+ (\d+) × large \+ (\d+) × small/.exec(text)!.map(Number);
  const RECORD_BYTES = Number(/plus (\d+) bytes for each job/.exec(text)![1]);

  it.each([
    [LARGE, large!, 24 * MiB],
    [4_000, small!, 6 * MiB],
  ])('never rejects jobs of %i bytes that end in any order', async (bytes, factor, total) => {
    const cluster = await formed();
    const { disk } = cluster.nodes[0]!;
    disk.sizeBytes = (fixed! * 2 ** 30) / SCALE + factor * total * (1 + RECORD_BYTES / bytes);
    const events: string[] = [];
    cluster.onLog = (_, event) => events.push(event);
    // Each round replaces half of the jobs of each age, so that old files stay partly in use.
    const names = (round: number) => (at: number) =>
      `f${round + Math.min(4, Math.log2((at + 1) & -(at + 1)))}`;
    await backlog(cluster, total, [bytes], names(0));
    for (let round = 0; round < 5; round++) {
      await purge(cluster, `f${round}`);
      if (round % 2 === 1) await restartAll(cluster);
      await backlog(cluster, total / 2, [bytes], names(round + 1));
    }
    expect(events).not.toContain('disk.low');
  });
});
