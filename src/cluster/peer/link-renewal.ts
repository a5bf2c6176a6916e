import type { Clock, Timer } from '../../shared/base/time/clock.js';
import { CLOSE } from './channel-socket.js';
import type { Link } from './link.js';

/** Time between the ends of two links. */
const STEP_MS = 5_000;
/** Time after which a link ends even if the majority depends on it. Otherwise a removed CA could stay in effect for ever. */
const WAIT_MAX_MS = 60_000;

interface RenewalParts {
  readonly clock: Clock;
  readonly ownName: string;
  /** The other nodes of the cluster and the established links, by name. */
  readonly peers: ReadonlyMap<string, unknown>;
  readonly links: ReadonlyMap<string, Link>;
}

/**
 * Ends the encrypted links one by one after a CA was removed. The dialing side connects again, and the new handshakes check the
 * certificates against the remaining CAs.
 */
export class LinkRenewal {
  readonly #parts: RenewalParts;
  /** Links from before the removal, oldest first, each with the end of its wait for a majority (monotonic ms). */
  readonly #deadlines = new Map<Link, number>();
  #timer: Timer | null = null;

  constructor(parts: RenewalParts) {
    this.#parts = parts;
  }

  /** Schedules the end of all present encrypted links. */
  start(): void {
    const { clock, ownName, peers, links } = this.#parts;
    for (const link of links.values()) {
      if (link.isEncrypted && !this.#deadlines.has(link))
        this.#deadlines.set(link, clock.monotonicMs() + WAIT_MAX_MS);
    }
    // Nodes that read the new file at the same moment take turns in the order of their names.
    const position = [...peers.keys()].filter((name) => name < ownName).length + 1;
    this.#timer ??= clock.setTimer((STEP_MS * position) / (peers.size + 1), () => this.#step());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #step(): void {
    const { clock } = this.#parts;
    for (const link of this.#deadlines.keys()) if (!link.up) this.#deadlines.delete(link);
    const [oldest] = this.#deadlines;
    this.#timer = null;
    if (oldest === undefined) return;
    this.#timer = clock.setTimer(STEP_MS, () => this.#step());
    const [link, deadlineMs] = oldest;
    if (this.#hasMajorityWithout(link) || clock.monotonicMs() >= deadlineMs) {
      link.end(CLOSE.goingAway, 'closed', 'a CA was removed, so the certificates must be checked again');
    }
  }

  #hasMajorityWithout(link: Link): boolean {
    const { peers, links } = this.#parts;
    const others = [...peers.keys()].filter((name) => name !== link.name && links.has(name)).length;
    return (others + 1) * 2 > peers.size + 1;
  }
}
