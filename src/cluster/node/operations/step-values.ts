/** Values of steps and messages that do not fit into their journal. */
import { crc32 } from 'node:zlib';
import { NO_BYTES } from '../../../shared/base/bytes.js';
import { GearmeshError } from '../../state/errors.js';
import { limitName } from '../../state/limits.js';
import { type BlobRef, type JobSpec, SIGNAL_BYTES_MAX } from '../../state/types.js';
import type { CallOptions, NodeApi } from '../contract/interface.js';
import type { RequestOf } from './table.js';

const CHUNK_BYTES = 128 * 1024;

/** Calls `use` with the value. Stores it as a blob instead if it exceeds `inlineBytesMax`, or the room in the journal. */
export async function inlineOrBlob<T>(
  api: NodeApi,
  value: Uint8Array,
  inlineBytesMax: number,
  call: CallOptions,
  use: (value: Uint8Array, blob?: BlobRef) => Promise<T>,
): Promise<T> {
  try {
    if (value.length <= inlineBytesMax) return await use(value);
  } catch (error) {
    const isFull =
      error instanceof GearmeshError && error.metadata.limit === limitName('journalInlineBytesMax');
    if (!isFull) throw error;
  }
  const writer = await api.createBlob(value.length, call);
  try {
    for (let at = 0; at < value.length; at += CHUNK_BYTES)
      await writer.write(value.subarray(at, at + CHUNK_BYTES));
    return await use(NO_BYTES, await writer.finish());
  } finally {
    // This deletes the blob only if no job has taken it.
    writer.abort();
  }
}

/** `id` '': a new one. `start`: the job that the message starts if necessary. */
export function deliverMessage(
  api: NodeApi,
  message: RequestOf<'signalJob'>,
  id: string,
  call: CallOptions,
  start?: JobSpec,
) {
  const request = { ...message, messageId: id || api.newJobId(), digest: crc32(message.value) };
  return inlineOrBlob(api, message.value, SIGNAL_BYTES_MAX, call, async (value, blob) =>
    start === undefined
      ? { ...(await api.change('sendMessage', { ...request, value, blob }, call)), hasStarted: false }
      : api.change('sendOrStart', { ...request, value, blob, start }, call),
  );
}
