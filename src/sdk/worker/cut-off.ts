import { GearmeshError } from '../../shared/model/errors.js';
import { StepPromise } from './steps/scope.js';

export const CUT_OFF = 'the worker was disconnected for longer than the cluster keeps a session';

/**
 * Ends the waits of one handler while its worker is disconnected beyond the grace period. The job may run elsewhere then, and a handler
 * that still waited would keep its locks for good. The calls themselves continue, because a paused cluster keeps the lease.
 */
export class CutOff {
  #controller = new AbortController();
  /** Rejects each wait that is in progress. */
  readonly #waits = new Set<() => void>();
  #abandoned: Promise<unknown> = Promise.resolve();
  readonly #noticed: () => void;

  /** @param noticed called if the handler may have seen an error of this class */
  constructor(noticed: () => void) {
    this.#noticed = noticed;
  }

  begin(): void {
    this.#controller.abort();
    for (const reject of this.#waits) reject();
  }

  /** The session was kept after all. */
  end(): void {
    if (this.#controller.signal.aborted) this.#controller = new AbortController();
  }

  /** Resolves when the calls for which the handler no longer waits have ended. */
  settled(): Promise<unknown> {
    return this.#abandoned;
  }

  /** Settles like the call, or rejects with LEASE_LOST at the cut. */
  race<T>(call: Promise<T>, onCut = (): void => {}): Promise<T> {
    return new Promise((resolve, reject) => {
      const cut = (): void => {
        this.#waits.delete(cut);
        this.#abandoned = Promise.allSettled([this.#abandoned, call]);
        onCut();
        reject(cutOffError());
      };
      if (this.#controller.signal.aborted) cut();
      else this.#waits.add(cut);
      void call.then(resolve, reject).then(() => this.#waits.delete(cut));
    });
  }

  /** As `race`, for a promise that the handler gets. It need not be awaited, and then the handler notices nothing. */
  forHandler<T>(call: Promise<T>): Promise<T> {
    let [isCut, isAwaited] = [false, false];
    const check = (): void => {
      if (isCut && isAwaited) this.#noticed();
    };
    const raced = this.race(call, () => {
      isCut = true;
      check();
    });
    const promise = new StepPromise<T>((resolve, reject) => void raced.then(resolve, reject));
    promise.catch(() => {});
    promise.onAwait = () => {
      isAwaited = true;
      check();
    };
    return promise;
  }

  /** Streams a download, which ends with `ended` or at the cut. */
  async *download(
    ended: AbortSignal,
    open: (signal: AbortSignal) => AsyncGenerator<Uint8Array, void, undefined>,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const { signal } = this.#controller;
    try {
      yield* open(AbortSignal.any([ended, signal]));
    } catch (error) {
      if (!signal.aborted) throw error;
      this.#noticed();
      throw cutOffError();
    }
  }
}

function cutOffError(): GearmeshError {
  return new GearmeshError('FAILED_PRECONDITION', 'LEASE_LOST', CUT_OFF, { outcome: 'UNKNOWN' });
}
