import { JOB_STATES } from '../../../cluster/state/types.js';
import type { Client, JobState, QueueInfo } from '../../../sdk/client/index.js';
import { roughly } from '../../../shared/base/text/phrases.js';
import { queueJson } from '../../../shared/model/json-shapes.js';
import { addClusterFlags, type ClusterFlags, nextCommand, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { fieldsText, print, printJson, table } from '../context.js';
import { someOf } from '../flags/values.js';
import { addCreateFlag, type CreateFlags, requireQueue, requireQueueOrCreate } from '../known-queue.js';
import { counted } from '../output/plural.js';
import { timeText } from '../output/terminal.js';
import { defaultsCommand, defaultsText } from './queue-defaults.js';
import { keyCommand, keysCommand, limitCommand, limitFields } from './queue-limits.js';

export function queuesCommand(context: CliContext): CliCommand {
  const queues = command(
    'queues',
    'Show, limit, pause, empty and delete queues. Each function has one queue.',
  )
    .example('gearmesh queues list', 'List all queues of a namespace')
    .example('gearmesh queues pause reverse', 'Pause the queue of a function');
  queues.addCommand(listCommand(context));
  queues.addCommand(getCommand(context));
  queues.addCommand(defaultsCommand(context));
  queues.addCommand(limitCommand(context));
  queues.addCommand(keysCommand(context));
  queues.addCommand(keyCommand(context));
  queues.addCommand(pauseCommand(context));
  queues.addCommand(resumeCommand(context));
  queues.addCommand(purgeCommand(context));
  queues.addCommand(dropCommand(context));
  return queues;
}

function listCommand(context: CliContext): CliCommand {
  return addClusterFlags(command('list', 'List queues.'))
    .option('--all-namespaces', 'List the queues of all namespaces.')
    .example('gearmesh queues list', 'List the queues of a namespace')
    .example('gearmesh queues list --all-namespaces --json', 'Print all queues as JSON: {"queues":[…]}')
    .action((flags: ClusterFlags & { readonly allNamespaces?: boolean }) =>
      withClient(context, flags, async (client) => {
        const { allNamespaces = false } = flags;
        const queues = await client.queues.list({ allNamespaces, signal: context.signal });
        if (flags.json) printJson(context, { queues: queues.map(queueJson) });
        else print(context, queueTable(context, queues, allNamespaces));
      }),
    );
}

export function queueTable(
  context: CliContext,
  queues: readonly QueueInfo[],
  withNamespace: boolean,
): string {
  const rows = queues.map((q) => [
    ...(withNamespace ? [q.namespace] : []),
    q.function,
    q.waiting.high + q.waiting.normal + q.waiting.low,
    q.inBackoff === 0 ? q.scheduled : `${q.scheduled} (${q.inBackoff} in backoff)`,
    q.running,
    q.totals.succeeded,
    q.totals.failed,
    q.workers,
    timeText(context, q.oldestWaitingSince),
    remarks(q),
  ]);
  const head = [
    'function',
    'queued',
    'scheduled',
    'running',
    'succeeded so far',
    'failed so far',
    'workers',
    'oldest queued',
    '',
  ];
  return table(withNamespace ? ['namespace', ...head] : head, rows);
}

function remarks(queue: QueueInfo): string {
  const { paused, pausedByRestore, held, unacknowledged, drainedWorkers = 0 } = queue;
  const own = defaultsText(queue);
  const parts = [
    pausedByRestore ? 'paused by a restore' : paused ? 'paused' : held > 0 && `${held} held by limits`,
    drainedWorkers > 0 && counted(drainedWorkers, 'drained worker'),
    unacknowledged > 0 && counted(unacknowledged, 'unacknowledged failure'),
    own !== '' && `defaults: ${own}`,
  ];
  return parts.filter(Boolean).join('; ');
}

function getCommand(context: CliContext): CliCommand {
  const get = command('get', 'Show one queue with its failed jobs, limits and defaults.');
  return addClusterFlags(get.argument('<function>', 'Function of the queue.'))
    .example('gearmesh queues get reverse', 'Show the queue of "reverse"')
    .action((fn: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const queue = await client.queues.get(fn, { signal: context.signal });
        if (flags.json) printJson(context, queueJson(queue));
        else print(context, queueText(context, flags, queue));
      }),
    );
}

