/**
 * A connection that submits jobs to another system. An error, such as a rejected job, is not passed to the caller. It becomes an
 * uncaught exception, which ends the load process and fails the measurement.
 */
export interface Producer {
  /** Submits one job with the call for single jobs. `accepted` is called once the server has acknowledged the job. */
  submit(payload: Buffer, accepted: () => void): void;
  /** Submits `count` jobs together. `accepted` is called once the server has acknowledged all of them. */
  submitMany(payload: Buffer, count: number, accepted: () => void): void;
  close(): Promise<void>;
}

/** A connection that receives and completes jobs. */
export interface Consumer {
  /** Begins to ask for jobs. Absent if the consumer does so from its start. */
  go?(): void;
  /**
   * Called after the last job. Resolves once the server has received all completions, or at once if the driver cannot find that
   * out.
   */
  settle(): Promise<void>;
  close(): Promise<void>;
}

/** Callbacks for each job of a consumer. */
export interface JobListener {
  /** The job has reached its handler. */
  started(): void;
  /** The job is completed, as far as the client knows: some protocols do not acknowledge completions. */
  done(): void;
}

/** The client side of one protocol. */
export interface Driver {
  producer(address: string, queue: Queue): Promise<Producer>;
  /** Opens a consumer that holds up to `credits` jobs at the same time. */
  consumer(address: string, queue: Queue, credits: number, listener: JobListener): Promise<Consumer>;
}

/** Size of the payload in bytes, unless a load has a shape of its own. */
export const PAYLOAD_BYTES = 100;
/**
 * Names of the two queues (functions, tubes or subjects): one for loads, and one for single jobs whose start time is measured.
 */
export const QUEUES = ['bench', 'probe'] as const;
export type Queue = (typeof QUEUES)[number];
