import type { SeenJob, SeenState, Settle, Submit, SubmittedJob } from '../../checker/index.js';
import { GUARANTEES } from './events.js';
import type { Timeline } from './timeline.js';

/** The function whose jobs go to Gearman workers, which see neither tokens nor attempt numbers. */
export const GEARMAN = 'gearman';

export interface Job {
  readonly spec: SubmittedJob;
  /** `schedule/minute` if a schedule created the job, otherwise ''. */
  readonly madeBy: string;
  state: SeenState;
  attempt: number;
  result: string;
  errorCode: string;
  /** Token of the current lease; 0 without a lease. */
  token: number;
  holder: Worker | null;
  cancelling: boolean;
  /** Start deadline by the clock of the cluster, milliseconds; 0 for none. */
  deadline: number;
  /** The last outcome that was applied, as `token outcome result`; '' for none. */
  settled: string;
  /** True after the job was deleted or its retention has ended. */
  gone: boolean;
  /** All states so far, each with the time at which it began. */
  readonly past: { readonly at: number; readonly seen: SeenJob | 'absent' }[];
  readonly watches: Watch[];
}

export interface Worker {
  readonly name: string;
  readonly gearman: boolean;
  /** Number of further jobs that the worker can take. */
  free: number;
}

export interface Watch {
  readonly name: string;
  /** Delay of each event, in milliseconds. */
  readonly delay: number;
  isClosed: boolean;
}

/** A correct cluster that processes one request at a time. Its clock has a constant offset from the virtual time. */
export class ReferenceCluster {
  readonly jobs = new Map<string, Job>();
  readonly #time: Timeline;
  readonly #granted: (job: Job, worker: Worker, token: number) => void;
  /** For the job id of each coalesced submission: the id of the job that it joined. */
  readonly #aliases = new Map<string, string>();
  readonly #waiting: Job[] = [];
  readonly #workers: Worker[];
  readonly #offset: number;
  #token = 0;

  /** `granted`: called when a job was assigned to a worker that has not received it yet. */
  constructor(time: Timeline, granted: (job: Job, worker: Worker, token: number) => void) {
    this.#time = time;
    this.#granted = granted;
    this.#offset = time.dice.between(-GUARANTEES.skewMs, GUARANTEES.skewMs);
    this.#workers = [0, 1, 2, 3].map((i) => ({ name: `w${i}`, gearman: i === 3, free: 2 }));
  }

