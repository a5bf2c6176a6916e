import type { SimNode } from '../cluster.js';
import type { Fault, FaultContext } from './context.js';

/**
 * Number of log syncs between a flipped bit and the restart of the node. Without them, the damage could be in the newest batch,
 * where the starting node may mistake it for a torn tail and remove it.
 */
const SYNCS_BEFORE_RESTART = 3;
/** Ranges of the duration of a sync on a slow disk, in virtual milliseconds. One range is drawn per fault. */
const SLOW_SYNC_RANGES_MS = [
  [50, 300],
  [300, 1_500],
  [1_500, 4_000],
] as const;

/** Faults of disks. */
export function diskFaults(context: FaultContext): Fault[] {
  const { random, coverage, world } = context;

  const failSyncs = (): boolean => {
    const node = context.pickNode();
    if (node === null) return false;
    const { disk } = node;
    const logOnly = random.chance(700);
    const ms = random.between(500, 3_000);
    coverage.injected('sync-fails');
    world.note(`${node.name} disk fails to sync`);
    const before = context.fatalCount(node);
    disk.failSync((path) => !logOnly || path.includes('/wal/'));
    context.allowFatal(node, ms);
    context.countEffectWithin('sync-fails', ms, () => context.fatalCount(node) > before);
    context.runAfter(ms, () => disk.failSync(null));
    return true;
  };

  const fillDisk = (): boolean => {
    const node = context.pickNode();
    if (node === null) return false;
    const { disk } = node;
    const ms = random.between(2_000, 15_000);
    const freeBytes = random.below(random.pick([1, 32, 256]) * 1_024);
    coverage.injected('disk-full');
    world.note(`${node.name} disk has ${freeBytes} free bytes`);
    const before = disk.refusedWrites;
    const refusals = coverage.count('fullDiskRefusals');
    disk.fullAfter(freeBytes);
    context.allowFatal(node, ms);
    context.countEffectWithin(
      'disk-full',
      ms,
      () => disk.refusedWrites > before || coverage.count('fullDiskRefusals') > refusals,
    );
    context.runAfter(ms, () => disk.fullAfter(Number.POSITIVE_INFINITY));
    return true;
  };

  const slowDown = (): boolean => {
    const node = context.pickNode();
    if (node === null) return false;
    const range = random.pick(SLOW_SYNC_RANGES_MS);
    if (node.syncTime.ms[1] >= SLOW_SYNC_RANGES_MS[0][0]) return false;
    coverage.injected('slow-disk');
    world.note(`${node.name} disk takes up to ${range[1]} ms for a sync`);
    const before = node.slowSyncs;
    const undo = node.syncTime.slow(range);
    const ms = random.between(1_000, 8_000);
    context.countEffectWithin('slow-disk', ms, () => node.slowSyncs > before);
    context.runAfter(ms, undo);
    return true;
  };

  /**
   * Flips a bit. Damage can be detected only when the disk is read. The fault therefore restarts the node soon. Until the damage
   * is found or proves harmless, no other disk may be lost, because the damaged disk could then hold the only copy of committed
   * data.
   */
  const flipBit = (): boolean => {
    const node = context.pickNode();
    if (node === null || !context.canLoseDisk) return false;
    const place = pickByte(context, node);
    if (place === null) return false;
    const { disk } = node;
    disk.flipBit(place.path, place.offset, random.below(8));
    world.note(`${node.name} bit flipped in ${place.path} at ${place.offset}`);
    coverage.injected('bit-flip');
    context.markDiskLost(node);
    context.damaged.add(node);
    context.flipped.set(node, disk.contentOf(place.path));
    const before = node.logSyncs;
    const processNumber = node.processNumber;
    context.whenTrue(
      () => node.logSyncs >= before + SYNCS_BEFORE_RESTART || node.processNumber !== processNumber,
      () => (node.processNumber === processNumber ? restart(node) : replaceDisk(node)),
    );
    return true;
  };

  const restart = (node: SimNode): void => {
    node.kill();
    context.allowFatal(node, 60_000);
    node.boot();
    context.whenTrue(
      () => !node.started || node.node?.phase === 'ready' || node.node?.phase === 'forming',
      () => {
        if (!node.started) {
          coverage.effective('bit-flip');
          replaceDisk(node);
        } else if (node.node?.phase === 'ready') {
          // The node became ready, so the flipped bit is in data that the node no longer reads.
          context.damaged.delete(node);
          context.markDiskRestored(node);
        } else {
          coverage.effective('bit-flip');
          context.damaged.delete(node);
          context.replace(node, () => {});
        }
      },
    );
  };

  /** Empties the data directory as an operator would, because it may be damaged. */
  const replaceDisk = (node: SimNode): void => {
    context.damaged.delete(node);
    if (node.started) node.kill();
    node.wipe();
    node.boot();
    context.replace(node, () => {});
  };

  return [
    { kind: 'sync-fails', weight: 3, inject: failSyncs },
    { kind: 'disk-full', weight: 3, inject: fillDisk },
    { kind: 'slow-disk', weight: 4, inject: slowDown },
    { kind: 'bit-flip', weight: 3, inject: flipBit },
  ];
}

/**
 * Picks a byte in a file that outlives the process. The byte is not zero, because damage in preallocated space would
 * have no effect. Null if none is found.
 */
function pickByte({ random }: FaultContext, node: SimNode): { path: string; offset: number } | null {
  const paths = node.disk.paths().filter((path) => !path.endsWith('/lock') && !path.includes('/spill/'));
  for (let attempt = 0; attempt < 50 && paths.length > 0; attempt++) {
    const path = random.pick(paths);
    const content = node.disk.contentOf(path);
    if (content.length === 0) continue;
    const offset = random.below(content.length);
    if (content[offset] !== 0) return { path, offset };
  }
  return null;
}
