import { GearmeshError } from '../../state/errors.js';
import type { LeaseLostReason } from '../../state/types.js';
import type { WorkerSession } from '../contract/interface.js';
import { LocalSession } from './local-session.js';
import { type SessionStart, type SessionsParts, sessionContinues } from './session-parts.js';
import { StartReports } from './start-reports.js';

/** The sessions whose workers are connected to this node. */
export class Sessions {
  readonly #parts: SessionsParts;
  readonly #local = new Map<number, LocalSession>();
  readonly #toDeliver = new Set<LocalSession>();
  /** Jobs assigned by the entry that also opened or attached the session, before its `LocalSession` exists. */
  #assignedEarly: { session: number; epoch: number; seq: number; token: number }[] = [];
  readonly #starts: StartReports;

  constructor(parts: SessionsParts) {
    this.#parts = parts;
    this.#starts = new StartReports(parts.clock, parts.proposals);
  }

  get size(): number {
    return this.#local.size;
  }

  /** True while a worker that is connected here holds a job. */
  get holdsJobs(): boolean {
    for (const id of this.#local.keys()) if ((this.#parts.core.session(id)?.held ?? 0) > 0) return true;
    return false;
  }

  /** Unused credit of all workers that are connected here. Iterates over all sessions: intended for metrics, not for calls. */
  get credits(): number {
    let credits = 0;
    for (const id of this.#local.keys()) credits += this.#parts.core.session(id)?.credit ?? 0;
    return credits;
  }

  /** Adds a session. Called while the command that opened or attached it is applied. */
  add(o: SessionStart): WorkerSession {
    this.#local
      .get(o.id)
      ?.ended(new GearmeshError('SESSION_UNKNOWN', { message: 'the worker attached again' }));
    const session = new LocalSession(
      this.#parts,
      o,
      this.#starts,
      (ended) => {
        if (this.#local.get(ended.id) === ended) this.#local.delete(ended.id);
      },
      (one) => this.#toDeliver.add(one),
    );
    this.#local.set(o.id, session);
    return session;
  }

  assigned(session: number, epoch: number, seq: number, token: number, isOwnBatch: boolean): void {
    const local = this.#local.get(session);
    if (local === undefined) {
      if (isOwnBatch) this.#assignedEarly.push({ session, epoch, seq, token });
      return;
    }
    if (local.epoch !== epoch) return;
    local.assigned(seq, token);
    this.#toDeliver.add(local);
  }

  leaseLost(session: number, epoch: number, token: number, reason: LeaseLostReason): void {
    const local = this.#local.get(session);
    if (local !== undefined && local.epoch === epoch) local.lost(token, reason);
  }

  cancelRequested(session: number, epoch: number, token: number, reason: string, graceMs: number): void {
    const local = this.#local.get(session);
    if (local !== undefined && local.epoch === epoch) local.cancelRequested(token, reason, graceMs);
  }

  detached(session: number, epoch: number): void {
    const local = this.#local.get(session);
    if (local !== undefined && local.epoch === epoch) {
      local.ended(sessionContinues('the session was detached'));
    }
  }

  closed(session: number): void {
    this.#local
      .get(session)
      ?.ended(new GearmeshError('SESSION_UNKNOWN', { message: 'the session has ended' }));
  }

  /** Sends the new assignments to the workers. Called after entries were applied. */
  deliver(): void {
    if (this.#assignedEarly.length > 0) {
      const early = this.#assignedEarly;
      this.#assignedEarly = [];
      for (const one of early) this.assigned(one.session, one.epoch, one.seq, one.token, false);
    }
    for (const session of this.#toDeliver) session.deliver();
    this.#toDeliver.clear();
  }

  acknowledge(): void {
    for (const session of this.#local.values()) session.acknowledge();
  }

  /** Returns the jobs that their workers have not acknowledged in time. Must be called every `passedMs`. */
  checkAcknowledgements(passedMs: number): void {
    for (const session of this.#local.values()) session.checkAcknowledgements(passedMs);
  }

  /** Writes all acknowledgements of a session to the log. */
  acknowledgeNow(id: number): void {
    this.#local.get(id)?.acknowledge(0);
  }

  /** Returns the ids of the sessions that can continue at another node, or of those that cannot. */
  ids({ resumable }: { readonly resumable: boolean }): number[] {
    return [...this.#local.keys()].filter((id) => this.#parts.core.session(id)?.resumable === resumable);
  }

  /** Asks the workers of these sessions to take no further jobs from this node. */
  drain(reason: string, ids: Iterable<number> = this.#local.keys()): void {
    for (const session of this.#sessionsOf(ids)) {
      session.prepareToLeave();
      session.port.drain(reason);
    }
  }

  redirect(endpoints: readonly string[], reason: string, ids: Iterable<number> = this.#local.keys()): void {
    for (const session of this.#sessionsOf(ids)) {
      session.prepareToLeave();
      session.port.redirect(endpoints, reason);
    }
  }

  #sessionsOf(ids: Iterable<number>): LocalSession[] {
    return [...ids].flatMap((id) => this.#local.get(id) ?? []);
  }

  /** Redirects up to `count` more workers, each after its own delay. Skips a worker if `stillWanted` is false after the delay. */
  redirectSome(
    endpoints: readonly string[],
    reason: string,
    pace: { readonly count: number; readonly delayMs: () => number; readonly stillWanted: () => boolean },
  ): void {
    let remaining = pace.count;
    for (const session of this.#local.values()) {
      if (remaining === 0) return;
      if (session.isRedirected) continue;
      session.isRedirected = true;
      remaining -= 1;
      this.#parts.clock.setTimer(pace.delayMs(), () => {
        if (this.#local.get(session.id) !== session || !pace.stillWanted()) return;
        session.port.redirect(endpoints, reason);
      });
    }
  }

  /** Makes the remaining workers eligible for `redirectSome` again. */
  resetRedirects(): void {
    for (const session of this.#local.values()) session.isRedirected = false;
  }

  /** Disconnects all workers, because the incarnation of this node has ended. They can resume their sessions. */
  disconnectAll(): void {
    this.endAll(sessionContinues('the session lost its node'));
  }

  /** Disconnects all workers of this node with this error. */
  endAll(error: GearmeshError): void {
    this.#starts.clear();
    for (const session of [...this.#local.values()]) session.ended(error);
  }
}
