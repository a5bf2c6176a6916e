/** A worker whose credential expires or is refused. */
import { once } from 'node:events';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { OutcomeKind, type ServeFrame, type WorkFrame } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { Worker } from '../../../../src/sdk/worker/index.js';
import { refusal, ScriptedNode, type ScriptedStream, unauthenticated } from '../client/scripted-node.js';
import { assignment, result, serve, welcome } from './work-session.js';

const token = vi.fn<() => string | Promise<string>>();
let node: ScriptedNode;
let worker: Worker;
let stream: ScriptedStream<WorkFrame, ServeFrame>;
let errors: string[];
/** The job with the lease token 1, which runs at the start of each test. */
let job: { readonly signal: AbortSignal; finish(result: string): void };

beforeEach(async () => {
  node = await ScriptedNode.start();
  token.mockReset().mockReturnValue('old');
  errors = [];
  worker = new Worker({ endpoints: node.address, token }).on('error', ({ message }) => errors.push(message));
  const running = new Promise<typeof job>((resolve) => {
    worker.handle('f', (_, { signal }) => new Promise<string>((finish) => resolve({ signal, finish })));
  });
  void worker.start();
  await nextHello();
  stream.send({ ...welcome(), assignments: [assignment(1)] });
  job = await running;
});
afterEach(async () => {
  node.kill();
  await worker.stop({ timeoutMs: 0 });
});

async function nextHello(): Promise<WorkFrame> {
  stream = await node.works.next();
  return stream.frames.next();
}

test('after a redirect without endpoints, the worker keeps its stream until it can resume with the next token', async () => {
  token.mockRejectedValueOnce(new Error('issuer down')).mockReturnValueOnce('old').mockReturnValue('new');
  stream.send(serve({ redirect: { endpoints: [], reason: 'the credential expires' } }));
  expect((await nextHello()).hello?.resume).toMatchObject({ sessionId: 77, heldTokens: [1] });
  expect(node.headers).toEqual(['Bearer old', 'Bearer new']);
  expect(errors).toEqual(['the function in the option token failed: issuer down']);
  expect(job.signal.aborted).toBe(false);
});

test('an outcome that was rejected because of the token is sent unchanged with the next token', async () => {
  job.finish('done');
  while ((await stream.frames.next()).outcomes.length === 0);
  token.mockReturnValue('new');
  stream.send(serve({ outcomeResults: [{ ...result(1), error: unauthenticated() }] }));
  expect((await nextHello()).outcomes).toMatchObject([{ kind: OutcomeKind.COMPLETE }]);
  expect([node.headers.at(-1), errors]).toEqual(['Bearer new', []]);
});

test('a revoked worker aborts its jobs, reports the error, and pauses before the next attempt', async () => {
  const timers = vi.spyOn(globalThis, 'setTimeout');
  const random = vi.spyOn(Math, 'random').mockReturnValue(0.5);
  stream.fail(unauthenticated());
  await once(worker, 'error');
  const delays = timers.mock.calls.map(([, ms]) => ms);
  for (const spy of [timers, random]) spy.mockRestore();
  expect(job.signal.reason).toMatchObject({ kind: 'lease-lost' });
  expect(errors).toEqual(['UNAUTHENTICATED']);
  expect(delays).toContain(3_750);
});

test.each([
  ['added', 'the cluster refused the functions added: PERMISSION_DENIED', false],
  ['f', 'PERMISSION_DENIED', true],
])('a denial of the function %s is reported as "%s"', async (denied, message, isAborted) => {
  worker.handle('added', () => '');
  stream.fail(refusal(status.PERMISSION_DENIED, 'PERMISSION_DENIED', { metadata: { function: denied } }));
  await once(worker, 'error');
  expect([errors, job.signal.aborted]).toEqual([[message], isAborted]);
});

test('start rejects if the token function fails, and stop does not wait for one that hangs', async () => {
  const create = (): Worker => new Worker({ endpoints: node.address, token }).handle('f', () => '');
  token.mockReturnValueOnce('').mockReturnValue(new Promise(() => {}));
  await expect(create().start()).rejects.toMatchObject({ reason: 'CREDENTIALS_FAILED' });
  const hanging = create();
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  const [started] = await Promise.allSettled([hanging.start(), hanging.stop()]);
  vi.useRealTimers();
  expect(started).toMatchObject({ reason: { reason: 'CLOSED' } });
});
