import { expect, it, onTestFinished } from 'vitest';
import { defineJob } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { RealCluster } from '../support/real-cluster.js';

it('takes costs, corrections and pauses from the SDK and from HTTP, and keeps them through a restart', async () => {
  const cluster = await RealCluster.start({ nodes: 1 });
  const client = cluster.client();
  const worker = new Worker({ endpoints: cluster.endpoints });
  onTestFinished(() => Promise.all([client.close(), worker.stop()]).then(() => cluster.remove()));
  const http = (path: string, method = 'POST') =>
    fetch(`http://${cluster.node('n1').http}${path}`, { method });
  const limit = async () => (await client.limits.list())[0]!;
  const ask = defineJob<number, string>('ask', { cost: () => 100 });
  await expect(client.limits.set('api', { functions: [ask], cost: 500 })).rejects.toThrow('per: is required');
  await client.limits.set('api', { functions: [ask, 'plain'], running: 1, cost: 500, perMs: 3_600_000 });
  await expect(client.submit(ask, 1, { cost: 501 })).rejects.toThrow('cost: expected at most 500');

  worker.handle(ask, ({ input }, ctx) => {
    ctx.cost = 6.5;
    if (input === 429) throw ctx.later({ afterMs: 3_600_000, pauseLimit: true });
    return 'x'.repeat(input);
  });
  await worker.start();
  for (const bytes of [1, 600_000]) await client.run(ask, bytes).result;
  await client.submit(ask, 429);
  await expect.poll(limit).toMatchObject({ used: { cost: 21 }, pausedUntil: expect.any(Date) });
  await worker.stop();

  await client.limits.set('api', { pauseMs: 0 });
  await http('/v1/submit/plain?cost=40');
  const { jobId } = await client.submit(ask, 1);
  expect(await (await http('/v1/demand?function=ask&function=plain', 'GET')).json()).toEqual({ demand: 1 });
  const { headers } = await http('/v1/lease?function=plain');
  expect((await limit()).used).toMatchObject({ running: 1, cost: 61 });
  await http(
    `/v1/jobs/${headers.get('gearmesh-job')}/snooze?lease=${headers.get('gearmesh-lease')}&cost=9&pause-limit=1h`,
  );
  await cluster.node('n1').end('SIGKILL');
  await cluster.launch();
  expect((await client.get(jobId)).held).toMatchObject({ reason: 'shared-paused', sharedLimit: 'api' });
  expect(await (await http('/metrics', 'GET')).text()).toContain('limit="api",kind="cost"} 30\n');
});
