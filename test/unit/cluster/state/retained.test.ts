import { describe, expect, it } from 'vitest';
import type { Settings } from '../../../../src/cluster/state/index.js';
import { blob, CoreFixture, complete, fail, withOldLevels } from './fixture.js';

const DAY = 86_400_000;
const MINUTE = 60_000;

/** A core at feature level 2. `bytes`: the setting `retainedBytesMax`; 0: its default. */
const cluster = (settings: Partial<Settings>, bytes = 0): CoreFixture => {
  const fixture = new CoreFixture({ retentionMs: DAY, maxAttempts: 1, ...settings });
  fixture.do((b) => b.level(2));
  if (bytes !== 0) fixture.do((b) => b.settings({ retainedBytesMax: bytes }));
  return fixture;
};

/** Runs jobs of a function one after the other and returns their seqs. The jobs fail if `result` is null. */
const run = (fixture: CoreFixture, name: string, count = 1, result: string | null = ''): number[] => {
  const session = fixture.open(1_000, [name]);
  const seqs = Array.from({ length: count }, () => {
    const seq = fixture.submit({ function: name });
    const token = fixture.token(seq);
    fixture.outcome(session, result === null ? fail(seq, token) : complete(seq, token, result));
    return seq;
  });
  fixture.do((b) => b.sessionClose(session, 1));
  return seqs;
};

const kept = (fixture: CoreFixture, seqs: readonly number[]): number =>
  seqs.filter((seq) => fixture.core.job(seq) !== null).length;

describe('ended jobs', () => {
  it('are evicted from the function with the most of them, so a busy function does not evict the results of others', () => {
    const fixture = cluster({ retainedJobsMax: 20 });
    const nightly = run(fixture, 'nightly', 2);
    const broken = run(fixture, 'busy', 3, null);
    const busy = run(fixture, 'busy', 100);
    expect([kept(fixture, nightly), kept(fixture, broken), kept(fixture, busy)]).toEqual([2, 3, 15]);
    expect(busy.slice(-15).every((seq) => fixture.core.job(seq) !== null)).toBe(true);
    // Jobs of further functions also evict those of the busy function, as long as it has the most.
    const others = Array.from({ length: 8 }, (_, i) => run(fixture, `other-${i}`)).flat();
    expect([kept(fixture, nightly), kept(fixture, others), kept(fixture, busy)]).toEqual([2, 8, 7]);
    expect(fixture.core.counts().jobs).toBe(20);
  });

  it('are evicted in the order of their end at level 1, as in release 0.1.0', () => {
    withOldLevels();
    const fixture = new CoreFixture({ retentionMs: DAY, retainedJobsMax: 20 });
    const nightly = run(fixture, 'nightly', 2);
    const busy = run(fixture, 'busy', 100);
    expect([kept(fixture, nightly), kept(fixture, busy)]).toEqual([0, 20]);
  });

  it('are evicted by size from the function with the most bytes, but not within a minute after their end', () => {
    const fixture = cluster({}, 10_000);
    const nightly = run(fixture, 'nightly', 1, 'n'.repeat(4_000));
    const large = run(fixture, 'large', 10, 'l'.repeat(1_000));
    fixture.ticks();
    expect([kept(fixture, nightly), kept(fixture, large)]).toEqual([1, 10]);
    expect(fixture.core.nextDue().expiryWall).toBe(fixture.wall + MINUTE);
    fixture.advance(MINUTE - 1);
    expect(kept(fixture, large)).toBe(10);
    fixture.advance(1);
    expect([kept(fixture, nightly), kept(fixture, large)]).toEqual([1, 5]);
    const { endedBytes } = fixture.core.counts();
    expect(endedBytes).toBeLessThanOrEqual(10_000);
    expect(endedBytes).toBeGreaterThan(9_000);
    // Payloads outside the log count too.
    const seq = fixture.submit({
      function: 'stored',
      payload: Buffer.alloc(0),
      payloadBlob: blob(1, 50_000),
    });
    const session = fixture.open(1, ['stored']);
    fixture.outcome(session, complete(seq, fixture.token(seq), ''));
    expect(fixture.core.counts().endedBytes).toBeGreaterThanOrEqual(endedBytes + 50_000);
    fixture.advance(MINUTE);
    expect([kept(fixture, [seq]), kept(fixture, nightly), kept(fixture, large)]).toEqual([0, 1, 5]);
  });

  it('have the same number, size and order of eviction on a restored replica', () => {
    const fixture = cluster({ retainedJobsMax: 30 }, 9_000);
    for (let i = 0; i < 12; i++) run(fixture, `f${i % 5}`, 1 + (i % 4), 'x'.repeat(100 * i));
    const copy = fixture.replica();
    expect(copy.core.counts()).toEqual(fixture.core.counts());
    for (const one of [fixture, copy]) {
      one.advance(MINUTE);
      for (let i = 0; i < 12; i++) run(one, `f${i % 7}`, 1 + (i % 3), 'x'.repeat(90 * i));
      one.advance(MINUTE);
    }
    expect(copy.core.counts()).toEqual(fixture.core.counts());
    expect(copy.core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('are found after a restore, whatever the id of their function is', () => {
    const fixture = cluster({ retainedJobsMax: 3 });
    for (let i = 0; i < 500; i++) fixture.do((b) => b.queueCreate('default', `f${i}`));
    run(fixture, 'f499', 3);
    const copy = fixture.replica();
    expect(kept(copy, run(copy, 'f1', 3))).toBe(1);
    expect(copy.core.counts().jobs).toBe(3);
  });

  it('no longer count after they are deleted, retried or dropped with their function', () => {
    const fixture = cluster({});
    const [done, broken, dropped] = [
      run(fixture, 'a', 1, 'result'),
      run(fixture, 'a', 1, null),
      run(fixture, 'b', 5, 'result'),
    ];
    expect(fixture.core.counts().jobs).toBe(7);
    fixture.do((b) => b.delete('default', fixture.core.job(done[0]!)!.id));
    fixture.do((b) => b.retry('default', fixture.core.job(broken[0]!)!.id));
    fixture.do((b) => b.queueDrop('default', 'b'));
    fixture.ticks();
    expect(kept(fixture, dropped)).toBe(0);
    expect(fixture.core.counts()).toMatchObject({ jobs: 1, liveJobs: 1, endedBytes: 0 });
  });
});
