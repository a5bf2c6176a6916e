import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from '../../../src/sdk/worker/index.js';
import { SeededRandom } from '../../simulator/random.js';
import { stallDisk, stallEnvironment } from '../../support/disk-stall.js';
import { type RealCluster, type RealNode, until } from '../../support/real-cluster.js';
import { ADMIN } from '../../support/releases/contents.js';
import { packTree } from '../../support/releases/packed-tree.js';
import { DATA, HASHES, prepareAdministered } from '../../support/releases/recorded.js';
import { snapshotsOf } from './directories.js';
import { HashLog, sleep } from './hash-log.js';
import { ballastEnvironment } from './pressure.js';
import { DURABLE, randomSteps } from './random-steps.js';
import { FUNCTIONS, RandomWork } from './random-work.js';
import { issueJwt, rareWork } from './rare-work.js';
import { RandomWorker } from './workers.js';

const ROUNDS = 110;
/** The cluster begins at the level of the previous release, and is raised to that of the recorded one after this many rounds. */
const ROUNDS_BEFORE_RAISE = 40;
const CALLS_PER_ROUND = 30;
/** Number of parallel callers, and of workers. */
const PARALLEL = 3;
/** Longest wait for a new state hash after a round. */
const HASH_WAIT_MS = 1_500;
const RARE_HASH_WAIT_MS = 5_000;
const REPLACE_MS = 30_000;
const SMALL_PAYLOAD_BYTES = 2_000;
/**
 * Timeouts are short and limits are small, so that the recorded work reaches them. The threshold for snapshots is so high that
 * the log is never shortened.
 */
const FLAGS = [
  ['--segment-bytes', '4MiB'],
  ['--snapshot-log-bytes', '64GiB'],
  ['--pending-bytes-max', '4MiB'],
  ['--node-down-ms', 1_000],
  ['--node-stalled-ms', 150],
  ['--workers-session-grace-ms', 700],
  ['--workers-ack-timeout-ms', 1_500],
  ['--jobs-retention-ms', 2_000],
  ['--jobs-failed-retention-ms', 4_000],
  ['--jobs-dedupe-window-ms', 5_000],
  ['--jobs-dedupe-window-min-ms', 1_000],
  ['--retry-initial-backoff-ms', 50],
  ['--retry-max-backoff-ms', 500],
  ['--limits-payload-bytes-max', SMALL_PAYLOAD_BYTES],
  ['--limits-retained-jobs-max', 100],
  ['--limits-sweep-steps', 100],
].flatMap((pair) => pair.map(String));

/**
 * Records the log of random work on three nodes at both levels that the release serves, and the state hashes that the nodes computed meanwhile. The data directory of
 * the first node is recorded, and its log must reach back to the start of the cluster. That node is therefore never replaced. Nor
 * is it leader while another node is replaced, because it might have to take a snapshot for that node.
 */
