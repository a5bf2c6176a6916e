import { StringDecoder } from 'node:string_decoder';

/** Length at which an unfinished line is logged. */
const LINE_CHARS_MAX = 65_536;

/** Passes the output of a command to the log of its job in whole lines, for `gearmesh agent` and `gearmesh work`. */
export class JobLines {
  readonly #decoder = new StringDecoder();
  readonly #log: (lines: string) => void;
  /** Text after the last line feed. */
  #rest = '';

  /** `log` adds the last line feed itself. */
  constructor(log: (lines: string) => void) {
    this.#log = log;
  }

  write(chunk: Buffer): void {
    const text = this.#decoder.write(chunk);
    const end = text.lastIndexOf('\n');
    if (end >= 0) this.#log(this.#rest + text.slice(0, end));
    this.#rest = end >= 0 ? text.slice(end + 1) : this.#rest + text;
    if (this.#rest.length >= LINE_CHARS_MAX) this.flush();
  }

  /** Logs a last line that has no line feed. */
  flush(): void {
    if (this.#rest !== '') this.#log(this.#rest);
    this.#rest = '';
  }
}
