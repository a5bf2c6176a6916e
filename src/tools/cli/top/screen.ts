import { emitKeypressEvents, type Key } from 'node:readline';
import type { ReadStream, WriteStream } from 'node:tty';
import type { CliContext } from '../context.js';
import { hasColours } from '../output/terminal.js';
import { toWidth } from './cells.js';
import type { Line } from './frame.js';

/** Private modes of xterm: 1049 alternate screen, 25 visible cursor, 7 wrapping of lines. */
const ENTER = '\u001b[?1049h\u001b[?25l\u001b[?7l';
const LEAVE = '\u001b[?7h\u001b[?25h\u001b[?1049l';
/** Select Graphic Rendition of ECMA-48. Values from 30 on are colours. */
const TONES: Readonly<Record<NonNullable<Line['tone']>, number>> = {
  strong: 1,
  label: 2,
  bar: 7,
  error: 31,
  healthy: 32,
  warning: 33,
};

export interface ScreenEvents {
  /** `text`: the typed character; undefined for keys such as the arrows. */
  key(text: string | undefined, key: Key): void;
  /** The content must be drawn again, possibly in another size. */
  resize(): void;
}

/** Takes over the terminal until `close`. The terminal is also restored if the process exits or is suspended. */
export class Screen {
  readonly #input: ReadStream;
  readonly #output: WriteStream;
  readonly #hasColours: boolean;
  readonly #events: ScreenEvents;
  /** Lines on the screen. Only changed lines are written, which keeps a selection of text intact. */
  #drawn: readonly string[] = [];

  /** Standard input and standard output must be terminals. */
  constructor(context: CliContext, events: ScreenEvents) {
    this.#input = context.stdin as ReadStream;
    this.#output = context.stdout as WriteStream;
    this.#hasColours = hasColours(context);
    this.#events = events;
    emitKeypressEvents(this.#input);
    this.#enter();
    this.#input.on('keypress', this.#onKey);
    this.#output.on('resize', this.#onResize);
    process.on('exit', this.#leave);
  }

  /** A terminal of unknown size reports 0. */
  get size(): { readonly width: number; readonly height: number } {
    return { width: this.#output.columns || 80, height: this.#output.rows || 24 };
  }

  draw(lines: readonly Line[]): void {
    const { width, height } = this.size;
    const next = lines.slice(0, height).map(({ text, tone }) => {
      const style = tone === undefined || (TONES[tone] >= 30 && !this.#hasColours) ? 0 : TONES[tone];
      return `\u001b[2K\u001b[${style}m${toWidth(text.trimEnd(), width)}\u001b[0m`;
    });
    this.#output.write(
      next.map((line, at) => (line === this.#drawn[at] ? '' : `\u001b[${at + 1}H${line}`)).join(''),
    );
    this.#drawn = next;
  }

  close(): void {
    process.off('exit', this.#leave);
    this.#output.off('resize', this.#onResize);
    this.#input.off('keypress', this.#onKey).pause();
    this.#leave();
  }

  #enter(): void {
    this.#input.setRawMode(true);
    this.#output.write(ENTER);
  }

  readonly #leave = (): void => {
    this.#output.write(LEAVE);
    this.#input.setRawMode(false);
  };

  readonly #onResize = (): void => {
    this.#drawn = [];
    this.#events.resize();
  };

  readonly #onKey = (text: string | undefined, key: Key): void => {
    if (key.ctrl && key.name === 'z' && process.platform !== 'win32') {
      this.#leave();
      // In raw mode, the terminal does not signal the process group itself. The call returns when the group continues.
      process.kill(0, 'SIGTSTP');
      this.#enter();
      this.#onResize();
    } else if (key.ctrl && key.name === 'l') this.#onResize();
    else this.#events.key(text, key);
  };
}
