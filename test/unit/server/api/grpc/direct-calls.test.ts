/**
 * Goal: nobody can tell whether a call was served directly or by grpc-js. Each generated call goes to one server of each kind, and all
 * that clients, the node, the metrics and channelz observe must be equal.
 */
import { once } from 'node:events';
import { connect, constants } from 'node:http2';
import zlib, { deflateSync, gzipSync } from 'node:zlib';
import { getChannelzHandlers, Metadata } from '@grpc/grpc-js';
import fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { EntryKind } from '../../../../../proto/gen/gearmesh/v1/common.js';
import * as job from '../../../../../proto/gen/gearmesh/v1/job.js';
import * as worker from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { CallOptions } from '../../../../../src/cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import { DIRECT_PATHS } from '../../../../../src/server/api/grpc/transport/direct-calls.js';
import { FREE_BYTES } from '../../../../../src/shared/base/transit/holder.js';
import { Gate } from '../../../../support/gate.js';
import { byTier, PROPERTY_SEED } from '../../../../support/tier.js';
import { JOB_ID, jobView } from './fake-node.js';
import { framed, type GrpcFixture, startGrpcFixture } from './harness.js';

const MESSAGE_BYTES_MAX = 100_000;
const TIMEOUT_MS = 2_000;

/** Returns a request of each method. `fn` is invalid if it is empty. */
const REQUESTS: Record<string, (fn: string, payload: Buffer) => Uint8Array> = {
  SubmitJob: (fn, payload) => encoded(job.SubmitJobRequest, { job: { function: fn, payload } }),
  SubmitJobs: (fn, payload) => encoded(job.SubmitJobsRequest, { jobs: [{ function: fn, payload }] }),
  GetJob: (fn) => encoded(job.GetJobRequest, { jobId: fn && JOB_ID }),
  CancelJob: (fn, reason) =>
    encoded(job.CancelJobRequest, { jobId: fn && JOB_ID, reason: reason.toString('hex') }),
  SignalJob: (name, value) => encoded(job.SignalJobRequest, { jobId: JOB_ID, name, value: jsonOf(value) }),
  ReportProgress: (fn, message) =>
    encoded(worker.ReportProgressRequest, {
      leaseToken: fn ? 7 : 0,
      progress: { message: message.toString('hex') },
    }),
  SaveCheckpoint: (fn, value) =>
    encoded(worker.SaveCheckpointRequest, { leaseToken: fn ? 7 : 0, checkpoint: { value } }),
  RecordSteps: (name, value) =>
    encoded(worker.RecordStepsRequest, {
      steps: [{ leaseToken: 7, kind: EntryKind.RUN, name, value: jsonOf(value) }],
    }),
  LeaseJobs: (fn) => encoded(worker.LeaseJobsRequest, { workerName: 'w', functions: [fn], requestId: 'r' }),
  CompleteJob: (fn, result) =>
    encoded(worker.CompleteJobRequest, {
      jobId: JOB_ID,
      leaseToken: 7,
      result,
      next: { workerName: 'w', functions: [fn] },
    }),
  FailJob: (fn, details) =>
    encoded(worker.FailJobRequest, { jobId: JOB_ID, leaseToken: fn ? 7 : 0, error: { code: 'E', details } }),
  ReportOutcomes: (fn, result) =>
    encoded(worker.ReportOutcomesRequest, {
      outcomes: [{ jobId: JOB_ID, leaseToken: 7, kind: worker.OutcomeKind.COMPLETE, result }],
      next: { workerName: 'w', functions: [fn] },
    }),
};

const jsonOf = (bytes: Buffer): Buffer => Buffer.from(`"${'x'.repeat(bytes.length)}"`);

function encoded<T, P>(
  type: { create(fields: P): T; encode(message: T): { finish(): Uint8Array } },
  fields: P,
) {
  return type.encode(type.create(fields)).finish();
}

const flagged = (flag: number, message: Buffer): Buffer => framed(message).fill(flag, 0, 1);

const BODIES: Record<string, (message: Buffer) => Buffer> = {
  usual: framed,
  gzip: (message) => flagged(1, gzipSync(message)),
  deflate: (message) => flagged(1, deflateSync(message)),
  'a flag without compression': (message) => flagged(1, message),
  'an unknown flag': (message) => flagged(2, message),
  undecodable: (message) => framed(Buffer.concat([message, Buffer.from([0x0a, 0x7f])])),
  'an empty message': () => framed(Buffer.alloc(0)),
  'no message': () => Buffer.alloc(0),
  'half a prefix': () => Buffer.alloc(3),
  'half a message': (message) => framed(message).subarray(0, -1),
  'one more byte': (message) => Buffer.concat([framed(message), Buffer.alloc(1)]),
  'two messages': (message) => Buffer.concat([framed(message), framed(message)]),
  'a huge length': () => Buffer.from([0, 0xff, 0xff, 0xff, 0xff]),
};

