/** Unary calls: choice of the node, retries, and errors. */
import { once } from 'node:events';
import { constants, createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { type CallInvocationTransformer, Metadata, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { Job, JobState, type JobView } from '../../../../proto/gen/gearmesh/v1/common.js';
import type { ListJobsRequest } from '../../../../proto/gen/gearmesh/v1/job.js';
import {
  type DropQueueRequest,
  type ListQueuesRequest,
  Queue,
  type SetQueueLimitsRequest,
} from '../../../../proto/gen/gearmesh/v1/queue.js';
import { ErrorInfo } from '../../../../proto/gen/google/rpc/error_details.js';
import { errorOfCall } from '../../../../src/sdk/client/connection/status.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { noLeader, refusal, ScriptedNode, toServiceError } from './scripted-node.js';

useSteadyTime();

let a: ScriptedNode;
let b: ScriptedNode;
let client: Client;

beforeEach(async () => {
  [a, b] = await Promise.all([ScriptedNode.start(), ScriptedNode.start()]);
  client = new Client({ endpoints: `${a.address}, ${b.address}`, order: 'listed', namespace: 'team' });
});

afterEach(async () => {
  a.kill();
  b.kill();
  await client.close();
});

function throws(error: unknown): () => never {
  return () => {
    throw error;
  };
}

test('get returns enum fields as strings', async () => {
  const asked: { namespace: string; jobId: string; view: JobView }[] = [];
  a.unary.set('getJob', (request) => {
    asked.push(request);
    return Job.fromPartial({
      id: 'j',
      state: JobState.FAILED,
      priority: 3,
      runTimeout: { seconds: 1, nanos: 500e6 },
      createdAt: { seconds: 2, nanos: 5e6 },
      attempts: [{ number: 1, worker: 'w', error: { code: 'E', message: 'm' } }],
    });
  });
  const job = await client.get('j', { view: 'full' });
  expect(asked[0]).toMatchObject({ namespace: 'team', jobId: 'j', view: 2 });
  expect(job).toMatchObject({ state: 'failed', priority: 'low', runTimeoutMs: 1_500, finishedAt: undefined });
  expect(job.createdAt).toEqual(new Date(2_005));
  expect(job.attempts[0]).toMatchObject({ number: 1, error: { code: 'E' } });
});

test('list fetches pages during the iteration', async () => {
  a.unary.set('listJobs', ({ pageToken, filter }: ListJobsRequest) => {
    expect(filter?.states).toEqual([JobState.QUEUED]);
    if (pageToken === '') return { jobs: [Job.fromPartial({ id: '1' })], nextPageToken: 't' };
    if (pageToken === 't') return { jobs: [], nextPageToken: 'u' };
    return { jobs: [Job.fromPartial({ id: '2' })], nextPageToken: '' };
  });
  const ids: string[] = [];
  for await (const job of client.list({ states: ['queued'] })) ids.push(job.id);
  expect(ids).toEqual(['1', '2']);
  const one = client.list({ states: ['queued'] });
  await one.next();
  await one.return();
  expect(a.calls).toHaveLength(4);
});

test('queues.list returns all pages of all namespaces', async () => {
  a.unary.set('listQueues', ({ pageToken, allNamespaces, namespace }: ListQueuesRequest) => {
    expect([allNamespaces, namespace]).toEqual([true, '']);
    const page = pageToken === '' ? 'f' : 'g';
    return {
      queues: [Queue.fromPartial({ function: page, waitingHigh: 1 })],
      nextPageToken: page === 'f' ? 't' : '',
    };
  });
  const queues = await client.queues.list({ allNamespaces: true });
  expect(queues.map((queue) => [queue.function, queue.waiting.high])).toEqual([
    ['f', 1],
    ['g', 1],
  ]);
});

test('queues.limit and queues.drop send their arguments', async () => {
  const asked: unknown[] = [];
  a.unary.set('setQueueLimits', (request: SetQueueLimitsRequest) => {
    asked.push(request);
    return { revision: 'r' };
  });
  a.unary.set('dropQueue', (request: DropQueueRequest) => {
    asked.push(request);
    return { revision: 's', jobs: 4 };
  });
  expect(await client.queues.limit('f', { high: 3, low: 1 })).toEqual({ revision: 'r' });
  expect(await client.queues.drop('f')).toEqual({ revision: 's', jobs: 4 });
  expect(asked).toEqual([
    { namespace: 'team', function: 'f', jobsMaxHigh: 3, jobsMaxNormal: 0, jobsMaxLow: 1 },
    { namespace: 'team', function: 'f' },
  ]);
  a.unary.set('getQueue', () => Queue.fromPartial({ function: 'f', jobsMaxHigh: 3, jobsMaxLow: 1 }));
  expect((await client.queues.get('f')).jobsMax).toEqual({ high: 3, normal: 0, low: 1 });
});

describe('failover', () => {
  test('a call skips a dead endpoint, and later calls start with the working one', async () => {
    a.kill();
    b.unary.set('pauseQueue', () => ({ revision: 'r' }));
    expect(await client.queues.pause('f')).toEqual({ revision: 'r' });
    await a.restart();
    await client.queues.pause('f');
    expect([a.calls.length, b.calls.length]).toEqual([0, 2]);
  });

  test('a call that finds no leader is sent to the next node', async () => {
    a.unary.set('retryJob', throws(noLeader()));
    b.unary.set('retryJob', () => ({ revision: 'r' }));
    expect(await client.retry('j')).toEqual({ revision: 'r' });
  });

  test('a call that is not repeatable is not retried when its outcome is unknown', async () => {
    a.unary.set(
      'retryJob',
      throws(refusal(status.ABORTED, 'OUTCOME_UNKNOWN', { metadata: { outcome: 'UNKNOWN' } })),
    );
    await expect(client.retry('j')).rejects.toMatchObject({ reason: 'OUTCOME_UNKNOWN', outcome: 'UNKNOWN' });
    expect(b.calls).toEqual([]);
  });

  test('an error after a lost answer has the outcome UNKNOWN', async () => {
    a.unary.set('deleteJob', () => {
      a.kill();
      return { revision: '' };
    });
    b.unary.set('deleteJob', throws(refusal(status.NOT_FOUND, 'NOT_FOUND')));
    await expect(client.delete('j')).rejects.toMatchObject({ reason: 'NOT_FOUND', outcome: 'UNKNOWN' });
  });

  test('a call without an answer rejects with TIMED_OUT', async () => {
    await expect(client.get('j', { timeoutMs: 300 })).rejects.toMatchObject({ reason: 'TIMED_OUT' });
    expect(a.calls).toEqual(['getJob']);
  });

  test('a call without a reachable node rejects with CONNECTION_FAILED', async () => {
    a.kill();
    b.kill();
    await expect(client.get('j', { timeoutMs: 40 })).rejects.toMatchObject({
      code: 'UNAVAILABLE',
      reason: 'CONNECTION_FAILED',
      outcome: 'NOT_APPLIED',
    });
  });
});

test('a signal aborts a call', async () => {
  const abort = new AbortController();
  a.unary.set('getJob', () => {
    abort.abort();
    return new Promise(() => {});
  });
  await expect(client.get('j', { signal: abort.signal })).rejects.toMatchObject({ name: 'AbortError' });
  await expect(client.get('j', { signal: abort.signal })).rejects.toMatchObject({ outcome: 'NOT_APPLIED' });
});

test('the constructor rejects an empty list of endpoints and an invalid number', () => {
  expect(() => new Client({ endpoints: [] })).toThrow(TypeError);
  expect(() => new Client({ endpoints: 'x:1', timeoutMs: 0 })).toThrow(RangeError);
});

test.each([
  ['NGHTTP2_REFUSED_STREAM', 'NOT_APPLIED'],
  ['NGHTTP2_INTERNAL_ERROR', 'UNKNOWN'],
])('a call that ends with %s while its request is written has the outcome %s', (code, outcome) => {
  const details = `Write error: Stream closed with error code ${code}`;
  const error = errorOfCall({ code: status.UNAVAILABLE, details, metadata: new Metadata() });
  expect(error.outcome).toBe(outcome);
  expect(error.message.includes('if a proxy is in between')).toBe(code === 'NGHTTP2_INTERNAL_ERROR');
});

test('every status without the ErrorInfo of a node has an unknown outcome', () => {
  const typeUrl = 'type.googleapis.com/google.rpc.ErrorInfo';
  const foreign = ErrorInfo.encode({
    reason: 'QUOTA',
    domain: 'proxy',
    metadata: { outcome: 'NOT_APPLIED' },
  }).finish();
  const damaged = Buffer.from([255]);
  for (let code = status.CANCELLED; code <= status.UNAUTHENTICATED; code++) {
    const bare = errorOfCall({ code, details: 'proxy', metadata: new Metadata() });
    expect(bare.outcome).toBe('UNKNOWN');
    for (const value of [foreign, damaged])
      expect(errorOfCall(toServiceError({ code, message: 'proxy', details: [{ typeUrl, value }] }))).toEqual(
        bare,
      );
  }
});

test('the error for a call that a node lacks keeps the unknown outcome of an earlier attempt', async () => {
  const message = 'The server does not implement the method';
  a.unary.set('cancelGroup', throws({ code: status.UNAVAILABLE, message: 'lost', details: [] }));
  b.unary.set('cancelGroup', throws({ code: status.UNIMPLEMENTED, message, details: [] }));
  await expect(client.groups.cancel('g', { cleanUp: false })).rejects.toMatchObject({
    reason: 'WRONG_STATE',
    outcome: 'UNKNOWN',
    message: expect.stringContaining('upgrade all nodes'),
  });
});

test('a change of the members that a stopping node has refused continues at the next one', async () => {
  const removed = client.cluster.remove(['n3']);
  (await a.removals.next()).fail(refusal(status.UNAVAILABLE, 'SHUTTING_DOWN'));
  (await b.removals.next()).fail(refusal(status.NOT_FOUND, 'NOT_FOUND'));
  await expect(removed).rejects.toMatchObject({ reason: 'NOT_FOUND', outcome: 'NOT_APPLIED' });
});

test('a call that is reset for excessive load has an unknown outcome, and is not repeated', async () => {
  let received = 0;
  const overloaded = createServer().on('stream', (stream) => {
    received++;
    stream.on('error', () => {}).resume();
    stream.once('end', () => stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM));
  });
  await once(overloaded.listen(0, '127.0.0.1'), 'listening');
  const other = new Client({ endpoints: `127.0.0.1:${(overloaded.address() as AddressInfo).port}` });
  await expect(other.retry('j')).rejects.toMatchObject({
    outcome: 'UNKNOWN',
    message: expect.stringContaining('Bandwidth exhausted'),
  });
  expect(received).toBe(1);
  await other.close();
  overloaded.close();
});

test('a callInvocationTransformer in the channel options gets the calls', async () => {
  a.unary.set('retryJob', () => ({ revision: 'r' }));
  const paths: string[] = [];
  const callInvocationTransformer: CallInvocationTransformer = (properties) => {
    paths.push(properties.methodDefinition.path);
    return properties;
  };
  const other = new Client({ endpoints: a.address, channelOptions: { callInvocationTransformer } });
  await other.retry('j').finally(() => other.close());
  expect(paths).toContain('/gearmesh.v1.JobService/RetryJob');
});

test('a call that a node refused without processing it is sent to the next node, even if it is not repeatable', async () => {
  const refusing = createServer();
  refusing.on('stream', (stream) => {
    stream.on('error', () => {});
    stream.close(constants.NGHTTP2_REFUSED_STREAM);
  });
  refusing.listen(0, '127.0.0.1');
  await once(refusing, 'listening');
  const { port } = refusing.address() as AddressInfo;
  let retried = 0;
  b.unary.set('retryJob', () => {
    retried++;
    return { revision: 'r' };
  });
  const other = new Client({ endpoints: [`127.0.0.1:${port}`, b.address], order: 'listed' });
  await other.retry('j');
  expect(retried).toBe(1);
  await other.close();
  refusing.close();
});
