import type { EventEmitter } from 'node:events';
import { status } from '@grpc/grpc-js';
import type { WatchFitnessResponse } from '../../../proto/gen/gearmesh/v1/fitness.js';
import { fromDuration } from '../../model/jobs/convert.js';

/** Interval of the checks, milliseconds. Time is counted in checks, so that a blocked event loop does not look like a silent node. */
export const TICK_MS = 100;
/** Time by which a connection or a report may be late before the search for another node begins, milliseconds. */
export const PATIENCE_MS = 400;
/** Lateness that the report of an unfit node stands for, milliseconds. The rest of the patience covers a usual election. */
export const UNFIT_MS = 200;
/** Time for which calls wait before reports are requested, and for which reports continue without calls, milliseconds. */
const LINGER_MS = 200;
/** Pause after the reports have ended with a temporary error, milliseconds. */
const REOPEN_MS = 500;
/** Size of a request that could delay the request for reports on a slow line, bytes. */
const LARGE_BYTES = 32 << 10;
/** Time after a move after which the new connection returns to the usual patience, milliseconds. */
const SETTLED_MS = 5_000;
/** Lateness that a check with arrived bytes makes up for, milliseconds. The answers to pings alone are too rare to hide a silent node. */
const ARRIVAL_MS = 500;
/** Usual interval of the reports, milliseconds. */
const REPORT_MS = 250;

type Call = EventEmitter & { readonly call?: { cancelWithStatus(code: status, details: string): void } };

/** A call of WatchFitness. */
export type Reports = EventEmitter & { cancel(): void };

export interface MonitorHost {
  /** Null while there is no connection. */
  reports(): Reports | null;
  /** See `Keepalive.liveBytes`. */
  liveBytes(): number;
  /** Called at each check while calls wait and the report of a fit node is overdue. */
  overdue(): void;
}

const always = (): boolean => true;

/** Reads the reports of WatchFitness on one connection while calls wait there. Quick calls and idle connections need none. */
export class Monitor {
  /** Doubles with each move in a row, because the cause of late reports can be the line of the client. */
  #patience = { ms: PATIENCE_MS, until: 0 };
  /** Content of the latest report. Null: the present request has none yet. */
  #isFit: boolean | null = null;
  #liveBytes = 0;
  readonly #host: MonitorHost;
  readonly #calls = new Map<Call, () => boolean>();
  #reports: Reports | null = null;
  #timer: NodeJS.Timeout | null = null;
  /** Time since the next report of a fit node was due, milliseconds. */
  #lateMs = 0;
  #idleMs = 0;
  /** Time until reports are requested, milliseconds. Infinity: the node offers none. */
  #opensInMs = LINGER_MS;

  constructor(host: MonitorHost) {
    this.#host = host;
  }

  get isFit(): boolean {
    return this.#isFit === true;
  }

  /** As `isFit`, but false if the next report is overdue. */
  get isStillFit(): boolean {
    return this.isFit && this.#reports !== null && this.#lateMs < PATIENCE_MS;
  }

  get hasCalls(): boolean {
    return this.#calls.size > 0;
  }

  get patienceMs(): number {
    return performance.now() < this.#patience.until ? this.#patience.ms : PATIENCE_MS;
  }

  set patienceMs(ms: number) {
    this.#patience = { ms, until: performance.now() + ms + SETTLED_MS };
  }

  /** Adds a call that is safe to repeat at another node, until it ends. Call `wake` whenever `isWaiting` becomes true. */
  add(call: Call, isWaiting = always): void {
    this.#calls.set(call, isWaiting);
    call.once('status', () => this.#calls.delete(call));
    this.wake();
  }

  delete(call: Call): void {
    this.#calls.delete(call);
  }

  /** Starts the checks. `bytes` is the size of a request that is about to be sent. */
  wake(bytes = 0): void {
    if (this.#opensInMs === Infinity) return;
    this.#idleMs = 0;
    this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
    if (bytes >= LARGE_BYTES) this.open();
  }

  /** A call got an answer, so calls that follow each other without a gap do not count as one long wait. */
  answered(): void {
    this.#opensInMs = Math.max(this.#opensInMs, LINGER_MS);
  }

  /** Requests the reports now. */
  open(): void {
    const reports = this.#reports === null ? this.#host.reports() : null;
    if (reports === null) return;
    this.#reports = reports;
    this.#lateMs = 0;
    this.#isFit = null;
    this.#liveBytes = this.#host.liveBytes();
    reports.on('data', ({ fit, interval }: WatchFitnessResponse) => {
      if (this.#reports !== reports) return;
      this.#isFit = fit;
      this.#lateMs = fit ? -(fromDuration(interval) ?? 0) : Math.max(this.#lateMs, UNFIT_MS);
    });
    reports.on('error', () => {}); // the 'status' event always follows, with the same error
    reports.on('status', ({ code }) => {
      if (this.#reports !== reports) return;
      this.#reports = null;
      this.#isFit = false;
      this.#opensInMs = code === status.UNIMPLEMENTED ? Infinity : REOPEN_MS;
    });
  }

  /** Ends the calls as a lost connection does, so that their outcome is unknown. */
  abandon(why: string): void {
    this.stop();
    for (const { call } of this.#calls.keys()) call?.cancelWithStatus(status.UNAVAILABLE, why);
  }

  /** Ends the reports and the checks until the next `wake`, and forgets the node. */
  stop(): void {
    this.#opensInMs = LINGER_MS;
    this.#sleep();
  }

  #sleep(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#reports?.cancel();
    this.#timer = this.#reports = null;
  }

  #isWaiting(): boolean {
    for (const isWaiting of this.#calls.values()) if (isWaiting()) return true;
    return false;
  }

  #tick(): void {
    // On a slow line, a report waits behind the data that is arriving.
    const bytes = this.#host.liveBytes();
    if (bytes > this.#liveBytes && this.#isFit !== false && this.#lateMs > -REPORT_MS)
      this.#lateMs = Math.max(-REPORT_MS, this.#lateMs - ARRIVAL_MS);
    this.#liveBytes = bytes;
    this.#lateMs += TICK_MS;
    if (!this.#isWaiting()) {
      this.answered();
      this.#idleMs += TICK_MS;
      if (this.#idleMs > LINGER_MS) this.#sleep();
    } else if (this.#reports === null) {
      this.#opensInMs -= TICK_MS;
      if (this.#opensInMs <= 0) this.open();
    } else if (this.#lateMs >= this.patienceMs) this.#host.overdue();
  }
}
