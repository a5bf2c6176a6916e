import type {
  Assignment,
  AttachSession,
  OpenSession,
  OutcomeResult,
  SessionOutcome,
  SessionPort,
  WorkerSession,
} from '../../cluster/node/contract/interface.js';
import type { GearmeshError } from '../../cluster/state/errors.js';
import type { FunctionSpec } from '../../cluster/state/types.js';
import { type Activity, RENEW_MS } from './activities.js';
import type { Guard } from './guard.js';
import { errorOf, firstRefusal, type Refusal, SESSION_UNKNOWN } from './refusals.js';
import type { Rights } from './rights.js';

/** A session that begins with less remaining validity than this gets no redirect. */
const REDIRECT_MS_MIN = 2_000;

export function openSession(guard: Guard, o: OpenSession, port: SessionPort): Promise<WorkerSession> {
  return guard.change(
    () => guard.judge.checkOffer(o.namespace, o.functions),
    {},
    () => {
      const session = new GuardedSession(guard, port, o.resumable);
      return guard.node.openSession(o, session).then((inner) => session.opened(inner, o.namespace));
    },
  );
}

export function attachSession(guard: Guard, o: AttachSession, port: SessionPort): Promise<WorkerSession> {
  const { judge, node } = guard;
  const { source } = judge.parts;
  const check = (): Refusal | null => {
    const rights = judge.checked;
    if (rights.everywhere('work')) return null;
    const scopes = source.scopesOfSession(o.session) ?? [null];
    return (
      judge.check('work') ??
      firstRefusal(scopes, (scope) => judge.checkObject('work', scope, SESSION_UNKNOWN, rights))
    );
  };
  return guard.change(check, {}, () => {
    // The Gearman edge attaches sessions too, but its workers cannot resume them on another connection.
    const session = new GuardedSession(guard, port, judge.origin.port !== 'gearman');
    return node
      .attachSession(o, session)
      .then((inner) => session.opened(inner, source.namespaceOfSession(o.session)));
  });
}

/**
 * Stands between a session and its port, and closes the session when the caller loses one of its functions. The session's own
 * leases need no check. For any other lease, the node calls `mayUseLease`.
 */
class GuardedSession implements WorkerSession, SessionPort, Activity {
  readonly #guard: Guard;
  readonly #port: SessionPort;
  /** Null until the session is open. The node may call the port earlier. */
  #inner: WorkerSession | null = null;
  #namespace = '';
  /** The rights with which the functions of the session last passed their check. */
  #passed: Rights | null = null;
  /** Why the access check has ended the session. */
  #error: GearmeshError | null = null;
  /** True once the node or the edge has ended the session. */
  #isOver = false;
  /** Remaining validity of the credential at which the worker is asked to reconnect, milliseconds. 0: never. */
  #redirectMs: number;

  constructor(guard: Guard, port: SessionPort, isResumable: boolean) {
    this.#guard = guard;
    this.#port = port;
    this.#redirectMs = isResumable ? redirectMs(guard.judge.remainingMs) : 0;
  }

