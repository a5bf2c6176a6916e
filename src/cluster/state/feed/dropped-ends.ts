/** The totals of a function vanish when it is dropped, but a reader of the feed needs them to tell whether it has missed an end. */
import { type FunctionState, TOTAL } from '../functions.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';

/** The totals of the end states, in the order of these states. */
const END_TOTALS = [TOTAL.succeeded, TOTAL.failed, TOTAL.cancelled, TOTAL.expired];
/** The sums of a namespace keep the names of this many functions. Earlier ones are added up under the name ''. */
const NAMES_MAX = 100;
const NAMESPACES_MAX = 1_000;

export function endsOf(fn: FunctionState): number[] {
  return END_TOTALS.map((total) => fn.totals[total]!);
}

function sum(a: readonly number[], b: readonly number[] = []): number[] {
  return a.map((ends, at) => ends + (b[at] ?? 0));
}

/** Drops a function, and keeps the numbers of its ends. */
export function dropFunction(state: State, fn: FunctionState): void {
  const { droppedEnds } = state;
  const { namespace, name } = fn;
  state.functions.drop(fn);
  const known = droppedEnds.get(namespace);
  if (state.level < SINCE.endFeed || endsOf(fn).every((ends) => ends === 0)) return;
  if (known === null && droppedEnds.size >= NAMESPACES_MAX) return;
  const [rest = { name: '', ends: [0, 0, 0, 0] }, ...named] = known?.functions ?? [];
  const own = { name, ends: sum(endsOf(fn), named.find((one) => one.name === name)?.ends) };
  const kept = [...named.filter((one) => one.name !== name), own];
  const oldest = kept.length > NAMES_MAX ? kept.shift() : undefined;
  droppedEnds.put({ namespace, functions: [{ name: '', ends: sum(rest.ends, oldest?.ends) }, ...kept] });
}
