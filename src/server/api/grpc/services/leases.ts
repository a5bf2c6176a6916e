import {
  type AppendLogRequest,
  type AppendLogResponse,
  type CompleteJobRequest,
  type CompleteJobResponse,
  type ExtendLeasesRequest,
  type ExtendLeasesResponse,
  type FailJobRequest,
  type FailJobResponse,
  type JobOutcome,
  type LeaseExtension,
  type LeaseJobsRequest,
  type LeaseJobsResponse,
  OutcomeKind,
  type ReleaseJobRequest,
  type ReleaseJobResponse,
  type ReportOutcomesRequest,
  type ReportOutcomesResponse,
  type ReportProgressRequest,
  type ReportProgressResponse,
  type SaveCheckpointRequest,
  type SaveCheckpointResponse,
  type SendDataRequest,
  type SendDataResponse,
  type SnoozeJobRequest,
  type SnoozeJobResponse,
  type WorkerServiceService,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { Duration } from '../../../../../proto/gen/google/protobuf/duration.js';
import type { Assignment, LeaseRequest } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { Complete } from '../../../../shared/common/fields.js';
import { listInputs } from '../../common/calls/inputs.js';
import { releaseAll, settleAll } from '../../common/calls/job-steps.js';
import { recordSteps } from '../../common/calls/journal.js';
import { Checker } from '../../common/checks/validate.js';
import {
  checkCheckpoint,
  checkData,
  checkFunctions,
  checkLog,
  checkOutcome,
  checkProgress,
} from '../../common/checks/validate-worker.js';
import { toAssignment } from '../../common/convert/convert.js';
import { toLeaseStatus } from '../../common/convert/lease-status.js';
import { toRevision } from '../../common/convert/revision.js';
import { toTimestamp } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import { toItemStatus } from '../../common/errors.js';
import {
  DURATION_MS_MAX,
  LEASE_BYTES_DEFAULT,
  LEASE_BYTES_MAX,
  LEASE_HEAD_BYTES,
  LEASE_MS_DEFAULT,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  LEASE_WAIT_MS_MAX,
  LEASES_MAX,
  NAME_BYTES_MAX,
} from '../../common/limits.js';
import type { Handlers } from '../transport/add-service.js';
import type { Call } from '../transport/call.js';
import { wholeAssignment } from './whole-assignments.js';
import { work } from './work.js';

export const workerHandlers: Handlers<typeof WorkerServiceService> = {
  work,
  leaseJobs,
  extendLeases,
  completeJob,
  failJob,
  releaseJob,
  snoozeJob,
  reportOutcomes,
  saveCheckpoint,
  recordSteps,
  appendLog,
  listInputs: ({ api, limits }, request, { signal, room, loader }) =>
    listInputs(api, new Checker(), request, limits.pageBytes, { signal, room }, loader),
  reportProgress,
  sendData,
};

function leaseMs(checker: Checker, field: string, duration: Duration | undefined): number {
  const unset = duration === undefined || (duration.seconds === 0 && duration.nanos === 0);
  return unset
    ? LEASE_MS_DEFAULT
    : checker.duration(field, duration, LEASE_MS_MIN, LEASE_MS_MAX, LEASE_MS_DEFAULT);
}

/** `at` precedes the name of each field in errors. */
function checkLease(deps: Deps, checker: Checker, at: string, request: LeaseJobsRequest): LeaseRequest {
  const namespace = checker.namespace(`${at}namespace`, request.namespace);
  const worker = checker.name(`${at}worker_name`, request.workerName);
  const host = checker.optionalName(`${at}host`, request.host);
  if (request.functions.length === 0) checker.add(`${at}functions`, 'is required');
  const once = new Set(request.atMostOnce);
  const policies = new Map(request.policies.map((policy) => [policy.function, policy]));
  const wanted = request.functions.map((name) => ({
    name,
    concurrency: 0,
    runTimeout: undefined,
    steps: request.steps,
    atMostOnce: once.has(name),
    policy: policies.get(name),
  }));
  if (wanted.filter(({ atMostOnce }) => atMostOnce).length < once.size)
    checker.add(`${at}at_most_once`, 'must be among functions');
  if (wanted.filter(({ policy }) => policy).length < request.policies.length)
    checker.add(`${at}policies`, 'must name different members of functions');
  const functions = checkFunctions(checker, `${at}functions`, wanted, deps.api);
  const maxJobs = checker.count(`${at}max_jobs`, request.maxJobs, 0, LEASES_MAX) || 1;
  const maxBytes =
    checker.count(`${at}max_bytes`, request.maxBytes, 0, LEASE_BYTES_MAX) || LEASE_BYTES_DEFAULT;
  // A larger answer would hold up all others until its client has read it.
  const roomBytes = Math.max(LEASE_BYTES_DEFAULT, deps.transit.sending.max);
  const bytesMax = Math.max(1, Math.min(maxBytes, roomBytes) - LEASE_HEAD_BYTES);
  const waitMs = checker.duration(`${at}wait`, request.wait, 0, LEASE_WAIT_MS_MAX, 0);
  const durationMs = leaseMs(checker, `${at}lease_duration`, request.leaseDuration);
  const requestId = checker.text(`${at}request_id`, request.requestId, NAME_BYTES_MAX);
  return { namespace, worker, host, functions, maxJobs, bytesMax, waitMs, durationMs, requestId };
}

async function leaseJobs(deps: Deps, request: LeaseJobsRequest, call: Call): Promise<LeaseJobsResponse> {
  const checker = new Checker();
  const checked = checkLease(deps, checker, '', request);
  checker.throwIfInvalid();
  call.releaseRequest();
  return toLeased(
    deps,
    checked,
    await deps.api.leaseJobs(checked, { signal: call.signal, room: call }),
    call,
  );
}

async function toLeased(
  deps: Deps,
  { requestId, bytesMax }: LeaseRequest,
  assignments: readonly Assignment[],
  call: Call,
): Promise<LeaseJobsResponse> {
  let messages: LeaseJobsResponse['assignments'] = assignments.map((one) =>
    toAssignment(one, toLeaseStatus(deps.api.leaseStatus(one.token))),
  );
  if (call.loader !== undefined && assignments.some(({ job }) => job.payloadBlob !== null)) {
    const wholes = assignments.map((one, i) => wholeAssignment(deps.api, one, messages[i]!, bytesMax));
    let bytes = 0;
    const fitting = wholes.filter((one, i) => {
      bytes += one.bytes;
      return i === 0 || bytes <= bytesMax;
    });
    await releaseAll(deps.api, assignments.slice(fitting.length));
    await call.reserve(fitting.reduce((sum, one) => sum + one.bytes, 0));
    const loaded = await Promise.all(fitting.map((one) => one.load(call.signal)));
    messages = loaded.filter((one) => one !== null);
  }
  // If the client has disconnected, it can get these leases only by a retry with the same request id. Without an id, they are
  // released.
  if (call.isEnded && requestId === '') await releaseAll(deps.api, assignments);
  return {
    assignments: messages,
    serverTime: toTimestamp(deps.api.wallMs()),
    revision: assignments.length === 0 ? '' : toRevision(Math.max(...assignments.map((a) => a.job.revision))),
  };
}

async function extendLeases(
  deps: Deps,
  request: ExtendLeasesRequest,
  call: Call,
): Promise<ExtendLeasesResponse> {
  const checker = new Checker();
  const tokens = request.leaseTokens;
  if (tokens.length === 0) checker.add('lease_tokens', 'is required');
  if (tokens.length > LEASES_MAX) checker.add('lease_tokens', `has more than ${LEASES_MAX} elements`);
  const durationMs = leaseMs(checker, 'lease_duration', request.leaseDuration);
  checker.throwIfInvalid();
  const { ends, revision } = await deps.api.extendLeases(tokens, durationMs, { signal: call.signal });
  const extensions = tokens.map((leaseToken, i): LeaseExtension => {
    const end = ends[i]!;
    return end instanceof GearmeshError
      ? { leaseToken, deadline: undefined, error: toItemStatus(deps, end) }
      : {
          leaseToken,
          deadline: toTimestamp(end),
          error: undefined,
          lease: toLeaseStatus(deps.api.leaseStatus(leaseToken)),
        };
  });
  const isAnyExtended = extensions.some(({ error }) => error === undefined);
  return { extensions, revision: isAnyExtended ? toRevision(revision) : '' };
}

interface JobLease {
  readonly namespace: string;
  readonly jobId: string;
  readonly leaseToken: number;
  readonly next?: LeaseJobsRequest | undefined;
}

const NO_BYTES = new Uint8Array(0);

/**
 * Checks the outcome in a unary call by the same rules as an outcome in a Work stream, and applies it. Throws if it is rejected.
 */
async function settle(
  deps: Deps,
  request: JobLease,
  fields: Partial<JobOutcome> & { readonly kind: OutcomeKind },
  call: Call,
): Promise<CompleteJobResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const next = request.next === undefined ? null : checkLease(deps, checker, 'next.', request.next);
  const checked = checkOutcome(
    checker,
    {
      leaseToken: request.leaseToken,
      jobId: request.jobId,
      kind: fields.kind,
      result: fields.result ?? NO_BYTES,
      resultContentType: fields.resultContentType ?? '',
      error: fields.error,
      retryable: fields.retryable ?? false,
      retryAfter: fields.retryAfter,
      reason: fields.reason ?? '',
      dataCount: fields.dataCount ?? 0,
      resultBlob: fields.resultBlob,
      pauseKey: fields.pauseKey,
      cost: fields.cost,
      pauseLimit: fields.pauseLimit,
      suspension: fields.suspension,
    } satisfies Complete<JobOutcome>,
    deps.api.settings(),
  );
  if (checked instanceof GearmeshError) throw checked;
  const options = { signal: call.signal, room: call };
  const { answers, jobs } = await settleAll(deps.api, namespace, [checked], next, options, 'accepted');
  const revision = answers[0]!;
  if (revision instanceof GearmeshError) throw revision;
  const leased = next !== null && jobs.length > 0 ? await toLeased(deps, next, jobs, call) : undefined;
  return { revision: toRevision(revision), next: leased };
}

