import { NO_BYTES } from '../../../shared/base/bytes.js';
import { HEADER_BYTES, isHttpRequest, REQUEST_MAGIC, RESPONSE_MAGIC, TYPE_MAX } from './packets.js';

/** Events of a decoder. They are called in the order of the bytes, within a call of `push` or `resume`. */
export interface DecoderEvents {
  /** The header of a request is complete. Its body has `size` bytes, none of which has been decoded. */
  header?(type: number, size: number): void;
  /** A complete packet with a type from 1 to 42. The callee owns `body`. */
  packet(type: number, body: Buffer): void;
  /**
   * A packet larger than `bodyBytesMax` has started. `size` is the length of its body. `head` holds the first
   * `argumentsBytesMax` bytes and belongs to the callee. The rest of the body goes to the returned receiver. If the callee
   * returns null, the rest is skipped and `tooLarge` is called at its end.
   */
  large(type: number, size: number, head: Buffer): LargeBody | null;
  /** A text line without its line end. Each character stands for one byte. */
  text(line: string): void;
  /** A packet with the magic code of a response. Its body was skipped. */
  responseMagic(type: number): void;
  /** A packet for which `large` returned null. Called once its body was skipped. `head` holds its first bytes. */
  tooLarge(type: number, size: number, head: Buffer): void;
  /** The input is invalid, and the start of the next packet or line cannot be found. The decoder ignores all further bytes. */
  broken(reason: string): void;
}

/** Receives the body of one large packet after its head, in parts. */
export interface LargeBody {
  /** The callee owns `bytes`. */
  chunk(bytes: Buffer): void;
  /** The body is complete. Not called if the stream ends earlier. */
  end(): void;
}

export interface DecoderLimits {
  /** Largest body that is buffered until it is complete, bytes. A larger packet is reported as `large`. */
  readonly bodyBytesMax: number;
  /** Largest size of the arguments before the payload, bytes. */
  readonly argumentsBytesMax: number;
  /** Largest text command, bytes. */
  readonly lineBytesMax: number;
}

/** Parts below this size are copied or joined, so that they do not keep a large buffer alive. */
const PART_BYTES = 256;
const LF = 10;
const CR = 13;

/**
 * Splits a byte stream into binary packets and text lines. Both may be mixed, and the stream may be cut at any byte.
 *
 *     between ──(NUL)──▶ header ──▶ body ──▶ between
 *        │                  ├─────▶ head ──▶ streamed ──▶ between
 *        │                  │          └───▶ skipped ──▶ between
 *        │                  └─────▶ skipped ──▶ between
 *        └──(anything else)──▶ line ──▶ between
 *
 * Memory use depends on the bytes received, not on the length that a header claims.
 */
export class Decoder {
  readonly #events: DecoderEvents;
  readonly #limits: DecoderLimits;
  readonly #header = Buffer.alloc(HEADER_BYTES);
  #headerBytes = 0;
  #state: 'between' | 'header' | 'body' | 'head' | 'streamed' | 'skipped' | 'line' | 'broken' = 'between';
  #type = 0;
  #magic = 0;
  #size = 0;
  /** Bytes of the current packet's body that have not arrived yet. */
  #remaining = 0;
  #head = NO_BYTES;
  #receiver: LargeBody | null = null;
  #parts: Buffer[] = [];
  #partsBytes = 0;
  /** Bytes that are not decoded because of `pause`. Null unless the decoder is paused. */
  #unread: Buffer[] | null = null;

  constructor(events: DecoderEvents, limits: DecoderLimits) {
    this.#events = events;
    this.#limits = limits;
  }

  /** True between packets and lines. */
  get idle(): boolean {
    return this.#state === 'between';
  }

  /** Buffered bytes of an incomplete packet or line. */
  get heldBytes(): number {
    return this.#headerBytes + this.#partsBytes + this.#head.length;
  }

  /** True within a packet that will be reported by `packet`. */
  get isBuffering(): boolean {
    return this.#state === 'body';
  }

  /** True within a packet whose parts go to a `LargeBody`. */
  get isStreaming(): boolean {
    return this.#state === 'streamed';
  }

  /** Bytes of the present packet's body that have not arrived. */
  get missingBytes(): number {
    return this.#remaining;
  }

  get isPaused(): boolean {
    return this.#unread !== null;
  }

  /** Stops decoding after the current event. The decoder keeps further bytes, so the caller must stop reading. */
  pause(): void {
    this.#unread ??= [];
  }

  /** Pauses for good, and releases the buffered bytes. */
  stop(): void {
    this.#unread = [];
    this.#releaseParts();
  }

  resume(): void {
    const unread = this.#unread ?? [];
    this.#unread = null;
    for (const bytes of unread) this.push(bytes);
  }

