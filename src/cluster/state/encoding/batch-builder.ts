import { ByteWriter } from '../../../shared/base/bytes.js';
import type { BatchBuilder } from '../interface.js';
import type { BlobCount, BlobRef, JobSpec, Outcome } from '../types.js';
import { writeOutcome } from './batch-outcome.js';
import { writeSpec } from './batch-spec.js';
import { BATCH_HEAD_BYTES, BATCH_SEQUENCED, BATCH_VERSION, JOB_COMMAND } from './codec.js';

class Builder implements BatchBuilder {
  readonly #out = new ByteWriter(64 * 1024);
  #commands = 0;
  #positions = 0;
  /** Header of the open `submit` command. Further jobs of the same function only increase the count in this header. */
  #groupNamespace = '';
  #groupFunction = '';
  #groupCountAt = -1;
  #groupCount = 0;
  /** State at the last `mark`, including the open submission header. */
  readonly #mark = { length: 0, commands: 0, positions: 0, namespace: '', fn: '', countAt: -1, count: 0 };

  readonly #countOf: (ref: BlobRef) => BlobCount | null;

  constructor(countOf: (ref: BlobRef) => BlobCount | null) {
    this.#countOf = countOf;
  }

  get length(): number {
    return this.#out.length + BATCH_HEAD_BYTES;
  }

  get positions(): number {
    return this.#positions;
  }

  get commands(): number {
    return this.#commands;
  }

  submit(namespace: string, spec: JobSpec): number {
    const out = this.#out;
    if (
      this.#groupCountAt < 0 ||
      spec.function !== this.#groupFunction ||
      namespace !== this.#groupNamespace
    ) {
      this.#begin(JOB_COMMAND.submit);
      out.string(namespace);
      out.string(spec.function);
      this.#groupCountAt = out.length;
      this.#groupNamespace = namespace;
      this.#groupFunction = spec.function;
      this.#groupCount = 0;
      out.u32(0);
    }
    writeSpec(this.#out, namespace, spec, this.#countOf);
    out.u32At(this.#groupCountAt, ++this.#groupCount);
    return this.#positions++;
  }

  submitAll(namespace: string, specs: readonly JobSpec[]): number {
    this.#begin(JOB_COMMAND.submitAll);
    this.#out.string(namespace);
    this.#out.u32(specs.length);
    for (const spec of specs) {
      this.#out.string(spec.function);
      writeSpec(this.#out, namespace, spec, this.#countOf);
    }
    return this.#reservePositions(specs.length);
  }

  outcomes(
    session: number,
    epoch: number,
    credit: number,
    outcomes: readonly Outcome[],
    begins = false,
  ): number {
    const out = this.#out;
    this.#begin(JOB_COMMAND.outcomes);
    out.f64(session);
    out.f64(epoch);
    out.f64(credit);
    out.u8(begins ? 1 : 0);
    out.u32(outcomes.length);
    for (const outcome of outcomes) writeOutcome(out, outcome, this.#countOf);
    return this.#reservePositions(outcomes.length);
  }

  add(number: number, answers: number, write: (out: ByteWriter) => void): number {
    this.#begin(number);
    write(this.#out);
    return this.#reservePositions(answers);
  }

  mark(): void {
    const marked = this.#mark;
    marked.length = this.#out.length;
    marked.commands = this.#commands;
    marked.positions = this.#positions;
    marked.namespace = this.#groupNamespace;
    marked.fn = this.#groupFunction;
    marked.countAt = this.#groupCountAt;
    marked.count = this.#groupCount;
  }

  rewind(): void {
    const marked = this.#mark;
    this.#out.rewind(marked.length);
    this.#commands = marked.commands;
    this.#positions = marked.positions;
    this.#groupNamespace = marked.namespace;
    this.#groupFunction = marked.fn;
    this.#groupCountAt = marked.countAt;
    this.#groupCount = marked.count;
    // Submissions after the mark may have increased the count of the header that was open.
    if (marked.countAt >= 0) this.#out.u32At(marked.countAt, marked.count);
  }

  finish(incarnation: number, batchNumber: number): Buffer {
    const body = this.#out.view();
    const batch = Buffer.allocUnsafeSlow(BATCH_HEAD_BYTES + body.length);
    batch[0] = BATCH_VERSION;
    batch[1] = BATCH_SEQUENCED;
    batch.writeDoubleLE(incarnation, 2);
    batch.writeDoubleLE(batchNumber, 10);
    batch.writeUInt32LE(this.#commands, 18);
    batch.set(body, BATCH_HEAD_BYTES);
    this.#out.reset();
    this.#commands = 0;
    this.#positions = 0;
    this.#groupCountAt = -1;
    this.mark();
    return batch;
  }

  #begin(kind: number): void {
    this.#groupCountAt = -1;
    this.#commands++;
    this.#out.u8(kind);
  }

  #reservePositions(count: number): number {
    const first = this.#positions;
    this.#positions += count;
    return first;
  }
}

/** Creates a builder, reusable after `finish`. `countOf` returns the proof that a majority stores a blob, or null. */
export function createBatchBuilder(countOf: (ref: BlobRef) => BlobCount | null = () => null): BatchBuilder {
  return new Builder(countOf);
}
