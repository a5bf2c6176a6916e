import type { GearmeshError } from '../../../shared/model/errors.js';
import { settledWithin } from './backoff.js';
import type { Cursor, Opened } from './endpoints.js';

/**
 * Largest number of repetitions in a row. A limit is needed because a function may return another invalid token each time. One
 * repetition is not enough: it may use a token that another call fetched long ago.
 */
const REPEATS_MAX = 2;

/** Opens the connections for one call or stream, and replaces a credential that a node has rejected. */
export class Renewal {
  readonly #cursor: Cursor;
  /** Result of the latest `open`. */
  #opened: Opened | null = null;
  #rejection: GearmeshError | null = null;
  #repeats = 0;

  constructor(cursor: Cursor) {
    this.#cursor = cursor;
  }

  /** True if another credential might avoid the error. Has no effect. */
  canResolve(error: GearmeshError): boolean {
    return error.code === 'UNAUTHENTICATED' && this.#cursor.pool.credentials.isRenewable;
  }

  /** Reports the error of an attempt. Returns true if the caller should repeat the attempt, beginning with `open`. */
  shouldRepeat(error: GearmeshError): boolean {
    if (!this.canResolve(error)) return false;
    if (this.#repeats++ < REPEATS_MAX) this.#rejection = error;
    else this.#repeats = 0;
    return this.#rejection !== null;
  }

  /** Reports that a node has accepted the credential. */
  accepted(): void {
    this.#repeats = 0;
  }

  /**
   * As `Cursor.open`. After `shouldRepeat`, it first gets the next credential, and rejects with the reported error if the
   * credential has not changed. The outcome of its errors is NOT_APPLIED: the caller keeps track of earlier attempts.
   */
  async open(until: number, tries: number, signal?: AbortSignal): Promise<Opened> {
    const rejection = this.#rejection;
    this.#rejection = null;
    if (rejection !== null) await this.#renew(rejection, until, signal);
    this.#opened = await this.#cursor.open(until, tries, signal);
    return this.#opened;
  }

  /** Continues a call that has used a connection of another caller. */
  adopt(opened: Opened): void {
    this.#opened = opened;
  }

  async #renew(rejection: GearmeshError, until: number, signal?: AbortSignal): Promise<void> {
    const { pool } = this.#cursor;
    const opened = this.#opened!;
    try {
      if (!pool.isOutdated(opened))
        await settledWithin(pool.credentials.refresh(), until - performance.now(), signal);
      // `Cursor.open` reports an abort and a missed deadline.
      const hasEnded = signal?.aborted || performance.now() >= until;
      if (!hasEnded && !pool.isOutdated(opened)) throw rejection.certain();
      pool.retireOutdated();
    } catch (error) {
      this.#repeats = 0;
      throw error;
    }
  }
}
