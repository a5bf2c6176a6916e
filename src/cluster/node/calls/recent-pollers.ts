import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';
import type { Poller } from '../../state/workers/pollers.js';
import type { LeaseRequest } from '../contract/interface.js';
import type { LiveData } from '../serving/live-data.js';

/** Time for which a worker counts after the last call that was reported. */
const COUNTED_MS = 15_000;
/** The calls of a worker are reported at most once in this time. */
const REPORT_MS = 5_000;
const CHECK_MS = 1_000;

export interface RecentPollersParts {
  readonly core: Core;
  readonly clock: Clock;
  readonly node: string;
  readonly liveData: LiveData;
  readonly changed: () => void;
}

/** Keeps the list `Pollers` of this node. Nodes report the calls to each other outside the log, so idle workers cause no writes. */
export class RecentPollers {
  readonly #parts: RecentPollersParts;
  #timer: Timer | null = null;

  constructor(parts: RecentPollersParts) {
    this.#parts = parts;
    parts.liveData.onPoller = (poller) => this.#add(poller, 0);
  }

  called({ namespace, worker, host = '', functions }: LeaseRequest): void {
    const names = functions.map(({ name }) => name);
    const poller = { namespace, name: worker, host, functions: names, node: this.#parts.node };
    if (this.#add(poller, REPORT_MS)) this.#parts.liveData.reportPoller(poller);
  }

  close(): void {
    this.#timer?.cancel();
  }

  #add(poller: Poller, unlessWithinMs: number): boolean {
    const { core, clock, changed } = this.#parts;
    const { pollers } = core.inspector;
    const { size } = pollers;
    const now = clock.monotonicMs();
    if (!pollers.add(poller, now, now - unlessWithinMs)) return false;
    if (pollers.size !== size) changed();
    this.#timer ??= clock.setTimer(CHECK_MS, this.#check);
    return true;
  }

  readonly #check = (): void => {
    const { core, clock, changed } = this.#parts;
    const { pollers } = core.inspector;
    const { size } = pollers;
    pollers.removeBefore(clock.monotonicMs() - COUNTED_MS);
    if (pollers.size !== size) changed();
    this.#timer = pollers.size === 0 ? null : clock.setTimer(CHECK_MS, this.#check);
  };
}
