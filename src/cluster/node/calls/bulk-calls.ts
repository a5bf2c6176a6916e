import type { Clock } from '../../../shared/base/time/clock.js';
import { sleep } from '../../../shared/base/time/clock.js';
import { changeJobs } from '../../state/commands/change-jobs.js';
import { moveJobs } from '../../state/commands/move-jobs.js';
import { GearmeshError } from '../../state/errors.js';
import type { JobFilter } from '../../state/inspect/job-filter.js';
import type { Core } from '../../state/interface.js';
import { plainSignature } from '../../state/jobs/error-signature.js';
import { withoutStepName } from '../../state/steps/journal.js';
import { type BulkPosition, type BulkRequest, type BulkStep, DEFERRED_MAX } from '../contract/bulk.js';
import type { CallOptions } from '../contract/interface.js';
import type { AuditTarget } from '../operations/operation.js';
import { proposeForAnswer } from '../proposals/propose.js';
import { withActor } from './audit.js';
import type { Running } from './running.js';

/** A step changes at most this many jobs, and examines at most this many records. Each takes a few milliseconds. */
const STEP_JOBS = 250;
const STEP_BUDGET = 20_000;
const REST_MS_MAX = 100;

/**
 * Takes one step of a bulk change. Before it answers, the node rests twice as long as the step took, so that the change leaves
 * most of the time to other calls, and slows down when the cluster is busy.
 */
export async function bulkStep(
  running: () => Running,
  clock: Clock,
  request: BulkRequest,
  call: CallOptions,
): Promise<BulkStep> {
  const began = clock.monotonicMs();
  const step = await takeStep(running, request, call);
  const restMs = Math.min(2 * (clock.monotonicMs() - began), REST_MS_MAX);
  if (!step.isDone) await sleep(clock, restMs);
  return step;
}

/**
 * A retry goes from the oldest job to the newest, so that the jobs keep their order. A cancellation must not start a job that it
 * selects. It goes from the newest to the oldest, so that no job moves up in its line, and ends with the jobs that hold others back.
 */
