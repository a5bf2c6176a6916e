import { StringDecoder } from 'node:string_decoder';
import { log } from '../launcher/log.js';
import { ErrorOutput } from './error-output.js';
import type { JobLines } from './job-lines.js';

const LINE_CHARS_MAX = 2_000;
const LINES_PER_SECOND_MAX = 200;

/** Log of one process. Keeps its end for error messages, and copies its lines to the log of the agent at a limited rate. */
export class CommandLog {
  /** Log of the job that the process runs, which gets all lines. */
  job: JobLines | undefined;
  readonly #decoder = new StringDecoder();
  #prefix: string;
  #tail = new ErrorOutput();
  #line = '';
  #second = 0;
  /** Number of lines in `#second`. */
  #lines = 0;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  get tail(): string {
    return this.#tail.message;
  }

  /** Begins the log of another job. */
  restart(prefix: string): void {
    this.flush();
    this.#prefix = prefix;
    this.#tail = new ErrorOutput();
  }

  write(chunk: Buffer): void {
    this.job?.write(chunk);
    this.#tail.write(chunk);
    const second = Math.floor(performance.now() / 1_000);
    if (second !== this.#second) this.#lines = 0;
    this.#second = second;
    if (this.#lines > LINES_PER_SECOND_MAX) return;
    for (const [index, part] of this.#decoder.write(chunk).split('\n').entries()) {
      if (index > 0) this.flush();
      this.#line = (this.#line + part).slice(0, LINE_CHARS_MAX);
    }
  }

  /** Logs lines that are no part of the error output, regardless of the rate. */
  note(lines: string): void {
    this.job?.flush();
    this.job?.write(Buffer.from(`${lines}\n`));
    for (const line of lines.split('\n')) log(`${this.#prefix}| ${line.slice(0, LINE_CHARS_MAX)}`);
  }

  flush(): void {
    if (this.#line === '') return;
    if (this.#lines < LINES_PER_SECOND_MAX) log(`${this.#prefix}| ${this.#line}`);
    if (this.#lines++ === LINES_PER_SECOND_MAX)
      log(`${this.#prefix}: further lines of this second are left out`);
    this.#line = '';
  }
}
