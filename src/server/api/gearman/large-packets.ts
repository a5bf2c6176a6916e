import type { BlobRef } from '../../../cluster/state/types.js';
import { NO_BYTES } from '../../../shared/base/bytes.js';
import type { TextEnds } from '../../../shared/base/text/report-text.js';
import type { LargeBody } from './decoder.js';
import { checkFunction, type Deps } from './deps.js';
import { type WireError, wireError } from './errors.js';
import { exceptionError, exceptionText } from './failures.js';
import type { HeldJob } from './held-job.js';
import { WARNING_BYTES_MAX } from './limits.js';
import { argumentsOf, PACKET_TYPE } from './packets.js';
import { argumentCount, jobSpec, SUBMIT_KINDS, type SubmitKind } from './submissions.js';
import type { Submitter } from './submitter.js';
import type { Upload } from './upload.js';
import type { GearmanWorker } from './worker.js';

/** The parts of a connection that the receivers of large packets use. */
export interface LargePort {
  readonly deps: Deps;
  readonly submitter: Submitter;
  readonly worker: GearmanWorker;
  /** Sends an error as the answer to a request. */
  refuse(error: WireError): void;
  /** Starts an upload of `size` bytes. For the other arguments, see `Upload`. */
  upload(size: number, permitted: Promise<void> | null, waitMs: number): Upload;
}

const DISCARDED: LargeBody = { chunk() {}, end() {} };

/** True for packet types whose last argument may be stored as a blob. */
export function mayBeBlob(type: number): boolean {
  return SUBMIT_KINDS.has(type) || type === PACKET_TYPE.WORK_COMPLETE;
}

/**
 * Returns the receiver for the body of a packet that is too large to buffer. Returns null if the packet type cannot
 * be large or the data is over its limit.
 */
export function largeBody(port: LargePort, type: number, size: number, head: Buffer): LargeBody | null {
  const kind = SUBMIT_KINDS.get(type);
  if (kind !== undefined) return submission(port, kind, size, head);
  switch (type) {
    case PACKET_TYPE.WORK_COMPLETE:
      return workPacket(port, head, (handle, first) =>
        complete(port, handle, size - head.length + first.length),
      );
    case PACKET_TYPE.WORK_DATA:
      return workPacket(port, head, (handle) => data(port.worker, handle));
    case PACKET_TYPE.WORK_WARNING:
      return workPacket(port, head, (handle) =>
        truncated(WARNING_BYTES_MAX, (text) => port.worker.warning(handle, text)),
      );
    case PACKET_TYPE.WORK_EXCEPTION:
      return workPacket(port, head, (handle) => exception(port, handle));
    default:
      return null;
  }
}

/**
 * True if a complete packet carries more than `inlineBytesMax` bytes of data, the most that a payload or result in the log may
 * have.
 */
export function isLarge(type: number, body: Buffer, inlineBytesMax: number): boolean {
  if (body.length <= inlineBytesMax) return false;
  const kind = SUBMIT_KINDS.get(type);
  if (kind === undefined && !WITH_DATA.has(type)) return false;
  const args = argumentsOf(body, kind === undefined ? 2 : argumentCount(kind));
  return args !== null && args.at(-1)!.length > inlineBytesMax;
}

const WITH_DATA: ReadonlySet<number> = new Set([
  PACKET_TYPE.WORK_COMPLETE,
  PACKET_TYPE.WORK_DATA,
  PACKET_TYPE.WORK_WARNING,
  PACKET_TYPE.WORK_EXCEPTION,
]);

