import { ByteReader, ByteWriter } from '../../../shared/base/bytes.js';
import { bytes, converted, type Format, f64, list, type ReadOf, text, u32 } from '../encoding/format.js';
import { flags, record, unless } from '../encoding/record-format.js';
import type { JobError } from '../types.js';

/**
 * The unsuccessful attempts of a job in their stored form, one character for each byte; '': none. As objects, the attempts of a
 * million failed jobs would take most of the heap, and each garbage collection would stop the node for up to 400 ms.
 */
export type History = string;

let lastError: JobError | null = null;

/** Returns an equal error without the stack. The jobs of one outage thereby share one object. */
export function sharedError({ code, message, details }: JobError): JobError {
  if (details.length > 0) return { code, message, details };
  if (lastError?.code !== code || lastError.message !== message) lastError = { code, message, details };
  return lastError;
}

export const ERROR: Format<JobError> = converted(
  record({ code: text, message: text, details: bytes }),
  (error: JobError) => error,
  sharedError,
);

/** `stack` and `log` are ids of attachments; 0: none. */
const ATTEMPT = record(
  { number: f64, worker: text, node: text, startedWall: f64, endedWall: f64 },
  flags({ error: unless(null, ERROR), stack: unless(0, u32), log: unless(0, u32) }),
);
const ATTEMPTS = list(ATTEMPT);

export type StoredAttempt = ReadOf<typeof ATTEMPT>;

/** Skips an `ATTEMPT`. Decoding it would make the loading of a page several times slower. */
function skipAttempt(reader: ByteReader): void {
  reader.skip(8);
  for (let texts = 2; texts > 0; texts--) reader.skip(reader.u32());
  reader.skip(16);
  const set = reader.u8();
  for (let texts = (set & 1) * 3; texts > 0; texts--) reader.skip(reader.u32());
  reader.skip(4 * (((set >> 1) & 1) + ((set >> 2) & 1)));
}

export const HISTORY: Format<History> = {
  write: (out, history) => (history === '' ? out.u32(0) : out.latin1(history)),
  read(reader) {
    const start = reader.position;
    const count = reader.u32();
    for (let left = count; left > 0; left--) skipAttempt(reader);
    return count === 0 ? '' : reader.latin1Since(start);
  },
};

export function attemptsIn(history: History): StoredAttempt[] {
  return history === '' ? [] : ATTEMPTS.read(new ByteReader(Buffer.from(history, 'latin1')));
}

const scratch = new ByteWriter();

export function historyOf(attempts: readonly StoredAttempt[]): History {
  if (attempts.length === 0) return '';
  scratch.reset();
  ATTEMPTS.write(scratch, attempts);
  return scratch.view().toString('latin1');
}
