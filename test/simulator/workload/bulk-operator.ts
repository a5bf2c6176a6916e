import type { BulkRequest, BulkStep } from '../../../src/cluster/node/contract/bulk.js';
import { BULK_ACTIONS, BULK_STATES } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';
import type { Reply, WorkloadContext } from './context.js';
import { drawKey } from './keys.js';
import { LIMITED_FUNCTIONS, NAMESPACE, PURGED_FUNCTION } from './specs.js';

const USER = 'operator';
/** Longest time between two bulk changes, in milliseconds. */
const ACTION_MS = 6_000;
/** Steps in a row that may fail before the operator gives up. */
const TRIES = 3;

/** An operator that cancels, retries, deletes and acknowledges jobs by filter, each step at a random node. */
export class BulkOperator {
  changed = 0;
  /** The part of `changed` that was acknowledged. */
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
      await this.#change();
    }
  }

  async #change(): Promise<void> {
    const random = this.#random;
    const action = random.pick(BULK_ACTIONS);
    const selection = action === 'acknowledge' ? this.#drawFailures() : this.#drawNarrow();
    const states = action === 'retry' ? (['failed', 'cancelled', 'expired'] as const) : BULK_STATES[action];
    const filter = { namespace: NAMESPACE, states, uniqueKey: '', ...selection };
    const graceMs = random.pick([0, 300]);
    const request = { action, filter, reason: 'in bulk', graceMs, dryRun: true, asOf: null, position: null };
    const counted = await this.#complete(request);
    if (counted === null) return;
    const { asOf } = counted;
    const done = await this.#complete({ ...request, asOf, dryRun: false });
    this.changed += done?.changed ?? 0;
    if (action === 'acknowledge') this.acknowledged += done?.changed ?? 0;
    // A job that is retried by hand can match a cancellation again.
    if (done === null || action === 'cancel') return;
    const left = (await this.#complete({ ...request, asOf }))?.changed ?? 0;
    // A job is no longer overtaken once the newer jobs of its key have failed too.
    if (done.changed > counted.changed + counted.skipped || left > done.skipped)
      this.#context.violations.push(
        `a bulk ${action} of ${counted.changed} jobs changed ${done.changed}, skipped ${done.skipped} and left ${left}`,
      );
  }

  /** The checker accepts a change of each job that a filter may select, so the filter is narrow. */
  #drawNarrow(): { function: string; key: string } {
    const key = drawKey(this.#random, this.#context.world.now);
    return { function: key === '' ? PURGED_FUNCTION : this.#random.pick(LIMITED_FUNCTIONS), key };
  }

  /** Selects one group of failures, or all failures. */
  #drawFailures(): { function: string; errorSignature: string } {
    const groups = this.#context.cluster.leader?.node?.booted?.core.failureGroups(() => true) ?? [];
    if (groups.length === 0 || this.#random.chance(200)) return { function: '', errorSignature: '' };
    const group = this.#random.pick(groups);
    return { function: group.function, errorSignature: group.signature };
  }

  /** Returns the last step; null if the change was given up. */
  async #complete(first: BulkRequest): Promise<BulkStep | null> {
    const context = this.#context;
    let position: BulkStep | null = null;
    for (let failures = 0; failures < TRIES && context.phase === 'active'; ) {
      const request: BulkRequest = { ...first, position };
      const reply = await context.callAnyNode(
        USER,
        this.#random,
        (node, call) => node.changeJobs(request, call),
        (answer) => this.#record(request, answer),
      );
      failures = reply?.value ? 0 : failures + 1;
      position = reply?.value ?? position;
      if (position?.isDone) return position;
    }
    return null;
  }

  /** A step does not name its jobs. `asOf` excludes all that are submitted later. An acknowledgement changes nothing that a history shows. */
  #record({ action, filter, dryRun }: BulkRequest, { node, begin, end, fate }: Reply<BulkStep>): void {
    if (dryRun || action === 'acknowledge' || action === 'move' || fate === 'not-applied') return;
    const context = this.#context;
    for (const { spec } of context.ledger.submitted.values()) {
      if (spec.function !== filter.function || (filter.key !== '' && spec.key !== filter.key)) continue;
      context.record({ type: action, by: USER, node, begin, end, fate: 'unknown', error: '', job: spec.id });
    }
  }
}
