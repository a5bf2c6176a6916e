import { type ClientDuplexStream, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  LeaseLostReason,
  OutcomeKind,
  ServeFrame,
  WorkFrame,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import { toRevision } from '../../../../../src/server/api/common/convert/revision.js';
import { SERVE_FRAME_TAGS, ServeFrames } from '../../../../../src/server/api/grpc/services/serve-frames.js';
import { assignment, JOB_ID } from './fake-node.js';
import { Answers, detailsOf, detailsOfStatus, type GrpcFixture, startGrpcFixture } from './harness.js';
import { ManualClock } from './manual-clock.js';

let fixture: GrpcFixture;
let clock: ManualClock;
beforeEach(async () => {
  clock = new ManualClock();
  fixture = await startGrpcFixture({
    clock,
    limits: { assignmentsWaitingMax: 10, heartbeatMs: 5_000, slowReaderMs: 30_000, leaderlessMs: 1e9 },
  });
});
afterEach(async () => {
  const stopped = fixture.stop();
  clock.advance(1);
  await stopped;
});

type Stream = ClientDuplexStream<WorkFrame, ServeFrame>;
const HELLO = { workerName: 'w', functions: [{ name: 'f', concurrency: 2 }] };
const send = (stream: Stream, frame: Parameters<typeof WorkFrame.create>[0]) =>
  stream.write(WorkFrame.create(frame));

/** Opens a Work stream and waits for `welcome`. */
async function attach(frame: Parameters<typeof WorkFrame.create>[0] = { hello: HELLO, credit: 4 }) {
  const stream: Stream = fixture.worker.work();
  const answers = new Answers<ServeFrame>(stream);
  send(stream, frame);
  await answers.count(1);
  return { stream, answers, session: fixture.node.sessions.at(-1)!, port: fixture.node.ports.at(-1)! };
}

const callsOf = (session: { calls: unknown[][] }, name: string) =>
  session.calls.filter(([called]) => called === name);
const outcome = (leaseToken: number) => ({ leaseToken, jobId: JOB_ID, kind: OutcomeKind.COMPLETE });

describe('a Work stream', () => {
  test('ends with an unknown outcome while the outcome of a job is unanswered', async () => {
    const { stream, answers, session } = await attach();
    session.answer = () => new Promise(() => {});
    send(stream, { outcomes: [outcome(11)] });
    send(stream, { hello: HELLO });
    expect(detailsOf(await answers.end)).toMatchObject({
      reason: 'INVALID_FIELD',
      metadata: { outcome: 'UNKNOWN' },
    });
  });

  test('accepts data up to the limit in its welcome after the limit was lowered', async () => {
    const { stream, answers, session } = await attach();
    const { payloadBytesMax } = answers.all[0]!.welcome!.limits!;
    fixture.node.settingsNow.payloadBytesMax = 1_024;
    for (const size of [payloadBytesMax, payloadBytesMax + 1])
      send(stream, { data: [{ leaseToken: 11, chunks: [Buffer.alloc(size)] }] });
    expect(detailsOf(await answers.end).reason).toBe('PAYLOAD_TOO_LARGE');
    expect(callsOf(session, 'data')).toHaveLength(1);
  });

  test('accepts data above a lowered limit only for the leases of an earlier stream', async () => {
    fixture.node.settingsNow.payloadBytesMax = 1_024;
    const resume = { sessionId: 7, secret: Buffer.alloc(16), heldTokens: [11] };
    const { stream, answers, session } = await attach({ hello: { resume } });
    for (const leaseToken of [11, 12])
      send(stream, { data: [{ leaseToken, chunks: [Buffer.alloc(200_000)] }] });
    expect(detailsOf(await answers.end).reason).toBe('PAYLOAD_TOO_LARGE');
    expect(callsOf(session, 'data')).toHaveLength(1);
  });

  test('carries a whole session from hello to goodbye', async () => {
    const { stream, answers, session, port } = await attach();
    expect(fixture.node.calls.at(-1)).toEqual([
      'openSession',
      'default',
      'w',
      [{ name: 'f', concurrency: 2, runTimeoutMs: 0 }],
      true,
      0,
    ]);
    expect(answers.all[0]!.welcome).toMatchObject({
      sessionId: 7,
      node: 'n1',
      cluster: 'test',
      heartbeatInterval: { seconds: 5 },
      sessionGrace: { seconds: 10 },
      limits: { payloadBytesMax: 262_144, creditsMax: 10_000 },
    });
    expect(String(answers.all[0]!.welcome!.secret)).toBe('secret');

    // The first job is sent at once. The following messages of this turn share one frame.
    port.assigned([assignment(10, 'zero')]);
    port.cancelRequested(11, 'why', 2_000);
    port.leasesLost([{ token: 12, reason: 'timeout' }]);
    port.assigned([assignment(11, 'one'), assignment(12, 'two')]);
    port.assigned([assignment(13, 'three')]);
    await answers.count(3);
    const given = answers.all
      .slice(1)
      .map(({ assignments }) => assignments.map(({ leaseToken, payload }) => [leaseToken, String(payload)]));
    expect(given).toEqual([
      [[10, 'zero']],
      [
        [11, 'one'],
        [12, 'two'],
        [13, 'three'],
      ],
    ]);
    const frame = answers.all[2]!;
    expect(frame.assignments[0]).toMatchObject({
      jobId: JOB_ID,
      attempt: 1,
      maxAttempts: 5,
      function: 'resize',
    });
    expect(frame.cancels).toMatchObject([{ leaseToken: 11, reason: 'why', grace: { seconds: 2 } }]);
    expect(frame.leasesLost).toEqual([{ leaseToken: 12, reason: LeaseLostReason.TIMEOUT }]);

    send(stream, {
      acks: [11, 13],
      progress: [{ leaseToken: 11, progress: { numerator: 1, denominator: 2, message: 'm' } }],
      data: [{ leaseToken: 13, first: 0, chunks: [Buffer.from('x')] }],
      outcomes: [outcome(11), { leaseToken: 13, jobId: JOB_ID, kind: OutcomeKind.RELEASE, reason: 'r' }],
      credit: 6,
    });
    await answers.count(4);
    expect(session.calls).toEqual([
      ['credit', 4],
      ['ack', [11, 13]],
      ['progress', 11, 1, 2, 'm'],
      ['data', 13, 0, ['x']],
      ['settle', ['complete 11', 'release 13'], 6],
    ]);
    expect(answers.all[3]!.outcomeResults).toEqual([
      { leaseToken: 11, revision: toRevision(200), error: undefined },
      { leaseToken: 13, revision: toRevision(200), error: undefined },
    ]);

    send(stream, { functionsChanged: { functions: [{ name: 'g' }] } });
    send(stream, { outcomes: [outcome(14)], goodbye: {} });
    expect(await answers.end).toBeNull();
    expect(answers.all[4]!.outcomeResults[0]!.leaseToken).toBe(14);
    expect(session.calls.slice(5)).toEqual([['functions', ['g']], ['settle', ['complete 14'], 6], ['close']]);
  });

  test('resumes a session by its secret, and reports its lost leases', async () => {
    const resume = { sessionId: 7, secret: Buffer.from('s3'), heldTokens: [8, 9] };
    const { answers, session } = await attach({ hello: { resume }, credit: 3, outcomes: [outcome(8)] });
    expect(fixture.node.calls.at(-1)).toEqual(['attachSession', 7, 's3', [8, 9]]);
    expect(answers.all[0]!.leasesLost).toEqual([{ leaseToken: 9, reason: LeaseLostReason.RELEASED }]);
    await answers.count(2);
    expect(session.calls).toEqual([['settle', ['complete 8'], 3]]);
  });

  test('rejects an unknown session', async () => {
    fixture.node.openAnswer = () => Promise.reject(new GearmeshError('SESSION_UNKNOWN'));
    const stream: Stream = fixture.worker.work();
    const answers = new Answers<ServeFrame>(stream);
    send(stream, { hello: { resume: { sessionId: 7, secret: Buffer.from('x') } } });
    expect(detailsOf(await answers.end)).toMatchObject({
      code: status.FAILED_PRECONDITION,
      reason: 'SESSION_UNKNOWN',
    });
  });

  test('detaches the session once when the stream is cancelled', async () => {
    const { stream, session } = await attach();
    stream.cancel();
    await fixture.node.until(() => callsOf(session, 'detach').length > 0);
    expect(session.calls).toEqual([['credit', 4], ['detach']]);
  });

  test('detaches the session after a half close without goodbye', async () => {
    const { stream, answers, session } = await attach();
    stream.end();
    expect(await answers.end).toBeNull();
    await fixture.node.until(() => callsOf(session, 'detach').length > 0);
  });

  test('detaches the session if the stream is cancelled while the session is being opened', async () => {
    let go = () => {};
    fixture.node.openAnswer = () => new Promise((resolve) => (go = resolve));
    const stream: Stream = fixture.worker.work();
    const answers = new Answers<ServeFrame>(stream);
    send(stream, { hello: HELLO });
    await fixture.node.until(() => fixture.node.calls.length > 0);
    stream.cancel();
    await answers.end;
    while (!fixture.counted.includes('Work CANCELLED')) await new Promise(setImmediate);
    go();
    await fixture.node.until(
      () => fixture.node.sessions.length > 0 && callsOf(fixture.node.sessions[0]!, 'detach').length > 0,
    );
  });

  test('sends drain and redirect, and ends with the error of the session', async () => {
    const { answers, port, session } = await attach();
    port.drain('stopping');
    port.redirect(['h:1', 'h:2'], 'stopping');
    await answers.count(2);
    expect(answers.all[1]).toMatchObject({
      drain: { reason: 'stopping' },
      redirect: { endpoints: ['h:1', 'h:2'], reason: 'stopping' },
    });
    port.closed(new GearmeshError('SESSION_UNKNOWN'));
    expect(detailsOf(await answers.end).reason).toBe('SESSION_UNKNOWN');
    expect(callsOf(session, 'detach')).toEqual([]);
  });

  test('reads acknowledgements and outcomes while its jobs wait, and counts them as progress', async () => {
    const { stream, session, port } = await attach();
    stream.pause();
    port.assigned(Array.from({ length: 100 }, (_, k) => assignment(k + 1, 'x'.repeat(60_000))));
    for (const token of [1, 2, 3]) {
      send(stream, { acks: [token], outcomes: [outcome(token)] });
      await fixture.node.until(() => callsOf(session, 'settle').length === token);
      clock.advance(20_000);
      expect(callsOf(session, 'detach')).toEqual([]);
    }
    stream.cancel();
  });

  test('fails if the worker stops reading', async () => {
    const stream: Stream = fixture.worker.work();
    send(stream, { hello: HELLO, credit: 10 });
    await fixture.node.until(() => fixture.node.sessions.length === 1);
    const session = fixture.node.sessions[0]!;
    for (let i = 0; i < 10; i++) {
      fixture.node.ports[0]!.assigned(
        Array.from({ length: 10 }, (_, k) => assignment(k + 1, 'x'.repeat(250_000))),
      );
      await new Promise(setImmediate);
    }
    clock.advance(60_000);
    const answers = new Answers<ServeFrame>(stream);
    expect(detailsOf(await answers.end)).toMatchObject({
      reason: 'LIMIT_REACHED',
      metadata: { limit: 'slow-reader-ms' },
    });
    expect(callsOf(session, 'detach')).toHaveLength(1);
  });
});

describe('heartbeats', () => {
  test('are sent by the node; the session is detached if those of the worker are missing', async () => {
    const { stream, answers, session } = await attach();
    clock.advance(5_000);
    await answers.count(2);
    expect(answers.all[1]).toEqual(ServeFrame.create({}));
    clock.advance(5_000);
    send(stream, { acks: [1] });
    await fixture.node.until(() => callsOf(session, 'ack').length > 0);
    clock.advance(14_000);
    expect(callsOf(session, 'detach')).toEqual([]);
    clock.advance(10_000);
    expect(detailsOf(await answers.end)).toMatchObject({ code: status.CANCELLED });
    expect(callsOf(session, 'detach')).toHaveLength(1);
  });

  test('can have an interval that the worker chooses', async () => {
    const heartbeatInterval = { seconds: 60, nanos: 0 };
    const { answers, session, stream } = await attach({ hello: { ...HELLO, heartbeatInterval } });
    await clock.walk(100_000, 5_000);
    expect(callsOf(session, 'detach')).toEqual([]);
    await clock.walk(100_000, 5_000);
    expect(detailsOf(await answers.end)).toMatchObject({ code: status.CANCELLED });
    stream.end();
  });
});

describe('credit', () => {
  test('rule: attach and detach - credit on a stream is cumulative: a repeated or lower value has no effect', async () => {
    const { stream, session } = await attach({ hello: HELLO, credit: 2 });
    for (const credit of [2, 0, 5, 5, 4, 6]) send(stream, { credit });
    send(stream, { acks: [1] });
    await fixture.node.until(() => callsOf(session, 'ack').length > 0);
    expect(callsOf(session, 'credit')).toEqual([
      ['credit', 2],
      ['credit', 5],
      ['credit', 6],
    ]);
  });

  test('is withheld while too many jobs wait to be sent', async () => {
    const { answers, session, port } = await attach({ hello: HELLO, credit: 25 });
    port.assigned(Array.from({ length: 10 }, (_, i) => assignment(i + 1)));
    await fixture.node.until(() => callsOf(session, 'credit').length === 2);
    port.assigned(Array.from({ length: 10 }, (_, i) => assignment(i + 11)));
    await fixture.node.until(() => callsOf(session, 'credit').length === 3);
    expect(callsOf(session, 'credit')).toEqual([
      ['credit', 10],
      ['credit', 20],
      ['credit', 25],
    ]);
    await answers.until((all) => all.flatMap(({ assignments }) => assignments).length === 20);
  });
});

describe('errors of a Work stream', () => {
  test.each([
    [{ acks: [1] }, ['hello']],
    [{ hello: {} }, ['hello.worker_name']],
    [{ hello: { ...HELLO, namespace: 'a\nb' } }, ['hello.namespace']],
    [
      { hello: { workerName: 'w', functions: [{ name: 'f' }, { name: 'f' }, { name: '' }] } },
      ['hello.functions[1].name', 'hello.functions[2].name'],
    ],
    [{ hello: { ...HELLO, heartbeatInterval: { seconds: 0, nanos: 1 } } }, ['hello.heartbeat_interval']],
    [{ hello: { resume: { sessionId: 0 } } }, ['hello.resume.session_id']],
  ])('for the first frame %j name the fields %j', async (frame, fields) => {
    const stream: Stream = fixture.worker.work();
    const answers = new Answers<ServeFrame>(stream);
    send(stream, frame);
    const error = detailsOf(await answers.end);
    expect(error).toMatchObject({ code: status.INVALID_ARGUMENT, reason: 'INVALID_FIELD', fields });
    expect(fixture.node.sessions).toEqual([]);
  });

  test('end the stream and detach the session after a second hello', async () => {
    const { stream, answers, session } = await attach();
    send(stream, { hello: HELLO });
    expect(detailsOf(await answers.end).fields).toEqual(['hello']);
    expect(callsOf(session, 'detach')).toHaveLength(1);
  });

  test('end the stream after too many stuck slots', async () => {
    const { stream, answers, session } = await attach();
    for (const stuckSlots of [2, undefined, 0, 1_000_001]) send(stream, { stuckSlots });
    expect(detailsOf(await answers.end).fields).toEqual(['stuck_slots']);
    expect(callsOf(session, 'stuck').map(([, slots]) => slots)).toEqual([2, 0]);
  });

  test('are returned only for the invalid outcomes of a frame', async () => {
    const { stream, answers, session } = await attach();
    const large = { ...outcome(3), result: Buffer.alloc(262_145) };
    send(stream, { outcomes: [outcome(1), { leaseToken: 2, jobId: 'x' }, large, outcome(4)] });
    await answers.until((all) => all.flatMap(({ outcomeResults }) => outcomeResults).length === 4);
    const results = new Map(
      answers.all
        .flatMap(({ outcomeResults }) => outcomeResults)
        .map(({ leaseToken, error }) => [leaseToken, error && detailsOfStatus(error)]),
    );
    expect(results.get(1)).toBeUndefined();
    expect(results.get(2)).toMatchObject({ fields: ['outcomes[1].job_id', 'outcomes[1].kind'] });
    expect(results.get(3)).toMatchObject({ reason: 'PAYLOAD_TOO_LARGE' });
    expect(callsOf(session, 'settle')).toEqual([['settle', ['complete 1', 'complete 4'], 4]]);
  });

  test('are returned for each outcome if the node fails', async () => {
    const { stream, answers, session } = await attach();
    session.answer = () => Promise.reject(new GearmeshError('NO_LEADER', { outcome: 'UNKNOWN' }));
    send(stream, { outcomes: [outcome(1), outcome(2)] });
    await answers.count(2);
    const codes = answers.all[1]!.outcomeResults.map(({ error }) => detailsOfStatus(error!).reason);
    expect(codes).toEqual(['OUTCOME_UNKNOWN', 'OUTCOME_UNKNOWN']);
  });
});

describe('ServeFrames', () => {
  test('uses the tags of the generated code', () => {
    const whole = ServeFrame.create({
      welcome: {},
      assignments: [{}],
      outcomeResults: [{}],
      leasesLost: [{}],
      cancels: [{}],
      drain: {},
      redirect: {},
    });
    const bytes = ServeFrame.encode(whole).finish();
    expect([...bytes].filter((_, i) => i % 2 === 0)).toEqual(Object.values(SERVE_FRAME_TAGS));
  });

  test('splits large content into several frames without loss', () => {
    const frames = new ServeFrames(10_000);
    for (let i = 1; i <= 50; i++) {
      frames.leaseLost({ leaseToken: i, reason: LeaseLostReason.TIMEOUT });
      frames.drain({ reason: 'x'.repeat(1_000) });
    }
    const made = frames.take();
    expect(made.length).toBeGreaterThan(3);
    for (const frame of made) expect(frame.length).toBeLessThan(14_000);
    const tokens = made.flatMap((f) => ServeFrame.decode(f).leasesLost.map(({ leaseToken }) => leaseToken));
    expect(tokens).toEqual(Array.from({ length: 50 }, (_, i) => i + 1));
    expect(frames.isEmpty).toBe(true);
  });
});
