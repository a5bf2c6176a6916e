/** Splits and joins the streams of a Gearman connection. A large packet is never held as a whole. */
import type { Socket } from 'node:net';
import { HEADER_BYTES } from '../../../../server/api/gearman/packets.js';

/** Type of a line of the text protocol. */
export const TEXT = -1;
/** The first piece of a packet has this number of bytes of its body, or all of them. That covers any handle or function name. */
export const HEAD_BYTES = 1_024;
/** The first piece of a line has this number of its bytes, or all of them. That covers any method of HTTP. */
export const LINE_HEAD_BYTES = 8;
const LINE_FEED = 10;

/** A part of a packet or line. The first piece of a packet begins with its header. */
export interface Piece {
  readonly type: number;
  readonly bytes: Buffer;
  readonly isFirst: boolean;
  readonly isLast: boolean;
}

export class Splitter {
  /** Beginning of a packet whose first piece is incomplete. */
  #begun: Buffer | undefined;
  #type = TEXT;
  /** Missing bytes of the current packet; infinite within a line. */
  #left = 0;

  push(chunk: Buffer): Piece[] {
    const pieces: Piece[] = [];
    let rest = this.#begun === undefined ? chunk : Buffer.concat([this.#begun, chunk]);
    this.#begun = undefined;
    while (rest.length > 0) {
      const isFirst = this.#left === 0;
      if (isFirst && !this.#begin(rest)) {
        this.#begun = rest;
        break;
      }
      if (this.#type === TEXT) this.#left = rest.indexOf(LINE_FEED) + 1 || Infinity;
      const bytes = rest.subarray(0, Math.min(this.#left, rest.length));
      this.#left -= bytes.length;
      pieces.push({ type: this.#type, bytes, isFirst, isLast: this.#left === 0 });
      rest = rest.subarray(bytes.length);
    }
    return pieces;
  }

  /** Returns false if more bytes are needed. */
  #begin(bytes: Buffer): boolean {
    this.#type = TEXT;
    if (bytes[0] !== 0) return bytes.length >= LINE_HEAD_BYTES || bytes.includes(LINE_FEED);
    if (bytes.length < HEADER_BYTES) return false;
    const size = bytes.readUInt32BE(8);
    if (bytes.length < HEADER_BYTES + Math.min(size, HEAD_BYTES)) return false;
    this.#type = bytes.readUInt32BE(4);
    this.#left = HEADER_BYTES + size;
    return true;
  }
}

/** Returns the first argument in the first piece of a packet, with one character for each byte. */
export function firstArgument({ bytes }: Piece): string {
  const head = bytes.subarray(HEADER_BYTES, HEADER_BYTES + HEAD_BYTES);
  const end = head.indexOf(0);
  return head.toString('latin1', 0, end < 0 ? head.length : end);
}

/** Writes forwarded pieces to a socket, and packets of the agent between them. The writes of one tick are sent together. */
export class Outlet {
  readonly socket: Socket;
  /** True while a forwarded packet is incomplete. */
  isInsidePacket = false;
  readonly #deferred: Buffer[] = [];

  constructor(socket: Socket) {
    this.socket = socket;
  }

  forward({ bytes, isLast }: Piece): void {
    this.#write(bytes);
    this.isInsidePacket = !isLast;
    if (isLast) for (const packet of this.#deferred.splice(0)) this.#write(packet);
  }

  insert(packet: Buffer): void {
    if (this.isInsidePacket) this.#deferred.push(packet);
    else this.#write(packet);
  }

  #write(bytes: Buffer): void {
    const { socket } = this;
    if (!socket.writable) return;
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    socket.write(bytes);
  }
}
