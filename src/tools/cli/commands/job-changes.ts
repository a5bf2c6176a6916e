import { BULK_STATES, type BulkAction, bulkStatesOf, WHY_NOT_RETRIED } from '../../../cluster/state/types.js';
import type {
  BulkOptions,
  BulkResult,
  Change,
  Client,
  JobFilter,
  JobInfo,
} from '../../../sdk/client/index.js';
import { printable } from '../../../shared/common/printable.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, namespaceOf, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import { confirm } from '../confirm.js';
import type { CliContext } from '../context.js';
import { print, printJson, printNotice } from '../context.js';
import { addFilterFlags, type FilterFlags, filterOf } from '../flags/filter-flags.js';
import { duration } from '../flags/values.js';
import { requireQueue } from '../known-queue.js';
import { counted } from '../output/plural.js';
import { showStatus } from '../output/terminal.js';

interface ChangeFlags extends ClusterFlags, FilterFlags {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly reason?: string;
  readonly grace?: number;
}

type Totals = Omit<BulkResult, 'asOf'>;

/** How a command changes one job, and many. */
interface Action {
  readonly name: BulkAction;
  readonly one: (client: Client, id: string, signal: AbortSignal) => Promise<Change>;
  readonly many: (client: Client, filter: JobFilter, options: BulkOptions) => Promise<BulkResult>;
}

/** Printed after the numbers of changed and of skipped jobs. */
const TEXTS: Record<BulkAction | 'move', { readonly done: string; readonly whySkipped: string }> = {
  cancel: { done: 'cancelled or asked to stop', whySkipped: 'state changed in the meantime' },
  retry: {
    done: 'queued again',
    whySkipped: WHY_NOT_RETRIED,
  },
  delete: { done: 'deleted', whySkipped: 'parent unfinished, or retried or deleted in the meantime' },
  acknowledge: { done: 'acknowledged', whySkipped: 'acknowledged, retried or deleted in the meantime' },
  move: {
    done: 'moved',
    whySkipped:
      'taken by a worker, unique key in use, cost above the shared limit, kept back by the order of its key, or with steps, a group, conditions, successors, a schedule or a window',
  },
};

const HINTS = {
  retry:
    '"gearmesh jobs list" shows them. Acknowledge each one, or retry it by its id if a second start or its older content does no harm',
  move: '"gearmesh jobs list" shows them. Repeat the move when they can be moved, or let them run at the old function',
};

export function cancelCommand(context: CliContext): CliCommand {
  const summary =
    'Cancel jobs. Queued and scheduled jobs end immediately; the workers of running jobs are asked to stop.';
  return changeCommand('cancel', summary)
    .note(
      'Without an id or --function, the command does not select the clean-up of a workflow or group, such as a refund.',
    )
    .allowEmpty('reason')
    .option('--reason <TEXT>', 'Reason for the cancellation, which the worker receives.')
    .option(
      '--grace <DURATION>',
      'Time that the worker has to stop before its lease is revoked. Default: the cluster setting jobs.cancel-grace-ms.',
      duration,
    )
    .option(
      '--yes',
      'Do not ask. The command asks only with --group, --error, --signature, --meta, --since or --until.',
    )
    .example(
      'gearmesh jobs cancel 01JZ0000000000000000000000 --reason "no longer needed"',
      'Cancel a job and give a reason',
    )
    .example(
      'gearmesh jobs cancel --function reverse --state scheduled',
      'Cancel all scheduled jobs of a function',
    )
    .action((id: string | undefined, flags: ChangeFlags) => {
      const how = { reason: flags.reason, graceMs: flags.grace };
      return change(context, id, flags, {
        name: 'cancel',
        one: (client, job, signal) => client.cancel(job, { ...how, signal }),
        many: (client, filter, options) => client.cancelMany(filter, { ...how, ...options }),
      });
    });
}

const RETRY_NOTES = `Without an id, the command skips an at-most-once job that has started, and a job that a newer one of its ordered key or
unique key has overtaken. Check such a job, and retry it by its id or acknowledge it. Exit code 7: jobs were skipped.`;

export function retryCommand(context: CliContext): CliCommand {
  return changeCommand(
    'retry',
    'Retry failed jobs, or cancelled and expired ones by their id or --state. With --state scheduled, end the backoff of jobs.',
  )
    .note(RETRY_NOTES)
    .example('gearmesh jobs retry 01JZ0000000000000000000000', 'Retry a job')
    .example('gearmesh jobs retry --function reverse --state failed', 'Retry all failed jobs of a function')
    .example(
      'gearmesh jobs retry --state scheduled',
      'After an outage, run all jobs in backoff now; delayed jobs keep their time',
    )
    .example(
      "gearmesh jobs retry --signature 'Error: connect ECONNREFUSED *' --since 12h --dry-run",
      'Count the jobs that failed with this error in the last 12 hours',
    )
    .action((id: string | undefined, flags: ChangeFlags) =>
      change(context, id, flags, {
        name: 'retry',
        one: (client, job, signal) => client.retry(job, { signal }),
        many: (client, filter, options) => client.retryMany(filter, options),
      }),
    );
}

