import { hash } from 'node:crypto';
import { IMPORT_KEY_PREFIX } from '../../../shared/base/text/import-key.js';
import { parseBounded } from '../../../shared/common/bounds.js';
import { compact } from './json-text.js';
import type { LineJob } from './parse.js';

/** Words of a slot: two of a digest, and the number of jobs with that digest; 0 in a free slot. */
const WORDS = 3;

/** Characters and numbers that tools print in different ways. */
const SPELLED = /[\s\\]|\d[.eE]/;

/** Returns the same bytes for each spelling of a JSON payload, so that a file is recognized after a pass through jq. */
function normalized({ payload, isJson }: LineJob): Buffer {
  const text = isJson ? payload.toString() : '';
  if (!SPELLED.test(text)) return payload;
  // `JSON.parse` would round different large numbers to the same one.
  if (/\d{16}/.test(text)) return Buffer.from(compact(text));
  try {
    return Buffer.from(JSON.stringify(parseBounded(text)));
  } catch {
    // The value is nested too deeply.
    return payload;
  }
}

/**
 * Gives each job of an import a unique key: a digest of the job, and its number among equal jobs. The key does not depend on other
 * lines, so a file that was corrected, reformatted, sorted or cut off yields the same keys. Takes 16 to 32 bytes for each different job.
 */
export class ImportKeys {
  readonly #label: string;
  #slots = new Uint32Array(1024 * WORDS);
  #size = 0;

  /** Another label yields other keys. */
  constructor(label: string) {
    this.#label = label;
  }

  next(job: LineJob): string {
    const head = Buffer.from(`${JSON.stringify([this.#label, job.function])}${job.identity}`);
    const digest = hash('sha256', Buffer.concat([head, normalized(job)]), 'buffer');
    if (this.#size * WORDS * 4 >= this.#slots.length * 3) this.#grow();
    const at = this.#slotOf(digest.readUInt32LE(0), digest.readUInt32LE(4));
    const number = ++this.#slots[at + 2]!;
    if (number === 1) this.#size++;
    return `${IMPORT_KEY_PREFIX}${digest.toString('base64url', 0, 18)}.${number}`;
  }

  /** Finds the slot of a digest, or takes a free one. */
  #slotOf(a: number, b: number): number {
    const slots = this.#slots;
    let at = (a % (slots.length / WORDS)) * WORDS;
    while (slots[at + 2] !== 0 && (slots[at] !== a || slots[at + 1] !== b)) at = (at + WORDS) % slots.length;
    slots[at] = a;
    slots[at + 1] = b;
    return at;
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Uint32Array(old.length * 2);
    for (let at = 0; at < old.length; at += WORDS)
      if (old[at + 2] !== 0) this.#slots[this.#slotOf(old[at]!, old[at + 1]!) + 2] = old[at + 2]!;
  }
}