  /** Throws if the permission was withdrawn while the session was being opened. */
  opened(inner: WorkerSession, namespace: string): WorkerSession {
    this.#namespace = namespace;
    this.#passed = null;
    const refusal = this.#check(inner.id);
    if (this.#guard.activities.isWithdrawn(refusal)) this.#refuse(refusal);
    if (this.#error !== null) {
      end(inner, this.#error);
      throw this.#error;
    }
    this.#inner = inner;
    if (!this.#isOver) this.#guard.activities.addSession(this);
    return this;
  }

  recheck(): void {
    if (this.#endIfWithdrawn()) return;
    const { judge } = this.#guard;
    if (this.#redirectMs === 0 || judge.mode !== 'enforce' || judge.remainingMs > this.#redirectMs) return;
    this.#redirectMs = 0;
    this.#port.redirect([], 'the credential expires soon: reconnect with a new one');
  }

  // Calls of the edge.

  get id(): number {
    return this.#inner!.id;
  }

  get epoch(): number {
    return this.#inner!.epoch;
  }

  get secret(): Uint8Array {
    return this.#inner!.secret;
  }

  get graceMs(): number {
    return this.#inner!.graceMs;
  }

  get lostTokens(): readonly number[] {
    return this.#inner!.lostTokens;
  }

  settle(outcomes: readonly SessionOutcome[], credit: number, startNow?: boolean): Promise<OutcomeResult[]> {
    if (!this.#guard.isDelayed) return this.#settle(outcomes, credit, startNow);
    return this.#guard.inOrder(() => this.#settle(outcomes, credit, startNow));
  }

  credit(total: number): void {
    this.#send((inner) => inner.credit(total));
  }

  ack(tokens: readonly number[]): void {
    this.#inner!.ack(tokens);
  }

  stuck(slots: number): void {
    this.#inner!.stuck(slots);
  }

  start(token: number): void {
    this.#send((inner) => inner.start(token));
  }

  pass(token: number, to: number): Promise<unknown> {
    return this.#inner!.pass(token, to);
  }

  progress(token: number, numerator: number, denominator: number, message: string): void {
    this.#send((inner) => inner.progress(token, numerator, denominator, message));
  }

  data(token: number, first: number, chunks: readonly Uint8Array[]): void {
    this.#send((inner) => inner.data(token, first, chunks));
  }

  log(token: number, offset: number | null, text: Uint8Array): void {
    this.#send((inner) => inner.log(token, offset, text));
  }

  changeFunctions(functions: readonly FunctionSpec[]): Promise<void> {
    return this.#guard.change(
      () => this.#guard.judge.checkOffer(this.#namespace, functions),
      {},
      async () => {
        if (this.#error !== null) throw this.#error;
        await this.#inner!.changeFunctions(functions);
        // A revocation just before this change has checked only the former functions.
        this.#passed = null;
        this.#endIfWithdrawn();
      },
    );
  }

  detach(): void {
    this.#leave();
    this.#send((inner) => inner.detach());
  }

  close(): Promise<void> {
    this.#leave();
    const inner = this.#inner!;
    return this.#guard.isDelayed ? this.#guard.inOrder(() => inner.close()) : inner.close();
  }

  // Calls of the node.

  assigned(jobs: readonly Assignment[]): void {
    if (!this.#passes()) return;
    const guard = this.#guard;
    const rights = this.#passed!;
    for (const { job } of jobs) {
      const refusal = guard.judge.checkFunction(rights, 'work', job.namespace, job.function);
      if (refusal !== null) {
        this.#refuse(refusal);
        return;
      }
      guard.offerBlob(job.payloadBlob, 'readPayload', job);
    }
    this.#port.assigned(jobs);
  }

  reserve(bytes: number, retry: () => void): boolean {
    return this.#port.reserve?.(bytes, retry) ?? true;
  }

  leasesLost(lost: Parameters<SessionPort['leasesLost']>[0]): void {
    if (this.#passes()) this.#port.leasesLost(lost);
  }

  cancelRequested(token: number, reason: string, graceMs: number): void {
    if (this.#passes()) this.#port.cancelRequested(token, reason, graceMs);
  }

  redirect(endpoints: readonly string[], reason: string): void {
    if (this.#error === null) this.#port.redirect(endpoints, reason);
  }

  get isHeld(): boolean | undefined {
    return this.#port.isHeld;
  }

  get activity(): number | undefined {
    return this.#port.activity;
  }

  drain(reason: string): void {
    if (this.#error === null) this.#port.drain(reason);
  }

  closed(error: GearmeshError | null): void {
    this.#leave();
    if (this.#error === null) this.#port.closed(error);
  }

  mayUseLease(token: number): boolean {
    const { judge } = this.#guard;
    const refusal = judge.checkLease(token);
    return refusal === null || !judge.record(refusal);
  }

  #settle(outcomes: readonly SessionOutcome[], credit: number, startNow?: boolean): Promise<OutcomeResult[]> {
    if (!this.#passes()) return Promise.reject(this.#error);
    const { judge } = this.#guard;
    // A worker without a grant must keep the counter rising, even if its session lasts for weeks.
    if (judge.mode === 'count' && outcomes.length > 0) judge.enforce(judge.checkLease(outcomes[0]!.token));
    return this.#inner!.settle(outcomes, credit, startNow);
  }

  /** Passes on a call that has no answer. */
  #send(act: (inner: WorkerSession) => void): void {
    if (this.#guard.isDelayed) void this.#guard.inOrder(() => this.#sendNow(act));
    else this.#sendNow(act);
  }

  #sendNow(act: (inner: WorkerSession) => void): void {
    if (this.#error === null && !this.#endIfWithdrawn()) act(this.#inner!);
  }

  /** Checks the functions that the session offers and those of the jobs that it holds. `id` is 0 while it is not open. */
  #check(id: number): Refusal | null {
    const { judge } = this.#guard;
    const rights = judge.effective;
    if (rights === this.#passed) return null;
    if (!rights.everywhere('work')) {
      const scopes = judge.parts.source.scopesOfSession(id) ?? [];
      const refusal =
        firstRefusal(scopes, ({ namespace, fn }) => judge.checkFunction(rights, 'work', namespace, fn)) ??
        judge.check('work');
      if (refusal !== null) return refusal;
    }
    this.#passed = rights;
    return null;
  }

  /** True if messages may be passed on. A revocation in the same log entry has not caused a recheck yet. */
  #passes(): boolean {
    const refusal = this.#error === null ? this.#check(this.#inner?.id ?? 0) : null;
    if (refusal !== null) this.#refuse(refusal);
    return this.#error === null;
  }

  #endIfWithdrawn(): boolean {
    const refusal = this.#check(this.id);
    if (this.#guard.activities.isWithdrawn(refusal)) this.#refuse(refusal);
    return this.#error !== null;
  }

  #refuse(refusal: Refusal): void {
    if (this.#error !== null) return;
    this.#guard.judge.record(refusal);
    this.#error = errorOf(refusal);
    if (this.#inner === null) return;
    this.#guard.activities.delete(this);
    end(this.#inner, this.#error);
    if (!this.#isOver) this.#port.closed(this.#error);
  }

  #leave(): void {
    this.#isOver = true;
    this.#guard.activities.delete(this);
  }
}

/** A worker that returns with the same credential must not be redirected in a loop, so it first gets half of the remaining time. */
function redirectMs(remainingMs: number): number {
  if (remainingMs > RENEW_MS) return RENEW_MS;
  return remainingMs < REDIRECT_MS_MIN ? 0 : remainingMs / 2;
}

/** Closes a session, so that its jobs return at once. If this node only could not check it, the worker can resume it. */
function end(session: WorkerSession, error: GearmeshError): void {
  if (error.retryable) session.detach();
  else session.close().catch(() => {});
}
