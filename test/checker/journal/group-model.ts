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
  /** The outside jobs that members have joined. Null: the group may or may not count the job. */
  readonly guests: ({ readonly ending: Ending } | null)[] = [];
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

  /** The ending of each guest, including those of nested groups; null if any is possible. */
  get #guestEndings(): (Ending | null)[] {
    return this.subtree.flatMap((group) =>
      group.guests.map((job) => (job === null || group.isDeleted || group.mayBeStopped ? null : job.ending)),
    );
  }

  guestsThatMayBe(ending: Ending): number {
    return this.#guestEndings.filter((one) => (one ?? ending) === ending).length;
  }

  /** The possible answers to the question whether a member or guest has this ending. */
  #has(ending: Ending): boolean[] {
    const guests = this.#guestEndings;
    if (this.counts[ending] > 0 || guests.includes(ending)) return [true];
    return guests.includes(null) ? [false, true] : [false];
  }

  /** True if a cancellation or fail-fast may have stopped the members. */
  get mayBeStopped(): boolean {
    const mayFail = (one: ModelGroup): boolean =>
      one.hasHadFailure || one.isAbandoned || one.isDoomed || one.guests.length > 0;
    return this.path.some((group) => group.isDoomed || (group.#failFast && group.subtree.some(mayFail)));
  }

  get possibleStates(): string[] {
    const cancelled = this.path.some(({ isDoomed }) => isDoomed) ? ['cancelled'] : [];
    return this.#endings().flatMap((ending) => {
      if (ending === 'live' || ending === 'failing') return [this.isOpen ? 'open' : 'closed'];
      return [ending === 'failed' || ending === 'skipped' ? 'failed' : 'succeeded', ...cancelled];
    });
  }

  possibleDecisions(on: Condition['on']): Decision[] {
    return this.#endings().map((ending) =>
      ending !== 'failing' ? decide(ending, on) : on === 'failed' && !this.#isStep ? 'met' : 'open',
    );
  }

  #endings(): (Ending | 'failing')[] {
    const { notNeeded, succeeded } = this.counts;
    const best = this.#isStep && notNeeded > 0 && succeeded === 0 ? 'notNeeded' : 'succeeded';
    const lives = this.subtree.some(({ isOpen }) => isOpen) ? [true] : this.#has('live');
    return lives.flatMap((isLive) =>
      this.#failures().flatMap((hasFailure): (Ending | 'failing')[] => {
        if (hasFailure) return [isLive ? 'failing' : 'failed'];
        return isLive ? ['live'] : this.#has('skipped').map((has) => (has ? 'skipped' : best));
      }),
    );
  }

  /** The possible answers to the question whether the group has a failure. */
  #failures(): boolean[] {
    if (this.subtree.some(({ isAbandoned }) => isAbandoned)) return [true];
    const isDoomed = [...this.path, ...this.subtree].some((group) => group.isDoomed);
    return isDoomed ? [...this.#has('failed'), true] : this.#has('failed');
  }
}

export function decide(ending: Ending, on: Condition['on']): Decision {
  if (ending === 'live') return 'open';
  if (on === 'ended' || on === ending) return 'met';
  return on === 'failed' || ending === 'notNeeded' ? 'notNeeded' : 'skipped';
}
