/**
 * Goal: a cluster of any release that has crashed under load comes up with the present program, and has everything that it had accepted.
 * Its nodes have logs of different lengths, which they must reconcile and replay with the old rules before they raise the level.
 */
import { rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { SERVED_LEVEL } from '../../../src/cluster/state/levels.js';
import { CliProcess } from '../../support/cli.js';
import type { RealCluster, RealNode } from '../../support/real-cluster.js';
import { ADMIN } from '../../support/releases/contents.js';
import { type AcceptedJob, KILLED, lostAt, prepareKilled } from '../../support/releases/killed.js';
import { LEVELS, releases, releasesWith, sampled } from '../../support/releases/recorded.js';

/** The releases whose level is not served. */
const OLD = releases().filter((version) => LEVELS[version]! < SERVED_LEVEL);

/** Returns the nodes of a release, the shortest log first, and the jobs that they had accepted. */
async function killedNodes(version: string) {
  const { cluster, logs, jobs } = await prepareKilled(version);
  onTestFinished(() => cluster.remove());
  expect(jobs.filter(({ result }) => result !== undefined).length).toBeGreaterThan(100);
  const nodes = logs.map(({ node }) => cluster.node(node)) as [RealNode, RealNode, RealNode];
  return { cluster, jobs, nodes };
}

async function expectWhole(cluster: RealCluster, jobs: readonly AcceptedJob[]): Promise<void> {
  await cluster.ready();
  for (const { name } of cluster.nodes.filter((node) => node.running)) {
    expect(await lostAt(cluster, name, jobs), name).toEqual([]);
    expect((await cluster.info(name)).featureLevel).toBeGreaterThanOrEqual(SERVED_LEVEL);
  }
}

async function administer(at: RealNode, ...words: string[]): Promise<void> {
  const environment = { GEARMESH_ENDPOINT: at.grpc, GEARMESH_TOKEN: ADMIN.token };
  const { code, stderr } = await new CliProcess(['cluster', ...words], { environment }).ended;
  expect(code, stderr).toBe(0);
}

it('each release has a recording of killed nodes', () => {
  expect(releasesWith(KILLED)).toEqual(releases());
});

it.each(sampled(releases()))('the killed nodes of release %s lose nothing', async (version) => {
  const { cluster, jobs, nodes } = await killedNodes(version);
  const [shortest, middle, longest] = nodes;
  for (const node of [shortest, middle]) node.start();
  await expectWhole(cluster, jobs);
  longest.start();
  await expectWhole(cluster, jobs);
  await cluster.agreedHash();
});

it.each(sampled(OLD))('the killed nodes of release %s serve with one lost disk', async (version) => {
  const { cluster, jobs, nodes } = await killedNodes(version);
  const [shortest, lost, longest] = nodes;
  rmSync(lost.directory, { recursive: true });
  lost.start();
  await lost.logged(['grpc.listening']);
  for (const node of [shortest, longest]) node.start();
  await Promise.all([shortest.ready(), longest.ready(), lost.logged(['waiting to be added'])]);
  await administer(longest, 'replace', lost.name);
  await expectWhole(cluster, jobs);
  await cluster.agreedHash();
});

it.each(sampled(OLD))(
  'a cluster of release %s is recovered from its only remaining disk',
  async (version) => {
    const { cluster, jobs, nodes } = await killedNodes(version);
    const [, , longest] = nodes;
    longest.start();
    await longest.logged(['grpc.listening']);
    await administer(longest, 'recover', longest.name, '--yes');
    await expectWhole(cluster, jobs);
  },
);
