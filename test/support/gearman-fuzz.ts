import {
  HEADER_BYTES,
  PACKET_TYPE,
  type PacketType,
  packet,
  REQUEST_MAGIC,
} from '../../src/server/api/gearman/packets.js';

/** Start time for SUBMIT_JOB_EPOCH: 24 hours from now, in Unix seconds, as text. */
const tomorrow = String(Math.floor(Date.now() / 1_000) + 86_400);

/** A well-formed packet of every type, including those that only a server sends, and text commands. */
const VALID_PACKETS: readonly Buffer[] = [
  ...(
    [
      [PACKET_TYPE.CAN_DO, 'fuzz'],
      [PACKET_TYPE.CANT_DO, 'fuzz'],
      [PACKET_TYPE.RESET_ABILITIES],
      [PACKET_TYPE.PRE_SLEEP],
      [PACKET_TYPE.NOOP],
      [PACKET_TYPE.SUBMIT_JOB, 'fuzz', 'unique', 'payload'],
      [PACKET_TYPE.JOB_CREATED, 'H:test:1'],
      [PACKET_TYPE.GRAB_JOB],
      [PACKET_TYPE.NO_JOB],
      [PACKET_TYPE.JOB_ASSIGN, 'H:test:1', 'fuzz', 'payload'],
      [PACKET_TYPE.WORK_STATUS, 'H:test:1', '1', '2'],
      [PACKET_TYPE.WORK_COMPLETE, 'H:test:1', 'result'],
      [PACKET_TYPE.WORK_FAIL, 'H:test:1'],
      [PACKET_TYPE.GET_STATUS, 'H:test:1'],
      [PACKET_TYPE.ECHO_REQ, 'echo'],
      [PACKET_TYPE.ECHO_RES, 'echo'],
      [PACKET_TYPE.SUBMIT_JOB_BG, 'fuzz', '-', 'payload'],
      [PACKET_TYPE.ERROR, 'CODE', 'text'],
      [PACKET_TYPE.STATUS_RES, 'H:test:1', '1', '1', '1', '2'],
      [PACKET_TYPE.SUBMIT_JOB_HIGH, 'fuzz', '', ''],
      [PACKET_TYPE.SET_CLIENT_ID, 'me'],
      [PACKET_TYPE.CAN_DO_TIMEOUT, 'fuzz', '1000'],
      [PACKET_TYPE.ALL_YOURS],
      [PACKET_TYPE.WORK_EXCEPTION, 'H:test:1', 'exception'],
      [PACKET_TYPE.OPTION_REQ, 'exceptions'],
      [PACKET_TYPE.OPTION_RES, 'exceptions'],
      [PACKET_TYPE.WORK_DATA, 'H:test:1', 'data'],
      [PACKET_TYPE.WORK_WARNING, 'H:test:1', 'warning'],
      [PACKET_TYPE.GRAB_JOB_UNIQ],
      [PACKET_TYPE.JOB_ASSIGN_UNIQ, 'H:test:1', 'fuzz', 'unique', 'payload'],
      [PACKET_TYPE.SUBMIT_JOB_HIGH_BG, 'fuzz', 'unique', 'payload'],
      [PACKET_TYPE.SUBMIT_JOB_LOW, 'fuzz', 'unique', 'payload'],
      [PACKET_TYPE.SUBMIT_JOB_LOW_BG, 'fuzz', 'unique', 'payload'],
      // The month is invalid, so that most mutations create no schedule.
      [PACKET_TYPE.SUBMIT_JOB_SCHED, 'fuzz', 'unique', '0', '0', '1', '13', '', 'payload'],
      [PACKET_TYPE.SUBMIT_JOB_EPOCH, 'fuzz', '', tomorrow, 'payload'],
      [PACKET_TYPE.SUBMIT_REDUCE_JOB, 'fuzz', '', 'reducer', '', 'payload'],
      [PACKET_TYPE.SUBMIT_REDUCE_JOB_BACKGROUND, 'fuzz', '', 'reducer', '', 'payload'],
      [PACKET_TYPE.GRAB_JOB_ALL],
      [PACKET_TYPE.JOB_ASSIGN_ALL, 'H:test:1', 'fuzz', 'unique', 'reducer', 'payload'],
      [PACKET_TYPE.GET_STATUS_UNIQUE, 'unique'],
      [PACKET_TYPE.STATUS_RES_UNIQUE, 'unique', '1', '1', '1', '2', '0'],
    ] as readonly (readonly [PacketType, ...string[]])[]
  ).map(([type, ...args]) => packet(REQUEST_MAGIC, type, args)),
  ...['status', 'workers', 'show jobs', 'cancel job H:test:1', 'version', 'prioritystatus', 'maxqueue'].map(
    (line) => Buffer.from(`${line}\r\n`),
  ),
];

