import type { Outgoing } from './out-queue.js';

/** Place of one answer in the order of the requests. */
interface Slot {
  /** Null until the answer is ready. */
  out: Outgoing | null;
  /** Computes the answer. Called once all earlier answers have been sent. Null if the computation has started. */
  begin: ((answer: Answer) => void) | null;
  sent: (() => void) | null;
}

/** Sent slots are removed from the list once this many have accumulated. */
const COMPACT_AFTER = 256;
/** Placeholder for a slot whose answer has been sent. */
const SENT_SLOT = {} as Slot;
/** Placeholder for a slot whose answer is no longer needed. */
const DISCARDED_SLOT: Slot = { out: Buffer.alloc(0), begin: null, sent: null };

/** Fills a slot with an answer. Only the first call has an effect. `sent` is called once the answer was passed to the socket. */
export type Answer = (out: Outgoing, sent?: () => void) => void;

/**
 * Sends the answers of one connection in the order of its requests, regardless of the order in which they are ready.
 */
export class Answers {
  readonly #write: (out: Outgoing) => void;
  readonly #onSent: () => void;
  #slots: Slot[] = [];
  /** Index of the first slot whose answer is not sent. Sent slots are removed in batches. */
  #first = 0;
  #flushing = false;

  /** `onSent` is called after answers were sent: more requests may be read then. */
  constructor(write: (out: Outgoing) => void, onSent: () => void) {
    this.#write = write;
    this.#onSent = onSent;
  }

  get waiting(): number {
    return this.#slots.length - this.#first;
  }

  /** Reserves the next slot for an answer that is already being computed. */
  slot(): Answer {
    return this.#addSlot(null);
  }

  /** Reserves the next slot for an answer whose computation starts once all earlier answers have been sent. */
  whenFirst(begin: (answer: Answer) => void): void {
    this.#addSlot(begin);
    this.#flush();
  }

  /** Releases the slots whose computation has not started. The others stay, because their `sent` may have to clean up. */
  discardUnstarted(): void {
    this.#slots = this.#slots.map((slot) => (slot.begin === null ? slot : DISCARDED_SLOT));
  }

  #addSlot(begin: Slot['begin']): Answer {
    const slot: Slot = { out: null, begin, sent: null };
    this.#slots.push(slot);
    return this.#answerFor(slot);
  }

  #answerFor(slot: Slot): Answer {
    return (out, sent) => {
      if (slot.out !== null) return;
      slot.out = out;
      slot.sent = sent ?? null;
      this.#flush();
    };
  }

  #flush(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    const first = this.#first;
    let done = first;
    for (; done < this.#slots.length; done++) {
      const slot = this.#slots[done]!;
      const { begin } = slot;
      if (begin !== null) {
        slot.begin = null;
        begin(this.#answerFor(slot));
      }
      if (slot.out === null) break;
      this.#write(slot.out);
      slot.sent?.();
    }
    if (done === this.#slots.length || done >= COMPACT_AFTER) {
      this.#slots = this.#slots.slice(done);
      this.#first = 0;
    } else {
      // Releases the sent answers, which may be large.
      this.#slots.fill(SENT_SLOT, first, done);
      this.#first = done;
    }
    this.#flushing = false;
    if (done > first) this.#onSent();
  }
}
