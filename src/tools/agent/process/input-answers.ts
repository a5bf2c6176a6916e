/** Answers the lines with which a command reads the inputs of its job, for `gearmesh agent` and `gearmesh work`. */
import { buffer } from 'node:stream/consumers';
import type { Input, JobContext } from '../../../sdk/worker/index.js';
import { inputJson } from '../../../shared/model/json-shapes.js';

/** Larger results are not in the list, because a command reads that as one line. */
const LISTED_BYTES_MAX = 256 << 10;

/** Returns the id in the line `input ID`, '' for the line `inputs`, and undefined for any other line. */
export function requestedInput(line: string): string | undefined {
  return line === 'inputs' ? '' : /^input\s+([0-9A-Za-z]{26})$/.exec(line)?.[1]?.toUpperCase();
}

/** Resolves with false if the command no longer reads. */
type Write = (chunk: Uint8Array | string) => Promise<boolean>;

export class InputAnswers {
  /** Number of requests whose answers were not yet passed to `write` completely. */
  pending = 0;
  readonly #context: Pick<JobContext, 'inputs'>;
  readonly #write: Write;
  #latest: Promise<unknown> = Promise.resolve();
  /** Position after the input that was requested last, so that requests in the order of the list read it only once. */
  #rest: AsyncIterator<Input> | undefined;

  constructor(context: Pick<JobContext, 'inputs'>, write: Write) {
    this.#context = context;
    this.#write = write;
  }

  /**
   * Writes the answer after the earlier ones. `jobId`: as from `requestedInput`. After a rejection, the caller must end the
   * command, which still waits for the rest.
   */
  answer(jobId: string): Promise<unknown> {
    this.pending++;
    this.#latest = this.#latest.then(async () => {
      // The last chunk is held back until nothing can fail: a command that has the whole answer never finds it pending.
      let held: Uint8Array | string = '';
      for await (const chunk of jobId === '' ? this.#list() : (await this.#find(jobId)).stream()) {
        if (held.length > 0 && !(await this.#write(held))) break;
        held = chunk;
      }
      this.pending--;
      if (held.length > 0) await this.#write(held);
    });
    return this.#latest;
  }

  async *#list(): AsyncGenerator<string> {
    let separator = '';
    yield '[';
    for await (const input of this.#context.inputs()) {
      const isListed = input.state === 'succeeded' && input.size <= LISTED_BYTES_MAX;
      const result = isListed ? await buffer(input.stream()) : undefined;
      yield separator + JSON.stringify(inputJson(input, result));
      separator = ',';
    }
    yield ']\n';
  }

  async #find(jobId: string): Promise<Input> {
    const isFromStart = this.#rest === undefined;
    this.#rest ??= this.#context.inputs()[Symbol.asyncIterator]();
    for (let next = await this.#rest.next(); !next.done; next = await this.#rest.next())
      if (next.value.jobId === jobId) return next.value;
    this.#rest = undefined;
    if (!isFromStart) return this.#find(jobId);
    throw Object.assign(new Error(`job ${jobId} is not an input of this job`), {
      code: 'NOT_FOUND',
      stack: '',
    });
  }
}
