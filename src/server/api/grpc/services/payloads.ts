import {
  type DownloadPayloadRequest,
  DownloadPayloadResponse,
  PayloadPart,
  type PayloadServiceService,
  type ReadStepValuesRequest,
  type ReadStepValuesResponse,
  type UploadPayloadRequest,
  type UploadPayloadResponse,
} from '../../../../../proto/gen/gearmesh/v1/payloads.js';
import type { BlobWriter, JobReadOptions } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { limitReached } from '../../../../cluster/state/limits.js';
import type { BlobRef, JobView } from '../../../../cluster/state/types.js';
import type { Timer } from '../../../../shared/base/time/clock.js';
import { withRoom } from '../../../../shared/base/transit/chunks.js';
import { freeBytes } from '../../../../shared/common/free-bytes.js';
import { dataParts } from '../../../../shared/common/payload-field.js';
import { checkResult, findInput } from '../../common/calls/inputs.js';
import { findJob } from '../../common/calls/job-steps.js';
import { Checker, invalid } from '../../common/checks/validate.js';
import { blobTooLarge } from '../../common/checks/validate-payload.js';
import { toBlob } from '../../common/convert/convert.js';
import type { Deps } from '../../common/deps.js';
import { CHUNK_BYTES_MAX } from '../../common/limits.js';
import type { Handlers } from '../transport/add-service.js';
import type { Call, RequestStream, ResponseStream } from '../transport/call.js';
import { DownloadWindow } from '../transport/download-window.js';

export const payloadHandlers: Handlers<typeof PayloadServiceService> = {
  uploadPayload: (deps, requests) => new Upload(deps, requests).run(),
  downloadPayload,
  readStepValues,
};

/** One upload. Its messages are stored one at a time. */
class Upload {
  readonly #deps: Deps;
  readonly #requests: RequestStream<UploadPayloadRequest>;
  #writer: BlobWriter | null = null;
  #messageCount = 0;
  /** Size that the first message announced, bytes. 0: unknown. */
  #declaredSize = 0;
  #receivedBytes = 0;
  #timeout: Timer | null = null;
  /** True if bytes have arrived since `#timeout` was set. */
  #hasProgressed = false;
  #rejectUpload!: (error: GearmeshError) => void;

  constructor(deps: Deps, requests: RequestStream<UploadPayloadRequest>) {
    this.#deps = deps;
    this.#requests = requests;
    requests.onBytes(() => {
      this.#hasProgressed = true;
    });
  }

