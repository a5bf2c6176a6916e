import type { SessionOutcome } from '../../../src/cluster/node/index.js';
import type { JobView } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';
import type { WorkerConnection } from './connection.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import type { WorkerAction } from './profile.js';
import { read } from './reads.js';
import { textOf } from './text.js';

type Lease = { readonly token: number; readonly job: string };

/** The last character of the id of a *long* job: one that stores checkpoints, logs, and often needs several leases. */
const LONG_JOB = /[07E]$/;
const INTERRUPTIONS: readonly WorkerAction[] = ['fail', 'fail', 'release', 'snooze', 'snooze', 'late'];
/** Longest delays of a call that other calls overtake, in milliseconds. One is drawn per call. */
const LATE_MS = [10, 100, 3_000];
/** A line that the logs of many jobs have in common. */
const SHARED_LINE = 'connecting\n';
const CAUSES = ['connect ECONNREFUSED', 'no such customer', 'deadlock in'];

/** The checkpoints, logs and snoozes of one worker under the load `repair`. */
export class Reporter {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #worker: string;

  constructor(context: WorkloadContext, worker: string) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#worker = worker;
  }

  /** Logs and stores checkpoints if the job is long. `connection`: that of a session, which also carries logs. */
  async work(one: Lease, connection: WorkerConnection | null): Promise<void> {
    const random = this.#random;
    if (!this.#isLong(one)) return;
    if (random.chance(600)) await this.#log(one, connection);
    const count = 1 + random.below(2);
    for (let number = 1; number <= count; number++) {
      if (number < count && random.chance(300)) this.#saveLate(one, number);
      else await this.#save(one, number);
    }
    // A repetition of an old checkpoint must not replace a newer one.
    if (random.chance(200)) await this.#save(one, 1);
    if (random.chance(250)) this.#saveLate(one, count + 1);
  }

  /** Returns the action with which the worker ends the lease instead of `planned`. */
  action(one: Lease, planned: WorkerAction): WorkerAction {
    if (!this.#isLong(one) || !this.#random.chance(550)) return planned;
    this.#context.ledger.interrupted = one.job;
    return this.#random.pick(INTERRUPTIONS);
  }

  /** Call it after the reply to an outcome. Reads a snoozed job, which shows its state and its attempts during the delay. */
  async afterOutcome({ kind, jobId }: SessionOutcome): Promise<void> {
    if (kind !== 'snooze') return;
    // The history orders two calls only if their times differ.
    await this.#context.world.sleep(1);
    const target = this.#context.pickNode(this.#random);
    if (target !== null) await read(this.#context, this.#worker, target, jobId);
  }

  #isLong({ job }: Lease): boolean {
    return this.#context.phase === 'active' && LONG_JOB.test(job);
  }

  async #save({ job, token }: Lease, number: number): Promise<void> {
    const context = this.#context;
    const by = this.#worker;
    const value = `row ${token}.${number}`;
    const request = { token, number, contentType: 'text/plain', value: Buffer.from(value) };
    await context.callAnyNode(
      by,
      this.#random,
      (node, call) => node.change('saveCheckpoint', request, call),
      ({ value: _, ...call }) =>
        context.record({ type: 'checkpoint', by, ...call, job, token, number, value }),
    );
  }

  /** The call may come after later checkpoints, or after the end of the lease. */
  #saveLate(one: Lease, number: number): void {
    const context = this.#context;
    context.world.after(this.#random.between(0, this.#random.pick(LATE_MS)), () => {
      if (context.phase !== 'ended') context.runInBackground(this.#worker, this.#save(one, number));
    });
  }

  /** Some logs get a second part that repeats the first, as after a lost reply. */
  async #log({ job, token }: Lease, connection: WorkerConnection | null): Promise<void> {
    const random = this.#random;
    const first = random.chance(500) ? SHARED_LINE : `${job} ${token} begins\n`;
    for (const part of random.chance(400) ? [first, `${first}${job} ${token} continues\n`] : [first]) {
      const text = Buffer.from(part);
      if (connection?.isOpen) {
        connection.send((session) => session.log(token, 0, text));
        continue;
      }
      await this.#context.callAnyNode(
        this.#worker,
        random,
        (node, call) => node.change('appendLog', { token, offset: 0, text }, call),
        ignoreReply,
      );
    }
  }
}

/** Gives a failure a cause and a stack, which many jobs share or none. They follow from the token, so a repetition is equal. */
export function withStack(outcome: SessionOutcome): SessionOutcome {
  if (outcome.kind !== 'fail') return outcome;
  const { token, error } = outcome;
  const message = `${CAUSES[token % CAUSES.length]} ${token % 2 === 0 ? 0 : token}`;
  return { ...outcome, error: { ...error, message, stack: Buffer.from(stackOf(error.code, message)) } };
}

function stackOf(code: string, message: string): string {
  return `${code}: ${message}\n    at handler (worker.js)\n`;
}

/** Describes a stack of the job that belongs to another error, or a log with a repeated or foreign line. Null if there is none. */
export function wrongReport({ id, attempts, earlierAttempts = [] }: JobView): string | null {
  for (const { error, log } of [...earlierAttempts, ...attempts]) {
    const stack = error?.stack && textOf(error.stack, null);
    if (stack !== undefined && stack !== stackOf(error!.code, error!.message))
      return `the error "${error!.message}" of ${id} has the stack ${JSON.stringify(stack)}`;
    const lines = log === undefined ? [] : textOf(log, null).split(/(?<=\n)/);
    const own = lines.filter((line) => line !== SHARED_LINE);
    if (new Set(own).size < own.length || own.some((line) => !line.startsWith(id)))
      return `${id} has the log ${JSON.stringify(lines.join(''))}`;
  }
  return null;
}
