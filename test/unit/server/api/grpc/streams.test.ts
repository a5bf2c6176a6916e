import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Consistency, JobState } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  Disposition,
  JobEventKind,
  JobServiceService,
  JobSpec,
  RunJobRequest,
  SubmitFrame,
  WatchJobRequest,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import { WatchQueuesRequest } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import { CountedQueues } from '../../../../../src/cluster/node/calls/queue-reading.js';
import type { SubmitResult } from '../../../../../src/cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import type { JobSpec as CoreSpec } from '../../../../../src/cluster/state/types.js';
import { toRevision } from '../../../../../src/server/api/common/convert/revision.js';
import { JOB_ID, jobView, OTHER_ID, queueView } from './fake-node.js';
import {
  Answers,
  detailsOf,
  detailsOfStatus,
  type GrpcFixture,
  roundTrips,
  startGrpcFixture,
} from './harness.js';

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture({
    plan: { receiving: 500_000, sending: 500_000 },
    limits: {
      submitFramesInFlightMax: 4,
      followBytesMax: 200_000,
      pageBytes: 2_000,
    },
  });
});
afterEach(() => fixture.stop());

/** Holds all submissions. Call an element of the returned list to answer that submission. */
function holdSubmissions() {
  const held: (() => void)[] = [];
  const answer = fixture.node.submitAnswer;
  fixture.node.submitAnswer = (specs: readonly CoreSpec[]) =>
    new Promise<SubmitResult[]>((resolve) => {
      held.push(() => resolve(answer(specs)));
    });
  return held;
}

