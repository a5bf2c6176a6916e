import type { Call } from '../history.js';

/*
 * The journal of a simulated run: the effects of all committed log entries, in order. Unlike the history of clients and workers,
 * it has no unknown outcomes, and it includes leases that never reached a worker. Its rules can therefore be exact.
 */

/** Limits of a function or key. 0: no limit. */
export interface Limit {
  readonly runningMax: number;
  readonly startsMax: number;
  readonly perMs: number;
}

export interface QueueSettings {
  readonly type: 'queue';
  readonly function: string;
  readonly all: Limit;
  readonly perKey: Limit;
  readonly ordered: boolean;
  readonly stopAfterFailure: boolean;
}

export interface KeySettings {
  readonly type: 'key';
  readonly function: string;
  readonly key: string;
  /** Null: `perKey` of the function applies. */
  readonly limit: Limit | null;
  readonly weight: number;
}

export interface KeyPause {
  readonly type: 'pause';
  readonly function: string;
  readonly key: string;
  /** End of the pause in elapsed milliseconds. */
  readonly until: number;
  /** An operator replaces the current pause. A worker can only extend it. `unknown`: a worker may have extended it. */
  readonly by: 'operator' | 'worker' | 'unknown';
}

export interface JobStep {
  /**
   * `queued`: the job joined its queue. `leased`: it was assigned or reserved. `started`: an attempt began. `released`: its lease
   * ended, for any reason. `failed`: it ended as failed. `ended`: it ended in another state, or its record was deleted.
   * `withdrawn`: an update took it out of its queue. `returned`: its start was undone, and it has its previous place.
   */
  readonly type: 'queued' | 'withdrawn' | 'leased' | 'started' | 'released' | 'returned' | 'failed' | 'ended';
  readonly job: string;
  readonly function: string;
  /** '': no key. */
  readonly key: string;
  /** 0 high, 1 normal, 2 low. */
  readonly priority: number;
}

export type FlowEvent = QueueSettings | KeySettings | KeyPause | JobStep;

export interface JournalEntry<Event> {
  readonly index: number;
  /** Time at which the first node applied the entry, by the clock of the observers. */
  readonly at: number;
  /** The two times of the state machine: elapsed microseconds, and wall milliseconds. */
  readonly elapsedUs: number;
  readonly wall: number;
  /** True if the entry left due timers or sweeps to later entries. */
  readonly hasWorkLeft: boolean;
  readonly events: readonly Event[];
}

/** A call that replaces the settings of a function or key. */
export interface SettingsRequest extends Pick<Call, 'begin' | 'end' | 'fate'> {
  readonly settings: QueueSettings | KeySettings;
}

type RelationRule = 'last-edit' | 'beside' | 'window' | 'condition' | 'once' | 'group' | 'progress';

export interface JournalViolation {
  readonly rule:
    | 'limit'
    | 'rate'
    | 'key-order'
    | 'turns'
    | 'shared'
    | 'quota'
    | 'schedule'
    | 'set'
    | RelationRule;
  readonly text: string;
}
