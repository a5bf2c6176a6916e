import type { Condition, Counts, Ending, GroupCreated } from './relation-events.js';

export type Decision = 'open' | 'met' | 'skipped' | 'notNeeded';

/** A group as the documented rules describe it. */
export class ModelGroup {
  readonly seq: number;
  /** The group and its enclosing groups. */
  readonly path: readonly ModelGroup[];
  /** The group and its nested groups, including deleted ones. */
  readonly subtree: ModelGroup[] = [];
  readonly counts: Record<Ending, number> = { live: 0, succeeded: 0, failed: 0, skipped: 0, notNeeded: 0 };
  isOpen = true;
  isAbandoned = false;
  isDoomed = false;
  isDeleted = false;
  /** True once a member has failed, even if it was retried since. */
  hasHadFailure = false;
  shown: { readonly state: string; readonly counts: Counts } | null = null;
  readonly #failFast: boolean;
  readonly #isStep: boolean;

  constructor({ group, failFast, isStep = false }: GroupCreated, parent: ModelGroup | undefined) {
    this.seq = group;
    this.#failFast = failFast;
    this.#isStep = isStep;
    this.path = [this, ...(parent?.path ?? [])];
    for (const outer of this.path) outer.subtree.push(this);
  }

  count(from: Ending | null, to: Ending | null): void {
    for (const group of this.path) {
      if (group.isDeleted) return;
      if (from !== null) group.counts[from]--;
      if (to !== null) group.counts[to]++;
      if (to === 'failed') group.hasHadFailure = true;
    }
  }

  get hasEnded(): boolean {
    return this.counts.live === 0 && !this.subtree.some(({ isOpen }) => isOpen);
  }

  /** True if a cancellation or fail-fast may have stopped the members. */
  get mayBeStopped(): boolean {
    return this.path.some(
      (group) =>
        group.isDoomed || (group.#failFast && (group.hasHadFailure || group.#failures().includes(true))),
    );
  }

  get possibleStates(): string[] {
    if (!this.hasEnded) return [this.isOpen ? 'open' : 'closed'];
    const states = this.#failures().map((has) => (has || this.counts.skipped > 0 ? 'failed' : 'succeeded'));
    return this.path.some(({ isDoomed }) => isDoomed) ? [...states, 'cancelled'] : states;
  }

  possibleDecisions(on: Condition['on']): Decision[] {
    return this.#failures().map((hasFailure) => {
      if (hasFailure && on === 'failed' && !this.#isStep) return 'met';
      if (!this.hasEnded) return 'open';
      const { skipped, notNeeded, succeeded } = this.counts;
      const best = this.#isStep && notNeeded > 0 && succeeded === 0 ? 'notNeeded' : 'succeeded';
      return decide(hasFailure ? 'failed' : skipped > 0 ? 'skipped' : best, on);
    });
  }

  /** The possible answers to the question whether the group has a failure. */
  #failures(): boolean[] {
    if (this.counts.failed > 0 || this.subtree.some(({ isAbandoned }) => isAbandoned)) return [true];
    return [...this.path, ...this.subtree].some(({ isDoomed }) => isDoomed) ? [false, true] : [false];
  }
}

export function decide(ending: Ending, on: Condition['on']): Decision {
  if (ending === 'live') return 'open';
  if (on === 'ended' || on === ending) return 'met';
  return on === 'failed' || ending === 'notNeeded' ? 'notNeeded' : 'skipped';
}
