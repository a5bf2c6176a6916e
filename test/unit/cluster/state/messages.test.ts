/** Whatever a job has accepted is read, passed on or reported. */

import { crc32 } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { sendMessage, sendOrStart, signalJob } from '../../../../src/cluster/state/commands/messages.js';
import { extendJournal, restartJob } from '../../../../src/cluster/state/commands/steps.js';
import { writeSpec } from '../../../../src/cluster/state/encoding/batch-spec.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { JobSpec, NewEntry, Settings } from '../../../../src/cluster/state/types.js';
import { ByteWriter, NO_BYTES } from '../../../../src/shared/base/bytes.js';
import { restored, run, textOf } from './failure-fixture.js';
import { asFunction, type CoreFixture, SECRET, withOldLevels } from './fixture.js';
import { settle } from './flow-fixture.js';
import { atStepLevel, cancelJob, failJob, fate, unique } from './group-fixture.js';

const ADDRESS = { namespace: 'default', id: undefined, fn: 'f', uniqueKey: 'ada' };

function withWorker(settings: Partial<Settings> = {}, level = SINCE.unreadMessages): CoreFixture {
  const f = atStepLevel();
  const functions = [{ ...asFunction('f'), steps: true as const }];
  const session = { namespace: 'default', name: 'w', secretDigest: SECRET, resumable: true, reserves: false };
  f.do((b) => b.level(level));
  f.do((b) => b.settings(settings));
  f.do((b) => b.sessionOpen({ ...session, functions, credit: 99 }));
  return f;
}

function message(text: string, messageId = text) {
  const value = Buffer.from(text);
  return { ...ADDRESS, name: 'chat', value, messageId, digest: crc32(value) };
}

function send(f: CoreFixture, text: string, spec: Partial<JobSpec> = {}, messageId = text) {
  const start = new ByteWriter();
  writeSpec(start, 'default', f.spec({ uniqueKey: 'ada', ...spec }), () => null);
  return run(f, sendOrStart({ ...message(text, messageId), start: start.view() }));
}

const signal = (f: CoreFixture, name: string) => run(f, signalJob({ ...ADDRESS, name, value: NO_BYTES }));

/** Returns the step as the worker gets it, or the refusal. */
function step(f: CoreFixture, seq: number, fields: Pick<NewEntry, 'kind' | 'name'> & Partial<NewEntry>) {
  const whole = { value: NO_BYTES, durationMs: 0, signals: null, error: null, ...fields };
  const { refusal } = run(f, extendJournal({ token: f.token(seq), step: whole, cleansUp: true }));
  const entry = f.core
    .job(seq)!
    .journal!.find(({ kind, name }) => kind === whole.kind && name === whole.name);
  return { refusal, signal: entry?.signal, text: textOf(entry?.value) };
}

const receive = (f: CoreFixture, seq: number, name = 'next', durationMs = 0) =>
  step(f, seq, { kind: 'receive', name, signals: ['chat'], durationMs }).text;
const restart = (f: CoreFixture, seq: number, awaited: string[] = []) =>
  run(f, restartJob({ token: f.token(seq), round: 0, value: NO_BYTES, contentType: '', awaited }));
const logOf = (f: CoreFixture, seq: number) => textOf(f.core.job(seq)!.log) ?? '';
const unreadOf = (f: CoreFixture, seq: number) =>
  f.core.job(seq)!.journal!.flatMap(({ kind, value }) => (kind === 'message' ? textOf(value) : []));

describe('a restart', () => {
  it.each([
    [SINCE.unreadMessages, ['late', '', 'no']],
    [SINCE.longSteps, ['', '', '']],
  ])('keeps the signals that have ended no wait (level %i)', (level, expected) => {
    withOldLevels();
    const f = withWorker({}, level);
    const job = f.submit({ uniqueKey: 'ada' });
    step(f, job, { kind: 'wait', name: 'late' });
    for (const name of ['late', 'yes', 'no']) signal(f, name);
    expect(step(f, job, { kind: 'wait', name: 'vote', signals: ['yes', 'no'] }).signal).toBe('yes');
    restart(f, job);
    expect(['late', 'yes', 'no'].map((name) => step(f, job, { kind: 'wait', name }).signal)).toEqual(
      expected,
    );
  });
});

describe('the end of a job', () => {
  it.each([
    [
      SINCE.unreadMessages,
      'warning: message "chat": 2 unread at the end of the job\nwarning: signal "late": 1 unread at the end of the job\n',
    ],
    [SINCE.longSteps, ''],
  ])('reports what is unread (level %i)', (level, log) => {
    withOldLevels();
    const f = withWorker({}, level);
    const job = f.submit({ uniqueKey: 'ada' });
    for (const text of '123') run(f, sendMessage(message(text)));
    signal(f, 'early');
    for (const name of ['early', 'late']) step(f, job, { kind: 'wait', name });
    signal(f, 'late');
    receive(f, job);
    settle(f, job);
    expect([logOf(restored(f), job), unreadOf(f, job), f.core.lastJob]).toEqual([log, ['2', '3'], job]);
  });
});

