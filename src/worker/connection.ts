import type { ServeFrame, Welcome, WorkFrame } from '../../proto/gen/gearmesh/v1/worker.js';
import { delay } from '../client/connection/backoff.js';
import { TlsMismatchError } from '../client/connection/connect-error.js';
import type { Cursor, EndpointPool, Opened } from '../client/connection/endpoints.js';
import { TICK_MS } from '../client/connection/monitor.js';
import { Renewal } from '../client/connection/renewal.js';
import { isAccessError, isRetryable } from '../client/connection/status.js';
import { GearmeshError } from '../model/errors.js';
import { fromDuration, timestampMs } from '../model/jobs/convert.js';
import { awaitNextCredential } from './expiry.js';
import { refusesFunctions } from './functions.js';
import { WorkStream } from './stream.js';
import type { Session } from './types.js';

/**
 * Time for which a stream must last to reset the backoff, milliseconds. A stream that ends earlier counts as a failure, so that
 * an unstable node is not flooded with attempts.
 */
const STABLE_MS = 1_000;
/** Default time for which the cluster keeps a disconnected session, milliseconds. */
const GRACE_MS = 10_000;
/** Interval between checks whether another node is the leader, milliseconds. */
const LEADER_CHECK_MS = 2_000;
/** Time for which connecting may fail with temporary errors before an error is reported, milliseconds. */
const REPORT_MS = 5_000;
/** Longest pause after every endpoint has refused the worker, milliseconds. It is shortened at random, by up to half. */
const REFUSED_PAUSE_MS = 5_000;

export interface ConnectionEvents {
  /** Returns the first frame of a stream. `session`: the session to resume; null opens a new one. */
  hello(session: Session | null): WorkFrame;
  /** The session was opened or resumed. */
  attached(welcome: Welcome, resumed: boolean, endpoint: string): void;
  frame(frame: ServeFrame): void;
  /** The stream has room again. */
  drain(): void;
  /** The stream has ended. The connection will open another one. */
  detached(error: GearmeshError, endpoint: string): void;
  /** The cluster has closed the session. Its leases are lost. */
  sessionLost(): void;
  /**
   * The cluster rejected the functions of the worker. Returns true if the worker has removed and reported some of
   * them, so that another attempt may succeed.
   */
  functionsRefused(error: GearmeshError): boolean;
  /** The worker was disconnected for longer than the cluster keeps a session. Its leases are lost, unless the cluster was paused. */
  graceEnded(): void;
  /** No node can be reached, or the session was rejected. `final`: a retry would fail too. */
  failed(error: GearmeshError, final: boolean): void;
}

/** Codes of errors that a retry cannot resolve. */
const FINAL = new Set(['INVALID_ARGUMENT', 'UNIMPLEMENTED']);

/**
 * Connection of a worker: one stream to one node. After a loss, it resumes the session at the next endpoint: first
 * without a delay, then with a backoff of up to 1 s.
 *
 *   connecting --welcome--> attached --lost, redirected, drained--> connecting
 */
export class Connection {
  readonly #pool: EndpointPool;
  readonly #cursor: Cursor;
  readonly #events: ConnectionEvents;
  readonly #stop = new AbortController();
  #session: Session | null = null;
  /** True if the session comes from an earlier process, and no node has confirmed it yet. */
  #isInherited = false;
  #stream: WorkStream | null = null;
  #welcomed = false;
  #finishing = false;
  #isPinned = false;
  /** Number of refusals because of access since the last welcome. */
  #refusals = 0;
  #missedWelcomes = 0;
  #graceMs = GRACE_MS;
  #graceTimer: NodeJS.Timeout | null = null;
  /** Time of the cluster in the latest welcome, milliseconds since 1970-01-01 UTC. */
  #serverMs = 0;
  /** Local time at which `#serverMs` was received, by `performance.now()`. 0: not received yet. */
  #serverAt = 0;

  constructor(pool: EndpointPool, cursor: Cursor, events: ConnectionEvents) {
    this.#pool = pool;
    this.#cursor = cursor;
    this.#events = events;
  }

  get session(): Session | null {
    return this.#session;
  }

  /** Makes the first stream resume a session of an earlier process. If the cluster refuses that, a new session is opened. */
  inherit(session: Session): void {
    this.#session = session;
    this.#isInherited = true;
  }

  /** Stream for sending frames. Null until the node has sent its welcome. */
  get stream(): WorkStream | null {
    return this.#welcomed ? this.#stream : null;
  }

