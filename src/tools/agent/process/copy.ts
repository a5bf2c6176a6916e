import { setImmediate as nextTurn } from 'node:timers/promises';
import { ReleaseJob } from '../../../sdk/worker/index.js';
import { log } from '../launcher/log.js';
import type { FunctionPlan, RunEnd } from '../launcher/messages.js';
import type { Attempt } from './attempt.js';
import { CommandLog } from './command-log.js';
import { BAD_ANSWER, type ControlEvent } from './control-lines.js';
import { failureOf } from './exit-failure.js';
import type { Launched } from './launched.js';
import type { LauncherLink } from './launcher-link.js';

export interface CopyEvents {
  ready(): void;
  /** `crash`: why the program ended soon after its start, without a job that could be the cause; otherwise null. */
  ended(crash: string | null): void;
}

/** An idle program that exits after this time is not counted as crashing. */
const STABLE_MS = 10_000;
const SHOWN_CHARS_MAX = 500;

/** One process of a function with `keep`. It runs one job after another. */
export class Copy {
  isReady: boolean;
  /** Number of jobs that the program has answered. */
  answers = 0;
  /** Age at which the program ended soon after its start, without having read its first job; otherwise 0. */
  failedStartMs = 0;
  /** Time by `performance.now()` since which the copy has no job; undefined during a job. */
  idleSince: number | undefined = performance.now();
  readonly #plan: FunctionPlan;
  readonly #events: CopyEvents;
  readonly #log: CommandLog;
  readonly #run: Launched;
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #startedAt = performance.now();
  #job: { readonly attempt: Attempt; readonly settle: (error: Error | undefined) => void } | undefined;
  #isRetiring = false;
  /** Why the program was killed for a violation of the protocol. */
  #violation: string | undefined;

  /** `readyAfterMs`: age at which the copy is ready without the line `ready`. */
  constructor(link: LauncherLink, plan: FunctionPlan, readyAfterMs: number, events: CopyEvents) {
    const { ageMs } = plan.keep!;
    this.isReady = readyAfterMs === 0;
    this.#plan = plan;
    this.#events = events;
    this.#log = new CommandLog(plan.name);
    this.#run = link.start(plan, {
      log: this.#log,
      output: (chunk) => this.#log.write(chunk),
      control: (event) => this.#control(event),
    });
    void this.#run.piped.then(() => this.#after(readyAfterMs, () => this.#ready()));
    if (ageMs !== undefined) this.#after(ageMs, () => this.retire());
    void this.#run.ended.then((end) => this.#ended(end));
  }

  get isFree(): boolean {
    return (
      this.isReady &&
      this.#log.job === undefined &&
      !this.#isRetiring &&
      this.#violation === undefined &&
      !this.#run.hasExited
    );
  }

  /** Resolves with the error of the attempt, or undefined for a success. */
  work(attempt: Attempt): Promise<Error | undefined> {
    this.idleSince = undefined;
    this.#log.restart(attempt.label);
    this.#log.job = attempt.lines;
    attempt.begin(this.#run, this.#plan);
    return new Promise((settle) => {
      this.#job = { attempt, settle };
    });
  }

  /** Ends the program after its current job: by the end of its input, after half of `kill-after` by SIGTERM, then by SIGKILL. */
  retire(): void {
    this.#isRetiring = true;
    if (this.#job !== undefined) return;
    const halfMs = this.#plan.killAfterMs / 2;
    this.#run.closeInput();
    this.#after(halfMs, () => this.#run.end(halfMs));
  }

  #after(ms: number, action: () => void): void {
    if (!this.#run.hasExited) this.#timers.push(setTimeout(action, ms));
  }

  #ready(): void {
    if (this.isReady || this.#run.hasExited || this.#violation !== undefined) return;
    this.isReady = true;
    this.#events.ready();
  }

  #control(event: ControlEvent): Promise<void> | undefined {
    if (this.#violation !== undefined) return undefined;
    const busy = this.#job?.attempt.control(event);
    if (event.type === 'ready') this.#ready();
    else if (event.type === 'failure' && event.failure.code === BAD_ANSWER) this.#kill(event.failure.message);
    else if (event.type === 'done' || event.type === 'failure') this.#answered();
    else if (event.type === 'input' && this.#job === undefined)
      this.#kill('the program requested inputs without a job');
    else if (event.type === 'result' && this.#job === undefined) this.#answered();
    return busy;
  }

  #answered(): void {
    const job = this.#job;
    if (job === undefined) this.#kill('the program answered without a job');
    // An interrupted attempt ends with its process.
    if (job === undefined || job.attempt.interruption !== undefined) return;
    this.#job = undefined;
    this.idleSince = performance.now();
    this.answers++;
    // The program would read the rest of the payload as further jobs.
    if (!job.attempt.isFed || this.#run.unwrittenBytes > 0)
      this.#kill('the program answered before it had read the payload');
    else if (job.attempt.isAnswering || this.#run.unansweredBytes > 0)
      this.#kill('the program answered before it had read its inputs');
    else if (this.#isRetiring || this.answers === this.#plan.keep!.jobs) this.retire();
    const error = job.attempt.finish(null, this.#log.tail);
    void this.#endLog().then(() => job.settle(error));
  }

  /** Ends the log of the job, which makes the copy free. Lines that preceded the answer may still be in their own pipes. */
  async #endLog(): Promise<void> {
    // Between the two turns, the event loop reads the pipes.
    await nextTurn();
    await nextTurn();
    this.#log.job = undefined;
  }

  #kill(violation: string): void {
    log(`warning: ${this.#plan.name}: ${violation}; it is replaced`);
    this.#violation = violation;
    this.#run.end(0);
  }

  #ended(end: RunEnd): void {
    for (const timer of this.#timers) clearTimeout(timer);
    const job = this.#job;
    if (job !== undefined) {
      // A program may exit by itself between two jobs, just as the next one is sent.
      const hasLeft = this.answers > 0 && this.#run.hasUnreadInput && end.kind === 'exited' && end.code === 0;
      const error = job.attempt.finish(end, this.#log.tail);
      job.settle(
        hasLeft && !job.attempt.interruption
          ? new ReleaseJob('the program ended before it read the job')
          : error,
      );
    }
    const ageMs = performance.now() - this.#startedAt;
    const isYoung = this.answers === 0 && ageMs < STABLE_MS;
    if (isYoung && this.#run.hasUnreadInput && !job?.attempt.interruption) this.failedStartMs = ageMs;
    const isCrash = !this.isReady || (isYoung && job === undefined && !this.#isRetiring);
    this.#events.ended(isCrash ? this.#describe(end) : null);
  }

  #describe(end: RunEnd): string {
    if (end.kind !== 'exited') return end.reason;
    const how = this.#violation ?? failureOf({ ...end, errorTail: '' }).message;
    return [how, this.#log.tail.slice(-SHOWN_CHARS_MAX)].filter(Boolean).join(': ');
  }
}
