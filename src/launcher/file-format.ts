/** The keys of the agent's file, with the form of their values. */
import { parseMs } from '../base/durations.js';
import { endpointList } from '../client/addresses.js';
import type { ExitRule } from './messages.js';
import { patternOf } from './parameters.js';
import { listOf, mapOf, type Shape, scalar, section, shortOrLong, type ValueOf } from './shapes.js';

/** A timer of Node.js cannot be longer than 24.8 days. */
const DURATION_MS_MAX = 24 * 86_400_000;
const NAME_BYTES_MAX = 255;
const AT_ONCE_MAX = 1_000;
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
  const parse = (text: string): number | undefined => {
    if (/^\d+\.\.\d+$/.test(text))
      throw new Error('this version does not scale within a range: write one number');
    return /^-?\d+$/.test(text) ? within(Number(text), minimum, maximum) : undefined;
  };
  return scalar(`a whole number from ${minimum} to ${maximum}`, parse, { type: 'integer', minimum, maximum });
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
const listenAddress = scalar('HOST:PORT, e.g. 127.0.0.1:7733', (value) => {
  const [, ipv6, host, digits] = /^(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d+)$/i.exec(value) ?? [];
  const port = within(Number(digits), 1, 65_535);
  return port === undefined ? undefined : { host: ipv6 ?? host!, port };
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
  memory: [size, 'Memory of all processes of a command.'],
  processes: [whole(1, 4_000_000), 'Number of processes and threads.'],
  cpu: [percent, 'CPU time, as a share of one core.'],
  'open-files': [whole(16, 2 ** 30), 'Open files of each process.'],
  'file-size': [size, 'Size of each file that the command writes.'],
  nice: [whole(-20, 19), 'Niceness, added to that of the agent.'],
  io: [matching('idle or low', /^(idle|low)$/), 'Priority of disk access.'],
});

const KEEP = section({
  jobs: [whole(1, 1_000_000_000), 'Number of jobs after which a copy is replaced.'],
  age: [duration(1_000), 'Age after which a copy is replaced.'],
  'ready-after': [duration(1), 'Time after which a new copy counts as ready. Default 1s.'],
});

const STOPPING = {
  'stop-after': [duration(0), 'Time for running jobs to finish when the agent stops. Default 30s.'],
  'kill-after': [duration(0), 'Time between SIGTERM and SIGKILL. Default 5s.'],
} as const;

const FUNCTION = section(
  {
    run: [listOf(text, '[/usr/bin/php, /srv/job.php]'), 'Absolute path of the program, and its arguments.'],
    as: [account, 'User of the command. Required in a file that root owns.'],
    groups: [listOf(account, '[adm]', 0), "Groups in addition to the user's own."],
    parameters: [
      mapOf(name, scalar('a regular expression', patternOf)),
      'Pattern for each {placeholder} in run.',
    ],
    'at-once': [whole(1, AT_ONCE_MAX), 'Number of jobs that run at the same time. Default 1.'],
    directory: [path, "Working directory. Default: the user's home, or / if the user cannot enter it."],
    environment: [mapOf(matching('the name of a variable', VARIABLE_NAME), text), 'Environment variables.'],
    'environment-file': [path, 'File with lines NAME=VALUE.'],
    umask: [
      matching('three octal digits, e.g. 027', /^0?[0-7]{3}$/, TEXT_OR_NUMBER),
      'Mask for the modes of new files. Default 022.',
    ],
    timeout: [duration(1), 'Longest duration of an attempt on this host.'],
    limits: [LIMITS, 'Limits for resources.'],
    exits: [mapOf(exitCode, exitRule), 'Effects of exit codes.'],
    'content-type': [name, 'Media type of results. Default application/octet-stream.'],
    'new-privileges': [flag, 'Allows programs such as sudo to gain privileges. Default false.'],
    keep: [shortOrLong(flag, KEEP), 'The program stays and reads one job after another from standard input.'],
    ...STOPPING,
  },
  ['run'],
);

const RESERVED = new Map(
  Object.entries({
    programs: 'define a function with "keep", or start the worker with a service manager',
    gearman: 'connect Gearman workers to the Gearman port of a node',
    include: 'define the functions in this file, or start one agent for each file',
    crontab: 'define a function for the command, and run "gearmesh schedules create"',
  }).map(([key, advice]) => [key, `is not supported by this version: ${advice}`]),
);

export const AGENT_FILE = section(
  {
    endpoints: [
      shortOrLong(endpoints, listOf(endpoints, '[n1:7730, n2:7730]')),
      'gRPC addresses of the nodes. Default 127.0.0.1:7730.',
    ],
    namespace: [name, 'Namespace of the functions. Default "default".'],
    name: [name, 'Name of this worker in the history of jobs. Default: the host name.'],
    user: [account, 'User of the agent process. Default nobody.'],
    'token-file': [secretPath, 'File whose first token authenticates the agent.'],
    'tls-ca': [matching('an absolute path, or "system"', /^\/|^system$/), 'CAs of the nodes (PEM).'],
    'tls-cert': [path, 'Client certificate (PEM).'],
    'tls-key': [secretPath, 'Private key of tls-cert (PEM, not encrypted).'],
    'listen-metrics': [listenAddress, 'Address for metrics in the format of Prometheus.'],
    'require-limits': [flag, 'Rejects limits that need a cgroup if there is none. Default false.'],
    ...STOPPING,
    functions: [mapOf(name, FUNCTION), 'Functions of this host, by name.'],
  },
  ['functions'],
  RESERVED,
);

export type AgentFile = ValueOf<typeof AGENT_FILE>;
export type FunctionEntry = ValueOf<typeof FUNCTION>;
export type Limits = ValueOf<typeof LIMITS>;

export function jsonSchema(): object {
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'File of gearmesh agent',
    ...AGENT_FILE.schema,
  };
}