function queueText(context: CliContext, flags: ClusterFlags, queue: QueueInfo): string {
  const { waiting, kept, totals } = queue;
  const queued = waiting.high + waiting.normal + waiting.low;
  const retry = { name: 'jobs retry', flags: { function: queue.function, state: 'scheduled' } };
  const failures = { name: 'jobs failures', flags: { function: queue.function } };
  return fieldsText({
    function: queue.function,
    paused: queue.pausedByRestore ? 'yes, by a restore' : queue.paused ? 'yes' : '',
    workers: queue.workers,
    'drained workers': queue.drainedWorkers ?? '',
    jobs: `${queued} queued, ${queue.scheduled} scheduled, ${queue.running} running`,
    'in backoff':
      queue.inBackoff === 0
        ? ''
        : `${queue.inBackoff}; to run them now: ${nextCommand(context, flags, retry)}`,
    'held by limits': queue.held || '',
    'oldest queued': timeText(context, queue.oldestWaitingSince),
    'ended so far': `${totals.succeeded} succeeded, ${totals.failed} failed, ${totals.cancelled} cancelled or skipped, ${totals.expired} expired`,
    'failed jobs': `${kept.failed} kept, ${queue.unacknowledged} unacknowledged, ${totals.failedEvicted} evicted`,
    results: evictionText(queue),
    ...limitFields(queue),
    defaults: defaultsText(queue) || 'none',
    next: kept.failed === 0 ? '' : nextCommand(context, flags, failures),
  });
}

function evictionText({ resultEviction }: QueueInfo): string {
  if (resultEviction === undefined) return '';
  const { keptForMs, cause } = resultEviction;
  return `last only ${roughly(Math.max(1_000, keptForMs))} so far: older ones were evicted because of ${cause}`;
}

interface PauseFlags extends CreateFlags {
  readonly all?: boolean;
  readonly restored?: boolean;
}

function pauseCommand(context: CliContext): CliCommand {
  const pause = command('pause', 'Pause a queue: no more jobs of the function start. Running jobs continue.')
    .argument('[function]', 'Function of the queue. Required without --all.')
    .option(
      '--all',
      'Pause all queues of the namespace, and each new one until "gearmesh queues resume --all".',
    );
  return addClusterFlags(addCreateFlag(pause))
    .example('gearmesh queues pause reverse', 'Pause the queue of "reverse"')
    .action((fn: string | undefined, flags: PauseFlags) => {
      if ((fn === undefined) === (flags.all === undefined))
        pause.error('error: name a function, or pass --all without one');
      return fn === undefined
        ? setSeveral(context, flags, 'pauseAll')
        : setPaused(context, flags, fn, 'pause');
    });
}

function resumeCommand(context: CliContext): CliCommand {
  const resume = command('resume', 'Resume a paused queue.')
    .argument('[function]', 'Function of the queue. Required without --all and --restored.')
    .option(
      '--all',
      'Resume the queues that "gearmesh queues pause --all" has paused. Other paused queues stay paused.',
    )
    .option(
      '--restored',
      'Resume the queues that "gearmesh backup restore" has paused, in all namespaces. Queues that "gearmesh queues pause" has paused stay paused.',
    );
  return addClusterFlags(resume)
    .example('gearmesh queues resume reverse', 'Resume the queue of "reverse"')
    .example('gearmesh queues resume --restored', 'Let jobs start again after a restore')
    .action((fn: string | undefined, flags: PauseFlags) => {
      if ([fn, flags.all, flags.restored].filter((given) => given !== undefined).length !== 1)
        resume.error('error: name a function, or pass --restored or --all without one');
      if (fn !== undefined) return setPaused(context, flags, fn, 'resume');
      return setSeveral(context, flags, flags.all ? 'resumeAll' : 'resumeRestored');
    });
}

