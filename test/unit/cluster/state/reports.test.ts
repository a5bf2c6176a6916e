import { describe, expect, it } from 'vitest';
import { appendLog, saveCheckpoint } from '../../../../src/cluster/state/commands/reports.js';
import { LOG_BYTES_MAX } from '../../../../src/cluster/state/index.js';
import { atRepairLevel, failure, restored, run, textOf } from './failure-fixture.js';
import { type CoreFixture, MapSpill, release } from './fixture.js';
import { assigned, heldBy, idOf, settle, submitMany, take } from './flow-fixture.js';

const log = (f: CoreFixture, seq: number, text: string, offset: number | null = null) =>
  run(f, appendLog({ token: f.token(seq), offset, text: Buffer.from(text) }));
const save = (f: CoreFixture, token: number, value: string, number = 0) =>
  run(f, saveCheckpoint({ token, number, contentType: 'text/x', value: Buffer.from(value) }));
const checkpoint = (f: CoreFixture, seq: number) => textOf(f.core.assignedJob(seq)!.checkpoint?.value);
const retry = (f: CoreFixture, seq: number) => f.do((b) => b.retry('default', idOf(f, seq)));

describe('the history', () => {
  it('keeps stacks and logs through retries by hand, within attemptsKept', () => {
    const f = atRepairLevel({ attemptsKept: 3 });
    f.submit();
    take(f, 9);
    for (const round of ['a', 'b', 'c', 'd']) {
      if (round !== 'a') retry(f, 1);
      log(f, 1, `log ${round}`);
      settle(f, 1, failure(round, `stack ${round}`));
    }
    const job = restored(f).core.job(1)!;
    const shown = [job.earlierAttempts!, job.attempts].map((attempts) =>
      attempts.map((one) => `${one.number} ${textOf(one.error!.stack)} ${textOf(one.log)}`),
    );
    expect(shown).toEqual([['1 stack b log b', '1 stack c log c'], ['1 stack d log d']]);
    expect([textOf(job.error!.stack), textOf(job.log)]).toEqual(['stack d', 'log d']);
  });

  it('does not give the stack of an attempt to a later cancellation', () => {
    const f = atRepairLevel();
    f.submit();
    take(f, 1);
    settle(f, 1, failure('down', 'stack', true));
    f.do((b) => b.cancel('default', idOf(f, 1), 'enough', 0));
    expect(f.core.job(1)!.error).toMatchObject({ code: 'CANCELLED' });
    expect(f.core.job(1)!.error!.stack).toBeUndefined();
  });

  it('rule: shared attachments - stores and counts a stack once for each page, also through the disk', () => {
    const f = atRepairLevel({}, {}, { store: new MapSpill(), memoryBytes: 1 });
    const stack = 'x'.repeat(10_000);
    submitMany(f, 600, () => ({ payload: Buffer.alloc(0) }));
    for (const seq of take(f, 600)) settle(f, seq, failure('down', stack));
    const hash = f.core.stateHash();
    while (f.core.spillPages());
    expect(f.core.counts()).toMatchObject({ spilledJobs: 511, endedBytes: 3 * stack.length });
    expect(textOf(f.core.job(300)!.error!.stack)).toBe(stack);
    expect(restored(f).core.stateHash()).toBe(hash);
    expect(restored(f).core.counts().endedBytes).toBe(3 * stack.length);
    f.do((b) => b.delete('default', idOf(f, 1)));
    expect(textOf(restored(f).core.job(2)!.error!.stack)).toBe(stack);
    f.do((b) => b.purge('default', 'f', ['failed']));
    f.ticks();
    expect(f.core.counts()).toMatchObject({ jobs: 0, endedBytes: 0 });
  });

  it('is not changed in a snapshot by later attempts', () => {
    const f = atRepairLevel();
    f.submit();
    take(f, 1);
    log(f, 1, 'before');
    const cursor = f.core.beginSnapshot();
    const hash = f.core.stateHash();
    log(f, 1, ' and after');
    settle(f, 1, failure('down', 'stack'));
    const { core } = atRepairLevel();
    const restorer = core.beginRestore();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false))
      restorer.page(page.key, page.bytes!);
    restorer.finish();
    expect([core.stateHash(), textOf(core.job(1)!.log)]).toEqual([hash, 'before']);
  });
});

