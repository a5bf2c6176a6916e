/** Serves `ShareCalls`. Each call is admitted, waits in the `Intake` and reserves its bytes as a call of its own does. */
import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { type Metadata, type StatusObject, status } from '@grpc/grpc-js';
import type {
  AnswerFrame,
  CallFrame,
  CallServiceService,
  SharedAnswer,
  SharedCall,
} from '../../../../../proto/gen/gearmesh/v1/calls.js';
import type { Permission } from '../../../../cluster/node/contract/permissions.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import {
  SHARED_CALLS_MAX,
  SHARED_FRAME_BYTES,
  SHARED_REQUEST_BYTES_MAX,
} from '../../../../shared/common/shared-calls.js';
import { invalid } from '../../common/checks/validate.js';
import type { Deps } from '../../common/deps.js';
import { DETAILS_TRAILER, reportCallError } from '../../common/errors.js';
import type { Handlers, ServiceHost } from '../transport/add-service.js';
import { callerMetadata } from '../transport/admission.js';
import { type Duplex, shuttingDownError } from '../transport/call.js';
import { linkOf } from '../transport/link.js';
import type { UnaryCall, WritableCall } from '../transport/stream.js';

type Methods = Pick<ServiceHost, 'sharedMethods' | 'permissions'>;

export function sharedCallHandlers(methods: Methods): Handlers<typeof CallServiceService> {
  const counts = new WeakMap<Socket, { open: number }>();
  return {
    shareCalls(deps, duplex) {
      const { socket } = duplex.link;
      if (!counts.has(socket)) counts.set(socket, { open: 0 });
      new SharedStream(deps, duplex, methods, counts.get(socket)!).start();
    },
  };
}

type Answer = Pick<SharedAnswer, 'message'> & {
  readonly end?: Pick<StatusObject, 'code'> & Partial<StatusObject>;
};

class InnerCall extends EventEmitter implements UnaryCall, WritableCall {
  request: unknown = null;

  constructor(
    readonly id: number,
    readonly metadata: Metadata,
    readonly deadline: number,
    readonly stream: SharedStream,
  ) {
    super();
    this.on('error', (end: StatusObject) => stream.answer(this, { end }));
  }

  getDeadline(): number {
    return this.deadline;
  }

  write(message: Buffer, onWritten: () => void): boolean {
    this.stream.answer(this, { message }, onWritten);
    return true;
  }

  end(message?: Buffer): void {
    this.stream.answer(this, { message, end: { code: status.OK } });
  }
}

class SharedStream {
  readonly #deps: Deps;
  readonly #duplex: Duplex<CallFrame, AnswerFrame>;
  readonly #methods: Methods;
  /** Calls of all streams of the connection. A call counts until its status is written, so unread answers are limited too. */
  readonly #count: { open: number };
  /** The calls without a status, by id. */
  readonly #running = new Map<number, InnerCall>();
  /** The calls that `#count` has. */
  readonly #open = new Set<InnerCall>();
  /** The next frame, its estimated size, and the actions for the time when it is written. */
  #next = { answers: [] as SharedAnswer[], bytes: 0, written: [] as (() => void)[] };
  #isEnding = false;

  constructor(deps: Deps, duplex: Duplex<CallFrame, AnswerFrame>, methods: Methods, count: { open: number }) {
    this.#deps = deps;
    this.#duplex = duplex;
    this.#methods = methods;
    this.#count = count;
  }

  start(): void {
    const { draining } = this.#deps;
    const drain = (): void => {
      this.#isEnding = true;
      this.#send();
    };
    draining.addEventListener('abort', drain, { once: true });
    this.#duplex.mayBeApplied = () => this.#running.size + this.#next.answers.length > 0;
    this.#duplex.onEnd(() => {
      draining.removeEventListener('abort', drain);
      for (const id of this.#running.keys()) this.#cancel(id);
      for (const call of this.#open) this.#close(call);
    });
    this.#duplex.listen(({ calls, cancelled }) => {
      for (const id of cancelled) this.#cancel(id);
      for (const call of calls) if (!this.#duplex.isEnded) this.#begin(call);
      if (this.#isEnding) this.#send();
      this.#updateFlow();
    }, drain);
    this.#duplex.send({ answers: [] });
  }

