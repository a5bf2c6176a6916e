import { JobError } from '../../../../../proto/gen/gearmesh/v1/common.js';
import { JobOutcome, OutcomeKind } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type {
  Assignment,
  CallOptions,
  LeaseRequest,
  LeaseStatus,
  ReadOptions,
  SessionOutcome,
} from '../../../../cluster/node/contract/interface.js';
import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import {
  CHECKPOINT_BYTES_MAX,
  COST_MAX,
  type JobView,
  LOG_BYTES_MAX,
  STACK_BYTES_MAX,
} from '../../../../cluster/state/types.js';
import { headline } from '../../../../shared/base/text/report-text.js';
import { findJob, releaseAll, settleAll } from '../../common/calls/job-steps.js';
import {
  checkCheckpoint,
  checkFunctions,
  checkLog,
  checkOutcome,
} from '../../common/checks/validate-worker.js';
import {
  LEASE_BYTES_DEFAULT,
  LEASE_MS_DEFAULT,
  LEASE_MS_MAX,
  LEASE_MS_MIN,
  NAME_BYTES_MAX,
  TEXT_BYTES_MAX,
} from '../../common/limits.js';
import { admitWait, type Call, contentTypeOf } from './call.js';
import { readInline, readMessage, readReport, sendContent, withContent } from './content.js';
import { assignmentHeaders } from './job-fields.js';
import { type Headers, noContent, type Reply } from './responses.js';

function readLeaseMs({ options }: Call, defaultMs = LEASE_MS_DEFAULT): number {
  return options.readMs('for', LEASE_MS_MIN, LEASE_MS_MAX, defaultMs);
}

/** Throws if `lease`, or an option that was read before, is invalid. */
export function readToken({ options }: Call): number {
  if (options.readAll('lease').length === 0)
    options.add('lease', 'is required: the value of the header Gearmesh-Lease');
  const token = options.readNumber('lease', 1);
  options.throwIfInvalid();
  return token!;
}

/** Options of a request for a job, beside its functions and its `wait`. */
export const LEASE_OPTIONS = ['for', 'once', 'worker', 'host', 'steps', 'ordered'];

/** `field` is the option that names the functions. `last` has the defaults. */
export function readLeaseRequest(call: Call, field: string, last?: LeaseStatus['poll']): LeaseRequest {
  const { options, api, namespace, exchange } = call;
  const steps = options.readFlag('steps');
  const wanted = options
    .readAll(field)
    .map((name) => ({ name, concurrency: 0, runTimeout: undefined, steps }));
  if (wanted.length === 0) options.add(field, 'is required');
  const name = options.read('worker') ?? last?.name;
  const address = exchange.request.socket.remoteAddress ?? '';
  return {
    namespace,
    worker: options.name('worker', name ?? `http@${address}`),
    host: options.optionalName(
      'host',
      options.read('host') ?? last?.host ?? (name === undefined ? address : ''),
    ),
    functions: checkFunctions(options, field, wanted, api),
    isOrdered: options.readFlag('ordered'),
    maxJobs: 1,
    bytesMax: LEASE_BYTES_DEFAULT,
    durationMs: readLeaseMs(call, last?.durationMs),
    requestId: options.text('once', options.read('once') ?? '', NAME_BYTES_MAX),
    waitMs: 0,
  };
}

export function asksForNext({ options }: Call): boolean {
  return options.has('next') || LEASE_OPTIONS.some((name) => options.has(name));
}

/** The request for a job that accompanies an outcome. */
function readNext(call: Call): LeaseRequest | null {
  return asksForNext(call)
    ? readLeaseRequest(call, 'next', call.api.leaseStatus(readToken(call))?.poll)
    : null;
}

export function lease(call: Call): Promise<Reply | null> {
  const request = { ...readLeaseRequest(call, 'function'), waitMs: admitWait(call, 0) };
  const { exchange } = call;
  const { socket } = exchange.request;
  // Node.js sends nothing after the client has closed its side, but reports the close only later.
  const leave = (): void => exchange.abort(new GearmeshError('CANCELLED'));
  socket.once('end', leave);
  exchange.cleanUps.push(() => socket.off('end', leave));
  return sendJob(call, request, (step) => call.api.leaseJobs(request, step));
}

type Take = (step: CallOptions) => Promise<readonly Assignment[]>;

/** Releases jobs that are not sent. With `once`, the worker can still get their leases by repeating its call. */
function giveBack(
  { api }: Call,
  request: LeaseRequest | null,
  jobs: readonly Assignment[],
  reason?: string,
): void {
  if (request?.requestId === '') void releaseAll(api, jobs, reason);
}

