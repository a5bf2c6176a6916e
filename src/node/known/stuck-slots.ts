import type { Core } from '../../state/interface.js';
import type { StuckReader } from '../contract/interface.js';
import type { StatusBoard, StuckStatus } from './status.js';

/** Bounds the size of a status. Further sessions count only in its sum. */
const SESSIONS_LISTED_MAX = 1_000;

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

  ofFunction(namespace: string, fn: string): number {
    let sum = 0;
    for (const [id, slots] of this.bySession()) {
      const session = this.#core.session(id);
      if (session?.namespace === namespace && session.functions.some(({ name }) => name === fn)) sum += slots;
    }
    return sum;
  }
}
