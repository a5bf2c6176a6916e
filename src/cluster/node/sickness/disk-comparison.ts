import type { Clock } from '../../../shared/base/time/clock.js';
import type { PeerRequests } from '../replication/peer-requests.js';
import type { TimedDisk } from './timed-disk.js';
import type { Vitals } from './vitals.js';

/** Another disk is quicker if its slowest recent operation took at most this share of the time. */
const QUICKER_SHARE = 1 / 4;
/** Shortest interval between two probes. */
const PROBE_MS = 250;

export interface DiskComparisonParts {
  readonly clock: Clock;
  readonly requests: Pick<PeerRequests, 'request'>;
  readonly timedDisk: TimedDisk;
  readonly probePath: string;
}

/** Compares the disk of this node with others by probes. Their statuses are not enough: an idle disk looks well even if it hangs. */
export class DiskComparison {
  readonly #parts: DiskComparisonParts;
  readonly #vitals: Vitals;
  /** Monotonic ms at which each peer was last found quicker. */
  readonly #quickerMs = new Map<string, number>();
  #nextProbeMs = 0;

  constructor(parts: DiskComparisonParts, vitals: Vitals) {
    this.#parts = parts;
    this.#vitals = vitals;
  }

  /** Answers the request `disk` with the time of the slowest recent operation, in milliseconds. */
  async measure(): Promise<number> {
    await this.#parts.timedDisk.probe(this.#parts.probePath);
    return this.#vitals.diskPeakMs;
  }

  /** Probes the disk of this node, so that its symptoms last as long as their cause. */
  probeOwn(): void {
    // The log and the snapshots report errors of the disk.
    if (this.#vitals.pending === null && this.#isDue()) this.measure().catch(() => {});
  }

  probeOthers(names: readonly string[]): void {
    if (!this.#isDue()) return;
    const { clock, requests } = this.#parts;
    for (const name of names) {
      requests.request(name, 'disk', null, this.#vitals.hangMs * 2).then(
        (ms) => {
          if (typeof ms === 'number' && ms <= this.#vitals.diskPeakMs * QUICKER_SHARE)
            this.#quickerMs.set(name, clock.monotonicMs());
        },
        () => {},
      );
    }
  }

  isQuicker(name: string): boolean {
    const atMs = this.#quickerMs.get(name);
    return atMs !== undefined && this.#parts.clock.monotonicMs() - atMs < this.#vitals.hangMs;
  }

  #isDue(): boolean {
    const now = this.#parts.clock.monotonicMs();
    if (now < this.#nextProbeMs) return false;
    this.#nextProbeMs = now + PROBE_MS;
    return true;
  }
}
