/** Scenarios of typed and of large payloads. The real node behind the scripted ones also serves the worker. */
import { randomBytes } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { expect } from 'vitest';
import { refusal } from '../../unit/sdk/client/scripted-node.js';
import { type Adapter, base64 } from '../adapter-process.js';
import type { Answer } from '../protocol.js';
import type { Scenario, Scene } from '../scene.js';
import type { RequestOf, ResponseOf, ScriptedNodes } from '../scripted-nodes.js';

const LARGE_BYTES = 1_200_000;
/** Size after which a transfer is cut. */
const CUT_BYTES = 500_000;
const CROWDED = refusal(status.RESOURCE_EXHAUSTED, 'LIMIT_REACHED', {
  metadata: { limit: 'pending-bytes-max', outcome: 'NOT_APPLIED' },
});

/** Compares texts that are too long for the report of a difference. */
function expectBytes(what: string, actual: string | undefined, expected: Uint8Array): void {
  expect(actual === base64(expected), `${what} is unchanged`).toBe(true);
}

/** Lets an adapter with a worker run a job of its own, with a large payload and a large result. */
export async function roundTrip(scene: Scene, adapter: Adapter): Promise<void> {
  const [payload, result] = [randomBytes(LARGE_BYTES), randomBytes(LARGE_BYTES)];
  const answer = adapter.run(payload);
  const job = await scene.until('the job', () => adapter.find('job') ?? adapter.find('error'));
  if (job.is === 'error') expect.fail(job.message);
  expectBytes('the payload', job.payload, payload);
  expect(job.attempt).toBe(1);
  adapter.finish(job.token, result);
  expect((await answer).is).toBe('done');
  expectBytes('the result', resultOf(await answer), result);
}

const resultOf = (answer: Answer): string | undefined => (answer.is === 'done' ? answer.result : undefined);

async function working(scene: Scene): Promise<{ nodes: ScriptedNodes; adapter: Adapter }> {
  const nodes = await scene.scripted({ passesWork: true });
  const adapter = await scene.adapter(nodes.environment);
  adapter.work();
  return { nodes, adapter };
}

