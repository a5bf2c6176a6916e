import { type ClientReadableStream, type Client as GrpcClient, status } from '@grpc/grpc-js';
import { AbortedError, GearmeshError, timedOut } from '../../../shared/model/errors.js';
import type { CallOptions } from '../../../shared/model/types.js';
import { Delivery } from './delivery.js';
import type { Cursor } from './endpoints.js';
import { FullDisks } from './full-disks.js';
import { countLongCall, metadataFor, monitorOf, shareCall } from './link.js';
import { Renewal } from './renewal.js';
import type { SharedCall } from './shared-calls.js';
import { whenAborted } from './signals.js';
import { type CallStatus, errorOfCall, isRetryable } from './status.js';
import type { Method } from './stream.js';
import { timerMs } from './timers.js';

/**
 * Whether a call may be retried after its connection was lost. `read`: the call changes nothing. `repeatable`: a
 * second call has no further effect. `consuming`: a second call finds its subject gone and answers differently, so the call
 * waits for a silent node until the connection fails. `once`: the call must not be sent again if it may have been applied.
 */
export type RetrySafety = 'read' | 'repeatable' | 'consuming' | 'once';

/** State that all unary calls of a client share: the current endpoint and the default time limit. */
export interface Calls {
  readonly cursor: Cursor;
  readonly timeoutMs: number;
  /** Answers the calls instead of the cluster. */
  readonly standIn?: { call(path: string, request: unknown): unknown } | undefined;
}

/**
 * Sends a unary call. Tries one endpoint after the other until one answers, a permanent error occurs, or the time
 * limit has passed. Rejects with GearmeshError.
 */
export async function unary<Q, R>(
  calls: Calls,
  method: Method<Q, R>,
  request: Q,
  options: CallOptions,
  retrySafety: RetrySafety,
  delivery = new Delivery(),
): Promise<R> {
  const { cursor, standIn } = calls;
  if (standIn !== undefined) return standIn.call(method.path, request) as R;
  const { signal } = options;
  const bytes = method.requestSerialize(request); // outside the loop: an encoding error must not count as a lost connection
  const until = performance.now() + (options.timeoutMs ?? calls.timeoutMs);
  const full = new FullDisks(cursor.endpoints);
  const renewal = new Renewal(cursor);
  const canMove = retrySafety === 'read' || retrySafety === 'repeatable';
  for (let tries = 0; ; tries++) {
    let endpoint = -1;
    try {
      const opened = await renewal.open(until, tries, signal);
      endpoint = opened.endpoint;
      if (retrySafety !== 'read') delivery.sent();
      const answer = await callOnce(opened.client, method, bytes, until, signal, canMove);
      cursor.succeeded(endpoint);
      return answer;
    } catch (thrown) {
      const error = explainMissing(thrown as GearmeshError);
      delivery.ended(error.outcome);
      if (endpoint < 0 || (retrySafety === 'once' && error.outcome === 'UNKNOWN'))
        throw delivery.withOutcome(error);
      if (renewal.shouldRepeat(error)) continue;
      if (!isRetryable(error) && !full.mayFitElsewhere(error, endpoint)) throw delivery.withOutcome(error);
      cursor.failed(endpoint);
      if (performance.now() >= until) throw delivery.withOutcome(error);
    }
  }
}

/** A node that has a call, in a cluster below the feature level of that call, answers with WRONG_STATE too. */
function explainMissing(error: GearmeshError): GearmeshError {
  if (error.code !== 'UNIMPLEMENTED') return error;
  const message = `the endpoint does not have this call: upgrade all nodes, and check any proxy (${error.message})`;
  return new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message, { outcome: error.outcome });
}

/** Sends a consuming call whose answer counts its effects. `isExact` is false if an earlier transmission may have had effects too. */
export async function countingUnary<Q, R>(
  calls: Calls,
  method: Method<Q, R>,
  request: Q,
  options: CallOptions,
): Promise<R & { readonly isExact: boolean }> {
  const delivery = new Delivery();
  const answer = await unary(calls, method, request, options, 'consuming', delivery);
  return { ...answer, isExact: !delivery.mayBeRepeated };
}

const identity = (bytes: Buffer): Buffer => bytes;

/**
 * Sends a unary call to one node, without retries. `until` is the deadline by `performance.now()`. Rejects with GearmeshError.
 * With `canMove`, the call ends as after a lost connection if its node is silent and another one is fit.
 */
export function callOnce<Q, R>(
  client: GrpcClient,
  method: Method<Q, R>,
  request: Buffer,
  until: number,
  signal: AbortSignal | undefined,
  canMove = false,
): Promise<R> {
  return new Promise((resolve, reject) => {
    const monitor = canMove ? monitorOf(client) : undefined;
    monitor?.wake(request.length);
    const leftMs = timerMs(Math.max(1, Math.ceil(until - performance.now())));
    const onAbort = (): void => call.cancel();
    const settle = (error: CallStatus | null, value?: R): void => {
      signal?.removeEventListener('abort', onAbort);
      if (error === null) resolve(value as R);
      else if (signal?.aborted) reject(new AbortedError(signal, 'UNKNOWN'));
      else if (performance.now() >= until - 1) reject(timedOut('the call', 'UNKNOWN', errorOfCall(error)));
      else reject(errorOfCall(error));
    };
    const shared = canMove ? shareCall(client, method, request, leftMs) : null;
    if (shared !== null) awaitAnswer(shared, leftMs, settle);
    const call =
      shared ??
      client.makeUnaryRequest(
        method.path,
        identity,
        method.responseDeserialize,
        request,
        metadataFor(client),
        { deadline: Date.now() + leftMs },
        settle,
      );
    monitor?.add(call);
    whenAborted(signal, onAbort);
  });
}

function awaitAnswer<R>(
  call: SharedCall<R>,
  timeoutMs: number,
  settle: (error: CallStatus | null, value?: R) => void,
): void {
  let answer: R;
  const timer = setTimeout(
    () => call.cancelWithStatus(status.DEADLINE_EXCEEDED, 'Deadline exceeded'),
    timeoutMs,
  );
  call.on('data', (value: R) => (answer = value));
  call.on('status', (ended: CallStatus) => {
    clearTimeout(timer);
    settle(ended.code === status.OK ? null : ended, answer);
  });
}

/** As `serverStream` with `canMove`, on a shared stream if there is one. */
export function watchStream<Q, R>(
  client: GrpcClient,
  method: Method<Q, R>,
  request: Q,
): ClientReadableStream<R> | SharedCall<R> {
  const shared = shareCall(client, method, method.requestSerialize(request));
  if (shared === null) return serverStream(client, method, request, true);
  monitorOf(client)?.add(shared);
  return shared;
}

/**
 * Opens a call with a stream of answers, and counts it as a long-running call of its connection. Throws if the request cannot be
 * encoded. `canMove` is as for `callOnce`.
 */
export function serverStream<Q, R>(
  client: GrpcClient,
  method: Method<Q, R>,
  request: Q,
  canMove = false,
): ClientReadableStream<R> {
  const stream = client.makeServerStreamRequest(
    method.path,
    identity,
    method.responseDeserialize,
    method.requestSerialize(request),
    metadataFor(client),
  );
  countLongCall(client, stream);
  if (canMove) monitorOf(client)?.add(stream);
  return stream;
}