describe('the log', () => {
  it('stores repeated text once, marks missing text, and survives a timeout', () => {
    const f = atRepairLevel();
    f.submit({ runTimeoutMs: 100 });
    take(f, 1);
    log(f, 1, 'a\n', 0);
    log(f, 1, 'a\nb\n', 0);
    log(f, 1, 'b\n', 2);
    log(f, 1, 'e\n', 8);
    f.advance(100);
    const [attempt] = f.core.job(1)!.attempts;
    expect([attempt!.error!.code, textOf(attempt!.log)]).toEqual([
      'TIMEOUT',
      'a\nb\n[lines are missing here]\ne\n',
    ]);
  });

  it('keeps whole newest lines within its limit, for all ended attempts together', () => {
    const f = atRepairLevel({ initialBackoffMs: 1 });
    f.submit();
    take(f, 3);
    for (let attempt = 1; attempt <= 2; attempt++) {
      for (let i = 0; i < 100; i++) log(f, 1, `${attempt}.${i} ${'ü'.repeat(500)}\n`);
      settle(f, 1, failure('down', undefined, true));
      f.advance(10);
    }
    const [first, second] = restored(f).core.job(1)!.attempts;
    expect(textOf(first!.log)).toBe('[earlier lines were cut]\n');
    expect(textOf(second!.log)).toMatch(/^\[earlier lines were cut\]\n(2\.\d+ ü{500}\n){64}2\.99 ü+\n$/);
    expect(second!.log!.length).toBeLessThanOrEqual(LOG_BYTES_MAX);
  });

  it('continues after a release, stays with a success, and counts as retained bytes', () => {
    const f = atRepairLevel();
    f.submit({ payload: Buffer.alloc(0) });
    take(f, 2);
    log(f, 1, 'one ', 0);
    settle(f, 1, release);
    log(f, 1, 'two', 0);
    settle(f, 1);
    expect(textOf(f.core.job(1)!.attempts[0]!.log)).toBe('one two');
    expect(f.core.counts().endedBytes).toBe('one two'.length + 4 + 'done'.length);
  });
});

describe('a checkpoint', () => {
  it('rule: checkpoint order - is replaced neither by a stale lease nor by a late call', () => {
    const f = atRepairLevel();
    f.submit();
    take(f, 2);
    const stale = f.token(1);
    save(f, stale, 'second', 2);
    expect(save(f, stale, 'first', 1).refusal).toBeNull();
    settle(f, 1, release);
    expect(save(f, stale, 'stale', 3).refusal).toBe('LEASE_LOST');
    expect(checkpoint(restored(f), 1)).toBe('second');
    save(f, f.token(1), 'of the next lease', 1);
    expect(f.core.assignedJob(1)!.checkpoint!.contentType).toBe('text/x');
    expect(checkpoint(f, 1)).toBe('of the next lease');
  });

  it('survives a retry by hand, counts for the size of an assignment, and ends with the success', () => {
    const f = atRepairLevel();
    f.submit();
    take(f, 2);
    const bytes = f.core.assignmentBytes(1);
    save(f, f.token(1), 'x'.repeat(1_000));
    settle(f, 1, failure('down'));
    retry(f, 1);
    expect(checkpoint(f, 1)).toHaveLength(1_000);
    expect(f.core.assignmentBytes(1)).toBeGreaterThan(bytes + 1_000);
    settle(f, 1);
    expect(checkpoint(f, 1)).toBeUndefined();
    expect(f.core.counts().endedBytes).toBeLessThan(100);
  });
});

describe('a snooze', () => {
  const snooze = (seq: number, token: number) => ({ kind: 'snooze', seq, token, delayMs: 500 }) as const;

  it('rule: snooze - uses no attempt, outlasts the start deadline, and holds an ordered key', () => {
    const f = atRepairLevel({ maxAttempts: 1 }, { ordered: true });
    f.submit({ key: 'a', startDeadlineWall: f.wall + 100 });
    f.submit({ key: 'a' });
    take(f, 9);
    for (const snoozes of [1, 2]) {
      expect(settle(f, 1, snooze)).toEqual([]);
      expect(restored(f).core.job(1)).toMatchObject({
        state: 'scheduled',
        attempt: 0,
        attempts: [],
        snoozes,
      });
      expect(assigned(f.advance(499))).toEqual([]);
      expect(assigned(f.advance(1))).toEqual([1]);
    }
    expect(f.core.job(1)!.attempt).toBe(1);
    expect(heldBy(f, 2)).toBe('key-order');
  });

  it('ends a job whose cancellation was requested', () => {
    const f = atRepairLevel();
    f.submit();
    take(f, 1);
    f.do((b) => b.cancel('default', idOf(f, 1), '', 1_000));
    settle(f, 1, snooze);
    expect(f.state(1)).toBe('cancelled');
  });
});