  async run(): Promise<UploadPayloadResponse> {
    const failed = new Promise<never>((_, reject) => {
      this.#rejectUpload = reject;
    });
    try {
      this.#startTimeout();
      await this.#requests.handleEach((message) => this.#receive(message), failed);
      this.#timeout?.cancel();
      const blob = toBlob(await this.#finish());
      // A client that has disconnected never learns the id of the blob, so the blob is deleted.
      if (this.#requests.isEnded) this.#writer?.abort();
      const { api } = this.#deps;
      return {
        blob,
        payloadBytesMax: api.settings().payloadBytesMax,
      };
    } catch (error) {
      this.#writer?.abort();
      throw error;
    } finally {
      this.#timeout?.cancel();
    }
  }

  async #receive({ size, data }: UploadPayloadRequest): Promise<void> {
    this.#timeout?.cancel();
    const { api } = this.#deps;
    const settings = api.settings();
    if (this.#messageCount++ === 0) this.#declaredSize = size;
    else if (size !== 0) throw invalid('size', 'may only be in the first message');
    if (data.length > CHUNK_BYTES_MAX) throw invalid('data', `is larger than ${CHUNK_BYTES_MAX} bytes`);
    this.#receivedBytes += data.length;
    const tooLarge =
      blobTooLarge('size', this.#declaredSize, settings) ??
      blobTooLarge('data', this.#receivedBytes, settings, true);
    if (tooLarge !== null) throw tooLarge;
    if (this.#declaredSize > 0 && this.#receivedBytes > this.#declaredSize) throw this.#sizeMismatch();
    this.#writer ??= await api.createBlob(this.#declaredSize || -1, { signal: this.#requests.signal });
    await this.#writer.write(data);
    this.#startTimeout();
  }

  #finish(): Promise<BlobRef> {
    if (this.#writer === null || this.#receivedBytes === 0) throw invalid('data', 'is required');
    if (this.#declaredSize > 0 && this.#receivedBytes !== this.#declaredSize) throw this.#sizeMismatch();
    return this.#writer.finish();
  }

  #sizeMismatch(): GearmeshError {
    return invalid('size', `is ${this.#declaredSize}, but ${this.#receivedBytes} bytes were received`);
  }

  /** Starts the timeout for the next bytes. It does not run while the node stores a message. */
  #startTimeout(): void {
    const { clock, limits } = this.#deps;
    this.#hasProgressed = false;
    this.#timeout = clock.setTimer(limits.slowWriterMs, () => {
      if (this.#hasProgressed || this.#requests.isHeld) {
        // The node has its own limit for idle uploads.
        this.#writer?.write(NO_BYTES).catch(this.#rejectUpload);
        this.#startTimeout();
        return;
      }
      const message = `no message of the upload was received for ${limits.slowWriterMs} ms`;
      this.#rejectUpload(new GearmeshError('CANCELLED', { message }));
    });
  }
}

async function downloadPayload(
  deps: Deps,
  request: DownloadPayloadRequest,
  out: ResponseStream<DownloadPayloadResponse>,
): Promise<void> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('job_id', request.jobId);
  const { part, offset, leaseToken } = request;
  if (part === PayloadPart.INPUT) checker.token('lease_token', leaseToken);
  else if (part !== PayloadPart.PAYLOAD && part !== PayloadPart.RESULT) {
    checker.add('part', 'must be PAYLOAD, RESULT or INPUT');
  }
  checker.throwIfInvalid();
  const payloadOnly = part === PayloadPart.PAYLOAD;
  const read: JobReadOptions = {
    consistency: 'eventual',
    minRevision: 0,
    signal: out.signal,
    room: out,
    payloadOnly,
  };
  const job =
    part === PayloadPart.INPUT
      ? await findInput(deps.api, leaseToken, id, read)
      : await findJob(deps.api, namespace, id, read, (found) => checkPart(found, part, leaseToken));
  if (!payloadOnly) checkResult(job);
  const ref = payloadOnly ? job.payloadBlob : job.resultBlob;
  const inline = payloadOnly ? job.payload : job.result;
  const size = ref?.size ?? inline.length;
  if (offset > size) throw invalid('offset', `is ${offset}, but the size is ${size} bytes`);
  const sha256 = ref?.digest ?? NO_BYTES;
  out.send({ size, sha256, data: NO_BYTES });
  if (ref === null) {
    // All at once, because a view of the payload is valid only in this turn, and has its room.
    for (let at = offset; at < size; at += CHUNK_BYTES_MAX)
      out.send({ size: 0, sha256: NO_BYTES, data: inline.subarray(at, at + CHUNK_BYTES_MAX) });
    out.end();
  } else return sendBlob(deps, out, ref, offset);
}

/** Bytes of a download that are read from the disk at once, if it has a connection to itself. */
const PIECE_BYTES = 4 * CHUNK_BYTES_MAX;

/** A function of its own, so that the job is not kept during the download. */
async function sendBlob(
  deps: Deps,
  out: ResponseStream<DownloadPayloadResponse>,
  ref: BlobRef,
  offset: number,
): Promise<void> {
  const window = windowOf(deps, out);
  // The downloads of an HTTP/2 connection take turns in its window, so their pieces stay small.
  const pieceBytes = window === undefined ? PIECE_BYTES : CHUNK_BYTES_MAX;
  const pieces = deps.api.readBlob(ref, offset, { signal: out.signal, pieceBytes });
  for await (const piece of withRoom(pieces, out.flow, ref.size - offset, pieceBytes)) {
    let unwritten = Math.ceil(piece.length / CHUNK_BYTES_MAX);
    for (let at = 0; at < piece.length; at += CHUNK_BYTES_MAX) {
      const data = piece.subarray(at, at + CHUNK_BYTES_MAX);
      out.sendBytes(dataParts(DownloadPayloadResponse, 3, { size: 0, sha256: NO_BYTES, data }), (length) => {
        window?.written(length);
        if (--unwritten === 0) freeBytes(piece);
      });
    }
    await waitForReader(deps, out, window);
    if (out.isEnded) return;
  }
  out.end();
}

/** Bounds the files that one call reads. */
const VALUES_MAX = 256;

async function readStepValues(
  { api, limits }: Deps,
  request: ReadStepValuesRequest,
  { signal, room }: Call,
): Promise<ReadStepValuesResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('job_id', request.jobId);
  checker.throwIfInvalid();
  const refsOf = ({ journal = [] }: JobView) => {
    const byId = new Map(journal.map(({ blob }) => [blob?.id, blob]));
    return request.valueIds.slice(0, VALUES_MAX).map((valueId) => byId.get(valueId));
  };
  const read: JobReadOptions = { consistency: 'eventual', minRevision: 0, signal, room, payloadOnly: true };
  const job = await findJob(api, namespace, id, read, (found) =>
    refsOf(found).includes(undefined)
      ? new GearmeshError('NOT_FOUND', { message: `job ${id} no longer has these steps: read it again` })
      : null,
  );
  const refs = refsOf(job);
  const total = refs.reduce((sum, ref) => (sum >= limits.pageBytes ? sum : sum + ref!.size), 0);
  if ((await room.reserve(total)) === false) throw new GearmeshError('CANCELLED');
  const values: Buffer[] = [];
  let bytes = 0;
  for (const ref of refs) {
    if (bytes >= limits.pageBytes) break;
    const chunks: Uint8Array[] = [];
    for await (const chunk of api.readBlob(ref!, 0, { signal })) chunks.push(chunk);
    values.push(Buffer.concat(chunks));
    bytes += ref!.size;
  }
  return { values };
}

