import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { SERVED_LEVEL } from '../../../src/cluster/state/levels.js';
import { FAULT_KINDS, LOADS, planOf, type SimPlan } from '../../simulator/plan.js';
import { firstWithAllFaults, seedOf, simulatedSources } from './source-seeds.js';

export const HELP = `Runs simulated clusters: the production code in virtual time, with injected faults. The seed determines
everything in a run. Checks the history that clients and workers observed, and invariants inside the nodes.

    npm run sim                               run the regressions, then seeds 1 to 100
    npm run sim -- --seeds 1000 --from 5000   run seeds 5000 to 5999
    npm run sim -- --minutes 60               run as many seeds as possible in an hour
    npm run sim -- --seed 17 --trace          run one seed and print its events
    npm run sim -- --seed 17 --clients 1 --faults crash,pause --chaos-ms 5000
    npm run sim -- --seeds 0                  run only the regressions
    npm run sim -- --seeds 20 --from-sources  run the regressions and the seeds of .ci/run

  --seeds N         number of seeds (default 100; with --minutes: no limit)
  --from N          first seed (default 1)
  --from-sources    derive the first seed from a hash of the sources that the simulator runs, so that the seeds together have
                    each kind of fault
  --minutes M       start no more runs after M minutes
  --seed N          run only this seed, without the regressions
  --trace           with --seed: print log events of the nodes, faults, and calls of clients and workers
  --frames          with --trace: also print every frame between nodes
  --jobs K          number of processes (default ${cpus().length}, the number of cores)
  --repeat          run every seed a second time in another process, time zone and locale (default: only the first two seeds)
  --shrink N        largest number of runs to reduce a failed plan, for each of the first three failures (default 40; 0: off)
  --limit S         time limit for one run in seconds (default 600); a run that exceeds it has failed. On Linux, the limit
                    applies to CPU time as long as the run gets any
  --no-regressions  skip the regressions in test/sim-runs/regressions.json
  --json            print a summary as one line of JSON to standard output, and everything else to standard error
  -h, --help        print this text

The seed determines the parameters of a run. These flags override them:

  --nodes N --clients N --workers N --operations N
  --chaos-ms MS     duration of the fault phase in virtual milliseconds
  --level N         highest feature level of the nodes, at least ${SERVED_LEVEL}. With ${SERVED_LEVEL}, the fault "upgrade" has no effect
  --faults a,b      any of: ${wrapped(FAULT_KINDS)}
                    or none. The kinds from "revoke" on turn access control on
  --loads a,b       additions to the basic load, any of: ${wrapped(LOADS)}; or none

Exit code 0: no violations; 1: a violation, different results of two runs of a seed, or a kind of fault without any effect in
200 seeds; 2: invalid arguments.
`;

/** Plan fields that flags can set for every seed. */
export type Overrides = Partial<Omit<SimPlan, 'seed'>>;

export interface Flags {
  /** First seed. */
  readonly first: number;
  /** Number of seeds; Infinity if only time limits the runs. */
  readonly count: number;
  /** Time after which no more runs start; Infinity: no limit. */
  readonly minutes: number;
  /** True if `--seed` was given. */
  readonly single: boolean;
  readonly trace: boolean;
  readonly frames: boolean;
  /** Number of processes that run plans. */
  readonly jobs: number;
  readonly repeat: boolean;
  /** Largest number of runs to reduce a failed plan; 0: plans are not reduced. */
  readonly shrinkRuns: number;
  readonly limitSeconds: number;
  readonly regressions: boolean;
  readonly json: boolean;
  readonly help: boolean;
  readonly overrides: Overrides;
}

/** Invalid arguments. The message explains the error. */
export class UsageError extends Error {}

const TEXT = { type: 'string' } as const;
const SWITCH = { type: 'boolean', default: false } as const;

