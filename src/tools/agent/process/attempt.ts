import { unstarted } from '../../../sdk/worker/errors.js';
import {
  type Job,
  type JobContext,
  NonRetryableError,
  ReleaseJob,
  RetryAfter,
  Snooze,
} from '../../../sdk/worker/index.js';
import type { Running } from '../../../sdk/worker/running.js';
import { type JobFacts, jobFacts } from '../launcher/job-facts.js';
import { messageOf } from '../launcher/log.js';
import type { FunctionPlan, RunEnd } from '../launcher/messages.js';
import type { ControlEvent, Failure } from './control-lines.js';
import { EX_DATAERR, failureOf } from './exit-failure.js';
import { InputAnswers } from './input-answers.js';
import { JobLines } from './job-lines.js';
import type { Launched } from './launched.js';
import { ResultSpool } from './result-spool.js';

/** Time between SIGTERM and SIGKILL after a lost lease. It is short, because the job may already run elsewhere. */
const LOST_GRACE_MS = 1_000;

/** Releases the job and pauses its function, because this host cannot run it at present. */
export class HostFault extends ReleaseJob {}

/** One attempt of a job on this host: its payload, its result, and the rules for its outcome. */
export class Attempt {
  readonly job: Job;
  readonly facts: JobFacts;
  readonly result = new ResultSpool();
  readonly lines: JobLines;
  readonly #context: JobContext;
  #resultBytesMax: number;
  /** Pending while the cluster is asked for its present limit. */
  #limitCheck: Promise<void> | undefined;
  readonly assignedAt = performance.now();
  /** Time at which a process was requested or chosen, by `performance.now()`. */
  begunAt: number | undefined;
  /** Reason for which the agent ends the attempt. It takes precedence over everything that the command reports. */
  interruption: Error | undefined;
  /** Called once, on an interruption. */
  onInterrupt: (() => void) | undefined;
  #active: { readonly run: Launched; readonly plan: FunctionPlan } | undefined;
  /** Failure that the command has reported on descriptor 3. */
  #reported: Failure | undefined;
  #timer: NodeJS.Timeout | undefined;
  #fedBytes = 0;
  #inputs: InputAnswers | undefined;

  constructor(job: Job, context: JobContext, resultBytesMax: number) {
    this.job = job;
    this.facts = jobFacts(job, context);
    this.lines = new JobLines(context.log);
    this.#context = context;
    this.#resultBytesMax = resultBytesMax;
    const { signal } = context;
    const abort = (): void =>
      this.interrupt(signal.reason, signal.reason.kind === 'lease-lost' ? LOST_GRACE_MS : Infinity);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
  }

  get label(): string {
    return `${this.job.function} ${this.job.id}`;
  }

  /** True if the whole payload was passed to the process. */
  get isFed(): boolean {
    return this.#fedBytes === this.job.payloadSize;
  }

