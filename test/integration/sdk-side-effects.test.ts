/** Goal: the SDK ignores no new payload in silence, quotes no payload in errors, and leaves no promise hook behind. */
import { execFile } from 'node:child_process';
import { inspect, promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Client, decodeJson, defineJob } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { RealCluster } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';

let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
});
afterAll(() => cluster?.remove());

function pair(): { client: Client; worker: Worker } {
  const client = cluster.client();
  const worker = new Worker({ endpoints: cluster.endpoints, printFailures: false });
  onTestFinished(async () => void (await Promise.all([worker.stop(), client.close()])));
  return { client, worker };
}

it('an assignment in middleware takes effect, or fails', async () => {
  const { client, worker } = pair();
  const echo = defineJob<string, string>('echo');
  const payload = Buffer.from('"new"');
  worker.use((job, _ctx, next) => Object.assign(job, { payload }) && next());
  await worker.handle(echo, (job) => job.input).start();
  expect(await client.run(echo, 'old').result).toBe('new');
  client.use((job, next) => Object.assign(job, { payload }) && next());
  await expect(client.submit(echo, 'old')).rejects.toThrow('has assigned job.payload');
});

it.each(['s3cret', '{"a":s3cret}', `["${'a'.repeat(99)}",s3cret JSON input]`, '{"s3cret" 1}'])(
  'no error quotes %s',
  async (text) => {
    const { client, worker } = pair();
    worker.handle(defineJob('typed'), () => {}).handle('raw', (job) => job.json<string>());
    await worker.handle('text', (job) => job.text()).start();
    const errors: unknown[] = [];
    for (const fn of ['typed', 'raw']) {
      const { jobId } = await client.submit(fn, text, { retry: { maxAttempts: 1 } });
      await client.watch(jobId).result.catch(() => {});
      errors.push((await client.get(jobId)).error);
    }
    errors.push(await (await client.run('text', text).result).json().catch((error) => error));
    const headers = { 'content-type': 'application/json' };
    const answer = await fetch(`http://${cluster.node('n1').http}/v1/bulk/submit/f`, {
      method: 'POST',
      headers,
      body: text,
    });
    errors.push(await answer.text());
    for (const error of errors) expect(inspect(error)).toMatch(/token in JSON|JSON at position/);
    expect(inspect(errors)).not.toContain('s3cret');
  },
);

it('keeps the position of a syntax error', () => {
  expect(() => decodeJson(Buffer.from('{"a" 1}'))).toThrow('at position 5');
});

/** Counts the promise hooks. A branch of each handler rejects when its gate opens, which ends the process if there is no hook. */
const HOOKS = `
import { createRequire } from 'node:module';
import { setImmediate as turn } from 'node:timers/promises';
import { Client } from 'gearmesh/client';
import { Worker } from 'gearmesh/worker';
const { promiseHooks } = createRequire(import.meta.url)('node:v8');
const { createHook } = promiseHooks;
let hooks = 0;
promiseHooks.createHook = (callbacks) => {
  const stop = createHook(callbacks);
  // Up to Node.js 22, AsyncLocalStorage has a hook of its own.
  if ('before' in callbacks) return stop;
  hooks++;
  return () => { hooks--; stop(); };
};
const client = new Client();
async function unwound(fn, gate) {
  const worker = new Worker({ printFailures: false }).durable(fn, async (_, step, ctx) => {
    if (ctx.attempt > 1) return;
    const later = step.sleep('later', 60_000).catch(async (error) => { await gate; throw error; });
    await step.run('fails', () => Promise.reject(new Error('503')));
    await later;
  }, { unwind: true });
  await worker.start();
  await client.run(fn, '', { retry: { initialBackoffMs: 1 } }).result;
  return worker;
}
let open;
const [quick, slow] = [await unwound('quick'), await unwound('slow', new Promise((resolve) => { open = resolve; }))];
console.log(hooks);
await quick.stop();
console.log(hooks);
await slow.stop();
open();
while (hooks > 0) await turn();
const running = await unwound('running');
console.log(hooks);
while (hooks > 0) { gc(); await turn(); }
await Promise.all([running.stop(), client.close()]);
`;

it('removes the promise hook of each worker at its stop, or when its unwound handlers are garbage', async () => {
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ['--expose-gc', '--input-type=module', '-e', HOOKS],
    { cwd: ROOT, env: { ...process.env, GEARMESH_ENDPOINT: cluster.endpoints[0]! }, timeout: 50_000 },
  );
  expect(stdout).toBe('2\n1\n1\n');
});
