/** Goal: `scheduleApply` makes a set equal to its declaration, touches nothing else, and neither loses nor repeats a time. */
import { expect, it } from 'vitest';
import type { CommandResult, JobSpec, ScheduleView } from '../../../../src/cluster/state/index.js';
import { BACKFILLS_MAX, PROBLEM } from '../../../../src/cluster/state/schedules/types.js';
import { FALLBACK } from '../../../../src/cluster/state/types.js';
import type { Timing } from '../../../../src/shared/base/time/cron-timing.js';
import { timingOf } from '../../../support/timings.js';
import { HOUR, MIDNIGHT, MINUTE, SECOND, TimingFixture } from './timing-fixture.js';

interface Wanted {
  readonly cron?: string;
  readonly timing?: Partial<Timing>;
  readonly job?: Partial<JobSpec>;
  readonly paused?: boolean;
}
type Request = Parameters<TimingFixture['builder']['scheduleApply']>[0];

class SetFixture extends TimingFixture {
  requestOf(wanted: Record<string, Wanted>, more: Partial<Request> = {}): Request {
    const { namespace = 'default' } = more;
    const schedules = Object.entries(wanted).map(
      ([name, { cron = '@hourly', timing, job, paused = false }]) => {
        const spec = this.spec(job);
        return { name, fn: spec.function, timing: timingOf(cron, timing), paused, job: { namespace, spec } };
      },
    );
    return {
      namespace,
      set: 'shop',
      requestId: this.id(),
      dryRun: false,
      permitted: null,
      schedules,
      ...more,
    };
  }

  declare(wanted: Record<string, Wanted>, more: Partial<Request> = {}): CommandResult {
    return this.do((b) => b.scheduleApply(this.requestOf(wanted, more))).results.get(0)!;
  }

  all(): readonly ScheduleView[] {
    return this.core.listSchedules({ namespace: null, pageSize: 9_999, after: 0, budget: 9_999 }).schedules;
  }

  /** Selects the schedule for `view`, `act` and `update`. */
  named(name: string): ScheduleView {
    this.seq = this.all().find((one) => one.name === name)!.seq;
    return this.view;
  }
}

it('creates, changes and removes by name, and leaves other schedules, sets and namespaces alone', () => {
  const f = new SetFixture();
  f.create('@daily');
  f.declare({ a: {} }, { set: 'other' });
  f.declare({ a: {} }, { namespace: 'bank' });
  const others = f.all();
  const first = f.declare({ a: {}, b: {}, c: {} }).setReport!;
  const next = { a: {}, b: { cron: '@daily' }, d: {} };
  const report = { created: ['d'], changed: ['b'], removed: ['c'], unchanged: ['a'] };
  const before = f.all();
  expect(f.declare(next, { dryRun: true }).setReport).toEqual({ ...report, ids: first.ids.slice(0, 2) });
  expect(f.all()).toEqual(before);
  expect(f.declare(next).setReport).toEqual({
    ...report,
    ids: [...first.ids.slice(0, 2), ['d', f.named('d').id]],
  });
  expect(f.declare({}).setReport!.removed).toEqual(['a', 'b', 'd']);
  expect(f.all()).toEqual(others);
});

it('the same declaration changes nothing, whatever the defaults of the cluster are, and keeps a pause', () => {
  const f = new SetFixture();
  const retry = {
    maxAttempts: 3,
    initialBackoffMs: 5,
    maxBackoffMs: 9,
    multiplierPermille: 2_000,
    jitterPermille: 0,
  };
  const set = (maxBackoffMs: number, cron: string): Record<string, Wanted> => ({
    poll: {
      cron: '@every 90s',
      job: { retry: { ...retry, maxBackoffMs, fallbacks: FALLBACK.maxBackoffMs } },
    },
    report: { cron, job: { payload: Buffer.alloc(0) } },
  });
  f.declare(set(9, '*/5 * * * MON'));
  f.named('report');
  f.act({ kind: 'pause' });
  f.advance(50 * SECOND);
  const before = f.all();
  expect(f.declare(set(77, '*/5 * * * mon')).setReport!.unchanged).toEqual(['poll', 'report']);
  expect(f.all()).toEqual(before);
});

