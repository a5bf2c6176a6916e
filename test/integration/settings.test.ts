import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Worker } from '../../src/sdk/worker/index.js';
import { gearmesh } from '../support/cli.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster } from '../support/real-cluster.js';

/**
 * Goal: an operator notices that a replicated setting given to a node has no effect in a running cluster. Such a value
 * counts only when the cluster forms (docs/reference/configuration.md). A change in the cluster applies to running workers.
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

it('a running worker uploads a result that exceeds a lowered limits.payload-bytes-max', async () => {
  const client = cluster.client();
  onTestFinished(() => client.close());
  const result = 'x'.repeat(5_000);
  const worker = new Worker({ endpoints: cluster.endpoints }).handle('report', () => result);
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker.start();
  await client.cluster.changeSettings({ payloadBytesMax: 1_000 });
  const run = client.run('report');
  expect(await (await run.result).text()).toBe(result);
  expect(await client.get(run.jobId)).toMatchObject({ state: 'succeeded', attempt: 1 });
});

it('a list of jobs over HTTP names the job whose payload exceeds that limit', async () => {
  const client = cluster.client();
  onTestFinished(() => client.close());
  await client.cluster.changeSettings({ payloadBytesMax: 1_000 });
  const http = new PlainHttp(`http://${cluster.nodes[0]!.http}`);
  const { json } = await http.call(
    'POST bulk/submit/long',
    JSON.stringify([{}, { payload: 'x'.repeat(1_001) }]),
  );
  expect(json.message).toBe('[1].payload: is longer than 1000 bytes: submit this job alone');
  expect((await http.call('GET jobs?function=long')).json.jobs).toEqual([]);
});