/** Chooses `usual` in two thirds of the calls, so that most calls have few unusual parts. */
const mostly = <const T>(usual: T, ...others: T[]) =>
  fc.oneof(
    { weight: 2, arbitrary: fc.constant(usual) },
    { weight: 1, arbitrary: fc.constantFrom(...others) },
  );

const CALL = fc.record({
  path: fc.constantFrom(...DIRECT_PATHS),
  fn: mostly('resize', 'resize', ''),
  payloadBytes: mostly(100, 0, FREE_BYTES - 60, FREE_BYTES, 40_000, MESSAGE_BYTES_MAX),
  body: mostly('usual', ...Object.keys(BODIES)),
  /** Number of bytes that are sent before the rest. */
  cut: mostly(0, 1, 4, 5, 6, 30),
  /** Number of frames for those bytes, at most. */
  frames: mostly(1, 30),
  type: mostly(
    'application/grpc',
    'application/grpc+proto',
    'application/grpc+proto',
    'text/plain',
    undefined,
  ),
  encoding: mostly(undefined, 'identity', 'gzip', 'snappy'),
  timeout: fc.constantFrom<string | undefined>(
    undefined,
    `${TIMEOUT_MS}m`,
    '2S',
    '2000900u',
    '2 S',
    '500H',
    '99999999H',
    'soon',
  ),
  caller: mostly('granted', 'anonymous', 'unknown', 'viewer', 'revoked meanwhile', 'not known here yet'),
  node: mostly(
    'answers',
    'rejects',
    'crashes',
    'has a large job',
    'waits for the signal',
    'hangs',
    'is slow',
  ),
  /** What happens between the two parts of the request. */
  meanwhile: mostly('nothing', 'half the time passes', 'the deadline passes', 'cancel', 'reset', 'GOAWAY'),
  /** What happens if the whole request has no answer. */
  finally: fc.constantFrom('the deadline passes', 'cancel', 'disconnect', 'GOAWAY'),
});
type Call = typeof CALL extends fc.Arbitrary<infer T> ? T : never;

const USUAL: Omit<Call, 'path'> = {
  ...{
    fn: 'resize',
    payloadBytes: 100,
    body: 'usual',
    frames: 1,
    cut: 0,
    type: 'application/grpc',
    encoding: undefined,
  },
  ...{ timeout: '2S', caller: 'granted', node: 'answers', meanwhile: 'nothing', finally: 'cancel' },
};

function channelz<T>(method: 'GetServers' | 'GetServerSockets' | 'GetSocket', request: object): T {
  let found: unknown;
  const handler = getChannelzHandlers()[method] as (
    call: object,
    done: (e: unknown, a: unknown) => void,
  ) => void;
  handler(
    { request: { max_results: 100_000, start_server_id: 0, start_socket_id: 0, ...request } },
    (_, answer) => {
      found = answer;
    },
  );
  return found as T;
}

type Counts = Record<string, unknown>;
const servers = () => channelz<{ server: { ref: Counts; data: Counts }[] }>('GetServers', {}).server;
const counts = (data: Counts): Counts =>
  Object.fromEntries(Object.entries(data).filter(([name]) => /^(calls|streams|messages|last_m)/.test(name)));

/** Replaces the methods of the node, and returns what they observe. `slow` lets a slow node answer. */
function behave({ node }: GrpcFixture, how: Call['node'], slow: Gate): unknown[] {
  const seen: unknown[] = [];
  const payload = Buffer.alloc(how === 'has a large job' ? 200_000 : 10);
  node.answers.recordStep = () => ({
    revision: 1,
    value: 0,
    entry: null,
    ended: [],
    position: 0,
    room: undefined,
  });
  vi.spyOn(node, 'leaseJobs').mockResolvedValue([
    { token: 8, attempt: 1, deadlineWall: 0, job: jobView({ payload }) },
  ]);
  for (const name of ['submit', 'leaseJobs', 'settle', 'getJob', 'change', 'reportProgress'] as const) {
    const usual = node[name].bind(node) as (...args: unknown[]) => Promise<unknown>;
    const replacement = async (...args: unknown[]) => {
      const { signal } = args.at(-1) as CallOptions;
      seen.push([name, args.slice(0, -1)]);
      signal?.addEventListener('abort', () => seen.push(`${name} is aborted`));
      if (how === 'rejects') throw new GearmeshError('NO_LEADER', { message: 'no leader: 100 % sure, ü' });
      if (how === 'crashes') throw new TypeError('a bug');
      if (how === 'hangs') await new Promise(() => {});
      if (how === 'is slow') await slow.passed;
      if (how !== 'waits for the signal' || !signal) return usual(...args);
      await once(signal, 'abort');
      throw new GearmeshError('CANCELLED');
    };
    Object.assign(node, { [name]: replacement });
  }
  return seen;
}