export const PAYLOADS: Record<string, Scenario> = {
  async json(scene) {
    const adapter = await scene.adapter({ GEARMESH_ENDPOINT: (await scene.real.plain()).endpoints[0]! });
    const input = { name: 'Zoë', numbers: [1, 2] };
    const output = { text: 'Hello Zoë', sum: 3, language: scene.language };
    adapter.work(1, { functions: ['greet'] });
    expect(await adapter.ask({ do: 'call', input })).toMatchObject({ is: 'done', output });
    const client = await scene.client();
    const stored = await client.get((await scene.jobs())[0]!.id, { view: 'full' });
    await scene.rule(() => {
      for (const type of [stored.contentType, stored.resultContentType])
        expect(type).toMatch(/^application\/json\b/);
    });
    expect([stored.payload, stored.result].map((bytes) => JSON.parse(`${Buffer.from(bytes)}`))).toEqual([
      input,
      output,
    ]);

    const run = (text: string) => {
      const options = {
        contentType: '',
        retry: { maxAttempts: 2 },
        signal: AbortSignal.timeout(scene.waitMs),
      };
      return client.run('greet', Buffer.from(text), options).result;
    };
    expect(await (await run(JSON.stringify(input))).json()).toEqual(output);
    await scene.rule(async () => {
      for (const text of ['{"name":', '{"name":"a","numbers":"none"}'])
        expect(await run(text).catch((error) => error), text).toMatchObject({
          reason: 'JOB_FAILED',
          attempt: 1,
        });
    });
  },

  async upload(scene) {
    const { nodes, adapter } = await working(scene);
    let cuts = 0;
    nodes.onRequest = (call) => {
      // The first upload of the client is cut, and then the first one of the worker.
      const isFirst = cuts === adapter.all('job').length;
      if (call.method !== 'uploadPayload' || call.bytes < CUT_BYTES || !isFirst) return;
      cuts++;
      call.fail();
    };
    await scene.rule(() => roundTrip(scene, adapter));
    expect(cuts).toBe(2);
  },

  async 'medium-payload'(scene) {
    const nodes = await scene.scripted();
    const adapter = await scene.adapter(nodes.environment);
    const payload = base64(randomBytes(270 << 10));
    let submitted = 0;
    /** Returns the number of uploads of one more job. */
    const submit = async (): Promise<number> => {
      const from = nodes.calls.length;
      expect((await adapter.submit({ payload })).is).toBe('done');
      submitted++;
      return nodes.calls.slice(from).filter(({ method }) => method === 'uploadPayload').length;
    };
    await scene.rule(async () => {
      for (const obstacle of ['none', 'lost answer', 'full node']) {
        let messages = 0;
        let isMessage = false;
        nodes.onRequest = (_, request) => {
          isMessage = ((request as Partial<RequestOf<'submitJobs'>>).jobs?.[0]?.payload.length ?? 0) > 0;
        };
        nodes.onResponse = (call, response) => {
          if (!isMessage) return;
          messages++;
          if (obstacle === 'lost answer') call.fail();
          else if (obstacle === 'full node' && call.method === 'submitJobs') call.fail(CROWDED);
          else if (obstacle === 'full node')
            Object.assign(response as object, { results: [], error: CROWDED });
        };
        // On a busy machine, an upload can look like one on a slow line, and a late answer like a lost one.
        let uploads = 0;
        for (let left = 10; left > 0 && messages === 0; left--) {
          const began = performance.now();
          uploads = await submit();
          // No rule lets an SDK give up an answer within 400 ms.
          if (obstacle === 'none' && uploads > 0 && performance.now() - began > 400) messages = 0;
        }
        // An SDK uploads once more if a busy node is late with the answer to its submission.
        expect({ messages, isUploaded: uploads > 0 }, obstacle).toEqual({
          messages: 1,
          isUploaded: obstacle !== 'none',
        });
      }
      expect(await scene.jobs()).toHaveLength(submitted);
    });
  },

  async 'lowered-limit'(scene) {
    const { nodes, adapter } = await working(scene);
    const result = randomBytes(LARGE_BYTES / 2);
    nodes.onResponse = (call, response) => {
      const limits = call.method === 'work' ? (response as ResponseOf<'work'>).welcome?.limits : undefined;
      if (limits !== undefined) limits.payloadBytesMax = LARGE_BYTES;
    };
    const answer = adapter.run(Buffer.from('x'));
    adapter.finish((await adapter.event('job')).token, result);
    await scene.rule(async () => {
      expect((await answer).is).toBe('done');
      expectBytes('the result', resultOf(await answer), result);
    });
  },

  async download(scene) {
    const { nodes, adapter } = await working(scene);
    // Every download is cut, so one that restarts at the beginning never ends.
    nodes.onResponse = (call) => {
      if (call.method === 'downloadPayload' && call.bytes > CUT_BYTES) call.fail();
    };
    await scene.rule(() => roundTrip(scene, adapter));
  },

  async checksum(scene) {
    const { nodes, adapter } = await working(scene);
    let damages = 1;
    nodes.onResponse = (call, response) => {
      const { data } = response as ResponseOf<'downloadPayload'>;
      if (call.method !== 'downloadPayload' || data.length === 0 || damages === 0) return;
      damages--;
      data[0]! ^= 1;
    };
    const [payload, result] = [randomBytes(LARGE_BYTES), randomBytes(LARGE_BYTES)];
    const answer = adapter.run(payload);
    // The worker may download the payload again, or fail the attempt.
    const job = await adapter.event('job');
    await scene.rule(() => expectBytes('the payload', job.payload, payload));
    damages++;
    adapter.finish(job.token, result);
    if ((await answer).is === 'done') expectBytes('the result', resultOf(await answer), result);
    expect(damages).toBe(0);
  },
};
