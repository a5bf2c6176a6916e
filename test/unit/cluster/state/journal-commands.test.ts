/** The commands that change a journal: their repetitions, their refusals, and the large values that they hold. */
import { describe, expect, it } from 'vitest';
import { changeJobs } from '../../../../src/cluster/state/commands/change-jobs.js';
import { sendMessage, signalJob } from '../../../../src/cluster/state/commands/messages.js';
import { extendJournal, restartJob } from '../../../../src/cluster/state/commands/steps.js';
import { HAS_STEPS, updateJob } from '../../../../src/cluster/state/commands/update-job.js';
import { SINCE, SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { recordStep } from '../../../../src/cluster/state/old/record-step.js';
import { JOURNAL_ENTRIES_MAX } from '../../../../src/cluster/state/steps/types.js';
import { BULK_STATES, type NewEntry, type Settings } from '../../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../../src/shared/base/bytes.js';
import { SeededRandom } from '../../../simulator/random.js';
import { failure, restored, run, textOf } from './failure-fixture.js';
import { asFunction, blob, type CoreFixture, SECRET } from './fixture.js';
import { assigned, idOf, setFlow, settle, take } from './flow-fixture.js';
import {
  atStepLevel,
  cancelJob,
  createGroup,
  failJob,
  fate,
  member,
  onGroup,
  related,
} from './group-fixture.js';

function withWorker(
  settings: Partial<Settings> = {},
  level = SUPPORTED_LEVEL,
  reserves = false,
  credit = 99,
): CoreFixture {
  const f = atStepLevel();
  const functions = [{ ...asFunction('f'), steps: true as const }];
  const session = { namespace: 'default', name: 'w', secretDigest: SECRET, resumable: true };
  f.do((b) => b.level(level));
  f.do((b) => b.settings(settings));
  f.do((b) => b.sessionOpen({ ...session, functions, credit, reserves }));
  return f;
}

function stepOf(fields: Partial<NewEntry> = {}): NewEntry {
  return {
    kind: 'run',
    name: 'a',
    value: Buffer.from('1'),
    durationMs: 0,
    signals: null,
    error: null,
    ...fields,
  };
}

type Extension = Partial<Parameters<typeof extendJournal>[0]>;
const extend = (f: CoreFixture, seq: number, fields: Partial<NewEntry> = {}, more: Extension = {}) =>
  run(f, extendJournal({ token: f.token(seq), step: stepOf(fields), cleansUp: false, ...more }));
const record = (f: CoreFixture, seq: number, fields: Partial<NewEntry> = {}) =>
  run(f, recordStep({ token: f.token(seq), step: stepOf(fields) }));
const restart = (f: CoreFixture, seq: number, more: Partial<Parameters<typeof restartJob>[0]> = {}) =>
  run(
    f,
    restartJob({ token: f.token(seq), round: 0, value: NO_BYTES, contentType: '', awaited: [], ...more }),
  );
const journalOf = (f: CoreFixture, seq: number) =>
  (f.core.job(seq)!.journal ?? []).map(({ name, value }) => `${name}=${textOf(value)}`);
const address = (f: CoreFixture, seq: number) => ({
  namespace: 'default',
  id: idOf(f, seq),
  fn: '',
  uniqueKey: '',
  value: NO_BYTES,
});
const send = (f: CoreFixture, seq: number, messageId: string) =>
  run(f, sendMessage({ ...address(f, seq), name: 'chat', messageId, digest: 0 }));
const claimOf = (f: CoreFixture) => ({ ...blob(1), configuration: f.core.configuration, wall: f.wall });
const suspend = (f: CoreFixture, job: number) =>
  settle(f, job, (seq, token) => ({ kind: 'suspend', seq, token, steps: ['a'] }));

describe.each([
  ['recordStep', SINCE.longSteps - 1, record],
  ['extendJournal', SUPPORTED_LEVEL, extend],
])('%s', (_, level, add) => {
  it('keeps the first record of a name, and refuses another kind', () => {
    const f = withWorker({}, level);
    const job = f.submit();
    expect(
      [{}, { value: Buffer.from('2') }, { kind: 'wait' as const }].map((step) => add(f, job, step)),
    ).toMatchObject([{ refusal: null, value: 1 }, { refusal: null, value: 0 }, { refusal: 'ID_REUSED' }]);
    expect(journalOf(restored(f), job)).toEqual(['a=1']);
  });

  it('stores the first error of a call', () => {
    const f = withWorker({}, level);
    const job = f.submit();
    const errors = [null, { code: 'FIRST', message: '' }, { code: 'SECOND', message: '' }];
    expect(errors.map((error) => add(f, job, { kind: 'call', error }).value)).toEqual([1, 1, 0]);
    expect(restored(f).core.job(job)!.journal).toMatchObject([{ error: { code: 'FIRST' } }]);
  });

  it('refuses a worker that has lost its lease', () => {
    const f = withWorker({}, level);
    const job = f.submit();
    failJob(f, job);
    expect([add(f, job).refusal, journalOf(f, job)]).toEqual(['LEASE_LOST', []]);
  });

  it('starts a reserved job', () => {
    const f = withWorker({}, level, true);
    const job = f.submit();
    expect(f.state(job)).toBe('queued');
    add(f, job);
    expect(restored(f).core.job(job)).toMatchObject({ state: 'running', attempt: 1 });
  });

  it('records no call whose group cannot be created', () => {
    const f = withWorker({ groupsMax: 1 }, level);
    const job = f.submit();
    createGroup(f, `${idOf(f, job)}/a`);
    expect(add(f, job, { kind: 'call' }).refusal).toBe('ID_REUSED');
    expect(add(f, job, { kind: 'call', name: 'b' })).toMatchObject({
      refusal: 'LIMIT_REACHED',
      limit: 'groupsMax',
    });
    expect(journalOf(f, job)).toEqual([]);
  });
});

it('the limit on steps applies to steps, and separately to messages', () => {
  const f = withWorker({ journalStepsMax: 2 });
  const [steps, messages] = [f.submit(), f.submit()];
  const answers = [
    { refusal: null },
    { refusal: null },
    { refusal: 'LIMIT_REACHED', limit: 'journalStepsMax' },
  ];
  expect([...'abc'].map((name) => extend(f, steps, { name }))).toMatchObject(answers);
  expect([...'abc'].map((id) => send(f, messages, id))).toMatchObject(answers);
  expect([steps, messages].map((seq) => journalOf(f, seq).length)).toEqual([2, 2]);
});

it('a job accepts a limited number of signals', () => {
  const f = withWorker();
  const job = f.submit();
  const { results } = f.do((b) => {
    const to = address(f, job);
    for (let i = 0; i <= JOURNAL_ENTRIES_MAX; i++) signalJob({ ...to, name: `${i}` }).encode(b);
  });
  expect([...results].filter(([, { refusal }]) => refusal !== null)).toMatchObject([
    [JOURNAL_ENTRIES_MAX, { refusal: 'LIMIT_REACHED', limit: 'journalEntriesMax' }],
  ]);
});

it('an ended job accepts no signal and no message', () => {
  const f = withWorker();
  const job = f.submit();
  settle(f, job);
  const answers = [run(f, signalJob({ ...address(f, job), name: 'go' })), send(f, job, '1')];
  expect(answers.map(({ refusal }) => refusal)).toEqual(['WRONG_STATE', 'WRONG_STATE']);
});

it('a worker gets the records of the order, and more large journals than the cache holds stay apart', () => {
  const f = withWorker();
  const jobs = Array.from({ length: 12 }, () => f.submit());
  for (const name of 'ab')
    for (const seq of jobs)
      extend(f, seq, { name, value: Buffer.alloc(5_000, seq) }, { order: Buffer.from(`${name}${seq}`) });
  for (const seq of jobs)
    expect(f.core.assignedJob(seq)!.replay!.order.map(textOf)).toEqual([`a${seq}`, `b${seq}`]);
});

describe('a restart', () => {
  it('takes effect once, and ends the steps of the earlier round', () => {
    const f = withWorker();
    const job = f.submit();
    expect(restart(f, job, { value: Buffer.from('next') }).value).toBe(1);
    extend(f, job, {}, { round: 1 });
    expect(restart(f, job, { value: Buffer.from('again') })).toMatchObject({ refusal: null, value: 0 });
    expect(restart(f, job, { round: 2 })).toMatchObject({ refusal: 'INVALID_FIELD', limit: 'round' });
    expect(restart(f, job, { round: 1, token: 99 }).refusal).toBe('LEASE_LOST');
    expect(extend(f, job, { name: 'late' }, { round: 0 }).refusal).toBe('LEASE_LOST');
    expect([textOf(f.core.job(job)!.payload), journalOf(f, job)]).toEqual(['next', ['a=1']]);
  });

  it('keeps the journal if its large payload is refused', () => {
    const f = withWorker({ blobsTotalBytesMax: 1_000 });
    const job = f.submit();
    extend(f, job);
    expect(restart(f, job, { claim: claimOf(f) })).toMatchObject({
      refusal: 'LIMIT_REACHED',
      limit: 'blobsTotalBytesMax',
    });
    expect([journalOf(f, job), f.core.counts().blobs]).toEqual([['a=1'], 0]);
  });
});

it('the large value of a step is released with the record of its job', () => {
  const f = withWorker();
  const job = f.submit();
  extend(f, job, { value: NO_BYTES }, { claim: claimOf(f) });
  failJob(f, job);
  expect(restored(f).core.counts().blobs).toBe(1);
  expect(f.do((b) => b.delete('default', idOf(f, job))).of('blob')).toEqual([`blob released ${blob(1).id}`]);
});

it('a clean-up is neither restarted nor cut short by a further cancellation with a grace period', () => {
  const f = withWorker();
  createGroup(f, 'g');
  const job = member(f, 'g');
  extend(f, job, {}, { cleansUp: true });
  settle(f, job, failure('down', undefined, true));
  const cancel = () => f.do((b) => b.cancel('default', idOf(f, job), '', 1_000));
  expect(f.core.group('default', 'g')!.retrying).toBe(1);
  cancel();
  f.advance(1);
  expect(f.core.group('default', 'g')!.retrying).toBe(0);
  expect(restart(f, job)).toMatchObject({ refusal: 'INVALID_FIELD', limit: 'cancelled' });
  const filter = { states: BULK_STATES.cancel, revisionMax: 1e9, errorCode: '', errorSignature: '' };
  const inBulk = changeJobs({
    action: 'cancel',
    seqs: [job],
    ...filter,
    reason: '',
    graceMs: 1_000,
    sparesHolders: false,
  });
  expect([cancel().of('cancel'), run(f, inBulk).value]).toEqual([[], 0]);
  f.advance(2_000);
  expect(fate(f, job)).toBe('running');
});

it('a running purge removes a job in place of its clean-up', () => {
  const f = withWorker({ sweepSteps: 1 });
  for (let i = 0; i < 5; i++) f.submit({ delayMs: 1_000 });
  const job = f.submit();
  extend(f, job, { kind: 'wait', durationMs: 9_000 }, { cleansUp: true });
  suspend(f, job);
  f.do((b) => b.purge('default', 'f', ['scheduled']));
  expect(f.state(job)).toBe('scheduled');
  f.do((b) => b.cancel('default', idOf(f, job), '', 1_000));
  expect(f.state(job)).toBe('gone');
});

it('a job that suspends after its last client has left ends', () => {
  const f = withWorker();
  const job = f.submit({ waits: true });
  extend(f, job, { kind: 'wait', durationMs: 9_000 });
  f.do((b) => b.waiters(new Map([[job, -1]])));
  suspend(f, job);
  expect(f.core.counts().liveJobs).toBe(0);
});

it('a job that suspends after its cancellation ends', () => {
  const f = withWorker();
  const job = f.submit();
  extend(f, job, { kind: 'wait', durationMs: 9_000 });
  f.do((b) => b.cancel('default', idOf(f, job), '', 1_000));
  suspend(f, job);
  expect(fate(f, job)).toBe('CANCELLED');
});

it('the payload of a job with steps cannot be changed', () => {
  const f = withWorker();
  const job = f.submit();
  extend(f, job, { kind: 'wait', durationMs: 9_000 });
  suspend(f, job);
  const update = updateJob({
    namespace: 'default',
    id: idOf(f, job),
    ifRevision: 0,
    payload: { value: NO_BYTES },
  });
  expect(run(f, update)).toMatchObject({ refusal: 'WRONG_STATE', value: HAS_STEPS });
  expect(textOf(f.core.job(job)!.payload)).toBe('payload');
});

it('a worker without steps gets jobs again after the end of the last job with steps', () => {
  const f = withWorker({}, SUPPORTED_LEVEL, false, 1);
  const job = f.submit();
  extend(f, job, { kind: 'wait', durationMs: 9_000 });
  suspend(f, job);
  const plain = f.submit();
  expect(take(f, 1)).toEqual([]);
  expect([...assigned(cancelJob(f, job)), ...assigned(f.ticks())]).toEqual([plain]);
});

it('a descendant is refused in the ordered key that its ancestor holds', () => {
  const f = withWorker();
  setFlow(f, { ordered: true });
  const submitChild = (parent: number, name: string, key: string) => {
    extend(f, parent, { kind: 'call', name });
    return f.trySubmit(related({ groupId: `${idOf(f, parent)}/${name}` }, { key }));
  };
  const parent = f.submit({ key: 'k' });
  const child = submitChild(parent, 'a', 'other').seq;
  const locked = { refusal: 'INVALID_FIELD', limit: 'locked' };
  expect([submitChild(parent, 'b', 'k'), submitChild(child, 'a', 'k')]).toMatchObject([locked, locked]);
});

it('a job reads the results of the children of a step', () => {
  const f = withWorker();
  const parent = f.submit();
  extend(f, parent, { kind: 'call' });
  const child = member(f, `${idOf(f, parent)}/a`);
  onGroup(f, 'close', `${idOf(f, parent)}/a`);
  settle(f, child);
  const read = (step: string) => f.core.listInputs({ token: f.token(parent), condition: 0, after: 0, step });
  expect(read('a')).toMatchObject({ jobs: [{ seq: child }], next: null });
  expect(() => read('unknown')).toThrow('is no longer stored');
});

it('gives a step that is only appended the position and the room that the whole journal has', () => {
  const f = withWorker({ journalStepsMax: 150, journalBytesMax: 1 << 20 });
  const job = f.submit();
  const names: string[] = [];
  const random = new SeededRandom(7);
  for (let turn = 0; turn < 400; turn++) {
    if (random.chance(50)) send(f, job, `${turn}`);
    const name = `s${random.below(200)}`;
    const kind = (['run', 'call', 'run', 'sleep'] as const)[Number(name.slice(1)) % 4]!;
    // The value contains the encoded name of another step.
    const value = Buffer.concat([Buffer.from([3, 0, 0, 0]), Buffer.from(`s${random.below(99)}`)]);
    const order = random.chance(100) ? Buffer.from('[]') : undefined;
    const result = extend(f, job, { kind, name, value }, { order });
    const isNew = !names.includes(name);
    if (isNew && names.length === 150) {
      expect(result).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'journalStepsMax' });
      continue;
    }
    if (isNew) names.push(name);
    const { steps } = f.core.assignedJob(job)!.replay!.room;
    expect(result).toMatchObject({ value: Number(isNew), epoch: names.indexOf(name), limitValue: steps });
    expect(steps).toBe(150 - names.length);
  }
  expect(names).toHaveLength(150);
  expect(
    journalOf(restored(f), job)
      .map((text) => text.split('=')[0])
      .filter((name) => name !== 'chat'),
  ).toEqual(names);
});
