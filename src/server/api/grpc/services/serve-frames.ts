import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { Journal } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  Assignment,
  CancelRequest,
  Drain,
  LeaseLost,
  OutcomeResult,
  Redirect,
  ServeFrame,
  Welcome,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { bufferOf } from '../../../../shared/common/buffer-of.js';
import { payloadField } from '../../../../shared/common/payload-field.js';

/** Maximum number of UTF-8 bytes for one UTF-16 code unit of a string. */
const UTF8_BYTES_MAX = 3;

interface Part<T> {
  encode(message: T, writer: BinaryWriter): BinaryWriter;
}

/** Protobuf tags of the fields of ServeFrame: number × 8 + 2 (length-delimited). A test compares them with the generated code. */
export const SERVE_FRAME_TAGS = {
  welcome: 10,
  assignment: 18,
  outcomeResult: 26,
  leaseLost: 34,
  cancel: 42,
  drain: 50,
  redirect: 58,
} as const;

const assignmentParts = payloadField(Assignment, { field: 2, payloadField: 5 });

/**
 * Collects the messages of one turn for a worker in as few frames as possible. Each part is encoded at once, because payloads
 * are views that may be invalid when the frame is sent.
 */
export class ServeFrames {
  readonly #frameBytes: number;
  #writer = new BinaryWriter();
  #pendingBytes = 0;
  #finished: Buffer[] = [];

  /** `frameBytes`: size at which a frame is finished and the next one begins, bytes. */
  constructor(frameBytes: number) {
    this.#frameBytes = frameBytes;
  }

  get isEmpty(): boolean {
    return this.#pendingBytes === 0 && this.#finished.length === 0;
  }

  welcome(part: Welcome): void {
    this.#add(SERVE_FRAME_TAGS.welcome, Welcome, part, 1_024);
  }

  assignment(part: Assignment): void {
    if (part.payload.length >= this.#frameBytes) {
      this.#finished.push(Buffer.concat([this.#writer.finish(), ...assignmentParts(part)]));
      this.#pendingBytes = 0;
      return;
    }
    let chars =
      part.function.length + part.namespace.length + part.contentType.length + part.uniqueKey.length;
    chars += part.key.length + part.scheduleId.length;
    chars += part.checkpoint?.contentType.length ?? 0;
    for (const key in part.metadata) chars += key.length + part.metadata[key]!.length + 4;
    if (part.journal !== undefined) this.#pendingBytes += Journal.encode(part.journal).finish().length;
    this.#add(
      SERVE_FRAME_TAGS.assignment,
      Assignment,
      part,
      part.payload.length + (part.checkpoint?.value.length ?? 0) + chars * UTF8_BYTES_MAX + 128,
    );
  }

  outcomeResult(part: OutcomeResult): void {
    this.#add(SERVE_FRAME_TAGS.outcomeResult, OutcomeResult, part, part.error === undefined ? 32 : 8_192);
  }

  leaseLost(part: LeaseLost): void {
    this.#add(SERVE_FRAME_TAGS.leaseLost, LeaseLost, part, 16);
  }

  cancel(part: CancelRequest): void {
    this.#add(SERVE_FRAME_TAGS.cancel, CancelRequest, part, part.reason.length * UTF8_BYTES_MAX);
  }

  drain(part: Drain): void {
    this.#add(SERVE_FRAME_TAGS.drain, Drain, part, part.reason.length * UTF8_BYTES_MAX);
  }

  redirect(part: Redirect): void {
    this.#add(
      SERVE_FRAME_TAGS.redirect,
      Redirect,
      part,
      (part.reason.length + part.endpoints.join('').length) * UTF8_BYTES_MAX,
    );
  }

  /** Returns all frames since the last call, in order. */
  take(): Buffer[] {
    if (this.#pendingBytes > 0) this.#finishFrame();
    const frames = this.#finished;
    this.#finished = [];
    return frames;
  }

  /** Returns an empty frame, which is a heartbeat. */
  static heartbeat(): Buffer {
    return Buffer.from(ServeFrame.encode(ServeFrame.create()).finish());
  }

  /** `bytes`: upper estimate of the encoded size, without the tags of the fields. */
  #add<T>(tag: number, type: Part<T>, part: T, bytes: number): void {
    type.encode(part, this.#writer.uint32(tag).fork()).join();
    this.#pendingBytes += bytes + 64;
    if (this.#pendingBytes >= this.#frameBytes) this.#finishFrame();
  }

  #finishFrame(): void {
    const bytes = this.#writer.finish();
    this.#finished.push(bufferOf(bytes));
    this.#pendingBytes = 0;
    if (bytes.length > 2 * this.#frameBytes) this.#writer = new BinaryWriter();
  }
}
