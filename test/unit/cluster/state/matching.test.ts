import { describe, expect, it } from 'vitest';
import { COST_RATIO_MAX, costRatio, RUNS } from './cost.js';
import { CoreFixture } from './fixture.js';

const MANY = 2_000;

/** Returns the same eight functions in a different order for each `number` below 40,320. */
function permutation(number: number): string[] {
  const names: string[] = [];
  let rest = number;
  for (const name of 'abcdefgh') {
    const places = names.length + 1;
    names.splice(rest % places, 0, name);
    rest = Math.floor(rest / places);
  }
  return names;
}

/** Goal: a match searches neither jobs nor functions nor sessions (rule "matching" in docs/internals/rules.md). */
describe('matching', () => {
  it('rule: matching - a job finds a session at about the same cost among 2,000 as among 10, in whatever order they list their functions', async () => {
    const withSessions = (count: number): CoreFixture => {
      const fixture = new CoreFixture({ sessionsMax: count });
      for (let i = 0; i < count; i++) fixture.open(RUNS / 10, permutation(i));
      return fixture;
    };
    const [few, many] = [withSessions(10), withSessions(MANY)];
    expect(many.core.queue('default', 'f')).toMatchObject({ workers: MANY, credits: (MANY * RUNS) / 10 });
    expect(
      await costRatio(
        () => few.submit(),
        () => many.submit(),
      ),
    ).toBeLessThan(COST_RATIO_MAX);
    for (const { core } of [few, many]) expect(core.counts().running).toBe(RUNS);
  });

  it('rule: matching - a session finds the oldest job at about the same cost among 2,000 functions as among 10', async () => {
    const withBacklog = (functions: number, jobs: number) => {
      const fixture = new CoreFixture({ functionsMax: functions, functionsPerSessionMax: functions });
      const names = Array.from({ length: functions }, (_, i) => `f${i}`);
      const seqs = Array.from({ length: jobs }, (_, i) =>
        fixture.submit({ function: names[i % functions]! }),
      );
      const session = fixture.open(0, names);
      let credit = 0;
      return {
        core: fixture.core,
        session,
        seqs,
        takeJob: () => fixture.do((b) => b.credit(session, 1, ++credit)),
      };
    };
    const [few, many] = [withBacklog(10, RUNS), withBacklog(MANY, MANY)];
    expect(await costRatio(few.takeJob, many.takeJob)).toBeLessThan(COST_RATIO_MAX);
    for (const { core, session, seqs } of [few, many]) {
      expect(core.heldTokens(session).map((token) => core.seqOfToken(token))).toEqual(seqs.slice(0, RUNS));
    }
  });

  it('rule: matching - functions are unused after their last session has closed, and a new session gets their jobs', () => {
    const fixture = new CoreFixture();
    const first = fixture.open(1, ['f', 'g']);
    expect(fixture.core.unusedFunctions(10)).toBe(0);
    fixture.do((b) => b.sessionClose(first, 1));
    expect(fixture.core.unusedFunctions(10)).toBe(2);
    const second = fixture.open(1, ['f', 'g']);
    expect(fixture.core.job(fixture.submit())!.session).toBe(second);
  });

  it('rule: matching - sessions with credit take turns', () => {
    const fixture = new CoreFixture();
    const sessions = [fixture.open(10), fixture.open(10), fixture.open(10)];
    const chosen = Array.from({ length: 6 }, () => fixture.core.job(fixture.submit())!.session);
    expect(chosen).toEqual([...sessions, ...sessions]);
  });
});