it.each<Wanted>([
  { cron: '@daily' },
  { timing: { overlap: 'skip' } },
  { timing: { jitterMs: 5 } },
  { paused: true },
  { job: { function: 'g' } },
  { job: { payload: Buffer.from('other') } },
  { job: { contentType: 'text/csv' } },
  { job: { metadata: [['k', 'v']] } },
  { job: { priority: 0 } },
  { job: { key: 'k' } },
  { job: { uniqueKey: 'u' } },
  { job: { runTimeoutMs: 5 } },
  { job: { retentionMs: 5 } },
  {
    job: {
      retry: {
        maxAttempts: 3,
        initialBackoffMs: 5,
        maxBackoffMs: 9,
        multiplierPermille: 1_000,
        jitterPermille: 0,
      },
    },
  },
])('applies the change %j and its reversal, and keeps id and counters', (change) => {
  const f = new SetFixture();
  f.declare({ a: {} });
  f.advance(HOUR);
  const before = f.named('a');
  expect(f.declare({ a: change }).setReport!.changed).toEqual(['a']);
  expect(f.view).toMatchObject({ id: before.id, fired: 1, version: 2, paused: change.paused ?? false });
  expect(f.declare({ a: change }).setReport!.unchanged).toEqual(['a']);
  f.declare({ a: {} });
  expect(f.view).toEqual({ ...before, version: 3, revision: f.view.revision });
});

it('a change keeps the phase of an interval and the pause of an operator', () => {
  const f = new SetFixture();
  f.declare({ a: { cron: '@every 90s' } });
  f.advance(50 * SECOND);
  f.declare({ a: { cron: '@every 90s', timing: { catchUpMax: 5 }, job: { function: 'g' } } });
  expect(f.named('a').nextWall).toBe(MIDNIGHT + 90 * SECOND);
  f.advance(40 * SECOND);
  expect(f.jobs().map((job) => job.function)).toEqual(['g']);
  f.act({ kind: 'pause' });
  f.declare({ a: {} });
  expect(f.view.paused).toBe(true);
});

it('reverts an update by hand, and creates a deleted schedule again', () => {
  const f = new SetFixture();
  f.declare({ a: {}, b: {} });
  f.do((b) => b.scheduleDelete('default', f.named('b').id));
  f.named('a');
  f.update({ timing: timingOf('@daily') });
  expect(f.declare({ a: {}, b: {} }).setReport).toMatchObject({ created: ['b'], changed: ['a'] });
  expect(f.view.nextWall).toBe(MIDNIGHT + HOUR);
});

it('a time that waits for its jitter gets one job with its regular id after a change of the times', () => {
  const f = new SetFixture();
  const timing = { jitterMs: 30 * MINUTE };
  f.declare({ a: { timing } });
  const { id, jitterDelayMs } = f.named('a');
  expect(jitterDelayMs).toBeGreaterThan(SECOND);
  f.advance(HOUR + 1);
  f.declare({ a: { cron: '0,40 * * * *' } });
  f.declare({ a: { cron: '0,45 * * * *' } });
  f.ticks();
  expect(f.jobs()).toEqual([]);
  f.pass(60, MINUTE);
  expect(f.nominal(MINUTE)).toEqual([60, 105, 120]);
  expect(f.jobs().map((job) => job.id.slice(10))).toEqual(Array(3).fill(id.slice(10)));
  expect(f.view).toMatchObject({ fired: 3, missed: 0, backfillPending: 0 });
});

it('a change during a catch-up keeps the times that the old policy would run', () => {
  const f = new SetFixture({ sweepSteps: 16 });
  f.declare({ first: { cron: '* * * * *' }, a: { cron: '* * * * *', timing: { catchUpMax: 3 } } });
  f.wall += 10 * MINUTE + 30 * SECOND;
  f.declare({ a: { cron: '@daily' } });
  expect(f.named('a').fired).toBe(0);
  f.ticks();
  expect(f.nominal(MINUTE).slice(1)).toEqual([8, 9, 10]);
  expect(f.view).toMatchObject({ fired: 3, missed: 7 });
});

