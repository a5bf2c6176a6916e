/** The option `token`: validation, the header of each call, and the change to the next token. */
import { Readable } from 'node:stream';
import { inspect } from 'node:util';
import { credentials } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Job, JobState } from '../../../../proto/gen/gearmesh/v1/common.js';
import { JobEventKind, SubmitJobsResponse } from '../../../../proto/gen/gearmesh/v1/job.js';
import { Credentials } from '../../../../src/sdk/client/connection/credentials.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { Worker } from '../../../../src/sdk/worker/index.js';
import { accepted, created, ScriptedNode, UPLOADED, unauthenticated } from './scripted-node.js';

const OLD_THEN_NEW = ['Bearer old', 'Bearer new'];
const token = vi.fn<() => string | Promise<string>>();
let node: ScriptedNode;
let client: Client;

beforeEach(async () => {
  node = await ScriptedNode.start();
  node.unary.set('getJob', () => Job.create());
  node.unary.set('submitJobs', () => SubmitJobsResponse.create({ results: [created('j')] }));
  token.mockReset().mockReturnValueOnce('\uFEFFold \r\n').mockReturnValue('new');
  client = new Client({ endpoints: node.address, token, connectTimeoutMs: 30_000 });
});
afterEach(async () => {
  vi.useRealTimers();
  await client.close();
  node.kill();
});

function refuseReads(count: number): void {
  node.unary.set('getJob', () => {
    if (node.calls.length <= count) throw unauthenticated();
    return Job.create();
  });
}

describe('the constructor', () => {
  test.each([' ', 'Bearer s3cret', 's3cret\nother', 's3cretü', null, Buffer.from('s3cret')])(
    'rejects the token %j without showing it',
    (value) => {
      expect(() => new Client({ endpoints: node.address, token: value as string })).toThrow(
        /^token: (?!.*s3cret)/s,
      );
    },
  );

  test.each([
    'n1.invalid:1',
    '127.0.0.1.invalid:1',
    '127.1.2.3.4:1',
    'localhost.invalid:1',
    'dns://127.0.0.1/n1.invalid:1',
    'ipv4:127.0.0.1:1,192.0.2.1:1',
    'unix:1',
  ])('rejects a token in plain text for %s', (endpoint) => {
    const options = { endpoints: [node.address, endpoint], token };
    expect(() => new Client(options)).toThrow(`${endpoint} is not a loopback address`);
    expect(() => new Worker({ ...options, credentials: credentials.createInsecure() })).toThrow(
      'set the option tls',
    );
    expect(() => new Client({ ...options, tls: true })).not.toThrow();
  });

  test('accepts a token in plain text for loopback, and then uses no proxy', () => {
    const endpoints = ['localhost:1', '127.3.2.1:1', '[::1]:1', 'dns:///localhost:1', 'unix:/g.sock'];
    const { options } = new Credentials({ token: 't' }, endpoints).transport('localhost:1', {
      'grpc.enable_http_proxy': 1,
    });
    expect(options).toEqual({ 'grpc.enable_http_proxy': 0 });
  });

  test('hides the token from util.inspect', () => {
    const options = { endpoints: node.address, token: 's3cret' };
    const objects = [new Client(options), new Worker(options), new Credentials(options, [])];
    expect(inspect(objects, { depth: null, showHidden: true, getters: true })).not.toContain('s3cret');
  });
});

describe('the token function', () => {
  test('is called once for concurrent rejected calls, which are all repeated', async () => {
    refuseReads(5);
    await Promise.all(Array.from({ length: 5 }, () => client.get('j')));
    await client.get('j');
    expect(node.headers).toEqual([...Array(5).fill('Bearer old'), ...Array(6).fill('Bearer new')]);
    expect(token).toHaveBeenCalledTimes(2);
  });

  test.each([
    ['the same token', () => 'old', 1],
    ['another invalid token each time', () => `t${token.mock.calls.length}`, 3],
  ])('causes no endless repetition if it returns %s', async (_, next, calls) => {
    token.mockImplementation(next);
    refuseReads(Infinity);
    await expect(client.get('j')).rejects.toMatchObject({ reason: 'UNAUTHENTICATED' });
    expect(node.calls).toHaveLength(calls);
  });

  test('is called for a new connection, which keeps the previous token if the function fails', async () => {
    token.mockRejectedValue(new Error('issuer down'));
    await client.get('j');
    node.kill();
    await node.restart();
    await client.get('j');
    expect(token.mock.calls.length).toBeGreaterThan(1);
    expect(node.headers.at(-1)).toBe('Bearer old');
    refuseReads(Infinity);
    await expect(client.get('j')).rejects.toThrow('the function in the option token failed: issuer down');
  });

  test('fails a submission if it throws, and is called again for the next call', async () => {
    const cause = new Error('no file');
    token.mockReset().mockRejectedValueOnce(cause).mockReturnValue('new');
    await expect(client.submit('f')).rejects.toMatchObject({
      reason: 'CREDENTIALS_FAILED',
      outcome: 'NOT_APPLIED',
      cause,
    });
    await client.get('j');
  });

  test.each([
    [30_000, 'no result within 10 s'],
    [500, 'no result within the time limit of the call'],
  ])('is named in the error if it hangs during a call of %i ms', async (timeoutMs, why) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    token.mockReset().mockReturnValue(new Promise(() => {}));
    const failed = client.get('j', { timeoutMs }).catch((error: Error) => error.message);
    await vi.advanceTimersByTimeAsync(10_001);
    expect(await failed).toBe(`the function in the option token failed: ${why}`);
  });
});

