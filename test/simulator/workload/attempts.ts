import type { Assignment, OutcomeResult, SessionOutcome } from '../../../src/cluster/node/index.js';
import { IN_PLACE_REASON } from '../../../src/cluster/state/failure-types.js';
import { type BlobRef, type Outcome, UNSTARTED_REASON } from '../../../src/cluster/state/types.js';
import type { Settle } from '../../checker/history.js';
import type { SeededRandom } from '../random.js';
import type { Reply, WorkloadContext } from './context.js';
import { limitUseOf, workerPauseMs } from './keys.js';
import type { WorkerAction } from './profile.js';
import { withStack } from './reporter.js';
import { NAMESPACE } from './specs.js';
import { textOf } from './text.js';

/** Probability that `settleOnceOrTwice` sends an outcome twice at the same time, in permille. */
const TWICE_PERMILLE = 60;
/** Probability that `settleOnceOrTwice` repeats an outcome after a successful reply, in permille. */
const REPEAT_PERMILLE = 80;
/**
 * Longest delays before an outcome is repeated, in milliseconds. One is drawn per repetition. Some jobs are deleted before the
 * repetition, because their retention time has ended.
 */
const REPEAT_DELAYS_MS = [20, 500, 4_000];
const SNOOZES_MS = [0, 30, 300, 1_500];

/** A job leased to a worker. The fields are copied from the assignment, whose memory the node may reuse. */
export interface LeasedJob {
  readonly token: number;
  readonly job: string;
  /** True if the attempt began with the assignment; false for a reserved job. */
  readonly isStarted: boolean;
  /** Time for which any outcome of this lease pauses the key of the job; 0: no pause. */
  readonly pauseKeyMs: number;
}

/**
 * Records that a worker received a job. `showsToken`: the worker knows the lease token and the attempt number, which Gearman
 * workers do not. `until`: the lease lasts at least until this virtual time; null: as long as its session.
 */
export function recordLease(
  context: WorkloadContext,
  worker: string,
  node: string,
  one: Assignment,
  showsToken: boolean,
  until: number | null = null,
): LeasedJob {
  const { checkpoint } = one.job;
  context.recordLease(one.job.id, one.token);
  context.record({
    type: 'lease',
    at: context.world.now,
    worker,
    node,
    job: one.job.id,
    token: showsToken ? one.token : 0,
    attempt: showsToken ? one.attempt : 0,
    function: one.job.function,
    payload: textOf(one.job.payload, one.job.payloadBlob),
    ...(showsToken && one.job.state !== 'running' && { isAhead: true }),
    ...(until === null ? {} : { until }),
    ...(showsToken && { checkpoint: checkpoint === undefined ? '' : textOf(checkpoint.value, null) }),
  });
  const pauseKeyMs = workerPauseMs(one.job.key ?? '', one.token);
  return { token: one.token, job: one.job.id, isStarted: one.job.state === 'running', pauseKeyMs };
}

export function recordLostLease(context: WorkloadContext, worker: string, token: number): void {
  context.record({ type: 'lease-lost', at: context.world.now, worker, token });
}

/** Creates the outcome that a worker reports. `blob`: an uploaded large result, or null. */
export function outcomeOf(
  action: WorkerAction,
  worker: string,
  { token, job, pauseKeyMs }: Omit<LeasedJob, 'isStarted'>,
  blob: BlobRef | null,
): SessionOutcome {
  switch (action) {
    case 'fail':
    case 'fail-for-good':
      return {
        kind: 'fail',
        jobId: job,
        token,
        error: { code: action === 'fail' ? 'AGAIN' : 'BROKEN', message: worker, details: Buffer.alloc(0) },
        retryable: action === 'fail',
        retryAfterMs: 0,
        pauseKeyMs,
        dataCount: 0,
      };
    case 'release':
      return {
        kind: 'release',
        jobId: job,
        token,
        reason: [UNSTARTED_REASON, 'simulated', IN_PLACE_REASON, 'simulated'][token % 4]!,
        pauseKeyMs,
      };
    case 'snooze':
      return {
        kind: 'snooze',
        jobId: job,
        token,
        delayMs: SNOOZES_MS[token % SNOOZES_MS.length]!,
        pauseKeyMs,
      };
    default:
      return {
        kind: 'complete',
        jobId: job,
        token,
        result: blob === null ? Buffer.from(`${worker} ${token}`) : Buffer.alloc(0),
        resultBlob: blob,
        resultContentType: 'text/plain',
        limitUse: limitUseOf(token),
        pauseKeyMs,
        dataCount: 0,
      };
  }
}

/** Records the reply to an outcome. `result` is null if the call as a whole failed. */
export function recordOutcome(
  context: WorkloadContext,
  by: string,
  outcome: SessionOutcome,
  reply: Reply<unknown>,
  result: OutcomeResult | null,
  showsToken: boolean,
): Settle {
  const error = result?.error ?? null;
  const fate = error === null ? reply.fate : error.outcome === 'NOT_APPLIED' ? 'not-applied' : 'unknown';
  const event: Settle = {
    type: 'settle',
    by,
    node: reply.node,
    begin: reply.begin,
    end: reply.end,
    fate,
    error: error === null ? reply.error : error.code,
    job: outcome.jobId,
    token: showsToken ? outcome.token : 0,
    outcome: outcome.kind === 'suspend' ? 'snooze' : outcome.kind,
    ...(outcome.kind === 'release' && outcome.reason === UNSTARTED_REASON && { isUnstarted: true }),
    ...(outcome.kind === 'release' &&
      outcome.reason === IN_PLACE_REASON && { isUnstarted: true, keepsPlace: true }),
    ...(outcome.kind === 'snooze' && { delayMs: outcome.delayMs }),
    result: outcome.kind === 'complete' ? textOf(outcome.result, outcome.resultBlob) : '',
    retryable: outcome.kind === 'fail' && outcome.retryable === true,
  };
  context.record(event);
  return event;
}

/** Reports an outcome by a call to any node, without a session connection. Returns null if no node is running. */
export async function settleByCall(
  context: WorkloadContext,
  by: string,
  outcome: SessionOutcome,
  showsToken: boolean,
): Promise<Settle | null> {
  const target = context.pickNode(context.random);
  if (target === null) return null;
  const { jobId, ...rest } = context.repairs ? withStack(outcome) : outcome;
  let recorded: Settle | null = null;
  await context.call(
    by,
    target,
    (node, call) => node.settle(NAMESPACE, jobId, { ...rest, seq: 0 } as Outcome, call),
    (reply) => {
      recorded = recordOutcome(context, by, outcome, reply, reply.value, showsToken);
    },
  );
  return recorded;
}

/**
 * Like `settleByCall`, but sometimes reports the outcome twice: by two calls at once, or again after a successful reply, like a
 * worker that timed out or lost the reply. The repetition must be accepted too.
 */
export async function settleOnceOrTwice(
  context: WorkloadContext,
  random: SeededRandom,
  by: string,
  outcome: SessionOutcome,
): Promise<Settle | null> {
  const report = (): Promise<Settle | null> => settleByCall(context, by, outcome, true);
  if (random.chance(TWICE_PERMILLE)) {
    const [first, second] = await Promise.all([report(), report()]);
    return second?.fate === 'done' ? second : first;
  }
  const settle = await report();
  if (settle?.fate === 'done' && context.phase === 'active' && random.chance(REPEAT_PERMILLE)) {
    await context.world.sleep(random.between(0, random.pick(REPEAT_DELAYS_MS)));
    await report();
  }
  return settle;
}
