import type { Blob } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { GearmeshError } from '../../../../cluster/state/errors.js';
import { tooLarge } from '../../../../cluster/state/limits.js';
import type { BlobRef, Settings } from '../../../../cluster/state/types.js';
import type { Checker } from './validate.js';

const ID = /^[0-9a-f]{32}$/;
const DIGEST_BYTES = 32;

/**
 * Returns an error if a field is over the limit for payloads in messages. `blobField` names the field in which the client can
 * refer to an upload instead. It is '' if there is no such field.
 */
export function payloadTooLarge(
  field: string,
  length: number,
  settings: Pick<Settings, 'payloadBytesMax'>,
  blobField = '',
): GearmeshError | null {
  const most = settings.payloadBytesMax;
  if (length <= most) return null;
  const hint = blobField === '' ? '' : `: upload it with UploadPayload and set ${blobField}`;
  return tooLarge(
    'payloadBytesMax',
    most,
    `${field} has ${length} bytes, the limit is ${most}${hint}`,
    field,
  );
}

/** Returns an error if an uploaded payload or result is over its limit. `isPart`: more bytes may follow. */
export function blobTooLarge(
  field: string,
  size: number,
  settings: Settings,
  isPart = false,
): GearmeshError | null {
  const most = settings.blobBytesMax;
  if (size <= most) return null;
  return tooLarge(
    'blobBytesMax',
    most,
    `${field} has ${isPart ? 'at least ' : ''}${size} bytes, the limit is ${most}`,
    field,
  );
}

/**
 * Checks and converts the field `<part>_blob`. Returns null if it is not set. `inline` is the content of the field `<part>`,
 * which must be empty if there is a blob.
 */
export function checkBlob(
  checker: Checker,
  part: string,
  blob: Blob | undefined,
  inline: Uint8Array,
): BlobRef | null {
  if (blob === undefined) return null;
  const field = `${part}_blob`;
  if (inline.length > 0) checker.add(field, `cannot be combined with ${part}`);
  return checkBlobRef(checker, field, blob);
}

export function checkBlobRef(checker: Checker, field: string, blob: Blob): BlobRef {
  if (!ID.test(blob.id)) checker.add(`${field}.id`, 'is not the id of an upload');
  if (blob.size === 0) checker.add(`${field}.size`, 'is required');
  if (blob.sha256.length !== DIGEST_BYTES) checker.add(`${field}.sha256`, `must have ${DIGEST_BYTES} bytes`);
  return { id: blob.id, size: blob.size, digest: blob.sha256 };
}
