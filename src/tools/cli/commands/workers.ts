import type { Client, WorkerInfo } from '../../../sdk/client/index.js';
import { counted } from '../../../shared/base/text/phrases.js';
import { CliError } from '../cli-error.js';
import {
  addClusterFlags,
  type ClusterFlags,
  namespaceOf,
  nextCommand,
  withClient,
} from '../cluster/cluster-client.js';
import { type CliCommand, command } from '../command.js';
import { type CliContext, print, printJson, printNotice, table } from '../context.js';

type Flags = ClusterFlags & { readonly allNamespaces?: boolean; readonly wait?: boolean };

const FUNCTIONS_SHOWN = 5;

export function workersCommand(context: CliContext): CliCommand {
  const list = addClusterFlags(
    command('list', 'List workers with their failed attempts of the last 10 minutes, and all drains.'),
  )
    .option('--all-namespaces', 'List the workers of all namespaces.')
    .example('gearmesh workers list', 'Find the worker whose jobs fail')
    .example('gearmesh workers list --all-namespaces --json', 'Print all workers as JSON: {"workers":[…]}')
    .action((flags: Flags) => withClient(context, flags, (client) => show(context, flags, client)));
  const drain = addClusterFlags(
    command(
      'drain',
      'Give no further jobs to a worker, or to all workers of a host, until "workers resume". Running jobs continue.',
    ),
    { timeout: 'Longest time to wait, e.g. 10m. With --wait, the default is no limit.' },
  )
    .argument(
      '<name>',
      'Name or host in "workers list". Only a host also covers restarted processes, whose default names change.',
    )
    .option('--wait', 'Wait until the jobs of these workers have ended. The exit code is 0 only then.')
    .option('--all-namespaces', 'Drain in each namespace that has such a worker.')
    .example('gearmesh workers drain web-3 --wait --timeout 10m', 'Empty a machine before its shutdown')
    .action((name: string, flags: Flags) =>
      withClient(context, flags, (client) => drainWorkers(context, flags, client, name)),
    );
  const resume = addClusterFlags(command('resume', 'End a drain.'))
    .argument('<name>', 'Name or host that was drained.')
    .option('--all-namespaces', 'Resume in each namespace that has such a worker or drain.')
    .example('gearmesh workers resume web-3', 'Give jobs to the machine again')
    .action((name: string, flags: Flags) =>
      withClient(context, flags, async (client) => {
        const { signal } = context;
        for (const namespace of await namespacesOf(context, flags, client, name))
          await withClient(context, { ...flags, namespace }, ({ workers }) =>
            workers.resume(name, { signal }),
          );
        await show(context, flags, client, name);
      }),
    );
  return command('workers', 'List, drain and resume workers.')
    .example('gearmesh workers list', 'List the workers')
    .addCommand(list)
    .addCommand(drain)
    .addCommand(resume);
}

async function namespacesOf(
  context: CliContext,
  flags: Flags,
  client: Client,
  name: string,
): Promise<string[]> {
  if (!flags.allNamespaces) return [namespaceOf(context, flags)];
  const workers = await client.workers.list({ name, allNamespaces: true, signal: context.signal });
  if (workers.length === 0)
    throw new CliError(
      'NOT_FOUND',
      `no worker, host or drain is named ${name}`,
      '"gearmesh workers list --all-namespaces" shows them',
    );
  return [...new Set(workers.map(({ namespace }) => namespace))];
}

async function drainWorkers(context: CliContext, flags: Flags, client: Client, name: string): Promise<void> {
  const { signal } = context;
  const namespaces = await namespacesOf(context, flags, client, name);
  const drainAll = (wait: boolean) =>
    Promise.all(
      namespaces.map((namespace) =>
        withClient(context, { ...flags, namespace }, ({ workers }) =>
          workers.drain(name, {
            wait,
            signal,
            ...(flags.timeout !== undefined && { timeoutMs: flags.timeout }),
          }),
        ),
      ),
    );
  await drainAll(false);
  const workers = await client.workers.list({ name, allNamespaces: true, signal });
  const drained = workers.filter(({ namespace }) => namespaces.includes(namespace));
  const others = workers.filter(({ drain }) => drain === undefined);
  if (others.length > 0)
    printNotice(
      context,
      `${name} also has ${counted(others.length, 'worker')} in other namespaces; add --all-namespaces to drain them`,
    );
  const host = drained.find((one) => one.host !== '' && one.drain?.name !== one.host)?.host;
  if (host !== undefined) {
    const next = nextCommand(context, flags, { name: 'workers drain', args: [host] });
    printNotice(context, `a restarted process can have another name; to drain its whole host: ${next}`);
  }
  if (flags.wait) {
    const jobs = drained.reduce((sum, { running }) => sum + running, 0);
    if (jobs > 0) printNotice(context, `${name} is drained; waiting for ${counted(jobs, 'job')}`);
    await drainAll(true);
  }
  await show(context, flags, client, name);
}

async function show(context: CliContext, flags: Flags, client: Client, name?: string): Promise<void> {
  const { allNamespaces } = flags;
  const workers = await client.workers.list({ name, allNamespaces, signal: context.signal });
  if (flags.json) return printJson(context, { workers: workers.map(workerJson) });
  if (workers.length === 0)
    return printNotice(context, name === undefined ? 'no workers' : `${name}: no workers and no drain`);
  const head = ['namespace', 'worker', 'host', 'state', 'running', 'slots', 'recent failures', 'functions'];
  const rows = workers.map((one) => [
    one.namespace,
    one.name,
    one.host,
    stateText(one),
    one.running,
    one.slots,
    one.recentFailures,
    functionsText(one),
  ]);
  const from = allNamespaces ? 0 : 1;
  print(
    context,
    table(
      head.slice(from),
      rows.map((row) => row.slice(from)),
    ),
  );
}

function stateText({ name, state, running, resting, drain }: WorkerInfo): string {
  if (drain === undefined) return resting ? 'resting after failures' : state;
  const text = `${running > 0 ? 'draining' : 'drained'}${drain.name === name ? '' : ' with its host'}`;
  return state === 'connected' ? text : `${text}, ${state}`;
}

function functionsText({ functions, functionCount }: WorkerInfo): string {
  const more = functionCount - FUNCTIONS_SHOWN;
  return functions.slice(0, FUNCTIONS_SHOWN).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

function workerJson({ functionCount, recentFailures, drain, ...worker }: WorkerInfo): object {
  return {
    ...worker,
    function_count: functionCount,
    recent_failures: recentFailures,
    drain: drain?.name ?? null,
    drained_since: drain?.since.toISOString() ?? null,
  };
}
