import type { ChangeResult, NodeApi } from '../../../src/cluster/node/index.js';
import type { Change } from '../../checker/history.js';
import type { SimNode } from '../cluster.js';
import type { SeededRandom } from '../random.js';
import type { WorkloadContext } from './context.js';
import { follow } from './follow.js';
import { list, read, readLocal } from './reads.js';
import { FUNCTIONS, NAMESPACE, SpecSource } from './specs.js';
import { type Accepted, Submitter } from './submitter.js';
import { updateJob } from './updates.js';
import { upload } from './upload.js';

const BATCH_MAX = 5;
const ATOMIC_MAX = 4;
const PIPELINE_MAX = 3;
/** Largest number of jobs that one client follows at once. */
const FOLLOWED_MAX = 8;
/** A client that does not wait for the end of its job leaves after at most this time. */
const LEAVE_MAX_MS = 2_500;
/** Share of the updates among the actions under the load `repair`, in permille. */
const UPDATE_PERMILLE = 90;
const SEPARATELY = { allOrNothing: false } as const;

/** A client that submits, reads, changes, and follows jobs, through any node. */
export class SimClient {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #name: string;
  readonly #specs: SpecSource;
  readonly #submitter: Submitter;
  #watches = 0;
  #followed = 0;
  /** Start of the next page of the job list; 0: the first page. */
  #listed = 0;