export function deleteCommand(context: CliContext): CliCommand {
  return changeCommand('delete', 'Delete jobs that have ended, with their results.')
    .note('Exit code 7: --key or --meta was given without --state, and jobs of that key or metadata remain.')
    .option('--yes', 'Do not ask. The command asks only without an id.')
    .example('gearmesh jobs delete 01JZ0000000000000000000000', 'Delete a job')
    .example(
      'gearmesh jobs delete --state failed --until 7d --yes',
      'Delete the jobs that failed more than a week ago',
    )
    .action((id: string | undefined, flags: ChangeFlags) =>
      change(context, id, flags, {
        name: 'delete',
        one: (client, job, signal) => client.delete(job, { signal }),
        many: (client, filter, options) => client.deleteMany(filter, options),
      }),
    );
}

export function acknowledgeCommand(context: CliContext): CliCommand {
  const summary = 'Mark failed jobs as dealt with. They are kept, but no longer count as a problem.';
  return changeCommand('acknowledge', summary)
    .example('gearmesh jobs acknowledge 01JZ0000000000000000000000', 'Acknowledge a job')
    .example('gearmesh jobs acknowledge --state failed', 'Acknowledge all failed jobs of the namespace')
    .action((id: string | undefined, flags: ChangeFlags) =>
      change(context, id, flags, {
        name: 'acknowledge',
        one: (client, job, signal) => client.acknowledge(job, { signal }),
        many: (client, filter, options) => client.acknowledgeMany(filter, options),
      }),
    );
}

export function moveCommand(context: CliContext): CliCommand {
  const move = command(
    'move',
    'Give the scheduled and queued jobs of a function to another one. The jobs keep their ids.',
  ).option('--to <NAME>', 'New function of the jobs. Required, like --function.');
  return addClusterFlags(addFilterFlags(move, ['scheduled', 'queued']))
    .note(
      'If the function is at most once or ordered, the new one must be so too. Pause an ordered function first. Exit code 7: jobs were skipped.',
    )
    .option('--dry-run', 'Print the number of selected jobs, and change nothing.')
    .example('gearmesh jobs move --function mail.sned --to mail.send', 'Correct the function of waiting jobs')
    .action((flags: ChangeFlags & { readonly to?: string }) => {
      const { function: fn, to, dryRun } = flags;
      if (fn === undefined || to === undefined)
        throw new CliError('USAGE', '--function and --to are required', 'name the old and the new function');
      const filter = { ...filterOf(flags), function: fn };
      return withClient(context, flags, async (client) => {
        await requireKnown(context, flags, client);
        const totals = await withProgress(context, 'move', dryRun, (onProgress) =>
          client.moveMany(filter, to, { dryRun, onProgress, signal: context.signal }),
        );
        printTotals(context, flags, { name: 'move' }, totals);
      });
    });
}

/** Throws if the flags name a function or a group that does not exist. A deleted group counts while it has jobs. */
async function requireKnown(context: CliContext, flags: ChangeFlags, client: Client): Promise<void> {
  const { signal } = context;
  const { function: fn, group: groupId } = flags;
  if (fn !== undefined) await requireQueue(context, flags, client, fn);
  if (groupId !== undefined && (await client.list({ groupId, pageSize: 1, signal }).next()).done)
    await client.groups.get(groupId, { signal });
}

/** Shows the progress of a bulk change on a terminal, and reports the changed jobs before an error. */
async function withProgress(
  context: CliContext,
  name: keyof typeof TEXTS,
  dryRun: boolean | undefined,
  run: (onProgress: (totals: BulkResult) => void) => Promise<BulkResult>,
): Promise<BulkResult> {
  let changed = 0;
  try {
    return await run((totals) => {
      changed = totals.changed;
      showStatus(context, `${counted(changed, 'job')} ${dryRun ? 'selected' : TEXTS[name].done} so far`);
    }).finally(() => showStatus(context, ''));
  } catch (error) {
    if (changed > 0 && !dryRun)
      printNotice(context, `${counted(changed, 'job')} ${TEXTS[name].done} before this error:`);
    throw error;
  }
}

function changeCommand(name: BulkAction, summary: string): CliCommand {
  const each = command(name, summary).argument(
    '[id]',
    'Id of the job. To change several jobs, omit the id and select them with flags. A job must match all of them.',
  );
  return addClusterFlags(addFilterFlags(each, bulkStatesOf(name), BULK_STATES[name])).option(
    '--dry-run',
    'Print the number of selected jobs, and change nothing.',
  );
}

