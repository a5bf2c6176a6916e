import { randomInt } from 'node:crypto';
import type { Client } from '@grpc/grpc-js';
import { AbortedError, closedError, type GearmeshError, timedOut } from '../../../shared/model/errors.js';
import { backoffMs, delay, settledWithin } from './backoff.js';
import { ConnectError, combineRefusals, isTlsError, isTlsMismatch } from './connect-error.js';
import type { Credentials } from './credentials.js';
import { hasOldCertificates, Link, type PoolOptions, type Probe } from './link.js';
import { PATIENCE_MS } from './monitor.js';
import { type Goal, Search } from './search.js';

/**
 * Links to all endpoints. A *connection group* is a set of calls with its own connection to each endpoint, so that uploads, for
 * example, do not delay submissions.
 */
export class EndpointPool {
  readonly addresses: readonly string[];
  readonly refusedMs: number;
  readonly credentials: Credentials;
  readonly #options: PoolOptions;
  readonly #links = new Map<string, Link>();
  readonly #searches = new Map<number, Search<Probe>>();
  readonly #moveListeners: ((from: number, to: number) => void)[] = [];
  #closed = false;

  constructor(options: PoolOptions) {
    this.#options = options;
    this.credentials = options.credentials;
    // The clients of a lost node continue with their next endpoint, which must not be the same one for all.
    this.addresses = options.isShuffled ? shuffled(options.endpoints) : options.endpoints;
    this.refusedMs = options.refusedMs ?? Number.POSITIVE_INFINITY;
  }

  get closed(): boolean {
    return this.#closed;
  }