it('a refusal changes nothing, and only growth counts against the limit', () => {
  const f = new SetFixture({ schedulesMax: 2, payloadBytesMax: 10 });
  f.declare({ a: {}, b: {} });
  const before = f.all();
  const refused = (b: Wanted): CommandResult => f.declare({ c: {}, b });
  expect(refused({ timing: { timeZone: 'No/Where' } })).toMatchObject({
    value: PROBLEM.unknownZone,
    epoch: 1,
  });
  expect(refused({ job: { payload: Buffer.alloc(11) } }).limit).toBe('payloadBytesMax');
  expect(f.declare({ a: { cron: '@daily' }, b: {}, c: {} }).limit).toBe('schedulesMax');
  expect(f.declare({ a: { job: { uniqueKey: 'u' } }, b: { job: { uniqueKey: 'u' } } }).refusal).toBe(
    'INVALID_FIELD',
  );
  expect(f.declare({ a: { job: { function: 'g' } } }, { permitted: [] }).value).toBe(
    PROBLEM.uncheckedFunction,
  );
  expect(f.all()).toEqual(before);
  expect(f.declare({ c: {}, ended: { timing: { endWall: 5 } } }).setReport!.created).toEqual(['c', 'ended']);
});

it('a delayed copy of a request does not undo a later request', () => {
  const f = new SetFixture();
  const requestId = f.id();
  f.declare({ a: {} }, { requestId });
  f.declare({ b: {} });
  const before = f.all();
  expect(f.declare({ a: {} }, { requestId }).refusal).toBeNull();
  expect(f.declare({ c: {} }, { requestId }).refusal).toBe('ID_REUSED');
  expect(f.all()).toEqual(before);
});

it('a repeated request reports the changes of its first copy, until 64 others have changed a set', () => {
  const f = new SetFixture();
  f.declare({ a: {}, b: {}, c: {} });
  const [wanted, requestId] = [{ a: {}, b: { paused: true }, d: {} }, f.id()];
  const first = f.declare(wanted, { requestId }).setReport!;
  expect(first).toMatchObject({ created: ['d'], changed: ['b'], removed: ['c'], unchanged: ['a'] });
  for (let i = 0; i < 100; i++) f.declare(wanted);
  for (let i = 0; i < 63; i++) f.declare({ [`s${i}`]: {} }, { set: 'other' });
  expect(f.declare(wanted, { requestId }).setReport).toEqual(first);
  f.declare({}, { set: 'other' });
  expect(f.declare(wanted, { requestId }).setReport!.unchanged).toEqual(['a', 'b', 'd']);
});

it('takes over a schedule by its unique key, unless another set has it, and can swap unique keys', () => {
  const f = new SetFixture();
  const [u, v] = [{ job: { uniqueKey: 'u' } }, { job: { uniqueKey: 'v' } }];
  f.create('@every 90s', {}, u.job);
  const { id, nextWall } = f.view;
  f.advance(SECOND);
  expect(f.declare({ a: { ...u, cron: '@every 90s' }, b: v }).setReport!.changed).toEqual(['a']);
  expect(f.view).toMatchObject({ id, nextWall, set: 'shop', name: 'a' });
  expect(f.declare({ a: v, b: u }).setReport!.changed).toEqual(['a', 'b']);
  for (const [wanted, holder] of [
    [v, 'a'],
    [u, 'b'],
  ] as const) {
    const refusal = { value: PROBLEM.uniqueKeyTaken, seq: f.named(holder).seq };
    expect(f.declare({ x: wanted }, { set: 'other' })).toMatchObject(refusal);
  }
});

it('a replica from a snapshot applies a set in the same way', () => {
  const f = new SetFixture();
  f.create('@daily', {}, { uniqueKey: 'u' });
  f.declare({ a: { paused: true }, b: {}, c: { job: { uniqueKey: 'u' } } });
  const request = f.requestOf({ a: { paused: true } });
  const replica = f.replica();
  const [here, there] = [f, replica].map((one) => one.do((b) => b.scheduleApply(request)).results.get(0));
  expect(here!.setReport).toMatchObject({ unchanged: ['a'], removed: ['c', 'b'] });
  expect(there).toEqual(here);
  expect(replica.core.stateHash()).toEqual(f.core.stateHash());
});

it('a change counts a time that waits for its jitter as missed if the schedule has no room for another backfill', () => {
  const f = new SetFixture();
  f.declare({ a: { timing: { jitterMs: 30 * MINUTE, overlap: 'skip' } } });
  f.named('a');
  // This job makes the backfills wait.
  f.act({ kind: 'trigger' });
  f.advance(HOUR + 1);
  for (let i = 1; i <= BACKFILLS_MAX; i++)
    f.act({ kind: 'backfill', startWall: MIDNIGHT - i * HOUR - 1, endWall: MIDNIGHT - i * HOUR + 1 });
  f.declare({ a: { cron: '@daily', timing: { overlap: 'skip' } } });
  expect(f.view).toMatchObject({ missed: 1, backfillPending: BACKFILLS_MAX });
});
