import { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { version } from '../../src/server/process/version.js';
import type { RealCluster } from '../support/real-cluster.js';
import {
  FUNCTION,
  followersOf,
  payload,
  purge,
  submitFor,
  submitManyFor,
  succeeded,
  untilSucceeded,
  waiting,
  withClients,
} from './bench-cluster.js';
import { cpuOf } from './gauge.js';
import { Pace, Workers } from './load.js';
import type { Load, RunningPeer, StartsOptions } from './peers/peer.js';
import type { Places } from './places.js';

const SESSIONS = 8;
const CREDITS = 64;
const POLL_MS = 2;
/** Function of the jobs in the background load. */
const BACKGROUND = 'background';

/**
 * Result of a load on Gearmesh. `serversUs`: CPU time of the servers per job, in microseconds. It does not include the queries
 * with which the benchmark checks the job counts before and after the load.
 */
export interface OwnLoad extends Load {
  readonly serversUs: number;
}

/** A Gearmesh cluster as one of the compared systems. It runs the same loads, and checks all counts afterwards. */
export class Gearmesh implements RunningPeer {
  readonly cluster: RealCluster;
  readonly version = version();
  readonly batches = 'submitMany of 100 jobs';
  readonly #places: Places;
  #workers: Workers | null = null;

  constructor(cluster: RealCluster, places: Places = 'leader') {
    this.cluster = cluster;
    this.#places = places;
  }

  get pids(): number[] {
    return this.cluster.nodes.map((node) => node.pid);
  }

  submitFor(seconds: number, functions: readonly string[] = [FUNCTION]): Promise<OwnLoad> {
    let waits: readonly number[] = [];
    return this.#submitted(functions, async (clients) => {
      waits = await submitFor(clients, seconds, functions);
      return waits.length;
    }).then((load) => ({ ...load, waits }));
  }

  submitManyFor(seconds: number): Promise<OwnLoad> {
    return this.#submitted([FUNCTION], (clients) => submitManyFor(clients, seconds));
  }

  /**
   * Runs "whole cycles": clients submit jobs, and workers complete them. The given `workers` must offer `functions`. If `workers`
   * is null, new workers are started.
   */
  async cyclesFor(
    seconds: number,
    workers: Workers | null = null,
    functions: readonly string[] = [FUNCTION],
  ): Promise<OwnLoad> {
    if (workers !== null) return await this.#cycles(seconds, workers, functions);
    // The workers are new for each load, but their process is reused, so that its code is already compiled.
    this.#workers ??= Workers.of(this.cluster);
    await this.#workers.open({ sessions: SESSIONS, credits: CREDITS, functions, places: this.#places });
    const load = await this.#cycles(seconds, this.#workers, functions);
    await this.#workers.close();
    return load;
  }

  async starts(options: StartsOptions): Promise<number[]> {
    const { background = 0 } = options;
    if (background === 0) return await this.#starts(options);
    return (await this.withBackgroundLoad(background, () => this.#starts(options))).result;
  }

  /** Runs `work` during a background load of whole cycles at a constant rate. Also returns the rate that was reached. */
  async withBackgroundLoad<T>(
    perSecond: number,
    work: () => Promise<T>,
  ): Promise<{ result: T; perSecond: number }> {
    const functions = [BACKGROUND];
    const places = this.#places;
    const options = { sessions: SESSIONS, credits: CREDITS, functions, places };
    const workers = await Workers.start(this.cluster, options);
    let pace: Pace | null = null;
    try {
      return await withClients(this.cluster, async ([one]) => {
        const before = await succeeded(one!, functions);
        pace = await Pace.start(this.cluster, { perSecond, functions: [BACKGROUND], places });
        const result = await work();
        const { accepted, seconds } = await pace.stop();
        await untilSucceeded(one!, functions, before + accepted);
        expectCounts(accepted, await workers.worked(), (await succeeded(one!, functions)) - before);
        return { result, perSecond: accepted / seconds };
      });
    } finally {
      (pace as Pace | null)?.kill();
      workers.kill();
    }
  }

  /**
   * Starts a worker that runs `handler` for one job at a time, and calls `work` with a client. With the placement `leader`, both
   * use the leader. With `spread`, they use two different followers, which is the longest path for a job.
   */
  async withPair<T>(handler: () => void, work: (client: Client) => Promise<T>): Promise<T> {
    await this.purge();
    const { endpoints } = this.cluster;
    const [clientEndpoints, workerEndpoints] =
      this.#places === 'leader' ? [endpoints, endpoints] : await followersOf(this.cluster);
    // With a single endpoint, client and worker stay on that node.
    const one = new Client({ endpoints: clientEndpoints!, order: 'leader' });
    const worker = new Worker({ endpoints: workerEndpoints!, order: 'leader', concurrency: 1 });
    worker.handle(FUNCTION, handler);
    await worker.start();
    try {
      return await work(one);
    } finally {
      await worker.stop();
      await one.close();
    }
  }

  purge(): Promise<void> {
    return purge(this.cluster);
  }

  /** Ends the workers, but not the cluster. */
  endWorkers(): void {
    this.#workers?.kill();
  }

  stop(): Promise<void> {
    this.endWorkers();
    return this.cluster.remove();
  }

  async #starts({ count, paceMs }: StartsOptions): Promise<number[]> {
    let started: (at: number) => void = () => {};
    const times: number[] = [];
    await this.withPair(
      () => started(performance.now()),
      async (one) => {
        for (let i = 0; i < count; i++) {
          const start = new Promise<number>((resolve) => {
            started = resolve;
          });
          const began = performance.now();
          const acknowledged = one.submit(FUNCTION, payload);
          times.push((await start) - began);
          await acknowledged;
          if (paceMs > 0) await pause(paceMs);
        }
      },
    );
    return times;
  }

  async #submitted(
    functions: readonly string[],
    submit: (clients: readonly Client[]) => Promise<number>,
  ): Promise<OwnLoad> {
    const before = await waiting(this.cluster, functions);
    const submitted = (clients: readonly Client[]): Promise<OwnLoad> => this.#timed(() => submit(clients));
    const load = await withClients(this.cluster, submitted, this.#places);
    const found = (await waiting(this.cluster, functions)) - before;
    if (found !== load.jobs) throw new Error(`${load.jobs} jobs were accepted, but ${found} are waiting`);
    return load;
  }

  async #timed(work: () => Promise<number>): Promise<OwnLoad> {
    const servers = cpuOf(this.pids);
    const cpu = process.cpuUsage();
    const began = performance.now();
    const jobs = await work();
    const seconds = (performance.now() - began) / 1_000;
    const { user, system } = process.cpuUsage(cpu);
    const used = user + system;
    return {
      jobs,
      seconds,
      clientUs: used / jobs,
      busiestClient: used / 1e6 / seconds,
      serversUs: (cpuOf(this.pids) - servers) / jobs,
    };
  }

  #cycles(seconds: number, workers: Workers, functions: readonly string[]): Promise<OwnLoad> {
    return withClients(
      this.cluster,
      async (clients) => {
        const before = await succeeded(clients[0]!, functions);
        const worked = await workers.worked();
        const workersUs = workers.cpuUs;
        let waits: readonly number[] = [];
        const load = await this.#timed(async () => {
          waits = await submitFor(clients, seconds, functions);
          while ((await workers.worked()) - worked < waits.length) await pause(POLL_MS);
          // With many functions, the wait for the last outcomes is not timed: polling thousands of queues would distort the
          // measurement more than omitting this wait.
          if (functions.length === 1) await untilSucceeded(clients[0]!, functions, before + waits.length);
          return waits.length;
        });
        const workersUsed = workers.cpuUs - workersUs;
        await untilSucceeded(clients[0]!, functions, before + load.jobs);
        const done = (await succeeded(clients[0]!, functions)) - before;
        expectCounts(load.jobs, (await workers.worked()) - worked, done);
        return {
          ...load,
          waits,
          clientUs: load.clientUs + workersUsed / load.jobs,
          busiestClient: Math.max(load.busiestClient, workersUsed / 1e6 / load.seconds),
        };
      },
      this.#places,
    );
  }
}

/** Checks that each accepted job ran at least once (it may be repeated) and has succeeded exactly once. */
function expectCounts(accepted: number, worked: number, completed: number): void {
  if (worked < accepted || completed !== accepted) {
    throw new Error(`${accepted} jobs were accepted, but workers ran ${worked}, and ${completed} succeeded`);
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
