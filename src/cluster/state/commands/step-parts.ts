import { countedGroups, recount } from '../groups/lifecycle.js';
import { Group } from '../groups/table.js';
import { start } from '../jobs/leases.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import { exceeds } from '../reserves.js';
import type { State } from '../state.js';
import { type Entry, groupIdOf, type Prefix, storeEntries } from '../steps/journal.js';
import type { Refused } from '../steps/room.js';
import type { NewEntry } from '../steps/types.js';
import { limitRefusal, refuse } from './result.js';

/** The owner of a group closes it, however long its next attempt takes to come. */
const OWNED_IDLE_MS = 3_650 * 86_400_000;

/** Returns the job of a lease with steps. Otherwise answers with a refusal, and returns null. */
export function leasedJob(state: State, token: number): JobRecord | null {
  const job = findRecord(state, state.tokens.get(token));
  const session = job && state.sessions.get(job.session)!;
  if (session !== null && (!session.isPoll || session.functions.some(({ steps }) => steps))) return job;
  refuse(state, job === null ? 'LEASE_LOST' : 'WRONG_STATE');
  return null;
}

/** The first record of a name stays; only a `call` can get an error later. */
export function isNews(known: Entry | undefined, step: NewEntry): boolean {
  return known === undefined || (known.kind === 'call' && known.error === null && step.error !== null);
}

export function storeProgress(
  state: State,
  job: JobRecord,
  entries: readonly Entry[],
  prefix?: Prefix,
): void {
  if (job.isReserved) start(state, job);
  storeEntries(state, job, entries, prefix);
  // Each step has all attempts of the job.
  job.attempt = 1;
  job.extras!.startDeadlineWall = 0;
}

/** Creates the group of a `call`, or returns the refusal. */
export function createOwned(state: State, job: JobRecord, name: string): Refused {
  const { groups } = state;
  const [{ namespace }, id] = [job.fn, groupIdOf(job, name)];
  if (groups.find(namespace, id) !== null) return { refusal: 'ID_REUSED' };
  if (exceeds(state, 'groupsMax', namespace, countedGroups(state))) return limitRefusal(state, 'groupsMax');
  const group = Object.assign(new Group(groups.rows.nextId), {
    seq: ++state.lastJob,
    namespace,
    text: id,
    parentSeq: job.seq,
    options: {
      name,
      keep: true,
      failFast: false,
      idleTimeoutMs: OWNED_IDLE_MS,
      retentionMs: 0,
      fingerprint: undefined,
    },
    keep: true,
    isStep: true,
    createdWall: state.wall,
  });
  groups.add(group);
  recount(state, group, null, 'open');
  return null;
}
