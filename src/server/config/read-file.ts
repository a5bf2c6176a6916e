import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { decodeText } from '../../shared/common/decode-text.js';

const CHUNK_BYTES = 64 << 10;

/** Reads the text of a file, pipe or device. Throws if that fails, and as soon as it has more than `mibMax` MiB. */
export function readLimitedText(path: string, mibMax: number): string {
  const bytesMax = mibMax * 2 ** 20;
  const descriptor = openSync(path, 'r');
  try {
    const { size } = fstatSync(descriptor);
    const buffer = Buffer.alloc(CHUNK_BYTES);
    const chunks: Buffer[] = [];
    for (let bytes = 0; Math.max(size, bytes) <= bytesMax; ) {
      const length = readSync(descriptor, buffer);
      if (length === 0) return decodeText(Buffer.concat(chunks), 'the file');
      chunks.push(Buffer.from(buffer.subarray(0, length)));
      bytes += length;
    }
    throw new Error(`the file is larger than ${mibMax} MiB`);
  } finally {
    closeSync(descriptor);
  }
}
