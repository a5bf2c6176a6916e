import { GearmeshError } from '../../cluster/state/errors.js';
import { Board } from './board/board.js';
import type { StartTimes } from './board/start-times.js';
import { type Link, type LiveSettings, Session, type SessionParts } from './session.js';
import { SharedViews } from './shared-views.js';
import type { LiveSource } from './source.js';

/** With more connections that have not been welcomed, the oldest is closed. They cannot take the places of viewers. */
const ARRIVING_MAX = 128;

/** The server side of the dashboard at one node. */
export class Live {
  readonly board: Board;
  readonly #parts: SessionParts;
  #isClosed = false;

  constructor(source: LiveSource, starts: StartTimes, settings: LiveSettings) {
    const welcomed = new Set<Session>();
    const board: Board = new Board(source, starts, {
      exist: () => views.size > 0,
      refresh: (hasRead) => {
        for (const session of welcomed) session.catchUp();
        views.refresh(hasRead);
      },
    });
    const views = new SharedViews({ source, board, payloads: settings.payloads });
    this.board = board;
    this.#parts = { source, settings, board, views, welcomed, arriving: new Set() };
  }

  open(link: Link): Session {
    const { arriving } = this.#parts;
    const session = new Session(this.#parts, link);
    if (this.#isClosed) session.refuse(new GearmeshError('SHUTTING_DOWN'));
    if (arriving.size > ARRIVING_MAX) {
      const [oldest] = arriving;
      oldest!.refuse(
        new GearmeshError('LIMIT_REACHED', { message: 'too many pages are connecting to this node' }),
      );
    }
    return session;
  }

  /** Sends all browsers to other nodes. */
  close(): void {
    const { arriving, welcomed } = this.#parts;
    this.#isClosed = true;
    this.board.close();
    for (const session of [...arriving, ...welcomed]) session.refuse(new GearmeshError('SHUTTING_DOWN'));
  }
}