describe('SubmitStream', () => {
  const frame = (frameId: number, ...functions: string[]) =>
    SubmitFrame.create({ frameId, jobs: functions.map((fn) => ({ function: fn })) });

  test('submits each frame with one call, without waiting, and answers in order', async () => {
    const held = holdSubmissions();
    const stream = fixture.job.submitStream();
    const answers = new Answers(stream);
    for (const id of [1, 2, 3]) stream.write(frame(id, 'f', 'g'));
    await fixture.node.until(() => held.length === 3);
    expect(fixture.node.calls.map((call) => call[2])).toEqual([2, 2, 2]);
    held[2]!();
    held[1]!();
    // An invalid frame is rejected at once, but its answer is also sent in order.
    stream.write(SubmitFrame.create({ frameId: 4 }));
    stream.end();
    held[0]!();
    expect(await answers.end).toBeNull();
    expect(answers.all.map(({ frameId }) => frameId)).toEqual([1, 2, 3, 4]);
    expect(answers.all.slice(0, 3).map(({ results }) => results.length)).toEqual([2, 2, 2]);
    expect(detailsOfStatus(answers.all[3]!.error!)).toMatchObject({
      reason: 'INVALID_FIELD',
      fields: ['jobs'],
    });
    expect(answers.all[0]!.serverTime).toEqual({ seconds: 1_700_000_000, nanos: 500_000_000 });
  });

  test('stops reading while too many frames are unanswered', async () => {
    const held = holdSubmissions();
    const stream = fixture.job.submitStream();
    const answers = new Answers(stream);
    for (let id = 1; id <= 30; id++) stream.write(frame(id, 'f'));
    await fixture.node.until(() => held.length === 4);
    for (let settled = 0; settled < 30; settled++) {
      await fixture.node.until(() => held.length > settled);
      expect(held.length).toBeLessThanOrEqual(settled + 4);
      held[settled]!();
      await answers.count(settled + 1);
    }
    stream.end();
    expect(await answers.end).toBeNull();
    expect(answers.all.map(({ frameId }) => frameId)).toEqual(Array.from({ length: 30 }, (_, i) => i + 1));
  });

  test('streams share the limit on unanswered bytes, except those with small jobs', async () => {
    const held = holdSubmissions();
    /** Sends three frames on a new stream, of which the node must read `read`. */
    const send = async (bytes: number, read: number) => {
      const [stream, expected] = [fixture.job.submitStream(), held.length + read];
      const answers = new Answers(stream);
      const jobs = [{ function: 'f', payload: Buffer.alloc(bytes) }];
      for (const frameId of [1, 2, 3]) stream.write(SubmitFrame.create({ frameId, jobs }));
      await fixture.node.until(() => held.length >= expected);
      // Gives the node time to read more than allowed.
      await roundTrips(fixture, 30);
      expect(held).toHaveLength(expected);
      return { stream, answers };
    };
    const first = await send(200_000, 3);
    const second = await send(200_000, 0);
    await send(1_000, 3);
    // A cancelled stream returns its bytes, and the second one gets its turn.
    first.stream.cancel();
    await fixture.node.until(() => held.length === 9);
    for (const answer of held.splice(6)) answer();
    await second.answers.count(3);
    await send(200_000, 3);
    for (const answer of held) answer();
  });

  test('continues after the error of a frame', async () => {
    const good = fixture.node.submitAnswer;
    fixture.node.submitAnswer = () => Promise.reject(new GearmeshError('NO_LEADER'));
    const stream = fixture.job.submitStream();
    const answers = new Answers(stream);
    stream.write(frame(1, 'f'));
    await answers.count(1);
    expect(detailsOfStatus(answers.all[0]!.error!)).toMatchObject({
      code: status.UNAVAILABLE,
      reason: 'NO_LEADER',
    });
    fixture.node.submitAnswer = good;
    stream.write(frame(2, 'f'));
    stream.end();
    await answers.end;
    expect(answers.all[1]).toMatchObject({ frameId: 2, error: undefined });
  });

  test('ends with an unknown outcome if a damaged message follows an unanswered frame', async () => {
    holdSubmissions();
    const { path, requestSerialize, responseDeserialize } = JobServiceService.submitStream;
    const stream = fixture.job.makeBidiStreamRequest(path, (bytes: Buffer) => bytes, responseDeserialize);
    const answers = new Answers(stream);
    stream.write(requestSerialize(frame(1, 'f')));
    stream.write(Buffer.from([255]));
    expect(detailsOf(await answers.end)).toMatchObject({
      reason: 'INVALID_FIELD',
      metadata: { outcome: 'UNKNOWN' },
    });
  });

  test('answers all received frames during a shutdown, then ends with SHUTTING_DOWN', async () => {
    const held = holdSubmissions();
    const stream = fixture.job.submitStream();
    const answers = new Answers(stream);
    stream.write(frame(1, 'f'));
    await fixture.node.until(() => held.length === 1);
    await fixture.server.drain();
    held[0]!();
    const error = detailsOf(await answers.end);
    expect(answers.all.map(({ frameId }) => frameId)).toEqual([1]);
    expect(error).toMatchObject({ code: status.UNAVAILABLE, reason: 'SHUTTING_DOWN' });
    expect(error.metadata.outcome).toBe('NOT_APPLIED');
  });
});

