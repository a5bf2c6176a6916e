import type { Timer } from '../../../shared/base/time/clock.js';
import type { Announcement, PeerAddress } from '../../peer/types.js';
import type { NodeOptions } from '../contract/options.js';
import { type MemberList, peerAddresses, readMembers } from '../known/members.js';

const ROUND_MS = 500;
/** An answer counts for this time. Afterwards the cluster may no longer exist. */
const FORGET_MS = 5_000;

/** The answer of a member to an announcement. */
export interface FoundCluster extends MemberList {
  readonly clusterId: string;
}

export interface DiscoveryParts {
  readonly options: NodeOptions;
  readonly own: () => Announcement;
  /** The members that the engine knows; null while none runs. */
  readonly known: () => MemberList | null;
  /** True while this node may lack a change of the members. */
  readonly isLost: () => boolean;
  /** Called with each answer from this node's own cluster, and with null when `answered` may have changed. */
  readonly changed: (list: MemberList | null) => void;
}

/**
 * Announces this node to all addresses that it knows, while it has no cluster or no leader. The members learn that the node wants
 * to join, or has moved. The node learns their current list: the addresses of new members, or its own removal.
 *
 * Rule: only answers change the list, because they come from hosts that this node already trusts.
 */
export class Discovery {
  readonly #parts: DiscoveryParts;
  /** Addresses whose answer is pending. */
  readonly #pending = new Set<string>();
  #found: FoundCluster | null = null;
  /** Monotonic ms of the answer in `#found`; null if it is too old, or was no answer. */
  #answeredMs: number | null = null;
  #timer: Timer | null = null;

  constructor(parts: DiscoveryParts) {
    this.#parts = parts;
  }

  /** For a node without a cluster: the last members that it has learned; null if there are none. */
  get found(): FoundCluster | null {
    return this.#found;
  }

  /** As `found`, but null unless a member has answered recently. */
  get answered(): FoundCluster | null {
    return this.#answeredMs === null ? null : this.#found;
  }

  start(): void {
    this.#timer = this.#parts.options.clock.setTimer(ROUND_MS, () => {
      this.start();
      this.#round();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Keeps the addresses of the former cluster of a node that has set its data aside. */
  remember(found: FoundCluster): void {
    this.#found = found;
    this.#answeredMs = null;
  }

  #round(): void {
    const { options, known, isLost, changed } = this.#parts;
    if (!isLost()) return;
    const members = (known() ?? this.#found)?.members ?? [];
    for (const address of [...peerAddresses(options.peers, members), ...options.peers]) {
      if (address.name !== options.name) void this.#announce(address);
    }
    if (this.#answeredMs === null || options.clock.monotonicMs() - this.#answeredMs < FORGET_MS) return;
    this.#answeredMs = null;
    changed(null);
  }

  async #announce(address: PeerAddress): Promise<void> {
    const { options, own, changed } = this.#parts;
    const key = `${address.host} ${address.port}`;
    if (this.#pending.has(key)) return;
    this.#pending.add(key);
    const answer = readAnswer(await options.transport.announce(address, own()));
    this.#pending.delete(key);
    if (answer === null || this.#timer === null) return;
    const { clusterId } = own();
    if (clusterId === answer.clusterId) changed(answer);
    if (clusterId !== null) return;
    if (this.#found?.clusterId !== answer.clusterId || this.#found.configuration < answer.configuration)
      this.#found = answer;
    this.#answeredMs = options.clock.monotonicMs();
    changed(null);
  }
}

function readAnswer(answer: unknown): FoundCluster | null {
  const { clusterId, configuration, members } = (answer ?? {}) as Record<string, unknown>;
  const list = readMembers(members);
  if (typeof clusterId !== 'string' || typeof configuration !== 'number' || !list?.length) return null;
  return { clusterId, configuration, members: list };
}
