/**
 * The feed of ends. A position counts the selected ends up to it, and the totals of the functions count all of them. The difference
 * must be stored after the position, or the reader has missed some.
 */

import { readCost } from '../inspect/job-filter.js';
import { jobView } from '../inspect/views.js';
import { SUCCEEDED } from '../jobs/fields.js';
import { recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { JOB_STATES } from '../types.js';
import { endsOf } from './dropped-ends.js';
import { END_STATES, kindOf } from './end-index.js';
import type { FeedPage, FeedQuery } from './types.js';

export function readFeed(state: State, query: FeedQuery): FeedPage {
  const { after, pageSize } = query;
  const { selected, total } = select(state, query);
  const { orders, seqs, kinds, length } = state.ends;
  const order = after === 'start' ? 0 : after === 'now' ? state.lastOrder : after.order;
  const found: number[] = [];
  let stored = 0;
  for (let at = state.ends.find(order + 1); at < length; at++)
    if (kinds[at]! < selected.length && selected[kinds[at]!] === 1 && stored++ < pageSize) found.push(at);
  const start = { order, ends: total - stored };
  const missed = typeof after === 'string' ? 0 : start.ends - after.ends;
  const ends: FeedPage['ends'][number][] = [];
  let cost = 0;
  for (const at of found) {
    const position = { order: orders[at]!, ends: start.ends + ends.length + 1 };
    cost += readCost(state, recordOf(state, seqs[at]!));
    ends.push({ job: jobView(state, seqs[at]!)!, position });
    if (cost >= query.budget) break;
  }
  const present = ends.length === stored ? { order: state.lastOrder, ends: total } : null;
  return { missed: missed < 0 ? null : missed, start, ends, present };
}

/** Returns a 1 for each selected kind of the `EndIndex`, and the number of the selected ends of all times. */
function select(
  state: State,
  { namespace, function: name, states }: FeedQuery,
): { readonly selected: Uint8Array; readonly total: number } {
  const wanted = JOB_STATES.slice(SUCCEEDED).map((one) => states.length === 0 || states.includes(one));
  const count = (ends: readonly number[]): number =>
    ends.reduce((sum, n, at) => sum + (wanted[at] ? n : 0), 0);
  const all = state.functions.inNamespace(namespace);
  const functions = name === '' ? [...all.values()] : [all.get(name) ?? []].flat();
  const selected = new Uint8Array(
    (functions.reduce((last, { id }) => Math.max(last, id), 0) + 1) * END_STATES,
  );
  const pattern = wanted.map(Number);
  let total = 0;
  for (const fn of functions) {
    selected.set(pattern, kindOf(fn.id, SUCCEEDED));
    total += count(endsOf(fn));
  }
  for (const dropped of state.droppedEnds.get(namespace)?.functions ?? [])
    if (name === '' || dropped.name === name) total += count(dropped.ends);
  return { selected, total };
}
