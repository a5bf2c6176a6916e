import type { Socket } from 'node:net';
import { type BudgetUser, FREE_BYTES } from '../../../shared/base/transit/holder.js';
import { Inflow } from '../../../shared/base/transit/inflow.js';
import { Outflow } from '../../../shared/base/transit/outflow.js';
import { readerAt, senderAt } from '../../../shared/base/transit/socket-ends.js';
import type { Transit } from '../../../shared/base/transit/transit.js';
import { stopReads } from '../../../shared/base/wire/read-ahead.js';

/** Memory for a packet besides its body. */
const OVERHEAD_BYTES = 256;
const CLIENTS: BudgetUser = { name: 'Gearman clients', isWorker: false };
const WORKERS: BudgetUser = { name: 'Gearman workers', isWorker: true };

/**
 * The flows of one connection. Gearman's clients and workers repeat no packet, so a busy node must slow them down instead of rejecting
 * their jobs and results.
 */
export class PacketRoom {
  readonly outflow: Outflow;
  readonly #inflow: Inflow;
  readonly #socket: Socket;
  #onTurn = (): void => {};
  #isEntered = false;
  /** Size of the packets that have arrived since the last `takeArrived`. */
  #arrivedBytes = 0;

  constructor(transit: Transit, socket: Socket) {
    this.#socket = socket;
    transit.tlsWrites.divide(socket);
    this.outflow = new Outflow(transit, CLIENTS, readerAt(socket));
    this.#inflow = new Inflow(transit, CLIENTS, senderAt(socket), () => this.#onTurn());
  }

  get isWaiting(): boolean {
    return this.#inflow.isWaiting;
  }

  becomeWorker(): void {
    this.outflow.user = this.#inflow.user = WORKERS;
  }

  /**
   * Takes the room for a body. Returns null if the body may be read now; otherwise a promise that resolves when it may. `isKept`: the
   * node keeps the body after this read, so it counts even if it is small.
   */
  enter(size: number, isKept: boolean): Promise<void> | null {
    if (size <= FREE_BYTES && !isKept) return null;
    this.#isEntered = true;
    this.#inflow.expect(size + OVERHEAD_BYTES);
    return this.turn();
  }

  /** Counts a part of a packet that was passed on at once. The connection may then have to wait for its `turn`. */
  passed(bytes: number): void {
    this.#inflow.expect(bytes);
    this.#arrivedBytes += this.#inflow.deliver();
  }

  /** Reports how much of the body is missing after a read. A slow sender may have to wait for another `turn`. */
  lacks(bytes: number): void {
    if (this.#isEntered) this.#inflow.lacks(bytes);
  }

  /** Null if the connection may be read. */
  turn(): Promise<void> | null {
    if (!this.#inflow.isWaiting) return null;
    const startReads = stopReads(this.#socket);
    return new Promise((resolve) => {
      this.#onTurn = () => {
        startReads();
        resolve();
      };
    });
  }

  /** Reports that a packet is complete. */
  arrived(): void {
    if (this.#isEntered) this.#arrivedBytes += this.#inflow.deliver();
    this.#isEntered = false;
  }

  /** Returns a function that releases the room of the packets that have arrived; null if there are none. */
  takeArrived(): (() => void) | null {
    const bytes = this.#arrivedBytes;
    this.#arrivedBytes = 0;
    return bytes === 0 ? null : () => this.#inflow.release(bytes);
  }

  /** No further packet is decoded. The socket must be read again, so that it reports the client's end. */
  end(): void {
    this.#inflow.close();
    this.#onTurn();
  }
}
