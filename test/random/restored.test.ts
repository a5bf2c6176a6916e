import { expect, it } from 'vitest';
import { resumeRestored } from '../../src/cluster/state/commands/pauses.js';
import type { Core } from '../../src/cluster/state/index.js';
import { flowViolations } from '../simulator/flow-invariants.js';
import { byTier, seeds } from '../support/tier.js';
import { accessContent } from '../unit/cluster/state/access-fixture.js';
import { asFunction, type CoreFixture } from '../unit/cluster/state/fixture.js';
import { seeded } from '../unit/cluster/storage/support.js';
import { expectNothingLeft, isLive, jobsOf, NAMESPACES, runAllJobs } from './drain.js';
import { FUNCTIONS } from './history.js';
import { RelationHistory } from './relation-history.js';

/** Applies random commands, and returns a copy of the state. */
function continued(history: RelationHistory, steps: number): CoreFixture {
  for (let step = 0; step < steps; step++) history.next();
  while (history.cursor !== null) history.run({ kind: 54, a: 5, b: 0, c: 0 });
  return history.fixture.replica();
}

const pausedQueues = (core: Core): string[] =>
  core.queues(null).flatMap((queue) => (queue.paused ? [`${queue.namespace}/${queue.function}`] : []));

it.each(seeds(byTier(1, 2), 30))(
  'a state that is restored at a random point keeps its jobs and can finish them (seed %i)',
  (seed) => {
    const { below } = seeded(seed);
    const history = new RelationHistory(seed);
    const fixture = continued(history, 30 + below(170));
    const later = continued(history, 30).core;
    const { core } = fixture;
    const before = { jobs: jobsOf(core), paused: pausedQueues(core), firings: core.counts().firings };
    fixture.wall = later.wall + 1 + below(3) * 3_600_000;
    core.startRestoredCluster({ wall: fixture.wall, members: Buffer.alloc(0), access: later.exportAccess() });

    expect(accessContent(core)).toEqual(accessContent(later));
    expect(Math.min(core.lastJob - later.lastJob, core.lastToken - later.lastToken)).toBeGreaterThan(0);
    expect(core.counts()).toMatchObject({ sessions: 0, running: 0 });
    for (const {
      seq,
      state,
      attempt,
      payload,
      payloadBlob,
      token,
      after = [],
      groupId,
    } of before.jobs.filter(isLive)) {
      const job = core.job(seq);
      // The end of a lease also ends a job that is cancelled, overdue or superseded, and the jobs that depend on it.
      if ((job === null || !isLive(job)) && (token !== 0 || after.length > 0 || groupId)) continue;
      expect(job).toMatchObject({
        token: 0,
        attempt: attempt - Number(state === 'running'),
        payload,
        payloadBlob,
      });
    }
    const referenced = NAMESPACES.flatMap((namespace) => jobsOf(core, namespace)).flatMap(
      ({ payloadBlob, resultBlob }) => [payloadBlob, resultBlob].flatMap((ref) => ref?.id ?? []),
    );
    expect(Array.from(core.blobs(), ({ id }) => id).sort()).toEqual(referenced.sort());

    const replica = fixture.replica();
    for (const one of [fixture, replica]) {
      one.startNode('n1', 1);
      const worker = one.open(
        100,
        FUNCTIONS.filter((fn) => one.core.queue(NAMESPACES[0], fn)).map(asFunction),
      );
      one.ticks();
      expect(one.core.heldTokens(worker)).toEqual([]);
      expect(one.core.counts().firings).toEqual(before.firings);
      one.do((b) => {
        b.sessionClose(worker, 1);
        resumeRestored({}).encode(b);
        for (const id of history.scheduleIds) for (const space of NAMESPACES) b.scheduleDelete(space, id);
      });
      expect(pausedQueues(one.core)).toEqual(before.paused);
      expect(flowViolations(one.core)).toEqual([]);
      runAllJobs(one);
    }
    expect(replica.core.stateHash()).toBe(core.stateHash());
    expectNothingLeft(replica);
  },
);
