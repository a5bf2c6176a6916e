import { isDeepStrictEqual } from 'node:util';
import type { Assignment } from '../../../src/cluster/node/index.js';
import type { Outcome } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';

/** The namespace and the functions of the load `relations`. The history and the other users do not see them. */
export const RELATED = { namespace: 'related', edit: 'edit', step: 'step' } as const;
/** It has rights in all namespaces. */
export const RELATION_USER = 'operator';

const { namespace } = RELATED;
const FUNCTIONS = [RELATED.edit, RELATED.step].map((name) => ({ name, concurrency: 0, runTimeoutMs: 0 }));
const LEASE_MS = 3_000;
const WORK_MS = 500;
const NO_BYTES = Buffer.alloc(0);

/** Runs the jobs of `RelationClient`, with leases by calls. An outcome is sent once: if it is lost, the lease expires. */
export class RelationWorker {
  /** Ids of the jobs for which it has reported a final failure. */
  readonly failed = new Set<string>();
  /** By the id of a job: the ids that its inputs must have. */
  readonly inputs = new Map<string, readonly string[]>();
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
  }

  async run(): Promise<void> {
    const context = this.#context;
    const poll = { namespace, worker: 'related', functions: FUNCTIONS, maxJobs: 8, bytesMax: 1 << 20 };
    for (let number = 1; context.phase !== 'ended'; number++) {
      const request = { ...poll, waitMs: 2_000, durationMs: LEASE_MS, requestId: `related.${number}` };
      const reply = await context.callAnyNode(
        RELATION_USER,
        this.#random,
        (node, call) => node.leaseJobs(request, call),
        ignoreReply,
      );
      for (const lease of reply?.value ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(RELATION_USER, this.#work(lease));
      }
      await context.world.sleep(this.#random.between(5, 400));
    }
  }

  async #work({ token, job: { id, function: fn } }: Assignment): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    if (this.inputs.has(id)) await this.#checkInputs(id, token);
    await context.world.sleep(random.between(0, WORK_MS));
    const action = context.phase === 'active' ? random.below(20) : -1;
    if (action === 0) return;
    const base = { seq: 0, token, dataCount: 0 };
    let outcome: Outcome = {
      ...base,
      kind: 'complete',
      result: Buffer.from(token % 3 === 0 ? '[]' : '[1,2]'),
      resultBlob: null,
      resultContentType: '',
    };
    if (action >= 14) {
      const retryable = fn === RELATED.edit || action >= 17;
      const error = { code: 'BROKEN', message: 'it broke', details: NO_BYTES };
      outcome = { ...base, kind: 'fail', error, retryable, retryAfterMs: 150 };
      if (!retryable) this.failed.add(id);
    }
    await context.callAnyNode(
      RELATION_USER,
      random,
      (node, call) => node.settle(namespace, id, outcome, call),
      ignoreReply,
    );
  }

  async #checkInputs(id: string, token: number): Promise<void> {
    const context = this.#context;
    await context.callAnyNode(
      RELATION_USER,
      this.#random,
      (node, call) => node.listInputs({ token, condition: 0, after: 0 }, call),
      ({ node, value, error }) => {
        const found = value?.jobs.map((job) => `${job.id} ${job.state}`) ?? error;
        const expected = this.inputs.get(id)!.map((input) => `${input} succeeded`);
        if (value === null ? error === 'NOT_FOUND' : !isDeepStrictEqual(found, expected))
          context.violations.push(`at ${node}, the inputs of ${id} are ${found}, not ${expected}`);
      },
    );
  }
}
