import { GearmeshError, type Outcome } from '../../../shared/model/errors.js';

/**
 * Tracks the outcome of a request over all its attempts. The request may be applied unless each of its transmissions was refused.
 * Other steps of the call, such as connecting or an upload, do not count.
 */
export class Delivery {
  /** Number of transmissions that were not refused. */
  protected unrefused = 0;
  /** True until the latest transmission has failed. */
  #isOpen = false;

  /** True if more than one transmission may be applied. */
  get mayBeRepeated(): boolean {
    return this.unrefused > 1;
  }

  /** Call this before each transmission. */
  sent(): void {
    this.unrefused++;
    this.#isOpen = true;
  }

  /** Records the failure of the latest transmission. Further calls have no effect, so a later step cannot pass for a refusal. */
  ended(outcome: Outcome): void {
    if (this.#isOpen && outcome === 'NOT_APPLIED') this.unrefused--;
    this.#isOpen = false;
  }

  /** Returns the error of any step with the outcome of the whole call. Never throws, because background tasks end with it. */
  withOutcome(cause: unknown): GearmeshError {
    const error =
      cause instanceof GearmeshError
        ? cause
        : new GearmeshError('INTERNAL', 'INTERNAL', String(cause), { cause });
    return this.unrefused > 0 ? error.inDoubt() : error.certain();
  }
}
