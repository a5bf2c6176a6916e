import type { Timer } from '../../base/time/clock.js';
import type { SharedDeps } from './deps.js';

/** Packets up to this size use the reserve of the budget, so that they do not wait behind a burst of large ones. */
const SMALL_BYTES = 16 << 10;
/** Memory for a packet besides its body. */
const OVERHEAD_BYTES = 256;

/**
 * Gearman's clients and workers repeat no packet, so a busy node must slow them down instead of rejecting their jobs and results.
 * Such a packet takes its size from a budget before its body is read, and returns it when the cluster has answered. This class
 * holds the shares of one connection.
 */
export class PacketRoom {
  readonly #deps: Pick<SharedDeps, 'bodies' | 'clock' | 'limits'>;
  /** Holder for the packet whose body has not arrived yet. */
  #incomplete: object | null = null;
  /** Holders for the packets that have arrived since the last `takeArrived`. */
  #arrived: object[] = [];
  #lapse: Timer | null = null;

  constructor(deps: Pick<SharedDeps, 'bodies' | 'clock' | 'limits'>) {
    this.#deps = deps;
  }

  /** Takes the room for a body. Returns null if the body may be read now; otherwise a promise that resolves when it may. */
  enter(size: number): Promise<void> | null {
    const { bodies } = this.#deps;
    const holder = {};
    this.#incomplete = holder;
    const user = size <= SMALL_BYTES ? 'small' : 'large';
    if (bodies.take(holder, user, size + OVERHEAD_BYTES)) return null;
    return new Promise((resolve) => bodies.wait(holder, user, size + OVERHEAD_BYTES, resolve));
  }

  /** Reports that a packet is complete. */
  arrived(): void {
    if (this.#incomplete === null) return;
    this.#arrived.push(this.#incomplete);
    this.#incomplete = null;
    this.#lapse?.cancel();
    this.#lapse = null;
  }

  /** Reports that the connection waits for more bytes. A slow sender then continues outside the budget, and delays no other. */
  awaitsBytes(): void {
    const { bodies, clock, limits } = this.#deps;
    const holder = this.#incomplete;
    if (holder !== null) this.#lapse ??= clock.setTimer(limits.slowBodyMs, () => bodies.release(holder));
  }

  /** Returns a function that releases the room of the packets that have arrived; null if there are none. */
  takeArrived(): (() => void) | null {
    const holders = this.#arrived;
    if (holders.length === 0) return null;
    this.#arrived = [];
    return () => {
      for (const holder of holders) this.#deps.bodies.release(holder);
    };
  }

  end(): void {
    this.arrived();
    this.takeArrived()?.();
  }
}
