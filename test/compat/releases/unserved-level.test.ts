/** Goal: a cluster of the last release that has not reached `SERVED_LEVEL` yet can be updated, and loses nothing. */
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { SERVED_LEVEL } from '../../../src/cluster/state/levels.js';
import { lengthenLog } from '../../releases/record/fill.js';
import { gearmesh } from '../../support/cli.js';
import { RealCluster, type RealNode, until, WAIT_MS } from '../../support/real-cluster.js';
import { LAST_RELEASE, SMALL_FILES, unpackProgram } from '../../support/releases/recorded.js';
import { ENTRY } from '../../support/root.js';

const OLD_LEVEL = SERVED_LEVEL - 1;
const REMEDY = 'gearmesh cluster upgrade';

/** Starts the last release at `OLD_LEVEL`, and submits a job. A node that is restarted has no limit for the level. */
async function atOldLevel() {
  const cluster = await RealCluster.prepare({ flags: [...SMALL_FILES, `--feature-level-max=${OLD_LEVEL}`] });
  onTestFinished(() => cluster.remove());
  const program = unpackProgram(LAST_RELEASE, join(cluster.directory, 'program'));
  for (const node of cluster.nodes) node.program = program;
  await cluster.launch();
  for (const node of cluster.nodes) node.flags = SMALL_FILES;
  const [n1, n2, n3] = cluster.nodes as [RealNode, RealNode, RealNode];
  const clientOf = ({ name }: RealNode, timeoutMs?: number) => {
    const client = cluster.client({ only: name, timeoutMs });
    onTestFinished(() => client.close());
    return client;
  };
  const { jobId } = await clientOf(n1).submit('mail', 'before the update');
  return { cluster, n1, n2, n3, clientOf, jobId };
}

it('the first updated node names the remedy while the others serve, and is ready after the raise', async () => {
  const { cluster, n1, n2, n3, clientOf, jobId } = await atOldLevel();
  for (const node of [n1, n2]) {
    await node.end('SIGTERM');
    node.start();
    await node.ready();
  }
  await n3.end('SIGTERM');
  n3.program = ENTRY;
  n3.start();
  await expect.poll(() => n3.text('/readyz').catch(String)).toContain(REMEDY);
  expect(await n3.probe('/readyz')).toBe(503);
  await expect(clientOf(n3, 2_000).submit('mail')).rejects.toThrow(REMEDY);
  const meanwhile = await Promise.all([n1, n2].map((node) => clientOf(node).submit('mail')));
  expect((await cluster.info('n1')).featureLevel).toBe(OLD_LEVEL);

  const { code, stderr } = await gearmesh([
    'cluster',
    'upgrade',
    '--endpoint',
    cluster.endpointsFrom('n3').join(),
  ]);
  expect(code, stderr).toBe(0);
  await n3.ready();
  for (const id of [jobId, ...meanwhile.map((one) => one.jobId)])
    expect((await clientOf(n3).get(id)).state).toBe('queued');
  await cluster.agreedHash();
});

it('a follower installs a snapshot of the old level, without which the raise has no majority', async () => {
  const { cluster, n1, n2, n3, clientOf, jobId } = await atOldLevel();
  await n3.end('SIGKILL');
  const client = clientOf(n1);
  const snapshots = (): number => n1.log().split('snapshot.taken').length - 1;
  const before = snapshots();
  // A node keeps the entries since its previous snapshot.
  await until(WAIT_MS, async () => {
    await lengthenLog(client);
    return snapshots() >= before + 3;
  });
  const missed = await client.submit('mail', 'while n3 is down');
  for (const node of [n1, n2]) await node.end('SIGKILL');

  for (const node of cluster.nodes) node.program = ENTRY;
  for (const node of [n1, n3]) node.start();
  await cluster.ready();
  expect(n3.log()).toMatch(/snapshot\.installed[\s\S]*cluster\.level_changed/);
  for (const id of [jobId, missed.jobId]) expect((await clientOf(n3).get(id)).state).toBe('queued');
  n2.start();
  await n2.ready();
  await cluster.agreedHash();
});