function tokenFor({ source }: GrpcFixture, caller: Call['caller'], slow: Gate): string | undefined {
  source.setEnforced(true);
  if (caller === 'anonymous') return undefined;
  const token = source.createToken('app');
  const grant = (): void => source.grant('token:app', caller === 'viewer' ? 'viewer' : 'admin');
  if (caller !== 'not known here yet') grant();
  else vi.spyOn(source, 'catchUp').mockReturnValue(slow.passed.then(grant));
  if (caller === 'unknown') source.revokeToken('app');
  return `Bearer ${token}`;
}

/** The decompressions that grpc-js has begun. They run in other threads, so no frame shows their end. */
const decompressions: Promise<unknown>[] = [];

function watchDecompressions(name: 'createGunzip' | 'createInflate'): void {
  const create = zlib[name];
  vi.spyOn(zlib, name).mockImplementation(() => {
    const stream = create();
    decompressions.push(new Promise((resolve) => stream.once('close', resolve)));
    return stream;
  });
}

/** Makes the call to a new server. The clocks stand still unless the call lets time pass. */
async function observe(call: Call, directPaths: readonly string[]) {
  vi.setSystemTime(1_700_000_000_000);
  const fixture = await startGrpcFixture({ directPaths, limits: { messageBytesMax: MESSAGE_BYTES_MAX } });
  const session = connect(`http://${fixture.server.address}`).on('error', () => {});
  try {
    const slow = new Gate();
    const node = behave(fixture, call.node, slow);
    const client: unknown[] = [];
    const received: Buffer[] = [];
    await once(session, 'connect');
    // This stream keeps the connection open after GOAWAY.
    session
      .request({
        ':method': 'POST',
        ':path': '/grpc.health.v1.Health/Check',
        'content-type': 'application/grpc',
      })
      .on('error', () => {});
    /** Resolves when both sides have handled all frames, including those that waited for a window. */
    const settled = async (): Promise<void> => {
      for (let calm = 0, before = 0; calm < 3 && !session.destroyed; calm++) {
        await new Promise((resolve) =>
          session.once('close', resolve).settings({}, () => resolve(session.off('close', resolve))),
        );
        if ((await Promise.all(decompressions.splice(0))).length > 0) calm = -1;
        const now = received.length + client.length + node.length + stream.writableLength;
        if (now !== before) calm = -1;
        before = now;
      }
    };
    const reset = new AbortController();
    const stream = session.request(
      {
        ':method': 'POST',
        ':path': call.path,
        'content-type': call.type,
        'grpc-timeout': call.timeout,
        'grpc-encoding': ['gzip', 'deflate'].includes(call.body) ? call.body : call.encoding,
        authorization: tokenFor(fixture, call.caller, slow),
      },
      { signal: reset.signal },
    );
    const keep = ({ date, ...headers }: Counts): number =>
      client.push(Object.entries(headers).sort(), typeof date);
    stream.on('response', keep).on('trailers', keep);
    stream.on('data', (data: Buffer) => received.push(data)).on('error', () => {});
    const happen = async (event: Call['meanwhile' | 'finally']): Promise<void> => {
      if (event === 'half the time passes') vi.advanceTimersByTime(TIMEOUT_MS / 2);
      // Handlers give up shortly before the deadline, and must get the time to answer.
      for (const ms of event === 'the deadline passes'
        ? [TIMEOUT_MS / 2 - 1, 1, TIMEOUT_MS / 2 - 1, 1, 1]
        : []) {
        vi.advanceTimersByTime(ms);
        await settled();
      }
      if (event === 'cancel') stream.close(constants.NGHTTP2_CANCEL);
      // Unlike `close`, this does not end the request first.
      if (event === 'reset') reset.abort();
      if (event === 'GOAWAY') fixture.server.divert(true);
      await settled();
    };

    const message = REQUESTS[call.path.split('/')[2]!]!(call.fn, Buffer.alloc(call.payloadBytes));
    const body = BODIES[call.body]!(Buffer.from(message));
    const cut = Math.max(0, Math.min(call.cut, body.length - 1));
    for (let at = 0, step = Math.ceil(cut / call.frames); at < cut && stream.writable; at += step) {
      stream.write(body.subarray(at, Math.min(cut, at + step)));
      await settled();
    }
    await settled();
    if (call.caller === 'revoked meanwhile') fixture.source.revokeToken('app');
    await happen(call.meanwhile);
    if (stream.writable) stream.end(body.subarray(cut));
    await settled();
    if (call.finally !== 'disconnect') await happen(call.finally);
    slow.open();
    await settled();

    const { ref, data } = servers().at(-1)!;
    const sockets = channelz<{ socket_ref: Counts[] }>('GetServerSockets', { server_id: ref.server_id });
    const connection = sockets.socket_ref.map(({ socket_id }) =>
      counts(channelz<{ socket: { data: Counts } }>('GetSocket', { socket_id }).socket.data),
    );
    session.destroy();
    await fixture.server.close(60_000);
    const { counted, transit } = fixture;
    const room = [transit.sending.used, transit.receiving.used];
    return { client, answer: Buffer.concat(received), node, counted, room, server: counts(data), connection };
  } finally {
    session.destroy();
    await fixture.stop();
  }
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] });
  watchDecompressions('createGunzip');
  watchDecompressions('createInflate');
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

