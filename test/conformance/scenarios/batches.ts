/** Scenarios of a batch handler. */
import { expect } from 'vitest';
import { type Assignment, type DeepPartial, OutcomeKind } from '../../../proto/gen/gearmesh/v1/worker.js';
import type { Client, JobInfo } from '../../../src/sdk/client/index.js';
import { toTimestamp } from '../../../src/shared/model/jobs/convert.js';
import type { Adapter } from '../adapter-process.js';
import type { Batching } from '../protocol.js';
import type { Scenario, Scene } from '../scene.js';
import { Working } from './working.js';

const FUNCTION = 'batched';
/** No scenario lasts for this wait. */
const NEVER_MS = 3_000_000;
const JOBS = 400;
const JSON_TYPE = 'application/json';
const RETURNED = { kind: OutcomeKind.RELEASE, reason: 'KEEP_PLACE' };

function start(scene: Scene, batch: Batching, concurrency = 1): Promise<Working> {
  return Working.start(scene, { functions: [FUNCTION], concurrency, batch });
}

function assign(w: Working, inputs: unknown[], fields: DeepPartial<Assignment> = {}): number[] {
  return inputs.map((input) => {
    const payload = Buffer.from(JSON.stringify(input));
    return w.stream.assign({ function: FUNCTION, payload, contentType: JSON_TYPE, ...fields });
  });
}

/** The inputs of each call so far. */
function calls(adapter: Adapter): string[] {
  return adapter.all('batch').map(({ inputs }) => inputs.toSorted().join(' '));
}

function outcomes(w: Working, tokens: number[]) {
  return Promise.all(tokens.map((token) => w.stream.outcome(token)));
}

/** Waits until the worker offers the function with this concurrency. */
function limited(w: Working, limit: number): Promise<unknown> {
  const offered = () => w.stream.frames.findLast((frame) => frame.functionsChanged)?.functionsChanged;
  return w.stream.until(
    `the limit ${limit}`,
    () => (offered() ?? w.stream.hello).functions[0]?.concurrency === limit,
  );
}

/** Submits the poison job as the first of a full batch, with the default attempts, and returns its id. */
async function submitPoison(client: Client, poison: string): Promise<string> {
  const inputs = [poison, ...Array.from({ length: JOBS - 1 }, (_, at) => `good ${at}`)];
  const options = { contentType: JSON_TYPE, retry: { initialBackoffMs: 1, maxBackoffMs: 1 } };
  const jobs = inputs.map((input) => ({ function: FUNCTION, payload: JSON.stringify(input), ...options }));
  return (await client.submitMany(jobs))[0]!.jobId;
}

async function haveAllEnded(client: Client): Promise<boolean> {
  const { kept } = await client.queues.get(FUNCTION);
  return kept.succeeded + kept.failed === JOBS;
}

async function expectOnlyFailure(scene: Scene, client: Client, id: string, code: string): Promise<void> {
  await scene.until('the end of all jobs', () => haveAllEnded(client));
  const failed: JobInfo[] = [];
  for await (const job of client.list({ states: ['failed'] })) failed.push(job);
  const found = failed.map((job) => [job.id, job.error?.code]);
  expect(found, JSON.stringify(failed.filter((job) => job.id !== id))).toEqual([[id, code]]);
}

