import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { PeerFrame, Transport } from '../../peer/types.js';
import { GearmeshError } from '../../state/errors.js';
import { errorFromWire, errorToWire } from './wire-error.js';

/** Time for which an aborted request still waits for its answer, which shows whether the call was applied. */
const LATE_ANSWER_MS = 60;

interface PendingRequest {
  readonly to: string;
  readonly onMessage: (body: unknown) => void;
  readonly resolve: (body: unknown) => void;
  readonly reject: (error: Error) => void;
}

export interface RequestOptions {
  /** If this signal aborts, the other node is asked to cancel the request, and has 60 ms left to answer. */
  readonly signal?: AbortSignal | undefined;
  /** Called with each message that the other node sends before its answer. */
  readonly onMessage?: (body: unknown) => void;
}

/** The connection of a request handler to the caller. */
export interface RequestContext {
  /** Aborted when the caller no longer waits. */
  readonly signal: AbortSignal;
  /** Sends a message to the caller before the answer. */
  readonly sendMessage: (body: unknown) => void;
}

/** Handles a request. Rejects with the error that the caller gets. */
export type RequestHandler = (
  from: string,
  topic: string,
  body: unknown,
  context: RequestContext,
) => Promise<unknown>;

type RequestFrame = Extract<PeerFrame, { type: 'ask' | 'answer' | 'refuse' | 'told' | 'unask' }>;

/** Sends requests to other nodes, and answers theirs. An answer has the number of its request. */
export class PeerRequests {
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #handler: RequestHandler;
  readonly #pending = new Map<number, PendingRequest>();
  /** Requests of other nodes that are being handled. The key combines the node's name and the request's number. */
  readonly #answering = new Map<string, AbortController>();
  readonly #slowness: number;
  #next = 1;

  /** @param slowness factor for all time limits: see `slownessOf` */
  constructor(transport: Transport, clock: Clock, handler: RequestHandler, slowness = 1) {
    this.#slowness = slowness;
    this.#transport = transport;
    this.#clock = clock;
    this.#handler = handler;
  }

  /**
   * Sends a request and resolves to its answer. Rejects with the error of the other node; with CANCELLED or NO_LEADER if the
   * request was not sent; and with OUTCOME_UNKNOWN if there was no answer within `timeoutMs` or the connection was lost.
   */
  request(
    to: string,
    topic: string,
    body: unknown,
    timeoutMs: number,
    options: RequestOptions = {},
  ): Promise<unknown> {
    const { signal, onMessage = () => {} } = options;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) {
        reject(new GearmeshError('CANCELLED'));
        return;
      }
      const id = this.#next++;
      if (!this.#transport.send(to, 'control', { type: 'ask', id, topic, body })) {
        reject(new GearmeshError('NO_LEADER', { message: `${to} is not connected` }));
        return;
      }
      const timeoutAfter = (ms: number): Timer =>
        this.#clock.setTimer(ms, () =>
          this.#pending.get(id)?.reject(outcomeUnknown(`${to} did not answer ${topic} in time`)),
        );
      let timer = timeoutAfter(timeoutMs * this.#slowness);
      const cancel = (): void => {
        this.#transport.send(to, 'control', { type: 'unask', id });
        timer.cancel();
        timer = timeoutAfter(LATE_ANSWER_MS);
      };
      signal?.addEventListener('abort', cancel, { once: true });
      const settled = (): void => {
        this.#pending.delete(id);
        timer.cancel();
        signal?.removeEventListener('abort', cancel);
      };
      this.#pending.set(id, {
        to,
        onMessage,
        resolve: (answer) => {
          settled();
          resolve(answer);
        },
        reject: (error) => {
          settled();
          reject(error);
        },
      });
    });
  }

  /** Processes a frame that belongs to a request. */
  frame(from: string, frame: RequestFrame): void {
    if (frame.type === 'ask') {
      this.#handle(from, frame.id, frame.topic, frame.body);
      return;
    }
    if (frame.type === 'unask') {
      this.#answering.get(`${from} ${frame.id}`)?.abort();
      return;
    }
    const request = this.#pending.get(frame.id);
    if (request === undefined || request.to !== from) return;
    if (frame.type === 'told') request.onMessage(frame.body);
    else if (frame.type === 'answer') request.resolve(frame.body);
    else request.reject(errorFromWire(frame.reason, frame.body));
  }

  /** The connection to `peer` was lost: its open requests fail with OUTCOME_UNKNOWN. */
  lost(peer: string): void {
    for (const request of [...this.#pending.values()]) {
      if (request.to === peer) request.reject(outcomeUnknown(`the connection to ${peer} was lost`));
    }
  }

  close(): void {
    for (const request of [...this.#pending.values()])
      request.reject(outcomeUnknown('this node is stopping'));
  }

  #handle(from: string, id: number, topic: string, body: unknown): void {
    const key = `${from} ${id}`;
    const cancel = new AbortController();
    this.#answering.set(key, cancel);
    const send = (frame: PeerFrame): boolean => this.#transport.send(from, 'control', frame);
    this.#handler(from, topic, body, {
      signal: cancel.signal,
      sendMessage: (message) => send({ type: 'told', id, body: message }),
    })
      .then(
        (answer) => send({ type: 'answer', id, body: answer }),
        (error: unknown) => send({ type: 'refuse', id, ...errorToWire(error) }),
      )
      .finally(() => {
        // A restarted caller reuses its request numbers, so the key may belong to a newer request by now.
        if (this.#answering.get(key) === cancel) this.#answering.delete(key);
      });
  }
}

function outcomeUnknown(message: string): GearmeshError {
  return new GearmeshError('OUTCOME_UNKNOWN', { message, outcome: 'UNKNOWN' });
}
