import type { OpenSession, SessionPort, WorkerSession } from '../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { FunctionSpec } from '../../../cluster/state/types.js';
import type { Deps } from './deps.js';

/**
 * Session of a worker. It is opened when the worker registers its first function; calls made while it is opening are buffered.
 */
export class LazySession {
  readonly #deps: Deps;
  readonly #onRefused: (error: unknown) => void;
  #current: WorkerSession | null = null;
  #id = 0;
  #isOpening = false;
  /** Port of the latest attachment. Assignments, lost leases and `closed` events of earlier attachments are ignored. */
  #port: SessionPort | null = null;
  #buffered: ((session: WorkerSession) => void)[] = [];
  /** Changes that are not applied yet: the opening of the session, its functions, progress and outcomes. */
  readonly #changes = new Set<Promise<void>>();

  /** `onRefused` is called if the cluster refuses the worker or its functions. */
  constructor(deps: Deps, onRefused: (error: unknown) => void) {
    this.#deps = deps;
    this.#onRefused = onRefused;
  }

  /** Number of the session in the cluster, 0 without one. */
  get id(): number {
    return this.#id;
  }

  /** Null while the session is not open or is being attached again. */
  get current(): WorkerSession | null {
    return this.#current;
  }

  /** True if the session is open or being opened. */
  get isOpenOrOpening(): boolean {
    return this.#current !== null || this.#isOpening;
  }

  open(o: OpenSession, port: SessionPort): void {
    this.#isOpening = true;
    this.trackChange(
      this.#deps.api.openSession(o, this.#currentOnly(port)).then(
        (session) => this.#opened(session),
        (error: unknown) => this.#failed(error),
      ),
    );
  }

  /**
   * Attaches the session again. This withdraws all credit and the reserved job. The worker must not hold a running
   * job.
   */
  reattach(port: SessionPort): void {
    const { id, secret } = this.#current!;
    this.#current = null;
    this.#isOpening = true;
    const attach = (): Promise<void> =>
      this.#deps.api.attachSession({ session: id, secret, heldTokens: [] }, this.#currentOnly(port)).then(
        (session) => this.#opened(session),
        (error: unknown) => {
          const isUnknown = error instanceof GearmeshError && error.code === 'OUTCOME_UNKNOWN';
          return isUnknown ? attach() : this.#failed(error);
        },
      );
    void attach();
  }

  #opened(session: WorkerSession): void {
    this.#isOpening = false;
    this.#current = session;
    this.#id = session.id;
    const buffered = this.#buffered;
    this.#buffered = [];
    for (const call of buffered) call(session);
  }

  #failed(error: unknown): void {
    this.#isOpening = false;
    this.#buffered = [];
    this.#onRefused(error);
  }

  #currentOnly(port: SessionPort): SessionPort {
    const current: SessionPort = {
      assigned: (jobs) => {
        if (this.#port === current) port.assigned(jobs);
      },
      reserve: (bytes, retry) => this.#port !== current || (port.reserve?.(bytes, retry) ?? true),
      get isHeld() {
        return port.isHeld;
      },
      leasesLost: (lost) => {
        if (this.#port === current) port.leasesLost(lost);
      },
      closed: (error) => {
        if (this.#port === current) port.closed(error);
      },
      cancelRequested: (token, reason, graceMs) => port.cancelRequested(token, reason, graceMs),
      redirect: (endpoints, reason) => port.redirect(endpoints, reason),
      drain: (reason) => port.drain(reason),
    };
    this.#port = current;
    return current;
  }

  whenOpen(call: (session: WorkerSession) => void): void {
    if (this.#current !== null) call(this.#current);
    else if (this.#isOpening) this.#buffered.push(call);
  }

  /** Detaches the session, at once or as soon as it is open. Buffered calls are discarded. */
  detach(): void {
    if (this.#current !== null) this.#current.detach();
    else this.#buffered = [(session) => session.detach()];
  }

  changeFunctions(functions: readonly FunctionSpec[]): void {
    this.whenOpen((session) => this.trackChange(session.changeFunctions(functions).catch(this.#onRefused)));
  }

  /** Calls `done` once the cluster has applied all changes so far, or after `readWaitMs`. */
  whenApplied(done: () => void): void {
    if (this.#changes.size === 0) {
      done();
      return;
    }
    const { clock, limits } = this.#deps;
    void new Promise<unknown>((resolve) => {
      const timer = clock.setTimer(limits.readWaitMs, () => resolve(null));
      void Promise.all(this.#changes).then(() => resolve(timer.cancel()));
    }).then(done);
  }

  /** Registers a change for `whenApplied`. The promise must not reject. */
  trackChange(change: Promise<void>): void {
    this.#changes.add(change);
    void change.then(() => this.#changes.delete(change));
  }
}