async function takeStep(running: () => Running, request: BulkRequest, call: CallOptions): Promise<BulkStep> {
  const { position } = request;
  // The selection of a cancellation or move depends on the latest states. The other actions select only jobs unchanged since `asOf`.
  if (
    position === null ||
    request.action === 'cancel' ||
    request.action === 'move' ||
    running().booted.core.appliedIndex < position.asOf.index
  )
    await running().engine.reads.linearizable(call.signal);
  const { booted, engine } = running();
  const { core } = booted;
  const { action, dryRun, reason, graceMs, to = '' } = request;
  const isMove = action === 'move';
  if (isMove) checkMove(core, request.filter, to);
  const before = position ?? start(request.asOf ?? { lastJob: core.lastJob, index: core.appliedIndex });
  const onlyBackoff = action === 'retry' && request.filter.states.includes('scheduled');
  const isCancel = action === 'cancel';
  const revisionMax = isCancel || isMove ? Number.MAX_SAFE_INTEGER : before.asOf.index;
  const filter = {
    ...request.filter,
    seqMax: before.asOf.lastJob,
    revisionMax,
    onlyBackoff,
    withGuests: action === 'retry',
    // A refund must follow the cancellation of its order, unless the caller names its function.
    withoutCleanUp: isCancel && request.filter.function === '',
    ...(action === 'acknowledge' && { unacknowledged: true }),
  };
  const found = core.selectJobs({
    ...filter,
    after: before.after,
    pageSize: dryRun ? STEP_BUDGET : Math.min(STEP_JOBS, core.settings.sweepSteps),
    budget: STEP_BUDGET,
    // Only its parent shows the ancestors of a child from below `SINCE.ancestorKeys`, so a child is deleted first.
    newestFirst: isCancel || (action === 'delete' && filter.withDescendants === true),
  });
  const scanned = { ...before, after: found.next, isDone: found.next === 0 };
  const narrowed = { ...filter, onlyMovable: isMove && dryRun, onlyRepeatable: action === 'retry' };
  const chosen =
    narrowed.onlyMovable || narrowed.onlyRepeatable ? core.matchingJobs(narrowed, found.seqs) : found.seqs;
  if (dryRun) {
    const { length } = chosen;
    return {
      ...scanned,
      changed: before.changed + length,
      skipped: before.skipped + found.seqs.length - length,
    };
  }

  const sparesHolders =
    isCancel && !scanned.isDone && before.deferred.length + found.seqs.length <= DEFERRED_MAX;
  const [stillDeferred, due] = sparesHolders ? [before.deferred, []] : [[], before.deferred];
  // The position comes from the caller, so its jobs must pass the filter, which includes the permissions.
  const seqs = [...core.matchingJobs(filter, due), ...chosen];
  if (seqs.length === 0)
    return { ...scanned, deferred: stillDeferred, skipped: before.skipped + due.length + found.seqs.length };

  const { states, errorCode = '' } = filter;
  // For the other actions, `revisionMax` already excludes a job with a new error.
  const errorSignature = isCancel ? plainSignature(filter.errorSignature ?? '') : '';
  const conditions = { states, revisionMax, errorCode, errorSignature };
  const command = isMove
    ? moveJobs({ namespace: filter.namespace, fn: filter.function, to, seqs })
    : changeJobs({ action, seqs, ...conditions, reason, graceMs, sparesHolders });
  const isFirst = before.changed + before.skipped + before.deferred.length === 0;
  const audited = isFirst
    ? withActor(
        call,
        { action: `jobs.${action}`, target: { ...auditTarget(filter), to: request.to } },
        command,
      )
    : command;
  return proposeForAnswer(engine.proposals, audited, {
    signal: call.signal,
    repeatable: false,
    result: ({ value, seq: unreached }): BulkStep => {
      const spared = sparesHolders ? core.matchingJobs(filter, seqs) : [];
      // The next step examines the jobs from `unreached` on again.
      const examined = due.length + (unreached === 0 ? found.seqs.length : found.seqs.indexOf(unreached));
      return {
        ...scanned,
        ...(unreached === 0 ? {} : { after: unreached - 1, isDone: false }),
        deferred: [...stillDeferred, ...spared],
        changed: before.changed + value,
        skipped: before.skipped + examined - value - spared.length,
        revision: value === 0 ? before.revision : core.appliedIndex,
      };
    },
  });
}

/** Throws if the move would take from the jobs a protection that their function gives them. */
function checkMove(core: Core, { namespace, function: from }: JobFilter, to: string): void {
  const [source, target] = [core.queue(namespace, from), core.queue(namespace, to)];
  const refuse = (message: string): never => {
    throw new GearmeshError('WRONG_STATE', { message });
  };
  if (source?.defaults?.atMostOnce && !target?.defaults?.atMostOnce)
    refuse(`the jobs of ${from} are at most once, and must stay so: first make ${to} at most once too`);
  if (!source?.flow?.ordered) return;
  const problem = `the keys of ${from} are ordered, and a move must keep their order`;
  if (!target?.flow?.ordered) refuse(`${problem}: first make ${to} ordered too`);
  if (!source.paused) refuse(`${problem}: first pause ${from}`);
}

function start(asOf: BulkPosition['asOf']): BulkPosition {
  return { asOf, after: 0, deferred: [], changed: 0, skipped: 0, revision: 0 };
}

/** Conditions that may contain personal data appear without their values. */
function auditTarget(filter: JobFilter): AuditTarget {
  return {
    namespace: filter.namespace,
    function: filter.function || undefined,
    states: filter.states.join(','),
    'unique-key': filter.uniqueKey !== '' || undefined,
    key: Boolean(filter.key) || undefined,
    descendants: filter.withDescendants || undefined,
    schedule: filter.scheduleId,
    group: filter.groupId && withoutStepName(filter.groupId),
    error: filter.errorCode || undefined,
    signature: Boolean(filter.errorSignature) || undefined,
    unacknowledged: filter.unacknowledged || undefined,
    metadata: filter.metadata?.length || undefined,
    'since-ms': filter.sinceWall || undefined,
    'until-ms': filter.untilWall || undefined,
  };
}
