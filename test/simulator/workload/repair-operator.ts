import { DEFAULT_NAMES, type QueueDefaults } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { NAMESPACE, RESERVED_FUNCTIONS } from './specs.js';

const USER = 'operator';
/** Longest time between two actions, in milliseconds. */
const ACTION_MS = 3_000;
const READ = { consistency: 'linearizable', minRevision: 0 } as const;
const ATTEMPTS: readonly QueueDefaults[] = [
  {},
  { maxAttempts: 1 },
  { maxAttempts: 2 },
  { maxAttempts: 8 },
  { retryForMs: 2_500 },
  { maxAttempts: 1, atMostOnce: true },
];

/** An operator that acknowledges single failures and changes the defaults of functions. */
export class RepairOperator {
  acknowledged = 0;
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
  }

  async run(): Promise<void> {
    const context = this.#context;
    for (;;) {
      await context.world.sleep(this.#random.between(1, ACTION_MS));
      if (context.phase !== 'active') return;
      await (this.#random.chance(300) ? this.#setDefaults() : this.#acknowledge());
    }
  }

  /** Replaces all defaults of a function, by hand or as its definition. The other functions keep the limits of the cluster, which the checker knows exactly. */
  async #setDefaults(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    const fn = random.pick(RESERVED_FUNCTIONS);
    const values: QueueDefaults = {
      ...random.pick(ATTEMPTS),
      initialBackoffMs: random.pick([undefined, 20]),
      maxBackoffMs: 1_000,
      runTimeoutMs: random.pick([undefined, undefined, 800]),
      retentionMs: random.pick([undefined, 200, 10_000]),
      failedRetentionMs: random.pick([undefined, 2_000, 3_600_000]),
    };
    const isRemoval = random.chance(200);
    const isDeclared = random.chance(400);
    const defaults = isRemoval ? {} : values;
    const { maxAttempts, retryForMs, atMostOnce, retentionMs, failedRetentionMs } = defaults;
    const queue = { namespace: NAMESPACE, fn };
    await context.callAnyNode(
      USER,
      random,
      (node, call) =>
        isDeclared
          ? node.change('declareQueueDefaults', { ...queue, defaults: isRemoval ? null : defaults }, call)
          : node.change('setQueueDefaults', { ...queue, defaults, clear: DEFAULT_NAMES }, call),
      ({ value: _, ...call }) =>
        context.record({
          type: 'defaults',
          by: USER,
          ...call,
          function: fn,
          ...(isDeclared && { source: 'definition', isRemoval }),
          maxAttempts,
          hasRetryFor: retryForMs !== undefined,
          atMostOnce,
          retentionMs,
          failedRetentionMs,
        }),
    );
  }

  async #acknowledge(): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    const groups = await context.callAnyNode(
      USER,
      random,
      (node, call) => node.listFailures(NAMESPACE, '', { ...READ, ...call }),
      ignoreReply,
    );
    const id = groups?.value?.length ? random.pick(groups.value).exampleId : '';
    if (id === '') return;
    const reply = await context.callAnyNode(
      USER,
      random,
      (node, call) => node.change('acknowledgeJob', { namespace: NAMESPACE, id }, call),
      ignoreReply,
    );
    if (!reply?.value) return;
    const { revision, value } = reply.value;
    this.acknowledged += value;
    const read = await context.callAnyNode(
      USER,
      random,
      (node, call) => node.getJob(NAMESPACE, id, { ...READ, ...call }),
      ignoreReply,
    );
    // A job with a later revision has failed again.
    if (read?.value?.unacknowledged === true && read.value.revision <= revision)
      context.violations.push(
        `${id} was acknowledged at revision ${revision}, but ${read.node} shows it as not`,
      );
  }
}
