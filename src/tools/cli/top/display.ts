import type { Key } from 'node:readline';
import { LIMITS } from '../../../server/dashboard-backend/protocol.js';
import { FUNCTION_SORTS } from '../../../server/dashboard-backend/view-types.js';
import { printable } from '../../../shared/common/printable.js';
import type { CliContext } from '../context.js';
import type { Board, Selection } from './board.js';
import type { Feed } from './feed.js';
import { boardLines, type Line, sourceText, timeOfDay } from './frame.js';
import { Screen } from './screen.js';

/** Shortest time between two selections that are sent, milliseconds. Pasted text would exceed the node's rate of messages. */
const SELECT_MS = 60;

/** The interactive board: draws what the feed delivers, and reacts to keys. */
export class Display {
  readonly #context: CliContext;
  readonly #feed: Feed;
  readonly #quit = new AbortController();
  /** Null before the first board, so that an early error appears in an untouched terminal. */
  #screen: Screen | null = null;
  #selection: Selection;
  #selectTimer: NodeJS.Timeout | undefined;
  #latest!: Board;
  /** The board that stays on the screen during a pause. */
  #frozen: Board | null = null;
  #isLost = false;
  #isTyping = false;
  /** Number of functions on the screen. */
  #shown = 0;

  constructor(context: CliContext, feed: Feed, selection: Selection) {
    this.#context = context;
    this.#feed = feed;
    this.#selection = selection;
  }

  /** Runs until the user quits or the process is stopped. Rejects like `Feed.run`. */
  async run(): Promise<void> {
    const board = (latest: Board): void => {
      this.#latest = latest;
      this.#isLost = false;
      this.#screen ??= new Screen(this.#context, {
        key: (text, key) => this.#onKey(text, key),
        resize: () => this.#draw(),
      });
      if (this.#selection.from > 0 && this.#selection.from >= latest.functions.total) this.#select({});
      this.#draw();
    };
    const lost = (): void => {
      this.#isLost = true;
      this.#draw();
    };
    try {
      await this.#feed.run({ board, lost }, AbortSignal.any([this.#quit.signal, this.#context.signal]));
    } finally {
      clearTimeout(this.#selectTimer);
      this.#screen?.close();
    }
  }

  #onKey(text: string | undefined, { name, ctrl }: Key): void {
    if (ctrl && name === 'c') this.#quit.abort();
    else if (name === 'escape') {
      this.#isTyping = false;
      this.#select({ find: '' });
    } else if (this.#isTyping) this.#type(text, name);
    else if (text === 'q') this.#quit.abort();
    else if (text === '/') this.#isTyping = true;
    else if (text === 'p' || text === ' ') this.#frozen = this.#frozen === null ? this.#latest : null;
    else if (text === 's' || name === 'right') this.#moveSort(1);
    else if (name === 'left') this.#moveSort(-1);
    else if (name === 'up' || name === 'down') this.#scroll(name === 'up' ? -1 : 1);
    else if (name === 'pageup' || name === 'pagedown')
      this.#scroll(name === 'pageup' ? -this.#shown : this.#shown);
    this.#draw();
  }

  #type(text: string | undefined, name: string | undefined): void {
    const { find } = this.#selection;
    if (name === 'return' || name === 'enter') this.#isTyping = false;
    else if (name === 'backspace') this.#select({ find: [...find].slice(0, -1).join('') });
    else if (text !== undefined && printable(text) === text)
      this.#select({ find: (find + text).slice(0, LIMITS.textLength) });
  }

  #moveSort(step: number): void {
    const at = FUNCTION_SORTS.indexOf(this.#selection.sort) + step;
    this.#select({ sort: FUNCTION_SORTS.at(at % FUNCTION_SORTS.length)! });
  }

  #scroll(rows: number): void {
    const last = Math.min(LIMITS.from, this.#latest.functions.total - this.#shown);
    this.#select({ from: Math.max(0, Math.min(last, this.#selection.from + rows)) });
  }

  /** Changes the selection. This ends a pause, because the node sorts and filters the current data. */
  #select(changes: Partial<Selection>): void {
    this.#selection = { ...this.#selection, from: 0, ...changes };
    this.#frozen = null;
    this.#selectTimer ??= setTimeout(() => {
      this.#selectTimer = undefined;
      this.#feed.select(this.#selection);
    }, SELECT_MS);
  }

  #draw(): void {
    if (this.#screen === null) return;
    const { width, height } = this.#screen.size;
    const board = this.#frozen ?? this.#latest;
    // Old data must not look current, so the loss comes before the sentence about the health.
    const loss = `✖ Connection to ${printable(board.node)} lost. Data from ${timeOfDay(board.status.now)}. Reconnecting…`;
    const top: Line[] = this.#isLost ? [{ text: loss, tone: 'error' }] : [];
    const room = Math.max(1, height - top.length - 2);
    const { lines, shown } = boardLines(board, this.#selection, width, room);
    this.#shown = shown;
    const state = this.#frozen !== null ? 'PAUSED' : this.#isLost ? 'Offline' : 'Live';
    const keys = this.#isTyping
      ? `Filter: ${printable(this.#selection.find)}_   (Enter keeps it, Esc clears it)`
      : `q quit   s sort   / filter   p ${this.#frozen === null ? 'pause' : 'resume'} display   ↑↓ scroll`;
    this.#screen.draw([
      ...top,
      ...Array.from({ length: room }, (_, at) => lines[at] ?? { text: '' }),
      {
        text: `${state} · ${sourceText(board, this.#selection, shown)}`,
        tone: state === 'Live' ? 'label' : 'warning',
      },
      { text: keys, tone: 'bar' },
    ]);
  }
}
