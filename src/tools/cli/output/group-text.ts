/** The output of `groups get` for people. */

import { stepState } from '../../../sdk/client/groups/group-picture.js';
import type { AfterInfo, GroupInfo, JobInfo, StepInfo } from '../../../sdk/client/index.js';
import type { Command } from '../../../shared/base/text/command-line.js';
import { showMs } from '../../../shared/base/time/durations.js';
import { fieldsText, table } from '../context.js';
import { predecessorName, progressText } from './condition-text.js';
import type { Formats } from './formats.js';
import { errorLine, section } from './job-text.js';
import { counted } from './plural.js';
import { stepGraph } from './step-graph.js';

const BAR_WIDTH = 20;

/** `failed`: the first of the members that count as failed. */
export function groupText(group: GroupInfo, failed: readonly JobInfo[], formats: Formats): string {
  const rows = failed.map((job) => [job.id, job.function, job.state, errorLine(job.error)]);
  const part = failed.length < group.counts.failed ? ` (${failed.length} of ${group.counts.failed})` : '';
  const retrying = group.steps
    .filter((step) => stepState(step) === 'retrying')
    .map((step) => [step.name, `${step.errorCode}: ${step.errorMessage.split('\n')[0]}`]);
  const sections = [
    fieldsText(fieldsOf(group, formats)),
    group.steps.length > 0 && section('steps', picture(group.steps)),
    retrying.length > 0 && section('retrying', table(['step', 'error'], retrying)),
    rows.length > 0 && section(`failed members${part}`, table(['id', 'function', 'state', 'error'], rows)),
    section('next', nextSteps(group, failed, formats)),
  ];
  return sections.filter(Boolean).join('\n\n');
}

export function stateText({ state, abandoned }: GroupInfo): string {
  return abandoned ? `${state} (abandoned: it was not closed in time)` : state;
}

function fieldsOf(group: GroupInfo, { time }: Formats): Record<string, string> {
  const { jobs, live, coalesced } = group.counts;
  const filled = Math.floor((BAR_WIDTH * (jobs - live)) / jobs);
  const fields = {
    id: group.id,
    namespace: group.namespace,
    name: group.name,
    parent: group.parentId,
    state: stateText(group),
    progress: jobs > 0 && `[${'#'.repeat(filled).padEnd(BAR_WIDTH, '.')}] ${jobs - live} of ${jobs} ended`,
    members: jobs > 0 ? progressText(group) : 'none',
    coalesced: coalesced > 0 && `${counted(coalesced, 'submission')} joined other jobs, and added no member`,
    functions: group.functions.join(', '),
    'keeps results': group.keep && 'yes',
    'fails fast': group.failFast && 'yes',
    'idle timeout': group.state === 'open' && showMs(group.idleTimeoutMs),
    retention: group.retentionMs && showMs(group.retentionMs),
    created: time(group.createdAt),
    ended: time(group.finishedAt),
    revision: group.revision,
  };
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, value || '']));
}

function picture(steps: readonly StepInfo[]): string {
  const positionOf = ({ jobId, groupId }: AfterInfo): number =>
    steps.findIndex((step) => step.jobId === jobId && (step.group?.id ?? '') === groupId);
  const conditions = ({ after }: StepInfo): string[] =>
    after.map((one) => {
      const name = steps[positionOf(one)]?.name ?? predecessorName(one);
      return one.on === 'succeeded' ? name : `${name} (${one.on})`;
    });
  const graph = stepGraph(
    steps.map(({ after }, i) => after.map(positionOf).filter((at) => at >= 0 && at < i)),
  );
  const rows = graph.map(({ drawing, step: position }) => {
    if (position === undefined) return [drawing];
    const step = steps[position]!;
    const { name, jobId, group } = step;
    const shown = group === undefined ? stepState(step) : progressText(group);
    return [drawing, name, shown, [...new Set(conditions(step))].join(', '), group?.id ?? jobId];
  });
  return table(['', 'step', 'state', 'after', 'id'], rows);
}

function nextSteps(
  { id, state, counts, retrying }: GroupInfo,
  failed: readonly JobInfo[],
  { command }: Formats,
): string {
  const on = (name: string): string => command({ name: `groups ${name}`, args: [id] });
  const members = (name: string, flags?: Command['flags']): string =>
    command({ name: `jobs ${name}`, flags: { group: id, ...flags } });
  const steps = {
    'close it': state === 'open' && on('close'),
    'wait for it': state === 'closed' && on('wait'),
    'all members': counts.jobs > 0 && members('list'),
    'end the backoff': retrying > 0 && members('retry', { state: 'scheduled' }),
    'retry the failed': failed.some((job) => job.state === 'failed') && members('retry', { state: 'failed' }),
  };
  return fieldsText(Object.fromEntries(Object.entries(steps).filter(([, line]) => line)));
}