async function change(
  context: CliContext,
  id: string | undefined,
  flags: ChangeFlags,
  action: Action,
): Promise<void> {
  const filter = filterOf(flags);
  const isFiltered = Object.keys(filter).length > 0;
  if (id === undefined && !isFiltered) {
    throw new CliError('USAGE', 'no jobs are selected', 'give a job id, --function or --state');
  }
  if (id !== undefined && isFiltered) {
    throw new CliError('USAGE', 'a job id cannot be combined with filters', 'omit one of them');
  }
  if (flags.unique !== undefined && flags.function === undefined) {
    throw new CliError('USAGE', '--unique requires --function', 'a unique key belongs to one function');
  }
  const { signal } = context;
  await withClient(context, flags, async (client) => {
    if (id === undefined) {
      await requireKnown(context, flags, client);
      const totals = await changeMany(context, client, flags, action, filter);
      const deletes = action.name === 'delete' && !flags.dryRun;
      const job = deletes ? await remainingJob(context, client, filter) : undefined;
      printTotals(context, flags, action, totals, job === undefined ? undefined : job !== null);
      if (job)
        throw new CliError(
          'CONFLICT',
          `jobs or their descendants remain, such as the ${job.state} job ${job.id}`,
          '"gearmesh jobs erase" removes all jobs of a key. To delete only ended jobs, name their --state',
        );
    } else if (flags.dryRun) {
      const { state, unacknowledged } = await client.get(id, { signal });
      const { name } = action;
      const applies = bulkStatesOf(name).includes(state) && (name !== 'retry' || state !== 'scheduled');
      const changed = Number(name === 'acknowledge' ? unacknowledged : applies);
      printTotals(context, flags, action, { changed, skipped: 0, isExact: true, revision: '' });
    } else {
      const { revision } = await action.one(client, id, signal);
      if (flags.json) printJson(context, { job_id: id, revision });
      else print(context, id);
    }
  });
}

/** A deletion by key or metadata is meant for all jobs of a customer, but it takes only those that have ended, and no descendants. */
async function remainingJob(
  context: CliContext,
  client: Client,
  filter: JobFilter,
): Promise<JobInfo | null | undefined> {
  if (filter.states !== undefined || (filter.key === undefined && filter.metadata === undefined))
    return undefined;
  const query = { ...filter, withDescendants: filter.key !== undefined, pageSize: 1, signal: context.signal };
  return (await client.list(query).next()).value ?? null;
}

async function changeMany(
  context: CliContext,
  client: Client,
  flags: ChangeFlags,
  action: Action,
  filter: JobFilter,
): Promise<Totals> {
  const { signal } = context;
  const { name } = action;
  const { dryRun = false } = flags;
  const { groupId, errorCode, errorSignature, metadata, since, until, unacknowledged } = filter;
  // Scripts cancel by function, state, key or schedule without --yes.
  const isSearch = [groupId, errorCode, errorSignature, metadata, since, until, unacknowledged].some(
    (condition) => condition !== undefined,
  );
  const asks = name === 'delete' || (name === 'cancel' && isSearch);
  let asOf: string | undefined;
  if (asks && !dryRun && !flags.yes) {
    const found = await action.many(client, filter, { dryRun: true, signal });
    if (found.changed === 0) return found;
    await confirm(
      context,
      `${name} ${counted(found.changed, 'job')} in the namespace ${printable(namespaceOf(context, flags))}`,
    );
    asOf = found.asOf;
  }
  return withProgress(context, name, dryRun, (onProgress) =>
    action.many(client, filter, { dryRun, asOf, onProgress, signal }),
  );
}

function printTotals(
  context: CliContext,
  flags: ChangeFlags,
  { name }: { readonly name: keyof typeof TEXTS },
  totals: Totals,
  remains?: boolean,
): void {
  const { changed, skipped, isExact, revision } = totals;
  const { dryRun = false } = flags;
  if (flags.json) {
    printJson(context, {
      jobs: changed,
      missed: skipped,
      revision: revision || null,
      exact: isExact,
      dry_run: dryRun,
      jobs_remain: remains,
    });
  } else {
    const { done, whySkipped } = TEXTS[name];
    const others = skipped === 0 ? '' : `; ${skipped} skipped (${whySkipped})`;
    print(
      context,
      `${isExact ? '' : 'at least '}${counted(changed, 'job')} ${dryRun ? 'would be ' : ''}${done}${others}`,
    );
  }
  // The jobs that the other actions skip have ended or are gone, which is what those actions are for.
  if (skipped > 0 && !dryRun && (name === 'retry' || name === 'move'))
    throw new CliError(
      'CONFLICT',
      `${counted(skipped, 'job was', 'jobs were')} not ${TEXTS[name].done}`,
      HINTS[name],
    );
}