/** Returns the jobs that `take` leases for the request. Throws if the client has left. */
export function takeJobs(call: Call, request: LeaseRequest | null, take: Take): ReturnType<Take> {
  const { exchange } = call;
  return exchange.step(async (step) => {
    const jobs = await take(step);
    if (request === null || (!exchange.signal.aborted && exchange.request.socket.writable)) return jobs;
    giveBack(call, request, jobs);
    throw new GearmeshError('OUTCOME_UNKNOWN', { outcome: 'UNKNOWN' });
  }, request?.waitMs);
}

/** Sends the job that `take` leases for the request, or no content. */
async function sendJob(call: Call, request: LeaseRequest | null, take: Take): Promise<Reply | null> {
  const [assignment] = await takeJobs(call, request, take);
  if (assignment === undefined) return noContent();
  const { payload, payloadBlob, contentType } = assignment.job;
  try {
    return await sendContent(call, { bytes: payload, blob: payloadBlob }, contentType, {
      ...assignmentHeaders(assignment),
      ...leaseHeaders(call, assignment.token),
      'Gearmesh-Feature-Level': String(call.api.featureLevel()),
    });
  } catch (error) {
    giveBack(call, request, [assignment], 'the answer was sent in part');
    throw inDoubt(error);
  }
}

/** Checks the fields by the rules of the gRPC edge. Throws if one is invalid. */
export function toOutcome({ options, api, target }: Call, fields: Partial<JobOutcome>): SessionOutcome {
  const use = {
    cost: options.readNumber('cost', 0, COST_MAX),
    pauseLimit: options.readDuration('pause-limit'),
  };
  const checked = checkOutcome(
    options,
    JobOutcome.fromPartial({ ...fields, ...use, jobId: target }),
    api.settings(),
  );
  if (checked instanceof GearmeshError) throw checked;
  return checked;
}

function settle(call: Call, outcome: SessionOutcome, next: LeaseRequest | null): Promise<Reply | null> {
  return sendJob(call, next, async (step) => {
    const options = { ...step, checksJobId: true };
    const { answers, jobs } = await settleAll(call.api, call.namespace, [outcome], next, options, 'accepted');
    if (answers[0] instanceof GearmeshError) throw answers[0];
    return jobs;
  });
}

export function done(call: Call): Promise<Reply | null> {
  const resultContentType = contentTypeOf(call);
  const next = readNext(call);
  const outcome = toOutcome(call, {
    kind: OutcomeKind.COMPLETE,
    leaseToken: readToken(call),
    resultContentType,
  });
  return withContent(call, ({ bytes, blob }) => {
    const complete = { ...outcome, result: bytes, resultBlob: blob };
    return settle(call, complete, next);
  });
}

export function readCode({ options }: Call): string {
  // The name of an anonymous class of PHP contains a null character.
  return options.read('code')?.replace(/[^ -~\xa0-\uffff]/g, ' ') ?? 'ERROR';
}

/** A short body is the message, unless an option declares it a stack. Of a stack, one line becomes the message. */
async function readError(call: Call): Promise<JobError> {
  const { options } = call;
  const code = readCode(call);
  const inQuery = options.read('message');
  const messageBytes = options.readNumber('message-bytes', 0);
  if (inQuery !== undefined && messageBytes !== undefined)
    options.add('message-bytes', 'cannot be combined with message');
  const isStack = options.readChoice('stack', { true: true }) ?? (inQuery ?? messageBytes) !== undefined;
  const { message, text: body } = await readReport(call, STACK_BYTES_MAX, messageBytes);
  return JobError.fromPartial(
    isStack || Buffer.byteLength(body) > TEXT_BYTES_MAX
      ? { code, message: inQuery || message || headline(body), stack: body }
      : { code, message: body },
  );
}

export function failureFields({ options }: Call): Partial<JobOutcome> {
  return {
    kind: OutcomeKind.FAIL,
    retryable: options.readFlag('retry') ?? true,
    retryAfter: options.readDuration('after'),
    pauseKey: options.readDuration('pause-key'),
  };
}

export async function fail(call: Call): Promise<Reply | null> {
  const next = readNext(call);
  const fields = { ...failureFields(call), leaseToken: readToken(call), error: await readError(call) };
  return settle(call, toOutcome(call, fields), next);
}

export async function release(call: Call): Promise<Reply | null> {
  const outcome = toOutcome(call, {
    kind: OutcomeKind.RELEASE,
    pauseKey: call.options.readDuration('pause-key'),
    leaseToken: readToken(call),
    reason: await readMessage(call),
  });
  return settle(call, outcome, null);
}

