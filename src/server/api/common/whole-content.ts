/** Puts the bytes of a blob into a message of gRPC, for a caller that would take the empty field beside the blob for the content. */
import type { IncomingHttpHeaders } from 'node:http2';
import type { AnswerRoom } from '../../../cluster/node/contract/call-options.js';
import type { NodeApi } from '../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { BlobRef } from '../../../cluster/state/types.js';
import { BLOBS_HEADER, DOWNLOADS } from '../../../shared/common/stream-protocol.js';
import { LEASE_BYTES_DEFAULT as MESSAGE_BYTES } from './limits.js';

/** Beginning of the user agent or the `sdk_name` of each of our SDKs. */
export const SDK_PREFIX = 'gearmesh-';
/** Room for content in a message that every library accepts. The rest is for the other fields, and for other events in the message. */
export const CONTENT_BYTES_MAX = MESSAGE_BYTES - (256 << 10);

const ADVICE = `send the header "${BLOBS_HEADER}: ${DOWNLOADS}", and call DownloadPayload`;

/** `unknown`: the SDKs for TypeScript and Python download, but up to 0.8.0 their headers are those of generated stubs. */
export type BlobUse = 'downloads' | 'inline' | 'unknown';

export function blobUseOf(headers: IncomingHttpHeaders): BlobUse {
  const agent = headers['user-agent'] ?? '';
  if (headers[BLOBS_HEADER] === DOWNLOADS || agent.startsWith(SDK_PREFIX)) return 'downloads';
  return /^grpc-(node-js|python)\//.test(agent) ? 'unknown' : 'inline';
}

export function tooLargeForMessage(what: string, { size }: BlobRef): GearmeshError {
  const message = `${what} has ${size} bytes, which do not fit into a message: ${ADVICE}`;
  return new GearmeshError('PAYLOAD_TOO_LARGE', { message });
}

export async function readWhole(api: NodeApi, ref: BlobRef, signal: AbortSignal): Promise<Buffer> {
  const whole = Buffer.allocUnsafe(ref.size);
  let at = 0;
  for await (const chunk of api.readBlob(ref, 0, { signal })) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole.subarray(0, at);
}

/** The content of one field. The caller reserves room for `bytes` before it loads. */
export interface Loading {
  readonly bytes: number;
  /** True if the message must still name the blob. */
  readonly keepsBlob: boolean;
  load(): Promise<Buffer>;
}

/** Returns how a field gets the content of its blob, in a message that has `usedBytes` without it. */
export type Loader = (what: string, ref: BlobRef, usedBytes: number) => Loading;

/**
 * Returns undefined for a caller that downloads. Content that does not fit is an error. If the use is `unknown`, the error must not reach an
 * SDK: the field then gets advice that exceeds the limit of stubs for a message. SDKs have no such limit, and read only the blob.
 */
export function loaderFor(api: NodeApi, use: BlobUse, signal: AbortSignal): Loader | undefined {
  if (use === 'downloads') return undefined;
  return (what, ref, usedBytes) => {
    if (usedBytes + ref.size <= CONTENT_BYTES_MAX)
      return { bytes: ref.size, keepsBlob: false, load: () => readWhole(api, ref, signal) };
    const error = tooLargeForMessage(what, ref);
    if (use === 'inline') return { bytes: 0, keepsBlob: true, load: () => Promise.reject(error) };
    const load = async (): Promise<Buffer> => Buffer.alloc(MESSAGE_BYTES, `${error.message}\n`);
    return { bytes: MESSAGE_BYTES, keepsBlob: true, load };
  };
}

interface MessageType<M> {
  encode(message: M): { finish(): Uint8Array };
  decode(bytes: Uint8Array): M;
}

/** Returns a copy that outlasts this turn, unlike the views in the message, and its encoded size. */
export function detached<M>(type: MessageType<M>, message: M): [copy: M, bytes: number] {
  const encoded = type.encode(message).finish();
  return [type.decode(encoded), encoded.length];
}

/** Returns the message with the content of these blobs, by field, as soon as it has room. */
export async function withContent<M extends { readonly jobId?: string; readonly id?: string }>(
  loader: Loader,
  room: AnswerRoom | undefined,
  type: MessageType<M>,
  message: M,
  blobs: { readonly payload?: BlobRef | null; readonly result?: BlobRef | null },
): Promise<M> {
  let [whole, bytes] = detached(type, message);
  const loadings = Object.entries(blobs).flatMap(([field, ref]) => {
    if (!ref) return [];
    const loading = loader(`the ${field} of job ${message.jobId ?? message.id}`, ref, bytes);
    bytes += loading.bytes;
    return [[field, loading] as const];
  });
  if ((await room?.reserve(bytes)) === false) throw new GearmeshError('CANCELLED');
  for (const [field, { load, keepsBlob }] of loadings)
    whole = { ...whole, [field]: await load(), ...(!keepsBlob && { [`${field}Blob`]: undefined }) };
  return whole;
}

/** Shortens a page so that an item with a blob is alone on it. `next`: as for `fillPage`. */
export function withBlobAlone<Item extends { readonly seq: number }>(
  items: readonly Item[],
  next: number,
  hasBlob: (item: Item) => boolean,
): [items: readonly Item[], next: number] {
  const first = items.findIndex(hasBlob);
  const count = Math.max(1, first);
  return first < 0 || count === items.length ? [items, next] : [items.slice(0, count), items[count - 1]!.seq];
}
