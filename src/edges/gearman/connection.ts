import type { Socket } from 'node:net';
import type { Timer } from '../../base/clock.js';
import { gearmanHandle } from '../../base/gearman-handle.js';
import { GearmeshError } from '../../state/errors.js';
import { admin, errorOf } from './admin.js';
import { Answers } from './answers.js';
import { Decoder, type DecoderEvents, type LargeBody } from './decoder.js';
import { type Deps, timeoutSignal } from './deps.js';
import { errorPacket, type WireError, wireError } from './errors.js';
import { GearmanJobWatcher } from './job-watcher.js';
import { isLarge, type LargePort, largeBody, mayBeBlob } from './large-packets.js';
import { ARGUMENTS_BYTES_MAX, NAMESPACE } from './limits.js';
import { type Outgoing, OutQueue } from './out-queue.js';
import { argumentsOf, PACKET_TYPE, packetTypeName, response } from './packets.js';
import { PendingSubmissions, type SubmissionSlot } from './pending-submissions.js';
import { REQUESTS, type RequestContext } from './requests.js';
import { argumentCount, jobSpec, SUBMIT_KINDS, type SubmitKind, scheduleSpec } from './submissions.js';
import { Upload } from './upload.js';
import { GearmanWorker, type WorkerPort } from './worker.js';
import type { WakeableConnection } from './worker-wakeups.js';

/** Events of a connection for the listener. */
export interface ConnectionEvents {
  closed(connection: Connection): void;
}

/** One connection. It can act as client, worker and administrator at the same time. */
export class Connection implements DecoderEvents, RequestContext, WorkerPort, LargePort, WakeableConnection {
  readonly number: number;
  readonly address: string;
  readonly deps: Deps;
  readonly answers: Answers;
  clientId = '';
  exceptions: boolean;
  lastReadMs = 0;
  readonly #socket: Socket;
  readonly #events: ConnectionEvents;
  readonly #decoder: Decoder;
  readonly #out: OutQueue;
  readonly #uploads = new Set<Upload>();
  readonly #watches = new Set<{ close(): void }>();
  #worker: GearmanWorker | null = null;
  readonly #submissions = new PendingSubmissions();
  #isReadingStopped = false;
  #slowTimer: Timer | null = null;
  #isEnded = false;

