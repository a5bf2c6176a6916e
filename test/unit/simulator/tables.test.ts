import { describe, expect, it } from 'vitest';
import type { Core, JobQuery } from '../../../src/cluster/state/interface.js';
import { DEFAULT_SETTINGS, type JobView } from '../../../src/cluster/state/types.js';
import { checkTables, Limits } from '../../simulator/tables.js';

const RUNNING: Partial<JobView> = {
  id: 'a',
  seq: 1,
  namespace: 'default',
  function: 'f',
  state: 'running',
  token: 5,
  session: 9,
  uniqueKey: '',
};

/** A state machine with the parts that the checks read. */
function coreOf(jobs: readonly Partial<JobView>[], more: object = {}): Core {
  const held = jobs.filter(({ token }) => token !== 0).length;
  return {
    appliedIndex: 10,
    settings: DEFAULT_SETTINGS,
    queues: () => [
      {
        namespace: 'default',
        function: 'f',
        waiting: [0, 0, 0],
        scheduled: 0,
        running: jobs.length,
        unacknowledged: 0,
      },
    ],
    failureGroups: () => [],
    inspector: { namespaces: () => [] },
    listJobs: ({ states }: JobQuery) => ({ jobs: states.includes('queued') ? jobs : [], next: 0 }),
    nextDue: () => ({ hasWork: false }),
    seqOfToken: (token: number) => jobs.find((job) => job.token === token)?.seq ?? 0,
    session: () => ({ held }),
    heldTokens: () => jobs.filter(({ token }) => token !== 0).map(({ token }) => token!),
    counts: () => ({
      waiting: 0,
      running: jobs.length,
      sessions: 1,
      keys: 0,
      functions: 1,
      schedules: 0,
      blobBytes: 0,
    }),
    ...more,
  } as unknown as Core;
}

function broken(core: Core): string[] {
  const rules: string[] = [];
  checkTables('n1', core, (rule) => rules.push(rule));
  return rules;
}

describe('the tables of a state machine', () => {
  const other = { ...RUNNING, id: 'b', seq: 2, token: 6 };
  it.each([
    ['two jobs with one lease', coreOf([RUNNING, { ...other, token: 5 }]), 'one-lease'],
    ['a running job without a lease', coreOf([{ ...RUNNING, token: 0 }]), 'one-lease'],
    ['a lease of a session that does not exist', coreOf([RUNNING], { session: () => null }), 'one-lease'],
    ['a lease that belongs to another job', coreOf([RUNNING], { seqOfToken: () => 3 }), 'one-lease'],
    [
      'a session with a wrong count of jobs',
      coreOf([RUNNING], { session: () => ({ held: 2 }) }),
      'one-lease',
    ],
    [
      'two live jobs with one key',
      coreOf([
        { ...RUNNING, uniqueKey: 'k' },
        { ...other, uniqueKey: 'k', state: 'queued', token: 0 },
      ]),
      'unique-key',
    ],
  ])('are inconsistent with %s', (_, core, rule) => {
    expect(broken(core)).toContain(rule);
  });

  it('are consistent with separate leases, and with one key in two functions', () => {
    expect(broken(coreOf([RUNNING, other]))).toEqual([]);
    const elsewhere = { ...other, function: 'g', uniqueKey: 'k' };
    expect(broken(coreOf([{ ...RUNNING, uniqueKey: 'k' }, elsewhere]))).toEqual([]);
  });
});

describe('limits', () => {
  function violationsAfter(
    counts: readonly (readonly [running: number, limit: number, index: number])[],
  ): string[] {
    const limits = new Limits();
    const rules: string[] = [];
    for (const [running, jobsMax, appliedIndex] of counts) {
      const core = coreOf([], {
        appliedIndex,
        settings: { ...DEFAULT_SETTINGS, jobsMax },
        queues: () => [],
        counts: () => ({ waiting: 0, running, sessions: 0, functions: 0, schedules: 0, blobBytes: 0 }),
      });
      limits.check('n1', core, (rule) => rules.push(rule));
    }
    return rules;
  }

  it('are violated by one job more than allowed', () => {
    expect(violationsAfter([[4, 5, 1], [5, 5, 2], [6, 5, 3]])).toEqual(['limits']); // biome-ignore format: a row per check
  });

  it.each([
    ['a revived job', 1, { after: [], revision: 2 }, []],
    ['a new job with conditions', 0, { after: [], revision: 2 }, ['limits']],
    ['a retried job without conditions', 1, { revision: 2 }, ['limits']],
  ])('of a full queue are checked after %s', (_, retried, added, expected) => {
    const limits = new Limits();
    const rules: string[] = [];
    const blocked = { ...RUNNING, after: [], revision: 1 };
    for (const [i, jobs] of [[blocked], [blocked, { ...RUNNING, ...added }]].entries()) {
      const core = coreOf(jobs, {
        appliedIndex: i + 1,
        settings: { ...DEFAULT_SETTINGS, jobsPerFunctionMax: 1 },
        queues: () => [{ ...coreOf(jobs).queues(null)[0], totals: { retried: 7 + i * retried } }],
      });
      limits.check('n1', core, (rule) => rules.push(rule));
    }
    expect(rules).toEqual(expected);
  });

  it('that were lowered allow the existing jobs, but no increase in their number', () => {
    expect(violationsAfter([[9, 10, 1], [9, 5, 2], [8, 5, 3], [5, 5, 4]])).toEqual([]); // biome-ignore format: a row per check
    expect(violationsAfter([[9, 10, 1], [9, 5, 2], [8, 5, 3], [9, 5, 4]])).toEqual(['limits']); // biome-ignore format: a row per check
  });
});
