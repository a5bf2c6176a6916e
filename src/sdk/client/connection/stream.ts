import type { EventEmitter } from 'node:events';
import type { Monitor } from './monitor.js';

/** Method of a generated service definition. */
export interface Method<Q, R> {
  readonly path: string;
  readonly requestSerialize: (value: Q) => Buffer;
  /** Returns the bytes of a message without a copy of its payloads. */
  readonly requestParts?: (value: Q) => Uint8Array[];
  readonly responseDeserialize: (value: Buffer) => R;
}

/** A call with messages in both directions, on either transport. It emits `data` and `drain`, and at last `status`. */
export interface Stream<Q> extends EventEmitter {
  /** Reads the reports of the node that carries the stream. */
  readonly monitor: Monitor;
  /** True while written messages would wait for a handshake. `open` or `status` follows. */
  readonly isOpening?: boolean;
  /** See `Keepalive.liveBytes`. */
  liveBytes(): number;
  /** Returns false if the caller should wait for `drain`. */
  write(message: Q): boolean;
  /** The half close. */
  end(): void;
  cancel(): void;
}

/** The call of an upload or download. It also emits `progress` if the node reports that it takes the messages. */
export interface Transfer<Q> extends Stream<Q> {
  /** Stops reading from the node. A few further messages may follow. */
  pause(): void;
  resume(): void;
}
