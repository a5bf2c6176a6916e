/** Ways to propose commands, and to wait for them. */
import { onAbort } from '../../../shared/base/abort-listeners.js';
import { GearmeshError } from '../../state/errors.js';
import type { CommandResult } from '../../state/types.js';
import { refusalError } from '../operations/answers.js';
import type { Operation } from '../operations/operation.js';
import type { Proposal, ProposalQueue } from './proposal-queue.js';

/** One `Command`, or several that must be in the same batch. */
export type Commands = Pick<Proposal, 'bytes' | 'encode'>;

export function joined(...all: readonly Commands[]): Commands {
  return {
    bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
    encode: (builder) => {
      for (const one of all) one.encode(builder);
    },
  };
}

/**
 * Adds a proposal to the queue. If the caller's signal aborts before the proposal was sent, the proposal is withdrawn. If the
 * signal aborts later, the outcome is unknown.
 */
export function propose(proposals: ProposalQueue, proposal: Proposal, signal: AbortSignal | undefined): void {
  if (signal?.aborted) {
    proposal.failed(new GearmeshError('CANCELLED'));
    return;
  }
  if (signal === undefined) {
    proposals.propose({ ...proposal, isInterruptible: true });
    return;
  }
  let withdraw = (): boolean => false;
  const giveUp = (): void => {
    if (withdraw()) {
      proposal.failed(
        new GearmeshError('NO_LEADER', {
          message: 'the deadline passed before a leader accepted the call',
        }),
      );
    } else {
      proposal.failed(
        new GearmeshError('OUTCOME_UNKNOWN', {
          message: 'the deadline passed before the outcome was known',
          outcome: 'UNKNOWN',
        }),
      );
    }
  };
  // The signal of a stream outlives its calls, so the listener of a finished call must be removed.
  const settled = onAbort(signal, giveUp);
  withdraw = proposals.propose({
    ...proposal,
    isInterruptible: true,
    done: (revision) => {
      settled();
      proposal.done(revision);
    },
    failed: (error) => {
      settled();
      proposal.failed(error);
    },
  });
}

/** Proposes commands whose answers are not needed. Resolves with false if they were not applied, or if that is unknown. */
export function proposeCommand(
  proposals: ProposalQueue,
  { bytes, encode }: Commands,
  options: Pick<Proposal, 'repeatable' | 'hasCaller' | 'isAlwaysAccepted'>,
): Promise<boolean> {
  return new Promise((resolve) => {
    proposals.propose({ bytes, encode, ...options, done: () => resolve(true), failed: () => resolve(false) });
  });
}

interface Answering<Result> {
  readonly signal?: AbortSignal;
  readonly repeatable: Operation<never, never>['repeatable'];
  /** Runs directly after the command was applied, before any later one. */
  readonly result: (answer: CommandResult) => Result;
  /** Returns the error for a refusal, given the general one. */
  readonly explain?: (general: GearmeshError, answer: CommandResult) => GearmeshError;
  /** Gets the result if the command is applied after its caller has given up. */
  readonly onAbandoned?: (result: Result) => void;
}

/** Proposes commands that have one answer together. Resolves with the result, or rejects with the refusal. */
export function proposeForAnswer<Result>(
  proposals: ProposalQueue,
  { bytes, encode }: Commands,
  { signal, repeatable, result, explain = (general) => general, onAbandoned }: Answering<Result>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    let isAbandoned = false;
    let mayRefuseItself = false;
    let settle = (): void => reject(new GearmeshError('INTERNAL', { message: 'a command was not answered' }));
    const proposal: Proposal = {
      bytes,
      encode,
      repeatable: repeatable !== false,
      beforeRetry: () => {
        mayRefuseItself = repeatable === 'same effect';
      },
      command: (_, answer) => {
        if (answer.refusal === null) {
          const found = result(answer);
          settle = () => (isAbandoned ? onAbandoned?.(found) : resolve(found));
        } else {
          const general = refusalError(answer.refusal, answer.limit, answer.limitValue);
          settle = () => reject(mayRefuseItself ? retryRejected(general) : explain(general, answer));
        }
      },
      done: () => settle(),
      failed: (error) => {
        isAbandoned = true;
        reject(error);
      },
    };
    propose(proposals, proposal, signal);
  });
}

/**
 * The error for a retry that was rejected. The first attempt may have been applied, and may itself be the reason for the
 * rejection.
 */
function retryRejected(refusal: GearmeshError): GearmeshError {
  return new GearmeshError('OUTCOME_UNKNOWN', {
    message: `outcome unknown: the retry was rejected (${refusal.code}). Check whether the first attempt was applied`,
    outcome: 'UNKNOWN',
  });
}
