/** Each replay needs the large values and the results of all earlier steps. A worker keeps those that cannot change. */
import { EntryKind, JobState, type JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import { type Input, ListInputsResponse } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { timestampMs } from '../../../shared/model/jobs/convert.js';
import { decodeText } from '../../../shared/model/payload.js';

const CACHE_BYTES_MAX = 64 << 20;
/** Estimate of the memory for a key and its entry. */
const ENTRY_BYTES = 400;
/** Limit of `ListInputsRequest.calls`, and of the children in its answer. */
const CALLS_MAX = 1_000;

/** Drops the oldest values first. They are read again together. */
export class ValueCache {
  readonly #values = new Map<string, Uint8Array>();
  #free: number;

  constructor(bytesMax = CACHE_BYTES_MAX) {
    this.#free = bytesMax;
  }

  get(key: string): Uint8Array | undefined {
    return this.#values.get(key);
  }

  /** Copies the value, which may be a part of a larger buffer. */
  set(key: string, value: Uint8Array): void {
    if (this.#values.has(key)) return;
    this.#values.set(key, new Uint8Array(value));
    this.#free -= value.length + ENTRY_BYTES;
    for (const [oldest, { length }] of this.#values) {
      if (this.#free >= 0) break;
      this.#values.delete(oldest);
      this.#free += length + ENTRY_BYTES;
    }
  }
}

/** Reads the children of a step together with those of the later steps of one attempt. */
export class ChildReader {
  readonly #cache: ValueCache;
  /** The ended steps whose children were not asked for yet, in the order of the journal. */
  readonly #expected = new Set<JournalEntry>();
  readonly #list: (steps: string[]) => Promise<ListInputsResponse>;
  /** By the id of the group, until their step takes them. */
  readonly #read = new Map<string, Input[]>();
  #reading: Promise<unknown> = Promise.resolve();

  constructor(cache: ValueCache, list: (steps: string[]) => Promise<ListInputsResponse>) {
    this.#cache = cache;
    this.#list = list;
  }

  expect(entries: readonly JournalEntry[]): void {
    for (const one of entries)
      if (one.kind === EntryKind.CALL && one.endedAt && !one.errorCode) this.#expected.add(one);
  }

  /** Undefined: they must be read page by page. */
  async of(step: JournalEntry): Promise<Input[] | undefined> {
    if (countOf(step) === 0) return [];
    if (this.#lacks(step)) {
      const reading = this.#reading.then(() => (this.#lacks(step) ? this.#readFrom(step) : undefined));
      this.#reading = reading.catch(() => {});
      await reading;
    }
    this.#expected.delete(step);
    const read = this.#read.get(step.groupId);
    if (this.#read.delete(step.groupId)) return read;
    const cached = this.#cache.get(keyOf(step));
    // The handler may change the bytes of a result.
    return cached && ListInputsResponse.decode(Buffer.from(cached)).inputs;
  }

  #lacks(step: JournalEntry): boolean {
    if (this.#read.has(step.groupId) || this.#cache.get(keyOf(step)) !== undefined) return false;
    return countOf(step) <= CALLS_MAX;
  }

  async #readFrom(first: JournalEntry): Promise<void> {
    const later = [...this.#expected].filter((one) => one !== first && this.#lacks(one));
    const steps = [first, ...later].slice(0, CALLS_MAX);
    const groups = new Map(steps.map(({ groupId }) => [groupId, [] as Input[]]));
    for (const input of (await this.#list(steps.map(({ name }) => name))).inputs)
      groups.get(input.groupId)?.push(input);
    for (const step of steps) {
      const inputs = groups.get(step.groupId)!;
      if (inputs.length !== countOf(step)) continue;
      this.#read.set(step.groupId, inputs);
      if (inputs.every(({ state, resultBlob }) => state === JobState.SUCCEEDED && !resultBlob))
        this.#cache.set(keyOf(step), ListInputsResponse.encode({ inputs, nextPageToken: '' }).finish());
    }
  }
}

function countOf({ value }: JournalEntry): number {
  return Number(decodeText(value));
}

/** After a restore, or a retry of a child, the group ends at another time. */
function keyOf({ groupId, endedAt }: JournalEntry): string {
  return `${groupId} ${endedAt && timestampMs(endedAt)}`;
}
