/** One queue in BullMQ and one function in Gearmesh, with the same ways to observe them. States have the names of BullMQ. */
import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Client,
  GearmeshError,
  type ScheduleInfo,
  type SubmitOptions,
} from '../../../src/sdk/client/index.js';
import { type Handler, Worker, type WorkerOptions } from '../../../src/sdk/worker/index.js';
import { type RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { ROOT } from '../../support/root.js';
import type { BullMQ, BullQueue, BullWorker, Emitter, Processor } from './bullmq-types.js';
import type { Comparison } from './comparison.js';
import { PEERS } from './peers.js';

export type BullComparison = Comparison & {
  bullmq(side: BullSide): Promise<unknown>;
  gearmesh(side: MeshSide): Promise<unknown>;
};

export const DAY = 86_400_000;
/** Time for something that must not happen. A slow machine can only hide a fault. */
export const quietTime = (): Promise<void> => sleep(1_000);
export const when = (condition: () => boolean | Promise<boolean>): Promise<void> => until(WAIT_MS, condition);
export const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'resolves',
    () => 'rejects',
  );

abstract class Side {
  /** The data of each started attempt. The data `bad` fails it. */
  readonly runs: string[] = [];
  protected readonly closers: (() => unknown)[] = [];

  constructor(readonly name: string) {}

  abstract state(id: string): Promise<string>;
  abstract add(data: string): Promise<string>;
  /** Waits until the attempt has failed, ends the backoff, and returns its length in seconds. */
  abstract skipBackoff(id: string, attempt: number): Promise<number>;

  states(ids: readonly string[]): Promise<string[]> {
    return Promise.all(ids.map((id) => this.state(id)));
  }

  reaches(id: string, state: string): Promise<void> {
    return when(async () => (await this.state(id)) === state);
  }

  async ended(id: string): Promise<string> {
    await when(async () => /completed|failed|cancelled|unknown/.test(await this.state(id)));
    return this.state(id);
  }

  async backoffs(id: string, count: number): Promise<number[]> {
    const seconds: number[] = [];
    while (seconds.length < count) seconds.push(await this.skipBackoff(id, seconds.length + 1));
    return seconds;
  }

  /** Resolves when the test ends. */
  hold(): Promise<void> {
    return new Promise((resolve) => this.closers.unshift(resolve));
  }

  async close(): Promise<void> {
    for (const close of this.closers) await close();
  }

  protected record(data: string): string {
    this.runs.push(data);
    if (data === 'bad') throw new Error('card declined');
    return data;
  }

  /** Runs a module in another process. Resolves at its first output. */
  protected elsewhere(code: string, cwd: string): Promise<unknown> {
    const child = spawn(process.execPath, ['--input-type=module', '-e', code], { cwd, stdio: 'pipe' });
    this.closers.push(() => child.kill('SIGKILL'));
    return new Promise((resolve, reject) => {
      child.stdout.once('data', resolve);
      child.once('close', (status) => reject(new Error(`the worker has ended with ${status}`)));
    });
  }
}

const FAULTS = {
  dies: `process.kill(process.pid, 'SIGKILL')`,
  blocks: 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)',
};
type Fault = keyof typeof FAULTS;
const faulty = (fault: Fault): string =>
  `async () => { (await import('node:fs')).writeSync(1, 'started'); ${FAULTS[fault]} }`;

export class BullSide extends Side {
  readonly bull = createRequire(join(PEERS, 'package.json'))('bullmq') as BullMQ;
  readonly options: object;
  readonly queue: BullQueue;

  constructor(name: string, port: number) {
    super(name);
    this.options = { connection: { host: '127.0.0.1', port } };
    this.queue = this.queueWith({});
  }

  own<One extends Emitter>(one: One): One {
    this.closers.push(() => one.close(true));
    return one;
  }

  queueWith(options: object): BullQueue {
    return this.own(new this.bull.Queue(this.name, { ...this.options, ...options }));
  }

  async add(data: string, options: object = {}): Promise<string> {
    return (await this.queue.add('job', data, options)).id;
  }

  async job(id: string) {
    return (await this.queue.getJob(id))!;
  }

  state(id: string): Promise<string> {
    return this.queue.getJobState(id);
  }

  /** BullMQ passes a signal only to a processor with three parameters. */
  async work(then?: Processor, options: object = {}): Promise<BullWorker> {
    const processor: Processor = async (job, token, signal) => {
      const data = this.record(job.data);
      return then ? then(job, token, signal) : data;
    };
    const worker = this.own(new this.bull.Worker(this.name, processor, { ...this.options, ...options }));
    await worker.waitUntilReady();
    return worker;
  }

