import { readSubmission } from '../encoding/bodies.js';
import { FAILED } from '../jobs/fields.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import { payloadBody } from '../jobs/update.js';
import type { State } from '../state.js';
import { JOB_STATES } from '../types.js';
import { decisionOf, isUnmet } from './conditions.js';
import type { Condition } from './format.js';
import { hasGivenWay } from './members.js';
import type { Group } from './table.js';
import {
  type AfterView,
  CONDITIONS_MAX,
  type GroupPage,
  type GroupQuery,
  type GroupView,
  STEPS_MAX,
  type Step,
} from './types.js';

/** Name of the metadata that names the step of a workflow. */
const STEP = 'step';
/** A step shows only the start of the message of its error. */
const MESSAGE_CHARS = 200;

export function afterView(state: State, conditions: readonly Condition[]): AfterView[] {
  return conditions.map((condition) => {
    const { isGroup, id, on } = condition;
    const decision = decisionOf(state, condition);
    return { isGroup, id, on, state: isUnmet(decision) ? 'unmet' : decision };
  });
}

export function groupView(state: State, group: Group, withSteps = false): GroupView {
  const { live, succeeded, failed, skipped, notNeeded, coalesced } = group.counts;
  const jobs = live + succeeded + failed + skipped + notNeeded;
  const { name, failFast, idleTimeoutMs, retentionMs } = group.options;
  return {
    seq: group.seq,
    id: group.text,
    namespace: group.namespace,
    name,
    parentId: group.parent?.text ?? '',
    state: group.state,
    counts: { jobs, live, succeeded, failed, skipped, notNeeded, coalesced },
    retrying: group.retrying?.size ?? 0,
    functions: [...group.functions],
    keep: group.keep,
    failFast,
    idleTimeoutMs,
    retentionMs,
    abandoned: group.isAbandoned,
    createdWall: group.createdWall,
    finishedWall: group.finishedWall,
    revision: group.revision,
    steps: withSteps ? stepsOf(state, group) : [],
  };
}

function stepsOf(state: State, group: Group): Step[] {
  if (!group.keep || group.ownJobs + (group.children?.size ?? 0) > STEPS_MAX) return [];
  const seqs = [...group.firstJobs, ...Array.from(group.children ?? [], ({ seq }) => seq)];
  return seqs
    .sort((a, b) => a - b)
    .flatMap((seq) => {
      const nested = state.groups.get(seq);
      if (nested !== null) return groupStep(state, nested);
      const job = findRecord(state, seq);
      return job === null || hasGivenWay(state, job) ? [] : jobStep(state, job);
    });
}

function jobStep(state: State, job: JobRecord): Step {
  const { metadata } = readSubmission(payloadBody(state, job));
  return {
    name: metadata.find(([name]) => name === STEP)?.[1] ?? job.fn.name,
    after: afterView(state, job.ties!.after),
    job: { id: job.id, state: JOB_STATES[job.state]! },
    ...errorOf(job),
  };
}

function errorOf(job: JobRecord | null): Pick<Step, 'errorCode' | 'errorMessage'> {
  const { code = '', message = '' } = job?.extras?.error ?? {};
  return {
    errorCode: code,
    errorMessage: [...message.slice(0, 2 * MESSAGE_CHARS)].slice(0, MESSAGE_CHARS).join(''),
  };
}

/** A failed job among the first members, or else the oldest member that is retrying. */
function troubledMember(state: State, { counts, firstJobs, retrying }: Group): JobRecord | null {
  for (const seq of counts.failed > 0 ? firstJobs : []) {
    const job = findRecord(state, seq);
    if (job?.state === FAILED) return job;
  }
  return retrying?.size
    ? findRecord(
        state,
        [...retrying].reduce((a, b) => Math.min(a, b)),
      )
    : null;
}

function groupStep(state: State, group: Group): Step {
  const conditions = new Map<string, Condition>();
  for (const { ties } of group.cohorts ?? []) {
    for (const one of ties!.after)
      if (conditions.size < CONDITIONS_MAX && one.seq < group.seq)
        conditions.set(`${one.seq}/${one.on}`, one);
  }
  const sorted = [...conditions.values()].sort((a, b) => a.seq - b.seq);
  return {
    name: group.options.name || group.text,
    after: afterView(state, sorted),
    group: groupView(state, group),
    ...errorOf(troubledMember(state, group)),
  };
}

export function listGroups(state: State, query: GroupQuery): GroupPage {
  const { namespace, states, name, parentId, after, among } = query;
  const groups: GroupView[] = [];
  for (const group of state.groups.all().reverse()) {
    if ((after !== 0 && group.seq >= after) || group.namespace !== (namespace ?? group.namespace)) continue;
    if ((group.parent?.text ?? '') !== parentId || (name !== '' && group.options.name !== name)) continue;
    if (states.length > 0 && !states.includes(group.state)) continue;
    if (among?.(group.namespace, group.functions) === false) continue;
    if (groups.length === query.pageSize) return { groups, next: groups.at(-1)!.seq };
    groups.push(groupView(state, group));
  }
  return { groups, next: 0 };
}