  constructor(context: WorkloadContext, name: string) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#name = name;
    this.#specs = new SpecSource(context, this.#random, name);
    this.#submitter = new Submitter(context, this.#random, name);
  }

  async run(): Promise<void> {
    const { world, profile } = this.#context;
    while (this.#context.phase === 'active') {
      const target = this.#context.pickNode(this.#random);
      if (target !== null) await this.#act(target);
      await world.sleep(this.#random.between(1, profile.thinkMs));
    }
  }

  /** Submits a new job at this node, beside the client's own calls. Resolves to its id; to null unless it was accepted. */
  async submitAt(target: SimNode): Promise<string | null> {
    const { value } = await this.#submitter.submitOnce(target, [this.#specs.next()], SEPARATELY);
    return value?.[0]?.error === null ? value[0].jobId : null;
  }

  /** Begins a linearizable read at this node, beside the client's own calls. */
  readAt(target: SimNode, job: string): void {
    this.#context.runInBackground(this.#name, read(this.#context, this.#name, target, job));
  }

  async #act(target: SimNode): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    const name = this.#name;
    if (context.repairs && random.chance(UPDATE_PERMILLE)) return this.#update(target);
    const action = context.profile.client.pick(random);
    const entry = context.ledger.pick(random);
    switch (action) {
      case 'submit':
        await this.#submitter.submitUntilKnown([this.#specs.next()], SEPARATELY);
        return;
      case 'batch':
        await this.#submitter.submitUntilKnown(this.#nextSpecs(BATCH_MAX), SEPARATELY);
        return;
      case 'atomic':
        await this.#submitter.submitUntilKnown(this.#nextSpecs(ATOMIC_MAX), { allOrNothing: true });
        return;
      case 'pipeline':
        await this.#pipeline(target);
        return;
      case 'large': {
        const blob = await upload(context, name, random, target);
        if (blob !== null) await this.#submitter.submitUntilKnown([this.#specs.large(blob)], SEPARATELY);
        return;
      }
      case 'run':
        this.#inBackground(() => this.#run());
        return;
      case 'wait':
        this.#inBackground(() => this.#wait());
        return;
    }
    if (entry === null) return;
    const { id } = entry.spec;
    switch (action) {
      case 'resubmit':
        await this.#submitter.submitOnce(target, [entry.spec], SEPARATELY);
        return;
      case 'read':
        await read(context, name, target, id);
        return;
      case 'read-local':
        await readLocal(context, name, target, entry, random.chance(600) ? entry.revision : 0);
        return;
      case 'list':
        this.#listed = await list(context, name, target, random.pick(['', ...FUNCTIONS]), this.#listed);
        return;
      case 'watch':
        this.#inBackground(() => this.#watch(target, id));
        return;
      case 'cancel': {
        const graceMs = random.pick([0, 300, 3_000]);
        await this.#change('cancel', target, id, (node, call) =>
          node.change('cancelJob', { namespace: NAMESPACE, id, reason: 'by chance', graceMs }, call),
        );
        return;
      }
      case 'retry':
        await this.#change('retry', target, id, (node, call) =>
          node.change('retryJob', { namespace: NAMESPACE, id }, call),
        );
        return;
      case 'delete':
        await this.#change('delete', target, id, (node, call) =>
          node.change('deleteJob', { namespace: NAMESPACE, id }, call),
        );
        return;
    }
  }

  /** Updates a job that probably waits: a new one, or one between two attempts. Then often repeats its submission. */
  async #update(target: SimNode): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    let spec = context.ledger.submitted.get(context.ledger.interrupted)?.spec;
    context.ledger.interrupted = '';
    if (spec === undefined || random.chance(500)) {
      spec = this.#specs.next({ runAtWall: 0, delayMs: random.pick([0, 0, 300, 6_000]) });
      await this.#submitter.submitUntilKnown([spec], SEPARATELY);
    }
    for (let left = random.pick([1, 1, 2]); left > 0; left--)
      if (!(await updateJob(context, random, this.#name, target, spec.id))) return;
    if (random.chance(400)) await this.#submitter.submitOnce(target, [spec], SEPARATELY);
  }

  #nextSpecs(max: number) {
    return Array.from({ length: 2 + this.#random.below(max - 1) }, () => this.#specs.next());
  }

  /** Submits several times on one connection without waiting for replies. Calls that fail as a whole are repeated. */
  async #pipeline(target: SimNode): Promise<void> {
    const random = this.#random;
    const calls = Array.from({ length: 2 + random.below(PIPELINE_MAX - 1) }, () => this.#nextSpecs(3));
    const replies = await Promise.all(
      calls.map((specs) => this.#submitter.submitOnce(target, specs, SEPARATELY)),
    );
    for (const [i, { value }] of replies.entries()) {
      if (value === null) await this.#submitter.submitUntilKnown(calls[i]!, SEPARATELY);
    }
  }

  #inBackground(work: () => Promise<void>): void {
    if (this.#followed === FOLLOWED_MAX) return;
    this.#followed += 1;
    this.#context.runInBackground(
      this.#name,
      work().finally(() => {
        this.#followed -= 1;
      }),
    );
  }

  /**
   * Submits a job and follows it to its end, like `RunJob`. If the node dies, the client continues through other
   * nodes.
   */
  async #run(): Promise<void> {
    const accepted = await this.#submitter.submitUntilKnown(
      [this.#specs.next({ foreground: true, delayMs: 0 })],
      SEPARATELY,
    );
    const job = accepted?.results[0]?.jobId;
    if (accepted === null || job === undefined) return;
    let target: SimNode | null = accepted.node;
    while (this.#context.phase !== 'ended') {
      if (target !== null) {
        const end = await this.#follow(target, job, 0);
        if (end === 'ended' || end === 'absent') return;
      }
      await this.#context.world.sleep(this.#random.between(5, 300));
      target = this.#context.pickNode(this.#random);
    }
  }

  async #watch(target: SimNode, job: string): Promise<void> {
    await this.#follow(target, job, this.#random.chance(300) ? this.#random.between(1, LEAVE_MAX_MS) : 0);
  }

  /** Submits a job like a Gearman foreground job, which is dropped once no client waits for it. Some clients leave early. */
  async #wait(): Promise<void> {
    const random = this.#random;
    const accepted = await this.#submitter.submitUntilKnown(
      [this.#specs.next({ waits: true, delayMs: 0 })],
      SEPARATELY,
    );
    const result = accepted?.results[0];
    if (accepted === null || result === undefined) return;
    const leaveAfterMs = random.chance(450) ? random.between(1, random.pick([30, LEAVE_MAX_MS])) : 0;
    await this.#follow(accepted.node, result.jobId, leaveAfterMs);
    this.#stopWaiting(accepted, result.seq);
  }

  #stopWaiting({ node, processNumber }: Accepted, seq: number): void {
    if (node.processNumber === processNumber)
      node.attached(async (api) => api.stopWaiting(seq)).catch(() => {});
  }

  #follow(target: SimNode, job: string, leaveAfterMs: number) {
    this.#watches += 1;
    const watch = `${this.#name}~${this.#watches}`;
    return follow(this.#context, target, { by: this.#name, watch, job, leaveAfterMs });
  }

  #change(
    type: Change['type'],
    target: SimNode,
    job: string,
    work: (node: NodeApi, call: { signal?: AbortSignal }) => Promise<ChangeResult>,
  ) {
    return this.#context.call(this.#name, target, work, ({ node, begin, end, fate, error }) =>
      this.#context.record({ type, by: this.#name, node, begin, end, fate, error, job }),
    );
  }
}