  /** Skips the body of the packet at whose header the decoder was paused. Calls `done` at the end of the body. */
  skipBody(done: () => void): void {
    this.#receiver = { chunk() {}, end: done };
    this.#state = 'streamed';
    if (this.#remaining === 0) this.#streamEnded();
  }

  push(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length || (this.#state === 'body' && this.#remaining === 0)) {
      if (this.#unread !== null) {
        this.#unread.push(bytes.subarray(at));
        return;
      }
      switch (this.#state) {
        case 'between':
          this.#state = bytes[at] === 0 ? 'header' : 'line';
          break;
        case 'header':
          at = this.#takeHeader(bytes, at);
          break;
        case 'body':
          at = this.#takeBody(bytes, at);
          break;
        case 'head':
          at = this.#takeHead(bytes, at);
          break;
        case 'streamed':
          at = this.#takeStreamed(bytes, at);
          break;
        case 'skipped':
          at = this.#takeSkipped(bytes, at);
          break;
        case 'line':
          at = this.#takeLine(bytes, at);
          break;
        case 'broken':
          return;
      }
    }
  }

  #takeHeader(bytes: Buffer, at: number): number {
    const taken = Math.min(HEADER_BYTES - this.#headerBytes, bytes.length - at);
    bytes.copy(this.#header, this.#headerBytes, at, at + taken);
    this.#headerBytes += taken;
    if (this.#headerBytes < HEADER_BYTES) return at + taken;
    this.#headerBytes = 0;
    this.#magic = this.#header.readUInt32BE(0);
    this.#type = this.#header.readUInt32BE(4);
    this.#size = this.#header.readUInt32BE(8);
    this.#remaining = this.#size;
    if (this.#magic !== REQUEST_MAGIC && this.#magic !== RESPONSE_MAGIC) {
      this.#break('invalid magic code: the first bytes are not a packet');
    } else if (this.#type === 0 || this.#type > TYPE_MAX) {
      this.#break(`unknown packet type ${this.#type}`);
    } else if (this.#magic === RESPONSE_MAGIC) {
      this.#state = 'skipped';
      if (this.#remaining === 0) this.#skipEnded();
    } else {
      this.#state = this.#size > this.#limits.bodyBytesMax ? 'head' : 'body';
      this.#events.header?.(this.#type, this.#size);
    }
    return at + taken;
  }

  #takeBody(bytes: Buffer, at: number): number {
    const taken = Math.min(this.#remaining, bytes.length - at);
    this.#remaining -= taken;
    if (this.#remaining > 0) {
      this.#keep(bytes.subarray(at, at + taken));
      return at + taken;
    }
    let body = bytes.subarray(at, at + taken);
    if (this.#parts.length > 0) {
      this.#keep(body);
      body = this.#joinParts();
    }
    this.#state = 'between';
    this.#events.packet(this.#type, body);
    return at + taken;
  }

  #takeHead(bytes: Buffer, at: number): number {
    const size = Math.min(this.#size, this.#limits.argumentsBytesMax);
    const taken = Math.min(size - this.#partsBytes, bytes.length - at);
    this.#keep(Buffer.from(bytes.subarray(at, at + taken)));
    this.#remaining -= taken;
    if (this.#partsBytes < size) return at + taken;
    const head = this.#joinParts();
    this.#receiver = this.#events.large(this.#type, this.#size, head);
    if (this.#receiver === null) {
      this.#head = head;
      this.#state = 'skipped';
      if (this.#remaining === 0) this.#skipEnded();
    } else {
      this.#state = 'streamed';
      if (this.#remaining === 0) this.#streamEnded();
    }
    return at + taken;
  }

  #takeStreamed(bytes: Buffer, at: number): number {
    const taken = Math.min(this.#remaining, bytes.length - at);
    this.#remaining -= taken;
    this.#receiver!.chunk(bytes.subarray(at, at + taken));
    if (this.#remaining === 0) this.#streamEnded();
    return at + taken;
  }

  #streamEnded(): void {
    const receiver = this.#receiver!;
    this.#receiver = null;
    this.#state = 'between';
    receiver.end();
  }

  #takeSkipped(bytes: Buffer, at: number): number {
    const taken = Math.min(this.#remaining, bytes.length - at);
    this.#remaining -= taken;
    if (this.#remaining === 0) this.#skipEnded();
    return at + taken;
  }

  #skipEnded(): void {
    const head = this.#head;
    this.#head = NO_BYTES;
    this.#state = 'between';
    if (this.#magic === RESPONSE_MAGIC) this.#events.responseMagic(this.#type);
    else this.#events.tooLarge(this.#type, this.#size, head);
  }

  #takeLine(bytes: Buffer, at: number): number {
    const end = bytes.indexOf(LF, at);
    const stop = end < 0 ? bytes.length : end;
    if (this.#partsBytes + stop - at > this.#limits.lineBytesMax) {
      this.#break(`a line is longer than ${this.#limits.lineBytesMax} bytes`);
      return bytes.length;
    }
    this.#keep(bytes.subarray(at, stop));
    if (end < 0) return stop;
    const line = this.#joinParts();
    this.#state = 'between';
    const length = line.at(-1) === CR ? line.length - 1 : line.length;
    const text = line.toString('latin1', 0, length);
    if (isHttpRequest(text))
      this.#break('an HTTP request has arrived at the Gearman port: use the HTTP port');
    else this.#events.text(text);
    return end + 1;
  }

  #keep(part: Buffer): void {
    // Small parts are joined, so that a body that arrives byte by byte does not need an object for each byte.
    const last = this.#parts.at(-1);
    if (last !== undefined && last.length + part.length <= PART_BYTES) {
      this.#parts[this.#parts.length - 1] = Buffer.concat([last, part]);
    } else if (part.length < PART_BYTES) {
      // Copied, because a small view would keep the whole received buffer in memory.
      this.#parts.push(Buffer.from(part));
    } else {
      this.#parts.push(part);
    }
    this.#partsBytes += part.length;
  }

  #joinParts(): Buffer {
    const whole = this.#parts.length === 1 ? this.#parts[0]! : Buffer.concat(this.#parts, this.#partsBytes);
    this.#parts = [];
    this.#partsBytes = 0;
    return whole;
  }

  #break(reason: string): void {
    this.#state = 'broken';
    this.#releaseParts();
    this.#events.broken(reason);
  }

  #releaseParts(): void {
    this.#head = NO_BYTES;
    this.#parts = [];
    this.#partsBytes = 0;
  }
}
