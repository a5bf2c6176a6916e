import { randomBytes } from 'node:crypto';
import { PAYLOAD_BYTES } from './driver.js';

/** Name of the driver for the protocol of a system. The last three are those of Gearmesh. */
export type DriverName =
  | 'gearman'
  | 'beanstalk'
  | 'bullmq'
  | 'nats'
  | 'amqp'
  | 'etcd'
  | 'sdk'
  | 'stub'
  | 'http';

/** How clients submit. */
export interface Shape {
  readonly connections: number;
  /** Number of pending calls on each connection. */
  readonly inFlight: number;
  readonly payloadBytes: number;
  /** For clients and workers. Default: the usual driver of the system. */
  readonly driver?: DriverName;
  /** True: the whole cycles of go-cycles.ts, instead of a driver. */
  readonly inGo?: boolean;
}

/** The shape of W1 and W2. */
export const PIPELINED: Shape = { connections: 8, inFlight: 64, payloadBytes: PAYLOAD_BYTES };

/** Distance at which payloads repeat. It exceeds the windows of the compressions that servers use. */
const REPEAT_BYTES = 8 * 1024 * 1024;

/** Returns random payloads to use in turn. There is only one of `PAYLOAD_BYTES`, so that drivers can prepare its packets. */
export function randomPayloads(bytes: number): Buffer[] {
  const count = bytes === PAYLOAD_BYTES ? 1 : Math.ceil(REPEAT_BYTES / bytes);
  const all = randomBytes(count * bytes);
  return Array.from({ length: count }, (_, i) => all.subarray(i * bytes, (i + 1) * bytes));
}
