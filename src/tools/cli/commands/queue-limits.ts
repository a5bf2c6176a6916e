import { Option } from 'commander';
import type {
  FlowLimits,
  JobsMax,
  KeyInfo,
  Limit,
  ListKeysOptions,
  QueueInfo,
} from '../../../sdk/client/index.js';
import { flowJson, keyJson } from '../../../shared/model/json-shapes.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, fieldsText, print, printJson, printNotice, table } from '../context.js';
import { countLimit, duration, ifAnyGiven, oneOf, rateLimit, wholeNumber } from '../flags/values.js';
import { addCreateFlag, type CreateFlags, requireQueueOrCreate } from '../known-queue.js';
import { HELD_BY, limitText } from '../output/limit-text.js';
import { timeText } from '../output/terminal.js';

interface RateFlags extends CreateFlags {
  readonly running?: number;
  readonly rate?: Limit;
}

interface LimitFlags extends RateFlags {
  readonly keyRunning?: number;
  readonly keyRate?: Limit;
  readonly ordered?: boolean;
  readonly stopAfterFailure?: boolean;
  readonly jobsMax?: number;
}

const RATE_NOTE = `A RATE is a number of starts in a window of 10ms to 1d, e.g. 10/s, 100/min or 500/15min. The value "none" removes a
limit. Limits count the jobs of all workers at all nodes (docs/using/limits.md).`;

export function limitCommand(context: CliContext): CliCommand {
  const limit = command(
    'limit',
    'Show or change the limits of a function. Limits without a flag keep their values.',
  )
    .argument('<function>', 'Function of the queue.')
    .option('--running <N>', 'Maximum number of running jobs.', countLimit)
    .option('--rate <RATE>', 'Maximum rate at which jobs start.', rateLimit)
    .option('--key-running <N>', 'Maximum number of running jobs of each key.', countLimit)
    .option('--key-rate <RATE>', 'Maximum rate at which the jobs of each key start.', rateLimit)
    .option('--ordered', 'Run the jobs of each key one at a time, in order.')
    .option('--no-ordered', 'Turn --ordered and --stop-after-failure off.')
    .option(
      '--stop-after-failure',
      'After a job fails, start no job of its key until it is retried or deleted. Needs ordered keys.',
    )
    .option('--no-stop-after-failure', 'Turn --stop-after-failure off.')
    .option(
      '--jobs-max <N>',
      'Reject submissions of all priorities while this many jobs are unfinished, or failed and unacknowledged.',
      countLimit,
    );
  return addClusterFlags(addCreateFlag(limit))
    .note(RATE_NOTE)
    .example(
      'gearmesh queues limit sync --running 200 --key-running 5 --key-rate 100/min --create',
      'Limit a function and each of its keys, also before its first job',
    )
    .action((fn: string, flags: LimitFlags) =>
      withClient(context, flags, async (client) => {
        const { signal } = context;
        const changes = limitChangesOf(flags);
        if (changes) await requireQueueOrCreate(context, flags, client, fn);
        const change = changes && (await client.queues.limit(fn, changes, { signal }));
        const queue = await client.queues.get(fn, { signal });
        if (!flags.json) return print(context, fieldsText({ function: fn, ...limitFields(queue) }));
        printJson(context, {
          function: fn,
          flow: flowJson(queue.flow),
          jobs_max: queue.jobsMax,
          revision: change?.revision ?? null,
        });
      }),
    );
}

export function limitChangesOf(flags: LimitFlags): (FlowLimits & JobsMax) | undefined {
  const { jobsMax } = flags;
  return ifAnyGiven({
    ...ifAnyGiven({
      all: ifAnyGiven({ running: flags.running, ...flags.rate }),
      perKey: ifAnyGiven({ running: flags.keyRunning, ...flags.keyRate }),
      ordered: flags.ordered,
      stopAfterFailure: flags.stopAfterFailure,
    }),
    ...ifAnyGiven({ high: jobsMax, normal: jobsMax, low: jobsMax }),
  });
}

export function limitFields({ flow, jobsMax, sharedLimit }: QueueInfo): Record<string, string> {
  const maxima = Object.entries(jobsMax).filter(([, max]) => max > 0);
  return {
    'all jobs': limitText(flow.all),
    'each key': limitText(flow.perKey),
    ordered: flow.stopAfterFailure ? 'yes, stops after a failure' : flow.ordered ? 'yes' : 'no',
    'shared limit': sharedLimit?.name ?? '',
    'jobs max': maxima.map(([priority, max]) => `${max} ${priority}`).join(', '),
  };
}

interface KeysFlags extends ClusterFlags {
  readonly sort: ListKeysOptions['order'];
  readonly limit: number;
}

