import type { Core } from '../../../src/cluster/state/interface.js';
import type { Effects } from '../../../src/cluster/state/types.js';
import type { JournalEntry } from '../../checker/journal/journal.js';
import type { SimCluster } from '../cluster.js';

/** Converts the effects of log entries into the events of one subject. */
export interface Scribe<Event> {
  readonly entries: JournalEntry<Event>[];
  /** Called before an entry is applied. The returned callbacks append to `events`. They get the answers of all batches. */
  listen(core: Core, events: Event[]): Partial<Effects>;
  /** Called after the entry was applied. */
  finish?(core: Core, events: Event[]): void;
}

/** Effects that a node gets only for its own batches. */
const ANSWERS: ReadonlySet<string | symbol> = new Set(['submitted', 'outcome', 'command', 'audited']);

/**
 * Passes the effects of each log entry to the scribes, at the first node that applies the entry. Call it before the nodes start.
 * Returns a function that must be called after each event, to find the state machines of new processes.
 */
export function keepJournal(
  cluster: SimCluster,
  scribes: readonly Scribe<unknown>[],
  onGap: (text: string) => void,
): () => void {
  const cores: (Core | undefined)[] = [];
  let lastIndex = 0;

  const watch = (core: Core): void => {
    if (lastIndex > 0 && core.appliedIndex > lastIndex)
      onGap(`the entries from ${lastIndex + 1} to ${core.appliedIndex} are missing`);
    const apply = core.apply.bind(core);
    core.apply = (index, entry, effects) => {
      if (index <= lastIndex) return apply(index, entry, effects);
      lastIndex = index;
      const events = scribes.map((): unknown[] => []);
      const listeners = scribes.map((scribe, i) => scribe.listen(core, events[i]!));
      apply(index, entry, withListeners(effects, listeners));
      const { elapsedUs, wall } = core;
      const hasWorkLeft = core.nextDue().hasWork;
      for (const [i, scribe] of scribes.entries()) {
        scribe.finish?.(core, events[i]!);
        scribe.entries.push({
          index,
          at: cluster.world.now,
          elapsedUs,
          wall,
          hasWorkLeft,
          events: events[i]!,
        });
      }
    };
  };

  return () => {
    const nodes = cluster.machines;
    for (let i = 0; i < nodes.length; i++) {
      const core = nodes[i]!.node?.booted?.core;
      if (core === undefined) continue;
      if (core !== cores[i]) watch(core);
      cores[i] = core;
      // Entries of Raft itself advance the index without a call of `apply`.
      lastIndex = Math.max(lastIndex, core.appliedIndex);
    }
  };
}

/** Returns effects that go to the listeners and then to the node. The node gets the same calls as without listeners. */
export function withListeners(own: Effects, listeners: readonly Partial<Effects>[]): Effects {
  let wantsAnswers = false;
  const send = (to: object, name: string | symbol, args: unknown[]): unknown =>
    (Reflect.get(to, name) as ((...args: unknown[]) => unknown) | undefined)?.apply(to, args);
  return new Proxy(own, {
    get:
      (_, name) =>
      (...args: unknown[]) => {
        for (const listener of listeners) send(listener, name, args);
        if (ANSWERS.has(name) && !wantsAnswers) return undefined;
        const result = send(own, name, args);
        if (name !== 'batchStart') return result;
        wantsAnswers = result === true;
        return true;
      },
  });
}