  accept(spec: SubmittedJob, madeBy: string): NonNullable<Submit['answer']> {
    const alias = this.#aliases.get(spec.job);
    if (alias !== undefined) return { job: alias, disposition: 'coalesced' };
    if (this.jobs.has(spec.job)) return { job: spec.job, disposition: 'same-id' };
    const holder =
      spec.uniqueKey === ''
        ? undefined
        : [...this.jobs.values()].find(
            (one) =>
              !isEnded(one) && one.spec.function === spec.function && one.spec.uniqueKey === spec.uniqueKey,
          );
    if (holder !== undefined) {
      this.#aliases.set(spec.job, holder.spec.job);
      return { job: holder.spec.job, disposition: 'coalesced' };
    }
    const job: Job = {
      spec,
      madeBy,
      state: 'queued',
      attempt: 0,
      result: '',
      errorCode: '',
      token: 0,
      holder: null,
      cancelling: false,
      deadline: spec.startDeadline,
      settled: '',
      gone: false,
      past: [],
      watches: [],
    };
    this.jobs.set(spec.job, job);
    const wall = this.#time.now + this.#offset;
    if (job.deadline !== 0 && job.deadline <= wall) this.#end(job, 'expired', '', 'EXPIRED');
    else if (spec.due !== 0 && spec.due > wall) this.#delay(job, spec.due - wall);
    else this.#queue(job);
    if (job.deadline > wall) {
      this.#time.after(job.deadline - wall, () => {
        const waits = job.state === 'queued' || job.state === 'scheduled';
        if (waits && job.attempt === 0 && job.deadline !== 0) this.#end(job, 'expired', '', 'EXPIRED');
      });
    }
    if (spec.waits) {
      // The waiting client leaves. A job that is not running is then dropped.
      this.#time.after(this.#time.dice.below(2_000), () => {
        if (job.state !== 'running' && !isEnded(job)) this.#end(job, 'cancelled', '', 'CANCELLED');
      });
    }
    return { job: spec.job, disposition: 'created' };
  }

  #enter(
    job: Job,
    state: SeenState,
    event: 'queued' | 'started' | 'attempt-failed' | 'ended' | 'cancelling' | null,
  ): void {
    job.state = state;
    const seen = seenOf(job);
    job.past.push({ at: this.#time.now, seen });
    if (event === null) return;
    for (const watch of job.watches) {
      if (watch.isClosed) continue;
      this.#time.note({
        type: 'watched',
        at: this.#time.now + watch.delay,
        watch: watch.name,
        node: 'n1',
        job: job.spec.job,
        event,
        seen,
      });
      if (event === 'ended') watch.isClosed = true;
    }
  }

  #queue(job: Job, event: 'queued' | 'attempt-failed' = 'queued'): void {
    this.#enter(job, 'queued', event);
    this.#waiting.push(job);
  }

  #delay(job: Job, delay: number, event: 'attempt-failed' | null = null): void {
    this.#enter(job, 'scheduled', event);
    const { attempt } = job;
    this.#time.after(delay, () => {
      if (job.state === 'scheduled' && job.attempt === attempt) this.#queue(job);
    });
  }

  #end(job: Job, state: SeenState, result: string, errorCode: string): void {
    const at = this.#waiting.indexOf(job);
    if (at >= 0) this.#waiting.splice(at, 1);
    job.result = result;
    job.errorCode = errorCode;
    this.#enter(job, state, 'ended');
    const { past } = job;
    const length = past.length;
    const own = job.spec.retentionMs;
    const retention =
      own >= 0 ? own : state === 'failed' ? GUARANTEES.failedRetentionMs : GUARANTEES.retentionMs;
    const drop = () => {
      if (past.length === length) this.#drop(job);
    };
    this.#time.at(this.#time.now + retention, drop, false);
  }

  #drop(job: Job): void {
    job.gone = true;
    job.past.push({ at: this.#time.now, seen: 'absent' });
  }

  /** Assigns waiting jobs as long as a suitable worker is free. */
  match(): void {
    for (;;) {
      const best = this.#best();
      if (best === null) return;
      const { job, worker } = best;
      this.#waiting.splice(this.#waiting.indexOf(job), 1);
      worker.free--;
      job.token = ++this.#token;
      job.holder = worker;
      job.attempt++;
      this.#enter(job, 'running', 'started');
      this.#granted(job, worker, job.token);
    }
  }

  #best(): { job: Job; worker: Worker } | null {
    const seen = new Set<string>();
    for (const priority of [0, 1, 2]) {
      for (const job of this.#waiting) {
        if (job.spec.priority !== priority || seen.has(job.spec.function)) continue;
        seen.add(job.spec.function);
        const able = this.#workers.filter(
          (one) => one.free > 0 && one.gearman === (job.spec.function === GEARMAN),
        );
        if (able.length > 0) return { job, worker: this.#time.dice.pick(able) };
      }
    }
    return null;
  }

  /** Returns false if the outcome is refused: its lease has ended, and it does not repeat the last applied outcome. */
  applyOutcome(job: Job, token: number, { outcome, result, retryable }: Settle): boolean {
    const report = `${token} ${outcome} ${result}`;
    if (job.token !== token) return job.settled === report;
    job.settled = report;
    if (outcome === 'complete') {
      this.#free(job);
      this.#end(job, 'succeeded', result, '');
    } else if (job.cancelling) {
      this.#free(job);
      this.#end(job, 'cancelled', '', 'CANCELLED');
    } else if (outcome === 'release') {
      this.release(job);
    } else {
      this.failed(job, retryable, 'E', this.#time.dice.below(300));
    }
    return true;
  }

  #free(job: Job): void {
    job.token = 0;
    if (job.holder !== null) job.holder.free++;
    job.holder = null;
  }

  release(job: Job): void {
    this.#free(job);
    if (job.cancelling) {
      this.#end(job, 'cancelled', '', 'CANCELLED');
      return;
    }
    job.attempt--;
    if (job.deadline !== 0 && job.attempt === 0 && job.deadline <= this.#time.now + this.#offset) {
      this.#end(job, 'expired', '', 'EXPIRED');
    } else this.#queue(job);
  }

  /** Ends the running attempt as failed. `delayMs`: backoff before the next attempt. */
  failed(job: Job, retryable: boolean, code: string, delayMs: number): void {
    this.#free(job);
    const limit = job.spec.maxAttempts || GUARANTEES.maxAttempts;
    if (job.cancelling) this.#end(job, 'cancelled', '', 'CANCELLED');
    else if (!retryable || job.attempt >= limit) this.#end(job, 'failed', '', code);
    else {
      job.errorCode = code;
      if (delayMs > 0) this.#delay(job, delayMs, 'attempt-failed');
      else this.#queue(job, 'attempt-failed');
    }
  }

  /** Returns a random job, usually one of the newest; null if there is none. */
  pickJob(): Job | null {
    const all = [...this.jobs.values()];
    return all.length === 0 ? null : this.#time.dice.pick(this.#time.dice.chance(700) ? all.slice(-6) : all);
  }

  /** Returns the job as it was `ago` milliseconds before. */
  view(job: Job, ago: number): SeenJob | 'absent' {
    let seen: SeenJob | 'absent' = 'absent';
    for (const one of job.past) if (one.at <= this.#time.now - ago) seen = one.seen;
    return seen;
  }

  /** Applies the request of an operator. Returns false if the request is refused. */
  change(job: Job, type: 'cancel' | 'retry' | 'delete'): boolean {
    if (job.gone) return false;
    if (type === 'delete') {
      if (!isEnded(job)) return false;
      this.#drop(job);
      return true;
    }
    if (type === 'retry') return this.#retry(job);
    if (job.state === 'cancelled') return true;
    if (isEnded(job)) return false;
    if (job.state !== 'running') {
      this.#end(job, 'cancelled', '', 'CANCELLED');
      return true;
    }
    job.cancelling = true;
    this.#enter(job, 'running', 'cancelling');
    const { token } = job;
    this.#time.after(400, () => {
      if (job.token === token && job.cancelling) this.release(job);
    });
    return true;
  }

  #retry(job: Job): boolean {
    const { function: name, uniqueKey } = job.spec;
    const held = [...this.jobs.values()].some(
      (one) =>
        uniqueKey !== '' && !isEnded(one) && one.spec.function === name && one.spec.uniqueKey === uniqueKey,
    );
    if (!isEnded(job) || job.state === 'succeeded' || held) return false;
    Object.assign(job, { attempt: 0, errorCode: '', result: '', cancelling: false, deadline: 0 });
    this.#queue(job);
    return true;
  }
}

export function isEnded({ state }: Job): boolean {
  return state === 'succeeded' || state === 'failed' || state === 'cancelled' || state === 'expired';
}

export function seenOf({ state, attempt, spec, result, errorCode }: Job): SeenJob {
  return { state, attempt, payload: spec.payload, result, errorCode };
}