function completeJob(deps: Deps, request: CompleteJobRequest, call: Call): Promise<CompleteJobResponse> {
  const { result, resultContentType, dataCount, resultBlob, cost } = request;
  const fields = { kind: OutcomeKind.COMPLETE, result, resultContentType, dataCount, resultBlob, cost };
  return settle(deps, request, fields, call);
}

function failJob(deps: Deps, request: FailJobRequest, call: Call): Promise<FailJobResponse> {
  const { error, retryable, retryAfter, dataCount, pauseKey, cost, pauseLimit } = request;
  const fields = {
    kind: OutcomeKind.FAIL,
    error,
    retryable,
    retryAfter,
    dataCount,
    pauseKey,
    cost,
    pauseLimit,
  };
  return settle(deps, request, fields, call);
}

function releaseJob(deps: Deps, request: ReleaseJobRequest, call: Call): Promise<ReleaseJobResponse> {
  return settle(deps, request, { kind: OutcomeKind.RELEASE, reason: request.reason }, call);
}

function snoozeJob(deps: Deps, request: SnoozeJobRequest, call: Call): Promise<SnoozeJobResponse> {
  const { delay, pauseKey, cost, pauseLimit, suspension } = request;
  const checker = new Checker();
  checker.duration('delay', delay, 0, DURATION_MS_MAX, 0);
  checker.throwIfInvalid();
  return settle(
    deps,
    request,
    { kind: OutcomeKind.SNOOZE, retryAfter: delay, pauseKey, cost, pauseLimit, suspension },
    call,
  );
}

