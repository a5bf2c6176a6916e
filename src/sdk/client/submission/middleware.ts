import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { exposeBytes } from '../../../shared/common/free-bytes.js';
import { GearmeshError } from '../../../shared/model/errors.js';
import { converted, copyMetadata } from '../../../shared/model/jobs/convert.js';

/**
 * A job on its way to the cluster, as middleware sees it. Middleware may change `metadata` and `traceparent` before `next`. After any
 * other assignment, the submission fails with INVALID_FIELD.
 */
export interface Submission {
  /** Namespace of the client, e.g. `default`. */
  readonly namespace: string;
  readonly function: string;
  /** Encoded payload; `decodePayload` decodes it. Empty for a stream. */
  readonly payload: Uint8Array;
  readonly contentType: string;
  /** Party for whom the job runs; '' if the job has no key. */
  readonly key: string;
  metadata: Record<string, string>;
  /** W3C trace context; '' if there is none. */
  traceparent: string;
}

/**
 * Function around the submission of each job, for `client.use`. It must call `next` once, or throw to prevent the submission. `next`
 * resolves when the cluster has accepted the job, and rejects with the error of the submission. For `submitInTransaction`, it resolves
 * with the `jobId` '' when the row is inserted.
 *
 * The caller gets the error that the middleware throws, and otherwise the outcome of the submission. The jobs of one call of
 * `submitMany` are sent when all of them have reached `next`; if the middleware throws before that, none is sent.
 */
export type SubmitMiddleware = (job: Submission, next: () => Promise<{ readonly jobId: string }>) => unknown;

/** Answer for one job. */
export type Answer = { readonly jobId: string } | GearmeshError;

/** Runs the chain for each job, and calls `send` when all jobs have reached its end. Settles when all chains have returned. */
export async function throughChain<A extends Answer>(
  chain: readonly SubmitMiddleware[],
  namespace: string,
  specs: readonly JobSpec[],
  send: (specs: readonly JobSpec[]) => Promise<A[]>,
): Promise<A[]> {
  if (chain.length === 0) return send(specs);
  const ready: JobSpec[] = [];
  /** Number of jobs that have not reached the end of the chain. */
  let missing = specs.length;
  let resolve!: (answers: Promise<A[]>) => void;
  let reject!: (error: unknown) => void;
  const sent = new Promise<A[]>((...settle) => {
    [resolve, reject] = settle;
  });
  sent.catch(() => {});

  const pass = async (spec: JobSpec, index: number): Promise<void> => {
    const { function: fn, payload, contentType, key = '', traceparent } = spec;
    exposeBytes(payload);
    const fixed = { namespace, function: fn, payload, contentType, key };
    const job: Submission = { ...fixed, metadata: { ...spec.metadata }, traceparent };
    const arrive = async (): Promise<{ readonly jobId: string }> => {
      if (ready[index] !== undefined) throw new TypeError('a middleware has called next twice');
      ready[index] = converted(() => changed(spec, fixed, job));
      if (--missing === 0) resolve(send(ready));
      const answer: Answer = (await sent)[index]!;
      if (answer instanceof GearmeshError) throw answer;
      return answer;
    };
    const step = async (at: number): Promise<{ readonly jobId: string }> => {
      if (at === chain.length) return arrive();
      let inner: Promise<{ readonly jobId: string }> | undefined;
      await chain[at]!(job, () => {
        inner = step(at + 1);
        inner.catch(() => {});
        return inner;
      });
      if (inner === undefined) throw new TypeError('a middleware has returned without calling next');
      return inner;
    };
    try {
      await step(0);
    } catch (error) {
      if (missing > 0) {
        missing = Infinity;
        reject(error);
      }
      // The rejection of a single job is part of the answers.
      if (error !== (await sent.catch(() => null))?.[index]) throw error;
    }
  };

  for (const end of await Promise.allSettled(specs.map(pass)))
    if (end.status === 'rejected') throw end.reason;
  return sent;
}

function changed(spec: JobSpec, fixed: Readonly<Record<string, unknown>>, job: Submission): JobSpec {
  const { metadata, traceparent, ...others } = job;
  for (const [field, value] of Object.entries(others))
    if (value !== fixed[field])
      throw new TypeError(
        `a middleware has assigned job.${field}, but can change only metadata and traceparent: pass the new value to submit or run`,
      );
  if (typeof traceparent !== 'string') throw new TypeError('traceparent: expected a string');
  return { ...spec, metadata: copyMetadata(metadata), traceparent };
}