test.each(DIRECT_PATHS)('the usual call of %s succeeds without grpc-js', async (path) => {
  const library = vi.spyOn(Metadata, 'fromHttp2Headers');
  const { counted } = await observe({ ...USUAL, path }, DIRECT_PATHS);
  expect(counted[0]).toBe(`${path.split('/')[2]} OK`);
  expect(library.mock.calls.map(([headers]) => headers[':path'])).toEqual(['/grpc.health.v1.Health/Check']);
});

describe.each([
  ['directly', DIRECT_PATHS],
  ['by grpc-js', []],
])('a call that is served %s and reset before its request arrives', (_, directPaths) => {
  test.each([
    ['has sent nothing', { cut: 0 }],
    ['has sent half a prefix', { cut: 4 }],
    ['has sent half a message', { cut: 30 }],
    ['has begun a large message', { cut: 30, payloadBytes: 40_000 }],
    ['waits for its admission', { caller: 'not known here yet' }],
  ] as const)('counts once as CANCELLED if it %s', async (_, how) => {
    const { counted } = await observe(
      { ...USUAL, path: DIRECT_PATHS[0]!, meanwhile: 'reset', ...how },
      directPaths,
    );
    expect(counted.filter((one) => !one.startsWith('Check '))).toEqual(['SubmitJob CANCELLED']);
  });

  test('counts as DEADLINE_EXCEEDED shortly before its deadline', async () => {
    const { counted } = await observe(
      { ...USUAL, path: DIRECT_PATHS[0]!, meanwhile: 'reset', timeout: '1m' },
      directPaths,
    );
    expect(counted.filter((one) => !one.startsWith('Check '))).toEqual(['SubmitJob DEADLINE_EXCEEDED']);
  });
});

test(
  'rule: direct calls - each call has the same effects with and without grpc-js',
  async () => {
    const property = fc.asyncProperty(CALL, async (call) => {
      const direct = await observe(call, DIRECT_PATHS);
      expect(direct).toEqual(await observe(call, []));
      const name = call.path.split('/')[2]!;
      // grpc-js rejects another type before it knows the method.
      const count = call.type?.startsWith('application/grpc') ? 1 : 0;
      expect(direct.counted.filter((one) => one.startsWith(`${name} `))).toHaveLength(count);
    });
    const examples = Object.keys(BODIES).map((body): [Call] => [{ ...USUAL, path: DIRECT_PATHS[0]!, body }]);
    const late = { ...USUAL, path: DIRECT_PATHS[0]!, timeout: '2S', finally: 'the deadline passes' } as const;
    examples.push([{ ...late, node: 'hangs' }], [{ ...late, cut: 30, frames: 30 }]);
    examples.push([{ ...late, body: 'gzip', payloadBytes: MESSAGE_BYTES_MAX }]);
    await fc.assert(property, {
      seed: PROPERTY_SEED,
      numRuns: byTier(60, 1_200),
      examples,
      includeErrorInReport: true,
    });
  },
  byTier(300_000, 1_500_000),
);
