/**
 * A linearizability checker: Wing and Gong's search in the form of Lowe's "just-in-time" algorithm. It processes the begin and
 * end times of all calls on one object in order, and keeps the set of possible configurations. A configuration is a state of the
 * object and the set of pending calls that have taken effect. When a call returns, each configuration is extended until the call
 * has taken effect in it. If no configuration is left, no order of the calls explains their results.
 */

/** A call on the object. Its effect lies between the two times. */
export interface Operation {
  readonly begin: number;
  /** Infinity: no reply. The call may take effect at any later time, or never. */
  readonly end: number;
  /** Unanswered calls with the same `twin` are interchangeable, so the search tries only one of them at each step. */
  readonly twin?: string;
}

/** Behaviour of the object. */
export interface Model<S, O> {
  readonly initial: readonly S[];
  /** Returns a text that is equal for equal states. */
  key(state: S): string;
  /** Returns the possible states after the call with its observed result. Empty if the result is impossible in this state. */
  step(state: S, operation: O): readonly S[];
}

export type Verdict<O> =
  | { readonly kind: 'linearizable' }
  /** `at`: the first call whose result has no explanation. */
  | { readonly kind: 'not-linearizable'; readonly at: O; readonly states: readonly string[] }
  /** The search reached its limit of steps. */
  | { readonly kind: 'undecided' };

interface Configuration<S> {
  readonly state: S;
  /** Bits of the calls that have taken effect. */
  readonly effective: bigint;
}

/** Checks one object. `maxSteps`: largest number of calls of `Model.step`. */
export function linearize<S, O extends Operation>(
  model: Model<S, O>,
  operations: readonly O[],
  maxSteps: number,
): Verdict<O> {
  const slots = new Slots<O>();
  let steps = 0;
  let configurations: readonly Configuration<S>[] = model.initial.map((state) => ({ state, effective: 0n }));

  for (const { operation, begins } of moments(operations)) {
    if (begins) {
      slots.take(operation);
      continue;
    }
    const bit = slots.bitOf(operation);
    const pending = slots.pending();
    const optional = pending.reduce((bits, one) => (answered(one.operation) ? bits : bits | one.bit), 0n);
    const next = new Frontier<S>(optional);
    const visited = new Frontier<S>(optional);
    const open = [...configurations];
    // Processed in order of the number of applied calls, so that configurations without unnecessary calls come first.
    for (let i = 0; i < open.length; i++) {
      const one = open[i]!;
      const state = model.key(one.state);
      if (!visited.admit(one, state)) continue;
      if ((one.effective & bit) !== 0n) {
        next.admit({ state: one.state, effective: one.effective & ~bit }, state);
        continue;
      }
      const tried = new Set<string>();
      for (const call of pending) {
        if ((one.effective & call.bit) !== 0n) continue;
        const { twin } = call.operation;
        const forever = !answered(call.operation);
        if (forever && twin !== undefined) {
          if (tried.has(twin)) continue;
          tried.add(twin);
        }
        if (++steps > maxSteps) return { kind: 'undecided' };
        for (const after of model.step(one.state, call.operation)) {
          // A call that is optional and changes nothing can be left out.
          if (forever && model.key(after) === state) continue;
          open.push({ state: after, effective: one.effective | call.bit });
        }
      }
    }
    if (next.admitted.length === 0) {
      const states = [...new Set(configurations.map(({ state }) => model.key(state)))];
      return { kind: 'not-linearizable', at: operation, states };
    }
    configurations = next.admitted;
    slots.free(operation);
  }
  return { kind: 'linearizable' };
}

function answered(operation: Operation): boolean {
  return operation.end < Number.POSITIVE_INFINITY;
}

/**
 * A set of configurations without redundant ones. Configuration A makes B redundant if both have the same state, the same
 * answered calls have taken effect in both, and each unanswered call that has taken effect in A has also done so in B. Everything
 * that can follow B can then also follow A.
 */
class Frontier<S> {
  readonly admitted: Configuration<S>[] = [];
  readonly #optional: bigint;
  readonly #used = new Map<string, bigint[]>();

  /** `optional`: bits of the calls that need not take effect. */
  constructor(optional: bigint) {
    this.#optional = optional;
  }

  /** Adds a configuration. Returns false if it is redundant. */
  admit(one: Configuration<S>, state: string): boolean {
    const name = `${one.effective & ~this.#optional}|${state}`;
    const used = one.effective & this.#optional;
    const before = this.#used.get(name);
    if (before === undefined) this.#used.set(name, [used]);
    else if (before.some((bits) => (bits & used) === bits)) return false;
    else before.push(used);
    this.admitted.push(one);
    return true;
  }
}

interface Moment<O> {
  readonly operation: O;
  readonly at: number;
  readonly begins: boolean;
}

/**
 * Returns the start and end times of all calls in order. A start sorts before an end at the same time, because the two calls may
 * have overlapped.
 */
function moments<O extends Operation>(operations: readonly O[]): Moment<O>[] {
  const all: Moment<O>[] = [];
  for (const operation of operations) {
    all.push({ operation, at: operation.begin, begins: true });
    if (answered(operation)) all.push({ operation, at: operation.end, begins: false });
  }
  return all.sort((a, b) => {
    if (a.at !== b.at) return a.at < b.at ? -1 : 1;
    return Number(b.begins) - Number(a.begins);
  });
}

/** Pending calls, each with its own bit. Bits of calls that have returned are reused. */
class Slots<O> {
  readonly #used: (O | null)[] = [];
  readonly #at = new Map<O, number>();

  take(operation: O): void {
    const free = this.#used.indexOf(null);
    const slot = free < 0 ? this.#used.length : free;
    this.#used[slot] = operation;
    this.#at.set(operation, slot);
  }

  bitOf(operation: O): bigint {
    return 1n << BigInt(this.#at.get(operation)!);
  }

  free(operation: O): void {
    this.#used[this.#at.get(operation)!] = null;
    this.#at.delete(operation);
  }

  pending(): { readonly operation: O; readonly bit: bigint }[] {
    const list: { operation: O; bit: bigint }[] = [];
    this.#used.forEach((operation, slot) => {
      if (operation !== null) list.push({ operation, bit: 1n << BigInt(slot) });
    });
    return list;
  }
}
