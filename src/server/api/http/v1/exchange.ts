import type { EventEmitter } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AnswerRoom, CallOptions } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { Clock } from '../../../../shared/base/time/clock.js';
import { withRoom } from '../../../../shared/base/transit/chunks.js';
import { type BudgetUser, FREE_BYTES } from '../../../../shared/base/transit/holder.js';
import { Outflow } from '../../../../shared/base/transit/outflow.js';
import { readerAt } from '../../../../shared/base/transit/socket-ends.js';
import type { Transit } from '../../../../shared/base/transit/transit.js';
import { sentBytes } from '../../../../shared/common/sent-bytes.js';
import { contentCoding, decode } from './codings.js';
import type { PlainLimits } from './limits.js';
import { type Headers, type Reply, writeHead } from './responses.js';

/** Time for the node to report the outcome of an aborted step, milliseconds. */
const ABORT_MS = 500;
const NO_USER: BudgetUser = { name: '', isWorker: false };

/** One request and its response. Each wait for the client or the cluster has a time limit. */
export class Exchange implements AnswerRoom {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly clock: Clock;
  /** Id of the job or group that the call has or may have created. */
  submittedId: string | undefined;
  readonly limits: PlainLimits;
  readonly transit: Transit;
  /** The workers of a namespace, or its other callers. */
  user: BudgetUser = NO_USER;
  /** Called at the end of the exchange. */
  readonly cleanUps: (() => void)[] = [];
  readonly #controller = new AbortController();
  #outflow: Outflow | null = null;
  #waitsForRoom = false;
  #receivedBytes = 0;

  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    clock: Clock,
    limits: PlainLimits,
    transit: Transit,
  ) {
    this.transit = transit;
    this.request = request;
    this.response = response;
    this.clock = clock;
    this.limits = limits;
  }

  /** Aborted, with a `GearmeshError` as its reason, when the client disconnects, the server closes or a step takes too long. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Size of the decoded request body in bytes; -1 if it is not known in advance. */
  get bodySize(): number {
    const { headers } = this.request;
    const size = headers['transfer-encoding'] === undefined ? Number(headers['content-length'] ?? 0) : -1;
    return size > 0 && contentCoding(this.request) !== '' ? -1 : size;
  }

  abort(reason: GearmeshError): void {
    this.#controller.abort(reason);
  }

  /** The bytes of the response. They count until the connection has taken them, which can be after the end of the exchange. */
  get outflow(): Outflow {
    if (this.#outflow !== null) return this.#outflow;
    const { response } = this;
    const { socket } = this.request;
    // A pipelined response waits for earlier ones, which may in turn wait for its room.
    const outflow = new Outflow(this.transit, this.user, readerAt(socket, response));
    const close = (): void => {
      socket.off('close', close);
      outflow.close();
    };
    response.once('finish', close);
    if (socket.destroyed) close();
    else socket.setMaxListeners(0).once('close', close);
    this.#outflow = outflow;
    return outflow;
  }

  reserve(bytes: number): Promise<boolean> | null {
    const turn = bytes <= FREE_BYTES ? null : this.outflow.reserve(bytes, this.signal);
    if (turn === null) return null;
    this.#waitsForRoom = true;
    return turn.finally(() => {
      this.#waitsForRoom = false;
    });
  }

  /** Runs one call of the node. `waitMs`: time for which that call may wait on purpose. */
  step<T>(act: (call: CallOptions) => Promise<T>, waitMs = 0): Promise<T> {
    return new Promise((resolve, reject) => {
      const { signal, clock } = this;
      signal.throwIfAborted();
      const answer = act({ signal, room: this });
      const expire = (): void => {
        if (this.#waitsForRoom) {
          timer = clock.setTimer(this.limits.clusterMs, expire);
          return;
        }
        const message = `the cluster did not answer within ${this.limits.clusterMs} ms`;
        this.abort(new GearmeshError('NO_LEADER', { message }));
        timer = clock.setTimer(ABORT_MS, () =>
          reject(new GearmeshError('OUTCOME_UNKNOWN', { message, outcome: 'UNKNOWN' })),
        );
      };
      let timer = clock.setTimer(this.limits.clusterMs + waitMs, expire);
      const fail = (error: unknown): void => {
        const isCancelled =
          error instanceof GearmeshError && error.code === 'CANCELLED' && error.outcome === 'NOT_APPLIED';
        reject(isCancelled && signal.aborted ? signal.reason : error);
      };
      void answer.then(resolve, fail).then(() => timer.cancel());
    });
  }

  /** Resolves after `ms`, or earlier if the call is aborted. */
  async pause(ms: number): Promise<void> {
    this.#outflow?.endReservation();
    await this.#event(this.response, 'close', ms);
  }

  /** Yields the decoded request body. */
  body(): AsyncIterable<Buffer> {
    const coding = this.bodySize === 0 ? '' : contentCoding(this.request);
    return coding === '' ? this.#received() : decode(this.#received(), coding);
  }

  /** Unlike the iterator of the request, this one leaves the connection open for an error. */
  async *#received(): AsyncIterable<Buffer> {
    const { request, clock } = this;
    const { clientMs } = this.limits;
    if (this.bodySize === 0) return;
    if (request.headers.expect !== undefined && request.httpVersion === '1.1') this.response.writeContinue();
    let leftMs = clientMs;
    for (;;) {
      this.signal.throwIfAborted();
      const chunk: Buffer | null = request.read();
      if (chunk !== null) {
        leftMs = Math.min(clientMs, leftMs + chunk.length);
        this.#receivedBytes += chunk.length;
        yield chunk;
      } else if (this.#isComplete) {
        request.resume();
        return;
      } else {
        const sinceMs = clock.monotonicMs();
        if (leftMs <= 0 || !(await this.#event(request, 'readable', leftMs)))
          this.#failSlow('sends the body');
        leftMs -= clock.monotonicMs() - sinceMs;
      }
    }
  }

  async send({ status, headers, body }: Reply): Promise<void> {
    const { request, response } = this;
    const isUnread = this.bodySize !== 0 && !this.#isComplete;
    if (isUnread) response.setHeader('Connection', 'close');
    const size = Buffer.byteLength(body);
    if (size > FREE_BYTES || this.#outflow !== null) this.outflow.add(size);
    writeHead(response, status, headers, size);
    if (!isUnread) {
      response.end(body);
      return;
    }
    response.write(body);
    await this.#event(request.resume(), 'end', this.limits.lingerMs);
    response.end();
  }

  /** Sends a response with status 200. The head waits for the first chunk, so that an early error still gets its own status. */
  async stream(headers: Headers, size: number, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { request, response, outflow } = this;
    let left = size;
    for await (const chunk of withRoom(chunks, outflow, size)) {
      const { length } = chunk;
      outflow.add(length);
      if (!response.headersSent) writeHead(response, 200, headers, size);
      if (request.method === 'HEAD') break;
      // A client may disconnect as soon as it has the last chunk, so the wait comes before each write.
      if (response.writableNeedDrain) await this.#drained();
      this.signal.throwIfAborted();
      response.write(chunk, () => outflow.release(length));
      left -= length;
    }
    if (left > 0 && outflow.isClosed) throw new GearmeshError('CANCELLED');
    response.end();
  }

  /** Throws unless the client reads one byte per millisecond, the same rate as for a body. */
  async #drained(): Promise<void> {
    const { socket } = this.request;
    const { clientMs } = this.limits;
    for (;;) {
      const before = sentBytes(socket);
      if (await this.#event(this.response, 'drain', clientMs)) return;
      if (sentBytes(socket) - before < clientMs) this.#failSlow('reads');
    }
  }

  /** Node.js sets `complete` only after it has delivered the last chunk. */
  get #isComplete(): boolean {
    return this.request.complete || this.#receivedBytes === Number(this.request.headers['content-length']);
  }

  #failSlow(activity: string): never {
    this.signal.throwIfAborted();
    throw new GearmeshError('CANCELLED', { message: `the client ${activity} too slowly` });
  }

  /** Resolves with true at the event, and with false after `ms` or an abort. */
  #event(emitter: EventEmitter, name: string, ms: number): Promise<boolean> {
    const { signal } = this;
    if (signal.aborted) return Promise.resolve(false);
    return new Promise((resolve) => {
      const finish = (hasOccurred: boolean): void => {
        timer.cancel();
        emitter.off(name, occurred);
        signal.removeEventListener('abort', missed);
        resolve(hasOccurred);
      };
      const occurred = (): void => finish(true);
      const missed = (): void => finish(false);
      const timer = this.clock.setTimer(ms, missed);
      emitter.on(name, occurred);
      signal.addEventListener('abort', missed);
    });
  }
}
