import type { Socket } from 'node:net';
import {
  HEADER_BYTES,
  isHttpRequest,
  packet,
  REQUEST_MAGIC,
  response,
  PACKET_TYPE as T,
} from '../../../../server/api/gearman/packets.js';
import { doubledMs } from '../../../../shared/common/doubling.js';
import { FitnessCheck } from './fitness.js';
import type { Nodes } from './nodes.js';
import { firstArgument, LINE_HEAD_BYTES, Outlet, type Piece, Splitter, TEXT } from './pieces.js';
import { RelayedWorker } from './relayed-worker.js';

const RECONNECT_MS_MIN = 25;
const RECONNECT_MS_MAX = 2_000;
/** Limit of the answers that a program has not read. */
const UNREAD_BYTES_MAX = 16 << 20;
const EXCEPTIONS = 'exceptions';
const ANSWERS: ReadonlySet<number> = new Set([
  T.JOB_CREATED,
  T.WORK_COMPLETE,
  T.WORK_FAIL,
  T.STATUS_RES,
  T.STATUS_RES_UNIQUE,
  T.ECHO_RES,
]);
/** Requests that are answered twice: with the handle, and with the outcome. */
const FOREGROUND: ReadonlySet<number> = new Set([
  T.SUBMIT_JOB,
  T.SUBMIT_JOB_HIGH,
  T.SUBMIT_JOB_LOW,
  T.SUBMIT_REDUCE_JOB,
]);
const REFUSAL = /^(UNAUTHENTICATED|PERMISSION_DENIED)$/;
const OUTAGE = /^(NO_LEADER|OUTCOME_UNKNOWN|SERVER_SHUTTING_DOWN)$/;

function beginsHttp({ type, isFirst, bytes }: Piece): boolean {
  return type === TEXT && isFirst && isHttpRequest(bytes.toString('latin1', 0, LINE_HEAD_BYTES));
}

/**
 * One connection to the local port, and its connection to a node. If the node is lost, the relay continues at another one. It
 * closes the local connection only if a client still expects an answer, because no request is sent twice.
 */
export class Relay {
  readonly worker: RelayedWorker;
  readonly #nodes: Nodes;
  readonly #local: Outlet;
  #node: Outlet | undefined;
  /** Pieces from the program that wait for a node. */
  #pending: Piece[] = [];
  /** Packets that each node must get, by type. */
  readonly #options = new Map<number, Buffer>();
  /** At least the number of answers that a client expects. An ERROR is not subtracted, because it may belong to no request. */
  #expected = 0;
  #isConnecting = false;
  #reconnectMs = 0;
  #isRefused = false;
  #hasLocalEnded = false;

  /** `identify` is called once, when the connection turns out to be a worker. The worker gets no job before it has resolved. */
  constructor(socket: Socket, nodes: Nodes, identify: (worker: RelayedWorker) => Promise<void>) {
    this.#nodes = nodes;
    this.#local = new Outlet(socket);
    this.worker = new RelayedWorker(this.#local, {
      identify: () => identify(this.worker),
      confirmed: () => {
        this.#reconnectMs = 0;
        nodes.error = '';
      },
    });
    const splitter = new Splitter();
    const ended = (): void => {
      this.#hasLocalEnded = true;
      this.#advance();
    };
    socket.on('data', (chunk: Buffer) => {
      const pieces = splitter.push(chunk);
      // Left to the node, the rest of the request would go to the next node, as commands.
      if (pieces.some(beginsHttp)) socket.destroy();
      else this.#pending = this.#pending.concat(pieces);
      this.#advance();
    });
    socket.on('drain', () => this.#limitReading());
    socket.on('end', ended).on('close', ended);
  }

