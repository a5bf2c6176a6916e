import type { WorkerSession } from '../../../src/cluster/node/index.js';
import type { SimNode } from '../cluster.js';
import type { World } from '../world.js';

/** Reason for the end of a worker's connection. `lost`: the node's process ended. `worker-left`: the worker closed it. */
export type ConnectionEnd = 'lost' | 'refused' | 'worker-left' | 'redirect' | 'drain' | 'closed';

/** One connection of a worker to one process of a node. */
export class WorkerConnection {
  readonly target: SimNode;
  readonly processNumber: number;
  readonly ended: Promise<ConnectionEnd>;
  session: WorkerSession | null = null;
  /** Total credit granted on this connection. */
  granted = 0;
  #resolveEnded: ((reason: ConnectionEnd) => void) | null = null;

  constructor(target: SimNode) {
    this.target = target;
    this.processNumber = target.processNumber;
    this.ended = new Promise((resolve) => {
      this.#resolveEnded = resolve;
    });
  }

  /** True while messages can still reach the node. */
  get isOpen(): boolean {
    return this.#resolveEnded !== null && this.target.processNumber === this.processNumber;
  }

  /** True while the node's process runs, even if the connection has ended. */
  get isNodeRunning(): boolean {
    return this.target.processNumber === this.processNumber;
  }

  close(reason: ConnectionEnd): void {
    this.#resolveEnded?.(reason);
    this.#resolveEnded = null;
  }

  /** Sends a message that has no reply. */
  send(message: (session: WorkerSession) => void): void {
    const { session } = this;
    if (session === null || !this.isNodeRunning) return;
    this.target.attached(async () => message(session)).catch(() => {});
  }

  grantCredit(credit: number): void {
    this.granted += credit;
    const { granted } = this;
    if (this.isOpen) this.send((session) => session.credit(granted));
  }

  /** Detaches the session after `delayMs`, to simulate a node that detects a lost connection late. */
  detachAfter(world: World, delayMs: number): void {
    const detach = (): void => this.send((session) => session.detach());
    if (delayMs <= 0) detach();
    else world.after(delayMs, detach);
  }
}
