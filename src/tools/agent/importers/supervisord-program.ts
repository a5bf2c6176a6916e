/** Converts a section `[program:NAME]` of supervisord. */
import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import { resolve } from 'node:path';
import { suggestion } from '../../../shared/common/similar.js';
import { SYSTEM_PATH } from '../launcher/tools.js';
import { asProgramText, mapValues } from './literal-text.js';
import type { SectionReader } from './supervisord-section.js';
import { flagOf, pairsOf, wholeOf, wordsOf } from './supervisord-values.js';
import { type Entry, Rejection, type Values } from './types.js';

/** Settings of `[supervisord]` that its programs inherit. */
export interface Inherited {
  readonly environment?: Readonly<Record<string, string>>;
  readonly user?: string;
  readonly directory?: string;
  readonly umask?: string;
}

/** Stands for `%(process_num)d` while a value is split into words. Its digits are the width. */
const COPY_MARK = /__gearmesh_copy_(\d+)__/g;
/** The key of supervisord from which each key of the agent comes. */
const SOURCES: Readonly<Record<string, string>> = {
  run: 'command',
  as: 'user',
  directory: 'directory',
  environment: 'environment',
  umask: 'umask',
  copies: 'numprocs',
  'first-copy': 'numprocs_start',
  autostart: 'autostart',
  restart: 'autorestart',
  'normal-exits': 'exitcodes',
  'ready-after': 'startsecs',
  'stop-signal': 'stopsignal',
  'stop-group': 'stopasgroup',
  'kill-after': 'stopwaitsecs',
  log: 'stdout_logfile',
  'error-log': 'stderr_logfile',
};
const LEFT_OUT: readonly (readonly [key: RegExp, why: string])[] = [
  [/^priority$/, 'all programs start and stop together'],
  [/^startretries$/, 'the agent never gives up, and waits up to a minute between two starts'],
  [/^std(out|err)_(capture_maxbytes|events_enabled)$/, 'the agent sends no events'],
  [/^std(out|err)_logfile_(backups|maxbytes)$/, 'the agent rotates no logs'],
  [/^std(out|err)_syslog$/, 'output without a file goes to the log of the agent'],
  [/^serverurl$/, 'the agent has no XML-RPC interface'],
];
/** Targets for which the log of the agent is the equivalent. */
const AGENT_LOG = /^(auto|syslog|\/dev\/(std(out|err)|fd\/[12])|\/proc\/(1|self)\/fd\/[12])$/i;
const NO_LOG = '/dev/null';

/** Throws Rejection. */
export function programOf(name: string, group: string, reader: SectionReader, inherited: Inherited): Entry {
  const define = (variables: Readonly<Record<string, string>> = {}): void => {
    for (const [variable, value] of Object.entries(variables)) reader.names.set(`ENV_${variable}`, value);
  };
  reader.names.set('program_name', name).set('group_name', group);
  define(inherited.environment);
  const copies = reader.optional('numprocs', wholeOf);
  const firstCopy = reader.optional('numprocs_start', wholeOf);
  reader.names
    .set('numprocs', String(copies ?? 1))
    .set('process_num', (zeros) => `__gearmesh_copy_${zeros}__`);
  /** For values that cannot differ between copies. */
  const fixed = (text: string): string =>
    text.replace(COPY_MARK, (_, zeros: string) => {
      if ((copies ?? 1) <= 1) return String(firstCopy ?? 0).padStart(Number(zeros), '0');
      throw new Rejection(
        '%(process_num)d is not supported in a program or a directory: write one section for each',
      );
    });
  const own = reader.optional('environment', pairsOf);
  define(own);
  const processName = reader.optional('process_name', String);
  const environment = {
    // supervisord has no private TMPDIR, and programs keep their locks in the shared one.
    TMPDIR: '/tmp',
    ...(processName !== undefined && { SUPERVISOR_PROCESS_NAME: processName }),
    ...inherited.environment,
    ...own,
  };
  const base = resolve('/', inherited.directory ?? '');
  const directory = resolve(base, reader.optional('directory', fixed) ?? '');
  const run = reader.required('command', (text) => {
    const [program, ...args] = wordsOf(text);
    if (!program) throw new Rejection('is empty');
    return [...programWords(fixed(program), directory, environment, reader), ...args];
  });
  const user = reader.optional('user', String) ?? inherited.user;
  if (user === undefined) reader.note('user', `${name} has no "user", so it runs as ${reader.host.user}`);
  if (copies === 0) reader.note('numprocs', 'numprocs=0 becomes one copy that does not start by itself');
  const isAutomatic = (reader.optional('autostart', flagOf) ?? true) && copies !== 0;
  const values: Values = {
    run: run.map(withCopies),
    as: user === '0' ? 'root' : (user ?? reader.host.user),
    directory,
    environment: mapValues(environment, withCopies),
    umask: (reader.optional('umask', String) ?? inherited.umask)
      ?.replace(/^0[o0]?(?=\d{3})/, '')
      .padStart(3, '0'),
    'new-privileges': true,
    emulate: 'supervisord',
    copies: copies || undefined,
    'first-copy': firstCopy,
    autostart: isAutomatic ? undefined : false,
    ...lifeOf(reader),
    ...logsOf(reader, base),
  };
  reader.noteUnread((key) => {
    const why = LEFT_OUT.find(([pattern]) => pattern.test(key))?.[1];
    if (why !== undefined) return `is left out: ${why}`;
    return `is unknown, and supervisord ignores it too${suggestion(key, Object.values(SOURCES))}`;
  });
  const places = Object.fromEntries(
    Object.entries(SOURCES).map(([key, source]) => [key, reader.placeOf(source)]),
  );
  return { section: 'programs', name, values, place: reader.section.place, places };
}