  #advance(): void {
    const blocked = this.#pending.findIndex((piece) => !this.#fromProgram(piece));
    this.#pending = blocked < 0 ? [] : this.#pending.slice(blocked);
    if (this.#hasLocalEnded && blocked < 0) {
      // The node still gets the last outcome, and a client that has closed only its own direction gets its answers.
      (this.#node ?? this.#local).socket.end();
      this.worker.end();
    } else if (this.#node === undefined && (blocked >= 0 || this.worker.needsNode)) void this.#connect();
    this.worker.advance();
    this.#limitReading();
  }

  /** Returns false if the piece must wait for a node. */
  #fromProgram(piece: Piece): boolean {
    const node = this.#node;
    if (!piece.isFirst) {
      // Otherwise the first piece was dropped, or went to a node that was lost since.
      if (node?.isInsidePacket) node.forward(piece);
      return true;
    }
    if (this.#takeOption(piece) || this.worker.fromProgram(piece)) return true;
    if (node === undefined) return false;
    this.#expected += piece.type === TEXT ? Infinity : FOREGROUND.has(piece.type) ? 2 : 1;
    node.forward(piece);
    return true;
  }

  /** The option is confirmed here, because the PHP extension waits for that before it does anything else. */
  #takeOption(piece: Piece): boolean {
    const isOption = piece.type === T.OPTION_REQ && firstArgument(piece).toLowerCase() === EXCEPTIONS;
    if (!piece.isLast || (!isOption && piece.type !== T.SET_CLIENT_ID)) return false;
    const bytes = isOption ? packet(REQUEST_MAGIC, T.OPTION_REQ, [EXCEPTIONS]) : Buffer.from(piece.bytes);
    if (isOption) this.#local.insert(response(T.OPTION_RES, [firstArgument(piece)]));
    this.#options.set(piece.type, bytes);
    this.#node?.insert(bytes);
    return true;
  }

  #fromNode(piece: Piece): void {
    const isForProgram = piece.isFirst ? this.#isForProgram(piece) : this.#local.isInsidePacket;
    if (isForProgram) this.#local.forward(piece);
  }

  #isForProgram(piece: Piece): boolean {
    if (piece.type === T.OPTION_RES || !this.worker.fromNode(piece)) return false;
    if (ANSWERS.has(piece.type)) {
      this.#expected--;
      this.#reconnectMs = 0;
      this.#nodes.error = '';
    }
    if (piece.type !== T.ERROR) return true;
    const code = firstArgument(piece);
    // Workers exit at an error that they do not expect.
    const isHidden = OUTAGE.test(code) && this.#expected === 0;
    this.#isRefused ||= REFUSAL.test(code);
    if (isHidden || REFUSAL.test(code))
      this.#nodes.report(piece.bytes.toString('utf8', HEADER_BYTES).replace('\0', ': '));
    return !isHidden;
  }

  async #connect(): Promise<void> {
    if (this.#isConnecting) return;
    this.#isConnecting = true;
    if (this.#reconnectMs > 0) await new Promise((resolve) => setTimeout(resolve, this.#reconnectMs));
    this.#reconnectMs = Math.max(RECONNECT_MS_MIN, doubledMs(this.#reconnectMs, 1, RECONNECT_MS_MAX));
    const socket = await this.#nodes.connect();
    this.#isConnecting = false;
    if (socket !== undefined) this.#use(socket);
    else if (this.#pending.length > 0) this.#close();
    this.#advance();
  }

  #use(socket: Socket): void {
    const node = new Outlet(socket);
    const splitter = new Splitter();
    const search = this.#nodes.replacementFor(socket);
    let replacement: Socket | undefined;
    const fitness = new FitnessCheck(node, () => {
      // A lease ends with its connection, and the node may still recover.
      if (!this.worker.hasLease) replacement ??= search();
      if (replacement !== undefined)
        socket.destroy(new Error('silent or without a leader, and another node is fit'));
    });
    this.#node = node;
    for (const bytes of this.#options.values()) node.insert(bytes);
    this.worker.connected(node);
    socket.on('data', (chunk: Buffer) => {
      for (const piece of splitter.push(chunk))
        if (!piece.isFirst || !fitness.take(piece)) this.#fromNode(piece);
      this.worker.advance();
      this.#limitReading();
    });
    socket.on('drain', () => this.#limitReading());
    socket.on('close', () => {
      this.#node = undefined;
      if (this.#expected > 0 || this.#isRefused || this.#local.isInsidePacket) this.#close();
      this.worker.disconnected();
      if (this.#hasLocalEnded) replacement?.destroy();
      else if (replacement?.writable) this.#use(replacement);
      this.#advance();
    });
  }

  /** The program still gets the answers that have arrived. Its further requests are dropped. */
  #close(): void {
    this.#pending = [];
    this.#hasLocalEnded = true;
    this.#local.socket.removeAllListeners('data').end();
  }

  /** Reads each side no faster than the other side takes the bytes. */
  #limitReading(): void {
    const local = this.#local.socket;
    const node = this.#node?.socket;
    if (local.writableLength > UNREAD_BYTES_MAX) local.destroy();
    if (this.#pending.length > 0 || node?.writableNeedDrain) local.pause();
    else local.resume();
    if (local.writableNeedDrain) node?.pause();
    else node?.resume();
  }
}
