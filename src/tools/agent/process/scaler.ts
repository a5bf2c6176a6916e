import { freemem, totalmem } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, type ClientOptions, GearmeshError } from '../../../sdk/client/index.js';
import { log, messageOf } from '../launcher/log.js';
import { SAMPLE_MS, type Scalable, Scaling } from './scaling.js';

const READ_MS_MAX = 2_000;
/** Time until a denied read is repeated. Each denial is an entry in the log of a node. */
const DENIED_MS = 60_000;
/** Fewer failed reads are normal: a node may fail, and a function has no queue until its first worker has connected. */
const REPORTED_FAILURES = 15;
/** Share of the host's memory that must be available for further copies. */
const FREE_SHARE_MIN = 0.1;

interface State {
  readonly scaling: Scaling;
  deniedUntil: number;
  /** Number of failed reads in a row. */
  failures: number;
}

/** Reads the backlog of everything that has a range of copies, and resizes it. */
export class Scaler {
  readonly #options: ClientOptions;
  /** By namespace. */
  readonly #clients = new Map<string | undefined, Client>();
  /** By name, so that a reload does not delay the scaling. */
  readonly #states = new Map<string, State>();

  constructor(options: ClientOptions) {
    this.#options = options;
  }

  async run(all: () => readonly Scalable[]): Promise<never> {
    for (;;) {
      const scaled = all().filter(({ plan: { range }, size }) => range.min < range.max && size > 0);
      await Promise.all([sleep(SAMPLE_MS), ...scaled.map((one) => this.#scale(one))]);
    }
  }

  async #scale(one: Scalable): Promise<void> {
    const { name } = one.plan;
    const state = this.#states.get(name) ?? { scaling: new Scaling(), deniedUntil: 0, failures: 0 };
    this.#states.set(name, state);
    const isPointless = one.uses.includes('spare') && state.failures === 0;
    const waiting = isPointless ? 0 : await this.#waiting(one, state);
    const { size, uses, plan } = one;
    if (size === 0) return;
    const canGrow = one.canGrow && freemem() >= FREE_SHARE_MIN * totalmem();
    const next = state.scaling.next(plan.range, { size, canGrow, uses, waiting }, performance.now());
    if (next === size) return;
    log(`${name}: scaling from ${size} to ${next} copies`);
    one.resize(next);
  }

  /** Returns undefined if the number is unknown. */
  async #waiting(one: Scalable, state: State): Promise<number | undefined> {
    const { functions, namespace } = one.backlog;
    if (performance.now() < state.deniedUntil) return undefined;
    try {
      if (functions.length === 0)
        throw new Error('no copy works through the Gearman port: name its functions in "backlog"');
      const counts = await Promise.all(functions.map((name) => this.#read(name, namespace)));
      one.scalingProblem = '';
      state.failures = 0;
      return counts.reduce((sum, count) => sum + count, 0);
    } catch (error) {
      const isDenied = error instanceof GearmeshError && /PERMISSION_DENIED|UNAUTHENTICATED/.test(error.code);
      if (isDenied) state.deniedUntil = performance.now() + DENIED_MS;
      if (++state.failures < REPORTED_FAILURES && !isDenied) return undefined;
      const problem = `cannot read the backlog: ${messageOf(error)}`;
      if (one.scalingProblem === '') log(`warning: ${one.plan.name}: ${problem}`);
      one.scalingProblem = problem;
      return undefined;
    }
  }

  /** Returns the part of the demand that does not run. More copies cannot help jobs that a pause or a limit holds back. */
  async #read(name: string, namespace = this.#options.namespace): Promise<number> {
    const client = this.#clients.get(namespace) ?? new Client({ ...this.#options, namespace });
    this.#clients.set(namespace, client);
    const options = { consistency: 'eventual', timeoutMs: READ_MS_MAX } as const;
    const { demand = 0, running } = await client.queues.get(name, options);
    return demand - running;
  }
}