async function reportOutcomes(
  deps: Deps,
  request: ReportOutcomesRequest,
  call: Call,
): Promise<ReportOutcomesResponse> {
  const { api } = deps;
  const { outcomes } = request;
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  if (outcomes.length === 0) checker.add('outcomes', 'is required');
  if (outcomes.length > LEASES_MAX) checker.add('outcomes', `has more than ${LEASES_MAX} elements`);
  const next = request.next === undefined ? null : checkLease(deps, checker, 'next.', request.next);
  checker.throwIfInvalid();
  const settings = api.settings();
  const checked = outcomes.map((outcome, i) => {
    checker.within('outcomes', i);
    return checkOutcome(checker, outcome, settings);
  });
  const options = { signal: call.signal, room: call };
  const { answers, jobs } = await settleAll(api, namespace, checked, next, options, 'answered');
  return {
    results: answers.map((answer, i) => {
      const { leaseToken } = outcomes[i]!;
      return answer instanceof GearmeshError
        ? { leaseToken, revision: '', error: toItemStatus(deps, answer) }
        : { leaseToken, revision: toRevision(answer), error: undefined };
    }),
    next: next !== null && jobs.length > 0 ? await toLeased(deps, next, jobs, call) : undefined,
  };
}

async function saveCheckpoint(
  deps: Deps,
  request: SaveCheckpointRequest,
  call: Call,
): Promise<SaveCheckpointResponse> {
  const checker = new Checker();
  const checkpoint = checkCheckpoint(checker, request);
  checker.throwIfInvalid();
  const { revision } = await deps.api.change('saveCheckpoint', checkpoint, { signal: call.signal });
  return { revision: toRevision(revision), lease: toLeaseStatus(deps.api.leaseStatus(request.leaseToken)) };
}

async function appendLog(deps: Deps, request: AppendLogRequest, call: Call): Promise<AppendLogResponse> {
  const checker = new Checker();
  const log = checkLog(checker, request);
  checker.throwIfInvalid();
  const { revision } = await deps.api.change('appendLog', log, { signal: call.signal });
  return { revision: toRevision(revision), lease: toLeaseStatus(deps.api.leaseStatus(request.leaseToken)) };
}

async function reportProgress(
  deps: Deps,
  request: ReportProgressRequest,
  call: Call,
): Promise<ReportProgressResponse> {
  const checker = new Checker();
  const { numerator, denominator, message } = checkProgress(checker, request);
  checker.throwIfInvalid();
  await deps.api.reportProgress(request.leaseToken, numerator, denominator, message, {
    signal: call.signal,
  });
  return { lease: toLeaseStatus(deps.api.leaseStatus(request.leaseToken)) };
}

async function sendData(deps: Deps, request: SendDataRequest, call: Call): Promise<SendDataResponse> {
  const checker = new Checker();
  checkData(checker, request, deps.api.settings());
  checker.throwIfInvalid();
  await deps.api.sendData(request.leaseToken, request.first, request.chunks, { signal: call.signal });
  return { lease: toLeaseStatus(deps.api.leaseStatus(request.leaseToken)) };
}