  async events(): Promise<Emitter> {
    const events = this.own(new this.bull.QueueEvents(this.name, { ...this.options, lastEventId: '0' }));
    await events.waitUntilReady();
    return events;
  }

  /** Adds a parent with these children, and returns its id. */
  async flow(children: readonly string[], opts: object = {}): Promise<string> {
    const job = (data: string) => ({ name: 'job', queueName: this.name, data });
    const flow = { ...job('parent'), children: children.map((data) => ({ ...job(data), opts })) };
    return (await this.own(new this.bull.FlowProducer(this.options)).add(flow)).job.id;
  }

  async backoff(id: string, attempt: number): Promise<number> {
    await when(async () => (await this.job(id)).attemptsMade === attempt);
    return Math.round((await this.job(id)).delay / 1_000);
  }

  async skipBackoff(id: string, attempt: number): Promise<number> {
    const seconds = await this.backoff(id, attempt);
    await (await this.job(id)).promote();
    return seconds;
  }

  faultyWorker(fault: Fault): Promise<unknown> {
    const options = JSON.stringify({ ...this.options, lockDuration: 2_000, stalledInterval: 500 });
    return this.elsewhere(
      `import { Worker } from 'bullmq'; new Worker('${this.name}', ${faulty(fault)}, ${options});`,
      PEERS,
    );
  }
}

const STATES: Readonly<Record<string, string>> = {
  queued: 'waiting',
  scheduled: 'delayed',
  running: 'active',
  succeeded: 'completed',
};

export class MeshSide extends Side {
  readonly client: Client;

  constructor(
    name: string,
    readonly cluster: RealCluster,
  ) {
    super(name);
    this.client = cluster.client();
  }

  /** A job has one attempt, as in BullMQ, unless the options have `retry`. */
  async add(data: string, options: SubmitOptions = {}): Promise<string> {
    return (await this.client.submit(this.name, data, { retry: { maxAttempts: 1 }, ...options })).jobId;
  }

  async state(id: string): Promise<string> {
    try {
      const { state } = await this.client.get(id);
      return STATES[state] ?? state;
    } catch (error) {
      if (error instanceof GearmeshError && error.reason === 'NOT_FOUND') return 'unknown';
      throw error;
    }
  }

  worker(options: Partial<WorkerOptions> = {}): Worker {
    const worker = new Worker({ endpoints: this.cluster.endpoints, printFailures: false, ...options });
    this.closers.push(() => worker.stop({ timeoutMs: 0 }));
    return worker;
  }

  handler(then?: Handler): Handler {
    return (job, ctx) => {
      const data = this.record(job.text());
      return then ? then(job, ctx) : data;
    };
  }

  async work(then?: Handler, options: Partial<WorkerOptions> = {}): Promise<Worker> {
    const worker = this.worker(options).handle(this.name, this.handler(then));
    await worker.start();
    return worker;
  }

  /** Starts a workflow of a parent and these children, and returns the id of the parent. */
  async flow(children: readonly string[], on?: 'ended' | 'failed'): Promise<string> {
    const flow = this.client.workflow(this.name);
    const steps = children.map((data) => flow.job(data, this.name, data, { retry: { maxAttempts: 1 } }));
    const parent = flow.job('parent', this.name, 'parent', {
      after: steps.map((step) => (on ? { step, on } : step)),
    });
    await flow.start();
    return parent.id;
  }

  async schedules(): Promise<ScheduleInfo[]> {
    const found: ScheduleInfo[] = [];
    for await (const one of this.client.schedules.list({ set: this.name })) found.push(one);
    return found;
  }

  async backoff(id: string, attempt: number): Promise<number> {
    await when(async () => (await this.client.get(id)).attempts[attempt - 1]?.endedAt !== undefined);
    const { dueAt, attempts } = await this.client.get(id);
    return Math.round((dueAt!.getTime() - attempts.at(-1)!.endedAt!.getTime()) / 1_000);
  }

  async skipBackoff(id: string, attempt: number): Promise<number> {
    const seconds = await this.backoff(id, attempt);
    await this.client.update(id, { delayMs: 0 });
    return seconds;
  }

  faultyWorker(fault: Fault): Promise<unknown> {
    const options = JSON.stringify({ endpoints: this.cluster.endpoints, blockedMsMax: 3_000 });
    return this.elsewhere(
      `import { Worker } from 'gearmesh/worker'; await new Worker(${options}).handle('${this.name}', ${faulty(fault)}).run();`,
      ROOT,
    );
  }

  override async close(): Promise<void> {
    await super.close();
    await this.client.close();
  }
}
