import { describe, expect, it } from 'vitest';
import { CoreFixture, complete, withOldLevels } from './fixture.js';

/** Limits of a single queue, and commands that create and drop functions. */

function limit(fixture: CoreFixture, fn: string, jobsMax: readonly [number, number, number]) {
  return fixture.do((b) => b.queueLimits('default', fn, jobsMax)).results.get(0)!;
}

function drop(fixture: CoreFixture, fn: string) {
  return fixture.do((b) => b.queueDrop('default', fn)).results.get(0)!;
}

describe('the limit of a queue', () => {
  it('depends on the priority of the submission, but counts the live jobs of all priorities', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    limit(fixture, 'f', [4, 3, 1]);
    expect(fixture.core.queue('default', 'f')!.jobsMax).toEqual([4, 3, 1]);
    const running = fixture.submit({ priority: 1 });
    expect(fixture.state(running)).toBe('running');
    const refused = { refusal: 'LIMIT_REACHED', limit: 'queueJobsMax', seq: 0 };
    expect(fixture.trySubmit({ priority: 2 })).toMatchObject(refused);
    fixture.submit({ priority: 1, delayMs: 1_000 });
    fixture.submit({ priority: 0 });
    expect(fixture.trySubmit({ priority: 1 })).toMatchObject(refused);
    expect(fixture.trySubmit({ priority: 0 }).refusal).toBeNull();
    expect(fixture.trySubmit({ priority: 0 })).toMatchObject(refused);
    expect(fixture.trySubmit({ function: 'g' }).refusal).toBeNull();
    expect(fixture.trySubmit({}, 'other').refusal).toBeNull();
    // The outcome ends one of the four live jobs, so another one fits. It also grants credit, so the next job is assigned.
    fixture.outcome(session, complete(running, fixture.token(running)), 2);
    expect(fixture.trySubmit({ priority: 0 }).refusal).toBeNull();
    expect(fixture.core.queue('default', 'f')).toMatchObject({
      scheduled: 1,
      running: 1,
      waiting: [2, 0, 0],
    });
  });

  it('is reported with its value in the refusal, and does not apply to coalesced submissions', () => {
    const fixture = new CoreFixture();
    const held = fixture.submit({ uniqueKey: 'u' });
    limit(fixture, 'f', [1, 1, 1]);
    const effects = fixture.do((b) => {
      b.submit('default', fixture.spec({ uniqueKey: 'u' }));
      b.submit('default', fixture.spec());
    });
    expect(effects.of('submitted')).toEqual([
      `submitted 0 coalesced ${held} null  0`,
      'submitted 1 created 0 LIMIT_REACHED queueJobsMax 1',
    ]);
    limit(fixture, 'f', [0, 0, 0]);
    expect(fixture.trySubmit().refusal).toBeNull();
  });

  it('applies to all jobs of one command together, and to a job that is retried', () => {
    const fixture = new CoreFixture();
    limit(fixture, 'f', [0, 2, 0]);
    const three = fixture.do((b) => b.submitAll('default', [fixture.spec(), fixture.spec(), fixture.spec()]));
    expect([0, 1, 2].map((at) => three.submissions.get(at)!.refusal)).toEqual([null, null, 'LIMIT_REACHED']);
    expect(fixture.core.counts().jobs).toBe(0);
    const id = fixture.id();
    fixture.submit({ id });
    fixture.do((b) => b.cancel('default', id, '', 0));
    fixture.do((b) => b.submitAll('default', [fixture.spec(), fixture.spec()]));
    expect(fixture.do((b) => b.retry('default', id)).results.get(0)).toMatchObject({
      refusal: 'LIMIT_REACHED',
      limit: 'queueJobsMax',
      limitValue: 2,
    });
  });

  it('keeps existing jobs, creates the function if a limit is set, and is part of snapshots', () => {
    const fixture = new CoreFixture({ functionsMax: 2 });
    for (let i = 0; i < 3; i++) fixture.submit();
    expect(limit(fixture, 'f', [1, 1, 1])).toMatchObject({ refusal: null, value: 3 });
    expect(limit(fixture, 'g', [0, 0, 0]).refusal).toBeNull();
    expect(fixture.core.queue('default', 'g')).toBeNull();
    expect(limit(fixture, 'g', [0, 0, 7]).refusal).toBeNull();
    expect(limit(fixture, 'h', [1, 0, 0])).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'functionsMax' });
    const replica = fixture.replica();
    expect(replica.core.queues(null)).toEqual(fixture.core.queues(null));
    expect(replica.trySubmit()).toMatchObject({ limit: 'queueJobsMax' });
  });
});

