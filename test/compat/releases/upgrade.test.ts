import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SUPPORTED_LEVEL } from '../../../src/cluster/state/levels.js';
import { Load } from '../../chaos/load/index.js';
import { Observations } from '../../chaos/load/observations.js';
import { observe } from '../../chaos/observe.js';
import { SETTINGS } from '../../chaos/settings.js';
import { longestGap } from '../../chaos/summary.js';
import { examine } from '../../checker/index.js';
import { SeededRandom } from '../../simulator/random.js';
import { findDivergence, RealCluster, type RealNode, until } from '../../support/real-cluster.js';
import { LAST_RELEASE, LEVELS, unpackProgram } from '../../support/releases/recorded.js';
import { ENTRY } from '../../support/root.js';
import { byTier } from '../../support/tier.js';

/** Number of client calls per second. */
const RATE = 60;
/** Number of jobs that the cluster must accept between two restarts. */
const JOBS_BETWEEN = 30;
/** Time within which the cluster must accept `JOBS_BETWEEN` jobs, in milliseconds. */
const OUTAGE_MS = 30_000;
const END_MS = 120_000;

/**
 * Goal: an operator can upgrade a running cluster node by node, and can downgrade it again. Clients and workers
 * continue meanwhile, and nodes are killed between the restarts. Afterwards the checker verifies the history of all
 * clients and workers.
 */
describe.each([LAST_RELEASE])('a cluster of release %s', (version) => {
  let directory: string;
  let cluster: RealCluster;
  /**
   * Steps of the test with their start times. A failed test prints them, so that a timeout shows the step that did not
   * end.
   */
  let steps: string[];
  beforeEach(() => {
    steps = [];
    directory = mkdtempSync(join(tmpdir(), 'gearmesh-release-'));
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(`${steps.join('\n')}\n${cluster.logs()}`);
    await cluster.remove();
    rmSync(directory, { recursive: true, force: true });
  });

  it('loses nothing while its nodes are upgraded, downgraded and upgraded again, and the feature level is raised', async () => {
    const released = unpackProgram(version, directory);
    // Both programs run with these flags, so the release must know all of them.
    cluster = await RealCluster.start({ program: released, flags: SETTINGS.flags });
    const random = new SeededRandom(7);
    const origin = performance.now();
    const notes = new Observations(() => performance.now() - origin);
    const load = new Load(cluster, notes, random.fork(), { rate: RATE, hasGearman: false });
    const step = (text: string): void => {
      steps.push(`${(notes.now() / 1_000).toFixed(1)} s: ${text}`);
    };
    let failed: unknown = null;
    load.start().catch((error: unknown) => {
      failed = error;
    });
    /** Waits until the cluster has accepted `JOBS_BETWEEN` more jobs. Checks that no node has reported a diverged state. */
    const acceptsMoreJobs = async (): Promise<void> => {
      const enough = notes.acknowledgements.length + JOBS_BETWEEN;
      await until(OUTAGE_MS, () => failed !== null || notes.acknowledgements.length >= enough).catch(() => {
        throw new Error(`the cluster accepts no jobs\n${cluster.logs()}`);
      });
      if (failed !== null) throw failed;
      expect(cluster.nodes.flatMap((node) => findDivergence(node) ?? [])).toEqual([]);
    };
    const restart = async (node: RealNode, signal: 'SIGTERM' | 'SIGKILL', program: string): Promise<void> => {
      const at = notes.now();
      const name = `${node.name} with the ${program === released ? 'released' : 'new'} program`;
      step(`${signal} to ${node.name}`);
      await node.end(signal);
      node.program = program;
      node.start();
      step(`wait until ${name} is ready`);
      await node.ready();
      // The checker must know of the restart, because workers may have lost jobs that the node had assigned to them.
      notes.recorder.note({ type: 'interrupted', at, until: notes.now(), worker: 'of any node', node: '' });
      step('wait for more accepted jobs');
      await acceptsMoreJobs();
    };
    step('wait for the first accepted jobs');
    await acceptsMoreJobs();
    const from = notes.now();
    for (const [round, program] of [ENTRY, released, ENTRY].entries()) {
      for (const [i, node] of cluster.nodes.entries()) {
        await restart(node, 'SIGTERM', program);
        // The first round has killed nodes in the same mixtures of programs as the last.
        if (round > byTier(0, 1)) continue;
        step('determine the leader');
        const victim = i % 2 === 0 ? await cluster.leader() : random.pick(cluster.nodes);
        await restart(victim, 'SIGKILL', victim.program);
      }
    }
    step('raise the feature level');
    const client = cluster.client();
    const { featureLevel } = await client.cluster.get();
    expect(featureLevel).toBe(LEVELS[version]);
    expect((await client.cluster.raiseFeatureLevel()).featureLevel).toBe(SUPPORTED_LEVEL);
    await client.close();
    // The nodes must restore a raised level from their disks.
    if (featureLevel < SUPPORTED_LEVEL)
      for (const node of cluster.nodes) await restart(node, 'SIGKILL', ENTRY);
    const to = notes.now();
    step('wait for the pending calls of clients');
    await load.quiesce();
    step('wait until all jobs have ended');
    await allEnded(cluster);
    step('stop the workers');
    await load.stop();
    step('wait for equal state hashes');
    await cluster.agreedHash();
    step('read all jobs at each node');
    await observe({ cluster }, notes);
    const { violations, undecided } = examine(notes.recorder.history());
    const gap = longestGap(notes.acknowledgements, [[from, to]]);
    console.log(
      `${version}: ${notes.accepted.size} jobs accepted in ${((to - from) / 1_000).toFixed(0)} s, ` +
        `longest time without an accepted job ${gap.toFixed(0)} ms, ${undecided.length} jobs undecided`,
    );
    expect(violations).toEqual([]);
  });
});

/** Resolves when no job waits or runs. */
async function allEnded(cluster: RealCluster): Promise<void> {
  const client = cluster.client({ timeoutMs: 5_000 });
  try {
    await until(END_MS, async () => {
      const queues = await client.queues.list();
      return queues.every(
        ({ waiting, scheduled, running }) =>
          waiting.high + waiting.normal + waiting.low + scheduled + running === 0,
      );
    });
  } finally {
    await client.close();
  }
}
