/** A gRPC server that acts as a node. The test provides every answer. */
import { createHash } from 'node:crypto';
import {
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  ServerInterceptingCall,
  type ServerReadableStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
  status,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import { AccessServiceService } from '../../../../proto/gen/gearmesh/v1/access.js';
import { ClusterServiceService } from '../../../../proto/gen/gearmesh/v1/cluster.js';
import { JobState } from '../../../../proto/gen/gearmesh/v1/common.js';
import { GroupServiceService } from '../../../../proto/gen/gearmesh/v1/group.js';
import {
  Disposition,
  JobEvent,
  JobServiceService,
  type RunJobRequest,
  type SubmitFrame,
  SubmitFrameResult,
  type SubmitResult,
  type WatchJobRequest,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import {
  type DownloadPayloadRequest,
  DownloadPayloadResponse,
  PayloadServiceService,
  type UploadPayloadRequest,
  type UploadPayloadResponse,
} from '../../../../proto/gen/gearmesh/v1/payloads.js';
import { QueueServiceService } from '../../../../proto/gen/gearmesh/v1/queue.js';
import { ScheduleServiceService } from '../../../../proto/gen/gearmesh/v1/schedule.js';
import {
  type ServeFrame,
  WorkerServiceService,
  type WorkFrame,
} from '../../../../proto/gen/gearmesh/v1/worker.js';
import { BadRequest, ErrorInfo, RetryInfo } from '../../../../proto/gen/google/rpc/error_details.js';
import { Status } from '../../../../proto/gen/google/rpc/status.js';

/** Queue of received items, which a test awaits in order. */
class Inbox<T> {
  readonly #items: T[] = [];
  readonly #waiting: ((item: T) => void)[] = [];

  push(item: T): void {
    const waiting = this.#waiting.shift();
    if (waiting === undefined) this.#items.push(item);
    else waiting(item);
  }

  next(): Promise<T> {
    const item = this.#items.shift();
    if (item !== undefined) return Promise.resolve(item);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  get size(): number {
    return this.#items.length;
  }
}

/** Server side of a bidirectional stream. */
export class ScriptedStream<Q, R> {
  readonly frames = new Inbox<Q>();
  readonly ended: Promise<void>;
  readonly #call: ServerDuplexStream<Q, R>;

  constructor(call: ServerDuplexStream<Q, R>) {
    this.#call = call;
    call.on('data', (frame: Q) => this.frames.push(frame));
    call.on('error', () => {});
    this.ended = new Promise((resolve) => {
      call.on('end', resolve);
      call.on('cancelled', () => resolve());
    });
  }

  send(frame: R): void {
    this.#call.write(frame);
  }

  end(): void {
    this.#call.end();
  }

  fail(error: Status): void {
    this.#call.emit('error', toServiceError(error));
  }
}

/** Server side of a call whose response is a stream. */
export interface ScriptedResponse<Q, A = JobEvent> {
  readonly request: Q;
  readonly send: (event: Partial<A>) => void;
  readonly fail: (error: Status) => void;
  readonly end: () => void;
  readonly cancelled: Promise<void>;
}

/** Server side of an upload. The test decides when to answer. */
export class Upload {
  readonly parts: Uint8Array[] = [];
  /** Size that the first message declares, bytes; 0 if the client does not know it. */
  size = 0;
  /** Resolves with all bytes when the client has sent the last one. */
  readonly whole: Promise<Buffer>;
  readonly cancelled: Promise<void>;
  /** Stops reading. */
  readonly pause: () => void;
  readonly #answer: sendUnaryData<UploadPayloadResponse>;
  #received = 0;
  #waits: { readonly bytes: number; readonly resolve: () => void }[] = [];

  constructor(
    call: ServerReadableStream<UploadPayloadRequest, UploadPayloadResponse>,
    answer: sendUnaryData<UploadPayloadResponse>,
  ) {
    this.#answer = answer;
    this.pause = () => call.pause();
    call.on('data', ({ size, data }: UploadPayloadRequest) => {
      if (this.parts.length === 0) this.size = size;
      this.parts.push(data);
      this.#received += data.length;
      this.#waits = this.#waits.filter(({ bytes, resolve }) => {
        if (this.#received >= bytes) resolve();
        return this.#received < bytes;
      });
    });
    call.on('error', () => {});
    this.whole = new Promise((resolve) => call.on('end', () => resolve(Buffer.concat(this.parts))));
    this.cancelled = new Promise((resolve) => call.on('cancelled', () => resolve()));
  }

  /** Resolves when this number of bytes has been received. */
  has(bytes: number): Promise<void> {
    if (this.#received >= bytes) return Promise.resolve();
    return new Promise((resolve) => this.#waits.push({ bytes, resolve }));
  }

  /** Receives the whole upload and answers it. Resolves with the blob of the answer and the bytes. */
  async take(id = 'a'.repeat(32), payloadBytesMax?: number) {
    const bytes = await this.whole;
    const blob = { id, size: bytes.length, sha256: createHash('sha256').update(bytes).digest() };
    this.#answer(null, { blob, payloadBytesMax });
    return { blob, bytes };
  }

  fail(error: Status): void {
    this.#answer(toServiceError(error));
  }
}

type Handler = (request: never) => unknown;

/** A payload that is uploaded. Its foreground job uses RunJob, and not the stream of submissions. */
export const UPLOADED = 'x'.repeat(300 << 10);

export class ScriptedNode {
  readonly submits = new Inbox<ScriptedStream<SubmitFrame, SubmitFrameResult>>();
  readonly runs = new Inbox<ScriptedResponse<RunJobRequest>>();
  readonly watches = new Inbox<ScriptedResponse<WatchJobRequest>>();
  readonly removals = new Inbox<ScriptedResponse<unknown, object>>();
  readonly works = new Inbox<ScriptedStream<WorkFrame, ServeFrame>>();
  readonly uploads = new Inbox<Upload>();
  readonly downloads = new Inbox<ScriptedResponse<DownloadPayloadRequest, DownloadPayloadResponse>>();
  /** Handlers of unary calls by method, e.g. `getJob`. To reject a call, a handler throws a Status. */
  readonly unary = new Map<string, Handler>();
  /** Methods of all received unary calls. */
  readonly calls: string[] = [];
  /** Header `authorization` of all received calls and streams; '' if absent. */
  readonly headers: string[] = [];
  readonly #credentials: ServerCredentials;
  #server!: Server;
  #port = 0;

  private constructor(credentials: ServerCredentials) {
    this.#credentials = credentials;
  }

  static async start(credentials = ServerCredentials.createInsecure()): Promise<ScriptedNode> {
    const node = new ScriptedNode(credentials);
    await node.#listen();
    return node;
  }

  get address(): string {
    return `127.0.0.1:${this.#port}`;
  }

  /** Takes the upload of a large foreground job, and resolves with its call of RunJob. */
  async uploadedRun(): Promise<ScriptedResponse<RunJobRequest>> {
    await (await this.uploads.next()).take();
    return this.runs.next();
  }

  /** Breaks all connections and refuses new ones. */
  kill(): void {
    this.#server.forceShutdown();
  }

  /** Starts the server again on the same port. */
  async restart(): Promise<void> {
    await this.#listen();
  }

  async #listen(): Promise<void> {
    const onReceiveMetadata = (metadata: Metadata, next: (metadata: Metadata) => void): void => {
      this.headers.push(metadata.get('authorization').join());
      next(metadata);
    };
    const server = new Server({
      interceptors: [
        (_, call) => new ServerInterceptingCall(call, { start: (next) => next({ onReceiveMetadata }) }),
      ],
    });
    this.#server = server;
    const methods: Record<string, UntypedHandleCall> = {
      submitStream: ((call: ServerDuplexStream<SubmitFrame, SubmitFrameResult>) =>
        this.submits.push(new ScriptedStream(call))) as UntypedHandleCall,
      runJob: follow(this.runs, (event) => JobEvent.fromPartial(event)),
      watchJob: follow(this.watches, (event) => JobEvent.fromPartial(event)),
      removeNodes: follow(this.removals, (progress) => progress),
      downloadPayload: follow(this.downloads, (piece) => DownloadPayloadResponse.fromPartial(piece)),
      uploadPayload: ((
        call: ServerReadableStream<UploadPayloadRequest, UploadPayloadResponse>,
        answer: sendUnaryData<UploadPayloadResponse>,
      ) => this.uploads.push(new Upload(call, answer))) as UntypedHandleCall,
      work: ((call: ServerDuplexStream<WorkFrame, ServeFrame>) =>
        this.works.push(new ScriptedStream(call))) as UntypedHandleCall,
    };
    const services = [
      JobServiceService,
      GroupServiceService,
      QueueServiceService,
      ScheduleServiceService,
      WorkerServiceService,
      PayloadServiceService,
      ClusterServiceService,
      AccessServiceService,
    ];
    for (const service of services) {
      const handlers: Record<string, UntypedHandleCall> = {};
      for (const name of Object.keys(service)) handlers[name] = methods[name] ?? this.#plain(name);
      server.addService(service, handlers);
    }
    this.#port = await new Promise<number>((resolve, reject) => {
      server.bindAsync(`127.0.0.1:${this.#port}`, this.#credentials, (error, port) =>
        error === null ? resolve(port) : reject(error),
      );
    });
  }

  #plain(name: string): UntypedHandleCall {
    return ((call: ServerUnaryCall<unknown, unknown>, answer: sendUnaryData<unknown>) => {
      this.calls.push(name);
      const handler = this.unary.get(name);
      if (handler === undefined) return; // without a handler, the call stays unanswered
      try {
        answer(null, handler(call.request as never));
      } catch (error) {
        answer(toServiceError(error as Status));
      }
    }) as UntypedHandleCall;
  }
}

