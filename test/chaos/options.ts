import { parseArgs } from 'node:util';
import { ALL_FAULTS, type FaultKind, faultsOf, GROUPS, SECURITY_FAULTS } from './faults/kinds.js';

export const HELP = `Runs a cluster of real processes under load and faults, and checks the history that clients and workers observed.

    npm run chaos                                        three nodes, five minutes, all faults that this machine allows
    npm run chaos -- --minutes 60 --nodes 5              five nodes, an hour
    npm run chaos -- --faults kill,pause,partition       only these faults: kinds or groups, see below
    npm run chaos -- --seed 7                            the same faults in the same order
    npm run chaos -- --network proxy                     inject network faults by proxies, not by packet filters
    npm run chaos -- --plain                             without TLS and access control, and without the group security
    npm run chaos -- --java                              also with a client and a worker of the Java library; needs Maven
    npm run chaos -- --json                              print the summary as one line of JSON
    npm run chaos -- --keep                              keep data, logs and history, and print their path
    npm run chaos -- --judge DIR/history.jsonl           only check a history that was kept

  --minutes N     duration of the faults (default 5); afterwards all jobs must end within two minutes
  --nodes N       3 or 5 (default 3)
  --rate N        largest number of client calls per second (default 60)
  --network WAY   packets (network namespaces and nftables), proxy, or auto: packets if possible (default auto)

  Kinds:  ${wrapped(ALL_FAULTS)}
  Groups: ${Object.entries(GROUPS)
    .map(([name, kinds]) => `${name.padEnd(10)} ${kinds.join(', ')}`)
    .join('\n          ')}

  kill-two needs five nodes, and some kinds are not possible on every machine. A kind that cannot be injected is an error
  if --faults names it. It is skipped if it is selected by a group or by default. test/chaos/faults/kinds.ts describes all kinds.

  Exit code 0: no violation; 1: a violation; 2: the run was not possible, or ended with an error.
  A failed run keeps all data. Its last lines show the causes, the history file and the command that repeats it.
`;

function wrapped(words: readonly string[]): string {
  const lines: string[] = [''];
  for (const word of words) {
    const line = lines.at(-1)!;
    if (line.length + word.length > 90) lines.push(word);
    else lines[lines.length - 1] = line === '' ? word : `${line}, ${word}`;
  }
  return lines.join(',\n          ');
}

export type NetworkMode = 'auto' | 'packets' | 'proxy';

export interface Options {
  readonly help: boolean;
  /** True to add a client and a worker of the Java library to the load. */
  readonly java: boolean;
  readonly json: boolean;
  readonly keep: boolean;
  /** True to run without TLS and access control. */
  readonly plain: boolean;
  /** Path of a history to check; '': run a cluster. */
  readonly judge: string;
  /** Duration of the faults. */
  readonly minutes: number;
  readonly nodes: 3 | 5;
  /** Selected faults. With three nodes, the default and the group `kill` do not include `kill-two`. */
  readonly faults: readonly FaultKind[];
  /** Kinds that `--faults` selects by their own names, not through a group. They must not be skipped. */
  readonly namedFaults: readonly FaultKind[];
  readonly seed: number;
  /** Largest number of client calls per second. */
  readonly rate: number;
  readonly network: NetworkMode;
}

/** An invalid command line, which leads to exit code 2. */
export class UsageError extends Error {
  override name = 'UsageError';
}

/** Parses the command line. Throws a `UsageError` if it is invalid. */
export function readOptions(args: readonly string[], drawSeed: () => number): Options {
  const values = parsed(args);
  const nodes = Number(values.nodes);
  if (nodes !== 3 && nodes !== 5) throw new UsageError(`--nodes ${values.nodes}: expected 3 or 5`);
  const network = values.network as NetworkMode;
  if (!['auto', 'packets', 'proxy'].includes(network)) {
    throw new UsageError(`--network ${network}: expected auto, packets or proxy`);
  }
  const words = values.faults?.split(',') ?? [];
  const faults = words.length === 0 ? [...ALL_FAULTS] : faultsOf(words);
  if (typeof faults === 'string') throw new UsageError(faults);
  const namedFaults = faults.filter((kind) => words.includes(kind));
  if (nodes === 3 && namedFaults.includes('kill-two')) {
    throw new UsageError('--faults kill-two: this fault needs five nodes; use --nodes 5');
  }
  const excluded: readonly string[] = values.plain ? ['security', ...SECURITY_FAULTS] : [];
  const conflict = words.find((word) => excluded.includes(word));
  if (conflict !== undefined)
    throw new UsageError(`--faults ${conflict}: needs TLS and access control; remove --plain`);
  return {
    help: values.help,
    java: values.java,
    json: values.json,
    keep: values.keep,
    plain: values.plain,
    judge: values.judge ?? '',
    minutes: number('minutes', values.minutes, 0.1, 24 * 60),
    nodes,
    faults: faults.filter((kind) => !excluded.includes(kind) && (nodes === 5 || kind !== 'kill-two')),
    namedFaults,
    seed: values.seed === undefined ? drawSeed() : number('seed', values.seed, 0, 2 ** 32 - 1),
    rate: number('rate', values.rate, 1, 2_000),
    network,
  };
}

function parsed(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        help: { type: 'boolean', short: 'h', default: false },
        java: { type: 'boolean', default: false },
        json: { type: 'boolean', default: false },
        keep: { type: 'boolean', default: false },
        plain: { type: 'boolean', default: false },
        judge: { type: 'string' },
        minutes: { type: 'string', default: '5' },
        nodes: { type: 'string', default: '3' },
        faults: { type: 'string' },
        seed: { type: 'string' },
        rate: { type: 'string', default: '60' },
        network: { type: 'string', default: 'auto' },
      },
    }).values;
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function number(flag: string, text: string, low: number, high: number): number {
  const value = Number(text);
  if (text.trim() !== '' && value >= low && value <= high) return value;
  throw new UsageError(`--${flag} ${text}: expected a number from ${low} to ${high}`);
}
