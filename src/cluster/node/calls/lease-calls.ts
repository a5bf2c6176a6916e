import { leaseExtend, progress } from '../../state/commands/leases.js';
import { outcomesBytes } from '../../state/encoding/batch-outcome.js';
import { GearmeshError } from '../../state/errors.js';
import type { Core, LeaseView } from '../../state/interface.js';
import type { Outcome } from '../../state/types.js';
import { proposeWithBlobs } from '../blobs/references.js';
import type {
  CallOptions,
  ExtendResult,
  LeaseStatus,
  OutcomeResult,
  ReportedProgress,
} from '../contract/interface.js';
import type { Engine } from '../engine/engine.js';
import { leaseError, refusalError } from '../operations/answers.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import { propose, proposeCommand } from '../proposals/propose.js';
import { placeOutcome } from '../serving/outcome-parts.js';
import { deadlineOf } from '../serving/session-parts.js';
import type { CallParts } from './job-calls.js';

/** Settles an attempt for a worker without a stream. If the result is a blob, first checks that a majority stores it. */
export async function settleOne(
  parts: CallParts,
  namespace: string,
  jobId: string,
  outcome: Outcome,
  call: CallOptions,
): Promise<OutcomeResult> {
  const settle = (): Promise<OutcomeResult> => proposeOutcome(parts, namespace, jobId, outcome, call);
  if (outcome.kind !== 'complete' || outcome.resultBlob === null) return settle();
  const [answer] = await proposeWithBlobs<OutcomeResult>(parts.blobs, {
    refs: [outcome.resultBlob],
    field: 'result_blob',
    propose: async (positions) => (positions.length === 0 ? [] : [await settle()]),
    refused: (_, error) => ({ token: outcome.token, revision: 0, error }),
    signal: call.signal,
  });
  return answer!;
}

/**
 * Proposes an outcome. Finds the job by its lease or, if the lease has ended, by the job id, so that a repeated outcome gets its
 * answer. If this node finds no job, it first catches up, because the lease may be newer than the state of this node.
 */
async function proposeOutcome(
  parts: CallParts,
  namespace: string,
  jobId: string,
  outcome: Outcome,
  call: CallOptions,
): Promise<OutcomeResult> {
  const { proposals, core, reads } = parts;
  const find = (): number => core.seqToSettle(namespace, jobId, outcome.token);
  let seq = find();
  if (seq === 0) {
    await reads.linearizable(call.signal);
    seq = find();
  }
  const { seq: running = 0, session = 0, epoch = 0 } = core.lease(outcome.token) ?? {};
  if (call.checksJobId === true && running !== 0 && running !== core.seqOf(namespace, jobId)) {
    return { token: outcome.token, revision: 0, error: new GearmeshError('LEASE_LOST') };
  }
  return new Promise((resolve, reject) => {
    let answer: OutcomeResult | null = null;
    propose(
      proposals,
      {
        bytes: outcomesBytes([outcome]),
        repeatable: true,
        encode: (builder) => {
          builder.outcomes(session, epoch, 0, [placeOutcome(outcome, seq)]);
        },
        outcome: (_, token, refusal, revision) => {
          const error = refusal === null ? null : leaseError(refusal, outcome, core);
          answer = { token, revision, error };
        },
        done: () => {
          if (answer === null)
            reject(new GearmeshError('INTERNAL', { message: 'an outcome was not answered' }));
          else resolve(answer);
        },
        failed: reject,
      },
      call.signal,
    );
  });
}

export function extendLeases(
  proposals: ProposalQueue,
  core: Core,
  tokens: readonly number[],
  durationMs: number,
  call: CallOptions,
): Promise<ExtendResult> {
  return new Promise((resolve, reject) => {
    const ends = new Array<number | GearmeshError>(tokens.length);
    propose(
      proposals,
      {
        ...leaseExtend({ tokens, durationMs }),
        repeatable: true,
        command: (position, result) => {
          if (result.refusal !== null) {
            ends[position] = refusalError(result.refusal, result.limit, result.limitValue);
            return;
          }
          const lease = core.lease(tokens[position]!);
          // A later command of the same entry may have ended the lease.
          ends[position] = lease === null ? core.wall : deadlineOf(lease, lease.endWall);
        },
        done: (revision) => resolve({ ends, revision }),
        failed: reject,
      },
      call.signal,
    );
  });
}

export function leaseStatus(engine: Engine, core: Core, token: number): LeaseStatus | null {
  const lease = engine.installing ? null : core.lease(token);
  if (lease === null) return null;
  const remainingUs = lease.dueUs - core.elapsedUs - engine.ledUs;
  return {
    cancelRequested: lease.cancelRequested,
    poll: lease.poll,
    deadlineWall: deadlineOf(lease, lease.endWall),
    remainingMs: lease.dueUs === 0 ? null : Math.max(0, Math.floor(remainingUs / 1000)),
  };
}

export async function reportProgress(
  engine: Engine,
  core: Core,
  token: number,
  numerator: number,
  denominator: number,
  message: string,
  call: CallOptions,
): Promise<ReportedProgress> {
  const { seq, session, epoch } = core.lease(token) ?? (await holder(engine, core, token, call));
  engine.liveData.progress(seq, token, numerator, denominator, message);
  const command = progress({ session, epoch, token, numerator, denominator, message });
  const applied = proposeCommand(engine.proposals, command, { repeatable: false, hasCaller: false });
  return { applied: applied.then(() => {}) };
}

export async function sendData(
  engine: Engine,
  core: Core,
  token: number,
  first: number,
  chunks: readonly Uint8Array[],
  call: CallOptions,
): Promise<void> {
  const { seq } = core.lease(token) ?? (await holder(engine, core, token, call));
  engine.liveData.data(seq, token, first, chunks);
}

/**
 * Lets this node catch up, because the lease may be newer than its state. Throws LEASE_LOST if the lease is still unknown then. A known
 * lease must not wait for this, because data and progress of a worker must keep their order.
 */
async function holder(engine: Engine, core: Core, token: number, call: CallOptions): Promise<LeaseView> {
  await engine.reads.linearizable(call.signal);
  const found = core.lease(token);
  if (found === null) throw new GearmeshError('LEASE_LOST');
  return found;
}
