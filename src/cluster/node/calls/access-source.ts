import type { Clock } from '../../../shared/base/time/clock.js';
import type { AccessView } from '../../state/access/access-state.js';
import { hourOf } from '../../state/access/tokens.js';
import { access } from '../../state/commands/access.js';
import { raiseLevel } from '../../state/commands/cluster.js';
import type { Core } from '../../state/interface.js';
import { missingJob } from '../../state/jobs/evictions.js';
import { SERVED_LEVEL } from '../../state/levels.js';
import type { AccessSource, Scope } from '../contract/access.js';
import { proposeCommand } from '../proposals/propose.js';
import { hasState, type Running } from './running.js';

export interface ReplicaAccessParts {
  readonly clock: Clock;
  /** Null while no engine runs. */
  readonly running: () => Running | null;
  /** Throws if the node does not serve. */
  readonly requireServing: () => Running;
}

/** Gives the access checks a view of the local replica. The view outlives snapshots and restarts of the engine. */
export class ReplicaAccess implements AccessSource {
  readonly #parts: ReplicaAccessParts;
  #revision = 0;
  /**
   * The tables, and the number of their changes, for which `#revision` stands. The tables refer to the whole state, which must be
   * freed when a snapshot replaces it, so they are held weakly.
   */
  #tables: WeakSet<AccessView> | null = null;
  #changes = 0;
  /** Revision at the last call of `check`. */
  #checked = 0;
  #listener: (() => void) | null = null;
  /** Key ids of the tokens whose use in `#hour` this node has proposed. */
  readonly #used = new Set<string>();
  #hour = 0;

  constructor(parts: ReplicaAccessParts) {
    this.#parts = parts;
  }

  get #core(): Core | null {
    const running = this.#parts.running();
    return running !== null && hasState(running) ? running.booted.core : null;
  }

  get tables(): AccessView | null {
    return this.#core?.access ?? null;
  }

  get revision(): number {
    const { tables } = this;
    const changes = tables?.changes ?? 0;
    const isSame = tables === null ? this.#tables === null : this.#tables?.has(tables) === true;
    if (!isSame || changes !== this.#changes) {
      this.#tables = tables === null ? null : new WeakSet([tables]);
      this.#changes = changes;
      this.#revision++;
    }
    return this.#revision;
  }

  get lastLeaseToken(): number {
    return this.#core?.lastToken ?? 0;
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  /** Call it after entries were applied, and after the state was replaced or dropped. */
  check(): void {
    if (this.revision === this.#checked) return;
    this.#checked = this.#revision;
    if (this.#listener !== null) this.#parts.clock.defer(this.#listener);
    // A node stores its commit index only together with entries. The leader therefore adds a command without effect. A node
    // that has stored this command replays the change after a restart, even if it reaches no leader.
    const engine = this.#parts.running()?.engine;
    if (this.#changes > 0 && engine?.acceptsBatches === true) {
      void proposeCommand(engine.proposals, raiseLevel({ level: SERVED_LEVEL }), {
        repeatable: false,
        hasCaller: false,
      });
    }
  }

  async catchUp(signal?: AbortSignal): Promise<void> {
    await this.#parts.requireServing().engine.reads.linearizable(signal);
  }

  missingJob(id: string): string {
    return missingJob(id, this.#core);
  }

  scopeOfJob(namespace: string, id: string): Scope | null {
    const core = this.#core;
    return core?.scopeOfJob(core.seqOf(namespace, id)) ?? null;
  }

  scopeOfLease(token: number): Scope | null {
    const core = this.#core;
    return core?.scopeOfJob(core.seqOfToken(token)) ?? null;
  }

  scopesOfSession(id: number): readonly Scope[] | null {
    const core = this.#core;
    const session = core?.session(id) ?? null;
    if (core === null || session === null) return null;
    const names = new Set(session.functions.map(({ name }) => name));
    for (const token of core.heldTokens(id)) {
      const scope = this.scopeOfLease(token);
      if (scope !== null) names.add(scope.fn);
    }
    return Array.from(names, (fn) => ({ namespace: session.namespace, fn }));
  }

  namespaceOfSession(id: number): string {
    return this.#core?.session(id)?.namespace ?? '';
  }

  tokenUsed(name: string): void {
    const token = this.tables?.tokens.get(name) ?? null;
    const wall = hourOf(this.#parts.clock.wallMs());
    if (token === null || token.lastUsedWall >= wall) return;
    if (wall !== this.#hour) this.#used.clear();
    this.#hour = wall;
    const { id } = token.keys[0]!;
    if (this.#used.has(id)) return;
    this.#used.add(id);
    this.#parts.running()?.engine.proposals.propose({
      ...access({ kind: 'token.used', name, wall }),
      repeatable: true,
      hasCaller: false,
      isAlwaysAccepted: true,
      done: () => {},
      failed: () => this.#used.delete(id),
    });
  }
}