describe('SubmitStream with keep_order and follow', () => {
  const frame = (frameId: number, ...follow: number[]) =>
    SubmitFrame.create({
      frameId,
      keepOrder: true,
      follow,
      jobs: follow.map(() => ({ function: 'f', resultRetention: { seconds: 1 } })),
    });
  const ended = jobView({ state: 'succeeded' });

  /** Opens a stream whose first frame has jobs with these numbers. */
  async function following(...numbers: number[]) {
    const stream = fixture.job.submitStream();
    const answers = new Answers(stream);
    stream.write(frame(1, ...numbers));
    await answers.count(1);
    return { stream, answers, events: () => answers.all.flatMap((answer) => answer.events) };
  }

  test('submits a followed job as RunJob does, and ends after the last event', async () => {
    const { stream, answers, events } = await following(0, 7, 8);
    expect(fixture.node.submitted[0]).toMatchObject([
      { foreground: false, retentionMs: 1_000 },
      { foreground: true, retentionMs: 10_000 },
      { foreground: true },
    ]);
    stream.end(SubmitFrame.create({ keepOrder: true, unfollow: [8, 9] }));
    await answers.count(2);
    expect(answers.all[1]).toMatchObject({ error: undefined, payloadBytesMax: 256 << 10 });
    expect(fixture.node.watchesClosed).toBe(1);
    for (const watcher of fixture.node.watchers) watcher.state('ended', ended);
    expect(await answers.end).toBeNull();
    expect(events()).toMatchObject([{ number: 7, event: { kind: JobEventKind.ENDED } }]);
  });

  test('sends no event before the result of its frame', async () => {
    const held = holdSubmissions();
    const stream = fixture.job.submitStream();
    const answers = new Answers(stream);
    stream.write(frame(1, 0));
    stream.end(frame(2, 1));
    await fixture.node.until(() => held.length === 2);
    held[1]!();
    await fixture.node.until(() => fixture.node.watchers.length === 1);
    fixture.node.watchers[0]!.state('ended', ended);
    await new Promise(setImmediate);
    held[0]!();
    await answers.end;
    expect(answers.all.map(({ frameId }) => frameId)).toEqual([1, 2, 0]);
  });

  test('lets a job with much data neither delay another job nor cause gaps in its data', async () => {
    const { stream, answers, events } = await following(1, 2);
    const [busy, quiet] = fixture.node.watchers;
    for (let i = 0; i < 100; i++) busy!.data(1, i, [Buffer.alloc(70_000)], 1);
    quiet!.data(1, 0, [Buffer.alloc(1)], 1);
    for (const watcher of [busy, quiet]) watcher!.state('ended', ended);
    stream.end();
    await answers.end;
    const kinds = events().map(({ number, event }) => `${number} ${JobEventKind[event!.kind]}`);
    expect(kinds.join()).toMatch(/^(1 DATA,){2,9}2 DATA,2 ENDED,(1 DATA,)+1 DATA_GAP,1 ENDED$/);
  });

  test('hands jobs over to WatchJob at its limits, and reports the error of one job', async () => {
    await fixture.stop();
    fixture = await startGrpcFixture({
      limits: { followedPerStreamMax: 2, followedBytesPerStreamMax: 1_000 },
    });
    const { stream, answers, events } = await following(1, 2, 3);
    const [first, second] = fixture.node.watchers;
    for (let i = 0; i < 3; i++) first!.data(1, i, [Buffer.alloc(1_000)], 1);
    second!.failed(new GearmeshError('NOT_FOUND'));
    stream.end();
    await answers.end;
    expect(events().map(({ number, event, error }) => [number, event?.kind, error?.code])).toEqual([
      [3, undefined, undefined],
      [1, JobEventKind.DATA, undefined],
      [1, undefined, undefined],
      [2, undefined, status.NOT_FOUND],
    ]);
    expect(detailsOfStatus(events()[3]!.error!).metadata.outcome).toBe('UNKNOWN');
    expect(fixture.node.watchesClosed).toBe(2);
  });

  test('submits nothing after a temporary error, and still sends events', async () => {
    const { stream, answers, events } = await following(1);
    fixture.node.submitAnswer = () => Promise.reject(new GearmeshError('NO_LEADER'));
    for (const id of [2, 3]) {
      stream.write(frame(id, 0));
      await answers.count(id);
    }
    expect(answers.all.slice(1).map(({ error }) => detailsOfStatus(error!).reason)).toEqual([
      'NO_LEADER',
      'OUTCOME_UNKNOWN',
    ]);
    expect(fixture.node.submitted).toHaveLength(2);
    fixture.node.watchers[0]!.state('ended', ended);
    await fixture.server.drain();
    await answers.end;
    expect(events()).toHaveLength(1);
  });

  test('rejects numbers that do not match the jobs', async () => {
    const { stream, answers } = await following();
    stream.end({ ...frame(2, 1), follow: [1, 2] });
    await answers.end;
    expect(detailsOfStatus(answers.all[1]!.error!).fields).toEqual(['follow']);
  });
});