  constructor(deps: Deps, socket: Socket, number: number, events: ConnectionEvents) {
    this.deps = deps;
    this.exceptions = deps.exceptions;
    this.number = number;
    this.address = socket.remoteAddress ?? '-';
    this.#socket = socket;
    this.#events = events;
    this.#out = new OutQueue(socket, {
      clock: deps.clock,
      writes: deps.writes,
      slowReaderMs: deps.limits.slowReaderMs,
      read: (blob, signal) => deps.api.readBlob(blob, 0, { signal }),
      failed: (reason) => this.#drop(reason),
      dequeued: () => this.#updateReading(),
    });
    this.answers = new Answers(
      (out) => this.send(out),
      () => this.#updateReading(),
    );
    this.#decoder = new Decoder(this, {
      lineBytesMax: deps.limits.lineBytesMax,
      bodyBytesMax: deps.api.settings().payloadBytesMax + ARGUMENTS_BYTES_MAX,
      argumentsBytesMax: ARGUMENTS_BYTES_MAX,
    });
    socket.on('data', (bytes: Buffer) => this.#read(bytes));
    socket.on('drain', () => this.#updateReading());
    socket.on('end', () => this.#clientEnded());
    socket.on('error', () => {});
    socket.on('close', () => this.#closed());
  }

  get worker(): GearmanWorker {
    this.#worker ??= new GearmanWorker(this.deps, this);
    return this.#worker;
  }

  readonly whenFunctionsApplied = (done: () => void): void => {
    if (this.#worker === null) done();
    else this.#worker.whenFunctionsApplied(done);
  };

  get session(): number {
    return this.#worker?.session ?? 0;
  }

  get openWorker(): GearmanWorker | null {
    return this.#isEnded ? null : this.#worker;
  }

  get functions(): Iterable<string> {
    return this.#worker?.functions ?? [];
  }

  // Events of the decoder.

  packet(type: number, body: Buffer): void {
    if (isLarge(type, body, this.deps.api.settings().payloadBytesMax)) {
      this.#storeLargePacket(type, body);
      return;
    }
    this.deps.metrics?.gearmanPacket(packetTypeName(type));
    const kind = SUBMIT_KINDS.get(type);
    if (kind !== undefined) {
      this.#submit(kind, body);
      return;
    }
    if (type === PACKET_TYPE.SUBMIT_JOB_SCHED) {
      this.#schedule(body);
      return;
    }
    const request = REQUESTS.get(type);
    if (request === undefined) {
      this.refuse({ code: 'INVALID_COMMAND', text: `${packetTypeName(type)} is not a request` });
      return;
    }
    const args = argumentsOf(body, request.args);
    if (args === null)
      this.refuse({ code: 'INVALID_PACKET', text: `${packetTypeName(type)} has too few arguments` });
    else request.handle(this, args);
  }

  text(line: string): void {
    this.deps.metrics?.gearmanPacket('text');
    this.answers.whenFirst((answer) => {
      admin(this.deps, line).then((text) => {
        const code = errorOf(text);
        if (code !== null) this.deps.metrics?.gearmanError(code);
        answer(Buffer.from(text, 'latin1'));
      });
    });
  }

  responseMagic(type: number): void {
    this.refuse({
      code: 'INVALID_MAGIC',
      text: `${packetTypeName(type)} has the magic code of a response, expected a request`,
    });
  }

  large(type: number, size: number, head: Buffer): LargeBody | null {
    this.deps.metrics?.gearmanPacket(packetTypeName(type));
    return largeBody(this, type, size, head);
  }

  tooLarge(type: number, size: number, head: Buffer): void {
    const { blobBytesMax, payloadBytesMax } = this.deps.api.settings();
    const limit = mayBeBlob(type) ? blobBytesMax : payloadBytesMax;
    const what = mayBeBlob(type) ? 'a payload or result' : 'this packet type';
    this.refuse({
      code: 'ARGUMENT_TOO_LARGE',
      text: `${packetTypeName(type)} has ${size} bytes, the limit of ${what} is ${limit}`,
    });
    if (type !== PACKET_TYPE.WORK_COMPLETE) return;
    const handle = argumentsOf(head, 2)?.[0]?.toString('latin1') ?? '';
    this.#worker?.tooLarge(handle, size, limit);
  }

  broken(reason: string): void {
    this.refuse({ code: 'INVALID_PACKET', text: reason });
    this.answers.whenFirst(() => this.#finish());
  }

  // Interface for requests and for the worker.

  send(out: Outgoing): void {
    if (this.#isEnded || (out instanceof Uint8Array && out.length === 0)) return;
    this.#out.send(out);
    if (this.#out.waitingBytes > this.deps.limits.outBytesMax) this.close('the client does not read');
    else if (!this.#isReadingStopped) this.#updateReading();
  }

  /** Sends an error as the answer to a request. */
  refuse(error: WireError): void {
    this.answers.slot()(this.#error(error));
  }

  /** Sends an error at once, without waiting for earlier answers. Used for packets that get no answer when they succeed. */
  error(error: WireError): void {
    this.send(this.#error(error));
  }

  close(reason: string): void {
    if (this.#isEnded) return;
    this.deps.log.info('gearman.closed', { connection: this.number, why: reason });
    this.#finish();
  }

  closeWithError(error: unknown): void {
    this.close(wireError(error).text);
  }

  #error(error: WireError): Buffer {
    this.deps.metrics?.gearmanError(error.code);
    return errorPacket(error);
  }

  #read(bytes: Buffer): void {
    if (this.#isEnded) return;
    this.lastReadMs = this.deps.clock.monotonicMs();
    this.#decoder.push(bytes);
    this.#worker?.endOfRead();
    this.#submitPending();
    this.#updateReading();
  }

  #submit(kind: SubmitKind, body: Buffer): void {
    const answer = this.answers.slot();
    const args = argumentsOf(body, argumentCount(kind));
    if (args === null) {
      answer(this.#error({ code: 'INVALID_PACKET', text: 'arguments are missing' }));
      return;
    }
    const spec = jobSpec(this.deps, kind, args, null);
    if ('code' in spec) answer(this.#error(spec));
    else this.#submissions.add(spec, answer);
  }

  /**
   * Handles a packet that has arrived completely, but whose data is too large for the log. It is treated like a streamed packet.
   */
  #storeLargePacket(type: number, body: Buffer): void {
    const head = body.subarray(0, ARGUMENTS_BYTES_MAX);
    const large = this.large(type, body.length, head);
    if (large === null) {
      this.tooLarge(type, body.length, head);
      return;
    }
    large.chunk(body.subarray(ARGUMENTS_BYTES_MAX));
    large.end();
  }

  upload(size: number): Upload {
    const upload = new Upload(this.deps, size, {
      drained: () => this.#updateReading(),
      timedOut: (reason) => this.#drop(reason),
      ended: () => this.#uploads.delete(upload),
    });
    this.#uploads.add(upload);
    return upload;
  }

  submissionSlot(): SubmissionSlot {
    const answer = this.answers.slot();
    const changed = (): void => {
      this.#submitPending();
      this.#updateReading();
    };
    return this.#submissions.reserve(answer, changed, (error) => answer(this.#error(error)));
  }

  #submitPending(): void {
    const submissions = this.#submissions.takeComplete();
    if (submissions.length === 0) return;
    const { api, clock, limits } = this.deps;
    const timeout = timeoutSignal(clock, limits.submitWaitMs);
    const specs = submissions.map(({ spec }) => spec!);
    api.submit(NAMESPACE, specs, { allOrNothing: false, signal: timeout.signal }).then(
      (results) => {
        timeout.cancel();
        results.forEach(({ error, seq, jobId, revision, disposition }, i) => {
          const { answer, spec, upload } = submissions[i]!;
          // The blob of a coalesced or refused job is not needed. If the outcome is unknown, a job may refer to the blob. The
          // node deletes the blob later if no job does.
          if (error === null ? disposition !== 'created' : error.outcome !== 'UNKNOWN') upload?.discard();
          if (error !== null) answer(this.#error(wireError(error)));
          else if (!spec!.foreground) answer(this.#created(seq));
          else answer(this.#created(seq), () => this.#watch(seq, jobId, revision));
        });
      },
      (error: unknown) => {
        timeout.cancel();
        for (const { answer, upload } of submissions) {
          if (error instanceof GearmeshError && error.outcome !== 'UNKNOWN') upload?.discard();
          answer(this.#error(wireError(error)));
        }
      },
    );
  }

  /** Creates a schedule. Its handle looks like the handle of a job, but the client gets no events for it. */
  #schedule(body: Buffer): void {
    const answer = this.answers.slot();
    const spec = scheduleSpec(this.deps, body);
    if ('code' in spec) {
      answer(this.#error(spec));
      return;
    }
    const { api, clock, limits } = this.deps;
    const timeout = timeoutSignal(clock, limits.submitWaitMs);
    api
      .createSchedule(NAMESPACE, spec, { signal: timeout.signal })
      .then(
        ({ seq }) => answer(this.#created(seq)),
        (error: unknown) => answer(this.#error(wireError(error))),
      )
      .finally(() => timeout.cancel());
  }

  #created(seq: number): Buffer {
    return response(PACKET_TYPE.JOB_CREATED, [gearmanHandle(this.deps.api.clusterName, seq)]);
  }

  /** Sends the events of a job to the client. Called after JOB_CREATED was sent. */
  #watch(seq: number, jobId: string, minRevision: number): void {
    const { api } = this.deps;
    if (this.#isEnded) {
      api.stopWaiting(seq);
      return;
    }
    let closeWatch = (): void => {};
    let isClosed = false;
    const watch = {
      close: (): void => {
        if (isClosed) return;
        isClosed = true;
        this.#watches.delete(watch);
        api.stopWaiting(seq);
        closeWatch();
      },
    };
    this.#watches.add(watch);
    const connection = this;
    const watcher = new GearmanJobWatcher(api.clusterName, seq, {
      get exceptions() {
        return connection.exceptions;
      },
      send: (out) => this.send(out),
      ended: () => watch.close(),
      unavailable: (error) => this.closeWithError(error),
    });
    api.watchJob(NAMESPACE, jobId, watcher, { consistency: 'eventual', minRevision }).then(
      (found) => {
        closeWatch = () => found.close();
        if (isClosed) found.close();
      },
      (error: unknown) => {
        if (isClosed) return;
        const { code } = wireError(error);
        if (code !== 'JOB_NOT_FOUND') this.closeWithError(error);
        else {
          watcher.fail();
          watch.close();
        }
      },
    );
  }

  /** Stops reading while too many answers, bytes or submissions are pending, and resumes afterwards. */
  #updateReading(): void {
    // An ended connection needs only the timer that destroys its socket.
    if (this.#isEnded) return;
    const { limits, clock } = this.deps;
    const isFull =
      this.answers.waiting > limits.answersWaitingMax ||
      this.#out.waitingBytes > limits.outBytesSoftMax ||
      this.#submissions.held > limits.submissionsHeldMax ||
      this.#isStoring();
    if (isFull === this.#isReadingStopped) return;
    this.#isReadingStopped = isFull;
    if (!isFull) {
      this.#slowTimer?.cancel();
      this.#socket.resume();
      return;
    }
    this.#socket.pause();
    let sent = sentBytes(this.#socket);
    const check = (): void => {
      this.#slowTimer = clock.setTimer(limits.slowReaderMs, () => {
        if (this.#isEnded) return;
        const isStuck = this.#socket.writableLength > 0 && sentBytes(this.#socket) === sent;
        sent = sentBytes(this.#socket);
        if (isStuck) this.#socket.destroy();
        else check();
      });
    };
    check();
  }

  /** True while a part of an upload that was already read is still being written. */
  #isStoring(): boolean {
    if (this.#uploads.size === 0) return false;
    for (const upload of this.#uploads) if (upload.busy) return true;
    return false;
  }

  /**
   * The client closed its side. A half-open client (`printf … | nc`) still gets its answers, unless it left in the
   * middle of a payload.
   */
  #clientEnded(): void {
    for (const upload of this.#uploads) {
      if (!upload.open) continue;
      this.#finish();
      return;
    }
    this.answers.whenFirst(() => this.#finish());
  }

  #finish(): void {
    if (this.#isEnded) return;
    this.#out.end(() => {
      this.#socket.end();
      // Destroys the socket if the client does not read its last answer.
      this.#slowTimer?.cancel();
      this.#slowTimer = this.deps.clock.setTimer(this.deps.limits.slowReaderMs, () => this.#socket.destroy());
    });
    // Keeps reading, because the socket reports the client's end only while it is read.
    this.#socket.resume();
    this.#releaseAll();
  }

  /** Destroys the connection without sending what is pending. */
  #drop(reason: string): void {
    if (!this.#isEnded) this.deps.log.info('gearman.dropped', { connection: this.number, why: reason });
    this.#socket.destroy();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #closed(): void {
    this.#slowTimer?.cancel();
    this.#out.stop();
    this.#releaseAll();
    this.#events.closed(this);
  }

  #releaseAll(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    for (const watch of [...this.#watches]) watch.close();
    for (const upload of [...this.#uploads]) upload.abort();
    this.#worker?.end();
  }
}

/**
 * Returns the number of bytes that a socket has passed to the kernel, or 0 if it is closed. The public counters of a socket do
 * not show the progress within one write, which may have many megabytes. This function therefore reads the counters of the
 * internal handle, as Node.js does for `socket.setTimeout`.
 */
function sentBytes(socket: Socket): number {
  const { _handle: handle } = socket as { _handle?: { bytesWritten: number; writeQueueSize: number } | null };
  return handle ? handle.bytesWritten - handle.writeQueueSize : 0;
}
