/** The *inputs* of a job are the jobs that it has waited for. Its worker reads them with the token of the lease. */
import { findJob } from '../commands/job-id.js';
import { GearmeshError } from '../errors.js';
import { jobId } from '../inspect/by-id.js';
import { readCost, type SeqPage, selectJobs } from '../inspect/job-filter.js';
import { jobView } from '../inspect/views.js';
import { PAYLOAD } from '../jobs/fields.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { groupIdOf, ownedGroup } from '../steps/journal.js';
import type { InputPage } from '../types.js';
import type { Condition, Ties } from './format.js';
import { groupOf, groupsAwaiting, hasGivenWay } from './members.js';
import { type Group, reaches } from './table.js';
import type { InputQuery } from './types.js';

const PAGE_JOBS = 1_000;
const PAGE_BUDGET = 20_000;

/** Reads the jobs of one condition of a running job. Throws a GearmeshError rather than return fewer than it waited for. */
export function listInputs(state: State, query: InputQuery): InputPage {
  const job = findRecord(state, state.tokens.get(query.token));
  if (job === null) throw new GearmeshError('LEASE_LOST');
  const { fn } = job;
  const ties = query.step === undefined ? job.ties : tiesOfStep(state, job, query.step);
  const { condition } = query;
  const page = (seqs: readonly number[], after = 0): InputPage => {
    const next = { condition: after === 0 ? condition + 1 : condition, after };
    const hasMore = query.jobId === undefined && next.condition < (ties?.after.length ?? 0);
    return { jobs: seqs.map((seq) => jobView(state, seq)!), next: hasMore ? next : null };
  };
  if (query.jobId !== undefined) {
    const input = findRecord(state, findJob(state, fn.namespace, jobId(query.jobId)));
    const isChild = input !== null && groupOf(state, input)?.ownerSeq === job.seq;
    return page(
      input !== null && (isChild || (ties !== null && isInput(state, ties, input))) ? [input.seq] : [],
    );
  }
  const after = ties?.after[condition];
  if (after === undefined) return page([]);
  checkStored(state, after);
  if (!after.isGroup) return page([after.seq]);
  const group = state.groups.get(after.seq)!;
  const { seqs, next } =
    group.isStep || group.counts.coalesced > 0
      ? sortedPage(state, group, query.after)
      : members(state, group, query.after, PAGE_JOBS, PAGE_BUDGET);
  const isShown = (member: JobRecord | null): boolean =>
    member !== null &&
    reaches(ties!.readable, member.fn.name) &&
    !(member.ties && hasGivenWay(state, member));
  return page(
    seqs.filter((seq) => isShown(findRecord(state, seq))),
    next,
  );
}

type Sources = Pick<Ties, 'after' | 'readable'>;

function tiesOfStep(state: State, job: JobRecord, step: string): Sources {
  const seq = ownedGroup(state, job, step)?.seq ?? 0;
  return { after: [{ isGroup: true, seq, id: groupIdOf(job, step), on: 'ended' }], readable: null };
}

function members(
  state: State,
  { namespace, text }: Group,
  after: number,
  pageSize: number,
  budget: number,
): SeqPage {
  return selectJobs(state, {
    namespace,
    function: '',
    states: [],
    uniqueKey: '',
    groupId: text,
    after,
    pageSize,
    budget,
    withBodies: true,
  });
}

/** The sorted inputs of groups that have been read, valid while `version` is that of the group. Not replicated. */
const sorted = new WeakMap<Group, { readonly version: number; readonly seqs: readonly number[] }>();

/** Members and guests by their age. A step sorts its jobs by their `index`, because a repeated start can create them in any order. */
function sortedPage(state: State, group: Group, after: number): SeqPage {
  const version = group.lastMember + group.counts.coalesced;
  if (sorted.get(group)?.version !== version) {
    const guests = state.guests.within(group).map(({ seq }) => seq);
    const seqs = [...new Set([...members(state, group, 0, Infinity, Infinity).seqs, ...guests])]
      .map((seq) => ({
        seq,
        index: group.isStep ? state.payloads.index(recordOf(state, seq).body(PAYLOAD)) : 0,
      }))
      .sort((a, b) => a.index - b.index || a.seq - b.seq)
      .map(({ seq }) => seq);
    sorted.set(group, { version, seqs });
  }
  const all = sorted.get(group)!.seqs;
  const from = all.indexOf(after) + 1;
  if (from === 0 && after !== 0)
    throw new GearmeshError('NOT_FOUND', { message: `a member of group ${group.text} was deleted` });
  let cost = 0;
  const seqs = all.slice(from, from + PAGE_JOBS).filter((seq) => {
    if (cost >= PAGE_BUDGET) return false;
    const job = findRecord(state, seq);
    if (job !== null) cost += readCost(state, job);
    return true;
  });
  return { seqs, next: from + seqs.length < all.length ? seqs.at(-1)! : 0 };
}

function isInput(state: State, { after, readable }: Sources, job: JobRecord): boolean {
  const seqs = [job.seq, ...groupsAwaiting(state, job).map(({ seq }) => seq)];
  return reaches(readable, job.fn.name) && after.some(({ seq }) => seqs.includes(seq));
}

function checkStored(state: State, { isGroup, seq, id }: Condition): void {
  const group = state.groups.get(seq);
  if (isGroup ? group === null : !state.jobs.has(seq)) {
    throw new GearmeshError('NOT_FOUND', {
      message: `${isGroup ? 'group' : 'job'} ${id} is no longer stored`,
    });
  }
  if (group?.keep === false) {
    const message = `group ${id} does not store the results of its members: create it with keep`;
    throw new GearmeshError('WRONG_STATE', { message });
  }
  if (group !== null && group.counts.lostResults > 0) {
    const message = `${group.counts.lostResults} of the results of group ${id} were deleted`;
    throw new GearmeshError('NOT_FOUND', { message });
  }
}
