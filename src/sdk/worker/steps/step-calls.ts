import type { JournalEntry } from '../../../../proto/gen/gearmesh/v1/common.js';
import { PayloadServiceService } from '../../../../proto/gen/gearmesh/v1/payloads.js';
import {
  type StepRecord,
  type StepResult,
  WorkerServiceService,
} from '../../../../proto/gen/gearmesh/v1/worker.js';
import { answersOf, GearmeshError } from '../../../shared/model/errors.js';
import { Client } from '../../client/client.js';
import { errorOfStatus } from '../../client/connection/status.js';
import { loadValues } from '../../client/payloads/step-values.js';
import type { JobInput } from '../../client/submission/pipeline.js';
import { callWithLease, type Lease, STALL_MS } from '../lease-call.js';
import type { WorkerOptions } from '../types.js';
import { ChildReader, ValueCache } from './stored-values.js';

/** Limits of one call. */
const RECORDS_MAX = 64;
const BYTES_MAX = 512 << 10;
const CHILDREN_MAX = 2_000;

interface Pending {
  readonly lease: Lease;
  readonly step: StepRecord;
  readonly resolve: (result: StepResult) => void;
  readonly reject: (error: unknown) => void;
}

/** The calls for the steps of all jobs of a worker. The records of one turn of the event loop share a call. */
export class StepCalls {
  readonly #options: WorkerOptions;
  readonly #cache = new ValueCache();
  #batch: Pending[] = [];
  #bytes = 0;
  /** Null until a step has children. */
  #client: Client | null = null;

  constructor(options: WorkerOptions) {
    this.#options = options;
  }

  record(lease: Lease, step: StepRecord): Promise<StepResult> {
    return new Promise((resolve, reject) => {
      if (this.#batch.push({ lease, step, resolve, reject }) === 1) setImmediate(() => void this.#send());
      this.#bytes += step.value.length + (step.order?.length ?? 0) + (step.restart?.payload.length ?? 0);
      if (this.#batch.length === RECORDS_MAX || this.#bytes >= BYTES_MAX) void this.#send();
    });
  }

  async load(
    lease: Lease,
    { namespace, id: jobId }: { namespace: string; id: string },
    entries: readonly JournalEntry[],
  ): Promise<void> {
    const { readStepValues } = PayloadServiceService;
    const missing = entries.filter((entry) => {
      if (entry.valueId === undefined) return false;
      const cached = this.#cache.get(`${jobId} ${entry.valueId}`);
      entry.value = cached ?? entry.value;
      return cached === undefined;
    });
    await loadValues(missing, (valueIds) =>
      callWithLease(
        lease,
        readStepValues,
        { namespace, jobId, valueIds },
        'read',
        'the steps cannot be read',
      ),
    );
    for (const { valueId, value } of missing) this.#cache.set(`${jobId} ${valueId}`, value);
  }

  childReader(lease: Lease): ChildReader {
    return new ChildReader(this.#cache, (steps) => {
      const request = { leaseToken: lease.leaseToken, pageToken: '', calls: { steps } };
      return callWithLease(
        lease,
        WorkerServiceService.listInputs,
        request,
        'read',
        'the inputs cannot be read',
      );
    });
  }

  async fill({ ended: signal }: Lease, groupId: string, jobs: readonly JobInput[]): Promise<void> {
    const { name, concurrency, blockedMsMax, printFailures, resume, ...connection } = this.#options;
    this.#client ??= new Client(connection);
    for (let from = 0; from < jobs.length; from += CHILDREN_MAX) {
      const batch = jobs.slice(from, from + CHILDREN_MAX);
      const results = await answersOf(this.#client.submitMany(batch, { signal, timeoutMs: STALL_MS }));
      // The child of an earlier attempt stays, even if a deploy has changed its payload.
      for (const result of results)
        if (result instanceof GearmeshError && result.reason !== 'ID_REUSED') throw result;
    }
    await this.#client.groups.close(groupId, { signal, timeoutMs: STALL_MS, ignoreRejected: true });
  }

  async close(): Promise<void> {
    await this.#client?.close();
  }

  /** The call is repeated for as long as one of its leases lasts. Never rejects. */
  async #send(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    this.#bytes = 0;
    const request = { steps: batch.map(({ step }) => step) };
    let failure: unknown;
    for (const { lease } of batch) {
      try {
        const { results } = await callWithLease(
          lease,
          WorkerServiceService.recordSteps,
          request,
          'repeatable',
          'it cannot be stored',
        );
        for (const [i, { resolve, reject }] of batch.entries()) {
          const { error } = results[i]!;
          if (error === undefined) resolve(results[i]!);
          else reject(errorOfStatus(error));
        }
        return;
      } catch (error) {
        failure = error;
        if (!lease.ended.aborted) break;
      }
    }
    for (const { reject } of batch) reject(failure);
  }
}