export function snoozeFields({ options }: Call): Partial<JobOutcome> {
  return {
    kind: OutcomeKind.SNOOZE,
    suspension: options.has('step') ? { steps: [...options.readAll('step')] } : undefined,
    retryAfter: options.readDuration('after'),
    pauseKey: options.readDuration('pause-key'),
  };
}

export function snooze(call: Call): Promise<Reply | null> {
  const next = readNext(call);
  return settle(call, toOutcome(call, { ...snoozeFields(call), leaseToken: readToken(call) }), next);
}

/** Returns the job in the path. Throws LEASE_LOST unless it has this lease. */
export async function leasedJob(
  { exchange, api, namespace, target }: Call,
  token: number,
  consistency: ReadOptions['consistency'],
): Promise<JobView> {
  const check = (job: JobView): GearmeshError | null =>
    job.token === token ? null : new GearmeshError('LEASE_LOST');
  // Only the callers that read the newest state send a part of the job. The others, such as heartbeats, must not wait for room.
  const room = consistency === 'linearizable' ? exchange : undefined;
  try {
    return await exchange.step((step) =>
      findJob(
        api,
        namespace,
        target,
        { ...step, room, consistency, minRevision: 0, payloadOnly: true },
        check,
      ),
    );
  } catch (error) {
    throw error instanceof GearmeshError && error.code === 'NOT_FOUND'
      ? new GearmeshError('LEASE_LOST')
      : error;
  }
}

/** The facts of `LeaseStatus` in gRPC. None if the lease has ended. */
export function leaseHeaders({ api }: Call, token: number): Headers {
  const { cancelRequested = false, deadlineWall = 0, remainingMs = null } = api.leaseStatus(token) ?? {};
  return {
    ...(cancelRequested && { 'Gearmesh-Cancel': 'true' }),
    ...(deadlineWall !== 0 && { 'Gearmesh-Ends': new Date(deadlineWall).toISOString() }),
    ...(remainingMs !== null && { 'Gearmesh-Remaining-Ms': String(remainingMs) }),
  };
}

export async function extend(call: Call): Promise<Reply> {
  const durationMs = readLeaseMs(call);
  const token = readToken(call);
  await leasedJob(call, token, 'eventual');
  const { ends } = await call.exchange.step((step) => call.api.extendLeases([token], durationMs, step));
  const end = ends[0]!;
  if (end instanceof GearmeshError) throw end;
  return noContent({ 'Gearmesh-Ends': new Date(end).toISOString(), ...leaseHeaders(call, token) });
}

export async function progress(call: Call): Promise<Reply> {
  const { exchange, api, options } = call;
  const numerator = options.readNumber('done', 0) ?? 0;
  const denominator = options.readNumber('of', 0) ?? 0;
  const token = readToken(call);
  const message = await readMessage(call);
  await leasedJob(call, token, 'eventual');
  await exchange.step(
    async (step) => (await api.reportProgress(token, numerator, denominator, message, step)).applied,
  );
  return noContent(leaseHeaders(call, token));
}

/** The end that remains of a longer body still fills the log. */
const LOG_BODY_BYTES_MAX = 2 * LOG_BYTES_MAX + 100;

export async function log(call: Call): Promise<Reply> {
  const { exchange, api, options } = call;
  const leaseToken = readToken(call);
  const { text: body } = await readReport(call, LOG_BODY_BYTES_MAX);
  const text = body === '' || body.endsWith('\n') ? body : `${body}\n`;
  await leasedJob(call, leaseToken, 'eventual');
  await exchange.step((step) => api.change('appendLog', checkLog(options, { leaseToken, text }), step));
  return noContent(leaseHeaders(call, leaseToken));
}

export async function saveCheckpoint(call: Call): Promise<Reply> {
  const { exchange, api, options } = call;
  const number = options.readNumber('number', 1) ?? 0;
  const leaseToken = readToken(call);
  const contentType = contentTypeOf(call) ?? '';
  const value = await readInline(call, CHECKPOINT_BYTES_MAX, 'a checkpoint');
  const checkpoint = checkCheckpoint(options, { leaseToken, number, checkpoint: { value, contentType } });
  options.throwIfInvalid();
  await leasedJob(call, leaseToken, 'eventual');
  await exchange.step((step) => api.change('saveCheckpoint', checkpoint, step));
  return noContent(leaseHeaders(call, leaseToken));
}

export async function getCheckpoint(call: Call): Promise<Reply | null> {
  const { checkpoint } = await leasedJob(call, readToken(call), 'linearizable');
  if (checkpoint === undefined) return noContent();
  return sendContent(call, { bytes: checkpoint.value, blob: null }, checkpoint.contentType, {});
}
