import { JOBS_PER_PAGE } from '../jobs/fields.js';
import { type JobRecord, recordIn } from '../jobs/record.js';
import type { NodeState } from '../nodes.js';
import type { State } from '../state.js';
import { BodyCheck } from './body-check.js';

/**
 * Repairs the records of a snapshot with damaged pages, before anything is derived from them: removes jobs without their payload,
 * result, key or cohort, creates empty sessions for running jobs whose session is lost, and removes references to lost runners.
 *
 * @param incomplete pages whose jobs lack payloads or results: number of the page -> number of missing bodies
 */
export function* repairRecords(state: State, incomplete: ReadonlyMap<number, number>): Iterable<void> {
  const { jobs } = state;
  const check = new BodyCheck(state);
  for (let page = jobs.peekFrom(0); page !== null; page = jobs.peekFrom(page.number + 1)) {
    const isSpilled = page.spilledTo !== null;
    jobs.ensureLoaded(page);
    for (let place = 0; place < JOBS_PER_PAGE && !page.isRemoved; place++) {
      const job = recordIn(state, page, page.first + place);
      if (job === null) continue;
      if (!job.hasOwner || (incomplete.has(page.number) && check.job(job) !== null)) {
        jobs.remove(job);
        state.lostData!.jobsMax++;
      } else {
        repairJob(state, job);
      }
    }
    if (isSpilled) jobs.unload(page);
    yield;
  }
}

function repairJob(state: State, job: JobRecord): void {
  const { runner } = job;
  if (runner !== 0 && state.runners.get(runner) === null) {
    state.pages.touch(job.page);
    job.runner = 0;
  }
  const { session } = job;
  if (job.token === 0 || state.sessions.get(session) !== null) return;
  const { namespace } = job.fn;
  state.sessions.create({ id: session, namespace, name: '' });
}

/**
 * If the snapshot page with the nodes was lost, recreates the record of the node whose batch is being applied. The batch gives
 * the incarnation, and all earlier batches are assumed to be applied. Returns null if that page was not lost, or if the
 * incarnation has ended.
 */
export function recreateNode(state: State, incarnation: number, batch: number): NodeState | null {
  if (state.lostData?.nodes !== true) return null;
  const name = `incarnation ${incarnation}`;
  if (state.nodes.byName(name) !== null) return null;
  const identity = { name, nonce: 0, incarnation, grpc: '', http: '', version: '' };
  state.nodes.put({ ...identity, up: true, stalled: false, hasWaiters: true, lastBatch: batch - 1 });
  return state.nodes.live(incarnation);
}
