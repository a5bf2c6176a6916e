import type { Load } from '../plan.js';
import type { SeededRandom } from '../random.js';

/** Actions of a client. */
export const CLIENT_ACTIONS = [
  'submit',
  'batch',
  'atomic',
  'pipeline',
  'resubmit',
  'read',
  'read-local',
  'list',
  'watch',
  'run',
  'wait',
  'cancel',
  'retry',
  'delete',
  'large',
] as const;
export type ClientAction = (typeof CLIENT_ACTIONS)[number];

/** Actions of a worker with a job. */
const WORKER_ACTIONS = ['complete', 'fail', 'fail-for-good', 'release', 'hang', 'late', 'large'] as const;
/** Only the load `repair` snoozes. */
export type WorkerAction = BasicAction | 'snooze';
type BasicAction = (typeof WORKER_ACTIONS)[number];

/** Parameters in which runs differ, drawn from the seed. Times are in milliseconds, probabilities in permille. */
export interface Profile {
  readonly style: string;
  readonly client: Weights<ClientAction>;
  readonly worker: Weights<BasicAction>;
  /** Longest time between two actions of a client. */
  readonly thinkMs: number;
  /** Longest time that a worker takes for an ordinary job. A few jobs take much longer. */
  readonly workMs: number;
  /** Largest credit that a worker grants when it connects. */
  readonly concurrency: number;
  /** Longest time for which a worker keeps one connection. */
  readonly connectionMs: number;
  /** Probability that a worker dies when it closes its connection. */
  readonly deathPermille: number;
  /** Probability that a job has a unique key. */
  readonly uniquePermille: number;
  /** Number of different unique keys. */
  readonly uniqueKeys: number;
  readonly delayedPermille: number;
  readonly maxDelayMs: number;
  /** Longest time between two actions of the operator. */
  readonly operatorMs: number;
  /** Longest time for which a function stays paused. */
  readonly pausedMs: number;
}

/** Relative weights of several actions. */
export class Weights<T extends string> {
  readonly #items: readonly (readonly [T, number])[];
  readonly #sum: number;

  constructor(items: readonly (readonly [T, number])[]) {
    this.#items = items;
    this.#sum = items.reduce((sum, [, weight]) => sum + weight, 0);
  }

  pick(random: SeededRandom): T {
    let left = random.below(this.#sum);
    for (const [action, weight] of this.#items) {
      left -= weight;
      if (left < 0) return action;
    }
    return this.#items[0]![0];
  }
}

const CLIENT: Readonly<Record<ClientAction, number>> = {
  submit: 300,
  batch: 110,
  atomic: 50,
  pipeline: 30,
  resubmit: 50,
  read: 180,
  'read-local': 60,
  list: 12,
  watch: 40,
  run: 50,
  wait: 50,
  cancel: 60,
  retry: 40,
  delete: 30,
  large: 8,
};

const WORKER: Readonly<Record<BasicAction, number>> = {
  complete: 1_600,
  fail: 160,
  'fail-for-good': 50,
  release: 50,
  hang: 6,
  late: 20,
  large: 8,
};

interface Style {
  readonly client?: Partial<Record<ClientAction, number>>;
  readonly worker?: Partial<Record<BasicAction, number>>;
  readonly rest?: Partial<Omit<Profile, 'style' | 'client' | 'worker'>>;
}

/** Workload styles. `client` and `worker`: factors for the weights of actions. `rest`: other parameters that the style sets. */
const STYLES: Readonly<Record<string, Style>> = {
  even: {},
  submitters: { client: { submit: 3, batch: 3, atomic: 3, pipeline: 4 }, rest: { thinkMs: 460 } },
  readers: { client: { read: 4, 'read-local': 4, list: 3, watch: 4, run: 3 }, rest: { thinkMs: 200 } },
  'retry storm': {
    client: { resubmit: 6, retry: 4 },
    worker: { fail: 6, 'fail-for-good': 3, release: 4 },
  },
  churn: { worker: { hang: 2, late: 6 }, rest: { connectionMs: 4_000, deathPermille: 450 } },
  // Many jobs share a few unique keys.
  crowd: { rest: { uniquePermille: 600, uniqueKeys: 3, workMs: 120 } },
  waiters: { client: { wait: 6, run: 4 }, rest: { workMs: 90 } },
  // Clients and the operator often change jobs and queues that already exist.
  deciders: { client: { cancel: 5, retry: 4, delete: 4 }, rest: { operatorMs: 700, workMs: 90 } },
  delays: { rest: { delayedPermille: 500, maxDelayMs: 12_000 } },
  // Workers with short jobs find full queues, so jobs are reserved ahead.
  bursts: {
    client: { batch: 4, pipeline: 3, cancel: 2 },
    rest: { workMs: 3, concurrency: 1, pausedMs: 3_000, operatorMs: 700 },
  },
  // Too few workers: jobs queue up, and retried jobs wait behind all others.
  backlog: {
    client: { submit: 1.5 },
    worker: { fail: 3, release: 4 },
    rest: { workMs: 1_200, concurrency: 2, pausedMs: 6_000, operatorMs: 1_500 },
  },
};

/** Multiplies each weight by the factor of the style and by a random factor, so that some actions become rare in some runs. */
function weights<T extends string>(
  random: SeededRandom,
  actions: readonly T[],
  base: Readonly<Record<T, number>>,
  style: Partial<Record<T, number>> | undefined,
): Weights<T> {
  return new Weights(
    actions.map((action) => {
      const factor = (style?.[action] ?? 1) * random.pick([0.25, 1, 1, 1, 2]);
      return [action, Math.max(1, Math.round(base[action] * factor))] as const;
    }),
  );
}

/** Returns the parameters that the loads need: jobs must last long enough for limits to hold others back. */
function paceOf(loads: readonly Load[]): Partial<Profile> {
  if (loads.includes('turns')) return { workMs: 600, concurrency: 2 };
  return loads.includes('limits') ? { workMs: 150 } : {};
}

export function drawProfile(random: SeededRandom, loads: readonly Load[]): Profile {
  const style = random.pick(Object.keys(STYLES));
  const { client, worker, rest } = STYLES[style]!;
  return {
    style,
    client: weights(random, CLIENT_ACTIONS, CLIENT, client),
    worker: weights(random, WORKER_ACTIONS, WORKER, worker),
    // The calls and jobs of the loads replace some of the clients' calls.
    thinkMs:
      random.pick([260, 320, 380]) +
      (loads.length > 0 ? 80 : 0) +
      (loads.includes('repair') ? 60 : 0) +
      (loads.includes('relations') ? 100 : 0),
    workMs: random.pick([10, 30, 60]),
    concurrency: 10,
    connectionMs: random.pick([5_000, 12_000, 30_000]),
    deathPermille: random.pick([50, 150, 300]),
    uniquePermille: random.pick([20, 80, 200]),
    uniqueKeys: random.pick([2, 4, 8]),
    delayedPermille: random.pick([30, 80, 150]),
    maxDelayMs: random.pick([800, 3_000, 8_000]),
    operatorMs: random.pick([1_500, 4_000]),
    pausedMs: random.pick([2_000, 5_000]),
    ...rest,
    ...paceOf(loads),
  };
}
