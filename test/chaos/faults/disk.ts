import { execFile } from 'node:child_process';
import { existsSync, readdirSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { SeededRandom } from '../../simulator/random.js';
import type { RealNode } from '../../support/real-cluster.js';
import { flipBit, flipSnapshotBit } from '../../support/wal.js';
import type { Stage } from '../stage.js';
import { alwaysAvailable, type Fault, someNode } from './fault.js';
import { replace } from './members.js';

const run = promisify(execFile);
const FULL_MS = [2_000, 10_000] as const;
const DOWN_MS = [500, 4_000] as const;
/** Time within which a node with a flipped bit must become ready or set its data aside. */
const DETECTION_MS = 30_000;
const CHECK_MS = 100;
const FILLER = 'filler';
/** Free space that remains on a nearly full disk: less than `--disk-reserve-bytes`. */
const LEFT_BYTES = 16 * 2 ** 20;

function freeBytes(folder: string): number {
  const { bavail, bsize } = statfsSync(folder);
  return bavail * bsize;
}

/** A file takes all or nearly all free space of the node's file system. */
const FULL_DISK: Fault = {
  kind: 'full-disk',
  sequence: 'nodes',
  unavailableReason: (machine) => machine.volumes,
  inject: async (stage, random) => {
    const node = await someNode(stage, random);
    const left = random.chance(500) ? 0 : LEFT_BYTES;
    const filler = join(node.directory, FILLER);
    // This node may exit because of its full disk. `Stage` reports an exit as a finding unless the node is marked as down.
    stage.markDown(node);
    await run('fallocate', ['-l', String(freeBytes(node.directory) - left), filler]).catch(() => {});
    const free = freeBytes(node.directory);
    return {
      description: `${node.name}, ${Math.round(free / 2 ** 20)} MiB left`,
      lastsMs: random.between(...FULL_MS),
      heal: async () => {
        rmSync(filler, { force: true });
        await stage.ensureReady(node);
        stage.markUp(node);
        return free <= LEFT_BYTES;
      },
    };
  },
};

/** A bit in the log or the newest snapshot is flipped while the node is down. */
const BIT_FLIP: Fault = {
  kind: 'bit-flip',
  sequence: 'nodes',
  unavailableReason: alwaysAvailable,
  inject: async (stage, random) => {
    const node = await someNode(stage, random);
    stage.markDown(node);
    await node.end('SIGKILL');
    const file = flipSomewhere(node, random);
    stage.damaged.add(node);
    return {
      description: `${node.name}, ${file.slice(node.directory.length + 1)}`,
      lastsMs: random.between(...DOWN_MS),
      heal: async () => {
        const asideBefore = countSetAside(node);
        const from = node.log().length;
        node.start();
        const isDetected = await wasDetected(stage, node, from, asideBefore);
        // If the node has not detected the damage, its disk is wiped. If the damage stayed, the next fault could leave a majority
        // of the disks damaged.
        if (isDetected) await replace(stage, node);
        else await wipeAndReplace(stage, node);
        stage.markUp(node);
        return isDetected;
      },
    };
  },
};

function flipSomewhere(node: RealNode, random: SeededRandom): string {
  const snapshots = join(node.directory, 'snapshots');
  const hasSnapshot =
    existsSync(snapshots) && readdirSync(snapshots).some((name) => name.startsWith('pack-'));
  return hasSnapshot && random.chance(400) ? flipSnapshotBit(node.directory) : flipBit(node.directory);
}

function countSetAside(node: RealNode): number {
  return readdirSync(node.directory).filter((name) => name.startsWith('damaged-')).length;
}

/**
 * Waits until the node is ready or has set its damaged data aside. Returns true if it has set the data aside. After a timeout,
 * reports a finding and returns false. `from`: length of the node's output before its start. `before`: the result of
 * `countSetAside` at that time.
 */
async function wasDetected(stage: Stage, node: RealNode, from: number, before: number): Promise<boolean> {
  const end = stage.now() + DETECTION_MS;
  while (stage.now() < end) {
    if (countSetAside(node) > before && node.log().slice(from).includes('waiting to be added')) return true;
    if ((await node.probe('/readyz')) === 200) return countSetAside(node) > before;
    await new Promise((resolve) => setTimeout(resolve, CHECK_MS));
  }
  stage.reportFinding(
    `${node.name} neither became ready nor set its data aside after a bit of its data was flipped`,
  );
  return false;
}

/** Deletes the content of the data directory, but not the directory itself, which may be a mount point. */
function wipe(node: RealNode): void {
  for (const name of readdirSync(node.directory)) {
    rmSync(join(node.directory, name), { recursive: true, force: true });
  }
}

async function wipeAndReplace(stage: Stage, node: RealNode): Promise<boolean> {
  await node.end('SIGKILL');
  wipe(node);
  node.start();
  return replace(stage, node);
}

/** The node returns with an empty disk and is replaced under load. */
const WIPE: Fault = {
  kind: 'wipe',
  sequence: 'nodes',
  unavailableReason: alwaysAvailable,
  inject: async (stage, random) => {
    const node = await someNode(stage, random);
    stage.markDown(node);
    stage.damaged.add(node);
    await node.end('SIGKILL');
    return {
      description: node.name,
      lastsMs: random.between(...DOWN_MS),
      heal: async () => {
        const replaced = await wipeAndReplace(stage, node);
        stage.markUp(node);
        return replaced;
      },
    };
  },
};

export const DISK_FAULTS: readonly Fault[] = [FULL_DISK, BIT_FLIP, WIPE];
