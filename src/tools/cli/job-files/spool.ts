import { createHash, randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ImportJobsRequest, type JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { CliError } from '../cli-error.js';
import { fileProblem } from '../text-file.js';

const BATCH_JOBS_MAX = 2_000;
const BATCH_BYTES_MAX = 512 << 10;
/** Further batches go to a file. */
const MEMORY_BYTES_MAX = 16 << 20;

interface Batch {
  /** Position of its first job. */
  readonly start: number;
  /** The number of each job's line. */
  readonly lines: Uint32Array;
  /** The encoded jobs, or their place in the file. */
  readonly content: Uint8Array | { readonly offset: number; readonly length: number };
}

/** Roughly the encoded size. A message has room for a batch of eight times that. */
function bytesOf({ payload, function: fn, key = '', uniqueKey, contentType, metadata }: JobSpec): number {
  let bytes = payload.length + fn.length + key.length + uniqueKey.length + contentType.length;
  for (const name in metadata) bytes += 2 + name.length + metadata[name]!.length;
  return bytes;
}

/** Holds the checked jobs of an import until they are sent. Its file has no name, so that no kill leaves the payloads behind. */
export class Spool {
  /** Number of all jobs. */
  size = 0;
  /** The job with the largest payload. */
  largest = { line: 0, bytes: 0 };
  readonly #batches: Batch[] = [];
  readonly #hash = createHash('sha256');
  readonly #origins = createHash('sha256');
  #open = { jobs: [] as JobSpec[], lines: [] as number[], origins: '', bytes: 0 };
  #memoryBytes = 0;
  #file: number | null = null;
  #fileBytes = 0;

  /** `origin` tells the job from an equal one of another input. */
  add(job: JobSpec, line: number, origin: string): void {
    const bytes = bytesOf(job);
    if (this.#open.jobs.length === BATCH_JOBS_MAX || this.#open.bytes + bytes > BATCH_BYTES_MAX)
      this.#flush();
    const open = this.#open;
    open.jobs.push(job);
    open.lines.push(line);
    open.origins += origin;
    open.bytes += bytes;
    this.size++;
    if (job.payload.length > this.largest.bytes) this.largest = { line, bytes: job.payload.length };
  }

  /** Ends the additions. Returns a digest of the jobs, of their origins and of the label. */
  seal(label: string): string {
    this.#flush();
    return this.#hash.update(this.#origins.digest()).update(label).digest('base64url');
  }

  /** Returns the jobs from a position to the end of its batch. */
  jobsFrom(position: number): JobSpec[] {
    const { start, content } = this.#batchOf(position);
    const bytes = content instanceof Uint8Array ? content : Buffer.allocUnsafe(content.length);
    if (!(content instanceof Uint8Array)) readSync(this.#file!, bytes, 0, content.length, content.offset);
    return ImportJobsRequest.decode(bytes).jobs.slice(position - start);
  }

  lineOf(position: number): number {
    const { start, lines } = this.#batchOf(position);
    return lines[position - start]!;
  }

  close(): void {
    if (this.#file !== null) closeSync(this.#file);
  }

  #batchOf(position: number): Batch {
    return this.#batches.findLast(({ start }) => start <= position)!;
  }

  #flush(): void {
    const { jobs, lines, origins } = this.#open;
    if (jobs.length === 0) return;
    this.#open = { jobs: [], lines: [], origins: '', bytes: 0 };
    // The encoding of a list is that of its elements, so the digest does not depend on the borders of the batches.
    const bytes = ImportJobsRequest.encode({ ...ImportJobsRequest.create(), jobs }).finish();
    this.#hash.update(bytes);
    this.#origins.update(origins);
    this.#memoryBytes += bytes.length;
    const content = this.#memoryBytes > MEMORY_BYTES_MAX ? this.#write(bytes) : bytes;
    this.#batches.push({ start: this.size - jobs.length, lines: Uint32Array.from(lines), content });
  }

  #write(bytes: Uint8Array): Batch['content'] {
    try {
      if (this.#file === null) {
        const path = join(tmpdir(), `gearmesh-import-${randomUUID()}`);
        this.#file = openSync(path, 'wx+', 0o600);
        unlinkSync(path);
      }
      writeFileSync(this.#file, bytes);
    } catch (error) {
      const problem = `cannot store the jobs in ${tmpdir()}: ${fileProblem(error)}; nothing was imported`;
      throw new CliError('FAILED', problem, 'set TMPDIR to a folder with room for the input');
    }
    this.#fileBytes += bytes.length;
    return { offset: this.#fileBytes - bytes.length, length: bytes.length };
  }
}