function follow<Q, A>(
  inbox: Inbox<ScriptedResponse<Q, A>>,
  make: (answer: Partial<A>) => A,
): UntypedHandleCall {
  return ((call: ServerWritableStream<Q, A>) => {
    call.on('error', () => {});
    inbox.push({
      request: call.request,
      send: (event) => call.write(make(event)),
      fail: (error) => call.emit('error', toServiceError(error)),
      end: () => call.end(),
      cancelled: new Promise((resolve) => call.on('cancelled', () => resolve())),
    });
  }) as UntypedHandleCall;
}

/** Creates an error in the format of the servers. */
export function refusal(
  code: status,
  reason: string,
  o: {
    message?: string;
    metadata?: Record<string, string>;
    fields?: Record<string, string>;
    retryAfterMs?: number;
  } = {},
): Status {
  const details = [
    {
      typeUrl: 'type.googleapis.com/google.rpc.ErrorInfo',
      value: ErrorInfo.encode({ reason, domain: 'gearmesh', metadata: o.metadata ?? {} }).finish(),
    },
  ];
  if (o.fields !== undefined) {
    const fieldViolations = Object.entries(o.fields).map(([field, description]) => ({ field, description }));
    details.push({
      typeUrl: 'type.googleapis.com/google.rpc.BadRequest',
      value: BadRequest.encode(BadRequest.fromPartial({ fieldViolations })).finish(),
    });
  }
  if (o.retryAfterMs !== undefined) {
    const retryDelay = { seconds: 0, nanos: o.retryAfterMs * 1e6 };
    details.push({
      typeUrl: 'type.googleapis.com/google.rpc.RetryInfo',
      value: RetryInfo.encode({ retryDelay }).finish(),
    });
  }
  return { code, message: o.message ?? reason, details };
}

export const noLeader = (): Status =>
  refusal(status.UNAVAILABLE, 'NO_LEADER', { metadata: { outcome: 'NOT_APPLIED' } });

export const unauthenticated = (): Status => refusal(status.UNAUTHENTICATED, 'UNAUTHENTICATED');

export function toServiceError(error: Status): Error & { code: number; details: string; metadata: Metadata } {
  const metadata = new Metadata();
  metadata.set('grpc-status-details-bin', Buffer.from(Status.encode(error).finish()));
  return Object.assign(new Error(error.message), { code: error.code, details: error.message, metadata });
}

export function created(jobId: string, more: Partial<SubmitResult> = {}): SubmitResult {
  return {
    jobId,
    disposition: Disposition.CREATED,
    state: JobState.QUEUED,
    revision: 'r1',
    serverTime: undefined,
    error: undefined,
    ...more,
  };
}

/** Creates the answer that accepts every job of a frame. */
export function accepted(frame: SubmitFrame, more: Partial<SubmitFrameResult> = {}): SubmitFrameResult {
  const results = frame.jobs.map((job) => created(job.id));
  return SubmitFrameResult.create({ frameId: frame.frameId, results, payloadBytesMax: 256 << 10, ...more });
}
