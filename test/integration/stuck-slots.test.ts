// @module-tag long
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Worker } from '../../src/sdk/worker/index.js';
import { gearmesh } from '../support/cli.js';
import { Gate } from '../support/gate.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

/** Goal: a job that hangs leaves slots for other jobs, and each node shows the slots that it has taken. */
let cluster: RealCluster;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 3 });
});
afterAll(() => cluster.remove());

it('a hanging job takes two slots, which other nodes show until their worker has gone', async () => {
  const [home, other] = [cluster.node('n1'), cluster.node('n2')];
  const client = cluster.client({ only: other.name });
  const [released, busy] = [new Gate(), new Gate()];
  const worker = new Worker({ endpoints: home.grpc, name: 'printer', concurrency: 3, printFailures: false });
  onTestFinished(async () => {
    await worker.stop({ timeoutMs: 0 });
    await client.close();
  });
  let calls = 0;
  worker.handle('pdf', () => (++calls === 1 ? released.passed : new Promise<void>(() => {})));
  await worker.handle('sms', () => busy.passed).start();
  const retry = { maxAttempts: 3, initialBackoffMs: 1 };
  const pdf = await client.submit('pdf', '', { runTimeoutMs: 2_000, retry });
  const printed = async (...words: string[]) => (await gearmesh([...words, '--endpoint', other.grpc])).stdout;
  await until(WAIT_MS, async () => (await client.get(pdf.jobId)).snoozes > 1);
  await expect
    .poll(() => printed('jobs', 'explain', pdf.jobId), { timeout: WAIT_MS })
    .toMatch(
      /a worker snoozed the job .* last logged: the handlers of 2 earlier attempts still run.* it may hang again/,
    );
  await client.cancel(pdf.jobId);
  expect(calls).toBe(2);

  const running = client.run('sms', '');
  await until(WAIT_MS, () => worker.active === 3);
  const { jobId } = await client.submit('sms', '');
  await client.submit('elsewhere', '');
  const shown = (slots: number | undefined) =>
    until(WAIT_MS, async () => (await client.queues.get('sms')).stuckSlots === slots);
  await shown(2);
  expect(worker.stuck).toBe(2);
  expect((await client.queues.get('elsewhere')).stuckSlots).toBeUndefined();
  expect(await home.text('/metrics')).toMatch(/^gearmesh_node_stuck_slots 2$/m);
  expect(await printed('status')).toContain('warning: 2 worker slots are stuck');
  expect(await printed('doctor')).toMatch(/2 worker slots are stuck.*\n.*beginning with printer/);
  expect(await printed('jobs', 'explain', jobId)).toMatch(
    /the workers that offer sms have 2 stuck slots.*beginning with printer/,
  );

  busy.open();
  await running.result;
  released.open();
  await shown(1);
  await worker.stop({ timeoutMs: 0 });
  await until(WAIT_MS, async () => (await client.cluster.get()).nodes.every((node) => node.stuckSlots === 0));
});