describe('RunJob and WatchJob', () => {
  const kinds = (answers: Answers<{ kind: JobEventKind }>) =>
    answers.all.map(({ kind }) => JobEventKind[kind]);

  test('send all events from ACCEPTED to exactly one ENDED', async () => {
    const events = new Answers(
      fixture.job.runJob(RunJobRequest.create({ job: JobSpec.create({ id: JOB_ID, function: 'resize' }) })),
    );
    await fixture.node.until(() => fixture.node.watchers.length === 1);
    expect(fixture.node.submitted[0]![0]).toMatchObject({ foreground: true });
    expect(fixture.node.calls.at(-1)).toEqual(['watchJob', 'default', JOB_ID, 'eventual']);
    const watcher = fixture.node.watchers[0]!;
    const attempts = [{ number: 1, worker: 'w', node: 'n1', startedWall: 1, endedWall: 2, error: null }];
    const error = { code: 'E', message: 'no', details: Buffer.alloc(0) };
    watcher.state('accepted', jobView());
    watcher.state('started', jobView({ state: 'running', attempt: 1, attempts }));
    watcher.progress(1, 2, 'half');
    watcher.data(1, 0, [Buffer.from('x'), Buffer.from('y')], 1);
    watcher.dataGap(1, 2, 5, 1);
    watcher.state(
      'attempt-failed',
      jobView({
        state: 'scheduled',
        dueWall: 1_700_000_001_000,
        attempts: [{ ...attempts[0]!, error }],
      }),
    );
    watcher.state('queued', jobView());
    watcher.state('cancelling', jobView({ state: 'running' }));
    watcher.state(
      'ended',
      jobView({ state: 'succeeded', result: Buffer.from('done'), resultContentType: 't', dataCount: 6 }),
    );
    expect(await events.end).toBeNull();
    expect(kinds(events)).toEqual([
      'ACCEPTED',
      'STARTED',
      'PROGRESS',
      'DATA',
      'DATA_GAP',
      'ATTEMPT_FAILED',
      'QUEUED',
      'CANCELLING',
      'ENDED',
    ]);
    const [accepted, started, progress, data, gap, failed] = events.all;
    expect(accepted).toMatchObject({
      disposition: Disposition.CREATED,
      state: JobState.QUEUED,
      jobId: JOB_ID,
    });
    expect(started).toMatchObject({ attempt: 1, worker: 'w' });
    expect(progress!.progress).toEqual({ numerator: 1, denominator: 2, message: 'half' });
    expect(progress!.attempt).toBe(started!.attempt);
    expect(data).toMatchObject({ attempt: 1, dataFirst: 0 });
    expect(data!.data.map(String)).toEqual(['x', 'y']);
    expect(gap).toMatchObject({ gapFrom: 2, gapTo: 5 });
    expect(failed).toMatchObject({ error: { code: 'E' }, retryAt: { seconds: 1_700_000_001 } });
    const ended = events.all.at(-1)!;
    expect(ended).toMatchObject({ state: JobState.SUCCEEDED, dataCount: 6, resultContentType: 't' });
    expect(String(ended.result)).toBe('done');
    await fixture.node.until(() => fixture.node.watchesClosed === 1);
  });

  test('end with the error of a rejected submission', async () => {
    fixture.node.submitAnswer = async () => [
      {
        jobId: '',
        seq: 0,
        disposition: 'created',
        state: 'queued',
        revision: 0,
        error: new GearmeshError('ID_REUSED'),
      },
    ];
    const events = new Answers(fixture.job.runJob(RunJobRequest.create({ job: { function: 'f' } })));
    expect(detailsOf(await events.end)).toMatchObject({ code: status.ALREADY_EXISTS, reason: 'ID_REUSED' });
  });

  test.each([
    ['SHUTTING_DOWN', 'OUTCOME_UNKNOWN'],
    ['UNAUTHENTICATED', 'UNAUTHENTICATED'],
    ['NOT_FOUND', 'NOT_FOUND'],
  ] as const)('end with an unknown outcome if %s prevents the watch of a new job', async (code, reason) => {
    fixture.node.watchJob = () => Promise.reject(new GearmeshError(code));
    const run = new Answers(fixture.job.runJob(RunJobRequest.create({ job: { function: 'f' } })));
    expect(detailsOf(await run.end)).toMatchObject({ reason, metadata: { outcome: 'UNKNOWN' } });
    const watch = new Answers(fixture.job.watchJob(WatchJobRequest.create({ jobId: JOB_ID })));
    expect(detailsOf(await watch.end)).toMatchObject({ reason: code, metadata: { outcome: 'NOT_APPLIED' } });
  });

  test('close the watch when the client cancels', async () => {
    const stream = fixture.job.watchJob(WatchJobRequest.create({ jobId: JOB_ID }));
    const events = new Answers(stream);
    await fixture.node.until(() => fixture.node.watchers.length === 1);
    fixture.node.watchers[0]!.state('accepted', jobView({ id: OTHER_ID }));
    await events.count(1);
    stream.cancel();
    await fixture.node.until(() => fixture.node.watchesClosed === 1);
    expect(fixture.counted).toContain('WatchJob CANCELLED');
  });

  test('end with the error of the watch', async () => {
    const events = new Answers(fixture.job.watchJob(WatchJobRequest.create({ jobId: JOB_ID })));
    await fixture.node.until(() => fixture.node.watchers.length === 1);
    fixture.node.watchers[0]!.failed(new GearmeshError('NOT_FOUND'));
    expect(detailsOf(await events.end)).toMatchObject({ code: status.NOT_FOUND });
    await fixture.node.until(() => fixture.node.watchesClosed === 1);
  });

  test('send a gap instead of data to a slow client, but send every change of state', async () => {
    const stream = fixture.job.watchJob(WatchJobRequest.create({ jobId: JOB_ID }));
    await fixture.node.until(() => fixture.node.watchers.length === 1);
    const watcher = fixture.node.watchers[0]!;
    watcher.state('accepted', jobView());
    const chunks = 300;
    for (let i = 0; i < chunks; i++) watcher.data(1, i, [Buffer.alloc(10_000)], 1);
    watcher.state('ended', jobView({ state: 'succeeded', dataCount: chunks }));
    // The client starts to read only now.
    const events = new Answers(stream);
    expect(await events.end).toBeNull();
    const got = events.all.filter(({ kind }) => kind === JobEventKind.DATA).length;
    const gaps = events.all.filter(({ kind }) => kind === JobEventKind.DATA_GAP);
    const missed = gaps.reduce((sum, { gapFrom, gapTo }) => sum + gapTo - gapFrom + 1, 0);
    expect(gaps.length).toBeGreaterThan(0);
    expect(got + missed).toBe(chunks);
    expect(kinds(events).at(-1)).toBe('ENDED');
  });
});

