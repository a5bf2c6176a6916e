import { unstarted } from '../../../sdk/worker/errors.js';
import { ReleaseJob, Snooze } from '../../../sdk/worker/index.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import { log } from '../launcher/log.js';
import type { FunctionPlan } from '../launcher/messages.js';
import { type Attempt, HostFault } from './attempt.js';
import { CommandLog } from './command-log.js';
import type { Copy } from './copy.js';
import type { LauncherLink } from './launcher-link.js';
import { OutputTail } from './output-tail.js';
import type { Pool } from './pool.js';
import type { FunctionStatus } from './status.js';

const PAUSE_MS_MIN = 5_000;
const PAUSE_MS_MAX = 300_000;

/**
 * A function of this host, across reloads. The cluster also limits the number of its jobs, but it counts leases, and a process
 * can outlive its lease. A job therefore waits here until fewer than `at-once` jobs have a process.
 */
export class HostedFunction {
  plan: FunctionPlan;
  readonly counts = { succeeded: 0, failed: 0, released: 0, lost: 0, pauses: 0, restarts: 0 };
  readonly #link: LauncherLink;
  readonly #offer: (jobs: number) => void;
  readonly #waiting = new Map<Attempt, (error: Error | undefined) => void>();
  #pool: Pool | undefined;
  #running = 0;
  /** Latest argument of `#offer`. */
  #offered: number | undefined;
  #isClosed = false;
  #pause: { readonly reason: string; readonly timer: NodeJS.Timeout } | undefined;
  #nextPauseMs = PAUSE_MS_MIN;

  /** `offer` sets the number of jobs that the cluster may assign at a time. */
  constructor(link: LauncherLink, plan: FunctionPlan, offer: (jobs: number) => void) {
    this.plan = plan;
    this.#link = link;
    this.#offer = offer;
  }

  /** The copies of a function with `keep`, while it takes jobs. */
  get pool(): Pool | undefined {
    return this.#isClosed ? undefined : this.#pool;
  }

  /** Uses another configuration for later jobs, and ends a pause. `pool`: the copies, for a function with `keep`. */
  use(plan: FunctionPlan, pool: Pool | undefined): void {
    this.#pool?.retire();
    this.plan = plan;
    this.#pool = pool;
    this.#isClosed = false;
    this.#offered = undefined;
    this.#nextPauseMs = PAUSE_MS_MIN;
    if (pool !== undefined) {
      pool.onChange = (isRestart) => {
        if (isRestart) this.counts.restarts++;
        this.#update();
      };
    }
    this.#resume();
  }

  /** Calls `offer` even if the number is unchanged. */
  offerAgain(): void {
    this.#offered = undefined;
    this.#update();
  }

  /** Takes no further jobs. Running jobs continue. */
  close(): void {
    this.#isClosed = true;
    this.#pool?.retire();
    this.#update();
  }

  /** Resolves with the error of the attempt, or undefined for a success. */
  run(attempt: Attempt): Promise<Error | undefined> {
    if (attempt.interruption !== undefined) return Promise.resolve(attempt.interruption);
    return new Promise((settle) => {
      this.#waiting.set(attempt, settle);
      attempt.onInterrupt = () => {
        if (this.#waiting.delete(attempt)) settle(attempt.interruption);
      };
      this.#dispatch();
    });
  }

  status(): FunctionStatus {
    return {
      name: this.plan.name,
      user: this.plan.user,
      state: this.#state(),
      problem: this.#pause?.reason ?? this.#pool?.crash ?? '',
      at_once: this.plan.atOnce,
      running: this.#running,
      processes: this.#pool?.processes ?? this.#running,
      ...this.counts,
    };
  }

  #state(): FunctionStatus['state'] {
    if (this.#isClosed) return 'draining';
    if (this.#pause !== undefined) return 'paused';
    if (this.#pool?.crash) return 'crashing';
    return this.#pool?.readyCount === 0 ? 'starting' : 'ready';
  }

  #update(): void {
    const jobs =
      this.#isClosed || this.#pause !== undefined ? 0 : (this.#pool?.readyCount ?? this.plan.atOnce);
    if (jobs !== this.#offered) this.#offer(jobs);
    this.#offered = jobs;
    this.#dispatch();
  }

  #dispatch(): void {
    for (const [attempt, settle] of this.#waiting) {
      const missed = attempt.missed(this.plan);
      if (this.#offered === 0)
        settle(unstarted(new ReleaseJob(`the function is ${this.#state()} on this host`)));
      else if (missed !== undefined) settle(missed);
      else {
        const copy = this.#pool?.free();
        if (this.#running >= this.plan.atOnce || (this.#pool !== undefined && copy === undefined)) return;
        void this.#execute(attempt, copy).then(settle);
      }
      this.#waiting.delete(attempt);
    }
  }

  async #execute(attempt: Attempt, copy: Copy | undefined): Promise<Error | undefined> {
    const { plan } = this;
    this.#running++;
    const error = await (copy?.work(attempt) ?? this.#command(attempt, plan));
    this.#running--;
    if (this.#pause === undefined && plan === this.plan) {
      if (error instanceof HostFault) this.#beginPause(error.message);
      else this.#nextPauseMs = PAUSE_MS_MIN;
    }
    this.#dispatch();
    return error;
  }

  async #command(attempt: Attempt, plan: FunctionPlan): Promise<Error | undefined> {
    const output = new CommandLog(attempt.label);
    output.job = attempt.lines;
    const printed = new OutputTail();
    const run = this.#link.start(
      plan,
      {
        log: output,
        output: (chunk) => {
          printed.write(chunk);
          return attempt.addResult(chunk);
        },
        control: (event) => attempt.control(event),
      },
      attempt.facts,
    );
    attempt.begin(run, plan);
    const error = attempt.finish(await run.ended, output.tail || printed.message);
    if (error !== undefined && !(error instanceof Snooze) && printed.lines !== '') output.note(printed.lines);
    return error;
  }

  #beginPause(reason: string): void {
    log(`warning: ${this.plan.name} pauses on this host for ${this.#nextPauseMs / 1_000} s: ${reason}`);
    this.#pause = { reason, timer: setTimeout(() => this.#resume(), this.#nextPauseMs) };
    this.#nextPauseMs = doubledMs(this.#nextPauseMs, 1, PAUSE_MS_MAX);
    this.counts.pauses++;
    this.#update();
  }

  #resume(): void {
    clearTimeout(this.#pause?.timer);
    this.#pause = undefined;
    this.#update();
  }
}
