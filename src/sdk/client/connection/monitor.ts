import type { EventEmitter } from 'node:events';
import { status } from '@grpc/grpc-js';
import type { WatchFitnessResponse } from '../../../../proto/gen/gearmesh/v1/fitness.js';
import { fromDuration } from '../../../shared/model/jobs/convert.js';

/** Interval of the checks, milliseconds. Time is counted in checks, so that a blocked event loop does not look like a silent node. */
export const TICK_MS = 100;
/** Time by which a connection or a report may be late before the search for another node begins, milliseconds. */
export const PATIENCE_MS = 400;
/** Added to the patience while only idle workers wait, milliseconds. It is shortened at random, by up to half. */
const IDLE_MS_MAX = 3_000;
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

/** Codes with which a stopping node or a lost connection ends the reports. */
const ENDED_CODES = [status.UNAVAILABLE, status.CANCELLED, status.INTERNAL, status.UNKNOWN];

/** Result of a request for reports. `not-offered`: the node or a proxy has rejected it for a reason other than fitness. */
export type Fitness = 'pending' | 'fit' | 'unfit' | 'not-offered' | 'ended';

/** Returns whether a call waits for its node. `idle`: it does, but a delay of seconds would do no harm. */
export type Waiting = () => boolean | 'idle';

type Call = EventEmitter & { readonly call?: { cancelWithStatus(code: status, details: string): void } };

/** A call of WatchFitness. */
export type Reports = EventEmitter & { cancel(): void };

export interface MonitorHost {
  /** Null while there is no connection. */
  reports(): Reports | null;
  /** See `Keepalive.liveBytes`. */
  liveBytes(): number;
  /** Called at each check while calls wait and the report of a fit node is overdue. `isUrgent` is false if all of them are idle. */
  overdue(isUrgent: boolean): void;
}

const always = (): boolean => true;

/** Reads the reports of WatchFitness on one connection while calls wait there. Quick calls and idle connections need none. */
export class Monitor {
  /** Doubles with each move in a row, because the cause of late reports can be the line of the client. */
  #patience = { ms: PATIENCE_MS, until: 0 };
  readonly #idlePatienceMs = IDLE_MS_MAX * (1 - Math.random() / 2);
  #fitness: Fitness = 'pending';
  /** Time by `performance.now()` after which the latest report proves nothing. */
  #expiresAt = 0;
  #liveBytes = 0;
  readonly #host: MonitorHost;
  readonly #calls = new Map<Call, Waiting>();
  #reports: Reports | null = null;
  #timer: NodeJS.Timeout | null = null;
  /** Time since the next report of a fit node was due, milliseconds. */
  #lateMs = 0;
  #idleMs = 0;
  /** Time until reports are requested, milliseconds. Infinity: a proxy does not pass them on. */
  #opensInMs = LINGER_MS;

  constructor(host: MonitorHost) {
    this.#host = host;
  }

  /** For a search, whose connections can outlast the fitness of their nodes. */
  get fitness(): Fitness {
    return this.#fitness === 'fit' && performance.now() > this.#expiresAt ? 'unfit' : this.#fitness;
  }

  /** True if the node is fit, and its next report is not overdue. */
  get isStillFit(): boolean {
    return this.#fitness === 'fit' && this.#reports !== null && this.#lateMs < PATIENCE_MS;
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
  add(call: Call, isWaiting: Waiting = always): void {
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
    this.#fitness = 'pending';
    this.#liveBytes = this.#host.liveBytes();
    reports.on('data', ({ fit, interval }: WatchFitnessResponse) => {
      if (this.#reports !== reports) return;
      this.#fitness = fit ? 'fit' : 'unfit';
      const intervalMs = fromDuration(interval) ?? 0;
      this.#lateMs = fit ? -intervalMs : Math.max(this.#lateMs, UNFIT_MS);
      this.#expiresAt = performance.now() + intervalMs + TICK_MS;
    });
    reports.on('error', () => {}); // the 'status' event always follows, with the same error
    reports.on('status', ({ code }) => {
      if (this.#reports !== reports) return;
      this.#reports = null;
      this.#fitness = ENDED_CODES.includes(code) ? 'ended' : 'not-offered';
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

  #waiting(): ReturnType<Waiting> {
    let result: ReturnType<Waiting> = false;
    for (const isWaiting of this.#calls.values()) {
      result = isWaiting() || result;
      if (result === true) break;
    }
    return result;
  }

  #tick(): void {
    // On a slow line, a report waits behind the data that is arriving.
    const bytes = this.#host.liveBytes();
    if (bytes > this.#liveBytes && this.#fitness !== 'unfit' && this.#lateMs > -REPORT_MS)
      this.#lateMs = Math.max(-REPORT_MS, this.#lateMs - ARRIVAL_MS);
    this.#liveBytes = bytes;
    this.#lateMs += TICK_MS;
    const waiting = this.#waiting();
    if (!waiting) {
      this.answered();
      this.#idleMs += TICK_MS;
      if (this.#idleMs > LINGER_MS) this.#sleep();
    } else if (this.#reports === null) {
      this.#opensInMs -= TICK_MS;
      if (this.#opensInMs <= 0) this.open();
    } else if (this.#lateMs >= this.patienceMs + (waiting === 'idle' ? this.#idlePatienceMs : 0))
      this.#host.overdue(waiting === true);
  }
}
