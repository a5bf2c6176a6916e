import { createLocalJWKSet, type JWK } from 'jose';
import type { Log } from '../../../shared/base/log.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import type { KeySource } from './key-source.js';
import { problemLog } from './problem-log.js';

/** Minimum time between two reads that tokens with an unknown key cause. */
const DEMAND_INTERVAL_MS = 30_000;
/** Backoff after a failed read. It doubles from the minimum to the maximum. */
const RETRY_MIN_MS = 1_000;
const RETRY_MAX_MS = 30_000;

export type KeySet = ReturnType<typeof createLocalJWKSet>;

/** The public keys of the issuer, refreshed in the background. They stay in use for as long as their source fails. */
export class IssuerKeys {
  readonly #source: KeySource;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #onRemoved: () => void;
  readonly #report: (problem: string | null) => void;
  readonly #closing = new AbortController();
  #set: KeySet = createLocalJWKSet({ keys: [] });
  /** The keys of `#set` as text, for comparisons. */
  #texts: ReadonlySet<string> = new Set();
  #reading: Promise<void> | null = null;
  #timer: Timer | null = null;
  #failures = 0;
  #demandedMs = Number.NEGATIVE_INFINITY;

  /** Starts the first read. `onRemoved` is called after a key has left the set. */
  constructor(source: KeySource, clock: Clock, log: Log, onRemoved: () => void) {
    this.#source = source;
    this.#clock = clock;
    this.#log = log;
    this.#onRemoved = onRemoved;
    this.#report = problemLog(clock, log, 'access.keys_failed');
    this.#refresh();
  }

  /** The same object until the keys change. */
  get set(): KeySet {
    return this.#set;
  }

  /** True if the last read failed. */
  get isStale(): boolean {
    return this.#failures > 0;
  }

  /** Requests a read because of an unknown key. Returns the read in progress, which never rejects; null if none is allowed yet. */
  demand(): Promise<void> | null {
    const now = this.#clock.monotonicMs();
    if (this.#reading === null && now - this.#demandedMs >= DEMAND_INTERVAL_MS) {
      this.#demandedMs = now;
      this.#refresh();
    }
    return this.#reading;
  }

  close(): void {
    this.#closing.abort();
    this.#timer?.cancel();
  }

  #refresh(): void {
    this.#timer?.cancel();
    this.#reading = this.#read();
  }

  async #read(): Promise<void> {
    const { signal } = this.#closing;
    let problem: string | null = null;
    try {
      this.#use(await this.#source.read(signal));
    } catch (error) {
      problem = (error as Error).message;
    }
    this.#reading = null;
    this.#failures = problem === null ? 0 : this.#failures + 1;
    if (signal.aborted) return;
    this.#report(problem);
    const backoffMs = doubledMs(RETRY_MIN_MS, this.#failures - 1, RETRY_MAX_MS);
    this.#timer = this.#clock.setTimer(this.isStale ? backoffMs : this.#source.refreshMs, () =>
      this.#refresh(),
    );
  }

  #use(keys: JWK[]): void {
    const texts = new Set(keys.map((key) => JSON.stringify(key, Object.keys(key).sort())));
    const removed = [...this.#texts].filter((text) => !texts.has(text)).length;
    if (removed === 0 && texts.size === this.#texts.size) return;
    this.#set = createLocalJWKSet({ keys });
    this.#texts = texts;
    this.#log.info('access.keys_loaded', { keys: texts.size, removed });
    if (removed > 0) this.#onRemoved();
  }
}
