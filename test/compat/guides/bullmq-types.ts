/** The parts of BullMQ that the comparisons use. The library is not among the dependencies of the project. */

export interface BullJob {
  readonly id: string;
  readonly name: string;
  readonly data: string;
  readonly delay: number;
  readonly timestamp: number;
  readonly attemptsMade: number;
  readonly failedReason: string;
  readonly returnvalue: unknown;
  readonly queueQualifiedName: string;
  retry(): Promise<void>;
  remove(): Promise<void>;
  promote(): Promise<void>;
  changeDelay(ms: number): Promise<void>;
  changePriority(options: object): Promise<void>;
  log(line: string): Promise<number>;
  updateData(data: string): Promise<void>;
  updateProgress(progress: number): Promise<void>;
  moveToDelayed(time: number, token: string): Promise<void>;
  moveToWait(token: string): Promise<number>;
  moveToWaitingChildren(token: string): Promise<boolean>;
  getChildrenValues(): Promise<Record<string, unknown>>;
  waitUntilFinished(events: Emitter): Promise<unknown>;
}

export interface Emitter {
  on(event: string, listener: (first: { readonly data?: unknown }) => void): void;
  waitUntilReady(): Promise<unknown>;
  close(force?: boolean): Promise<void>;
}

export interface BullQueue extends Emitter {
  add(name: string, data: string, options?: object): Promise<BullJob>;
  addBulk(jobs: readonly object[]): Promise<BullJob[]>;
  getJob(id: string): Promise<BullJob | undefined>;
  getJobState(id: string): Promise<string>;
  getJobLogs(id: string): Promise<{ logs: string[] }>;
  getJobs(states?: readonly string[]): Promise<BullJob[]>;
  getJobCounts(): Promise<Record<string, number>>;
  getWorkersCount(): Promise<number>;
  getRateLimitTtl(max?: number): Promise<number>;
  pause(): Promise<void>;
  resume(): Promise<void>;
  setGlobalConcurrency(most: number): Promise<unknown>;
  setGlobalRateLimit(most: number, ms: number): Promise<unknown>;
  rateLimit(ms: number): Promise<void>;
  retryJobs(): Promise<void>;
  promoteJobs(): Promise<void>;
  clean(graceMs: number, limit: number, state?: string): Promise<string[]>;
  drain(delayed?: boolean): Promise<void>;
  obliterate(): Promise<void>;
  upsertJobScheduler(id: string, repeat: object, template?: object): Promise<BullJob>;
  getJobSchedulers(): Promise<{ readonly key: string; readonly next: number }[]>;
}

export interface BullWorker extends Emitter {
  pause(): Promise<void>;
  resume(): Promise<void>;
  cancelJob(id: string): boolean;
}

export type Processor = (job: BullJob, token: string, signal: AbortSignal) => Promise<unknown>;

export interface BullMQ
  extends Record<
    `${'Unrecoverable' | 'Delayed' | 'Waiting' | 'WaitingChildren' | 'RateLimit'}Error`,
    new () => Error
  > {
  readonly Queue: new (name: string, options: object) => BullQueue;
  readonly Worker: new (name: string, processor: Processor, options: object) => BullWorker;
  readonly QueueEvents: new (name: string, options: object) => Emitter;
  readonly FlowProducer: new (options: object) => Emitter & { add(flow: object): Promise<{ job: BullJob }> };
}
