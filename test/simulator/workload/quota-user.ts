import type { CallOptions } from '../../../src/cluster/node/contract/interface.js';
import type { Assignment, NodeApi } from '../../../src/cluster/node/index.js';
import { NO_QUOTA } from '../../../src/cluster/state/quotas/types.js';
import type { BlobRef, JobSpec } from '../../../src/cluster/state/types.js';
import { NO_BYTES } from '../../../src/shared/base/bytes.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { SpecSource } from './specs.js';
import { upload } from './upload.js';

export const LIMITED = 'limited';
const namespace = LIMITED;
const USER = 'operator';
/** The functions of each worker. The journal of turns ignores namespaces, so no other user may have these names. */
const WORKERS = [['train', 'score'], ['score'], ['label']];
/** No worker offers these, so they can be dropped. Their jobs expire. */
const RARE_FUNCTIONS = ['rare1', 'rare2', 'rare3'];

/** A team that floods its namespace, and an administrator that raises, lowers and lifts its quotas. `checkQuotas` judges the result. */
export class QuotaUser {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  /** Ids of recent jobs, without those of `RARE_FUNCTIONS`: after a retry they would never expire. */
  #ids: string[] = [];

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, namespace);
  }

  async run(): Promise<void> {
    const context = this.#context;
    for (const [i, names] of WORKERS.entries())
      context.runInBackground(USER, this.#poll(`${namespace}${i}`, names));
    while (context.phase !== 'ended') {
      await context.world.sleep(this.#random.between(1, 300));
      if (context.isOutage) continue;
      if (context.phase === 'active') await this.#act();
      // A change with an unknown outcome can take effect late, and a quota on functions can lock a worker out.
      else if (context.cluster.leader?.node?.booted?.core.inspector.quotas().length)
        await this.#call((node, call) => node.change('setQuota', { namespace, ...NO_QUOTA }, call));
    }
  }

  async #act(): Promise<unknown> {
    const random = this.#random;
    const id = this.#ids[random.below(this.#ids.length || 1)];
    const action = random.below(12);
    if (action === 0 || id === undefined) {
      const quota = {
        jobs: random.pick([0, 4, 12, undefined]),
        bytes: random.pick([0, 600, 30_000, undefined]),
        functions: random.pick([0, 3, 4, undefined]),
        running: random.pick([0, 1, 2, 3, undefined]),
      };
      await this.#call((node, call) => node.change('setQuota', { namespace, ...quota }, call));
    }
    if (action < 7 || id === undefined) return this.#submit();
    if (action === 7)
      return this.#call((node, call) =>
        node.change('dropQueue', { namespace, fn: random.pick(RARE_FUNCTIONS) }, call),
      );
    const change = random.pick(['retryJob', 'retryJob', 'acknowledgeJob', 'deleteJob'] as const);
    return this.#call((node, call) => node.change(change, { namespace, id }, call));
  }

  async #submit(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    const target = context.pickNode(random);
    if (target === null) return;
    const blob = random.chance(200) ? await upload(context, USER, random, target) : null;
    const specs = Array.from({ length: random.between(1, 4) }, (_, i) => this.#spec(i === 0 ? blob : null));
    const allOrNothing = random.chance(400);
    const submit = (node: NodeApi, call: CallOptions) =>
      node.submit(namespace, specs, { ...call, allOrNothing });
    const { value } = await context.call(USER, target, submit, ignoreReply);
    const accepted = specs.filter((spec, i) => !value?.[i]?.error && spec.startDeadlineWall === 0);
    this.#ids = [...this.#ids, ...accepted.map(({ id }) => id)].slice(-16);
  }

  #spec(payloadBlob: BlobRef | null): JobSpec {
    const random = this.#random;
    const isRare = random.chance(150);
    return {
      ...this.#specs.template(),
      function: random.pick(isRare ? RARE_FUNCTIONS : WORKERS.flat()),
      ...(payloadBlob && { payload: NO_BYTES, payloadBlob }),
      contentType: '',
      startDeadlineWall: isRare ? this.#context.wall + 500 : 0,
      retry: null,
      runTimeoutMs: 0,
      retentionMs: 2_000,
    };
  }

  async #poll(worker: string, names: readonly string[]): Promise<void> {
    const context = this.#context;
    const functions = names.map((name) => ({ name, concurrency: 0, runTimeoutMs: 0 }));
    const poll = {
      namespace,
      worker,
      functions,
      maxJobs: 2,
      bytesMax: 1 << 20,
      waitMs: 600,
      durationMs: 2_000,
    };
    for (let number = 0; context.phase !== 'ended'; number++) {
      await context.world.sleep(this.#random.between(5, 400));
      if (context.isOutage) continue;
      const reply = await this.#call((node, call) =>
        node.leaseJobs({ ...poll, requestId: `${worker}.${number}` }, call),
      );
      for (const lease of reply?.value ?? []) {
        if (!context.tokens.has(lease.token)) context.tokens.set(lease.token, context.world.now);
        context.runInBackground(USER, this.#work(lease));
      }
    }
  }

  async #work({ token, job }: Assignment): Promise<void> {
    await this.#context.world.sleep(this.#random.between(0, 500));
    const common = { seq: 0, token, dataCount: 0 };
    const error = { code: 'BROKEN', message: 'broken', details: NO_BYTES };
    const outcome = this.#random.chance(150)
      ? ({ ...common, kind: 'fail', error, retryable: false, retryAfterMs: 0 } as const)
      : ({ ...common, kind: 'complete', result: NO_BYTES, resultBlob: null, resultContentType: '' } as const);
    await this.#call((node, call) => node.settle(namespace, job.id, outcome, call));
  }

  #call<T>(work: (node: NodeApi, call: CallOptions) => Promise<T>) {
    return this.#context.callAnyNode(USER, this.#random, work, ignoreReply);
  }
}
