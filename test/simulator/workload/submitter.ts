import type { SubmitResult } from '../../../src/cluster/node/index.js';
import { AT_MOST_ONCE, FALLBACK, type JobSpec } from '../../../src/cluster/state/types.js';
import type { Submit, SubmittedJob } from '../../checker/history.js';
import type { SimNode } from '../cluster.js';
import type { SeededRandom } from '../random.js';
import { EPOCH_WALL_MS } from '../world.js';
import type { Reply, WorkloadContext } from './context.js';
import { NAMESPACE, withSpan } from './specs.js';
import { textOf } from './text.js';

/** Range of the delay before a submission is repeated, in milliseconds. */
const RETRY_MS = [5, 250] as const;
/** Number of refusals (LIMIT_REACHED or INVALID_FIELD) after which a submission is given up. */
const REFUSALS_MAX = 3;

export interface SubmitOptions {
  readonly allOrNothing: boolean;
}

/** Final result of a submission with at least one accepted job. */
export interface Accepted {
  readonly node: SimNode;
  /** Identifies the node's process that replied. */
  readonly processNumber: number;
  readonly results: readonly SubmitResult[];
}

/** Submits the jobs of one client and records the results. */
export class Submitter {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #client: string;
  #calls = 0;
  #position = 0;

  constructor(context: WorkloadContext, random: SeededRandom, client: string) {
    this.#context = context;
    this.#random = random;
    this.#client = client;
  }

  /**
   * Repeats a submission until the result of every job is known. Returns null if all jobs were refused, if calls
   * were refused too often, or if the run has ended.
   */
  async submitUntilKnown(specs: readonly JobSpec[], options: SubmitOptions): Promise<Accepted | null> {
    const { world } = this.#context;
    let refusals = 0;
    let left = specs;
    while (this.#context.phase !== 'ended') {
      const target = this.#context.pickNode(this.#random);
      if (target !== null) {
        const processNumber = target.processNumber;
        const { value, error } = await this.submitOnce(target, left, options);
        if (value !== null) {
          const unsettled = left.filter((_, i) => mustRepeat(value[i]!));
          if (unsettled.length === 0) {
            const done = value.some((one) => one.error === null);
            return done ? { node: target, processNumber, results: value } : null;
          }
          if (value.some((one) => one.error?.code === 'LIMIT_REACHED')) refusals += 1;
          if (refusals === REFUSALS_MAX || (this.#context.phase === 'finishing' && refusals > 0)) return null;
          if (!options.allOrNothing) left = unsettled;
        } else if (error === 'INVALID_FIELD' || error === 'LIMIT_REACHED') {
          // The same call would probably be refused again because of its size or its blob, so it is repeated only a few times.
          refusals += 1;
          if (refusals === REFUSALS_MAX) return null;
        }
      }
      await world.sleep(this.#random.between(...RETRY_MS));
    }
    return null;
  }

  /** Makes one submission and records its result. */
  submitOnce(
    target: SimNode,
    specs: readonly JobSpec[],
    options: SubmitOptions,
  ): Promise<Reply<SubmitResult[]>> {
    this.#calls += 1;
    const call = `${this.#client}#${this.#calls}`;
    // A submission with a blob waits until a majority has the blob. Later submissions can overtake it, so it gets its own stream.
    const isOrdered = specs.every((spec) => spec.payloadBlob === null);
    const stream = isOrdered ? `${this.#client}@${target.name}.${target.processNumber}` : call;
    const first = this.#position;
    this.#position += specs.length;
    // Tracing libraries give each try its own span.
    const sent = specs.map((spec) => (spec.traceparent === '' ? spec : withSpan(spec, this.#calls)));
    return this.#context.call(
      this.#client,
      target,
      (node, { signal }) =>
        node.submit(NAMESPACE, sent, { allOrNothing: options.allOrNothing, signal: signal! }),
      (reply) => {
        specs.forEach((spec, i) => {
          const result = reply.value?.[i] ?? null;
          const { answer, fate, error } = resultOf(reply, result);
          this.#context.record({
            type: 'submit',
            by: this.#client,
            node: reply.node,
            begin: reply.begin,
            end: reply.end,
            fate,
            error,
            ...requestOf(spec, reply.begin),
            stream,
            position: first + i,
            call,
            allOrNothing: options.allOrNothing,
            answer,
          });
          if (answer !== null) this.#context.ledger.accept(answer.job, result!.revision);
        });
      },
    );
  }
}

function resultOf(
  reply: Reply<SubmitResult[]>,
  result: SubmitResult | null,
): Pick<Submit, 'answer' | 'fate' | 'error'> {
  if (result === null) return { answer: null, fate: reply.fate, error: reply.error };
  const { error, jobId, disposition } = result;
  if (disposition === 'replaced') throw new Error(`a submission without \`replace\` has replaced ${jobId}`);
  if (error === null) return { answer: { job: jobId, disposition }, fate: 'done', error: '' };
  return {
    answer: null,
    fate: error.outcome === 'NOT_APPLIED' ? 'not-applied' : 'unknown',
    error: error.code,
  };
}

/** True if the submission must be repeated: it may have been applied, may still be applied, or may succeed later. */
function mustRepeat({ error }: SubmitResult): boolean {
  if (error === null) return false;
  return error.outcome === 'UNKNOWN' || error.code === 'LIMIT_REACHED' || error.code === 'NO_LEADER';
}

function requestOf(spec: JobSpec, begin: number): SubmittedJob {
  const virtualTime = (wall: number): number => (wall === 0 ? 0 : wall - EPOCH_WALL_MS);
  return {
    job: spec.id,
    namespace: NAMESPACE,
    function: spec.function,
    priority: spec.priority,
    payload: textOf(spec.payload, spec.payloadBlob),
    uniqueKey: spec.uniqueKey,
    key: spec.key ?? '',
    due: spec.delayMs > 0 ? begin + spec.delayMs : virtualTime(spec.runAtWall),
    startDeadline: virtualTime(spec.startDeadlineWall),
    maxAttempts: spec.retry?.maxAttempts ?? 0,
    ...(spec.retry?.maxAttempts === AT_MOST_ONCE && { maxAttempts: 1, atMostOnce: true }),
    isFallback: ((spec.retry?.fallbacks ?? 0) & FALLBACK.maxAttempts) !== 0,
    retentionMs: spec.retentionMs,
    waits: spec.waits ?? false,
  };
}
