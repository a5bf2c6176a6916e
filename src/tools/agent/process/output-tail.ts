import { errorMessage, textEnd } from './error-output.js';

const KEPT_BYTES = 16 << 10;
const LINES_MAX = 100;

/** End of the standard output of a command. A failed attempt has no result, but many programs print their errors there. */
export class OutputTail {
  #bytes: Buffer = Buffer.alloc(0);

  write(chunk: Uint8Array): void {
    this.#bytes = Buffer.concat([this.#bytes, chunk.subarray(-KEPT_BYTES)]).subarray(-KEPT_BYTES);
  }

  /** Message of a failure without any error output. */
  get message(): string {
    return this.#isBinary ? '' : errorMessage(this.#bytes);
  }

  /** Lines for the log of a failed attempt; '' if there are none. */
  get lines(): string {
    const text = this.#isBinary ? '' : textEnd(this.#bytes, KEPT_BYTES);
    return text && ['standard output:', ...text.split('\n').slice(-LINES_MAX)].join('\n');
  }

  get #isBinary(): boolean {
    return this.#bytes.includes(0);
  }
}
