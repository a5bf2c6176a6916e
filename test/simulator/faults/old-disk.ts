import { crc32 } from 'node:zlib';
import type { SimNode } from '../cluster.js';
import type { Fault, FaultContext } from './context.js';

/** Time within which all other nodes must have recorded progress beyond the copy, in virtual milliseconds. */
const RECORDED_MS = 15_000;
const POLL_MS = 100;

/**
 * The disk of a running node is copied, and later replaced by that copy. Before, a minority is stopped, so that the node is needed for
 * each commit. Afterwards, it starts together with that minority. The guarantees hold only if those nodes can know of the rollback.
 */
export function oldDiskFault(context: FaultContext): Fault {
  const { cluster, random, coverage, world } = context;

  const inject = (): boolean => {
    const node = context.pickNode();
    const booted = node?.node?.booted;
    if (node === null || !booted || !context.isHealthy || !context.hasSpareVoter) return false;
    const { disk } = node;
    const copy = disk.copy();
    // The fault `disk-full` frees only the original.
    copy.fullAfter(Number.POSITIVE_INFINITY);
    const { lastIndex } = booted.consensus.status();
    const currentId = () => node.node?.engine?.members.find(({ name }) => name === node.name)?.diskId;
    const diskId = currentId()!;
    const others = cluster.nodes.filter((other) => other !== node);
    coverage.injected('old-disk');
    world.note(`${node.name} disk is copied at index ${lastIndex}`);

    const rollBack = (): void => {
      const first = random.below(Math.floor(others.length / 2) + 1);
      const lagging = others.slice(first, first + others.length / 2);
      context.markDiskLost(node);
      for (const one of lagging) if (one.started) one.kill();
      context.runAfter(random.between(500, 3_000), () => {
        for (const one of cluster.nodes) if (one.started) one.kill();
        node.disk = copy;
        world.note(`${node.name} disk is replaced by its copy`);
        for (const one of [node, ...lagging]) one.boot();
        for (const one of others) context.startAfter(one, random.between(2_000, 4_000));
        context.whenTrue(
          () => node.node?.clusterId === '',
          () => context.replace(node, () => coverage.effective('old-disk')),
        );
      });
    };

    const endMs = world.now + RECORDED_MS;
    const poll = (): void => {
      if (node.disk !== disk || cluster.changing.size > 0 || context.isEnded || world.now > endMs) return;
      // After a replacement, the copy belongs to a former member. The others reject it until an operator empties the disk.
      if ((currentId() ?? diskId) !== diskId) return;
      if (context.isHealthy && others.every((other) => recorded(other, diskId) > lastIndex)) rollBack();
      else world.after(POLL_MS, poll);
    };
    poll();
    return true;
  };

  return { kind: 'old-disk', weight: 2, inject };
}

/** The highest applied index of a disk in the history that the node has stored. A write in progress could still be lost. */
function recorded({ disk, pendingDiskOperations }: SimNode, diskId: string): number {
  const path = '/data/notes/history';
  if (pendingDiskOperations > 0 || !disk.paths().includes(path)) return 0;
  const [head, line = ''] = disk.contentOf(path).toString().split('\n');
  if (head !== `gearmesh crc32 ${crc32(line).toString(16).padStart(8, '0')}`) return 0;
  return new Map((JSON.parse(line) as { applied: [string, number][] }).applied).get(diskId) ?? 0;
}