function setSeveral(
  context: CliContext,
  flags: ClusterFlags,
  name: 'pauseAll' | 'resumeAll' | 'resumeRestored',
): Promise<void> {
  return withClient(context, flags, async (client) => {
    const { queues, revision, isExact } = await client.queues[name]({ signal: context.signal });
    const done = name === 'pauseAll' ? 'paused' : 'resumed';
    if (flags.json) printJson(context, { queues, revision, exact: isExact });
    else print(context, `${isExact ? '' : 'at least '}${counted(queues, 'queue')} ${done}`);
  });
}

function setPaused(
  context: CliContext,
  flags: ClusterFlags,
  fn: string,
  name: 'pause' | 'resume',
): Promise<void> {
  return withClient(context, flags, async (client) => {
    await (name === 'pause' ? requireQueueOrCreate : requireQueue)(context, flags, client, fn);
    const { revision } = await client.queues[name](fn, { signal: context.signal });
    if (flags.json) printJson(context, { function: fn, paused: name === 'pause', revision });
    else print(context, `${fn}: ${name === 'pause' ? 'paused' : 'resumed'}`);
  });
}

interface PurgeFlags extends ClusterFlags {
  readonly state?: readonly JobState[];
  readonly dryRun?: boolean;
}

function purgeCommand(context: CliContext): CliCommand {
  const states = JOB_STATES.filter((state) => state !== 'running');
  const purge = command(
    'purge',
    'Delete the queued and scheduled jobs of a function, or the jobs that --state selects. Running jobs cannot be deleted.',
  )
    .argument('<function>', 'Function of the queue.')
    .option(
      '--state <STATE>',
      `Delete jobs in this state. Separate several states by commas. The states are ${states.join(', ')}. Default: scheduled and queued.`,
      someOf(...states),
    )
    .option('--dry-run', 'Print the number of selected jobs, and change nothing.');
  return addClusterFlags(purge)
    .example('gearmesh queues purge reverse', 'Delete all queued and scheduled jobs')
    .example('gearmesh queues purge reverse --state failed', 'Delete the failed jobs')
    .action((fn: string, flags: PurgeFlags) =>
      withClient(context, flags, async (client) => {
        await requireQueue(context, flags, client, fn);
        if (flags.dryRun) {
          const jobs = await countJobs(context, client, fn, flags.state ?? ['scheduled', 'queued']);
          if (flags.json) printJson(context, { function: fn, jobs, revision: null, dry_run: true });
          else print(context, `${fn}: ${counted(jobs, 'job')} would be deleted`);
          return;
        }
        const { jobs, revision, isExact } = await client.queues.purge(fn, flags.state, {
          signal: context.signal,
        });
        if (flags.json) printJson(context, { function: fn, jobs, revision, exact: isExact });
        else print(context, `${fn}: ${isExact ? '' : 'at least '}${counted(jobs, 'job')} deleted`);
      }),
    );
}

async function countJobs(
  { signal }: CliContext,
  client: Client,
  fn: string,
  states: readonly JobState[],
): Promise<number> {
  const { waiting, scheduled, running, kept } = await client.queues.get(fn, { signal });
  const counts = { ...kept, scheduled, running, queued: waiting.high + waiting.normal + waiting.low };
  return [...new Set(states)].reduce((sum, state) => sum + counts[state], 0);
}

const DROP_NOTES = 'If the function is used again, it gets a new queue without limits and defaults.';

function dropCommand(context: CliContext): CliCommand {
  const summary =
    'Delete a queue with its ended jobs, counters, limits and defaults. The queue must have no workers, unfinished jobs or unacknowledged failures.';
  return addClusterFlags(command('drop', summary).argument('<function>', 'Function of the queue.'))
    .note(DROP_NOTES)
    .example(
      'gearmesh queues drop old-report',
      'Delete a queue that is no longer used; it then does not count towards limits.functions-max',
    )
    .action((fn: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const { jobs, revision } = await client.queues.drop(fn, { signal: context.signal });
        if (flags.json) printJson(context, { function: fn, jobs, revision });
        else print(context, `${fn}: deleted, with ${counted(jobs, 'ended job')}`);
      }),
    );
}
