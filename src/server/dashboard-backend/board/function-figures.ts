import type { Inspector } from '../../../cluster/state/inspect/types.js';
import { HELD_REASONS, type QueueTotals, type QueueView } from '../../../cluster/state/types.js';
import {
  DELIVERY_MS,
  type FunctionFacts,
  hasFailedJobs,
  isFailing,
  queueProblem,
  slowAfterMs,
} from '../../health/function-rules.js';
import type { Figures, Problem } from '../view-types.js';
import { LastMinute } from './last-minute.js';
import type { Series } from './series.js';

/** The time between two readings of the counters. */
export interface Interval {
  /** Its end, wall ms. */
  readonly now: number;
  /** Share of the growth of the counters that falls into the last minute. 0 if the growth must be ignored. */
  readonly share: number;
  /** Time that `LastMinute.recent` covers. */
  readonly recentSeconds: number;
}

export type FigureSource = Pick<Inspector, 'lastRunMs' | 'outageOf'>;

/** Columns of the last minute. `ENDED` counts jobs of all end states. */
const [ACCEPTED, SUCCEEDED, FAILED, ENDED] = [0, 1, 2, 3];
const MINUTE_MS = 60_000;
/** The usual times to wait and to run are means of one sample per 10 s, over about an hour. */
const SAMPLE_MS = 10_000;
const SAMPLES = 360;

/** The figures of one function as of the last reading. */
export class FunctionFigures implements Figures, FunctionFacts {
  readonly namespace: string;
  readonly function: string;
  queue: QueueView;
  // The passes over all functions read these copies of the counters, which are close together in memory.
  waiting = 0;
  held = 0;
  blocked = 0;
  scheduled = 0;
  inBackoff = 0;
  running = 0;
  oldestAt = 0;
  workers = 0;
  drainedWorkers = 0;
  paused = false;
  pausedByRestore = false;
  unacknowledged = 0;
  /** Growth of the counters in the last interval. */
  accepted = 0;
  succeeded = 0;
  failed = 0;
  acceptedPerSecond = 0;
  succeededPerSecond = 0;
  /** Decrease of the number of live jobs. */
  clearedPerSecond = 0;
  failedPerMinute = 0;
  attemptsPerMinute = 0;
  usualWaitMs = 0;
  usualRunMs: number | null = null;
  servedAt = 0;
  heldAt = 0;
  /** Last time at which a total grew. */
  activeAt = 0;
  outageSince = 0;
  replaced = 0;
  failingSince = 0;
  failedSince = 0;
  hasFailedJobs = false;
  queueProblemSince = 0;
  queueProblem: Problem['kind'] | null = null;
  /** `FUNCTION_SERIES` by minute; null if the board keeps no history of this function. */
  hour: Series | null = null;
  #minute: LastMinute | null = null;
  #sampledAt = 0;
  #samples = 0;
  #isNew = true;

  constructor(queue: QueueView) {
    this.namespace = queue.namespace;
    this.function = queue.function;
    this.queue = queue;
  }

  /** The most severe problem. */
  get problem(): Problem['kind'] | null {
    if (this.failingSince !== 0) return 'failing';
    return this.queueProblem ?? (this.hasFailedJobs ? 'failed' : null);
  }

  get problemCount(): number {
    return Number(this.failingSince !== 0) + Number(this.queueProblem !== null) + Number(this.hasFailedJobs);
  }