describe('a message that starts its job', () => {
  it.each([
    ['succeeds', settle],
    ['fails', failJob],
  ])('goes to the next job, with the latest input, if its job %s after a restart', (_, end) => {
    const before = withWorker();
    const { seq: first, epoch } = send(before, '1');
    expect([epoch, receive(before, first)]).toEqual([1, '1']);
    expect(send(before, '2', { payload: Buffer.from('old') })).toMatchObject({ seq: first, epoch: 0 });
    run(before, sendMessage(message('"only for this job"')));
    send(before, '3', { payload: Buffer.from('new') });
    restart(before, first);
    const f = restored(before);
    end(f, first);
    expect(logOf(f, first)).toContain('message "chat": 2 passed on to the next job');
    expect([unreadOf(f, first), unreadOf(f, first + 1)]).toEqual([['"only for this job"'], ['2', '3']]);
    expect(textOf(restored(f).core.job(first + 1)!.payload)).toBe('new');
    expect(send(f, '3')).toMatchObject({ seq: first + 1, value: 0 });
  });

  it('starts at most one job, also beyond the limits and without retention', () => {
    const f = withWorker({ jobsMax: 1 });
    const [first] = [...'123'].map((text) => send(f, text, { retentionMs: text === '3' ? -1 : 0 }).seq);
    for (const seq of [first!, first! + 1, first! + 2]) settle(f, seq);
    expect([f.core.lastJob - first!, unreadOf(f, first! + 1), unreadOf(f, first! + 2)]).toEqual([
      2,
      ['2'],
      ['3'],
    ]);
    expect(logOf(restored(f), first! + 2)).toContain('1 unread');
  });

  it('outlasts a cancellation only if it was sent later', () => {
    const f = withWorker();
    const { seq } = send(f, '1');
    step(f, seq, { kind: 'receive', name: 'other', signals: ['other'], durationMs: 1_000 });
    send(f, '2');
    f.do((b) => b.cancel('default', f.core.job(seq)!.id, '', 1_000));
    send(f, '3');
    failJob(f, seq);
    f.advance(1);
    send(f, '4');
    expect(['a', 'b', 'c'].map((name) => receive(f, seq, name))).toEqual(['1', '2', '']);
    expect(receive(f, seq, 'waits', 1_000)).toBe('');
    send(f, '5');
    settle(f, seq);
    expect([fate(f, seq), unreadOf(restored(f), seq + 1)]).toEqual(['CANCELLED', ['3', '4', '5']]);
  });

  it('ends with a job that is cancelled afterwards', () => {
    const f = withWorker();
    const [seq] = [...'12'].map((text) => send(f, text, { delayMs: 1_000 }).seq);
    cancelJob(f, seq!);
    expect([f.core.lastJob, logOf(f, seq!)]).toEqual([seq, expect.stringContaining('2 unread')]);
  });

  it('goes to a job that follows with the same unique key, before its own messages', () => {
    const f = withWorker();
    const [first] = [...'12'].map((text) => send(f, text).seq);
    const follower = f.submit({ ...unique({ waiting: true }), uniqueKey: 'ada' });
    send(f, '3');
    settle(f, first!);
    expect([f.core.lastJob, unreadOf(restored(f), follower)]).toEqual([follower, ['2', '3']]);
  });

  it('is recognised after the end of the job that has read it', () => {
    const f = withWorker();
    const { seq } = send(f, '1', { retentionMs: 0 });
    receive(f, seq);
    settle(f, seq);
    expect(send(restored(f), '1')).toMatchObject({ seq, value: 0, refusal: null });
    expect([send(f, '2', {}, '1').refusal, f.core.lastJob]).toEqual(['ID_REUSED', seq]);
  });

  it('leaves nothing behind after a refusal', () => {
    const f = withWorker({ jobsMax: 1 });
    const other = f.submit();
    expect(send(f, '1')).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'jobsMax' });
    settle(f, other);
    expect(send(f, '1'.repeat(70_000), {}, '1')).toMatchObject({ limit: 'journalInlineBytesMax' });
    expect(send(f, '1')).toMatchObject({ seq: other + 1, value: 1, epoch: 1 });
  });
});

describe('the room of a journal', () => {
  function filled(level: number) {
    const f = withWorker({ journalBytesMax: 4_096 }, level);
    const job = f.submit({ uniqueKey: 'ada' });
    let sent = 0;
    while (run(f, sendMessage(message('1'.repeat(1_000), `${sent}`))).refusal === null) sent++;
    return { f, job, sent, room: () => f.core.assignedJob(job)!.replay!.room.steps };
  }

  it('refuses the sender, and lets the handler read all accepted messages', () => {
    withOldLevels();
    const [old, { f, job, sent, room }] = [filled(SINCE.longSteps), filled(SINCE.unreadMessages)];
    expect([old.room(), old.sent, room()]).toEqual([0, sent, 1_000]);
    for (let at = 0; at < sent; at++) expect(receive(f, job, `${at}`)).toHaveLength(1_000);
    expect(room()).toBe(1_000 - sent);
  });

  it('counts the messages for which steps have waited', () => {
    const { f, job, sent, room } = filled(SINCE.unreadMessages);
    for (let at = 0; at < sent + 5 && room() > 0; at++)
      if (receive(f, job, `${at}`, 1_000) === '')
        run(f, sendMessage(message('1'.repeat(1_000), `more ${at}`)));
    expect(room()).toBe(0);
  });
});
