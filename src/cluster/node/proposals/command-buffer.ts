import type { Command } from '../../state/commands/declare.js';
import type { ProposalQueue } from './proposal-queue.js';

/** Maximum number of keys in one proposal. */
const ITEMS_MAX = 256;
const MOST_ITEMS = new Map(Array.from({ length: ITEMS_MAX }, (_, key) => [key, 1]));

/**
 * Combines small changes of many connections into one command. A change is a number that is added to the value of a key. The
 * command is proposed with the first change and contains all changes up to the moment when its batch is encoded.
 */
export class CommandBuffer {
  readonly #proposals: ProposalQueue;
  readonly #commandOf: (items: ReadonlyMap<number, number>) => Command;
  /** Size of the largest command. */
  readonly #bytes: number;
  /** One map for each proposal that is neither applied nor failed. It holds the sum of the changes for each key. */
  readonly #pending = new Set<Map<number, number>>();
  /** Sums of the changes in the newest proposal; null once it is encoded. Only this proposal takes further changes. */
  #newest: Map<number, number> | null = null;

  constructor(proposals: ProposalQueue, commandOf: (items: ReadonlyMap<number, number>) => Command) {
    this.#proposals = proposals;
    this.#commandOf = commandOf;
    this.#bytes = commandOf(MOST_ITEMS).bytes;
  }

  /** Adds `change` to the value of `key`. A key whose changes add up to 0 is left out. */
  add(key: number, change: number): void {
    let items = this.#newest;
    if (items === null || items.size >= ITEMS_MAX) items = this.#propose();
    const sum = (items.get(key) ?? 0) + change;
    if (sum === 0) items.delete(key);
    else items.set(key, sum);
  }

  /** Removes a key from the newest proposal, unless that is already encoded. */
  remove(key: number): void {
    this.#newest?.delete(key);
  }

  /** Discards all changes, including those in proposals that would be sent again. */
  clear(): void {
    for (const items of this.#pending) items.clear();
    this.#newest = null;
  }

  #propose(): Map<number, number> {
    const items = new Map<number, number>();
    const settled = (): void => {
      this.#pending.delete(items);
      if (this.#newest === items) this.#newest = null;
    };
    this.#newest = items;
    this.#pending.add(items);
    this.#proposals.propose({
      bytes: this.#bytes,
      repeatable: false,
      hasCaller: false,
      isAlwaysAccepted: true,
      encode: (builder) => {
        if (this.#newest === items) this.#newest = null;
        if (items.size > 0) this.#commandOf(items).encode(builder);
      },
      done: settled,
      failed: settled,
    });
    return items;
  }
}
