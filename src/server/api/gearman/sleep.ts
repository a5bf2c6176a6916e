import type { Deps } from './deps.js';
import type { Outgoing } from './out-queue.js';
import { PACKET_TYPE, response } from './packets.js';

export const NOOP = response(PACKET_TYPE.NOOP);

/** The sleep of one worker: from PRE_SLEEP, over the NOOP that ends it, to the next GRAB_JOB. */
export class Sleep {
  readonly #deps: Pick<Deps, 'clock' | 'wakeups'>;
  readonly #port: { send(out: Outgoing): void };
  #isAsleep = false;
  /** Time of the NOOP that the worker has not answered, monotonic milliseconds. */
  #wokenMs: number | null = null;

  constructor(deps: Pick<Deps, 'clock' | 'wakeups'>, port: { send(out: Outgoing): void }) {
    this.#deps = deps;
    this.#port = port;
  }

  begin(): void {
    this.#isAsleep = true;
  }

  wake(): void {
    if (!this.#isAsleep) return;
    this.#isAsleep = false;
    this.#wokenMs = this.#deps.clock.monotonicMs();
    this.#port.send(NOOP);
  }

  grabbed(): void {
    const { wakeups, clock } = this.#deps;
    if (this.#wokenMs !== null) wakeups.answered(clock.monotonicMs() - this.#wokenMs);
    this.#wokenMs = null;
    this.#isAsleep = false;
  }
}
