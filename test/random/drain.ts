import { expect } from 'vitest';
import type { Core, JobView } from '../../src/cluster/state/index.js';
import { asFunction, type CoreFixture, complete, SECRET } from '../unit/cluster/state/fixture.js';
import { FUNCTIONS } from './history.js';

export const NAMESPACES = ['default', 'other'] as const;
const [namespace] = NAMESPACES;
const WEEK_MS = 7 * 86_400_000;

export function jobsOf(core: Core, space: string = namespace): readonly JobView[] {
  const all = { function: '', states: [], uniqueKey: '', pageSize: 1_000, after: 0, budget: 100_000 };
  return core.listJobs({ ...all, namespace: space }).jobs;
}

export const isLive = ({ state }: JobView): boolean => ['scheduled', 'queued', 'running'].includes(state);

/** Completes the jobs of a core without sessions and schedules. None may wait for ever. */
export function runAllJobs(fixture: CoreFixture): void {
  const { core } = fixture;
  fixture.do((b) => {
    b.settings({ sweepSteps: 50 });
    for (const fn of FUNCTIONS) {
      b.pause(namespace, fn, false);
      b.purge('other', fn, ['scheduled', 'queued']);
    }
  });
  fixture.advance(1_000);
  const worker = { namespace, name: 'last', secretDigest: SECRET, functions: FUNCTIONS.map(asFunction) };
  const credit = 10_000;
  const session = fixture
    .do((b) => b.sessionOpen({ ...worker, resumable: true, credit }))
    .results.get(0)!.value;
  for (let round = 0; round < 100 && jobsOf(core).some(isLive); round++) {
    const outcomes = core.heldTokens(session).map((token) => complete(0, token));
    fixture.do((b) => {
      b.outcomes(session, 1, credit, outcomes);
      // A failed job can stop its key.
      if (outcomes.length === 0)
        for (const { id, state } of jobsOf(core)) if (state === 'failed') b.delete(namespace, id);
    });
    fixture.advance(outcomes.length > 0 ? 1 : 101_000);
  }
  expect(
    jobsOf(core)
      .filter(isLive)
      .map(({ id }) => id),
  ).toEqual([]);
}

/** Lets all retentions pass. Each level of groups can wait for its idle timeout, and a job for the job that names it. */
export function expectNothingLeft(fixture: CoreFixture): void {
  const left = (): string[] => {
    const { jobs, keptJobs, cohorts, windows, blockedJobs, blobs, groups } = fixture.core.counts();
    const counts = Object.entries({ jobs, keptJobs, cohorts, windows, blockedJobs, blobs, ...groups });
    const pages = [...fixture.core.pageHashes().keys()].filter((key) =>
      /^(cohorts|predecessors|guests)/.test(key),
    );
    return [...counts.filter(([, count]) => count !== 0).map(([name]) => name), ...pages];
  };
  for (let round = 0; round < 30 && left().length > 0; round++) fixture.advance(WEEK_MS);
  expect(left()).toEqual([]);
}