export function keysCommand(context: CliContext): CliCommand {
  const list = command('keys', 'List the keys of a function that are in use, and what holds their jobs back.')
    .argument('<function>', 'Function of the queue.')
    .option(
      '--sort <ORDER>',
      'Which keys are listed first: waiting, running or oldest.',
      oneOf('waiting', 'running', 'oldest'),
      'waiting',
    )
    .option('--limit <N>', 'Maximum number of keys, up to 1000.', wholeNumber(1, 1_000), 50);
  return addClusterFlags(list)
    .example('gearmesh queues keys sync --sort oldest', 'Show the keys whose jobs have waited longest')
    .action((fn: string, flags: KeysFlags) =>
      withClient(context, flags, async (client) => {
        const { signal } = context;
        const keys: KeyInfo[] = [];
        for await (const key of client.queues.keys(fn, { order: flags.sort, pageSize: flags.limit, signal }))
          keys.push(key);
        const total =
          keys.length < flags.limit ? keys.length : (await client.queues.get(fn, { signal })).keys;
        const more = total > keys.length;
        if (flags.json) return printJson(context, { function: fn, keys: keys.map(keyJson), more });
        print(context, keyTable(context, keys));
        if (more) printNotice(context, `these are the first ${keys.length} of ${total} keys`);
      }),
    );
}

function keyTable(context: CliContext, keys: readonly KeyInfo[]): string {
  const rows = keys.map((key) => [
    key.key,
    key.waiting,
    key.scheduled,
    key.running,
    key.weight,
    timeText(context, key.oldestWaitingSince),
    heldBy(key),
  ]);
  return table(['key', 'queued', 'scheduled', 'running', 'weight', 'oldest queued', 'held by'], rows);
}

function heldBy({ held }: KeyInfo): string {
  return held === undefined ? '' : `${HELD_BY[held.reason]} ${held.blockedBy}`.trim();
}

interface KeyFlags extends RateFlags {
  readonly resetLimits?: boolean;
  readonly weight?: number;
  readonly pause?: number;
  readonly resume?: boolean;
}

const KEY_NOTE = `The first --running or --rate gives the key its own copy of the function's limits for each key. Later changes of
--key-running and --key-rate do not affect that copy.`;

export function keyCommand(context: CliContext): CliCommand {
  const one = command(
    'key',
    'Show or change the limits, weight and pause of one key. Properties without a flag keep their values.',
  )
    .argument('<function>', 'Function of the queue.')
    .argument('<key>', 'The key.')
    .option('--running <N>', 'Maximum number of running jobs of this key.', countLimit)
    .option('--rate <RATE>', 'Maximum rate at which the jobs of this key start.', rateLimit)
    .addOption(
      new Option('--reset-limits', "Use the function's limits for each key again.").conflicts([
        'running',
        'rate',
      ]),
    )
    .option(
      '--weight <N>',
      'Share of the workers relative to other keys, 1 to 1000. Initially 1.',
      wholeNumber(1, 1_000),
    )
    .option('--pause <DURATION>', 'Start no job of this key for this time, e.g. 10m.', duration)
    .addOption(new Option('--resume', 'End the pause.').conflicts('pause'));
  return addClusterFlags(addCreateFlag(one))
    .note(`${KEY_NOTE}\n\n${RATE_NOTE}`)
    .example(
      'gearmesh queues key sync acme --weight 3 --pause 10m',
      'Give a key three times the usual share, and pause it',
    )
    .action((fn: string, name: string, flags: KeyFlags) =>
      withClient(context, flags, async (client) => {
        const { signal } = context;
        const changes = ifAnyGiven({
          limit: flags.resetLimits ? null : ifAnyGiven({ running: flags.running, ...flags.rate }),
          weight: flags.weight,
          pauseMs: flags.resume ? 0 : flags.pause,
        });
        if (changes) await requireQueueOrCreate(context, flags, client, fn);
        const change = changes && (await client.queues.limitKey(fn, name, changes, { signal }));
        const key = await client.queues.getKey(fn, name, { signal });
        if (flags.json)
          printJson(context, { function: fn, ...keyJson(key), revision: change?.revision ?? null });
        else print(context, keyText(context, key, await client.queues.get(fn, { signal })));
      }),
    );
}

function keyText(context: CliContext, key: KeyInfo, { flow }: QueueInfo): string {
  return fieldsText({
    key: key.key,
    jobs: `${key.waiting} queued, ${key.scheduled} scheduled, ${key.running} running`,
    limits: `${limitText(key.limit ?? flow.perKey)} (${key.limit === undefined ? 'as for each key' : 'set for this key'})`,
    weight: key.weight,
    'pause ends': timeText(context, key.pausedUntil),
    'held by': heldBy(key),
  });
}
