import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { Assignment, NodeApi } from '../../../src/cluster/node/index.js';
import { deliverMessage } from '../../../src/cluster/node/operations/step-values.js';
import {
  CLEANED_UP,
  ENDLESS_RETRY,
  type NewEntry,
  type Outcome,
  SIGNAL_BYTES_MAX,
} from '../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../src/shared/base/bytes.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { SpecSource } from './specs.js';
import { DURABLE as namespace } from './step-user.js';

const USER = 'operator';
const ADDRESS = { namespace, id: undefined, fn: 'desk', uniqueKey: 'desk' };
const UNREAD_MAX = 3;
/** The size of a message is its number. Every seventh is larger by this many bytes, and so a blob. */
const LARGE = SIGNAL_BYTES_MAX;

/**
 * Sends messages that start their job. Each job gets a signal after a timeout, restarts, reads one message and ends, so that most
 * messages meet a job that is ending. Checks that the signal outlasts the restart, and that each message is read once and in order.
 */
export class DeskUser {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  /** Number of the acknowledged messages. They count from 1. */
  #sent = 0;
  /** For each message that was read, the job that has read it. */
  readonly #readers: string[] = [];

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  /** Call it once all jobs have ended. */
  check(): void {
    if (this.#readers.length < this.#sent)
      this.#context.violations.push(`no job has read the message ${this.#readers.length + 1}`);
  }

  async run(): Promise<void> {
    const context = this.#context;
    context.runInBackground(USER, this.#send());
    const functions = [{ name: 'desk', concurrency: 0, runTimeoutMs: 0, steps: true as const }];
    const poll = { namespace, worker: namespace, functions, maxJobs: 8, bytesMax: 1 << 20 };
    for (let number = 0; context.phase !== 'ended'; number++) {
      await context.world.sleep(this.#random.between(5, 100));
      if (context.isOutage) continue;
      const request = { ...poll, waitMs: 300, durationMs: 2_000, requestId: `desk.${number}` };
      const reply = await this.#call((node, call) => node.leaseJobs(request, call));
      for (const lease of reply?.value ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(USER, this.#work(lease));
      }
    }
  }

  async #send(): Promise<void> {
    const context = this.#context;
    while (context.phase === 'active') {
      await context.world.sleep(this.#random.between(1, 1_000));
      if (context.isOutage || this.#sent - this.#readers.length >= UNREAD_MAX) continue;
      const number = this.#sent + 1;
      const value = Buffer.alloc(number + (number % 7 === 0 ? LARGE : 0), '1');
      const start = {
        ...this.#specs.template(),
        function: 'desk',
        uniqueKey: 'desk',
        retry: ENDLESS_RETRY,
        runTimeoutMs: 0,
      };
      const send = (node: NodeApi, call: CallOptions) =>
        deliverMessage(node, { ...ADDRESS, name: 'say', value }, `${number}`, call, start);
      if (!(await this.#call(send))?.value) continue;
      this.#sent = number;
      if (this.#random.chance(700)) continue;
      await context.world.sleep(this.#random.between(1, 1_000));
      await this.#call(send);
      if (this.#readers.length === number) await this.#cancel(this.#readers.at(-1)!);
    }
  }

  /** A cancellation discards the earlier messages, so the next one is sent only after its answer. */
  async #cancel(id: string): Promise<void> {
    while (this.#context.phase !== 'ended') {
      const request = { namespace, id, reason: '', graceMs: 100 };
      const reply = await this.#call((node, call) => node.change('cancelJob', request, call));
      if (reply?.value || reply?.error === 'WRONG_STATE' || reply?.error === 'NOT_FOUND') return;
      await this.#context.world.sleep(100);
    }
  }

  async #work(lease: Assignment): Promise<void> {
    const { token, job } = lease;
    const awaited = job.journal?.some(({ kind }) => kind === 'cancel')
      ? CLEANED_UP
      : await this.#replay(lease);
    const base = { seq: 0, token, dataCount: 0 };
    const error = { code: 'BROKEN', message: '', details: NO_BYTES };
    const outcome: Outcome =
      awaited !== null
        ? { ...base, kind: 'suspend', steps: [awaited] }
        : this.#random.chance(200)
          ? { ...base, kind: 'fail', error, retryable: false, retryAfterMs: 0 }
          : { ...base, kind: 'complete', result: NO_BYTES, resultBlob: null, resultContentType: '' };
    if (awaited === null || awaited === CLEANED_UP)
      await this.#context.world.sleep(this.#random.between(0, 400));
    await this.#call((node, call) => node.settle(namespace, job.id, outcome, call));
  }

  /** Returns the name for the suspension; null at the end of the handler. */
  async #replay({ token, job }: Assignment): Promise<string | null> {
    const { id, replay: { round } = { round: 0 } } = job;
    const step = async (fields: Pick<NewEntry, 'kind' | 'name'>) => {
      const whole = { value: NO_BYTES, durationMs: 0, signals: null, error: null, ...fields };
      const request = { token, round, step: whole, cleansUp: true };
      return (await this.#call((node, call) => node.change('recordStep', request, call)))?.value?.entry;
    };
    const note = await step({ kind: 'wait', name: 'note' });
    if (!note) return 'note';
    if (round === 0) {
      const signal = { namespace, id, fn: '', uniqueKey: '', name: 'note', value: NO_BYTES };
      const restart = { token, round, value: NO_BYTES, contentType: '', awaited: [] };
      if ((await this.#call((node, call) => node.change('signalJob', signal, call)))?.value)
        await this.#call((node, call) => node.change('restartJob', restart, call));
      return 'restart';
    }
    if (note.signal === '') this.#context.violations.push(`the restart of ${id} has lost a signal`);
    const message = await step({ kind: 'receive', name: 'say' });
    if (!message) return 'say';
    const number = (message.blob?.size ?? message.value.length) % LARGE;
    if (number === this.#readers.length + 1) this.#readers.push(id);
    if (this.#readers[number - 1] !== id)
      this.#context.violations.push(`${id} has got the message ${number} after ${this.#readers.length}`);
    return null;
  }

  #call<T>(work: (node: NodeApi, call: CallOptions) => Promise<T>) {
    return this.#context.callAnyNode(USER, this.#random, work, ignoreReply);
  }
}
