/** Notices a frozen or isolated node by the option `fit`. Each connection asks for itself, because a balancer may be in between. */
import type { Socket } from 'node:net';
import { PATIENCE_MS, TICK_MS, UNFIT_MS } from '../../../../sdk/client/connection/monitor.js';
import {
  FIT_OPTION,
  packet,
  REQUEST_MAGIC,
  PACKET_TYPE as T,
} from '../../../../server/api/gearman/packets.js';
import { firstArgument, type Outlet, type Piece, Splitter } from './pieces.js';

const QUESTION = packet(REQUEST_MAGIC, T.OPTION_REQ, [FIT_OPTION]);
/** Time between the answer of a fit node and the next question, milliseconds. */
const INTERVAL_MS = 300;
/** Amount of data that can delay a question at a healthy node, for example while an upload waits for its turn, bytes. */
const BACKLOG_BYTES = 32 << 10;

const isFitAnswer = (piece: Piece): boolean =>
  piece.type === T.OPTION_RES && firstArgument(piece) === FIT_OPTION;

/** The questions on the connection of a relay. At most one is unanswered. */
export class FitnessCheck {
  readonly #node: Outlet;
  #state: 'answered' | 'asked' | 'unsupported' = 'answered';
  /** Time since the last answer of a fit node, milliseconds. */
  #sinceFitMs = 0;
  /** Bytes in both directions up to the last answer. */
  #answeredBytes = 0;

  /** `overdue` is called at each tick while the answer of a fit node is overdue. */
  constructor(node: Outlet, overdue: () => void) {
    this.#node = node;
    const timer = setInterval(() => this.#tick() && overdue(), TICK_MS).unref();
    node.socket.once('close', () => clearInterval(timer));
  }

  /** Returns true if the packet answers the question. A node with `node-sick-ms` 0 rejects the option. */
  take(piece: Piece): boolean {
    if (this.#state !== 'asked' || (piece.type !== T.OPTION_RES && piece.type !== T.ERROR)) return false;
    const text = firstArgument(piece);
    if (!text.endsWith(FIT_OPTION) && text !== 'UNKNOWN_OPTION') return false;
    this.#state = piece.type === T.ERROR ? 'unsupported' : 'answered';
    this.#answeredBytes = this.#bytes;
    this.#sinceFitMs = isFitAnswer(piece) ? 0 : Math.max(this.#sinceFitMs, INTERVAL_MS + UNFIT_MS);
    return true;
  }

  get #bytes(): number {
    return this.#node.socket.bytesRead + this.#node.socket.bytesWritten;
  }

  #tick(): boolean {
    const { socket, isInsidePacket } = this.#node;
    if (this.#state === 'unsupported' || isInsidePacket || socket.isPaused() || !socket.writable)
      return false;
    this.#sinceFitMs += TICK_MS;
    const hasBacklog = this.#bytes - this.#answeredBytes > BACKLOG_BYTES;
    if (this.#state === 'answered' && (this.#sinceFitMs >= INTERVAL_MS || hasBacklog)) {
      this.#state = 'asked';
      this.#node.insert(QUESTION);
    }
    return this.#sinceFitMs >= INTERVAL_MS + PATIENCE_MS && !hasBacklog;
  }
}

/** A connection of a search. It repeats the question until its node is fit. */
export class Candidate {
  #socket: Socket | undefined;
  #wasFit = false;
  #isClosed = false;

  constructor(opening: Promise<Socket>) {
    opening.then(
      (socket) => this.#ask(socket),
      () => {},
    );
  }

  get fitness(): 'fit' | 'unfit' {
    return this.#wasFit && this.#socket!.writable ? 'fit' : 'unfit';
  }

  close(): void {
    this.#isClosed = true;
    this.#socket?.destroy();
  }

  /** Hands over the connection to a fit node. No answer is outstanding on it. */
  release(): Socket {
    return this.#socket!.removeAllListeners('data');
  }

  #ask(socket: Socket): void {
    const splitter = new Splitter();
    this.#socket = socket.on('error', () => {});
    socket.on('data', (chunk: Buffer) => {
      for (const piece of splitter.push(chunk)) {
        this.#wasFit = isFitAnswer(piece);
        if (!this.#wasFit && piece.type === T.OPTION_RES) setTimeout(() => socket.write(QUESTION), TICK_MS);
      }
    });
    if (this.#isClosed) socket.destroy();
    else socket.write(QUESTION);
  }
}