  link(endpoint: number, group: number): Link {
    if (this.#closed) throw closedError('NOT_APPLIED');
    const key = `${group}/${endpoint}`;
    let link = this.#links.get(key);
    if (link === undefined) {
      link = new Link(
        this.addresses[endpoint]!,
        this.#options,
        (goal, patienceMs) => this.replace(endpoint, group, goal, patienceMs) >= 0,
      );
      this.#links.set(key, link);
    }
    return link;
  }

  /** Returns an open connection with room for a call, or null. */
  connected(endpoint: number, group: number): Opened | null {
    const link = this.link(endpoint, group);
    const client = link.connected;
    return client && { client, endpoint, link, credentialsVersion: this.credentials.version };
  }

  /** Calls `listener` whenever any connection group leaves an endpoint for one with a fit node. */
  onMove(listener: (from: number, to: number) => void): void {
    this.#moveListeners.push(listener);
  }

  /** True if a new call could use another credential than the calls on `opened`. */
  isOutdated({ client, credentialsVersion }: Opened): boolean {
    return credentialsVersion !== this.credentials.version || hasOldCertificates(client);
  }

  /** Makes all later calls use the current certificates. */
  retireOutdated(): void {
    for (const link of this.#links.values()) link.retireOutdated();
  }

  /** Gets the latest credentials for a call that cannot be repeated after UNAUTHENTICATED. Never rejects. */
  async updateCredentials(): Promise<void> {
    // The credentials are fixed, or the first connection will get them.
    if (this.credentials.version === 0) return;
    await this.credentials.update();
    this.retireOutdated();
  }

  close(): void {
    this.credentials.close();
    this.#closed = true;
    for (const link of this.#links.values()) link.close();
    this.#links.clear();
    for (const search of this.#searches.values()) search.close();
  }

  search(group: number): Search<Probe> {
    let search = this.#searches.get(group);
    search ??= new Search({
      endpoints: this.addresses.length,
      isListed: !this.#options.isShuffled,
      isEncrypted: this.credentials.isEncrypted,
      connect: (at) => this.link(at, group).probe(),
    });
    this.#searches.set(group, search);
    return search;
  }

  /** Advances the search of a connection group. Returns the endpoint whose link now has a connection that meets the goal, or -1. */
  replace(from: number, group: number, goal: Goal, patienceMs = PATIENCE_MS): number {
    if (this.#closed || !this.#options.seeksFitNode) return -1;
    const found = this.search(group).poll(from, goal);
    if (found === null) return -1;
    found.candidate.adopt(patienceMs);
    for (const listener of this.#moveListeners) listener(from, found.endpoint);
    return found.endpoint;
  }
}

function shuffled(addresses: readonly string[]): string[] {
  const result: string[] = [];
  for (const address of addresses) result.splice(randomInt(result.length + 1), 0, address);
  return result;
}

export interface Opened {
  readonly client: Client;
  /** Index of the endpoint in the pool. */
  readonly endpoint: number;
  readonly link: Link;
  /** `Credentials.version` at the time when the client was returned. */
  readonly credentialsVersion: number;
}

/** Longest time for which the first call waits for the address of the leader, milliseconds. */
const LEADER_LOOKUP_MS_MAX = 1_000;

/** Order in which the endpoints are used. */
export interface Route {
  /** Index of the first endpoint to use. */
  readonly first: number;
  /** Locates the leader. Absent: all endpoints are equal. */
  readonly leader?: LeaderHint | undefined;
}

/** Endpoint of the leader, as far as known. */
export interface LeaderHint {
  /** Index in the pool; -1 if unknown. */
  readonly endpoint: number;
  /** Resolves when the first lookup has ended, successful or not. Never rejects. Null after the first lookup. */
  readonly firstLookup: Promise<void> | null;
  /** Reports that a call or a connection to this endpoint has failed. */
  failed(endpoint: number): void;
}

/** Current endpoint of a connection group: the leader's, or the last one that worked. After a failure it moves to the next endpoint. */
export class Cursor {
  readonly #pool: EndpointPool;
  readonly #group: number;
  readonly #leader: LeaderHint | undefined;
  /** Index of the current endpoint in the pool. */
  #at: number;
  /** Number of consecutive failures. It determines the backoff. */
  #failures = 0;
  /** Time of the last failure that was counted, by `performance.now()`. */
  #failedAt = 0;
  #lastError: GearmeshError | undefined;

  /** @param shift offset of the first endpoint, so that the connection groups of a client start at different endpoints */
  constructor(pool: EndpointPool, group: number, route: Route, shift = 0) {
    this.#pool = pool;
    this.#group = group;
    this.#leader = route.leader;
    this.#at = (route.first + shift) % pool.addresses.length;
    pool.onMove((from, to) => {
      if (from !== to) this.#leader?.failed(from);
      if (this.#at === from) this.prefer(to);
    });
  }

  get pool(): EndpointPool {
    return this.#pool;
  }

  get endpoint(): number {
    return this.#at;
  }

  /** Number of endpoints in the pool. */
  get endpoints(): number {
    return this.#pool.addresses.length;
  }

  /** Error of the last attempt to connect. Undefined after a success. */
  get lastError(): GearmeshError | undefined {
    return this.#lastError;
  }

  /** True if the connection group prefers the endpoint of the leader. */
  get followsLeader(): boolean {
    return this.#leader !== undefined;
  }

  /** Endpoint of the leader, if it is known and is not the current one. Otherwise -1. */
  get distantLeader(): number {
    if (this.#leader === undefined || this.#failures > 0) return -1;
    const { endpoint } = this.#leader;
    return endpoint === this.#at ? -1 : endpoint;
  }

  /** Selects `endpoint` as the current endpoint, and resets the backoff. */
  prefer(endpoint: number): void {
    this.#at = endpoint;
    this.#failures = 0;
  }

  succeeded(endpoint: number): void {
    if (endpoint === this.#at) this.#failures = 0;
  }

  /** Moves to the next endpoint. Has no effect if another caller has already reported the failure. */
  failed(endpoint: number): void {
    this.#leader?.failed(endpoint);
    // With one endpoint, the calls of one connection fail together. A new attempt cannot fail before its backoff has passed.
    const isReported =
      this.endpoints === 1 && performance.now() - this.#failedAt < backoffMs(this.#failures, 1) / 2;
    if (endpoint !== this.#at || isReported) return;
    this.#failedAt = performance.now();
    this.#at = (this.#at + 1) % this.#pool.addresses.length;
    this.#failures++;
  }

  /**
   * Returns a connected client. Tries the endpoints in turn, with an increasing backoff after each round. Rejects
   * with GearmeshError when `until` has passed, and earlier with CONNECTION_FAILED if every endpoint has refused
   * connections for `refusedMs`, or if all have failed and most of them because of TLS. CREDENTIALS_FAILED is not retried.
   *
   * @param until deadline by `performance.now()`
   * @param tries consecutive failures of this caller. They cause a backoff even if other callers succeed.
   */
  async open(until: number, tries: number, signal?: AbortSignal): Promise<Opened> {
    await this.#preferLeader(until, tries, signal);
    const failures = new Map<number, ConnectError>();
    const refusedUntil = performance.now() + this.#pool.refusedMs;
    for (;;) {
      const delayMs = backoffMs(Math.max(this.#failures, tries), this.#pool.addresses.length);
      if (delayMs > 0) await delay(Math.min(delayMs, until - performance.now()), signal);
      if (signal?.aborted) throw new AbortedError(signal, 'NOT_APPLIED');
      if (this.#pool.closed) throw closedError('NOT_APPLIED');
      if (performance.now() >= until) {
        throw this.#lastError ?? this.#pool.credentials.lateError() ?? timedOut('connecting', 'NOT_APPLIED');
      }
      const endpoint = this.#at;
      try {
        const link = this.#pool.link(endpoint, this.#group);
        const client =
          link.connected ?? (await settledWithin(link.open(), until - performance.now(), signal));
        if (client !== null) {
          this.#lastError = undefined;
          return { client, endpoint, link, credentialsVersion: this.#pool.credentials.version };
        }
        // The deadline passed or the call was aborted while connecting. After a missed deadline, later calls start at the next
        // endpoint.
        if (!signal?.aborted) this.failed(endpoint);
      } catch (error) {
        if (!(error instanceof ConnectError)) throw error;
        this.failed(endpoint);
        const errors = [...failures.set(endpoint, error).values()];
        this.#lastError = errors.find(isTlsError) ?? error;
        if (errors.length < this.endpoints) continue;
        const isRefused = errors.every(({ isRefusal }) => isRefusal) && performance.now() >= refusedUntil;
        if (isRefused || isTlsMismatch(errors)) throw combineRefusals(errors);
      }
    }
  }

  /** Moves to the leader's endpoint, if it is known or can be found soon. */
  async #preferLeader(until: number, tries: number, signal?: AbortSignal): Promise<void> {
    const leader = this.#leader;
    if (leader === undefined || this.#failures > 0 || tries > 0) return;
    const first = leader.firstLookup;
    if (first !== null)
      await settledWithin(first, Math.min(LEADER_LOOKUP_MS_MAX, until - performance.now()), signal);
    if (leader.endpoint >= 0) this.#at = leader.endpoint;
  }
}
