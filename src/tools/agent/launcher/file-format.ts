/** The keys of the agent's file, with the form of their values. */

import { endpointList } from '../../../sdk/client/connection/addresses.js';
import { parseMs } from '../../../shared/base/time/durations.js';
import type { Address, ExitRule, Range } from './messages.js';
import { patternOf } from './parameters.js';
import { listOf, mapOf, type Shape, scalar, section, shortOrLong, type ValueOf } from './shapes.js';

/** A timer of Node.js cannot be longer than 24.8 days. */
const DURATION_MS_MAX = 24 * 86_400_000;
const NAME_BYTES_MAX = 255;
const AT_ONCE_MAX = 1_000;
const SCALE_DOWN_AFTER_MS = 60_000;
const STOP_SIGNALS = ['TERM', 'INT', 'QUIT', 'HUP', 'USR1', 'USR2', 'WINCH', 'KILL'];
const TEXT_OR_NUMBER = { type: ['string', 'integer'] };

/** The prefix `gearmesh_` is reserved for the variables of the start script. */
export const VARIABLE_NAME = /^(?!gearmesh_)[A-Za-z_]\w*$/;

function matching(expected: string, pattern: RegExp, schema: object = { type: 'string' }): Shape<string> {
  return scalar(expected, (text) => (pattern.test(text) ? text : undefined), {
    ...schema,
    pattern: pattern.source,
  });
}

function within(value: number | undefined, least: number, most: number): number | undefined {
  return value !== undefined && value >= least && value <= most ? value : undefined;
}

function whole(minimum: number, maximum: number): Shape<number> {
  const parse = (text: string): number | undefined =>
    /^-?\d+$/.test(text) ? within(Number(text), minimum, maximum) : undefined;
  return scalar(`a whole number from ${minimum} to ${maximum}`, parse, { type: 'integer', minimum, maximum });
}

function oneOf<const T extends string>(...words: T[]): Shape<T> {
  const parse = (text: string): T | undefined => words.find((word) => word === text);
  return scalar(`${words.slice(0, -1).join(', ')} or ${words.at(-1)}`, parse, {
    type: 'string',
    enum: words,
  });
}

/** The unit is required, because "30" is unlikely to mean 30 ms. */
function durationMs(text: string, least: number): number | undefined {
  return /^0$|\D$/.test(text) ? within(parseMs(text), least, DURATION_MS_MAX) : undefined;
}

function duration(least: number): Shape<number> {
  const expected = `a duration from ${least}ms to 24d with a unit (ms, s, m, h or d)`;
  return scalar(expected, (text) => durationMs(text, least), TEXT_OR_NUMBER);
}

