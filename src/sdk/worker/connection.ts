import {
  type ServeFrame,
  type Welcome,
  WorkerServiceService,
  type WorkFrame,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { fromDuration, timestampMs } from '../../shared/model/jobs/convert.js';
import { backoffMs, delay } from '../client/connection/backoff.js';
import { TlsMismatchError } from '../client/connection/connect-error.js';
import type { Cursor, EndpointPool, Opened } from '../client/connection/endpoints.js';
import { TICK_MS, type Waiting } from '../client/connection/monitor.js';
import { Renewal } from '../client/connection/renewal.js';
import { isAccessError, isRetryable } from '../client/connection/status.js';
import { awaitNextCredential } from './expiry.js';
import { refusesFunctions } from './functions.js';
import { connectFirst, type Move, type NextStream, WORK_GROUP } from './move.js';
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
/** Time without jobs after which a worker is idle, milliseconds. Before, its next job is likely to wait at its node. */
const IDLE_MS = 5_000;

export interface ConnectionEvents {
  /** True while a job runs or an outcome has no answer. */
  hasJobs(): boolean;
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
 *   connecting --welcome--> attached --lost, or moved once the next stream is open--> connecting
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
  /** Stream that a move has opened. */
  #next: NextStream | null = null;
  /** Time of the latest assignment or answer to an outcome, by `performance.now()`. */
  #workedAt = -Infinity;
  readonly #isWaiting: Waiting = () =>
    this.#events.hasJobs() || performance.now() < this.#workedAt + IDLE_MS || 'idle';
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
      const next = this.#next;
      this.#next = null;
      let opened: Opened;
      try {
        // The first results of the credential functions may take longer than `REPORT_MS`.
        const { credentials } = this.#pool;
        if (credentials.isRenewable && credentials.version === 0) await credentials.refresh();
        opened =
          next?.opened ?? (await renewal.open(performance.now() + REPORT_MS, tries, this.#stop.signal));
        renewal.adopt(opened);
      } catch (error) {
        if (this.#finishing) return;
        await this.#openFailed(error as GearmeshError, wasAttached);
        wasAttached = false;
        continue;
      }
      if (this.#finishing) return;
      const began = performance.now();
      const call =
        next?.call ?? opened.link.duplex(opened.client, WorkerServiceService.work, this.#isWaiting);
      const { error, welcomed, isNextChosen } = await this.#attach({ opened, call }, tries);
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
    this.#next?.call.cancel();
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
  #attach(
    { opened, call }: NextStream,
    tries: number,
  ): Promise<{ error: GearmeshError; welcomed: boolean; isNextChosen: boolean }> {
    const pool = this.#pool;
    const from = opened.endpoint;
    const endpoint = pool.addresses[from]!;
    const resuming = this.#session;
    return new Promise((resolve) => {
      let [isNextChosen, isRedirected, isDraining] = [false, false, false];
      let leaderCheck: NodeJS.Timeout | undefined;
      let expiry: AbortController | undefined;
      /** Null unless the next stream is being prepared. */
      let moving: AbortController | null = null;
      const move = async (
        why: GearmeshError,
        goal: Pick<Move, 'proposed' | 'trustsProposal'>,
      ): Promise<void> => {
        moving?.abort();
        moving = new AbortController();
        const { signal } = moving;
        if (isRedirected) await pool.updateCredentials();
        await delay(backoffMs(tries, pool.addresses.length), signal);
        await connectFirst(pool, {
          ...goal,
          from,
          signal,
          isWaiting: this.#isWaiting,
          // A draining node assigns no more jobs, and serves no calls of the running ones. Staying would only delay its return.
          mayLeave: (isSure) => isDraining && (isSure || !this.#events.hasJobs()),
          leave: (next) => {
            if (this.#finishing) return next?.call.cancel();
            this.#next = next;
            isNextChosen = next !== null;
            if (next !== null) this.#cursor.prefer(next.opened.endpoint);
            stream.leave(why);
          },
        });
      };
      const lost = (why: string): GearmeshError => new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', why);
      const renew = async (): Promise<void> => {
        expiry?.abort();
        expiry = new AbortController();
        const report = (error: GearmeshError): void => this.#events.failed(error, false);
        if ((await awaitNextCredential(pool, opened, report, expiry.signal)) && !isRedirected)
          await move(lost('reconnecting with the next credential'), {
            proposed: [from],
            trustsProposal: true,
          });
      };
      const stream = new WorkStream(call, this.#events.hello(resuming), this.#missedWelcomes, {
        welcome: (welcome) => {
          this.#welcomed = true;
          this.#welcome(welcome, from);
          if (this.#cursor.followsLeader) {
            leaderCheck = setInterval(() => {
              const leader = this.#isPinned || moving !== null ? -1 : this.#cursor.distantLeader;
              if (leader >= 0 && pool.connected(leader, WORK_GROUP) !== null)
                void move(lost('reconnecting to the leader'), { proposed: [leader], trustsProposal: true });
            }, LEADER_CHECK_MS);
          }
          this.#events.attached(welcome, resuming !== null, endpoint);
        },
        frame: (frame) => {
          const { redirect, drain } = frame;
          if (frame.assignments.length + frame.outcomeResults.length > 0) this.#workedAt = performance.now();
          this.#events.frame(frame);
          isDraining ||= drain !== undefined;
          if (redirect?.endpoints.length === 0 && drain === undefined) return void renew();
          // With one endpoint, a draining node is still the best one until it ends the stream.
          const mustMove = redirect !== undefined || (drain !== undefined && pool.addresses.length > 1);
          if (!mustMove || isRedirected || this.#stream !== stream) return;
          isRedirected = true;
          // Addresses that are no endpoints may be unreachable from here.
          const proposed = pool.addresses.flatMap((address, at) =>
            at !== from && redirect?.endpoints.includes(address) ? [at] : [],
          );
          const why = `the node asks to reconnect: ${redirect?.reason ?? drain?.reason}`;
          void move(new GearmeshError('UNAVAILABLE', 'SHUTTING_DOWN', why), {
            proposed,
            trustsProposal: false,
          });
        },
        drain: () => this.#events.drain(),
        ended: (reported) => {
          clearInterval(leaderCheck);
          expiry?.abort();
          moving?.abort();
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