function submission(port: LargePort, kind: SubmitKind, size: number, head: Buffer): LargeBody | null {
  const args = argumentsOf(head, argumentCount(kind));
  if (args === null) {
    port.refuse({ code: 'INVALID_PACKET', text: `no arguments in the first ${head.length} bytes` });
    return DISCARDED;
  }
  const first = args.at(-1)!;
  const payloadBytes = size - head.length + first.length;
  if (payloadBytes > port.deps.api.settings().blobBytesMax) return null;
  // Invalid arguments are refused before the payload is stored.
  const checked = jobSpec(port.deps, kind, args, null);
  if ('code' in checked) {
    port.refuse(checked);
    return DISCARDED;
  }
  const slot = port.submitter.slot();
  return uploadBody(
    port.upload(
      payloadBytes,
      checkFunction(port.deps, 'submit', checked.function),
      port.deps.limits.submitWaitMs,
    ),
    first,
    (blob, upload) => {
      const spec = jobSpec(port.deps, kind, args, blob);
      if ('code' in spec) {
        upload.discard();
        slot.refuse(spec);
      } else {
        slot.fill(spec, upload);
      }
    },
    (error) => slot.refuse(error),
  );
}

/**
 * Handles a packet about a job that the worker of this connection holds. The arguments of the packet are the handle and the data.
 */
function workPacket(
  port: LargePort,
  head: Buffer,
  receiver: (handle: string, first: Buffer) => LargeBody | null,
): LargeBody | null {
  const args = argumentsOf(head, 2);
  if (args === null) {
    port.refuse({ code: 'INVALID_PACKET', text: `no handle in the first ${head.length} bytes` });
    return DISCARDED;
  }
  const [handle, first] = args as [Buffer, Buffer];
  const handleText = handle.toString('latin1');
  if (!port.worker.holds(handleText)) return DISCARDED;
  const body = receiver(handleText, first);
  if (first.length > 0) body?.chunk(first);
  return body;
}

/** Forwards a large WORK_DATA packet in parts. This is correct because clients concatenate the data of a job. */
function data(worker: GearmanWorker, handle: string): LargeBody {
  let held = true;
  return {
    chunk(bytes) {
      if (held) held = worker.data(handle, bytes);
    },
    end() {},
  };
}

/** Clients get the start of a large exception. Its stack also has the end, where a traceback names its cause. */
function exception({ deps, worker }: LargePort, handle: string): LargeBody {
  let text: TextEnds | undefined;
  const start = truncated(deps.api.settings().payloadBytesMax, (details) =>
    worker.exception(handle, exceptionError(details, text)),
  );
  return {
    chunk(bytes) {
      text = text?.add(bytes) ?? exceptionText(bytes);
      start.chunk(bytes);
    },
    end: start.end,
  };
}

function complete(port: LargePort, handle: string, size: number): LargeBody | null {
  if (size > port.deps.api.settings().blobBytesMax) return null;
  const { worker } = port;
  let held: HeldJob | null = null;
  const body = uploadBody(
    port.upload(size, null, port.deps.limits.resultWaitMs),
    NO_BYTES,
    (blob, upload) => worker.resultStored(held, blob, upload),
    (error) => worker.resultNotStored(held, error),
  );
  return {
    chunk: body.chunk,
    end() {
      held = worker.resultReceived(handle);
      body.end();
    },
  };
}

function uploadBody(
  upload: Upload,
  first: Buffer,
  stored: (blob: BlobRef, upload: Upload) => void,
  failed: (error: WireError) => void,
): LargeBody {
  upload.write(first);
  return {
    chunk: (bytes) => upload.write(bytes),
    end() {
      upload.end().then(
        (blob) => stored(blob, upload),
        (error: unknown) => failed(wireError(error)),
      );
    },
  };
}

/** Keeps the first `bytesMax` bytes and passes them to `done` at the end. */
function truncated(bytesMax: number, done: (bytes: Buffer) => void): LargeBody {
  const parts: Buffer[] = [];
  let room = bytesMax;
  return {
    chunk(bytes) {
      if (room === 0) return;
      const part = bytes.subarray(0, room);
      parts.push(Buffer.from(part));
      room -= part.length;
    },
    end: () => done(Buffer.concat(parts)),
  };
}