const NO_BYTES = new Uint8Array(0);

/** Returns an error if the job lacks the requested part, or if `leaseToken` is neither 0 nor the token of its lease. */
function checkPart(job: JobView, part: PayloadPart, leaseToken: number): GearmeshError | null {
  if (leaseToken !== 0 && job.token !== leaseToken) return new GearmeshError('LEASE_LOST');
  if (part === PayloadPart.PAYLOAD || job.state === 'succeeded') return null;
  return new GearmeshError('NOT_FOUND', { message: `the job has no result: it is ${job.state}` });
}

/**
 * Sends a message of a download, and waits while the client or its line is slow. Ends the call with LIMIT_REACHED if the client reads
 * nothing for `slowReaderMs`.
 */
export function sendPart<Answer>(deps: Deps, out: ResponseStream<Answer>, part: Answer): Promise<void> {
  const window = windowOf(deps, out);
  out.send(part, (length) => window?.written(length));
  return waitForReader(deps, out, window);
}

/** Undefined for a WebSocket, which has a connection to itself. */
function windowOf({ limits }: Deps, { link: { stream } }: Call): DownloadWindow | undefined {
  const session = 'session' in stream ? stream.session : undefined;
  return session && DownloadWindow.of(session, limits);
}

/** A function of its own, so that the message is not kept during the wait. */
async function waitForReader<Answer>(
  { clock, limits }: Deps,
  out: ResponseStream<Answer>,
  window: DownloadWindow | undefined,
): Promise<void> {
  const { slowReaderMs, downloadBytesWaiting } = limits;
  while (!out.isEnded) {
    const isUnread = out.waitingBytes > downloadBytesWaiting;
    if (!isUnread && !window?.isFull(out.waitingBytes)) return;
    const timeout = clock.setTimer(slowReaderMs, () =>
      out.fail(
        limitReached('slowReaderMs', slowReaderMs, `the client has read nothing for ${slowReaderMs} ms`),
      ),
    );
    await (isUnread ? out.waitForRoom(downloadBytesWaiting) : out.waitFor((wake) => window!.onAnswer(wake)));
    timeout.cancel();
  }
}