  /** True while inputs are being passed to the process. */
  get isAnswering(): boolean {
    return (this.#inputs?.pending ?? 0) > 0;
  }

  /** Returns the error for a job of a schedule that has waited too long. Backoffs and snoozes do not count. */
  missed({ startWithinMs = Infinity }: FunctionPlan): Error | undefined {
    const { scheduleId, createdAt, snoozes } = this.job;
    if (scheduleId === '' || createdAt === undefined || this.facts.attempt > 1 || snoozes > 0)
      return undefined;
    if (Date.now() - createdAt.getTime() <= startWithinMs) return undefined;
    const message = `the job has waited longer than start-within (${startWithinMs} ms), and did not run; to run it now: gearmesh schedules trigger ${scheduleId}`;
    return errorOf({ code: 'MISSED', message, isFinal: true });
  }

  /** Binds the attempt to a process, starts its timeout and writes the payload. */
  begin(run: Launched, plan: FunctionPlan): void {
    this.#active = { run, plan };
    this.begunAt = performance.now();
    this.#context.resultContentType = plan.contentType;
    if (plan.timeoutMs !== undefined) {
      const message = `the command exceeded its timeout of ${plan.timeoutMs} ms`;
      this.#timer = setTimeout(() => this.interrupt(errorOf({ code: 'TIMEOUT', message })), plan.timeoutMs);
    }
    // After an error, the input stays open: the command must not mistake a part of the payload for the whole.
    this.#feed(run, plan).catch((error: Error) => this.interrupt(error, 0));
  }

  /** Ends the process of the attempt, within `kill-after` or a shorter time. */
  interrupt(reason: Error, graceMs = Infinity): void {
    if (this.interruption === undefined) {
      this.interruption = reason;
      this.onInterrupt?.();
    }
    this.#active?.run.end(Math.min(graceMs, this.#active.plan.killAfterMs));
  }

  lose(): void {
    this.interrupt(new Error('the lease was lost'), LOST_GRACE_MS);
  }

  /** The caller must read no further output until a returned promise resolves. */
  addResult(chunk: Buffer): Promise<void> | undefined {
    if (this.interruption !== undefined) return undefined;
    try {
      this.result.write(chunk);
    } catch (error) {
      this.interrupt(
        errorOf({
          code: 'RESULT_NOT_STORED',
          message: `the agent cannot store the result: ${messageOf(error)}`,
        }),
      );
    }
    if (this.result.size > this.#resultBytesMax) this.#limitCheck ??= this.#checkLimit();
    return this.#limitCheck;
  }

  /** The limit may have been raised since the agent has connected. */
  async #checkLimit(): Promise<void> {
    try {
      this.#resultBytesMax = await (this.#context as Running).presentResultLimit();
      const message = `the result is larger than ${this.#resultBytesMax} bytes (limits.blob-bytes-max)`;
      if (this.result.size > this.#resultBytesMax)
        this.interrupt(errorOf({ code: 'PAYLOAD_TOO_LARGE', message, isFinal: true }));
    } catch (error) {
      this.interrupt(error as Error);
    }
    this.#limitCheck = undefined;
  }

  /** Applies a control line. For data and results, may return a promise that resolves when there is room for more. */
  control(event: ControlEvent): Promise<void> | undefined {
    if (event.type === 'data')
      return this.#context.data(event.bytes).catch((error: Error) => this.interrupt(error));
    if (event.type === 'result') return this.addResult(event.bytes);
    if (event.type === 'progress') this.#context.progress(event.done, event.total, event.text);
    else if (event.type === 'checkpoint')
      this.#context.checkpoint(event.text).catch((error: Error) => this.interrupt(error));
    else if (event.type === 'input') this.#answerInput(event.jobId);
    else if (event.type === 'invalid') this.interrupt(errorOf(event.failure));
    else if (event.type === 'type') this.#context.resultContentType = event.text;
    else if (event.type === 'failure') this.#reported = event.failure;
    return undefined;
  }

  /** Detaches the process. Returns the error of the attempt, or undefined for a success. `end`: null if a kept program has answered. */
  finish(end: RunEnd | null, errorTail: string): Error | undefined {
    const { plan } = this.#active!;
    this.#active = undefined;
    clearTimeout(this.#timer);
    if (this.interruption instanceof ReleaseJob && end?.kind === 'exited' && end.runsOnce) {
      const message = 'the agent has stopped before the command and its background processes ended';
      return errorOf({ code: 'INTERRUPTED', message, isFinal: true });
    }
    if (this.interruption !== undefined) return this.interruption;
    const reported = this.#reported && { ...this.#reported, message: this.#reported.message || errorTail };
    if (end === null) return reported && errorOf(reported);
    if (end.kind === 'not-started') return unstarted(new HostFault(end.reason));
    if (end.kind === 'bad-parameter')
      return errorOf({ code: 'BAD_PARAMETER', message: end.reason, isFinal: end.isFinal });
    const exit = failureOf({ ...end, errorTail });
    if (end.isOutOfMemory) return errorOf({ ...exit, code: 'OUT_OF_MEMORY' });
    const rule = plan.exits[String(end.code)];
    if (rule?.action === 'release') return new HostFault(`the command released its job: ${exit.message}`);
    if (reported === undefined && (end.code === 0 || rule?.action === 'succeed')) {
      if (plan.keep === undefined) return undefined;
      return errorOf({
        code: exit.code,
        message: errorTail || 'the program ended without an answer on descriptor 3',
      });
    }
    const isFinal =
      reported?.isFinal || (rule === undefined ? end.code === EX_DATAERR : rule.action === 'fail');
    return errorOf({ ...(reported ?? exit), isFinal, delayMs: reported?.delayMs ?? rule?.delayMs });
  }

  #answerInput(jobId: string): void {
    this.#inputs ??= new InputAnswers(
      this.#context,
      async (chunk) => (await this.#active?.run.answer(chunk)) ?? false,
    );
    this.#inputs.answer(jobId).catch((error: Error) => this.interrupt(error));
  }

  async #feed(run: Launched, { keep }: FunctionPlan): Promise<void> {
    const { job } = this;
    await run.piped;
    // `size` is first, so that a shell finds it without a JSON parser.
    if (keep)
      void run.write(`${JSON.stringify({ size: job.payloadSize, type: job.contentType, ...this.facts })}\n`);
    for await (const chunk of job.stream()) {
      if (this.#active === undefined) return;
      this.#fedBytes += chunk.length;
      if (!(await run.write(chunk))) return;
    }
    if (!keep) run.closeInput();
  }
}

function errorOf({ code, message, isFinal, isSnooze, delayMs }: Failure): Error {
  if (isFinal) return new NonRetryableError(message, { code });
  if (isSnooze) return new Snooze(delayMs!);
  return delayMs === undefined
    ? Object.assign(new Error(message), { code })
    : new RetryAfter(delayMs, message, { code });
}