export async function recordLog(
  program: string,
  [servedLevel, highestLevel]: readonly [number, number],
  seed: number,
  folder: string,
  print: (line: string) => void,
): Promise<void> {
  const random = new SeededRandom(seed);
  const cluster = await prepareAdministered({
    nodes: 3,
    program,
    flags: FLAGS,
    // Only `rareWork` lets a node fall sick.
    environmentOf: (name, directory) => ({
      ...stallEnvironment(join(directory, name)),
      ...ballastEnvironment(directory),
      GEARMESH_NODE_SICK_MS: '0',
    }),
  });
  const { flags, jwt } = await issueJwt(cluster.directory);
  // `raiseLevel` replaces the last flag.
  for (const node of cluster.nodes)
    node.flags = [...node.flags, ...flags, `--feature-level-max=${servedLevel}`];
  await cluster.launch();
  try {
    const kept = cluster.nodes[0]!;
    const firstSnapshot = snapshotsOf(kept);
    const hashes = new HashLog(cluster);
    const work = new RandomWork(cluster, random.fork());
    const workers: RandomWorker[] = [];
    for (let i = 0; i < PARALLEL; i++) {
      workers.push(await RandomWorker.start(`worker ${i}`, cluster, random.fork()));
    }
    const durable = new Worker({ endpoints: cluster.endpoints, name: 'durable', printFailures: false });
    durable.durable(DURABLE, randomSteps(random.fork(), FUNCTIONS[0]!));
    await durable.start();
    for (let round = 0; round < ROUNDS; round++) {
      if (round === ROUNDS_BEFORE_RAISE) await raiseLevel(cluster, highestLevel);
      const calls = async (): Promise<void> => {
        for (let i = 0; i < CALLS_PER_ROUND / PARALLEL; i++) await work.step();
      };
      await Promise.all([
        ...Array.from({ length: PARALLEL }, calls),
        round % 4 === 3 ? disturb(cluster, workers, random, round) : Promise.resolve(),
      ]);
      await hashes.nextHash(HASH_WAIT_MS);
      if (round % 10 === 9) print(`log: round ${round + 1} of ${ROUNDS}, index ${hashes.newest}`);
    }
    await Promise.all(workers.map((worker) => worker.stop(false)));
    await durable.stop();
    await work.close();
    await rareWork(cluster, jwt, () => hashes.nextHash(RARE_HASH_WAIT_MS));
    const answers = [...work.answers].map(([reason, count]) => `${count} ${reason || 'accepted'}`);
    print(`log: calls ${answers.join(', ')}`);
    await cluster.agreedHash();
    await hashes.nextHash(HASH_WAIT_MS);
    if (snapshotsOf(kept) !== firstSnapshot)
      throw new Error(`${kept.name} took a snapshot: use another --seed`);
    // An erasure would replace the log by a snapshot.
    stallDisk(kept.directory, { folder: 'snapshots' });
    const client = cluster.client({ as: ADMIN });
    const { index } = await client.cluster.requestErasure().finally(() => client.close());
    await until(REPLACE_MS, () => hashes.newest >= index);
    await hashes.stop();
    for (const node of cluster.nodes) await node.end('SIGKILL');
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, DATA), packTree(kept.directory));
    const lines = hashes.hashes.map((one) => JSON.stringify(one));
    writeFileSync(join(folder, HASHES), `[\n${lines.join(',\n')}\n]\n`);
  } finally {
    await cluster.remove();
  }
}

/** Disturbs the cluster. `round` selects the kind, so that each kind occurs in turn. */
async function disturb(
  cluster: RealCluster,
  workers: RandomWorker[],
  random: SeededRandom,
  round: number,
): Promise<void> {
  const node = random.pick(cluster.nodes);
  const which = random.below(workers.length);
  switch ((round >> 2) % 7) {
    case 0:
      return workers[which]!.cut();
    case 1:
      return restart(node, 'SIGKILL', 1_500);
    case 2:
      await workers[which]!.stop(true);
      workers[which] = await RandomWorker.start(`worker of round ${round}`, cluster, random.fork());
      return;
    case 3:
      return restart(node, 'SIGTERM', 0);
    case 4:
      return replace(cluster, cluster.nodes[2]!);
    case 5:
      return stall((await cluster.followers())[0]!);
    default:
      return restart(await cluster.leader(), 'SIGKILL', 100);
  }
}

/** Restarts the nodes with a higher limit, and raises the feature level to it. */
async function raiseLevel(cluster: RealCluster, level: number): Promise<void> {
  for (const node of cluster.nodes) {
    node.flags = [...node.flags.slice(0, -1), `--feature-level-max=${level}`];
    await restart(node, 'SIGTERM', 0);
  }
  const client = cluster.client({ as: ADMIN });
  await until(REPLACE_MS, async () => (await client.cluster.raiseFeatureLevel()).featureLevel === level);
  await client.close();
}

/** Suspends a node until the leader marks it as stalled, but not as down. */
async function stall(node: RealNode): Promise<void> {
  node.signal('SIGSTOP');
  await sleep(700);
  node.signal('SIGCONT');
}

async function restart(node: RealNode, signal: 'SIGKILL' | 'SIGTERM', downMs: number): Promise<void> {
  await node.end(signal);
  await sleep(downMs);
  node.start();
  await node.ready();
}

/** Deletes the data of a node and replaces the node, which adds changes of membership to the log. */
async function replace(cluster: RealCluster, node: RealNode): Promise<void> {
  const client = cluster.client({ only: 'n2', as: ADMIN });
  try {
    await client.cluster.transferLeadership('n2').catch(() => {});
    await node.end('SIGKILL');
    rmSync(node.directory, { recursive: true, force: true });
    node.start();
    // The call is rejected until the new process answers its peers.
    await until(REPLACE_MS, async () => {
      await client.cluster.replace(node.name, { timeoutMs: REPLACE_MS });
      return true;
    });
    await node.ready();
  } finally {
    await client.close();
  }
}