  /** `queue` is null if the counters have not changed. */
  update(queue: QueueView | null, interval: Interval, inspector: FigureSource): void {
    const { now } = interval;
    this.accepted = 0;
    this.succeeded = 0;
    this.failed = 0;
    if (queue !== null) {
      if (interval.share > 0) this.#count(queue, interval, inspector);
      this.#copy(queue);
      const outage = inspector.outageOf(this.namespace, this.function);
      this.outageSince = outage?.sinceWall ?? 0;
      this.replaced = outage?.replaced ?? 0;
    }
    if (this.#minute !== null) this.#computeRates(this.#minute, interval);
    if (this.workers > 0 || this.running > 0) this.servedAt = now;
    if (this.held > 0 || this.paused) this.heldAt = now;
    this.failingSince = isFailing(this, now) ? this.failingSince || this.outageSince || now : 0;
    this.failedSince = this.unacknowledged > 0 ? this.failedSince || now : 0;
    this.hasFailedJobs = hasFailedJobs(this, now);
    const found = queueProblem(this, now);
    if ((found?.kind ?? null) === this.queueProblem) return;
    this.queueProblem = found?.kind ?? null;
    this.queueProblemSince = found?.since ?? 0;
  }

  /** Returns a copy with newer counters. Its rates are still those of the last reading, which was at `now`. */
  withCounters(queue: QueueView, now: number, inspector: FigureSource): FunctionFigures {
    const copy = Object.assign(new FunctionFigures(queue), this);
    copy.update(queue, { now, share: 0, recentSeconds: 0 }, inspector);
    return copy;
  }

  /** Returns the figures of a single reading, which have no rates. Its failed jobs count at once, because their age is unknown. */
  static once(queue: QueueView, now: number, inspector: FigureSource): FunctionFigures {
    const fn = new FunctionFigures(queue);
    fn.failedSince = now - DELIVERY_MS;
    fn.update(queue, { now, share: 0, recentSeconds: 0 }, inspector);
    return fn;
  }

  #copy(queue: QueueView): void {
    this.#isNew = false;
    this.queue = queue;
    this.waiting = queue.waiting[0] + queue.waiting[1] + queue.waiting[2];
    this.held = queue.flow?.held ?? 0;
    this.blocked = queue.flow?.heldBy[HELD_REASONS.indexOf('key-failed')] ?? 0;
    this.scheduled = queue.scheduled;
    this.inBackoff = queue.inBackoff;
    this.running = queue.running;
    this.oldestAt = queue.oldestWaitingWall;
    this.workers = queue.workers;
    this.drainedWorkers = queue.drainedWorkers ?? 0;
    this.paused = queue.paused;
    this.pausedByRestore = queue.pausedByRestore === true;
    this.unacknowledged = queue.unacknowledged;
  }

  #count(queue: QueueView, { now, share }: Interval, inspector: FigureSource): void {
    const grown = (counter: keyof QueueTotals): number => {
      const [before, after] = [this.queue.totals[counter], queue.totals[counter]];
      // A counter decreases if its function was dropped and created again.
      return share * (this.#isNew || after < before ? after : after - before);
    };
    this.accepted = grown('submitted');
    this.succeeded = grown('succeeded');
    this.failed = grown('failedAttempts');
    const ended = this.succeeded + grown('failed') + grown('cancelled') + grown('expired');
    if (this.succeeded > 0) this.usualRunMs ??= inspector.lastRunMs(this.namespace, this.function);
    if (grown('started') > 0) {
      this.servedAt = now;
      if (now - this.#sampledAt >= SAMPLE_MS)
        this.#sample(now, inspector.lastRunMs(this.namespace, this.function));
    }
    if (this.accepted + this.failed + ended === 0) return;
    this.activeAt = now;
    this.#minute ??= new LastMinute(4);
    this.#minute.advance(now);
    this.#minute.add(ACCEPTED, this.accepted);
    this.#minute.add(SUCCEEDED, this.succeeded);
    this.#minute.add(FAILED, this.failed);
    this.#minute.add(ENDED, ended);
  }

  /** Samples are taken only when jobs start, so that a standstill never becomes usual. */
  #sample(now: number, runMs: number | null): void {
    const age = this.oldestAt === 0 ? 0 : now - this.oldestAt;
    const waitMs = this.#samples === 0 ? age : Math.min(age, slowAfterMs(this.usualWaitMs));
    this.#sampledAt = now;
    this.#samples = Math.min(this.#samples + 1, SAMPLES);
    this.usualWaitMs += (waitMs - this.usualWaitMs) / this.#samples;
    if (runMs !== null && this.usualRunMs !== null)
      this.usualRunMs += (runMs - this.usualRunMs) / this.#samples;
  }

  #computeRates(minute: LastMinute, { now, recentSeconds }: Interval): void {
    const perSecond = recentSeconds === 0 ? 0 : 1 / recentSeconds;
    minute.advance(now);
    this.acceptedPerSecond = minute.recent(ACCEPTED) * perSecond;
    this.succeededPerSecond = minute.recent(SUCCEEDED) * perSecond;
    this.clearedPerSecond = (minute.recent(ENDED) - minute.recent(ACCEPTED)) * perSecond;
    this.failedPerMinute = Math.round(minute.sum(FAILED));
    this.attemptsPerMinute = this.failedPerMinute + Math.round(minute.sum(SUCCEEDED));
    if (now - this.activeAt > MINUTE_MS) this.#minute = null;
  }
}
