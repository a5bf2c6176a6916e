/**
 * Serves the unary calls that clients make for each job directly on `node:http2`. For each call, grpc-js builds metadata, a decoder,
 * a chain of interceptors and a stream of objects, which cost a node more than the job itself.
 *
 * Only the usual call takes this way: its caller is admitted at once, and its request is one uncompressed message that needs no room
 * in the budget of bytes. As soon as a call turns out to be anything else, grpc-js gets it with the bytes that have arrived. The rules
 * for compression, sizes, malformed requests and rejections therefore exist only once.
 */
import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { type Metadata, type Server, type StatusObject, status } from '@grpc/grpc-js';
import { JobServiceService } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { WorkerServiceService } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import type { Timer } from '../../../../shared/base/time/clock.js';
import { systemClock } from '../../../../shared/base/time/system-clock.js';
import { FREE_BYTES } from '../../../../shared/base/transit/holder.js';
import type { Deps } from '../../common/deps.js';
import type { Admission, EarlyAdmission } from './admission.js';
import { type CallCounts, callCounter, http2ServerOf } from './library.js';
import { describeLibraryStatus } from './library-status.js';
import { countAbandoned, linkOf } from './link.js';
import { TIMEOUT_HEADER, timeoutMsOf } from './long-deadlines.js';
import { PREFIX_BYTES } from './request-meter.js';
import type { UnaryCall, UnaryMethod } from './stream.js';

export const DIRECT_PATHS: readonly string[] = [
  JobServiceService.submitJob,
  JobServiceService.submitJobs,
  JobServiceService.getJob,
  JobServiceService.cancelJob,
  JobServiceService.signalJob,
  WorkerServiceService.leaseJobs,
  WorkerServiceService.completeJob,
  WorkerServiceService.failJob,
  WorkerServiceService.reportOutcomes,
  WorkerServiceService.reportProgress,
  WorkerServiceService.saveCheckpoint,
  WorkerServiceService.recordSteps,
].map(({ path }) => path);

/** The headers and trailers that grpc-js sends. */
const HEADERS = { ':status': 200, 'content-type': 'application/grpc+proto' };
const ANSWER_HEADERS = {
  ...HEADERS,
  'grpc-accept-encoding': 'identity,deflate,gzip',
  'grpc-encoding': 'identity',
};
const OK_TRAILERS = { 'grpc-status': status.OK, 'grpc-message': 'OK' };
const WITH_TRAILERS = { waitForTrailers: true };
/** Each part of a request copies the earlier ones, so grpc-js gets a request that arrives in more parts. */
const REQUEST_PARTS_MAX = 8;

type StreamListener = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void;

export interface DirectCallsParts {
  readonly server: Server;
  readonly deps: Deps;
  readonly admission: Admission;
  /** The methods to serve, by path. */
  readonly methods: ReadonlyMap<string, UnaryMethod>;
}

interface Parts extends DirectCallsParts {
  /** The listener by which grpc-js serves a call. */
  readonly library: StreamListener;
  readonly count: ReturnType<typeof callCounter>;
}

/** Takes the place of grpc-js as the listener for new calls. */
export function serveDirectly(given: DirectCallsParts): void {
  const http2 = http2ServerOf(given.server);
  // Our own listeners are prepended.
  const library = http2.listeners('stream').at(-1) as StreamListener;
  const parts: Parts = { ...given, library, count: callCounter(given.server) };
  http2.off('stream', library).on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const path = headers[':path']!;
    const method = parts.methods.get(path);
    const timeoutMs =
      method && headers['content-type']?.startsWith('application/grpc') ? timeoutMsOf(headers) : null;
    const admitted = timeoutMs === null ? null : parts.admission.admitEarly(path);
    if (admitted === null) library(stream, headers);
    else new DirectCall(parts, stream, headers, admitted, timeoutMs!).read(method!);
  });
}

function ignore(): void {}

function trailersOf({ code, details, metadata }: StatusObject): OutgoingHttpHeaders {
  return { 'grpc-status': code, 'grpc-message': encodeURI(details), ...metadata.toHttp2Headers() };
}

class DirectCall implements UnaryCall {
  readonly metadata: Metadata;
  request: unknown = null;
  requestBytes = 0;
  readonly #parts: Parts;
  readonly #stream: ServerHttp2Stream;
  readonly #headers: IncomingHttpHeaders;
  readonly #admitted: EarlyAdmission;
  /** Milliseconds since 1970-01-01 UTC. Infinity: the call has no deadline. */
  readonly #deadline: number;
  #timer: Timer | null = null;
  /** The request so far, with its prefix. Null once the handler or grpc-js has the call. */
  #received: Buffer | null = NO_BYTES;
  #receivedParts = 0;
  /** Null until the call is counted for channelz, and after its status. */
  #counts: CallCounts | null = null;
  #trailers: OutgoingHttpHeaders = OK_TRAILERS;
  #onCancelled: () => void = ignore;

