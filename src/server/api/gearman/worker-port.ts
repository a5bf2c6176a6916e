import type { Outflow } from '../../../shared/base/transit/outflow.js';
import type { WireError } from './errors.js';
import type { Outgoing } from './out-queue.js';

/** The parts of a connection that its worker uses. */
export interface WorkerPort {
  readonly clientId: string;
  readonly address: string;
  readonly flow: Outflow;
  /** See `SessionPort.isHeld`. */
  readonly isHeld: boolean;
  send(out: Outgoing): void;
  error(error: WireError): void;
  /** Closes the connection. The worker must connect to another node, or again to this one. */
  close(reason: string): void;
  /** Sends the error and closes the connection. */
  reject(error: WireError): void;
}
