/**
 * An assistant with a stop button: the functions, options and types that release 0.6.0 adds to the TypeScript SDK, and its new calls of
 * HTTP. Later versions compile and run it as it stands. It starts its own node.
 */
import assert from 'node:assert/strict';
import type * as C from 'gearmesh/client';
import { defineJob } from 'gearmesh/client';
import { runSteps, startNode } from 'gearmesh/testing';
import type * as W from 'gearmesh/worker';

const HOUR = 3_600_000;
const search = defineJob<string, string>('search');
const assistant = defineJob<string, string>('assistant');

const assisting: W.DurableHandler<typeof assistant> = async ({ input }, step) => {
  const question = await step.receive<string>('question', 'asked', { timeoutMs: HOUR });
  const first = await step.race('answer', {
    found: () => step.call('search', search, question.value!),
    stopped: () => step.receive<string>('stop', 'stopped', { timeoutMs: HOUR }),
  });
  return `${input} ${first.winner} ${first.winner === 'found' ? first.value.length : first.value.value}`;
};

const events: string[] = [];
const locking: W.DurableHandler<typeof search> = async (_job, step) => {
  events.push('lock');
  try {
    return await step.run('flaky', () => (events.length === 1 ? Promise.reject(new Error('once')) : 'done'));
  } finally {
    events.push('unlock');
  }
};
const unwinding: W.DurableOptions = { unwind: true };

const node = await startNode();
try {
  const { client } = node;
  await node.worker().durable(assistant, assisting, unwinding).start();
  const chat = { function: assistant, uniqueKey: 'ada', payload: 'hello' };
  const first: C.SendOrStartResult = await client.sendOrStart(chat, 'asked', 'why', { id: 'first' });
  const repeated = await client.sendOrStart(chat, 'asked', 'why', { id: 'first' });
  assert.deepEqual([first.started, repeated.started, repeated.duplicate], [true, false, true]);

  const post = (path: string, body = ''): Promise<Response> =>
    fetch(`${node.url}/v1/${path}`, {
      method: 'POST',
      body,
      headers: { 'content-type': 'application/json' },
    });
  const stop = await post('send-or-start/assistant?unique=ada&name=stopped&input=null', '"enough"');
  assert.equal(((await stop.json()) as { started: boolean }).started, false);
  assert.equal(await (await client.watch(first.jobId).result).json(), 'hello stopped enough');

  for (const payload of ['one', 'two', 'three']) await client.submit('short', payload);
  const settle = ({ headers }: Response, outcome: string, query = '', body = ''): Promise<Response> =>
    post(
      `jobs/${headers.get('gearmesh-job')}/${outcome}?lease=${headers.get('gearmesh-lease')}${query}`,
      body,
    );
  const one = await post('lease?function=short');
  assert.ok(Number(one.headers.get('gearmesh-feature-level')) >= 8);
  const two = await settle(one, 'done', '&next=short&once=first');
  assert.equal(await two.text(), 'two');
  assert.ok((await settle(two, 'release', '', 'KEEP_PLACE')).ok);
  assert.equal(await (await post('lease?function=short')).text(), 'two');
} finally {
  await node.stop();
}

const around = { messages: [{ name: 'asked', value: 'why' }], children: { search: () => 'because' } };
assert.equal((await runSteps(assistant, assisting, 'hello', around)).result, 'hello found 7');
assert.equal((await runSteps(search, locking, '', { unwind: true })).result, 'done');
assert.deepEqual(events.slice(0, 3), ['lock', 'unlock', 'lock']);
console.log('everything works');
