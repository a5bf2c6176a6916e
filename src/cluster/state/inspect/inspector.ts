import { findTombstone } from '../commands/job-id.js';
import { JOBS_PER_PAGE, RUNNING, SUCCEEDED } from '../jobs/fields.js';
import { recordOf } from '../jobs/record.js';
import { NO_QUOTA } from '../quotas/types.js';
import { namespaceView } from '../quotas/use.js';
import type { State } from '../state.js';
import { JOB_STATES, type SessionView } from '../types.js';
import { hostOf } from '../workers/drains.js';
import type { Poller } from '../workers/pollers.js';
import { jobId, recordById } from './by-id.js';
import { Scan } from './scan.js';
import type { HeldJob, Inspector } from './types.js';
import { endedView, jobView, sessionView } from './views.js';
import { unmatchedDrains, workerViews } from './workers.js';

const inspectors = new WeakMap<State, Inspector>();

/** Returns the same object for the same state. */
export function inspectorOf(state: State): Inspector {
  const inspector = inspectors.get(state) ?? createInspector(state);
  inspectors.set(state, inspector);
  return inspector;
}

function sleepingView(id: number, poller: Poller): SessionView {
  const { namespace, name, node, functions } = poller;
  const specs = functions.map((fn) => ({ name: fn, concurrency: 0, runTimeoutMs: 0 }));
  const idle = { epoch: 0, incarnation: 0, resumable: false, reserves: false, credit: 0, held: 0 };
  return { ...idle, id, namespace, name, host: hostOf(poller), node, state: 'attached', functions: specs };
}

function createInspector(state: State): Inspector {
  return {
    scan: (search) => new Scan(state, search),
    job: (id) => jobView(state, recordById(state, id)?.seq ?? 0),
    stateOf(id) {
      const job = recordById(state, id);
      if (job !== null) return { state: JOB_STATES[job.state]!, stored: true };
      const seq = findTombstone(state, jobId(id));
      const ended = seq === 0 ? null : endedView(state, seq);
      return ended === null ? null : { state: ended.state, stored: false };
    },
    groups(parent) {
      if (parent === undefined) return state.groups.all().reverse();
      return [...(state.groups.find(parent.namespace, parent.id)?.children ?? [])].sort(
        (a, b) => b.seq - a.seq,
      );
    },
    pollers: state.pollers,
    *sessions() {
      const polling = new Set<string>();
      for (const session of state.sessions.all()) {
        if (session.isPoll) polling.add(`${session.namespace}\0${session.name}`);
        yield sessionView(session);
      }
      let id = 0;
      for (const poller of [...state.pollers.all()]) {
        if (!polling.has(`${poller.namespace}\0${poller.name}`)) yield sleepingView(--id, poller);
      }
    },
    workers: (namespace, wall) => workerViews(state, namespace, wall),
    drainOf: (worker) => state.drains.of(worker),
    unmatchedDrains: () => unmatchedDrains(state),
    recentFailuresOf: ({ namespace, name }, wall) => state.workerFailures.count(namespace, name, wall),
    heldJobs(session, most) {
      const held = state.sessions.get(session)?.held;
      const jobs: HeldJob[] = [];
      if (held === undefined) return jobs;
      for (let seq = held.head; seq !== 0 && jobs.length < most; seq = state.jobs.next(held, seq)) {
        const job = recordOf(state, seq);
        jobs.push({ seq, function: job.fn.name, startedWall: job.state === RUNNING ? job.startedWall : 0 });
      }
      return jobs;
    },
    lastRunMs(namespace, fn) {
      const found = state.functions.find(namespace, fn);
      let latest: { readonly finishedWall: number; readonly startedWall: number } | null = null;
      for (const list of [found?.endedList(SUCCEEDED), found?.kept && found.keptList(SUCCEEDED)]) {
        const seq = list?.tail ?? 0;
        if (seq === 0 || state.jobs.peek(Math.floor(seq / JOBS_PER_PAGE))?.spilledTo !== null) continue;
        const { finishedWall, startedWall } = recordOf(state, seq);
        if (startedWall !== 0 && finishedWall >= (latest?.finishedWall ?? 0))
          latest = { finishedWall, startedWall };
      }
      return latest && latest.finishedWall - latest.startedWall;
    },
    hasJob: (seq) => state.jobs.has(seq),
    outageOf(namespace, fn) {
      const outage = state.outages.of(state.functions.find(namespace, fn));
      return outage === null || state.jobs.has(outage.seq) ? outage : { ...outage, error: null };
    },
    outages: () => state.outages.list(),
    namespaces: () => Array.from(state.namespaces.all(), (space) => namespaceView(state, space)),
    quotas: () => Array.from(state.namespaces.withQuota, (space) => namespaceView(state, space)),
    quotaOf: (namespace) => state.namespaces.find(namespace)?.quota ?? NO_QUOTA,
    functionsById: () => state.functions.all(),
    takeFailures: () => state.failures.take(),
  };
}