  answer(call: InnerCall, { message, end }: Answer, onWritten?: () => void): void {
    const { id } = call;
    if (this.#running.get(id) !== call) return;
    const next = this.#next;
    const trailer = (end?.metadata?.get(DETAILS_TRAILER)[0] as Buffer | undefined) ?? NO_BYTES;
    if (next.answers.length === 0) this.#deps.clock.defer(() => this.#send());
    next.answers.push({ id, message, code: end?.code, details: end?.details ?? '', trailer });
    next.bytes += (message?.length ?? 0) + trailer.length;
    if (onWritten !== undefined) next.written.push(onWritten);
    if (end !== undefined) {
      this.#running.delete(id);
      next.written.push(() => this.#close(call));
    }
    if (next.bytes >= SHARED_FRAME_BYTES) this.#send();
  }

  /** Throws if the stream must end. */
  #begin({ id, path, request, timeoutMs }: SharedCall): void {
    const deps = this.#deps;
    const method = this.#methods.sharedMethods.get(path);
    if (method === undefined) throw invalid('calls.path', 'names no method that can share a stream');
    if (this.#running.has(id)) throw invalid('calls.id', 'belongs to an open call');
    if (request.length > SHARED_REQUEST_BYTES_MAX)
      throw invalid('calls.request', `has more than ${SHARED_REQUEST_BYTES_MAX} bytes`);
    if (this.#count.open >= SHARED_CALLS_MAX) {
      throw new GearmeshError('LIMIT_REACHED', {
        message: `a connection may have at most ${SHARED_CALLS_MAX} shared calls at a time`,
        metadata: { limit: 'sharedCallsMax', value: String(SHARED_CALLS_MAX) },
      });
    }
    const permission = this.#methods.permissions.get(path) as Permission;
    const metadata = callerMetadata(deps.caller!, this.#duplex.link.inner(permission));
    const call = new InnerCall(
      id,
      metadata,
      timeoutMs === 0 ? Infinity : deps.clock.wallMs() + timeoutMs,
      this,
    );
    this.#running.set(id, call);
    this.#open.add(call);
    this.#count.open++;
    // A view would keep the whole frame in memory.
    const bytes = Buffer.from(request);
    const serve = (): void => {
      if (this.#running.get(id) !== call) return;
      call.request = method.decode(bytes);
      method.serve(call, (error, answer) => (error === null ? call.end(answer) : call.emit('error', error)));
    };
    const reject = (error: unknown): void => {
      const end = reportCallError(deps, path.slice(1), error);
      deps.metrics?.rpc(path.slice(1), status[end.code]);
      this.answer(call, { end });
    };
    try {
      const admitted = deps.caller!.admit(permission);
      if (admitted instanceof Promise) admitted.then(serve).catch(reject);
      else serve();
    } catch (error) {
      reject(error);
    }
  }

  #cancel(id: number): void {
    const call = this.#running.get(id);
    if (call === undefined) return;
    this.#running.delete(id);
    call.emit('cancelled');
    this.#close(call);
  }

  #close(call: InnerCall): void {
    if (!this.#open.delete(call)) return;
    this.#count.open--;
    linkOf(call.metadata).close();
  }

  /** A client that reads no answers could otherwise cancel its calls and begin new ones without end. */
  #updateFlow(): void {
    if (this.#duplex.waitingBytes > this.#duplex.flow.ownBytesMax) this.#duplex.pause();
    else this.#duplex.resume();
  }

  #send(): void {
    const { answers, written } = this.#next;
    if (answers.length > 0) {
      this.#next = { answers: [], bytes: 0, written: [] };
      this.#duplex.send({ answers }, () => {
        for (const act of written) act();
        this.#updateFlow();
      });
    }
    if (!this.#isEnding || this.#running.size > 0) return;
    if (this.#deps.draining.aborted) this.#duplex.fail(shuttingDownError());
    else this.#duplex.end();
  }
}
