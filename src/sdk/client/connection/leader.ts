import { ClusterServiceService } from '../../../../proto/gen/gearmesh/v1/cluster.js';
import { Consistency } from '../../../../proto/gen/gearmesh/v1/common.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import type { GearmeshError } from '../../../shared/model/errors.js';
import type { EndpointOrder } from '../../../shared/model/types.js';
import { callOnce } from './calls.js';
import type { EndpointPool, LeaderHint, Route } from './endpoints.js';
import { isAccessError } from './status.js';

/** Returns the order in which a client or worker uses its endpoints. */
export function routeOf(pool: EndpointPool, order: EndpointOrder = 'random'): Route {
  const followsLeader = order === 'leader' && pool.addresses.length > 1;
  return { first: 0, leader: followsLeader ? new LeaderLocator(pool) : undefined };
}

/** Shortest interval between lookups once the leader has been found, milliseconds. */
const REFRESH_MS = 2_000;
/** Delay before the next lookup after a failed one, milliseconds. Doubles with each failure, up to `REFRESH_MS`. */
const RETRY_MS = 50;
/** Time for which a failed endpoint is ignored even if nodes name it as the leader, milliseconds. */
const AVOID_MS = 5_000;
/** Time limit for the answer of one node, milliseconds. */
const ANSWER_MS_MAX = 1_000;
/**
 * Connection group of the lookups (see `EndpointPool`). Unary calls use it too, so that most lookups need no connection of their
 * own.
 */
const GROUP = 0;

/**
 * Locates the leader's endpoint, because a call sent there saves a hop between nodes. A lookup starts only when a caller asks for
 * the endpoint, so an idle client sends no queries. The result is a preference: if the leader cannot be reached, calls go to any
 * other node.
 */
class LeaderLocator implements LeaderHint {
  readonly #pool: EndpointPool;
  /** Maps the name of a node to the endpoint at which that node answered. */
  readonly #endpointsByNode = new Map<string, number>();
  #endpoint = -1;
  #refreshMs = RETRY_MS;
  #refreshedAt = Number.NEGATIVE_INFINITY;
  #refreshing: Promise<void> | null = null;
  /** Endpoint that failed recently, or could not be reached. Not used until `#avoidedUntil`. */
  #avoided = -1;
  #avoidedUntil = 0;
  /** Version of the credentials for which a node has refused the lookup; -1: none. */
  #refusedVersion = -1;

  constructor(pool: EndpointPool) {
    this.#pool = pool;
  }

  /** Index in the pool; -1 if unknown. Starts a lookup in the background when the value is due for a check. */
  get endpoint(): number {
    if (this.#isRefused) return -1;
    if (this.#refreshing === null && performance.now() >= this.#refreshedAt + this.#refreshMs)
      void this.#refresh();
    return this.#endpoint;
  }

  get firstLookup(): Promise<void> | null {
    return this.#refreshedAt === Number.NEGATIVE_INFINITY ? (this.#refreshing ?? this.#refresh()) : null;
  }

  failed(endpoint: number): void {
    if (endpoint !== this.#endpoint) return;
    this.#endpoint = -1;
    this.#refreshMs = RETRY_MS;
    this.#refreshedAt = performance.now();
    this.#avoid(endpoint);
  }

  /** True if lookups have stopped until the credentials change. Nodes log and count each refusal. */
  get #isRefused(): boolean {
    return this.#refusedVersion === this.#pool.credentials.version;
  }

  #avoid(endpoint: number): void {
    this.#avoided = endpoint;
    this.#avoidedUntil = performance.now() + AVOID_MS;
  }

  #refresh(): Promise<void> {
    this.#refreshing = this.#locate().then((found) => {
      this.#refreshing = null;
      this.#refreshedAt = performance.now();
      this.#refreshMs = found ? REFRESH_MS : doubledMs(this.#refreshMs, 1, REFRESH_MS);
    });
    return this.#refreshing;
  }

  /** Queries the endpoints in turn until one names a leader that can be reached. Never rejects. */
  async #locate(): Promise<boolean> {
    const { length } = this.#pool.addresses;
    const first = this.#endpoint < 0 ? this.#avoided + 1 : this.#endpoint;
    for (let i = 0; i < length && !this.#pool.closed && !this.#isRefused; i++) {
      const at = await this.#leaderAccordingTo((first + i) % length);
      if (at < 0 || (at === this.#avoided && performance.now() < this.#avoidedUntil)) continue;
      if (await this.#canConnect(at)) {
        this.#endpoint = at;
        return true;
      }
      // This leader cannot be reached. It is skipped for a while, even if the other nodes name it too.
      this.#avoid(at);
    }
    return false;
  }

  async #canConnect(endpoint: number): Promise<boolean> {
    try {
      await this.#pool.link(endpoint, GROUP).open();
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Asks the node at `endpoint` for the leader, and returns the leader's index in the pool. Returns -1 if the node does not
   * answer, knows no leader, or names a leader whose endpoint is unknown.
   */
  async #leaderAccordingTo(endpoint: number): Promise<number> {
    const request = { consistency: Consistency.EVENTUAL, minRevision: '' };
    const method = ClusterServiceService.getCluster;
    const until = performance.now() + ANSWER_MS_MAX;
    let version = -1;
    try {
      const client = await this.#pool.link(endpoint, GROUP).open();
      version = this.#pool.credentials.version;
      const bytes = method.requestSerialize(request);
      const { answeredBy, leader, nodes } = await callOnce(client, method, bytes, until, undefined);
      this.#endpointsByNode.set(answeredBy, endpoint);
      if (leader === '') return -1;
      const address = nodes.find((node) => node.name === leader)?.grpcAddress ?? '';
      return this.#endpointsByNode.get(leader) ?? this.#pool.addresses.indexOf(address);
    } catch (error) {
      if (isAccessError(error as GearmeshError)) this.#refusedVersion = version;
      return -1;
    }
  }
}
