import { readdirSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, dirname, join } from 'node:path';
import type { Client } from '../../../sdk/client/index.js';
import { ICU_ZONE_DATA } from '../../../shared/base/time/zone-data.js';
import { type AgentFile, originOf, STANDARD_INPUT } from '../../agent/importers/agent-file.js';
import { type CronEntry, cronEntries } from '../../agent/importers/cron-entries.js';
import { type CronLine, readCrontab } from '../../agent/importers/crontab.js';
import { ACTIVE_NAME, kindOf, liveTwinOf } from '../../agent/importers/live-crontabs.js';
import { Findings } from '../../agent/importers/types.js';
import { CliError } from '../cli-error.js';
import { type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { DEFAULT_ENDPOINT, endpointList } from '../cluster/connection.js';
import { type CliContext, printNotice } from '../context.js';
import { readTextOrInput } from '../read-payload.js';
import { FILE_MIB_MAX, type HostImportFlags, isPrivate, openAgentFile, runImport } from './import-run.js';

export interface CrontabFlags extends ClusterFlags, HostImportFlags {
  readonly user?: string;
  readonly system?: boolean;
  readonly name?: string;
  readonly zone?: string;
  readonly anyHost?: boolean;
  readonly paused?: boolean;
  readonly overlap?: 'allow' | 'skip' | 'replace';
}

interface Source {
  readonly file: string;
  /** Undefined if each line names its user. */
  readonly user: string | undefined;
  /** Part of the names of its functions. */
  readonly name: string;
}

export async function importCrontab(
  context: CliContext,
  paths: readonly string[],
  given: CrontabFlags,
): Promise<void> {
  const file = openAgentFile(given);
  const flags = withClusterOf(file, given, context);
  const timeZone = zoneOf(flags);
  const findings = new Findings();
  const sources = paths.flatMap(filesOf).flatMap((path) => sourceOf(path, flags, findings) ?? []);
  const prefix = flags.anyHost ? 'cron' : `cron/${file.setting('name')[0] ?? hostname()}`;
  const sets = new Map<string, CronEntry[]>();
  const emptied: string[] = [];
  const linesOf = new Map<string, CronLine[]>();
  const overlap = flags.overlap ?? 'allow';
  for (const source of sources) {
    const set = `${prefix}/${source.name}`;
    requireOwnSet(set, source, sets.has(set), file, flags);
    const text = await readTextOrInput(
      context,
      'crontab',
      source.file === STANDARD_INPUT ? '-' : source.file,
      FILE_MIB_MAX,
    );
    const { rejected } = findings;
    const lines = readCrontab(source.file, text, source.user, findings);
    if (!flags.paused && !flags.dryRun) requireNotLive(source, lines);
    linesOf.set(set, lines);
    const options = {
      set,
      timeZone,
      overlap,
      isPaused: flags.paused === true,
      nowWall: Date.now(),
    };
    // Empty standard input may come from a command that has failed.
    if (lines.length === 0 && findings.rejected === rejected && source.file !== STANDARD_INPUT)
      emptied.push(set);
    else if (lines.length === 0)
      printNotice(context, `${source.file} has no commands; an earlier import of it stays`);
    sets.set(set, cronEntries(lines, options, findings));
  }
  /** A crontab without a valid line leaves its set unchanged. */
  const setsOf = (entries: readonly { name: string }[]): string[] => [
    ...new Set(entries.map(({ name }) => dirname(name))),
  ];
  const folders = paths.map(originOf);
  const orphans = file.orphans.filter(
    ({ name, origin }) =>
      name.startsWith('cron/') && !sets.has(dirname(name)) && folders.includes(dirname(origin!)),
  );
  orphans.push(
    ...file.present.filter(({ name, origin }) => origin !== undefined && emptied.includes(dirname(name))),
  );
  const start = flags.paused
    ? '\nTo start the schedules, take the crontab away from cron, and import it again without --paused.'
    : '';
  await runImport(context, flags, {
    file,
    orphans,
    findings,
    isPrivate: sources.some(({ file }) => isPrivate(file)),
    entries: [...sets.values()].flat(),
    removedFor: (entries) =>
      file.present.filter(
        ({ section, name }) =>
          setsOf(entries).includes(dirname(name)) &&
          !entries.some((one) => one.name === name && one.section === section),
      ),
    describe: ({ schedule }) =>
      schedule === undefined
        ? '@reboot'
        : `${schedule.cron}  ${schedule.timeZone}${schedule.paused ? '  paused' : ''}`,
    apply: (entries, write) =>
      withClient(context, flags, async (client) => {
        const apply = async (dryRun: boolean): Promise<string[]> => {
          const changed: string[] = [];
          for (const set of setsOf([...entries, ...(flags.prune ? orphans : [])])) {
            const schedules = entries.flatMap(
              ({ name, schedule }) => (dirname(name) === set && schedule) || [],
            );
            const applied = await client.schedules.apply(set, schedules, {
              dryRun,
              allowEmpty: true,
              signal: context.signal,
            });
            changed.push(...[...applied.created, ...applied.changed].map((name) => `${set}/${name}`));
          }
          return changed;
        };
        for (const set of setsOf(entries))
          await requireSameChoices(context, client, set, linesOf.get(set) ?? [], flags, {
            timeZone,
            overlap,
          });
        await apply(true);
        write();
        return apply(false);
      }),
    nextStep: `Unlike in cron, each exit code other than 0 is recorded as a failed job. It is not retried.\nRun "gearmesh agent update", or start the agent.${start}\nKeep the crontab whole: another import removes the lines that it lacks.`,
  });
  if (!file.exists && !flags.dryRun && [flags.tlsCa, context.environment.GEARMESH_TLS_CA].some(Boolean))
    printNotice(context, `add tls-ca and a credential with the role worker to ${file.path}`);
}

function requireNotLive({ file }: Source, lines: readonly CronLine[]): void {
  const live = file !== STANDARD_INPUT && kindOf(file) !== undefined ? lines[0] : liveTwinOf(lines);
  if (live === undefined) return;
  throw new CliError(
    'CONFLICT',
    `cron still reads ${live.place.file}:${live.place.line}, so the line would run twice; nothing was changed`,
    'import with --paused, or move the crontab out of the folders of cron first',
  );
}

/** Throws if the default of an omitted flag would change the schedules of an earlier import. */
async function requireSameChoices(
  { signal }: CliContext,
  client: Client,
  set: string,
  lines: readonly CronLine[],
  flags: CrontabFlags,
  defaults: { readonly timeZone: string; readonly overlap: string },
): Promise<void> {
  const zones = lines.map(({ variables }) => variables.CRON_TZ || defaults.timeZone);
  const usesDefault = lines.some(({ variables }) => !variables.CRON_TZ);
  const refuse = (flag: string, present: string, other: string): never => {
    throw new CliError(
      'CONFLICT',
      `the schedules of ${set} have --${flag} ${present}; nothing was changed`,
      `keep that with --${flag} ${present}, or change it with --${flag} ${other}`,
    );
  };
  for await (const { timing } of client.schedules.list({ set, signal })) {
    const { timeZone = 'UTC', overlap = 'allow' } = timing ?? {};
    const isKnown = zones.some((zone) => zone.toLowerCase() === timeZone.toLowerCase());
    if (flags.zone === undefined && usesDefault && !isKnown) refuse('zone', timeZone, defaults.timeZone);
    if (flags.overlap === undefined && overlap !== defaults.overlap)
      refuse('overlap', overlap, defaults.overlap);
  }
}

/** The schedules must be where the agent takes its jobs. */
function withClusterOf(file: AgentFile, flags: CrontabFlags, context: CliContext): CrontabFlags {
  const { environment } = context;
  const endpoint =
    flags.endpoint ??
    (environment.GEARMESH_ENDPOINT ? endpointList(environment.GEARMESH_ENDPOINT) : undefined);
  const namespace = flags.namespace ?? (environment.GEARMESH_NAMESPACE || undefined);
  const isUnbound = ['endpoints', 'namespace', 'functions', 'gearman'].every(
    (key) => file.setting(key).length === 0,
  );
  if (isUnbound) file.begin({ endpoints: endpoint, namespace });
  const nodes = endpointList(file.setting('endpoints').join() || DEFAULT_ENDPOINT);
  if (endpoint?.every((one) => !nodes.includes(one)))
    printNotice(
      context,
      `warning: the agent takes its jobs from ${nodes}, which must be in the cluster of ${endpoint}`,
    );
  const [own = 'default'] = file.setting('namespace');
  if (namespace !== undefined && namespace !== own)
    throw new CliError(
      'USAGE',
      `the agent of ${file.path} takes jobs of the namespace ${own}, not ${namespace}`,
    );
  return { ...flags, namespace: own, endpoint: endpoint ?? nodes };
}

function zoneOf({ zone }: CrontabFlags): string {
  const name: string = zone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone ?? '';
  if (name !== '' && ICU_ZONE_DATA.offsetsOf(name.toLowerCase()) !== null) return name;
  const problem =
    zone === undefined ? 'the time zone of this host is unknown' : `--zone: unknown time zone "${zone}"`;
  throw new CliError('USAGE', problem, 'name it with --zone, for example --zone Europe/Berlin');
}

function filesOf(path: string): string[] {
  try {
    if (path !== '-' && statSync(path).isDirectory())
      return readdirSync(path)
        .sort()
        .map((name) => join(path, name));
  } catch {
    // Reading the path reports the cause.
  }
  return [path];
}

/** The format is never guessed from the content: `backup`, `mail` and `sync` are both users and programs. */
function sourceOf(path: string, flags: CrontabFlags, findings: Findings): Source | undefined {
  const [name, kind] = [basename(path), path === '-' ? undefined : kindOf(path)];
  const file = path === '-' ? STANDARD_INPUT : path === STANDARD_INPUT ? `./${path}` : path;
  const isDropIn = kind === 'drop-in';
  if (isDropIn && !ACTIVE_NAME.test(name)) {
    if (!name.startsWith('.'))
      findings.note({ file, line: 1 }, 'skipped: cron ignores a file with such a name');
    return undefined;
  }
  const isSystem = flags.system || isDropIn || kind === 'system';
  const isSpool = kind === 'spool';
  if (isSystem && flags.user !== undefined)
    throw new CliError('USAGE', `each line of ${file} names its user`, 'remove --user');
  const user = isSystem ? undefined : (flags.user ?? (isSpool ? name : undefined));
  if (!isSystem && user === undefined) {
    const hint = 'add --user NAME for the crontab of a user, or --system if each line names its user';
    throw new CliError('USAGE', `the user of the commands in ${file} is unknown`, hint);
  }
  return {
    file,
    user,
    name: flags.name ?? (user !== undefined && (isSpool || path === '-') ? `user-${user}` : basename(file)),
  };
}

/** An import removes the entries of its set that the crontab lacks, so two crontabs must not share a set by accident. */
function requireOwnSet(
  set: string,
  { file }: Source,
  isTaken: boolean,
  agent: AgentFile,
  flags: CrontabFlags,
): void {
  if (isTaken)
    throw new CliError(
      'USAGE',
      `two of the files would both become ${set}`,
      'import each with its own --name',
    );
  const other = agent.present.find(({ name, origin }) => dirname(name) === set && origin !== originOf(file));
  if (other === undefined || flags.name !== undefined || basename(set).startsWith('user-')) return;
  throw new CliError(
    'CONFLICT',
    `${agent.path} has ${other.name} from ${other.origin ?? 'another source'}`,
    `choose another --name, or replace those entries with --name ${basename(set)}`,
  );
}
