import { createHash } from 'node:crypto';
import { SETTING_BOUNDS } from '../../state/settings/setting-bounds.js';
import { DEFAULT_SETTINGS } from '../../state/settings/setting-types.js';
import type { JobSpec } from '../../state/types.js';
import type { Blobs } from './blobs.js';

/** Id of no upload. A submission with this blob can repeat a job, but cannot create one. */
const NO_BLOB = '0'.repeat(32);

/** True if clients send a payload of this size sometimes in a message, and sometimes as a blob. */
export function hasOtherForm({ payload, payloadBlob }: JobSpec): boolean {
  const size = payloadBlob?.size ?? payload.length;
  return size > DEFAULT_SETTINGS.payloadBytesMax && size <= SETTING_BOUNDS.payloadBytesMax.max;
}

/** Returns the submission with the bytes in place of its blob, or the reverse. Rejects if the blob cannot be read. */
export async function otherForm(
  blobs: Pick<Blobs, 'read'>,
  spec: JobSpec,
  signal: AbortSignal | undefined,
): Promise<JobSpec> {
  const { payload, payloadBlob } = spec;
  if (payloadBlob === null) {
    const digest = createHash('sha256').update(payload).digest();
    return { ...spec, payload: Buffer.alloc(0), payloadBlob: { id: NO_BLOB, size: payload.length, digest } };
  }
  const chunks: Uint8Array[] = [];
  for await (const chunk of blobs.read(payloadBlob, 0, { signal })) chunks.push(chunk);
  return { ...spec, payload: Buffer.concat(chunks), payloadBlob: null };
}
