/** The second part of an import. The cluster counts its jobs, and accepts only the next one, so each call can be repeated. */
import {
  type ImportJobsRequest,
  type ImportJobsResponse,
  JobServiceService,
  JobSpec,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import { type Calls, callOnce, unary } from '../../../sdk/client/connection/calls.js';
import { Delivery } from '../../../sdk/client/connection/delivery.js';
import { bytesSource } from '../../../sdk/client/payloads/source.js';
import { INLINE_BYTES, uploadAndUse } from '../../../sdk/client/submission/large.js';
import type { Spool } from './spool.js';

const METHOD = JobServiceService.importJobs;

export class Sender {
  readonly #calls: Calls;
  readonly #spool: Spool;
  readonly #head: Omit<ImportJobsRequest, 'jobs' | 'position'>;
  readonly #signal: AbortSignal;

  constructor(
    calls: Calls,
    spool: Spool,
    head: Omit<ImportJobsRequest, 'jobs' | 'position'>,
    signal: AbortSignal,
  ) {
    this.#calls = calls;
    this.#spool = spool;
    this.#head = head;
    this.#signal = signal;
  }

  /** Returns the progress of earlier runs. */
  ask(): Promise<ImportJobsResponse> {
    const jobs = [JobSpec.create({ function: this.#spool.jobsFrom(0)[0]!.function })];
    return unary(this.#calls, METHOD, { ...this.#head, jobs }, { signal: this.#signal }, 'read');
  }

  /** Sends some of the jobs that follow. Rejects with the error of the first one. */
  next({ created: position, payloadBytesMax }: ImportJobsResponse): Promise<ImportJobsResponse> {
    const [calls, signal] = [this.#calls, this.#signal];
    const jobs = this.#spool.jobsFrom(position);
    const large = jobs.findIndex(({ payload }) => payload.length > Math.min(payloadBytesMax, INLINE_BYTES));
    const request = { ...this.#head, position, jobs: large < 0 ? jobs : jobs.slice(0, large) };
    if (large !== 0) return unary(calls, METHOD, request, { signal }, 'repeatable');
    const [job, delivery] = [jobs[0]!, new Delivery()];
    const transfer = { timeoutMs: calls.timeoutMs, signal };
    return uploadAndUse(
      calls.cursor,
      bytesSource(job.payload),
      transfer,
      delivery,
      ({ client }, payloadBlob, until) => {
        const bytes = METHOD.requestSerialize({
          ...request,
          jobs: [{ ...job, payload: Buffer.alloc(0), payloadBlob }],
        });
        delivery.sent();
        return callOnce(client, METHOD, bytes, until, signal, true);
      },
    );
  }
}
