import type { Core } from '../../state/interface.js';
import type { SessionView } from '../../state/types.js';
import type { StuckReader, StuckWorkers } from '../contract/interface.js';
import type { StatusBoard, StuckStatus } from './status.js';

/** Bounds the size of a status. Further sessions count only in its sum. */
const SESSIONS_LISTED_MAX = 1_000;
const WORKERS_NAMED_MAX = 5;

/**
 * Slots whose handlers still run after the end of their leases. Workers report them to their nodes, which pass them on in their
 * statuses. They are not in the replicated state.
 */
export class StuckSlots implements StuckReader {
  readonly #core: Pick<Core, 'session'>;
  readonly #board: Pick<StatusBoard, 'all' | 'current'>;
  /** Number of stuck slots by the id of a session at this node. No value is 0. */
  readonly #own = new Map<number, number>();
  /** Null after a change. */
  #status: StuckStatus | null = null;

  constructor(core: Pick<Core, 'session'>, board: Pick<StatusBoard, 'all' | 'current'>) {
    this.#core = core;
    this.#board = board;
  }

  /** Records the report of a worker that is connected to this node. 0 also stands for the end of its connection. */
  set(session: number, slots: number): void {
    if (slots > 0) this.#own.set(session, slots);
    else if (!this.#own.delete(session)) return;
    this.#status = null;
  }

  get status(): StuckStatus {
    if (this.#status !== null) return this.#status;
    const own = [...this.#own];
    this.#status = {
      stuckSlots: own.reduce((sum, [, slots]) => sum + slots, 0),
      stuckSessions: own.slice(0, SESSIONS_LISTED_MAX),
    };
    return this.#status;
  }

  bySession(): ReadonlyMap<number, number> {
    const others = [...this.#board.all()].flatMap(
      ([name]) => this.#board.current(name)?.status.stuckSessions ?? [],
    );
    return new Map([...others, ...this.#own]);
  }

  ofFunction(namespace: string, fn: string): StuckWorkers {
    return this.among((one) => one.namespace === namespace && one.functions.some(({ name }) => name === fn));
  }

  among(accepts: (session: SessionView) => boolean): StuckWorkers {
    const found = [...this.bySession()]
      .flatMap(([id, slots]) => {
        const session = this.#core.session(id);
        return session && accepts(session) ? [{ name: session.name || `session ${id}`, slots }] : [];
      })
      .sort((a, b) => b.slots - a.slots);
    return {
      slots: found.reduce((sum, { slots }) => sum + slots, 0),
      workers: [...new Set(found.map(({ name }) => name))].slice(0, WORKERS_NAMED_MAX),
    };
  }
}
