import type { SimNode } from '../cluster.js';
import type { MemoryDisk } from '../memory-disk.js';
import type { SeededRandom } from '../random.js';
import { SETTLE_MS, type Stage } from './stage.js';

const ROUNDS = 3;
/** Half of all damage is in the log, because only its loss can make a node vote against accepted jobs. */
const PLACES = ['wal/', 'wal/', 'wal/', 'wal/', 'snapshots/', 'snapshots/', 'notes/', 'identity'];

interface Target {
  readonly disk: MemoryDisk;
  readonly path: string;
  /** All files of its folder, in the order of their names. */
  readonly folder: readonly string[];
  /** The same folder of another node: the content by path. */
  readonly foreign: ReadonlyMap<string, Buffer>;
  readonly random: SeededRandom;
}

const DAMAGES = {
  shortened({ disk, path, random }: Target) {
    const content = disk.contentOf(path);
    const usedBytes = random.pick([content.length, content.findLastIndex((byte) => byte !== 0) + 1]);
    const size = random.below(usedBytes);
    return put(disk, path, content.subarray(0, random.pick([size, size - (size % 4096)])));
  },
  emptied: ({ disk, path }: Target) => put(disk, path, Buffer.alloc(0)),
  deleted: ({ disk, path }: Target) => disk.lose(path),
  'deleted with all later files'({ disk, path, folder }: Target) {
    for (const one of folder) if (one >= path) disk.lose(one);
  },
  'replaced by a file of another node'({ disk, path, foreign, random }: Target) {
    return put(disk, path, foreign.get(path) ?? random.pick([...foreign.values()]) ?? Buffer.alloc(0));
  },
  async 'replaced with its folder by that of another node'({ disk, folder, foreign }: Target) {
    for (const one of folder) disk.lose(one);
    for (const [one, content] of foreign) await put(disk, one, content);
  },
};
type Damage = keyof typeof DAMAGES;

/**
 * Damages files of a node that is down. The node must then start with all that it had synced, which `InvariantChecker` checks, or
 * not vote until it is replaced. The majority serves throughout.
 */
export async function checkDamagedFiles(stage: Stage): Promise<void> {
  const { context, cluster } = stage;
  const { random, coverage } = context;
  for (let round = 0; round < ROUNDS; round++) {
    const { majority, spareVoters } = stage.split();
    const node = random.pick(spareVoters);
    stage.relyOn(majority);
    await stage.pass(random.between(500, 2_500));
    await stage.takeDown(node);
    context.damaged.add(node);
    context.allowFatal(node, SETTLE_MS);
    const what = await damage(node, random.pick(majority), random);
    cluster.world.note(what);
    coverage.injected('damaged-file');
    node.boot();
    const isWaiting = (): boolean => !node.started || node.node?.phase === 'forming';
    await stage.until(SETTLE_MS, () =>
      isWaiting() || node.node?.phase === 'ready' ? null : `${what}, and it neither serves nor waits`,
    );
    context.damaged.delete(node);
    if (isWaiting()) {
      coverage.effective('damaged-file');
      if (!node.started) node.wipe();
      node.boot();
      await stage.replace(node);
    }
    await stage.caughtUp(cluster.nodes);
  }
  stage.release();
}

/** Returns a description of the damage. */
async function damage(node: SimNode, other: SimNode, random: SeededRandom): Promise<string> {
  const { disk } = node;
  const filesOf = (one: MemoryDisk, place: string): string[] =>
    one.paths().filter((path) => path.startsWith(`/data/${place}`) && !/\/spare-|\.tmp$/.test(path));
  const place = random.pick(PLACES.filter((one) => filesOf(disk, one).length > 0));
  const folder = filesOf(disk, place);
  // The newest segments have the end of the log.
  const path = random.pick(place === 'wal/' && random.chance(700) ? folder.slice(-2) : folder);
  const foreign = new Map(filesOf(other.disk, place).map((one) => [one, other.disk.contentOf(one)]));
  const name = random.pick(Object.keys(DAMAGES) as Damage[]);
  disk.before = null;
  await DAMAGES[name]({ disk, path, folder, foreign, random });
  return `${path} of ${node.name} was ${name}`;
}

async function put(disk: MemoryDisk, path: string, content: Buffer): Promise<void> {
  const file = await disk.open(path, { create: true });
  await file.truncate(0);
  await file.write([content], 0);
  await file.sync();
  await disk.syncDirectory(path.slice(0, path.lastIndexOf('/')));
}
