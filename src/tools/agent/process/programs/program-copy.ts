import type { ProgramPlan, RunEnd } from '../../launcher/messages.js';
import { CommandLog } from '../command-log.js';
import { failureOf } from '../exit-failure.js';
import type { RelayedWorker } from '../gearman/relayed-worker.js';
import type { Launched } from '../launched.js';
import type { LauncherLink } from '../launcher-link.js';
import { type Use, useOf } from '../scaling.js';
import type { CopyStatus } from '../status.js';

/** What the copies of a program have shown. It determines what is expected of new copies. */
export interface Habits {
  /** A copy has worked through the local Gearman port. */
  isWorker: boolean;
  /** A copy has exited normally before it was ready, so that such an exit is no sign of a broken release. */
  exitsEarly: boolean;
}

export interface Ending {
  /** Why the copy has failed; null after a normal exit. */
  readonly failure: string | null;
  /** True if the copy has finished a job or has run for long, so that a failure is not one of its start. */
  readonly hasWorked: boolean;
  readonly ageMs: number;
}

const READY_AFTER_MS = 1_000;
/** Time for a Gearman worker to request its first job. */
const WORKER_START_MS_MAX = 30_000;
const STABLE_MS = 10_000;
const SHOWN_CHARS_MAX = 500;
const STOPPED = 'the program was stopped';

/** One start of a program. */
export class ProgramCopy {
  readonly number: number;
  readonly run: Launched;
  /** Resolves with null when the copy is ready, otherwise with the reason why it is not. */
  readonly ready: Promise<string | null>;
  /** Resolves only if the copy becomes ready, even after its time limit. */
  readonly whenReady: Promise<void>;
  readonly ended: Promise<Ending>;
  isReady = false;
  isRetired = false;
  /** Set when the copy has ended by itself, and not normally. */
  failure: string | null = null;
  readonly #plan: ProgramPlan;
  readonly #habits: Habits;
  readonly #log: CommandLog;
  readonly #workers = new Set<RelayedWorker>();
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #startedAt = performance.now();
  #settle!: (problem: string | null) => void;
  #onReady!: () => void;
  #isWorker = false;
  #hasFinishedJob = false;
  #isSignalled = false;

  constructor(link: LauncherLink, plan: ProgramPlan, number: number, habits: Habits) {
    this.number = number;
    this.#plan = plan;
    this.#habits = habits;
    this.#log = new CommandLog(`${plan.name}:${number}`);
    this.ready = new Promise((resolve) => {
      this.#settle = resolve;
    });
    this.whenReady = new Promise((resolve) => {
      this.#onReady = resolve;
    });
    this.run = link.startCopy(plan, number, {
      log: this.#log,
      output: (chunk) => this.#log.write(chunk),
      control: ({ type }) => {
        if (type === 'ready') this.#becomeReady();
        return undefined;
      },
    });
    void this.run.started.then(() => this.#after(plan.readyAfterMs ?? READY_AFTER_MS, () => this.#aged()));
    this.ended = this.run.ended.then((end) => this.#ended(end));
  }

  get ageMs(): number {
    return performance.now() - this.#startedAt;
  }

  get functions(): string[] {
    return [...this.#workers].flatMap((worker) => worker.functions);
  }

  /** A copy with several connections is as busy as the busiest of them. */
  get use(): Use {
    const times = Array.from(this.#workers, (worker) => worker.idleSince);
    if (times.length === 0) return 'unknown';
    return useOf(times.includes(undefined) ? undefined : Math.max(...(times as number[])));
  }

  adopt(worker: RelayedWorker): void {
    this.#isWorker = true;
    this.#workers.add(worker);
    worker.onChange = () => {
      this.#hasFinishedJob ||= worker.outcomes > 0;
      if (worker.isReady) {
        this.#habits.isWorker = true;
        this.#becomeReady();
      }
      if (worker.isEnded) this.#workers.delete(worker);
      this.#signalIfDrained();
    };
    if (this.isRetired) worker.drain();
    worker.onChange();
  }

  /** Sends the stop signal as soon as the copy has no job of the local Gearman port, at the latest after `waitMs`. */
  retire(waitMs = Infinity): void {
    this.isRetired = true;
    this.#settle(STOPPED);
    for (const worker of this.#workers) worker.drain();
    if (waitMs !== Infinity) this.#after(waitMs, () => this.#signal());
    this.#signalIfDrained();
  }

  status(): CopyStatus {
    const state = this.isRetired ? (this.#isSignalled ? 'stopping' : 'draining') : 'starting';
    return {
      number: this.number,
      pid: this.run.pid,
      state: this.isReady && !this.isRetired ? 'running' : state,
      age_ms: Math.round(this.ageMs),
    };
  }

  /** Without `ready-after`, age says nothing about a Gearman worker: it may be slow to load, and fail afterwards. */
  #aged(): void {
    const isWorker = this.#isWorker || this.#habits.isWorker;
    if (this.#plan.readyAfterMs !== undefined || !isWorker) this.#becomeReady();
    else {
      const problem = `no node has accepted it as a Gearman worker within ${WORKER_START_MS_MAX / 1_000} s`;
      this.#after(WORKER_START_MS_MAX - READY_AFTER_MS, () => this.#settle(problem));
    }
  }

  #becomeReady(): void {
    if (this.isReady || this.run.hasExited) return;
    this.isReady = true;
    this.#onReady();
    this.#settle(null);
  }

  #signalIfDrained(): void {
    if (this.isRetired && [...this.#workers].every((worker) => worker.isDrained)) this.#signal();
  }

  #signal(): void {
    if (!this.#isSignalled) this.run.end(this.#plan.killAfterMs);
    this.#isSignalled = true;
  }

  #after(ms: number, action: () => void): void {
    if (!this.run.hasExited) this.#timers.push(setTimeout(action, ms));
  }

  #ended(end: RunEnd): Ending {
    for (const timer of this.#timers) clearTimeout(timer);
    const { normalExits, restart } = this.#plan;
    // `die("no database")` of PHP exits with 0, so a worker must have been ready.
    const isFailedWorker = !this.isReady && (this.#isWorker || this.#habits.isWorker);
    const isNormal = end.kind === 'exited' && normalExits.includes(end.code ?? -1) && !isFailedWorker;
    const failure = isNormal ? null : this.#describe(end);
    const isExpected = isNormal && (this.#habits.exitsEarly || restart !== 'always');
    this.#settle(isExpected ? null : this.#describe(end));
    if (!this.isRetired) this.failure = failure;
    return { failure, hasWorked: this.#hasFinishedJob || this.ageMs >= STABLE_MS, ageMs: this.ageMs };
  }

  #describe(end: RunEnd): string {
    if (end.kind !== 'exited') return end.reason;
    const how = end.isOutOfMemory ? 'out of memory' : failureOf({ ...end, errorTail: '' }).message;
    const output = this.#plan.hasLogFile ? 'see its log file' : this.#log.tail.slice(-SHOWN_CHARS_MAX);
    return [how, output].filter(Boolean).join(': ');
  }
}
