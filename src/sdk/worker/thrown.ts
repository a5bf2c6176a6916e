import { isGeneratorObject, isPromise, isUint8Array } from 'node:util/types';
import { cutText } from '../../shared/common/cut-text.js';
import { INVALID_RESULT_TYPE } from '../../shared/common/invalid-result.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { bytesOf, type EncodedPayload, type PayloadStream } from '../../shared/model/payload.js';
import { chunksOf, PayloadStreamError } from '../client/payloads/source.js';
import { decisiveError, Suspension } from './errors.js';
import { stackOf, TEXT_BYTES_MAX } from './stack.js';
import { describe, isA, isError, property, text } from './values.js';

/** Longest retry delay that the cluster accepts, milliseconds. */
const RETRY_DELAY_MS_MAX = 365 * 86_400_000;

/** A handler has produced a value that cannot be sent. Another attempt would repeat the work and fail in the same way. */
export class UnsendableError extends TypeError {
  readonly code: 'INVALID_RESULT' | 'INVALID_DATA' | 'INVALID_CHECKPOINT';

  constructor(code: UnsendableError['code'], message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** What completes a job instead of a result that cannot be sent. Its work is done, so only a reader gets an error. Throws if it is not done. */
export function invalidResult(cause: unknown, result?: unknown): EncodedPayload {
  if (isGeneratorObject(result) || (Array.isArray(result) && result.some(isPromise))) {
    const what = Array.isArray(result) ? 'promises: await Promise.all' : 'a generator: return its values';
    throw new UnsendableError(
      'INVALID_RESULT',
      `the work may be unfinished, because the handler has returned ${what}`,
    );
  }
  const text = cutText(asError(cause).message, TEXT_BYTES_MAX);
  return { bytes: Buffer.from(text), contentType: INVALID_RESULT_TYPE };
}

/** A stream does its work while it is read, so the job of a broken one has not succeeded. */
function invalidStream(cause: string): UnsendableError {
  return new UnsendableError('INVALID_RESULT', `the result cannot be sent: ${cause}`);
}

/** Error thrown by a handler, converted to values that can be sent. */
export interface Thrown {
  /** The thrown value if it is an error with a readable message; otherwise a new error with the value as its `cause`. */
  readonly error: Error;
  /** `code` of the error, or its `name`. '' if it has neither. */
  readonly code: string;
  readonly message: string;
  /** Frames and causes of the error. '' if it has none, or if the attempt does not fail. */
  readonly stack: string;
  readonly details: Uint8Array | undefined;
  readonly retryable: boolean;
  /** Delay before the next attempt, milliseconds. Undefined: the retry policy of the job applies. */
  readonly retryAfterMs: number | undefined;
  /** True: the key of the job is paused for `retryAfterMs`. */
  readonly pausesKey: boolean;
  readonly pausesLimit: boolean;
  readonly suspension: { steps: string[] } | undefined;
  /** End of the attempt. Only a failed attempt counts. */
  readonly type: 'failed' | 'released' | 'snoozed';
}

/** Converts a thrown value. Never throws, even if a getter, proxy trap or conversion of the value throws. */
export function readThrown(given: unknown): Thrown {
  // If the handler returns a stream, the errors of this stream arrive as the cause of a PayloadStreamError.
  const thrown = isA(given, PayloadStreamError) ? given.cause : given;
  const source = asError(thrown);
  const { kind, error: decisive = source } = decisiveError(thrown) ?? {};
  const details = property(decisive, 'details');
  const reason = isA(thrown, GearmeshError) ? text(property(thrown, 'reason')) : '';
  const isFinal = reason === 'PAYLOAD_TOO_LARGE' || reason === 'INVALID_RESULT';
  const code = isFinal ? reason : text(property(decisive, 'code')) || text(property(decisive, 'name'));
  const message = text(property(source, 'message')) || text(property(decisive, 'message'));
  const delays = kind === 'RetryAfter' || kind === 'Snooze';
  const delay = delays ? property(decisive, 'delayMs') : undefined;
  const type = kind === 'ReleaseJob' ? 'released' : kind === 'Snooze' ? 'snoozed' : 'failed';
  return {
    error: thrown === given ? source : asError(given),
    code,
    message,
    stack: type === 'failed' ? stackOf(thrown, code, message) : '',
    details: isUint8Array(details) ? copyOf(details) : undefined,
    retryable: !(isFinal || kind === 'NonRetryableError' || isA(thrown, UnsendableError)),
    retryAfterMs:
      typeof delay === 'number' && delay >= 0 ? Math.min(Math.ceil(delay), RETRY_DELAY_MS_MAX) : undefined,
    type,
    pausesKey: delays && property(decisive, 'pauseKey') === true,
    pausesLimit: delays && property(decisive, 'pauseLimit') === true,
    suspension: isA(decisive, Suspension) ? { steps: decisive.steps } : undefined,
  };
}

/** Returns the value if it is an error with a readable message, otherwise a new error that describes it. Never throws. */
export function asError(thrown: unknown): Error {
  if (!isError(thrown)) return new Error(describe(thrown), { cause: thrown });
  const message = property(thrown, 'message');
  if (typeof message === 'string') return thrown;
  const error = new Error(message === undefined ? '' : describe(message), { cause: thrown });
  return Object.assign(error, {
    name: text(property(thrown, 'name')),
    code: property(thrown, 'code'),
    details: property(thrown, 'details'),
  });
}

type Chunks = AsyncIterable<Uint8Array | string>;

/** Wraps a stream so that it throws only errors with a readable message. */
export function withReadableErrors(stream: PayloadStream): PayloadStream {
  return typeof stream === 'function' ? () => wrapped(stream()) : wrapped(stream);
}

function wrapped(stream: Chunks): Chunks {
  if (typeof stream?.[Symbol.asyncIterator] !== 'function')
    throw invalidStream('it is a function that does not return a stream');
  const chunks = chunksOf(stream);
  const iterator: AsyncIterator<Uint8Array | string> = {
    next: async () => {
      try {
        const next = await chunks.next();
        if (next.done || typeof next.value === 'string' || bytesOf(next.value) !== null) return next;
        throw invalidStream('its stream must yield bytes or text');
      } catch (error) {
        throw asError(error);
      }
    },
    return: async () => (await chunks.return?.()) ?? { done: true, value: undefined },
  };
  const { destroy } = stream as { destroy?: unknown };
  return {
    [Symbol.asyncIterator]: () => iterator,
    // `destroy` is the only way to abort a pending read of a Readable.
    ...(typeof destroy === 'function' && { destroy: () => destroy.call(stream) }),
  };
}

/** Returns undefined for bytes whose buffer was transferred to another thread. */
function copyOf(bytes: Uint8Array): Uint8Array | undefined {
  try {
    return new Uint8Array(bytes);
  } catch {
    return undefined;
  }
}
