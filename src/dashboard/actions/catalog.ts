/** All actions: the request, the confirmation, and the command that does the same. */

import type { GroupDetail } from '../../server/dashboard-backend/group-types.js';
import type { Ask } from '../../server/dashboard-backend/protocol.js';
import type {
  Backoff,
  FailureAction,
  FailureList,
  FailureRow,
  FunctionAction,
  FunctionDetail,
  JobAction,
  JobRow,
  NodeRow,
  ScheduleAction,
  ScheduleRow,
  WorkerRow,
} from '../../server/dashboard-backend/view-types.js';
import type { Command } from '../../shared/base/text/command-line.js';
import { OTHER_ERRORS } from '../../shared/base/text/other-errors.js';
import { counted, cut, labelOf, whole } from '../../shared/base/text/phrases.js';
import { shortId } from '../format.js';
import { functionHref, groupHref, jobHref, listHref } from '../links.js';
import { href } from '../route.js';

interface Wording {
  /** Text of the button. */
  readonly label: string;
  /** The action with its object, for example "Pause mail". */
  readonly title: string;
  /** If present, the user must confirm this consequence. */
  readonly consequence?: string;
  /** True if the action loses work or data. */
  readonly destroys?: boolean;
  /** If present, the user confirms by typing this text. */
  readonly typed?: string;
}

export interface Action extends Wording {
  readonly ask: Ask;
  /** For an action on selected rows: the request for each job. `ask` is one of them. */
  readonly each?: readonly Ask[];
  /** Absent if no single command does the same. */
  readonly command?: Command;
  /** URL of the page that shows whether the action was applied. */
  readonly check: string;
  /** For an action on many jobs: their number, and what has happened to them afterwards. */
  readonly bulk?: { readonly jobs: number; readonly done: string };
}

export function jobActions(job: JobRow): Action[] {
  const { id, namespace } = job;
  const name = `job ${shortId(id)} of ${labelOf(job)}`;
  const wordings: Record<JobAction, Wording> = {
    retry: { label: 'Retry', title: `Retry ${name}` },
    acknowledge: { label: 'Acknowledge', title: `Acknowledge ${name}` },
    'run-now': { label: 'Run now', title: `Run ${name} now` },
    cancel: {
      label: 'Cancel job',
      title: `Cancel ${name}`,
      destroys: true,
      consequence:
        job.state === 'running'
          ? `The worker ${job.worker} will be asked to stop. Work that it has done is not undone.`
          : 'The job will not start. You can retry it for as long as it is stored.',
    },
    delete: {
      label: 'Delete',
      title: `Delete ${name}`,
      destroys: true,
      consequence: 'The job will be deleted with its payload, result and history. This cannot be undone.',
    },
  };
  return job.actions.map((action) => ({
    ...wordings[action],
    ask: { do: action, namespace, job: id },
    command: {
      name: action === 'run-now' ? 'jobs update' : `jobs ${action}`,
      args: [id],
      flags: { now: action === 'run-now', namespace },
    },
    check: jobHref(id, namespace),
  }));
}

const ON_SELECTION: Readonly<Record<JobAction, readonly [verb: string, done: string, effect: string]>> = {
  retry: ['Retry', 'queued again', 'The jobs will be queued again, and begin with attempt 1.'],
  'run-now': ['Run', 'queued', 'The jobs will be queued now, before their time.'],
  acknowledge: ['Acknowledge', 'acknowledged', 'The jobs stay stored, but no longer count as a problem.'],
  cancel: [
    'Cancel',
    'cancelled or asked to stop',
    'Waiting jobs will not start, and the workers of running jobs will be asked to stop.',
  ],
  delete: ['Delete', 'deleted', 'The jobs will be deleted with their payloads. This cannot be undone.'],
};

/** Each action covers those of the selected jobs that offer it. */
export function selectionActions(selected: readonly JobRow[]): Action[] {
  return (Object.keys(ON_SELECTION) as JobAction[]).flatMap((action) => {
    const each = selected
      .filter(({ actions }) => actions.includes(action))
      .map(({ id, namespace }): Ask => ({ do: action, namespace, job: id }));
    if (each.length === 0) return [];
    const [verb, done, effect] = ON_SELECTION[action];
    const others = selected.length - each.length;
    const now = action === 'run-now' ? ' now' : '';
    return {
      label: `${verb} ${whole(each.length)}${now}`,
      title: `${verb} ${counted(each.length, 'selected job')}${now}`,
      consequence:
        others > 0 ? `${effect} This does not apply to ${counted(others, 'other selected job')}.` : effect,
      destroys: action === 'cancel' || action === 'delete',
      // Jobs are listed newest first, and should be queued oldest first. A cancellation must not free a key for a newer job.
      each: action === 'cancel' ? each : [...each].reverse(),
      ask: each[0]!,
      check: href('jobs'),
      bulk: { jobs: each.length, done },
    };
  });
}

