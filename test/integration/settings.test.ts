import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Worker } from '../../src/sdk/worker/index.js';
import { gearmesh } from '../support/cli.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster } from '../support/real-cluster.js';

/** Goal: the latest change of a replicated setting wins, whether it is in a command or in the configuration of a node. */
const WARNING = 'config.ignored';

let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.start({
    nodes: 1,
    flags: ['--limits-jobs-max', '9', '--retry-max-attempts', '3'],
  });
});
afterAll(() => cluster.remove());

function settings(): Promise<object> {
  const client = cluster.client();
  return client.cluster.getSettings().finally(() => client.close());
}

it('a start applies the settings that have changed since the previous one, and only warns of the others', async () => {
  const node = cluster.node('n1');
  expect(node.log()).not.toContain(WARNING);
  const done = await gearmesh(['cluster', 'settings', 'set', 'limits.jobs-max=7', '--endpoint', node.grpc]);
  expect(done).toMatchObject({ code: 0, stdout: 'limits.jobs-max is 7, was 9\n' });
  await node.end('SIGTERM');
  node.flags = ['--limits-jobs-max', '9', '--retry-max-attempts', '4', '--jobs-failed-retention-ms', '30d'];
  node.start();
  await node.logged([WARNING, ': limits.jobs-max = 9 (the cluster has 7); ']);
  expect(node.log().split(WARNING)).toHaveLength(2);
  expect(await settings()).toMatchObject({ jobsMax: 7, maxAttempts: 4, failedRetentionMs: 30 * 86_400_000 });
});

it('a node exits if the cluster rejects a changed setting, and a removed one keeps its value', async () => {
  const node = cluster.node('n1');
  await gearmesh(['cluster', 'settings', 'set', 'retry.max-backoff-ms=2s', '--endpoint', node.grpc]);
  await node.end('SIGTERM');
  node.flags = ['--retry-initial-backoff-ms', '3s'];
  node.start();
  await node.logged(['node.failed', 'the cluster rejects retry.initial-backoff-ms = 3s']);
  await node.end('SIGKILL');
  node.flags = [];
  node.start();
  expect(await settings()).toMatchObject({ maxAttempts: 4, initialBackoffMs: 1_000 });
  // The outdated value returns, as after one start without the file.
  await gearmesh(['cluster', 'settings', 'set', 'retry.max-attempts=6', '--endpoint', node.grpc]);
  await node.end('SIGTERM');
  node.flags = ['--retry-max-attempts', '4'];
  node.start();
  await node.logged([WARNING, 'retry.max-attempts = 4 (the cluster has 6)']);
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