/** Names the differences that no line of the section causes. */
export function differencesOf({ name, values }: Entry): string {
  const differences = [
    'inherits no variables',
    'loses its background processes when it exits',
    ...(values.restart === 'never' ? [] : ['never becomes FATAL']),
    ...([values.log, values['error-log']].some((log) => log !== undefined && log !== NO_LOG)
      ? ['empties its log file if it writes with ">/dev/stderr" instead of ">&2"']
      : []),
  ];
  return `unlike in supervisord, ${name} ${differences.join(', ')}`;
}

function withCopies(text: string): string {
  return asProgramText(text).replace(COPY_MARK, (_, zeros: string) =>
    Number(zeros) > 1 ? `{copy:${zeros}}` : '{copy}',
  );
}

/** Returns the words that start a program by an absolute path. */
function programWords(
  program: string,
  directory: string,
  { PATH }: Readonly<Record<string, string>>,
  reader: SectionReader,
): string[] {
  if (program.includes('/')) return [program.startsWith('/') ? program : resolve(directory, program)];
  const folders = (PATH ?? `${SYSTEM_PATH}:${reader.host.environment.PATH ?? ''}`).split(':');
  const found = folders
    .filter((folder) => folder.startsWith('/'))
    .find((folder) => existsSync(resolve(folder, program)));
  if (found !== undefined) return [resolve(found, program)];
  reader.note('command', `${program} was not found on this host. It is looked up in PATH at each start`);
  return ['/usr/bin/env', program];
}

/** Returns the keys for restarts and stops. */
function lifeOf(reader: SectionReader): Values {
  const restart = reader.optional('autorestart', (text) => {
    if (/^unexpected$/i.test(text)) return 'on-failure';
    return flagOf(text) ? 'always' : 'never';
  });
  const startSeconds = reader.optional('startsecs', wholeOf) ?? 1;
  if (reader.optional('killasgroup', flagOf) === false)
    reader.note('killasgroup', 'killasgroup=false is left out: SIGKILL always ends all processes of a copy');
  return {
    restart: restart ?? 'on-failure',
    'start-retries':
      restart === 'always' || startSeconds === 0
        ? undefined
        : (reader.optional('startretries', wholeOf) ?? 3),
    'normal-exits': reader.optional('exitcodes', (text) => (text === '' ? [] : text.split(',').map(wholeOf))),
    'ready-after': startSeconds === 1 ? undefined : `${startSeconds}s`,
    'stop-signal': reader.optional('stopsignal', (text) => {
      const named = Object.entries(constants.signals).find(([, number]) => String(number) === text)?.[0];
      return (named ?? text).toUpperCase().replace(/^SIG/, '');
    }),
    'stop-group': reader.optional('stopasgroup', flagOf) || undefined,
    'kill-after': `${reader.optional('stopwaitsecs', wholeOf) ?? 10}s`,
    // supervisord ends a copy before it starts the next one, which servers and schedulers rely on.
    overlap: false,
  };
}

function logsOf(reader: SectionReader, base: string): Values {
  const fileOf = (stream: string): string | undefined => {
    const key = `${stream}_logfile`;
    const text = reader.optional(key, String) ?? 'auto';
    const isRotated = !/^0+([kmg]b)?$/i.test(reader.optional(`${key}_maxbytes`, String) ?? '');
    if (/^(none|off|\/dev\/null)$/i.test(text)) return NO_LOG;
    if (AGENT_LOG.test(text)) return undefined;
    if (text.startsWith('~') || text === '')
      throw new Rejection(`${key}: expected an absolute path`, reader.placeOf(key));
    if (isRotated) reader.note(key, `${key} is not rotated: use logrotate with copytruncate`);
    return withCopies(resolve(base, text));
  };
  const log = fileOf('stdout');
  if (reader.optional('redirect_stderr', flagOf)) {
    if (reader.optional('stderr_logfile', String) !== undefined)
      reader.note('stderr_logfile', 'stderr_logfile has no effect with redirect_stderr, as in supervisord');
    reader.optional('stderr_logfile_maxbytes', String);
    return { log };
  }
  const errorLog = fileOf('stderr');
  if (log === undefined || errorLog !== undefined)
    return { log, 'error-log': errorLog === log ? undefined : errorLog };
  // The agent cannot write only standard error to its own log.
  const isKept = log !== NO_LOG;
  reader.note(
    'stdout_logfile',
    isKept
      ? 'this file also gets standard error'
      : 'standard output is not discarded: it goes to the log of the agent, with standard error',
  );
  return isKept ? { log } : {};
}