/** The actions select the unacknowledged jobs, because somebody has dealt with the others. Without any, they select all. */
export function failureActions(group: FailureRow, { asOf }: FailureList): Action[] {
  const { namespace, function: fn, signature, firstAt: since } = group;
  const unacknowledged = group.unacknowledged > 0;
  const jobs = group.unacknowledged || group.jobs;
  const errors = signature === OTHER_ERRORS ? signature : `the error "${cut(signature, 200)}"`;
  const selection = [
    `This selects the ${unacknowledged ? '' : 'acknowledged '}jobs with ${errors}.`,
    jobs < group.jobs && `It leaves out ${counted(group.jobs - jobs, 'acknowledged job')}.`,
    'Jobs that fail from now on are not affected.',
  ];
  const wordings: Record<FailureAction, readonly [verb: string, done: string, effect: string]> = {
    'retry-failures': ['Retry', 'queued again', 'The jobs will be queued again, and begin with attempt 1.'],
    'acknowledge-failures': [
      'Acknowledge',
      'acknowledged',
      'The jobs stay stored, but no longer count as a problem.',
    ],
    'delete-failures': [
      'Delete',
      'deleted',
      'The jobs will be deleted with their payloads. This cannot be undone.',
    ],
  };
  return group.actions.map((action) => {
    const [verb, done, effect] = wordings[action];
    return {
      label: `${verb} ${whole(jobs)}`,
      title: `${verb} ${counted(jobs, 'failed job')} of ${labelOf(group)}`,
      consequence: [effect, ...selection].filter(Boolean).join(' '),
      destroys: action === 'delete-failures',
      ask: {
        do: action,
        namespace,
        function: fn,
        signature,
        unacknowledged,
        since,
        ...asOf,
        after: 0,
        changed: 0,
        skipped: 0,
      },
      command: {
        name: `jobs ${verb.toLowerCase()}`,
        flags: {
          function: fn,
          state: 'failed',
          signature,
          unacknowledged,
          until: new Date(group.lastAt + 1).toISOString(),
          yes: action === 'delete-failures',
          namespace,
        },
      },
      check: listHref('failures', group),
      bulk: { jobs, done },
    };
  });
}

export function groupActions({ id, namespace, counts, asOf, actions }: GroupDetail): Action[] {
  const name = `the group ${cut(id, 60)}`;
  const check = groupHref(id, namespace);
  const retry: Action = {
    label: `Retry ${whole(counts.failed)} failed`,
    title: `Retry ${counted(counts.failed, 'failed job')} of ${name}`,
    consequence:
      'The jobs that have failed, expired or were cancelled will begin again with attempt 1, also in nested groups. Jobs that were skipped because of them will wait again.',
    ask: { do: 'retry-members', namespace, group: id, ...asOf, after: 0, changed: 0, skipped: 0 },
    command: { name: 'jobs retry', flags: { group: id, state: 'failed,cancelled,expired', namespace } },
    check,
    bulk: { jobs: counts.failed, done: 'retried' },
  };
  const cancel: Action = {
    label: 'Cancel group',
    title: `Cancel ${name}`,
    destroys: true,
    consequence: `The group and its nested groups will accept no further jobs. Their unfinished jobs will be cancelled, at present ${counted(counts.live, 'job')}. A clean-up still runs: the jobs that wait for a failure or for any end, and the jobs after those.`,
    ask: { do: 'wind-down-group', namespace, group: id },
    command: { name: 'groups cancel', args: [id], flags: { yes: true, namespace } },
    check,
  };
  const stop: Action = {
    ...cancel,
    label: 'Cancel without clean-up',
    title: `Cancel ${name} without clean-up`,
    consequence:
      'All unfinished steps will be cancelled, including those that clean up. Work that is done is not undone.',
    ask: { do: 'cancel-group', namespace, group: id },
    command: { name: 'groups cancel', args: [id], flags: { 'no-clean-up': true, yes: true, namespace } },
  };
  return actions.map(
    (action) => ({ 'retry-members': retry, 'cancel-group': stop, 'wind-down-group': cancel })[action],
  );
}

export function backoffActions(backoffs: readonly Backoff[]): Action[] {
  return backoffs.map(({ jobs, asOf, ...scope }) => ({
    label: `Run ${whole(jobs)} in backoff now${backoffs.length > 1 ? ` (${scope.namespace})` : ''}`,
    title: `Run ${counted(jobs, 'job')} of ${scope.function ?? `the namespace ${scope.namespace}`} now`,
    consequence:
      'The jobs that wait after a failed attempt will be queued. Each uses its next attempt, so correct the cause first. Delayed jobs keep their time.',
    ask: { do: 'end-backoff', ...scope, ...asOf, after: 0, changed: 0, skipped: 0 },
    command: { name: 'jobs retry', flags: { state: 'scheduled', ...scope } },
    check: href('jobs', { ...scope, state: 'retrying' }),
    bulk: { jobs, done: 'queued' },
  }));
}