  /** Estimated time of the cluster, milliseconds since 1970-01-01 UTC. */
  serverNow(): number {
    if (this.#serverAt === 0) return Date.now();
    return this.#serverMs + performance.now() - this.#serverAt;
  }

  /** Opens streams until `close` is called or, after `finish`, until the current stream has ended. */
  async run(): Promise<void> {
    const renewal = new Renewal(this.#cursor);
    let tries = 0;
    /** True if the node ended an open session because of its credential, and the next credential is still awaited. */
    let wasAttached = false;
    // Temporary errors, such as a missing leader, are reported only if they last.
    let reportAt = performance.now() + REPORT_MS;
    while (!this.#stop.signal.aborted) {
      let opened: Opened;
      try {
        // The first results of the credential functions may take longer than `REPORT_MS`.
        const { credentials } = this.#pool;
        if (credentials.isRenewable && credentials.version === 0) await credentials.refresh();
        opened = await renewal.open(performance.now() + REPORT_MS, tries, this.#stop.signal);
      } catch (error) {
        if (this.#finishing) return;
        await this.#openFailed(error as GearmeshError, wasAttached);
        wasAttached = false;
        continue;
      }
      if (this.#finishing) return;
      const began = performance.now();
      const { error, welcomed, isNextChosen } = await this.#attach(opened);
      if (this.#stop.signal.aborted || this.#finishing) return;
      tries = welcomed && performance.now() - began >= STABLE_MS ? 0 : tries + 1;
      if (welcomed) renewal.accepted();
      const renews = renewal.shouldRepeat(error);
      wasAttached = renews && welcomed;
      if (renews) continue;
      const isGone = error.reason === 'SESSION_UNKNOWN' || (this.#isInherited && !isRetryable(error));
      if (isGone && this.#session !== null) {
        this.#session = null;
        this.#cancelGrace();
        this.#events.sessionLost();
        continue;
      }
      const refused = refusesFunctions(error);
      if (refused && this.#events.functionsRefused(error)) continue;
      if (isAccessError(error)) {
        await this.#refused(error, welcomed);
        continue;
      }
      const final = refused || FINAL.has(error.code);
      const now = performance.now();
      const isTemporary = welcomed || (isRetryable(error) && now < reportAt);
      if (final || !isTemporary) this.#events.failed(error, final);
      if (welcomed || final || !isTemporary) reportAt = now + REPORT_MS;
      if (!isNextChosen) this.#cursor.failed(opened.endpoint);
    }
  }

  /** Ends the stream and connects to another node at once. */
  leave(error: GearmeshError): void {
    this.#stream?.leave(error);
  }

  /**
   * Stays connected to the current node even if another node is the leader, so that running jobs can finish on this
   * connection.
   */
  pin(): void {
    this.#isPinned = true;
  }

  /** Opens no further stream after the current one. */
  finish(): void {
    this.#finishing = true;
  }

  get finishing(): boolean {
    return this.#finishing;
  }

  close(): void {
    this.#finishing = true;
    this.#stop.abort();
    this.#pool.credentials.close();
    this.#cancelGrace();
    this.#stream?.leave(null);
  }

  async #openFailed(error: GearmeshError, wasAttached: boolean): Promise<void> {
    if (isAccessError(error)) return this.#refused(error, wasAttached);
    const final = error instanceof TlsMismatchError;
    this.#events.failed(error, final);
    if (final) await this.#pause();
  }

  /**
   * Handles a missing credential or permission. Tries the other endpoints, whose settings may differ, and pauses after each
   * round. Reports one error per round. A node closes an attached session when it withdraws the access.
   */
  async #refused(error: GearmeshError, wasAttached: boolean): Promise<void> {
    const { endpoint, endpoints } = this.#cursor;
    if (wasAttached) this.#events.sessionLost();
    if (this.#refusals++ % endpoints === 0) this.#events.failed(error, true);
    this.#cursor.failed(endpoint);
    if (this.#refusals % endpoints === 0) await this.#pause();
  }

  #pause(): Promise<void> {
    return delay(REFUSED_PAUSE_MS * (1 - Math.random() / 2), this.#stop.signal);
  }

  /** Runs one stream to its end. `isNextChosen` is true if the next endpoint has already been selected. */
  #attach(opened: Opened): Promise<{ error: GearmeshError; welcomed: boolean; isNextChosen: boolean }> {
    const endpoint = this.#pool.addresses[opened.endpoint]!;
    const resuming = this.#session;
    return new Promise((resolve) => {
      let isNextChosen = false;
      let leaderCheck: NodeJS.Timeout | undefined;
      let expiry: AbortController | undefined;
      const renew = async (): Promise<void> => {
        expiry?.abort();
        expiry = new AbortController();
        const report = (error: GearmeshError): void => this.#events.failed(error, false);
        if (!(await awaitNextCredential(this.#pool, opened, report, expiry.signal)) || this.#finishing)
          return;
        isNextChosen = true;
        stream.leave(
          new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', 'reconnecting with the next credential'),
        );
      };
      const stream = new WorkStream(opened, this.#events.hello(resuming), this.#missedWelcomes, {
        welcome: (welcome) => {
          this.#welcomed = true;
          this.#welcome(welcome, opened.endpoint);
          if (this.#cursor.followsLeader) {
            leaderCheck = setInterval(() => {
              if (this.#isPinned || !this.#cursor.isAwayFromLeader) return;
              isNextChosen = true;
              this.leave(new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', 'reconnecting to the leader'));
            }, LEADER_CHECK_MS);
          }
          this.#events.attached(welcome, resuming !== null, endpoint);
        },
        frame: (frame) => {
          this.#events.frame(frame);
          if (frame.redirect?.endpoints.length === 0 && frame.drain === undefined) void renew();
          else if (frame.redirect !== undefined || frame.drain !== undefined) {
            void this.#pool.updateCredentials();
            isNextChosen = this.#move(frame, opened.endpoint);
          }
        },
        drain: () => this.#events.drain(),
        ended: (reported) => {
          clearInterval(leaderCheck);
          expiry?.abort();
          const welcomed = this.#welcomed;
          this.#stream = null;
          this.#welcomed = false;
          const error =
            reported ?? new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', 'the node ended the stream');
          if (welcomed) {
            this.#startGrace(stream.receivedAt);
            this.#events.detached(error, endpoint);
          } else if (stream.hasTimedOut) this.#missedWelcomes++;
          resolve({ error, welcomed, isNextChosen });
        },
      });
      this.#stream = stream;
    });
  }

  #welcome(welcome: Welcome, endpoint: number): void {
    this.#cancelGrace();
    this.#refusals = 0;
    this.#missedWelcomes = 0;
    this.#isInherited = false;
    this.#cursor.succeeded(endpoint);
    this.#session = { id: welcome.sessionId, secret: welcome.secret };
    this.#graceMs = fromDuration(welcome.sessionGrace) ?? GRACE_MS;
    if (welcome.serverTime !== undefined) {
      this.#serverMs = timestampMs(welcome.serverTime);
      this.#serverAt = performance.now();
    }
  }

  /**
   * Handles a request of the node to connect elsewhere. Proposed addresses are used only if they are among the
   * configured endpoints, because others may be unreachable from here. Returns true if the next endpoint has been
   * selected.
   */
  #move(frame: ServeFrame, endpoint: number): boolean {
    if (this.#pool.addresses.length === 1 && frame.redirect === undefined) return false; // stay until the node ends the stream
    const named = frame.redirect?.endpoints ?? [];
    const at = this.#pool.addresses.findIndex((address, i) => i !== endpoint && named.includes(address));
    if (at >= 0) {
      // Marks the current endpoint as failed. Otherwise, if its node is the leader, the cursor would return to it.
      this.#cursor.failed(endpoint);
      this.#cursor.prefer(at);
    }
    const reason = frame.redirect?.reason ?? frame.drain?.reason ?? '';
    // Deferred, because the answers to this frame must still be sent on this stream.
    setImmediate(() => {
      this.leave(new GearmeshError('UNAVAILABLE', 'SHUTTING_DOWN', `the node asks to reconnect: ${reason}`));
    });
    return at >= 0;
  }

  /** Time in which the hello waits at a fit node does not count: the log is stalled then, and so is the grace period in the cluster. */
  #startGrace(receivedAt: number): void {
    this.#cancelGrace();
    let endsAt = receivedAt + this.#graceMs;
    this.#graceTimer = setInterval(() => {
      if (this.#stream?.isNodeFit) endsAt += TICK_MS;
      else if (performance.now() >= endsAt) {
        this.#cancelGrace();
        this.#events.graceEnded();
      }
    }, TICK_MS);
  }

  #cancelGrace(): void {
    if (this.#graceTimer !== null) clearInterval(this.#graceTimer);
    this.#graceTimer = null;
  }
}
