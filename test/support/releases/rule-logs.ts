import type { CoreOptions } from '../../../src/cluster/state/core.js';
import { type Core, NO_EFFECTS, type Settings } from '../../../src/cluster/state/index.js';
import { MapPayloads } from '../../unit/cluster/state/fixture.js';

/** File with the `RuleLog`s of a release, as JSON. */
export const RULE_LOGS = 'rules/logs.json';

/** The log of a cluster from its first entry on. */
export interface ShortLog {
  /** Name of the unit test whose commands the log contains. */
  readonly source: string;
  /** Feature level and settings with which the cluster begins. */
  readonly level: number;
  readonly settings: Settings;
  /** In base64. */
  readonly entries: readonly string[];
}

/** A log whose result depends on an old rule of `apply`. */
export interface RuleLog extends ShortLog {
  /** State hash after each entry, as the state machine of the release computed it. */
  readonly hashes: readonly string[];
}

/** Applies a log to a new state machine, and yields the machine after each entry. Throws if an entry cannot be applied. */
export function* applied(createCore: (options: CoreOptions) => Core, log: ShortLog): Generator<Core> {
  const { level, settings, entries } = log;
  const core = createCore({ payloads: new MapPayloads(), clusterName: 'test', level, settings });
  for (const [i, entry] of entries.entries()) {
    core.apply(i + 1, Buffer.from(entry, 'base64'), NO_EFFECTS);
    yield core;
  }
}

/** Returns the position of the first entry that leads to another hash than the recorded one or cannot be applied; -1 without one. */
export function firstDifference(createCore: (options: CoreOptions) => Core, log: RuleLog): number {
  let at = 0;
  try {
    for (const core of applied(createCore, log)) {
      if (core.stateHash() !== log.hashes[at]) return at;
      at++;
    }
  } catch {
    return at;
  }
  return -1;
}
