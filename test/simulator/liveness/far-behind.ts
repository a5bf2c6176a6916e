import type { SimNode } from '../cluster.js';
import { call } from '../come-back.js';
import { CONDITION_NAMES, sicken } from '../faults/sick.js';
import { appliedBy, SETTLE_MS, type Stage } from './stage.js';
import { NAMESPACE, PACE_MS, submit } from './steady-load.js';

/** Sizes of the backlog, in jobs. The larger ones exceed what the leader sends without an acknowledgement. */
const BACKLOG_JOBS = [10, 100, 150];
/** The size of the jobs also determines the line: from 200 KB/s to 10 MB/s. */
const JOB_BYTES = [10_000, 40_000, 200_000];
/** Share of a line that the load takes. */
const LOAD_SHARES = [0.2, 0.35, 0.5];
/** A node may take this multiple of the time that its missing bytes need on the free part of its line. */
const SLACK = 1.5;

/**
 * The nodes outside a majority fail in some way and miss a backlog. Some are healed, while the faults of the others last. The
 * majority must serve throughout, and each healed node must catch up in a time that follows from its bytes and its line.
 */
export async function checkFarBehind(stage: Stage): Promise<void> {
  const { context, cluster, load } = stage;
  const { random, coverage, world } = context;
  const { majority, others, spareVoters } = stage.split();
  const jobBytes = random.pick(JOB_BYTES);
  const installs = cluster.installs;
  coverage.injected('far-behind');
  stage.relyOn(majority);
  // A replacement changes the members, which needs more than a bare majority of the new voters.
  const emptied = random.chance(200) ? random.pick(spareVoters) : null;
  const cures = new Map(others.map((node) => [node, fail(stage, node, node === emptied)]));
  await stage.served();
  for (let left = random.pick(BACKLOG_JOBS); left > 0; left--) {
    random
      .pick(majority)
      .attached((node) => submit(node, 'backlog', jobBytes))
      .catch(() => {});
    await stage.pass(20);
  }
  const loadBytesPerMs = jobBytes / PACE_MS;
  const lineBytesPerMs = loadBytesPerMs / random.pick(LOAD_SHARES);
  load.payloadBytes = jobBytes;
  cluster.network.bytesPerMs = lineBytesPerMs;
  await stage.pass(random.between(0, 2_000));

  const first = others.filter(() => random.chance(600));
  for (const healed of [first, others.filter((node) => !first.includes(node))]) {
    if (healed.length === 0) continue;
    const bytes = Math.max(...majority.map(storedBytes));
    const limitMs = SETTLE_MS + (SLACK * bytes) / (lineBytesPerMs - loadBytesPerMs);
    const beganMs = world.now;
    for (const node of healed) cures.get(node)!();
    if (emptied !== null && healed.includes(emptied)) await stage.replace(emptied, limitMs);
    await stage.caughtUp(healed, limitMs - (world.now - beganMs));
    world.note(
      `caught up to ${appliedBy(healed[0]!)}: ${bytes} bytes at ${Math.round(lineBytesPerMs)} per ms took ${Math.round(world.now - beganMs)} of ${Math.round(limitMs)} ms`,
    );
  }
  await stage.caughtUp(cluster.nodes);
  if (cluster.installs > installs) coverage.effective('far-behind');
  // A healed node can fall behind again on the narrow line, and then rightly declines calls.
  const purge = { namespace: NAMESPACE, fn: 'backlog', states: ['queued'] as const };
  await call(cluster, (node) => node.change('purgeQueue', purge, {}), majority[0]);
  stage.release();
  cluster.network.bytesPerMs = Number.POSITIVE_INFINITY;
}

/** Returns the function that heals the node. */
function fail({ cluster, context: { random } }: Stage, node: SimNode, losesDisk: boolean): () => void {
  if (!losesDisk && random.chance(500)) return sicken(cluster, node, random.pick(CONDITION_NAMES));
  node.kill(random.chance(500));
  if (losesDisk) node.wipe();
  return () => node.boot();
}

/** The most that a node can need from this one: its snapshot, its log and its blobs. */
function storedBytes({ node }: SimNode): number {
  const { store, wal, blobStore } = node!.booted!;
  return store.newest!.bytes + wal.bytes + blobStore.bytes;
}