export function functionActions(fn: FunctionDetail): Action[] {
  const { namespace } = fn;
  const name = labelOf(fn);
  const ended = Object.values(fn.ended).reduce((sum, count) => sum + count);
  const finishing = fn.running > 0 ? `${counted(fn.running, 'running job')} will finish. ` : '';
  // A name of a Gearman function may contain characters that no keyboard has.
  const typed = /^[ -~]+$/.test(fn.function) ? fn.function : 'delete';
  const wordings: Record<FunctionAction, Wording> = {
    resume: { label: 'Resume', title: `Resume ${name}` },
    pause: {
      label: 'Pause',
      title: `Pause ${name}`,
      consequence: `${finishing}${fn.waiting > 0 ? `${counted(fn.waiting, 'job')} and all new ones` : 'New jobs'} will wait until you resume it.`,
    },
    purge: {
      label: 'Purge',
      title: `Purge ${name}`,
      destroys: true,
      typed,
      consequence: `All waiting and scheduled jobs will be deleted, at present ${counted(fn.waiting + fn.scheduled, 'job')}. ${finishing}This cannot be undone.`,
    },
    drop: {
      label: 'Drop',
      title: `Drop ${name}`,
      destroys: true,
      typed,
      consequence: `The function will be deleted with its limits, its counters and ${counted(ended, 'ended job')}. This cannot be undone.`,
    },
  };
  return fn.actions.map((action) => ({
    ...wordings[action],
    ask: { do: action, namespace, function: fn.function },
    command: { name: `queues ${action}`, args: [fn.function], flags: { namespace } },
    check: functionHref(fn),
  }));
}

export function scheduleActions(schedule: ScheduleRow): Action[] {
  const { id, namespace, timing } = schedule;
  const name = `the schedule of ${labelOf(schedule)}`;
  const wordings: Record<ScheduleAction, Wording> = {
    'trigger-schedule': {
      label: 'Run now',
      title: `Run ${name} now`,
      ...(schedule.replaces && {
        consequence: 'If a job of the schedule is unfinished, it will be cancelled.',
      }),
    },
    'resume-schedule': { label: 'Resume', title: `Resume ${name}` },
    'pause-schedule': {
      label: 'Pause',
      title: `Pause ${name}`,
      consequence: `The schedule "${timing}" will submit no jobs until you resume it.`,
    },
    'delete-schedule': {
      label: 'Delete',
      title: `Delete ${name}`,
      destroys: true,
      consequence: `The schedule "${timing}" will never run again. Its existing jobs stay. This cannot be undone.`,
    },
  };
  return schedule.actions.map((action) => ({
    ...wordings[action],
    ask: { do: action, namespace, schedule: id },
    command: { name: `schedules ${action.replace('-schedule', '')}`, args: [id], flags: { namespace } },
    check: listHref(action === 'trigger-schedule' ? 'jobs' : 'schedules', schedule),
  }));
}

export function workerActions({ namespace, name, host, drain, actions }: WorkerRow): Action[] {
  return actions.flatMap((action) => {
    const verb = action === 'drain-worker' ? 'drain' : 'resume';
    const on = (name: string, wording: Wording): Action => ({
      ...wording,
      ask: { do: action, namespace, name },
      command: { name: `workers ${verb}`, args: [name], flags: { namespace } },
      check: href('workers'),
    });
    if (verb === 'resume')
      return on(drain, {
        label: drain === name ? 'Resume' : 'Resume host',
        title: `Resume ${drain}`,
        consequence: 'The workers with this name or host will get jobs again.',
      });
    const effect = 'will get no further jobs until you resume. Running jobs continue.';
    const ofHost = {
      label: 'Drain host',
      title: `Drain the host ${host}`,
      consequence: `All present and later workers of this host in the namespace ${namespace} ${effect}`,
    };
    const ofWorker = {
      label: 'Drain',
      title: `Drain ${name}`,
      consequence: `Workers with this name ${effect} A restarted process can have another name.`,
    };
    return [...(host === name ? [] : [on(name, ofWorker)]), ...(host === '' ? [] : [on(host, ofHost)])];
  });
}

export function nodeActions({ name, actions }: NodeRow): Action[] {
  return actions.map((action) => ({
    label: 'Make leader',
    title: `Make ${name} the leader`,
    consequence: 'Calls will wait for a moment while the leader changes. No job is lost.',
    ask: { do: action, to: name },
    command: { name: 'cluster transfer', args: [name] },
    check: href('cluster'),
  }));
}
