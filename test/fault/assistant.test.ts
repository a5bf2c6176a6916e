import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';

it('examples/assistant.ts answers 40 messages once each, through a kill of worker and leader, and stops', async () => {
  const cluster = await RealCluster.start({
    flags: ['--workers-session-grace-ms', '1000', '--node-down-ms', '500'],
  });
  onTestFinished(() => cluster.remove());
  const client = cluster.client({ timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const lines: string[] = [];
  const work = () => {
    const env = { ...process.env, GEARMESH_ENDPOINT: cluster.endpoints.join() };
    const child = spawn(process.execPath, [join(ROOT, 'dist/examples/assistant.js')], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    onTestFinished(() => void child.kill('SIGKILL'));
    createInterface(child.stdout).on('line', (line) => lines.push(line));
    return child;
  };
  const { jobId } = await client.submit('assistant', []);
  const questions = Array.from({ length: 40 }, (_, turn) => `q${turn}`);
  const ask = async (from: number, to: number) => {
    for (const id of questions.slice(from, to)) await client.send(jobId, 'chat', id, { id });
    await expect
      .poll(() => client.get(jobId).then(({ state, journal }) => `${state} ${journal?.at(-1)?.name}`), {
        timeout: WAIT_MS,
      })
      .toBe(`scheduled question-${to}`);
  };
  const run = client.watch(jobId);
  let streamed = 0;
  const following = (async () => {
    for await (const event of run) if (event.type === 'data') streamed++;
  })();

  const first = work();
  await ask(0, 20);
  first.kill('SIGKILL');
  const leader = await cluster.leader();
  await leader.end('SIGKILL');
  work();
  await ask(15, 40);
  leader.start();
  await client.cancel(jobId, { reason: 'stop' });
  await expect(run.result).rejects.toThrow('stop');
  await following.catch(() => {});

  const archived = `archived 80 texts with ${40 * 30_000 + questions.join('').length} characters`;
  await expect.poll(() => lines).toEqual([...questions.map((id) => `answered ${id}`), archived]);
  expect(streamed).toBeGreaterThan(0);
  expect((await client.limits.list())[0]!.used.cost).toBeGreaterThanOrEqual(40 * 7_500);
  await cluster.ready();
  await cluster.agreedHash();
});
