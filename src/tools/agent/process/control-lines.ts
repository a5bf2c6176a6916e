import { parseMs } from '../../../shared/base/time/durations.js';
import { requestedInput } from './input-answers.js';

/** Parses what a command writes to descriptor 3. */

export interface Failure {
  readonly code: string;
  /** '' for the end of the log. */
  readonly message: string;
  /** True if no further attempt may follow. */
  readonly isFinal?: boolean;
  /** True if the attempt does not count. Requires `delayMs`. */
  readonly isSnooze?: boolean;
  readonly delayMs?: number;
}

export type ControlEvent =
  | { readonly type: 'progress'; readonly done: number; readonly total: number; readonly text: string }
  | { readonly type: 'type' | 'log' | 'checkpoint'; readonly text: string }
  /** `invalid`: a line that cannot be applied, so the process must be ended. */
  | { readonly type: 'failure' | 'invalid'; readonly failure: Failure }
  /** `result`: a part of the bytes after `done`. The event `done` follows the last part. */
  | { readonly type: 'data' | 'result'; readonly bytes: Buffer }
  /** `jobId`: as from `requestedInput`. */
  | { readonly type: 'input'; readonly jobId: string }
  | { readonly type: 'done' | 'ready' };

/** The rest of a longer line is dropped. */
const LINE_BYTES_MAX = 8_192;
/** Longer data is sent in several chunks. */
const CHUNK_BYTES_MAX = 65_536;
const LINE_FEED = 10;

export class ControlParser {
  readonly #emit: (event: ControlEvent) => void;
  readonly #isKept: boolean;
  /** Beginning of the current line, or of the current chunk of data. */
  #parts: Buffer[] = [];
  #size = 0;
  /** Bytes that were announced and have not arrived yet. */
  #body: { readonly type: 'data' | 'result'; left: number } | null = null;

  /** `isKept`: the lines `done` and `ready` have a meaning. */
  constructor(isKept: boolean, emit: (event: ControlEvent) => void) {
    this.#isKept = isKept;
    this.#emit = emit;
  }

  push(chunk: Buffer): void {
    for (let rest = chunk; rest.length > 0; )
      rest = rest.subarray(this.#body === null ? this.#readLine(rest) : this.#readBody(rest));
  }

  /** Handles a last line without a line feed. A checkpoint in it is ignored, because it may be incomplete. */
  end(): void {
    if (this.#body === null) this.#line(false);
  }

  /** Returns the number of bytes that were used. */
  #readLine(bytes: Buffer): number {
    const end = bytes.indexOf(LINE_FEED);
    this.#collect(bytes.subarray(0, Math.min(end < 0 ? bytes.length : end, LINE_BYTES_MAX - this.#size)));
    if (end < 0) return bytes.length;
    this.#line(true);
    return end + 1;
  }

  /** Returns the number of bytes that were used. */
  #readBody(bytes: Buffer): number {
    const body = this.#body!;
    const part = bytes.subarray(0, Math.min(body.left, CHUNK_BYTES_MAX - this.#size));
    this.#collect(part);
    body.left -= part.length;
    if (body.left === 0 || this.#size === CHUNK_BYTES_MAX)
      this.#emit({ type: body.type, bytes: this.#take() });
    if (body.left === 0) {
      this.#body = null;
      if (body.type === 'result') this.#emit({ type: 'done' });
    }
    return part.length;
  }

  #collect(part: Buffer): void {
    if (part.length > 0) this.#parts.push(part);
    this.#size += part.length;
  }

  #take(): Buffer {
    const bytes = Buffer.concat(this.#parts);
    this.#parts = [];
    this.#size = 0;
    return bytes;
  }

  #line(isEnded: boolean): void {
    const isCut = this.#size === LINE_BYTES_MAX;
    const line = this.#take().toString().trim();
    const [word, rest] = firstWord(line);
    if (word === 'data' && /^\d{1,15}$/.test(rest)) {
      if (Number(rest) > 0) this.#body = { type: 'data', left: Number(rest) };
    } else if (this.#isKept && word === 'done' && /^\d{0,15}$/.test(rest)) {
      if (Number(rest) > 0) this.#body = { type: 'result', left: Number(rest) };
      else this.#emit({ type: 'done' });
    } else if (this.#isKept && word === 'done') {
      this.#emit({
        type: 'failure',
        failure: { code: BAD_ANSWER, message: `expected "done SIZE", not "${line}"` },
      });
    } else if (word === 'checkpoint' && isCut) {
      const message = `a line with a checkpoint must be shorter than ${LINE_BYTES_MAX} bytes`;
      this.#emit({ type: 'invalid', failure: { code: 'PAYLOAD_TOO_LARGE', message, isFinal: true } });
    } else if (word === 'checkpoint' && !isEnded) this.#emit({ type: 'log', text: line });
    else if (this.#isKept && line === 'ready') this.#emit({ type: 'ready' });
    else if (line !== '') this.#emit(eventOf(word, rest) ?? { type: 'log', text: line });
  }
}

/** Error code of an attempt whose program has not followed the protocol. */
export const BAD_ANSWER = 'BAD_ANSWER';

function firstWord(text: string): [word: string, rest: string] {
  const at = text.search(/\s|$/);
  return [text.slice(0, at), text.slice(at).trimStart()];
}

function eventOf(word: string, rest: string): ControlEvent | null {
  const [first, message] = firstWord(rest);
  switch (word) {
    case 'progress': {
      const [, done, total, text = ''] = /^(\d{1,15})\s+(\d{1,15})(?:\s+(.*))?$/s.exec(rest) ?? [];
      return done === undefined ? null : { type: 'progress', done: Number(done), total: Number(total), text };
    }
    case 'type':
      return /^[ -~]{1,255}$/.test(rest) ? { type: 'type', text: rest } : null;
    case 'checkpoint':
      return { type: 'checkpoint', text: rest };
    case 'input':
    case 'inputs': {
      const jobId = requestedInput(`${word} ${rest}`.trim());
      return jobId === undefined ? null : { type: 'input', jobId };
    }
    case 'snooze': {
      const delayMs = parseMs(first);
      const message = `expected "snooze TIME", e.g. "snooze 10m", not "snooze ${rest}"`;
      return {
        type: 'failure',
        failure: { code: 'BAD_SNOOZE', message, isSnooze: delayMs !== undefined, delayMs },
      };
    }
    case 'fail':
    case 'reject':
      return { type: 'failure', failure: { code: first || 'ERROR', message, isFinal: word === 'reject' } };
    case 'retry': {
      // With an invalid time, the attempt must still fail.
      const delayMs = parseMs(first);
      return {
        type: 'failure',
        failure: { code: 'RETRY_AFTER', message: delayMs === undefined ? rest : message, delayMs },
      };
    }
    default:
      return null;
  }
}
