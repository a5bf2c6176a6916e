import { ByteWriter, MalformedBytesError } from '../../../shared/base/bytes.js';
import { crc32 } from '../../../shared/base/crc32.js';
import { BLOB_CONTENT } from '../blobs/blob-refs.js';
import { keyDigest } from '../encoding/batch-spec.js';
import { OUTCOME } from '../encoding/codec.js';
import { JOBS_PER_PAGE, PAYLOAD, RESULT, SUCCEEDED } from '../jobs/fields.js';
import type { JobPage } from '../jobs/page.js';
import { type JobRecord, recordIn } from '../jobs/record.js';
import { crcBeforeBody } from '../repeats/repetition.js';
import type { State } from '../state.js';

/** No body is stored for a submission or result that is completely empty. Its digest is computed over these bytes. */
const EMPTY_BODY = Buffer.alloc(4);
const scratch = new ByteWriter(256);

/**
 * Compares restored bodies with their digests (CRC-32). The state hash covers only the digests that came with submissions and
 * results, not the bodies, because hashing the bodies would mean reading all of them. So the state hash cannot reveal a replica
 * with a wrong body, but this check can. It computes the digests in the same way as `batch-spec.ts`.
 */
export class BodyCheck {
  readonly #state: State;

  constructor(state: State) {
    this.#state = state;
  }

  /** Checks all jobs of a page, which must be in memory. Throws MalformedBytesError. */
  page(page: JobPage): void {
    for (let place = 0; place < JOBS_PER_PAGE; place++) {
      const job = recordIn(this.#state, page, page.first + place);
      const wrong = job === null ? null : this.job(job);
      if (wrong !== null) throw new MalformedBytesError(`job ${page.first + place} ${wrong}`);
    }
  }

  /** Returns what is wrong with the owner or the bodies of a job, or null. */
  job(job: JobRecord): string | null {
    if (!job.hasOwner) return 'refers to a missing function, key or cohort';
    if (submissionDigest(job) !== job.digest) {
      return 'has another payload than was submitted';
    }
    const hasResult = job.state === SUCCEEDED && job.ties?.isTemplate !== true;
    if (hasResult && resultDigest(job) !== job.outcomeDigest) {
      return 'has another result than its worker reported';
    }
    return null;
  }
}

function submissionDigest(job: JobRecord): number {
  const before = crcBeforeBody(job.fn, job.extras ?? {});
  scratch.reset();
  return (bodyDigest(before, job, PAYLOAD) ^ job.priority ^ keyDigest(job.key?.text ?? '')) >>> 0;
}

function resultDigest(job: JobRecord): number {
  const resultBlob = job.extras?.resultBlob ?? null;
  scratch.reset();
  if (resultBlob !== null) BLOB_CONTENT.write(scratch, resultBlob);
  scratch.u32(job.dataCount);
  const kind = resultBlob === null ? OUTCOME.complete : OUTCOME.completeBlob;
  return (bodyDigest(0, job, RESULT) ^ kind) >>> 0;
}

/** Continues the CRC-32 `before` over the bytes in `scratch`, then over the length and the bytes of the body. */
function bodyDigest(before: number, job: JobRecord, column: number): number {
  const handle = job.body(column);
  const body = handle === 0 ? EMPTY_BODY : job.page.payloads.get(handle);
  scratch.u32(body.length);
  return crc32(body, crc32(scratch.view(), before));
}