  constructor(
    parts: Parts,
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    admitted: EarlyAdmission,
    timeoutMs: number,
  ) {
    this.metadata = admitted.metadata;
    this.#parts = parts;
    this.#stream = stream;
    this.#headers = headers;
    this.#admitted = admitted;
    this.#deadline = systemClock.wallMs() + timeoutMs;
    if (Number.isFinite(timeoutMs)) this.#timer = systemClock.setTimer(timeoutMs, () => this.#expired());
  }

  getDeadline(): number {
    return this.#deadline;
  }

  once(_: 'cancelled', fn: () => void): void {
    this.#onCancelled = fn;
  }

  read(method: UnaryMethod): void {
    this.#stream
      // The event 'close' follows each error.
      .on('error', ignore)
      .on('close', () => this.#closed())
      .on('end', () => this.#ended(method))
      .on('data', this.#arrived);
  }

  readonly #arrived = (data: Buffer): void => {
    const bytes = this.#received!.length === 0 ? data : Buffer.concat([this.#received!, data]);
    this.#received = bytes;
    if (bytes.length < PREFIX_BYTES) return;
    const length = bytes.readUInt32BE(1);
    const lengthMax = Math.min(FREE_BYTES, this.#parts.deps.limits.messageBytesMax);
    const isUsual = bytes[0] === 0 && length <= lengthMax && bytes.length <= PREFIX_BYTES + length;
    if (!isUsual || ++this.#receivedParts > REQUEST_PARTS_MAX) this.#handOver();
  };

  #ended(method: UnaryMethod): void {
    const bytes = this.#received;
    // Node.js also emits 'end' for a stream that the client has reset.
    if (bytes === null || this.#isGone) return;
    if (bytes.length < PREFIX_BYTES || bytes.length < PREFIX_BYTES + bytes.readUInt32BE(1)) {
      this.#handOver();
      this.#stream.emit('end');
      return;
    }
    this.#received = null;
    this.#counts = this.#parts.count(this.#admitted.session);
    this.#counts.received(systemClock.wallMs());
    this.requestBytes = bytes.length;
    this.request = method.decode(bytes.subarray(PREFIX_BYTES));
    method.serve(this, (error, answer) => (error === null ? this.#answer(answer!) : this.#fail(error)));
  }

  #handOver(): void {
    const stream = this.#stream;
    const bytes = this.#received!;
    this.#received = null;
    this.#timer?.cancel();
    if (Number.isFinite(this.#deadline)) {
      const leftMs = Math.max(0, this.#deadline - systemClock.wallMs());
      // The header has at most eight digits.
      this.#headers[TIMEOUT_HEADER] = leftMs < 1e8 ? `${leftMs}m` : `${Math.ceil(leftMs / 1_000)}S`;
    }
    stream.off('data', this.#arrived).pause();
    if (!stream.readableEnded) stream.unshift(bytes);
    this.#admitted.handOver(() => this.#parts.library(stream, this.#headers));
  }

  get #isGone(): boolean {
    return this.#stream.destroyed || this.#stream.closed;
  }

  #answer(answer: Buffer): void {
    if (this.#isGone) return;
    const message = Buffer.allocUnsafe(PREFIX_BYTES + answer.length);
    message[0] = 0;
    message.writeUInt32BE(answer.length, 1);
    message.set(answer, PREFIX_BYTES);
    const stream = this.#stream;
    stream.respond(ANSWER_HEADERS, WITH_TRAILERS);
    stream.on('wantTrailers', () => {
      this.#counts?.sent(systemClock.wallMs());
      this.#end(this.#trailers === OK_TRAILERS, true);
      stream.sendTrailers(this.#trailers);
    });
    stream.end(message);
  }

  #fail(error: StatusObject): void {
    if (this.#isGone) return;
    this.#trailers = trailersOf(error);
    // The status then follows the answer, which the client has not read yet.
    if (this.#stream.headersSent) return;
    this.#end(false, true);
    this.#stream.respond({ ...HEADERS, ...this.#trailers }, { endStream: true });
  }

  #expired(): void {
    if (this.#isGone) return;
    if (this.#received !== null) {
      this.#handOver();
      return;
    }
    const method = { requestStream: false, responseStream: false };
    const { deps } = this.#parts;
    this.#fail(
      describeLibraryStatus(deps, method, { code: status.DEADLINE_EXCEEDED }, deps.limits.messageBytesMax),
    );
    this.#onCancelled();
  }

  #closed(): void {
    if (this.#received !== null) {
      this.#counts = this.#parts.count(this.#admitted.session);
      countAbandoned(
        this.#parts.deps,
        linkOf(this.metadata),
        this.#headers[':path']!.slice(1),
        this.#deadline,
      );
    }
    this.#end(false, false);
    this.#onCancelled();
  }

  #end(isOk: boolean, hasStatus: boolean): void {
    this.#timer?.cancel();
    this.#counts?.end(isOk, hasStatus);
    this.#counts = null;
  }
}