describe('a function', () => {
  it('can be created before its first use, repeatedly, up to the limit', () => {
    const fixture = new CoreFixture({ functionsMax: 1 });
    const create = (fn: string) => fixture.do((b) => b.queueCreate('default', fn)).results.get(0)!.refusal;
    expect([create('f'), create('f'), create('g')]).toEqual([null, null, 'LIMIT_REACHED']);
    expect(fixture.core.queue('default', 'f')).toMatchObject({ workers: 0, paused: false });
  });

  it('is not dropped while it has live jobs, or sessions, whether attached or detached', () => {
    const fixture = new CoreFixture();
    expect(drop(fixture, 'f').refusal).toBe('NOT_FOUND');
    const seq = fixture.submit({ delayMs: 100 });
    expect(drop(fixture, 'f').refusal).toBe('WRONG_STATE');
    fixture.advance(100);
    const session = fixture.open(1);
    fixture.outcome(session, complete(seq, fixture.token(seq)));
    expect(drop(fixture, 'f').refusal).toBe('WRONG_STATE');
    fixture.do((b) => b.sessionDetach(session, 1));
    expect(drop(fixture, 'f').refusal).toBe('WRONG_STATE');
    fixture.do((b) => b.sessionClose(session, 1));
    expect(drop(fixture, 'f')).toMatchObject({ refusal: null, value: 1 });
    expect(fixture.core.queues(null)).toEqual([]);
  });

  it('is removed with other unused functions, the oldest first, which makes room for new ones', () => {
    const fixture = new CoreFixture({ functionsMax: 8, retentionMs: 0 });
    const cancelled = fixture.id();
    fixture.submit({ function: 'done', id: cancelled });
    fixture.do((b) => b.cancel('default', cancelled, '', 0));
    fixture.submit({ function: 'waits', delayMs: 1_000 });
    limit(fixture, 'limited', [1, 0, 0]);
    fixture.do((b) => b.pause('default', 'paused', true));
    const session = fixture.open(1, ['offered']);
    for (const fn of ['one', 'two', 'three']) fixture.do((b) => b.queueCreate('default', fn));
    expect(fixture.trySubmit({ function: 'new' })).toMatchObject({ limit: 'functionsMax' });
    expect([fixture.core.unusedFunctions(2), fixture.core.unusedFunctions(100)]).toEqual([2, 4]);
    const names = () => fixture.core.queues(null).map((queue) => queue.function);
    fixture.do((b) => b.dropUnused(3));
    expect(names()).toEqual(['limited', 'offered', 'paused', 'three', 'waits']);
    expect(fixture.trySubmit({ function: 'new' }).refusal).toBeNull();
    fixture.do((b) => b.sessionClose(session, 1));
    fixture.do((b) => b.dropUnused(100));
    expect(names()).toEqual(['limited', 'new', 'paused', 'waits']);
    expect(fixture.replica().core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('hides its ended jobs at once when it is dropped, and counts against functionsMax until a sweep has removed them', () => {
    const fixture = new CoreFixture({ sweepSteps: 10, functionsMax: 2, retentionMs: 1_000_000 });
    const ids = Array.from({ length: 150 }, () => fixture.id());
    for (const id of ids) fixture.submit({ id });
    fixture.submit({ function: 'keep' });
    for (const id of ids) fixture.do((b) => b.cancel('default', id, '', 0));
    expect(drop(fixture, 'f')).toMatchObject({ refusal: null, value: 150 });
    expect(fixture.core.findJob('default', ids[0]!)).toBeNull();
    expect(fixture.do((b) => b.retry('default', ids[149]!)).results.get(0)!.refusal).toBe('NOT_FOUND');
    expect(fixture.core.queue('default', 'f')).toBeNull();
    // A submission with the id of a hidden job still counts as a repetition.
    expect(fixture.trySubmit({ id: ids[149]! })).toMatchObject({ disposition: 'same-id' });
    expect(fixture.trySubmit()).toMatchObject({ limit: 'functionsMax' });
    expect(fixture.core.counts().functions).toBe(2);
    const replica = fixture.replica();
    for (const one of [fixture, replica]) {
      one.ticks();
      expect(one.core.counts()).toMatchObject({ functions: 1, jobs: 1 });
      const again = one.submit();
      expect(one.core.queue('default', 'f')!.totals.submitted).toBe(1);
      expect(one.core.job(again)!.function).toBe('f');
      expect(one.core.counts().functions).toBe(2);
    }
    expect(replica.core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('that is created after others were dropped leads to the same state on a restored replica', () => {
    const fixture = new CoreFixture();
    const create = (one: CoreFixture, fn: string) => one.do((b) => b.queueCreate('default', fn));
    const names = Array.from({ length: 130 }, (_, i) => `f${i}`);
    for (const name of names) create(fixture, name);
    for (const at of [0, 3, 70, 128, 129]) drop(fixture, names[at]!);
    for (let i = 64; i < 128; i++) if (i !== 70) drop(fixture, names[i]!);
    const replica = fixture.replica();
    expect(replica.core.stateHash()).toBe(fixture.core.stateHash());
    for (let i = 0; i < 75; i++) for (const one of [fixture, replica]) create(one, `new${i}`);
    expect(replica.core.pageHashes()).toEqual(fixture.core.pageHashes());
    expect(fixture.core.counts().functions).toBe(62 + 75);
    expect(fixture.replica().core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('can be dropped during a purge', () => {
    const fixture = new CoreFixture({ sweepSteps: 1 });
    const ids = [fixture.id(), fixture.id(), fixture.id()];
    for (const id of ids) fixture.submit({ id });
    fixture.submit({ function: 'g' });
    fixture.do((b) => b.purge('default', 'g', ['queued']));
    for (const id of ids) fixture.do((b) => b.cancel('default', id, '', 0));
    fixture.do((b) => b.purge('default', 'f', ['cancelled']));
    expect(drop(fixture, 'f').refusal).toBeNull();
    fixture.ticks();
    expect(fixture.core.counts()).toMatchObject({ jobs: 0, functions: 1 });
  });
});

describe('the first two entries of a purge', () => {
  const left = (f: CoreFixture) => f.core.queue('default', 'f')!.waiting[1];
  function purged(level: number, jobs: number): CoreFixture {
    const f = new CoreFixture({ sweepSteps: 32 });
    f.do((b) => b.level(level));
    const id = f.id();
    f.submit({ id, function: 'g' });
    f.do((b) => b.cancel('default', id, '', 0));
    for (let i = 0; i < jobs; i++) f.submit();
    f.do((b) => b.purge('default', 'f', ['queued']));
    return f;
  }

  it.each([
    { level: 6, jobs: 129, removed: 64 },
    { level: 7, jobs: 128, removed: 64 },
    { level: 7, jobs: 129, removed: 4 },
  ])('remove $removed of $jobs jobs at level $level', ({ level, jobs, removed }) => {
    withOldLevels();
    const f = purged(level, jobs).replica();
    f.do((b) => b.queueCreate('default', 'g'));
    expect(jobs - left(f)).toBe(removed);
    f.ticks();
    expect(left(f)).toBe(0);
  });

  it('are followed by full ones if another sweep waits', () => {
    const f = purged(7, 129);
    drop(f, 'g');
    f.do((b) => b.queueCreate('default', 'h'));
    expect(129 - left(f)).toBe(4 + 32);
  });
});
