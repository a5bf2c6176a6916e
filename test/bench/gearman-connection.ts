import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { HEADER_BYTES, PACKET_TYPE, REQUEST_MAGIC } from '../../src/server/api/gearman/packets.js';

/** A connection to a Gearman server. It passes packets on without creating an object for each. */
export class GearmanConnection {
  readonly socket: Socket;
  /** Called for each packet with its type and the position of its body. */
  readonly #onPacket: (type: number, bytes: Buffer, from: number, to: number) => void;
  /** Called after all packets of a read were handled. */
  readonly #afterRead: () => void;
  /** Beginning of a packet that is not complete yet; null if there is none. */
  #rest: Buffer | null = null;

  private constructor(
    socket: Socket,
    onPacket: (type: number, bytes: Buffer, from: number, to: number) => void,
    afterRead: () => void,
  ) {
    this.socket = socket;
    this.#onPacket = onPacket;
    this.#afterRead = afterRead;
    socket.setNoDelay(true);
    socket.on('data', (bytes: Buffer) => this.#read(bytes));
    socket.on('error', (error) => {
      throw error;
    });
  }

  static async open(
    address: string,
    onPacket: (type: number, bytes: Buffer, from: number, to: number) => void,
    afterRead: () => void = () => {},
  ): Promise<GearmanConnection> {
    const [host, port] = address.split(':') as [string, string];
    const socket = connect(Number(port), host);
    await once(socket, 'connect');
    return new GearmanConnection(socket, onPacket, afterRead);
  }

  #read(received: Buffer): void {
    const bytes = this.#rest === null ? received : Buffer.concat([this.#rest, received]);
    let at = 0;
    while (bytes.length - at >= HEADER_BYTES) {
      const end = at + HEADER_BYTES + bytes.readUInt32BE(at + 8);
      if (end > bytes.length) break;
      this.#onPacket(bytes.readUInt32BE(at + 4), bytes, at + HEADER_BYTES, end);
      at = end;
    }
    this.#rest = at === bytes.length ? null : bytes.subarray(at);
    this.#afterRead();
  }
}

/** Throws an error for an unexpected packet. */
export function throwUnexpected(bytes: Buffer, from: number, to: number): never {
  throw new Error(`unexpected packet from the server: ${bytes.toString('latin1', from, to)}`);
}

/** Creates a WORK_COMPLETE packet with an empty result for the job of a JOB_ASSIGN packet. */
export function complete(bytes: Buffer, from: number, to: number): Buffer {
  const size = bytes.indexOf(0, from) + 1 - from;
  if (size <= 0 || from + size > to) throwUnexpected(bytes, from, to);
  const done = Buffer.allocUnsafe(HEADER_BYTES + size);
  done.writeUInt32BE(REQUEST_MAGIC, 0);
  done.writeUInt32BE(PACKET_TYPE.WORK_COMPLETE, 4);
  done.writeUInt32BE(size, 8);
  bytes.copy(done, HEADER_BYTES, from, from + size);
  return done;
}