describe('after UNAUTHENTICATED,', () => {
  test.each(['stream', 'frame', 'job'])(
    'a rejected %s is sent again with the same id and the next token',
    async (level) => {
      const done = client.submit('f');
      const first = await node.submits.next();
      const frame = await first.frames.next();
      const error = unauthenticated();
      if (level === 'stream') first.fail(error);
      else first.send(accepted(frame, level === 'frame' ? { error } : { results: [created('', { error })] }));
      const second = await node.submits.next();
      second.send(accepted(await second.frames.next()));
      expect((await done).jobId).toBe(frame.jobs[0]!.id);
      expect(node.headers).toEqual(OLD_THEN_NEW);
    },
  );

  test.each([
    ['UNKNOWN', 'fixed', 1],
    ['UNKNOWN', 'unchanged', 1],
    ['NOT_APPLIED', 'fixed', 0],
    ['NOT_APPLIED', 'unchanged', 0],
  ])(
    'an unanswered job is %s if the token is %s and the stream had %i answers',
    async (outcome, kind, answers) => {
      client = new Client({ endpoints: node.address, token: kind === 'fixed' ? 'old' : () => 'old' });
      let done = client.submit('f');
      const stream = await node.submits.next();
      if (answers > 0) {
        stream.send(accepted(await stream.frames.next()));
        done = done.then(() => client.submit('f'));
      }
      await stream.frames.next();
      stream.fail(unauthenticated());
      await expect(done).rejects.toMatchObject({ reason: 'UNAUTHENTICATED', outcome });
    },
  );

  test('a submission fails once three tokens were rejected', async () => {
    token.mockImplementation(() => `t${token.mock.calls.length}`);
    const done = client.submit('f');
    for (let i = 0; i < 3; i++) {
      const stream = await node.submits.next();
      stream.send(accepted(await stream.frames.next(), { error: unauthenticated() }));
    }
    await expect(done).rejects.toMatchObject({ reason: 'UNAUTHENTICATED', outcome: 'NOT_APPLIED' });
  });

  async function interruptedRun(): Promise<unknown> {
    const run = client.run('f', UPLOADED);
    const stream = await node.uploadedRun();
    stream.send({ kind: JobEventKind.ACCEPTED, jobId: 'j', state: JobState.QUEUED });
    stream.fail(unauthenticated());
    return run.result;
  }

  test('a run watches its job through any number of tokens', async () => {
    token.mockImplementation(() => `t${token.mock.calls.length}`);
    const result = interruptedRun();
    for (let i = 0; i < 3; i++) {
      const watch = await node.watches.next();
      watch.send({ kind: JobEventKind.PROGRESS, jobId: 'j' });
      watch.fail(unauthenticated());
    }
    (await node.watches.next()).send({ kind: JobEventKind.ENDED, jobId: 'j', state: JobState.SUCCEEDED });
    await result;
    expect(new Set(node.headers).size).toBe(5);
  });

  test('a run without a next token does not report its accepted job as not applied', async () => {
    token.mockReturnValue('old');
    await expect(interruptedRun()).rejects.toMatchObject({ outcome: 'UNKNOWN', metadata: { jobId: 'j' } });
  });

  test('an upload is repeated', async () => {
    const done = client.submit('f', new Uint8Array(300_000));
    (await node.uploads.next()).fail(unauthenticated());
    await (await node.uploads.next()).take();
    await done;
    expect(node.headers).toEqual([...OLD_THEN_NEW, 'Bearer new']);
  });

  test('a download continues at its offset', async () => {
    const chunks = client.download('j', 'result');
    const start = chunks.next();
    const first = await node.downloads.next();
    first.send({ data: Buffer.from('abc') });
    await start;
    const rest = chunks.next();
    first.fail(unauthenticated());
    const second = await node.downloads.next();
    second.end();
    await rest;
    expect([second.request.offset, node.headers]).toEqual([3, OLD_THEN_NEW]);
  });
});

test('a stream that can be read only once is uploaded with the latest token', async () => {
  for (const header of OLD_THEN_NEW) {
    const done = client.submit('f', Readable.from([Buffer.alloc(300_000), Buffer.alloc(300_000)]));
    await (await node.uploads.next()).take();
    await done;
    expect(node.headers.splice(0)).toEqual([header, header]);
  }
});