export const BATCHES: Record<string, Scenario> = {
  async 'batch-hang'(scene) {
    const client = await scene.client();
    const id = await submitPoison(client, 'hold');
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: (await scene.real.plain()).endpoints[0]! });
    adapter.work(1, { functions: [FUNCTION], batch: { size: JOBS, wait_ms: 100, timeout_ms: 1_500 } });
    await scene.rule(() => expectOnlyFailure(scene, client, id, 'TIMEOUT'));
  },

  async 'batch-crash'(scene) {
    const cluster = await scene.cluster(1);
    const client = await scene.client(cluster);
    // As by default, a job that is on its way to the killed worker returns before the grace period ends, and so loses no attempt.
    await client.cluster.changeSettings({ ackTimeoutMs: 500, sessionGraceMs: 1_000 });
    const id = await submitPoison(client, 'hold');
    while (!(await haveAllEnded(client))) {
      const adapter = await scene.adapter({ GEARMESH_ENDPOINT: cluster.endpoints.join(',') });
      adapter.work(2, { functions: [FUNCTION], batch: { size: JOBS, wait_ms: 100 } });
      await scene.until('the poison job or the end', async () => adapter.find('job') ?? haveAllEnded(client));
      adapter.kill();
    }
    await scene.rule(() => expectOnlyFailure(scene, client, id, 'WORKER_LOST'));
  },

  async 'batch-failure'(scene) {
    const client = await scene.client();
    const id = await submitPoison(client, 'throw');
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: (await scene.real.plain()).endpoints[0]! });
    adapter.work(1, { functions: [FUNCTION], batch: { size: JOBS, wait_ms: 100 } });
    await scene.rule(() => expectOnlyFailure(scene, client, id, 'REFUSED'));
    expect((await client.get(id)).attempt).toBeLessThanOrEqual(4);
  },

  async 'batch-session'(scene) {
    const client = await scene.client();
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: (await scene.real.plain()).endpoints[0]! });
    const batched = (input: string) =>
      client.run(FUNCTION, JSON.stringify(input), { contentType: JSON_TYPE }).result;
    await client.submitMany(Array(3).fill({ function: 'f' }));
    adapter.work(1, { functions: ['f', FUNCTION], batch: { size: 10, wait_ms: 10 } });
    const first = await adapter.event('job', { function: 'f' });
    await scene.rule(async () => {
      const held = batched('hold');
      const { token } = await adapter.event('job', { function: FUNCTION });
      expect(adapter.all('job', { function: 'f' })).toHaveLength(1);
      adapter.finish(first.token);
      await scene.until('the next ordinary job', () => adapter.all('job', { function: 'f' }).length === 2);
      adapter.finish(token);
      expect(await (await held).json()).toBe('HOLD');
    });
  },

  async 'batch-start'(scene) {
    const w = await start(scene, { size: 3, wait_ms: NEVER_MS }, 2);
    await scene.rule(async () => {
      expect(await w.credit(6)).toBe(6);
      await limited(w, 6);
      const [held] = assign(w, ['hold', 'a', 'b']);
      await w.adapter.event('job', { token: held });
      const [cancelled, lost] = assign(w, ['cancelled', 'lost']);
      w.stream.send({ cancels: [{ leaseToken: cancelled }] });
      w.stream.send({ leasesLost: [{ leaseToken: lost }] });
      expect(await w.stream.outcome(cancelled!)).toMatchObject({ error: { code: 'CANCELLED' } });
      await outcomes(w, assign(w, ['c', 'd', 'e']));
      await scene.until('a second call', () => calls(w.adapter).length > 1);
      expect(calls(w.adapter)).toEqual(['a b hold', 'c d e']);
      const [gathered] = assign(w, ['gathered']);
      await w.stream.acknowledged(gathered!);
      w.adapter.send({ do: 'stop' });
      expect(await w.stream.outcome(gathered!)).toMatchObject({
        kind: OutcomeKind.RELEASE,
        reason: 'NOT_STARTED',
      });
      w.adapter.finish(held!);
      expect((await w.stream.outcome(held!)).kind).toBe(OutcomeKind.COMPLETE);
      await w.adapter.event('stopped');
      expect(w.nodes.outcomes(lost!)).toEqual([]);
    });
  },

  async 'batch-results'(scene) {
    const w = await start(scene, { size: 4, wait_ms: NEVER_MS });
    const summary = async (inputs: unknown[]) =>
      (await outcomes(w, assign(w, inputs))).map(({ result, error, retryable }) =>
        error ? `${error.code} ${retryable}` : JSON.parse(Buffer.from(result).toString()),
      );
    await scene.rule(async () => {
      expect(await summary(['a', 'error', { no: 'string' }, 'b'])).toEqual([
        'A',
        'REFUSED false',
        'INVALID_INPUT false',
        'B',
      ]);
      for (const mistake of ['short', 'long', 'none'])
        expect(await summary(['a', mistake, 'b', 'c'])).toEqual(Array(4).fill('BATCH_MISMATCH true'));
      const tokens = assign(w, ['hold', 'cancelled', 'lost', 'c']);
      await w.adapter.event('job', { token: tokens[0] });
      w.stream.send({ cancels: [{ leaseToken: tokens[1], grace: { seconds: 600 } }] });
      w.stream.send({ leasesLost: [{ leaseToken: tokens[2] }] });
      await w.flush(tokens[0]!);
      w.adapter.finish(tokens[0]!);
      for (const { kind } of await outcomes(w, [tokens[0]!, tokens[3]!]))
        expect(kind).toBe(OutcomeKind.COMPLETE);
      expect(w.adapter.all('aborted')).toEqual([]);
    });
  },

  async 'batch-retries'(scene) {
    const w = await start(scene, { size: 20, wait_ms: NEVER_MS }, 2);
    await scene.rule(async () => {
      const [first, , second, , surplus] = assign(w, ['hold', 'a', 'hold', 'b', 'c'], { attempt: 2 });
      expect(await w.stream.outcome(surplus!)).toMatchObject(RETURNED);
      await limited(w, 1);
      for (const token of [first, second]) await w.adapter.event('job', { token });
      expect(calls(w.adapter).sort()).toEqual(['a hold', 'b hold']);
      w.adapter.finish(first!);
      await limited(w, 4);
      // A slot is free, but a last attempt runs beside no other batch, and no other job takes its room.
      const refused = [...assign(w, ['last'], { attempt: 2, maxAttempts: 2 }), ...assign(w, ['late'])];
      expect(await outcomes(w, refused)).toMatchObject([RETURNED, RETURNED]);
      w.adapter.finish(second!);
      await w.stream.outcome(second!);
      await w.credit(47);
      const [only] = assign(w, ['hold'], { maxAttempts: 1 });
      await w.adapter.event('job', { token: only });
      expect(await outcomes(w, assign(w, ['beside']))).toMatchObject([RETURNED]);
      w.adapter.finish(only!);
      await limited(w, 40);
    });
  },

  async 'batch-timeout'(scene) {
    const w = await start(scene, { size: 2, wait_ms: 1_000, timeout_ms: 500 });
    const own = await start(scene, { size: 2, wait_ms: NEVER_MS });
    const inSeconds = (seconds: number) => ({
      deadline: toTimestamp('', new Date(Date.now() + seconds * 1_000)),
    });
    await scene.rule(async () => {
      const { seconds, nanos } = w.stream.hello.functions[0]?.runTimeout ?? { seconds: 0, nanos: 0 };
      expect(seconds + nanos / 1e9).toBeGreaterThan(1.5);
      const [token] = assign(w, ['hold'], inSeconds(600));
      await w.adapter.event('job', { token });
      expect((await w.adapter.event('aborted', { token })).why).toBe('timeout');
      expect(own.stream.hello.functions[0]!.runTimeout).toBeUndefined();
      expect(await outcomes(own, assign(own, ['a'], inSeconds(100)))).toMatchObject([
        { kind: OutcomeKind.COMPLETE },
      ]);
    });
  },
};
