import { type NodeUp, UnknownCommandError } from '../encoding/codec.js';
import { bool, converted, count, f64, list, u32 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { startWaiterGrace } from '../jobs/waiters.js';
import { SINCE, SUPPORTED_LEVEL } from '../levels.js';
import type { NodeState } from '../nodes.js';
import { isValidSetting, SETTING_KEYS, settingKeys } from '../settings/settings.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweeps/sweep.js';
import type { Settings } from '../types.js';
import { declare } from './declare.js';
import { answer, refuse } from './result.js';

/**
 * Starts an incarnation of a node. If the nonce is that of the current incarnation, the proposal was repeated: the answer is the
 * same incarnation.
 */
export function nodeUp(state: State, node: NodeUp): void {
  const { name, nonce, grpc, http, version } = node;
  const before = state.nodes.byName(name);
  if (before !== null && before.nonce === nonce) {
    state.effects.nodeUp(name, nonce, before.incarnation);
    return;
  }
  if (before !== null) retire(state, before);
  const incarnation = ++state.lastIncarnation;
  state.nodes.put({
    name,
    nonce,
    incarnation,
    grpc,
    http,
    version,
    up: true,
    stalled: false,
    hasWaiters: false,
    lastBatch: 0,
  });
  state.effects.nodeUp(name, nonce, incarnation);
}

/**
 * Retires an incarnation. The leader logs this command for a node that is unreachable or too far behind. A node that stops
 * proposes the command for itself.
 */
export const nodeDown = declare({
  number: 21,
  level: 1,
  fields: record({ incarnation: count }),
  answers: 0,
  apply(state, { incarnation }) {
    const node = state.nodes.live(incarnation);
    if (node !== null) retire(state, node);
  },
});

/**
 * Ends an incarnation: its batches are no longer applied, and a sweep detaches its sessions. Clients that waited for jobs at this
 * node still count as waiting until their grace period ends.
 */
function retire(state: State, node: NodeState): void {
  if (!node.up) return;
  state.nodes.retire(node);
  addSweep(state, SWEEP.detach, node.incarnation, 0);
  startWaiterGrace(state, node);
  state.effects.nodeRetired(node.incarnation);
}

/** Marks a node as stalled (it applies the log too slowly) or as recovered. Sessions at a stalled node get no jobs. */
export const nodeStalled = declare({
  number: 22,
  level: 1,
  fields: record({ incarnation: count, stalled: bool }),
  answers: 0,
  apply(state, { incarnation, stalled }) {
    const node = state.nodes.live(incarnation);
    if (node === null || node.stalled === stalled) return;
    state.pages.touch(state.nodes);
    node.stalled = stalled;
    addSweep(state, SWEEP.stall, node.incarnation, 0);
  },
});

/** A setting is identified by its position in `SETTING_KEYS`. */
const SETTING_CHANGES = converted(
  list(record({ position: u32, value: f64 })),
  (changes: Partial<Settings>) =>
    SETTING_KEYS.flatMap((key, position) => {
      const value = changes[key];
      return value === undefined ? [] : [{ position, value }];
    }),
  (changes) => changes,
);

/**
 * Changes the settings in the command. If one of them is invalid or does not exist at the cluster's feature level, the command is
 * refused and changes nothing.
 */
export const changeSettings = declare({
  number: 20,
  level: 1,
  fields: SETTING_CHANGES,
  answers: 1,
  apply(state, changes) {
    const next: Record<keyof Settings, number> = { ...state.settings };
    const keys = settingKeys(state.level);
    let isValid = true;
    for (const { position, value } of changes) {
      const key = keys[position];
      if (key === undefined || !isValidSetting(key, value)) isValid = false;
      else next[key] = value;
    }
    if (state.level >= SINCE.backoffSettingsChecked && next.initialBackoffMs > next.maxBackoffMs)
      isValid = false;
    if (!isValid || next.dedupeWindowMinMs > next.dedupeWindowMs) {
      refuse(state, 'INVALID_FIELD');
      return;
    }
    state.settings = next;
    answer(state, {});
  },
});

/**
 * Raises the feature level. A repeated command changes nothing. Throws UnknownCommandError for a level that this version does not
 * support: the node stops and must be updated.
 */
export const raiseLevel = declare({
  number: 31,
  level: 1,
  fields: record({ level: u32 }),
  answers: 0,
  apply(state, { level }) {
    if (level > SUPPORTED_LEVEL) throw new UnknownCommandError('feature level', level);
    // The lower levels do not store this time.
    if (state.level < SINCE.returnedStartsFree) state.limitsChangedUs = state.elapsedUs;
    state.level = Math.max(state.level, level);
  },
});
