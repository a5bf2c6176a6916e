/** Goal: no handler runs, and no stream continues, for a caller without the permission of the method. */
import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { Role } from '../../../../../src/cluster/state/access/types.js';
import { ADMIN_TOKEN } from '../../../../support/access.js';
import { Gate } from '../../../../support/gate.js';
import type { GrpcCaller } from '../../../../support/grpc-caller.js';
import { JOB_ID, jobView } from './fake-node.js';
import { type GrpcFixture, startGrpcFixture } from './harness.js';

const WHO_AM_I = 'AccessService/WhoAmI';

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture();
  fixture.source.setEnforced(true);
});
afterEach(() => fixture.stop());

function callerWith(role: Role, fn = '*', name = 'app'): GrpcCaller {
  const token = fixture.source.createToken(name);
  fixture.source.grant(`token:${name}`, role, '*', fn);
  return fixture.caller({ token });
}

function openSession(): ClientHttp2Session {
  const session = connect(`http://${fixture.server.address}`);
  onTestFinished(() => session.destroy());
  return session;
}

/** Sends a call without a request message, and returns its gRPC status. */
async function statusFor(session: ClientHttp2Session, authorization: string): Promise<number> {
  const headers = {
    ':method': 'POST',
    ':path': `/gearmesh.v1.${WHO_AM_I}`,
    'content-type': 'application/grpc',
    authorization,
  };
  const [response] = await once(session.request(headers).end().resume(), 'response');
  return Number(response['grpc-status']);
}

test('a caller without a credential is rejected before it sends its request, and is counted once', async () => {
  const { ended } = fixture.caller().open('JobService/SubmitJob', null);
  expect(await ended).toMatchObject({ code: 'UNAUTHENTICATED', outcome: 'NOT_APPLIED' });
  expect(fixture.counted).toEqual(['error UNAUTHENTICATED', 'SubmitJob UNAUTHENTICATED']);
});

test('rule: wrapped services - channelz rejects strangers, and a request that arrives after a revocation', async () => {
  const method = 'grpc.channelz.v1.Channelz/GetServers';
  await expect(fixture.caller().call(method)).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  const viewer = callerWith('viewer');
  const late = viewer.open(method, null);
  await viewer.call(method);
  fixture.source.revokeToken('app');
  late.stream.end({});
  expect((await late.ended).code).toBe('UNAUTHENTICATED');
});

test('calls on one connection keep their own callers while one of them waits for the replica', async () => {
  const { source } = fixture;
  const caughtUp = new Gate();
  const catchUp = vi.spyOn(source, 'catchUp').mockReturnValue(caughtUp.passed);
  const proxy = fixture.caller({ token: source.createToken('app') });
  const waiting = ['own', 'foreign'].map(
    (fn) => proxy.open('JobService/SubmitJob', { job: { function: fn } }).ended,
  );
  proxy.token = ADMIN_TOKEN;
  expect(await proxy.call(WHO_AM_I)).toMatchObject({ principal: 'admin' });
  await vi.waitFor(() => expect(catchUp).toHaveBeenCalled(), 30_000);
  source.grant('token:app', 'submitter', '*', 'own');
  caughtUp.open();
  expect(await Promise.all(waiting)).toMatchObject([{ code: 'OK' }, { code: 'PERMISSION_DENIED' }]);
  proxy.token = undefined;
  await expect(proxy.call(WHO_AM_I)).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
});

test('a connection is closed after eight rejected credentials, each of which gets its status', async () => {
  const session = openSession();
  const closed = once(session, 'close');
  for (let i = 0; i < 8; i++)
    expect(await statusFor(session, `Bearer wrong${i}`)).toBe(status.UNAUTHENTICATED);
  await closed;
});

test('a token with a non-ASCII character is neither printed nor treated as absent', async () => {
  const printed = vi.spyOn(console, 'error');
  onTestFinished(() => printed.mockRestore());
  fixture.source.grant('anonymous', 'viewer');
  expect(await statusFor(openSession(), `Bearer ${ADMIN_TOKEN}é`)).toBe(status.UNAUTHENTICATED);
  expect(printed).not.toHaveBeenCalled();
});

test('a revocation ends a stream of submissions with an unknown outcome', async () => {
  const { node, source } = fixture;
  node.submitAnswer = () => new Promise(() => {});
  const { ended } = callerWith('submitter').open('JobService/SubmitStream', { jobs: [{ function: 'f' }] });
  await node.until(() => node.submitted.length === 1);
  source.revokeToken('app');
  expect(await ended).toMatchObject({ code: 'UNAUTHENTICATED', outcome: 'UNKNOWN' });
});

test('a revocation ends an idle upload and deletes its data', async () => {
  const { node, source } = fixture;
  const { ended } = callerWith('submitter').open('PayloadService/UploadPayload', { data: 'AAAA' });
  await node.until(() => node.blobs.writers[0]?.writes === 1);
  source.revokeToken('app');
  expect((await ended).code).toBe('UNAUTHENTICATED');
  await node.until(() => node.blobs.writers[0]!.state === 'aborted');
});

test('a download ends when the caller loses the function of its job and keeps another one', async () => {
  const { node, source } = fixture;
  const job = jobView({ payloadBlob: node.blobs.put(Buffer.alloc(1 << 20)) });
  node.job = () => job;
  node.blobs.readAnswer = async (at) => {
    if (at === 0) return;
    source.ungrant('token:app');
    source.grant('token:app', 'worker', '*', 'another');
  };
  const { ended, responses } = callerWith('worker', job.function).open('PayloadService/DownloadPayload', {
    jobId: JOB_ID,
    part: 'PAYLOAD_PART_PAYLOAD',
  });
  expect((await ended).code).toBe('PERMISSION_DENIED');
  expect(responses).toHaveLength(2);
});

test('callers that watch the same selection of queues get only their own queues', async () => {
  const callers = ['*', 'a', 'b'].map((fn, i) => callerWith('viewer', fn, `app${i}`));
  const updates = await Promise.all(
    callers.map((caller) => caller.open('QueueService/WatchQueues', {}).first),
  );
  const [a, b] = [{ function: 'a' }, { function: 'b' }];
  expect(updates).toMatchObject([{ queues: [a, b] }, { queues: [a] }, { queues: [b] }]);
});
