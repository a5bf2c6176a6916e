import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { RealCluster } from '../support/real-cluster.js';
import { FUNCTION, payload } from './bench-cluster.js';
import type { PaceConfig, PaceResult } from './children/pacer.js';
import type { WorkConfig, WorkRequest } from './children/worker.js';
import { cpuUs } from './gauge.js';
import type { Places } from './places.js';

/** A child process that sends one reply to each message. */
export class Child {
  readonly #process: ChildProcess;
  readonly #failed: Promise<never>;

  constructor(script: URL) {
    this.#process = fork(fileURLToPath(script), { serialization: 'advanced' });
    this.#failed = once(this.#process, 'exit').then(([code]) => {
      throw new Error(`${script.pathname} exited with ${code}`);
    });
    this.#failed.catch(() => {});
  }

  get pid(): number {
    return this.#process.pid!;
  }

  /** Sends a message and resolves with the next reply. */
  async request<T>(message: object): Promise<T> {
    const answer = once(this.#process, 'message');
    this.#process.send(message);
    const [got] = (await Promise.race([answer, this.#failed])) as [T];
    return got;
  }

  kill(): void {
    this.#process.kill('SIGKILL');
  }
}

export interface WorkersOptions {
  /** Number of workers. */
  readonly sessions: number;
  /** Number of jobs that each worker runs at the same time. */
  readonly credits: number;
  readonly functions?: readonly string[];
  /** Nodes that the workers use. Ignored by `startBare`, whose sessions are always spread over the nodes. */
  readonly places?: Places;
}

/**
 * Workers whose handlers do nothing, in their own process. The process keeps running after the workers are closed, so that its
 * code stays compiled.
 */
export class Workers {
  readonly #cluster: RealCluster;
  readonly #child: Child;

  private constructor(cluster: RealCluster, script: URL) {
    this.#cluster = cluster;
    this.#child = new Child(script);
  }

  /** Starts the process without any workers. */
  static of(cluster: RealCluster): Workers {
    return new Workers(cluster, new URL('./children/worker.js', import.meta.url));
  }

  static async start(cluster: RealCluster, options: WorkersOptions): Promise<Workers> {
    return await Workers.of(cluster).#started(options);
  }

  /** Starts plain sessions that share connections, for loads with thousands of workers. Only `kill` ends these sessions. */
  static async startBare(cluster: RealCluster, options: WorkersOptions): Promise<Workers> {
    return await new Workers(cluster, new URL('./children/sessions.js', import.meta.url)).#started(options);
  }

  get cpuUs(): number {
    return cpuUs(this.#child.pid);
  }

  async open({
    sessions,
    credits,
    functions = [FUNCTION],
    places = 'leader',
  }: WorkersOptions): Promise<void> {
    const { endpoints, credentials } = this.#cluster;
    const config: WorkConfig = { endpoints, credentials, places, functions, sessions, credits };
    await this.#ask({ kind: 'open', config });
  }

  /** Closes all workers and resolves once their sessions have ended. */
  async close(): Promise<void> {
    await this.#ask({ kind: 'close' });
  }

  /** Returns the number of handled jobs so far. */
  worked(): Promise<number> {
    return this.#ask<number>({ kind: 'count' });
  }

  kill(): void {
    this.#child.kill();
  }

  async #started(options: WorkersOptions): Promise<Workers> {
    try {
      await this.open(options);
      return this;
    } catch (error) {
      this.kill();
      throw error;
    }
  }

  #ask<T>(request: WorkRequest): Promise<T> {
    return this.#child.request<T>(request);
  }
}

export interface PaceOptions {
  readonly perSecond: number;
  /** gRPC addresses. Default: all nodes. */
  readonly endpoints?: readonly string[];
  readonly places?: Places;
  readonly functions?: readonly string[];
  readonly connections?: number;
}

/** Submissions at a constant rate, from their own process. */
export class Pace {
  readonly #child: Child;

  private constructor(child: Child) {
    this.#child = child;
  }

  static async start(cluster: RealCluster, options: PaceOptions): Promise<Pace> {
    const { perSecond, endpoints = cluster.endpoints, places = 'leader' } = options;
    const { functions = [FUNCTION], connections = 8 } = options;
    const child = new Child(new URL('./children/pacer.js', import.meta.url));
    const payloadBytes = payload.length;
    const config: PaceConfig = { endpoints, places, functions, payloadBytes, perSecond, connections };
    await child.request(config);
    return new Pace(child);
  }

  /** Stops and resolves once all submissions have a reply. */
  stop(): Promise<PaceResult> {
    return this.#child.request<PaceResult>({});
  }

  kill(): void {
    this.#child.kill();
  }
}
