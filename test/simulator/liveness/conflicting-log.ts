import type { SimNode } from '../cluster.js';
import { appliedBy, SETTLE_MS, type Stage } from './stage.js';

/** Time for which the new majority must serve beside the intact nodes, in virtual milliseconds. */
const OBSERVED_MS = 3_000;

/**
 * Old copies of disks form a majority with nodes that lag, and commit a log that is shorter or longer than the part that they
 * lack. Then the intact nodes return. As recovery.md promises, no node sets its data aside, and the new majority continues.
 * The two logs break the other rules on purpose, so this trial ends their checks, and must be the last one.
 */
export async function checkConflictingLog(stage: Stage): Promise<void> {
  const { context, cluster } = stage;
  const { random, coverage, world } = context;
  const { majority, others, spareVoters } = stage.split();
  const intact = majority.slice(0, spareVoters.length);
  const copied = majority.slice(spareVoters.length);
  coverage.injected('conflicting-log');
  stage.relyOn(majority);
  for (const node of others) await stage.takeDown(node);
  await stage.served();
  const copies = copied.map(({ disk }) => disk.copy());
  await stage.pass(random.between(2_000, 3_000));
  stage.release();
  // Within 10 s, the nodes would store by themselves how far the other disks have come.
  for (const { node } of intact) void node!.booted!.history.flush();
  await stage.pass(100);
  const lostIndex = Math.max(...majority.map(appliedBy));
  // Orderly stops add terms to the log of the intact nodes, by which they too can find the conflict.
  const isOrderly = random.chance(300);
  for (const node of majority) isOrderly ? context.stop(node) : node.kill();
  await stage.until(SETTLE_MS, () => (majority.some(({ started }) => started) ? 'a stop hangs' : null));

  world.afterEvent = null;
  cluster.handleApplied = () => {};
  for (const [i, node] of copied.entries()) node.disk = copies[i]!;
  const continuing = [...copied, ...others];
  for (const node of continuing) node.boot();
  stage.load.targets = continuing;
  await stage.served();
  await stage.caughtUp(continuing);
  stage.relyOn(continuing);
  const isLonger = random.chance(500);
  await stage.until(SETTLE_MS, () =>
    isLonger && copied.some((node) => appliedBy(node) <= lostIndex) ? 'the new log is still shorter' : null,
  );
  world.note(
    `the intact nodes return to a log that ends at ${appliedBy(copied[0]!)} instead of ${lostIndex}`,
  );
  for (const node of intact) node.boot();
  await stage.pass(OBSERVED_MS);
  const emptied = cluster.nodes.find(({ node }) => node?.clusterId === '');
  if (emptied !== undefined) throw new Error(`${emptied.name} has set its data aside`);
  const unaware = intact.find((node) => !continuing.every((other) => reportsConflict(node, other)));
  if (unaware !== undefined) throw new Error(`${unaware.name} does not report the conflict`);
  coverage.effective('conflicting-log');

  for (const node of intact) node.kill();
  for (const node of intact) {
    node.wipe();
    node.boot();
    await stage.replace(node);
  }
  await stage.caughtUp(cluster.nodes);
  stage.release();
}

function reportsConflict({ node }: SimNode, { name }: SimNode): boolean {
  return node?.engine?.hasLogConflict(name) === true;
}
