import type { BulkStep } from '../../../src/cluster/node/contract/bulk.js';
import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { Assignment, NodeApi } from '../../../src/cluster/node/index.js';
import { ENDLESS_RETRY } from '../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../src/shared/base/bytes.js';
import { IMPORT_KEY_PREFIX } from '../../../src/shared/base/text/import-key.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { workerPauseMs } from './keys.js';
import { SpecSource } from './specs.js';

export const MOVING = 'moving';
const namespace = MOVING;
const USER = 'operator';
const FUNCTIONS = ['left', 'right'] as const;

/**
 * Moves jobs between two functions, and pauses all their queues, while a worker takes jobs from both. Checks that no job starts after
 * its success, and that a job keeps its function while it runs. `describeUnfinished` finds a job that never ends.
 */
export class MoveUser {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  /** For each job with a confirmed success, the token of that lease. */
  readonly #succeeded = new Map<string, number>();

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  async run(): Promise<void> {
    const context = this.#context;
    context.runInBackground(USER, this.#operate());
    const functions = FUNCTIONS.map((name) => ({ name, concurrency: 0, runTimeoutMs: 0 }));
    const poll = { namespace, worker: namespace, functions, maxJobs: 4, bytesMax: 1 << 20 };
    for (let number = 0; context.phase !== 'ended'; number++) {
      await context.world.sleep(this.#random.between(5, 400));
      if (context.isOutage) continue;
      const request = { ...poll, waitMs: 300, durationMs: 2_000, requestId: `move.${number}` };
      const reply = await this.#call((node, call) => node.leaseJobs(request, call));
      for (const lease of reply?.value ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(USER, this.#work(lease));
      }
      // A pause with an unknown outcome can take effect at any later time.
      if (!reply?.value?.length)
        await this.#call((node, call) => node.change('resumeAllQueues', { namespace }, call));
    }
  }

  async #operate(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    for (let round = 0; ; round++) {
      await context.world.sleep(random.between(1, 3_000));
      if (context.phase !== 'active') return;
      if (context.isOutage) continue;
      const [from, to] = random.chance(500) ? FUNCTIONS : FUNCTIONS.toReversed();
      if (random.chance(300))
        await this.#call((node, call) => node.change('pauseAllQueues', { namespace }, call));
      const specs = [0, 1, 2].map((i) => this.#spec(from!, `${round}.${i}`));
      await this.#call((node, call) => node.submit(namespace, specs, { ...call, allOrNothing: false }));
      const filter = { namespace, function: from!, states: ['scheduled', 'queued'] as const, uniqueKey: '' };
      const move = { action: 'move', to, filter, reason: '', graceMs: 0, dryRun: false, asOf: null } as const;
      let position: BulkStep | null = null;
      do
        position =
          (await this.#call((node, call) => node.changeJobs({ ...move, position }, call)))?.value ?? null;
      while (position?.isDone === false);
    }
  }

  #spec(fn: string, name: string) {
    const random = this.#random;
    const unique = { waiting: false, replace: false, maxDelayMs: 0, windowMs: 5_000, fromEnd: false };
    const relations = { groupId: '', after: [], unique, readable: null, writable: null };
    return {
      ...this.#specs.template(),
      function: fn,
      key: random.pick(['', 'move-1', 'move-2']),
      delayMs: random.pick([0, 0, 500]),
      retry: ENDLESS_RETRY,
      runTimeoutMs: 0,
      ...(random.chance(500) ? { uniqueKey: IMPORT_KEY_PREFIX + name, relations } : { uniqueKey: '' }),
    };
  }

  async #work({ token, job }: Assignment): Promise<void> {
    const context = this.#context;
    if (token > (this.#succeeded.get(job.id) ?? token))
      context.violations.push(`the moved job ${job.id} has started after its success`);
    await context.world.sleep(this.#random.between(0, 400));
    for (const { node } of context.cluster.nodes) {
      const now = node?.booted?.core.job(job.seq);
      if (now?.token === token && now.function !== job.function)
        context.violations.push(`the job ${job.id} was moved while it ran`);
    }
    const outcome = {
      kind: 'complete',
      pauseKeyMs: workerPauseMs(job.key ?? '', token),
      seq: 0,
      token,
      dataCount: 0,
      result: NO_BYTES,
      resultBlob: null,
      resultContentType: '',
    } as const;
    const reply = await this.#call((node, call) => node.settle(namespace, job.id, outcome, call));
    if (reply?.fate === 'done' && !reply.value?.error) this.#succeeded.set(job.id, token);
  }

  #call<T>(work: (node: NodeApi, call: CallOptions) => Promise<T>) {
    return this.#context.callAnyNode(USER, this.#random, work, ignoreReply);
  }
}
