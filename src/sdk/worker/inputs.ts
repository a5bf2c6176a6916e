import { type Input as WireInput, WorkerServiceService } from '../../../proto/gen/gearmesh/v1/worker.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { fromJobError, fromState } from '../../shared/model/jobs/convert.js';
import { functionName, isDefinition, type JobDefinition } from '../../shared/model/jobs/definition.js';
import { readJson } from '../../shared/model/jobs/schema.js';
import type { JobErrorInfo, JobState } from '../../shared/model/types.js';
import { pages } from '../client/connection/reads.js';
import { collect } from '../client/payloads/download.js';
import { ResultContent, type ResultHost } from '../client/results/result.js';
import { tooLargeForMemory } from '../client/submission/large.js';
import { callWithLease, type Lease } from './lease-call.js';

/** Parts of a running job that its inputs use. */
export interface InputsHost {
  readonly lease: Lease;
  /** The durable step whose children are read. */
  readonly step?: string;
  /** Returns those children, unless they must be read page by page. */
  known?(): Promise<WireInput[] | undefined>;
  /** Size limit for results in memory, bytes. */
  readonly bytesMax: number;
  /** See `CutOff.forHandler`. */
  wait<T>(call: Promise<T>): Promise<T>;
  download(jobId: string): AsyncGenerator<Uint8Array, void, undefined>;
}

/** A job for which the running job has waited. Unless it has succeeded, reading its result rejects with WRONG_STATE. */
export class Input extends ResultContent {
  readonly function: string;
  /** The metadata `step`, which a workflow sets, or else the function. */
  readonly step: string;
  /** With `on: 'failed'`, other members of a group may not have ended yet. */
  readonly state: JobState;
  readonly metadata: Readonly<Record<string, string>>;
  /** Id of its group; '' if there is none. */
  readonly groupId: string;
  /** Without details and stack. */
  readonly error: JobErrorInfo | undefined;

  /** Created by `Inputs`. */
  constructor(input: WireInput, host: ResultHost) {
    super(input, host);
    this.function = input.function;
    this.step = input.metadata.step ?? input.function;
    this.state = fromState(input.state);
    this.metadata = input.metadata;
    this.groupId = input.groupId;
    this.error = fromJobError(input.error);
  }

  override async bytes(): Promise<Uint8Array> {
    this.#requireResult();
    return super.bytes();
  }

  override async *stream(): AsyncGenerator<Uint8Array, void, undefined> {
    this.#requireResult();
    yield* super.stream();
  }

  #requireResult(): void {
    if (this.state === 'succeeded') return;
    const state = this.error === undefined ? this.state : `${this.state} (${this.error.code})`;
    const message = `job ${this.jobId} of the step ${JSON.stringify(this.step)} has no result: its state is ${state}`;
    throw new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message);
  }
}

/**
 * The jobs for which the running job has waited: the predecessors in the order of `after`, and for a group its members in the
 * order of their acceptance. Each iteration and each method reads them again, page by page.
 */
export class Inputs<Result = unknown> implements AsyncIterable<Input> {
  readonly #host: InputsHost;
  readonly #step: string | JobDefinition | undefined;

  /** Created by `ctx.inputs`. */
  constructor(host: InputsHost, step: string | JobDefinition | undefined) {
    this.#host = host;
    this.#step = step;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Input, void, undefined> {
    const { lease, bytesMax, download } = this.#host;
    const results: ResultHost = {
      stream: download,
      fetch: async (jobId, part, size) => {
        if (size > bytesMax) throw tooLargeForMemory(part, size, bytesMax);
        return collect(download(jobId));
      },
    };
    const read = (pageToken: string) => {
      const request = { leaseToken: lease.leaseToken, pageToken, step: this.#host.step };
      const { listInputs } = WorkerServiceService;
      return this.#host.wait(callWithLease(lease, listInputs, request, 'read', 'the inputs cannot be read'));
    };
    const known = await this.#host.known?.();
    for await (const page of known ? [{ inputs: known }] : pages(read)) {
      for (const wire of page.inputs) {
        const input = new Input(wire, results);
        if (isSelected(input, this.#step)) yield input;
      }
    }
  }

  /** Returns the results of all inputs, each decoded by its content type or by the definition. The type `T` is not checked. */
  async values<T = Result>(): Promise<T[]> {
    const values: T[] = [];
    for await (const input of this) values.push((await this.#decode(input)) as T);
    return values;
  }

  /** Returns the result of the only input, decoded by its content type. Rejects if there is none, or more than one. */
  async value<T = Result>(): Promise<T> {
    const ofStep = this.#step === undefined ? '' : ` of the step ${JSON.stringify(functionName(this.#step))}`;
    let only: Input | undefined;
    for await (const input of this) {
      if (only !== undefined && input.jobId !== only.jobId) {
        const message = `the job has several inputs${ofStep}: read them with values()`;
        throw new GearmeshError('FAILED_PRECONDITION', 'WRONG_STATE', message);
      }
      only = input;
    }
    if (only !== undefined) return (await this.#decode(only)) as T;
    throw new GearmeshError('NOT_FOUND', 'NOT_FOUND', `the job has no input${ofStep}: name it in after`);
  }

  async #decode(input: Input): Promise<unknown> {
    const step = this.#step;
    return isDefinition(step)
      ? readJson(step.name, 'result', step.result, await input.bytes())
      : input.value();
  }
}

function isSelected(input: Input, step: string | JobDefinition | undefined): boolean {
  return isDefinition(step) ? input.function === step.name : step === undefined || input.step === step;
}

/** Throws TypeError for an invalid argument of `ctx.inputs`. `after` lists the steps for which a job of a workflow has waited. */
export function checkStep(step: unknown, after: string | undefined): void {
  if (step === undefined || isDefinition(step)) return;
  if (typeof step !== 'string') throw new TypeError('step: expected the name of a step, or a definition');
  if (after !== undefined && !`, ${after}, `.includes(`, ${step}, `))
    throw new TypeError(
      `ctx.inputs: the job has not waited for the step ${JSON.stringify(step)}, but for: ${after || 'none'}`,
    );
}