/** Parses the arguments. Throws a `UsageError` if they are invalid. */
export function flagsOf(args: readonly string[]): Flags {
  const values = parsed(args);
  const wholeNumber = (name: string, text: string | undefined, least: number, fallback: number): number => {
    if (text === undefined) return fallback;
    const value = Number(text);
    if (!Number.isSafeInteger(value) || value < least || text.trim() === '') {
      throw new UsageError(`--${name} must be a whole number of at least ${least}, not "${text}"`);
    }
    return value;
  };
  const single = values.seed !== undefined;
  if (single && (values.seeds ?? values.from ?? values.minutes) !== undefined) {
    throw new UsageError(
      '--seed selects a single seed: --seeds, --from and --minutes cannot be combined with it',
    );
  }
  if (values['from-sources'] && (values.seed ?? values.from) !== undefined)
    throw new UsageError(
      '--from-sources selects the first seed: --seed and --from cannot be combined with it',
    );
  if (values.frames && !values.trace) throw new UsageError('--frames requires --trace');
  if (values.trace && !single) throw new UsageError('--trace requires --seed');
  const overrides: { -readonly [K in keyof Overrides]: Overrides[K] } = {};
  const override = (
    field: 'nodes' | 'clients' | 'workers' | 'operations' | 'chaosMs' | 'level',
    name: string,
    least = 1,
  ): void => {
    const text = values[name as keyof typeof values] as string | undefined;
    if (text !== undefined) overrides[field] = wholeNumber(name, text, least, least);
  };
  override('nodes', 'nodes');
  override('clients', 'clients');
  override('workers', 'workers');
  override('operations', 'operations');
  override('level', 'level', SERVED_LEVEL);
  override('chaosMs', 'chaos-ms');
  if (values.faults !== undefined) overrides.faults = namesOf('fault', FAULT_KINDS, values.faults);
  if (values.loads !== undefined) overrides.loads = namesOf('load', LOADS, values.loads);
  const minutes = wholeNumber('minutes', values.minutes, 1, Number.POSITIVE_INFINITY);
  const many = Number.isFinite(minutes) ? Number.POSITIVE_INFINITY : 100;
  const count = single ? 1 : wholeNumber('seeds', values.seeds, 0, many);
  const first = values['from-sources']
    ? firstWithAllFaults(seedOf(simulatedSources()), count)
    : wholeNumber('seed', values.seed, 0, wholeNumber('from', values.from, 0, 1));
  if (first === null) throw new UsageError(`--seeds ${count} is too few for each kind of fault`);
  return {
    first,
    count,
    minutes,
    single,
    trace: values.trace,
    frames: values.frames,
    jobs: wholeNumber('jobs', values.jobs, 1, cpus().length),
    repeat: values.repeat,
    shrinkRuns: wholeNumber('shrink', values.shrink, 0, 40),
    limitSeconds: wholeNumber('limit', values.limit, 1, 600),
    regressions: !single && !values['no-regressions'],
    json: values.json,
    help: values.help,
    overrides,
  };
}

/** Returns the plan of a seed with the overrides applied. */
export function planWith(seed: number, overrides: Overrides): SimPlan {
  return { ...planOf(seed), ...overrides };
}

/** Returns the command that repeats a plan: the seed, and a flag for each field that differs from the seed's plan. */
export function commandOf(plan: SimPlan): string {
  const own = planOf(plan.seed);
  const flags = [`--seed ${plan.seed}`];
  for (const field of ['nodes', 'clients', 'workers', 'operations', 'level'] as const) {
    if (plan[field] !== own[field]) flags.push(`--${field} ${plan[field]}`);
  }
  if (plan.chaosMs !== own.chaosMs) flags.push(`--chaos-ms ${plan.chaosMs}`);
  for (const field of ['faults', 'loads'] as const) {
    if (plan[field].join() !== own[field].join()) flags.push(`--${field} ${plan[field].join() || 'none'}`);
  }
  return `npm run sim -- ${flags.join(' ')}`;
}

function parsed(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        seeds: TEXT,
        from: TEXT,
        minutes: TEXT,
        seed: TEXT,
        jobs: TEXT,
        shrink: TEXT,
        limit: TEXT,
        nodes: TEXT,
        clients: TEXT,
        workers: TEXT,
        operations: TEXT,
        'chaos-ms': TEXT,
        faults: TEXT,
        loads: TEXT,
        level: TEXT,
        trace: SWITCH,
        frames: SWITCH,
        repeat: SWITCH,
        'from-sources': SWITCH,
        'no-regressions': SWITCH,
        json: SWITCH,
        help: { ...SWITCH, short: 'h' },
      },
    }).values;
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function namesOf<Name extends string>(what: string, all: readonly Name[], text: string): readonly Name[] {
  if (text === 'none') return [];
  const asked = new Set(text.split(','));
  const known = all.filter((name) => asked.delete(name));
  const [unknown] = asked;
  if (unknown !== undefined) {
    throw new UsageError(`unknown ${what} "${unknown}"; use any of ${all.join(', ')}`);
  }
  return known;
}

function wrapped(words: readonly string[]): string {
  const lines = [''];
  for (const word of words) {
    if (lines.at(-1)!.length + word.length > 75) lines.push('');
    lines[lines.length - 1] += `${lines.at(-1) === '' ? '' : ', '}${word}`;
  }
  return lines.join(',\n                    ');
}