const text = scalar('text', (value) => value, { type: ['string', 'number', 'boolean'] });
const path = matching('an absolute path', /^\//);
const account = matching('a name or a number', /^[^\s:,-][^:,\n]*$/, TEXT_OR_NUMBER);
const name = scalar(
  `1 to ${NAME_BYTES_MAX} bytes without control characters or spaces at the ends`,
  (value) =>
    /^\P{Cc}+$/u.test(value) && value === value.trim() && Buffer.byteLength(value) <= NAME_BYTES_MAX
      ? value
      : undefined,
);
const flag = scalar(
  'true or false',
  (value) => (/^(true|yes|on)$/i.test(value) ? true : /^(false|no|off)$/i.test(value) ? false : undefined),
  { type: 'boolean' },
);
const size = scalar('a size with K, M, G or T (powers of 1024), e.g. 512M', (value) => {
  const [, count, unit = ''] = /^(\d+) ?([KMGT])(?:I|I?B)?$/.exec(value.toUpperCase()) ?? [];
  return within(Number(count) * 1024 ** ('KMGT'.indexOf(unit) + 1), 1, Number.MAX_SAFE_INTEGER);
});
const percent = scalar('a share of one core, e.g. 50% or 200%', (value) =>
  within(Number(/^(\d+) ?%$/.exec(value)?.[1]), 1, 100_000),
);
const endpoints = scalar('HOST:PORT', (value) => {
  try {
    return endpointList(value);
  } catch (error) {
    throw new Error((error as Error).message.replace('endpoints: ', ''));
  }
});
function addressIn(value: string): Address | undefined {
  const [, ipv6, host, digits] = /^(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d+)$/i.exec(value) ?? [];
  const port = within(Number(digits), 1, 65_535);
  return port === undefined ? undefined : { host: ipv6 ?? host!, port };
}

const listenAddress = scalar('HOST:PORT, e.g. 127.0.0.1:7733', addressIn);
/** The user behind a connection is known only on this host. */
const loopbackAddress = scalar('an IPv4 loopback address with a port, e.g. 127.0.0.1:4730', (value) =>
  /^127(\.(\d|[1-9]\d|1\d\d|2[0-4]\d|25[0-5])){3}:/.test(value) ? addressIn(value) : undefined,
);
const count = scalar(
  `a whole number from 1 to ${AT_ONCE_MAX}`,
  (value): number | { min: number; max: number } | undefined => {
    if (!value.includes('..')) return /^\d+$/.test(value) ? within(Number(value), 1, AT_ONCE_MAX) : undefined;
    const [min = 0, max = 0] = /^(\d+) ?\.\. ?(\d+)$/.exec(value)?.slice(1).map(Number) ?? [];
    if (min >= 1 && min <= max && max <= AT_ONCE_MAX) return min === max ? min : { min, max };
    throw new Error(`expected a range MIN..MAX within 1 to ${AT_ONCE_MAX}, e.g. 2..8`);
  },
  { type: ['integer', 'string'], minimum: 1, maximum: AT_ONCE_MAX, pattern: '^\\d+( ?\\.\\. ?\\d+)?$' },
);
const stopSignal = scalar(`one of ${STOP_SIGNALS.join(', ')}`, (value) => {
  const name = value.toUpperCase().replace(/^SIG/, '');
  return STOP_SIGNALS.includes(name) ? (`SIG${name}` as NodeJS.Signals) : undefined;
});
/** When the log is opened, these paths do not yet lead to the output of the program. */
const logPath = scalar('an absolute path', (value) => {
  if (/^\/(dev\/(std|fd\/)|proc\/)/.test(value))
    throw new Error('remove the key to use the log of the agent');
  return value.startsWith('/') ? value : undefined;
});
/** The value is not repeated in the message, because it may be the secret itself. */
const secretPath = scalar('an absolute path', (value) => {
  if (value.startsWith('/')) return value;
  throw new Error('expected the absolute path of a file');
});
const exitCode = matching('an exit code from 1 to 255', /^([1-9]\d?|1\d\d|2[0-4]\d|25[0-5])$/);
const exitRule = scalar(
  'succeed, fail, release, retry, or retry with a duration such as 10m',
  (value): ExitRule | undefined => {
    if (value === 'succeed' || value === 'fail' || value === 'release' || value === 'retry')
      return { action: value };
    const delayMs = durationMs(/^retry +(.+)$/.exec(value)?.[1] ?? '', 0);
    return delayMs === undefined ? undefined : { action: 'retry', delayMs };
  },
);

const LIMITS = section({
  memory: [
    size,
    'Memory of all processes of a command, without swap. Without a cgroup: data memory of each process.',
  ],
  processes: [
    whole(1, 4_000_000),
    'Number of processes and threads. Without a cgroup: those of the user on the whole host, and no effect for root.',
  ],
  cpu: [percent, 'CPU time, as a share of one core, e.g. 50%. No effect without a cgroup.'],
  'open-files': [whole(16, 2 ** 30), 'Open files of each process.'],
  'file-size': [size, 'Size of each file that the command writes.'],
  nice: [whole(-20, 19), 'Niceness, added to that of the agent.'],
  io: [matching('idle or low', /^(idle|low)$/), 'Priority of disk access: idle or low.'],
});

const SCALING = {
  'scale-down-after': [
    duration(1_000),
    'Time without a backlog after which a range loses copies. Default 1m.',
  ],
} as const;

const KEEP = section({
  jobs: [whole(1, 1_000_000_000), 'Number of jobs after which a copy is replaced.'],
  age: [duration(1_000), 'Age after which a copy is replaced, after its current job.'],
  'ready-after': [
    duration(1),
    'Time after which a new copy gets jobs, unless it writes "ready" to descriptor 3 before. Default 1s.',
  ],
  ...SCALING,
});

const STOPPING = {
  'stop-after': [duration(0), 'Time for running jobs to finish when the agent stops. Default 30s.'],
  'kill-after': [duration(0), 'Time between SIGTERM and SIGKILL. Default 5s.'],
} as const;

const COMMAND = {
  run: [
    listOf(text, '[/usr/bin/php, /srv/job.php]'),
    'Absolute path of the program, and its arguments. No shell interprets them.',
  ],
  as: [account, 'User of the command. Required in a file that root owns.'],
  groups: [listOf(account, '[adm]', 0), "Groups in addition to the user's own."],
  directory: [path, "Working directory. Default: the user's home, or / if the user cannot enter it."],
  environment: [
    mapOf(matching('the name of a variable', VARIABLE_NAME), text),
    'Environment variables. They override those of environment-file.',
  ],
  'environment-file': [
    path,
    'File with lines NAME=VALUE, read at each start and reload. A comment begins with #, or as a whole line with a semicolon. A value in quotes may span lines. Within double quotes, a backslash escapes as in a shell. Variables are not expanded.',
  ],
  umask: [
    matching('three octal digits, e.g. 027', /^0?[0-7]{3}$/, TEXT_OR_NUMBER),
    'Mask for the modes of new files. Default 022.',
  ],
  limits: [LIMITS, 'Limits for resources.'],
  'new-privileges': [flag, 'Allows programs such as sudo and sendmail to gain privileges. Default false.'],
} as const;

const FUNCTION = section(
  {
    ...COMMAND,
    parameters: [
      mapOf(name, scalar('a regular expression', patternOf)),
      'Pattern for each {placeholder} in run.',
    ],
    'at-once': [
      count,
      'Number of jobs that run at the same time, up to 1,000; with keep also a range such as 2..8. Default 1.',
    ],
    timeout: [
      duration(1),
      'Longest duration of an attempt on this host. A shorter run timeout of the job still applies.',
    ],
    'start-within': [
      duration(1),
      'Longest wait of a job of a schedule for its first attempt. A later job does not run, and fails with the code MISSED.',
    ],
    exits: [
      mapOf(exitCode, exitRule),
      'Effect of each exit code: succeed, fail, release, retry, or retry with a duration.',
    ],
    emulate: [
      matching('cron', /^cron$/),
      'The value cron treats standard streams and background processes as cron does.',
    ],
    'content-type': [name, 'Media type of results. Default application/octet-stream.'],
    keep: [shortOrLong(flag, KEEP), 'The program stays and reads one job after another from standard input.'],
    ...STOPPING,
  },
  ['run'],
);

const RECYCLE = section({
  memory: [
    size,
    'Resident memory of all processes of a copy above which it is replaced. It is measured every 5 s, and shared pages count for each process.',
  ],
  age: [duration(1_000), 'Age after which a copy is replaced.'],
});

const PROGRAM = section(
  {
    ...COMMAND,
    copies: [
      count,
      'Number of copies up to 1,000, or a range such as 2..8. A range needs restart: always, and backlog or the local Gearman port. Default 1.',
    ],
    'first-copy': [
      whole(0, 1_000_000),
      'Number of the first copy. Default 0. In run, environment, log and error-log, {copy} is the number of the copy, and {copy:2} pads it to two digits. Doubled braces give the text itself.',
    ],
    backlog: [
      listOf(name, '[resize, mail]'),
      'Functions whose waiting jobs scale a range. Default: those that the copies offer at the Gearman port.',
    ],
    ...SCALING,
    autostart: [flag, 'Starts the program with the agent. Default true.'],
    restart: [
      oneOf('always', 'on-failure', 'never'),
      'When an ended copy starts again: always, on-failure or never. Default always.',
    ],
    'start-retries': [
      whole(0, 1_000_000_000),
      'Further starts of a copy that ends before it is ready, whatever restart says. Default 0.',
    ],
    emulate: [
      oneOf('cron', 'supervisord'),
      'Gives the program the standard streams that it has in cron or supervisord.',
    ],
    'normal-exits': [listOf(whole(0, 255), '[0, 2]', 0), 'Exit codes that are no failure. Default [0].'],
    'ready-after': [
      duration(0),
      'Age at which a copy counts as ready. Default: 1s, or the first request of a Gearman worker.',
    ],
    overlap: [flag, 'A new copy starts before the old one stops. Default true.'],
    'reload-on': [
      path,
      'Link or file whose change reloads the program. The user of the agent process must be able to enter its folder.',
    ],
    recycle: [RECYCLE, 'Reasons to replace a copy as in a reload, one copy at a time.'],
    'stop-signal': [stopSignal, `Signal that asks a copy to end: ${STOP_SIGNALS.join(', ')}. Default TERM.`],
    'stop-group': [flag, 'Sends the stop signal to all processes of a copy. Default false.'],
    'stop-after': [
      duration(0),
      'Time for the job of a Gearman worker when the program or the agent is stopped. Default: that of the file, or 30s.',
    ],
    'kill-after': [
      duration(0),
      'Time between the stop signal and SIGKILL. Default: that of the file, or 45s.',
    ],
    log: [
      logPath,
      'File to which the output is appended. It is opened as the user of the program, at each start. Default: the log of the agent.',
    ],
    'error-log': [logPath, 'File to which the error output is appended. Default: log.'],
  },
  ['run'],
);

const GEARMAN = section(
  {
    listen: [
      loopbackAddress,
      'IPv4 loopback address and port. The short form of gearman has only this value.',
    ],
    nodes: [
      listOf(scalar('HOST:PORT', addressIn), '[n1:4730, n2:4730]'),
      'Gearman ports of the nodes. Default: port 4730 of the hosts in endpoints.',
    ],
    users: [
      shortOrLong(matching('all, or a list such as [www-data]', /^all$/), listOf(account, '[www-data]', 0)),
      'Users that may connect, besides root and the users of programs; or all.',
    ],
    tls: [
      flag,
      'Connects to the nodes with TLS. Default: true if tls-ca or tls-cert is set. Set false for nodes with --gearman-plain.',
    ],
  },
  ['listen'],
);

const RESERVED = new Map(
  Object.entries({
    include: 'define the functions in this file, or start one agent for each file',
    crontab: 'run "gearmesh import crontab"',
  }).map(([key, advice]) => [key, `is not supported by this version: ${advice}`]),
);

export const AGENT_FILE = section(
  {
    endpoints: [
      shortOrLong(endpoints, listOf(endpoints, '[n1:7730, n2:7730]')),
      'gRPC addresses of the nodes. Default 127.0.0.1:7730.',
    ],
    namespace: [name, 'Namespace of the functions. Default: GEARMESH_NAMESPACE, or "default".'],
    name: [name, 'Name of this worker in the history of jobs. Default: the host name.'],
    user: [
      account,
      'User of the agent process, preferably one that no other program runs as. Default nobody.',
    ],
    'token-file': [
      secretPath,
      'File whose first token authenticates the agent, which needs the role worker.',
    ],
    'tls-ca': [
      matching('an absolute path, or "system"', /^\/|^system$/),
      'CAs of the nodes (PEM), or system.',
    ],
    'tls-cert': [path, 'Client certificate (PEM).'],
    'tls-key': [secretPath, 'Private key of tls-cert (PEM, not encrypted).'],
    'listen-metrics': [listenAddress, 'Address for metrics in the format of Prometheus.'],
    'require-limits': [flag, 'Rejects limits that need a cgroup if there is none. Default false.'],
    ...STOPPING,
    functions: [mapOf(name, FUNCTION), 'Functions of this host, by name.'],
    programs: [
      mapOf(name, PROGRAM),
      'Programs that the agent keeps running, by name. A function cannot have the same name.',
    ],
    gearman: [
      shortOrLong(loopbackAddress, GEARMAN),
      'Local port that forwards to the Gearman ports of the nodes.',
    ],
  },
  [],
  RESERVED,
);

export type AgentFile = ValueOf<typeof AGENT_FILE>;
export type FunctionEntry = ValueOf<typeof FUNCTION>;
export type ProgramEntry = ValueOf<typeof PROGRAM>;
export type CommandEntry = Pick<FunctionEntry, keyof typeof COMMAND | 'parameters' | 'emulate'>;
export type Limits = ValueOf<typeof LIMITS>;

export function rangeOf(copies: ValueOf<typeof count> = 1, downAfterMs = SCALE_DOWN_AFTER_MS): Range {
  return { ...(typeof copies === 'number' ? { min: copies, max: copies } : copies), downAfterMs };
}

export function jsonSchema(): object {
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'File of gearmesh agent',
    ...AGENT_FILE.schema,
  };
}
