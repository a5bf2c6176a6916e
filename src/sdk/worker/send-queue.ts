import type {
  JobOutcome,
  LeaseData,
  WorkerFunction,
  WorkFrame,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import type { JobLog } from './job-log.js';

/** Approximate size limit of a frame, bytes. A larger part gets its own frame. */
const FRAME_BYTES_MAX = 1 << 20;
/** Size of waiting data above which `untilRoom` blocks, bytes. */
const DATA_WAIT_BYTES = 256 << 10;
/** Size of waiting data above which further chunks are dropped, bytes. */
const DATA_KEPT_BYTES = 8 << 20;
/** Estimated size of a data chunk or an outcome without its content, bytes. */
const OVERHEAD_BYTES = 64;

/** Returns an empty frame, which serves as a heartbeat. */
export function emptyFrame(): WorkFrame {
  return {
    hello: undefined,
    credit: 0,
    acks: [],
    progress: [],
    data: [],
    outcomes: [],
    logs: [],
    functionsChanged: undefined,
    stuckSlots: undefined,
    goodbye: undefined,
  };
}

function textBytes({ error, suspension }: JobOutcome): number {
  if (error === undefined)
    return suspension === undefined ? 0 : Buffer.byteLength(suspension.steps.join(',  '));
  return error.details.length + Buffer.byteLength(error.message) + Buffer.byteLength(error.stack);
}

/** Collects the messages of one turn of the event loop, and packs them into one frame or a few. */
export class SendQueue {
  #acks: number[] = [];
  readonly #progress = new Map<number, WorkFrame['progress'][number]>();
  #data: LeaseData[] = [];
  #dataBytes = 0;
  /** Logs with text to send. */
  readonly #logs = new Set<JobLog>();
  #outcomes: JobOutcome[] = [];
  /** Total credit to send with the next frame. 0: unchanged. */
  #credit = 0;
  #functions: WorkerFunction[] | null = null;
  /** Number of stuck slots to send with the next frame. Undefined: unchanged. */
  #stuck: number | undefined;
  #goodbye: string | null = null;
  /** One entry for each job that waits in `untilRoom`, however many of its chunks wait. */
  readonly #roomWaiters = new Map<AbortSignal, { readonly room: Promise<void>; readonly wake: () => void }>();

  ack(token: number): void {
    this.#acks.push(token);
  }

  progress(token: number, numerator: number, denominator: number, message: string): void {
    this.#progress.set(token, { leaseToken: token, progress: { numerator, denominator, message } });
  }

  /** Adds the data chunk with number `at`. Returns false if it was dropped because too much data is waiting. */
  data(token: number, at: number, chunk: Uint8Array): boolean {
    const bytes = chunk.length + OVERHEAD_BYTES;
    if (this.#dataBytes + bytes > DATA_KEPT_BYTES) return false;
    this.#dataBytes += bytes;
    const last = this.#data[this.#data.length - 1];
    if (last?.leaseToken === token && last.first + last.chunks.length === at) last.chunks.push(chunk);
    else this.#data.push({ leaseToken: token, first: at, chunks: [chunk] });
    return true;
  }

  /** Resolves when at most `DATA_WAIT_BYTES` of data are waiting, or when the signal is aborted. */
  untilRoom(signal: AbortSignal): Promise<void> {
    if (this.#dataBytes <= DATA_WAIT_BYTES || signal.aborted) return Promise.resolve();
    const waiter = this.#roomWaiters.get(signal);
    if (waiter !== undefined) return waiter.room;
    let wake!: () => void;
    const room = new Promise<void>((resolve) => {
      wake = () => {
        signal.removeEventListener('abort', wake);
        this.#roomWaiters.delete(signal);
        resolve();
      };
    });
    signal.addEventListener('abort', wake);
    this.#roomWaiters.set(signal, { room, wake });
    return room;
  }

  log(log: JobLog): void {
    this.#logs.add(log);
  }

  outcome(outcome: JobOutcome): void {
    this.#outcomes.push(outcome);
  }

  /** Sets the number of jobs that the worker can accept, counted from the start of the stream. */
  credit(total: number): void {
    this.#credit = total;
  }

  functions(functions: WorkerFunction[]): void {
    this.#functions = functions;
  }

  stuck(slots: number): void {
    this.#stuck = slots;
  }

  goodbye(reason: string): void {
    this.#goodbye = reason;
  }

  /**
   * Prepares for a new stream: removes everything except data, logs and progress. The worker creates the other messages again if
   * the new stream needs them.
   */
  restart(): void {
    this.#acks = [];
    this.#outcomes = [];
    this.#credit = 0;
    this.#functions = null;
    this.#stuck = undefined;
    this.#goodbye = null;
  }

  /** Removes the data and progress of a job whose lease was lost. */
  forget(token: number): void {
    this.#progress.delete(token);
    this.#data = this.#data.filter((entry) => {
      if (entry.leaseToken !== token) return true;
      for (const chunk of entry.chunks) this.#dataBytes -= chunk.length + OVERHEAD_BYTES;
      return false;
    });
    if (this.#dataBytes <= DATA_WAIT_BYTES) this.#resolveRoom();
  }

  get empty(): boolean {
    return (
      this.#acks.length === 0 &&
      this.#progress.size === 0 &&
      this.#data.length === 0 &&
      this.#logs.size === 0 &&
      this.#outcomes.length === 0 &&
      this.#credit === 0 &&
      this.#functions === null &&
      this.#stuck === undefined &&
      this.#goodbye === null
    );
  }

  /** Returns the next frame, adding to `frame` if given. Call it until the send queue is empty. */
  take(frame: WorkFrame = emptyFrame()): WorkFrame {
    frame.acks = this.#acks;
    this.#acks = [];
    for (const entry of this.#progress.values()) frame.progress.push(entry);
    this.#progress.clear();
    if (this.#functions !== null) frame.functionsChanged = { functions: this.#functions };
    this.#functions = null;
    frame.stuckSlots = this.#stuck;
    this.#stuck = undefined;
    let left = this.#takeData(frame, FRAME_BYTES_MAX);
    // An outcome contains the number of data chunks, so it must be sent after them.
    if (this.#data.length > 0) return frame;
    // The log of an attempt ends with its outcome.
    for (const log of this.#logs) {
      if (left <= 0) return frame;
      const request = log.take();
      this.#logs.delete(log);
      frame.logs.push(request);
      left -= Buffer.byteLength(request.text) + OVERHEAD_BYTES;
    }
    let taken = 0;
    for (const outcome of this.#outcomes) {
      const bytes = outcome.result.length + textBytes(outcome) + OVERHEAD_BYTES;
      if (bytes > left && left < FRAME_BYTES_MAX) break;
      left -= bytes;
      taken++;
    }
    if (taken === this.#outcomes.length) {
      frame.outcomes = this.#outcomes;
      this.#outcomes = [];
      frame.credit = this.#credit;
      this.#credit = 0;
      if (this.#goodbye !== null) frame.goodbye = { reason: this.#goodbye };
      this.#goodbye = null;
    } else {
      frame.outcomes = this.#outcomes.splice(0, taken);
    }
    return frame;
  }

  /** Moves data chunks of up to `budget` bytes into the frame, but at least one chunk. Returns the rest of the budget. */
  #takeData(frame: WorkFrame, budget: number): number {
    let left = budget;
    while (this.#data.length > 0) {
      const head = this.#data[0]!;
      let taken = 0;
      for (const chunk of head.chunks) {
        const bytes = chunk.length + OVERHEAD_BYTES;
        if (bytes > left && left < budget) break;
        left -= bytes;
        this.#dataBytes -= bytes;
        taken++;
      }
      if (taken === head.chunks.length) {
        frame.data.push(head);
        this.#data.shift();
        continue;
      }
      if (taken > 0) {
        const { leaseToken, first } = head;
        frame.data.push({ leaseToken, first, chunks: head.chunks.slice(0, taken) });
        this.#data[0] = { leaseToken, first: first + taken, chunks: head.chunks.slice(taken) };
      }
      break;
    }
    if (this.#dataBytes <= DATA_WAIT_BYTES) this.#resolveRoom();
    return left;
  }

  #resolveRoom(): void {
    for (const { wake } of this.#roomWaiters.values()) wake();
  }
}