/** Generates mutated packets. Equal seeds give equal packets, apart from the time `tomorrow`. */
export class Mutations {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Returns a random integer from 0 to `limit - 1`. */
  below(limit: number): number {
    // xorshift32. A state of zero would never change.
    let x = this.#state || 1;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#state = x >>> 0;
    return Math.floor((this.#state / 2 ** 32) * limit);
  }

  /** Returns a copy of one of `VALID_PACKETS`, changed by one to three mutations. */
  next(): Buffer {
    let bytes: Buffer = Buffer.from(this.#validPacket());
    for (let n = this.below(3); n >= 0; n--) bytes = this.#mutated(bytes);
    return bytes;
  }

  #validPacket(): Buffer {
    return VALID_PACKETS[this.below(VALID_PACKETS.length)]!;
  }

  #mutated(bytes: Buffer): Buffer {
    const end = bytes.length;
    switch (this.below(12)) {
      case 0: // Truncated: the following packet becomes a part of this one.
        return bytes.subarray(0, this.below(end));
      case 1: {
        // Spliced: the head of one packet and the tail of another.
        const other = this.#validPacket();
        return Buffer.concat([bytes.subarray(0, this.below(end)), other.subarray(this.below(other.length))]);
      }
      case 2: // A wrong length, sometimes far too large.
        if (end >= HEADER_BYTES) {
          const size = this.below(4) === 0 ? this.below(2 ** 32) : this.below(2 * end);
          bytes.writeUInt32BE(size, 8);
        }
        return bytes;
      case 3: // Another packet type.
        if (end >= HEADER_BYTES) bytes.writeUInt32BE(this.below(46), 4);
        return bytes;
      case 4: // A flipped bit anywhere, including the header.
        if (end > 0) bytes[this.below(end)]! ^= 1 << this.below(8);
        return bytes;
      case 5:
      case 6:
        return this.#dropArgument(bytes);
      case 7: // An additional separator, which adds an argument or splits one.
        return this.#withBody(bytes, (body) => {
          const at = this.below(body.length + 1);
          return Buffer.concat([body.subarray(0, at), Buffer.of(0), body.subarray(at)]);
        });
      case 8: // Up to 599 additional bytes, which can make a name or an id too long.
        return this.#withBody(bytes, (body) => {
          const at = this.below(body.length + 1);
          const more = Buffer.alloc(this.below(600), this.below(256));
          return Buffer.concat([body.subarray(0, at), more, body.subarray(at)]);
        });
      default: // A flipped bit in the body.
        if (end > HEADER_BYTES) bytes[HEADER_BYTES + this.below(end - HEADER_BYTES)]! ^= 1 << this.below(8);
        return bytes;
    }
  }

  /** Changes the body and corrects the length in the header. */
  #withBody(bytes: Buffer, change: (body: Buffer) => Buffer): Buffer {
    if (bytes.length < HEADER_BYTES || bytes[0] !== 0) return bytes;
    const body = change(bytes.subarray(HEADER_BYTES));
    const changed = Buffer.concat([bytes.subarray(0, HEADER_BYTES), body]);
    changed.writeUInt32BE(body.length, 8);
    return changed;
  }

  #dropArgument(bytes: Buffer): Buffer {
    return this.#withBody(bytes, (body) => {
      const args = body.toString('latin1').split('\0');
      args.splice(this.below(args.length), 1);
      return Buffer.from(args.join('\0'), 'latin1');
    });
  }
}