describe('WatchQueues', () => {
  test('sends all queues, then the changed ones', async () => {
    const stream = fixture.queue.watchQueues(WatchQueuesRequest.create({}));
    const updates = new Answers(stream);
    await updates.count(1);
    expect(updates.all[0]).toMatchObject({ snapshot: true, more: false, removed: [] });
    expect(updates.all[0]!.queues.map((queue) => queue.function)).toEqual(['a', 'b']);
    fixture.node.queuesChanged(); // no difference, therefore no update
    fixture.node.queues = [queueView('a'), queueView('c', { running: 99 })];
    fixture.node.queuesChanged();
    await updates.count(2);
    expect(updates.all[1]).toMatchObject({
      snapshot: false,
      queues: [{ function: 'c', running: 99 }],
      removed: [{ namespace: 'default', function: 'b' }],
    });
    stream.cancel();
    await fixture.node.until(() => fixture.node.calls.at(-1)![0] === 'queues unwatched');
  });

  test('uses the requested consistency only for the first update', async () => {
    const asked = fixture.node.calls.length;
    const request = { consistency: Consistency.EVENTUAL, minRevision: toRevision(77) };
    const stream = fixture.queue.watchQueues(WatchQueuesRequest.create(request));
    const updates = new Answers(stream);
    await updates.count(1);
    fixture.node.queues = [queueView('d')];
    fixture.node.queuesChanged();
    await updates.count(2);
    expect(fixture.node.calls[asked]).toEqual(['readQueues', 'eventual', 77]);
    expect(fixture.node.calls.slice(asked + 1).every(([call]) => call === 'nextQueueReading')).toBe(true);
    stream.cancel();
  });

  test('splits a large snapshot into several messages', async () => {
    fixture.node.queues = Array.from({ length: 100 }, (_, i) => queueView(`q${i}`));
    const stream = fixture.queue.watchQueues(WatchQueuesRequest.create({ allNamespaces: true }));
    const updates = new Answers(stream);
    await updates.until((all) => all.length > 0 && !all.at(-1)!.more);
    expect(updates.all.length).toBeGreaterThan(2);
    expect(updates.all.every(({ snapshot }) => snapshot)).toBe(true);
    expect(updates.all.flatMap(({ queues }) => queues)).toHaveLength(100);
    stream.cancel();
  });

  test('sends only the requested functions', async () => {
    const stream = fixture.queue.watchQueues(WatchQueuesRequest.create({ functions: ['b'] }));
    const updates = new Answers(stream);
    await updates.count(1);
    expect(updates.all[0]!.queues.map((queue) => queue.function)).toEqual(['b']);
    stream.cancel();
  });

  test('encodes only changed queues, and only once for all clients with the same selection', async () => {
    fixture.node.queues = Array.from({ length: 50 }, (_, i) => queueView(`q${i}`));
    const view = vi.spyOn(CountedQueues.prototype, 'view');
    const streams = Array.from({ length: 5 }, () => fixture.queue.watchQueues(WatchQueuesRequest.create({})));
    const updates = streams.map((stream) => new Answers(stream));
    await Promise.all(updates.map((one) => one.until((all) => all.length > 0 && !all.at(-1)!.more)));
    expect(view).toHaveBeenCalledTimes(50);
    await fixture.node.until(
      () => fixture.node.calls.filter(([call]) => call === 'nextQueueReading').length >= 5,
    );
    const before = updates.map(({ all }) => all.length);
    fixture.node.queues = [queueView('q0', { running: 99 }), ...fixture.node.queues.slice(1)];
    fixture.node.queuesChanged();
    await Promise.all(updates.map((one, i) => one.count(before[i]! + 1)));
    for (const { all } of updates)
      expect(all.at(-1)).toMatchObject({ queues: [{ function: 'q0', running: 99 }] });
    expect(view).toHaveBeenCalledTimes(51);
    view.mockRestore();
    for (const stream of streams) stream.cancel();
  });

  test('prepares no further updates for a client that does not read, and then sends the current state', async () => {
    const queues = (running: number) =>
      Array.from({ length: 3_000 }, (_, i) => queueView(`queue-${i}`, { running }));
    fixture.node.queues = queues(0);
    const asked = fixture.node.calls.length;
    const stream = fixture.queue.watchQueues(WatchQueuesRequest.create({}));
    await fixture.node.until(() => fixture.node.calls.slice(asked).some(([call]) => call === 'readQueues'));
    for (let i = 1; i <= 20; i++) {
      fixture.node.queues = queues(i);
      fixture.node.queuesChanged();
      await new Promise(setImmediate);
    }
    expect(fixture.node.calls.slice(asked).filter(([call]) => call === 'nextQueueReading')).toEqual([]);
    const updates = new Answers(stream);
    await updates.until((all) => all.at(-1)?.queues.at(-1)?.running === 20);
    // The first update has the initial state, the second one the current state.
    const shown = new Set(updates.all.flatMap((update) => update.queues.map(({ running }) => running)));
    expect([...shown]).toEqual([0, 20]);
    stream.cancel();
  });
});
