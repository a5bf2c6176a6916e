import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { Assignment, NodeApi } from '../../../src/cluster/node/index.js';
import { deliverMessage } from '../../../src/cluster/node/operations/step-values.js';
import {
  CLEANED_UP,
  ENDLESS_RETRY,
  type EntryView,
  isStep,
  type JobSpec,
  type NewEntry,
  SIGNAL_BYTES_MAX,
} from '../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../src/shared/base/bytes.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { SpecSource } from './specs.js';
import { DURABLE as namespace } from './step-user.js';

const USER = 'operator';
const MONTH_MS = 30 * 86_400_000;
/** Each message is known by its size. One is a blob. */
const SIZES = [1, 2, SIGNAL_BYTES_MAX + 1, 4];
const MESSAGES_PER_ROUND = 2;

/**
 * Runs jobs that take messages, restart, lose a race, time out a child, and are cancelled with another child. Checks that they get each message
 * once and in order, and that their clean-up begins after their children have ended. A lost message keeps its job from ending.
 */
export class ChatUser {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  /** The jobs whose messages are being sent, and those that are being cancelled. */
  readonly #addressed = new Set<string>();
  readonly #cancelled = new Set<string>();

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  async run(): Promise<void> {
    const context = this.#context;
    const functions = [{ name: 'chat', concurrency: 0, runTimeoutMs: 0, steps: true as const }];
    const poll = {
      namespace,
      worker: namespace,
      functions,
      maxJobs: 8,
      bytesMax: 1 << 20,
      waitMs: 300,
      durationMs: 2_000,
    };
    for (let number = 0; context.phase !== 'ended'; number++) {
      await context.world.sleep(this.#random.between(5, 200));
      if (context.isOutage) continue;
      if (context.phase === 'active' && number % 12 === 0) await this.#submit({ function: 'chat' });
      const reply = await this.#call((node, call) =>
        node.leaseJobs({ ...poll, requestId: `chat.${number}` }, call),
      );
      for (const lease of reply?.value ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(USER, this.#work(lease));
      }
    }
  }

  async #work(lease: Assignment): Promise<void> {
    const { token, job } = lease;
    if (!this.#addressed.has(job.id)) this.#context.runInBackground(USER, this.#send(job.id));
    const steps = [await this.#replay(lease)];
    await this.#call((node, call) =>
      node.settle(namespace, job.id, { seq: 0, token, kind: 'suspend', steps }, call),
    );
  }

  /** Returns the name for the suspension. */
  async #replay(lease: Assignment): Promise<string> {
    const { token, job } = lease;
    const { id, journal = [], replay: { round } = { round: 0 } } = job;
    if (journal.some(({ kind }) => kind === 'cancel')) {
      if (journal.some(({ kind, state }) => kind === 'call' && state !== 'ended'))
        this.#context.violations.push(`the clean-up of ${id} has begun before its children ended`);
      return CLEANED_UP;
    }
    const sizes = SIZES.slice(round * MESSAGES_PER_ROUND).slice(0, MESSAGES_PER_ROUND);
    if (round === 1 && !(await this.#loseRace(lease))) return 'race';
    for (const size of sizes) {
      const entry = await this.#step(lease, {
        kind: 'receive',
        name: `${size}`,
        durationMs: MONTH_MS,
        signals: ['say'],
      });
      if (entry?.state !== 'ended') return `${size}`;
      const got = entry.blob?.size ?? entry.value.length;
      if (got !== size) this.#context.violations.push(`${id} has got the message ${got} instead of ${size}`);
    }
    if (sizes.length > 0) {
      await this.#call((node, call) =>
        node.change(
          'restartJob',
          { token, round, value: Buffer.from(`${round}`), contentType: '', awaited: [] },
          call,
        ),
      );
      return 'restart';
    }
    if ((await this.#step(lease, { kind: 'call', name: 'late', timeoutMs: 100 }))?.state !== 'ended')
      return 'late';
    if ((await this.#step(lease, { kind: 'call', name: 'last' })) && !this.#cancelled.has(id)) {
      this.#cancelled.add(id);
      this.#context.runInBackground(
        USER,
        this.#repeat((node, call) =>
          node.change('cancelJob', { namespace, id, reason: '', graceMs: 100 }, call),
        ),
      );
    }
    return 'last';
  }

  /** Lets a `receive` lose a race, which must cost no message. Returns false if the job must be replayed. */
  async #loseRace(lease: Assignment): Promise<boolean> {
    const hasPassed = lease.job.journal?.some((entry) => isStep(entry) && entry.name !== 'loser');
    if (hasPassed) return true;
    const loser = { kind: 'receive', name: 'loser', durationMs: MONTH_MS, signals: ['say'] } as const;
    if (!(await this.#step(lease, loser))) return false;
    await this.#context.world.sleep(this.#random.pick([0, 200]));
    return (await this.#step(lease, { kind: 'run', name: 'race' }, ['loser'])) !== undefined;
  }

  /** No worker runs the child of a `call`. */
  async #step(
    { token, job }: Assignment,
    fields: Pick<NewEntry, 'kind' | 'name'> & Partial<NewEntry>,
    lost?: string[],
  ): Promise<EntryView | null | undefined> {
    const step = { value: NO_BYTES, durationMs: 0, signals: null, error: null, ...fields };
    const request = { token, round: job.replay?.round ?? 0, step, cleansUp: true, lost };
    const entry = (await this.#call((node, call) => node.change('recordStep', request, call)))?.value?.entry;
    if (entry?.state === 'open') {
      const { groupId } = entry;
      await this.#submit({
        function: 'unserved',
        relations: { groupId, after: [], unique: null, readable: null, writable: null },
      });
      await this.#call((node, call) =>
        node.change('closeGroup', { namespace, id: groupId, reach: null }, call),
      );
    }
    return entry;
  }

  /** Each message is followed by a repetition of the first. */
  async #send(id: string): Promise<void> {
    this.#addressed.add(id);
    for (const size of SIZES.flatMap((one) => [one, SIZES[0]!])) {
      const message = { namespace, id, fn: '', uniqueKey: '', name: 'say', value: Buffer.alloc(size, '1') };
      await this.#repeat((node, call) => deliverMessage(node, message, `${size}`, call));
    }
  }

  async #repeat(work: (node: NodeApi, call: CallOptions) => Promise<object>): Promise<void> {
    while (this.#context.phase !== 'ended') {
      await this.#context.world.sleep(this.#random.between(1, 150));
      if ((await this.#call(work))?.value) return;
    }
  }

  async #submit(fields: Partial<JobSpec>): Promise<void> {
    const spec = { ...this.#specs.template(), retry: ENDLESS_RETRY, runTimeoutMs: 0, ...fields };
    await this.#call((node, call) => node.submit(namespace, [spec], { ...call, allOrNothing: false }));
  }

  #call<T>(work: (node: NodeApi, call: CallOptions) => Promise<T>) {
    return this.#context.callAnyNode(USER, this.#random, work, ignoreReply);
  }
}
