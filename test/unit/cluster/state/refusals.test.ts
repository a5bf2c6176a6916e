/** Commands that reach a limit, or that are invalid, are refused and leave nothing behind. */
import { describe, expect, it } from 'vitest';
import type { Command } from '../../../../src/cluster/state/commands/declare.js';
import { keyFlow, queueFlow } from '../../../../src/cluster/state/commands/flow.js';
import { leaseRequest } from '../../../../src/cluster/state/commands/leases.js';
import { moveJobs } from '../../../../src/cluster/state/commands/move-jobs.js';
import { pause } from '../../../../src/cluster/state/commands/pauses.js';
import { declareDefaults, queueDefaults } from '../../../../src/cluster/state/commands/queues.js';
import { sessionFunctions } from '../../../../src/cluster/state/commands/sessions.js';
import { sharedLimitSet } from '../../../../src/cluster/state/commands/shared-limits.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { COST_KEY, type JobSpec, type Settings } from '../../../../src/cluster/state/types.js';
import { timingOf } from '../../../support/timings.js';
import { restored, run } from './failure-fixture.js';
import { asFunction, blob, CoreFixture } from './fixture.js';
import { submitMany } from './flow-fixture.js';
import { cancelJob, createGroup, related } from './group-fixture.js';
import { TimingFixture } from './timing-fixture.js';

const namespace = 'default';
const POLL = {
  namespace,
  name: 'w',
  requestId: 'r',
  max: 1,
  durationMs: 1_000,
  functions: [asFunction('g')],
};

function withSettings(settings: Partial<Settings> = {}): TimingFixture {
  const f = new TimingFixture(settings);
  f.do((b) => b.level(SUPPORTED_LEVEL));
  return f;
}

const defaults = { maxAttempts: 2 };
const shared = (change: object) =>
  sharedLimitSet({ namespace, name: 'api', reach: null, functions: ['g'], change });
const move = (...seqs: number[]) => moveJobs({ namespace, fn: 'f', to: 'g', seqs });

it.each<[string, Command]>([
  ['queueFlow', queueFlow({ namespace, fn: 'g', change: { ordered: true } })],
  ['keyFlow', keyFlow({ namespace, fn: 'g', key: 'k', change: { weight: 2 } })],
  ['pause', pause({ namespace, fn: 'g', paused: true })],
  ['queueDefaults', queueDefaults({ namespace, fn: 'g', defaults, clear: [] })],
  ['declareDefaults', declareDefaults({ namespace, fn: 'g', defaults })],
  ['moveJobs', move(1)],
  ['sharedLimitSet', shared({ runningMax: 1 })],
  ['leaseRequest', leaseRequest(POLL)],
  ['sessionFunctions', sessionFunctions({ session: 1, epoch: 1, functions: [asFunction('g')] })],
])('%s creates no function above the limit', (_, command) => {
  const f = withSettings({ functionsMax: 1 });
  f.open(0);
  f.submit();
  expect(run(f, command)).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'functionsMax' });
  expect(restored(f).core.queues(null)).toMatchObject([{ function: 'f', workers: 1 }]);
});

it.each([{ requestId: '' }, { max: 0 }, { durationMs: 0 }])(
  'a long poll with %j opens no session',
  (change) => {
    const f = withSettings();
    expect([run(f, leaseRequest({ ...POLL, ...change })).refusal, f.core.counts().sessions]).toEqual([
      'INVALID_FIELD',
      0,
    ]);
  },
);

describe('a move', () => {
  it('stops at the limit of jobs per function', () => {
    const f = withSettings({ jobsPerFunctionMax: 2 });
    for (const fn of 'ffg') f.submit({ function: fn });
    expect(run(f, move(1, 2))).toMatchObject({ value: 1, seq: 2 });
    expect(run(f, move(2))).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'jobsPerFunctionMax' });
  });

  it('leaves a job that could never start under the shared limit of the new function', () => {
    const f = withSettings();
    run(f, shared({ costMax: 10, perMs: 1_000 }));
    submitMany(f, 300, (i) => ({ metadata: [[COST_KEY, i === 1 ? '11' : '10']] }));
    expect(run(f, move(1, 2, 300)).value).toBe(2);
    const other = restored(f);
    expect([1, 2, 300].map((seq) => other.core.job(seq)!.function)).toEqual(['g', 'f', 'g']);
  });
});

it('a full table of tombstones refuses each command that needs one', () => {
  const f = withSettings({ dedupeEntriesMax: 1 });
  f.create('@daily');
  f.submit({ uniqueKey: 'u' });
  cancelJob(f, f.submit({ retentionMs: 0 }));
  const full = { refusal: 'LIMIT_REACHED', limit: 'dedupeEntriesMax' };
  expect([f.act({ kind: 'pause' }), f.trySchedule()]).toMatchObject([full, full]);
  expect([f.view.paused, f.core.counts().schedules]).toEqual([false, 1]);
});

it('an all-or-nothing list is refused if its joining items need more tombstones than fit', () => {
  const f = new CoreFixture({ dedupeEntriesMax: 1 });
  f.submit({ uniqueKey: 'u' });
  const specs = ['', 'u', 'u'].map((uniqueKey) => f.spec({ uniqueKey }));
  expect(f.do((b) => b.submitAll(namespace, specs)).submissions.get(2)).toMatchObject({
    refusal: 'LIMIT_REACHED',
    limit: 'dedupeEntriesMax',
  });
  expect(f.core.counts()).toMatchObject({ jobs: 1, dedupeEntries: 0 });
});

describe('the job of a schedule', () => {
  function declare(f: TimingFixture, spec: JobSpec) {
    const schedules = [
      { name: 'a', fn: 'f', timing: timingOf('@daily'), paused: false, job: { namespace, spec } },
    ];
    const request = { namespace, set: 's', requestId: f.id(), dryRun: false, permitted: null, schedules };
    return f.do((b) => b.scheduleApply(request)).results.get(0)!;
  }

  it.each([
    ['a blob', { payloadBlob: blob(1, 5) }, { refusal: 'INVALID_FIELD' }],
    [
      'a payload above the limit',
      { payload: Buffer.alloc(101) },
      { refusal: 'LIMIT_REACHED', limit: 'payloadBytesMax' },
    ],
  ])('cannot get %s', (_, change, refusal) => {
    const f = withSettings({ payloadBytesMax: 100 });
    f.create('@daily');
    const before = f.view;
    expect([f.update({ job: f.spec(change) }), declare(f, f.spec(change))]).toMatchObject([refusal, refusal]);
    expect([f.view, f.core.counts().schedules]).toEqual([before, 1]);
  });

  it('cannot be declared with the id of another schedule', () => {
    const f = withSettings();
    f.create('@daily');
    expect([declare(f, f.spec({ id: f.view.id })).refusal, f.core.counts().schedules]).toEqual([
      'ID_REUSED',
      1,
    ]);
  });
});

it('a group has members of at most 256 functions', () => {
  const f = withSettings();
  createGroup(f, 'g');
  const { submissions } = submitMany(f, 258, (i) => related({ groupId: 'g' }, { function: `f${i % 257}` }));
  expect([...submissions].filter(([, { refusal }]) => refusal !== null)).toMatchObject([
    [256, { refusal: 'INVALID_FIELD', limit: 'functions' }],
  ]);
});
