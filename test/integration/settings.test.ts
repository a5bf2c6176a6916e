import { afterAll, beforeAll, expect, it } from 'vitest';
import { gearmesh } from '../support/cli.js';
import { RealCluster } from '../support/real-cluster.js';

/**
 * Goal: an operator notices that a replicated setting given to a node has no effect in a running cluster. Such a value
 * counts only when the cluster forms (docs/reference/configuration.md).
 */
const WARNING = 'config.ignored';

let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.start({
    nodes: 1,
    flags: ['--limits-jobs-max', '9', '--retry-max-attempts', '3'],
  });
});
afterAll(() => cluster.remove());

it('a node logs once at each start which of its settings differ from those of the cluster', async () => {
  const node = cluster.node('n1');
  expect(node.log()).not.toContain(WARNING);
  const done = await gearmesh(['cluster', 'settings', 'set', 'limits.jobs-max=7', '--endpoint', node.grpc]);
  expect(done).toMatchObject({ code: 0, stdout: 'limits.jobs-max is 7, was 9\n' });
  await node.end('SIGTERM');
  node.start();
  await node.logged([WARNING, 'limits.jobs-max = 9 (the cluster has 7); ']);
  expect(node.log().split(WARNING)).toHaveLength(2);
});
