import type { JobReference } from '../../../cluster/node/contract/interface.js';
import type { JobView } from '../../../cluster/state/types.js';
import { seqOfHandle } from '../../../shared/base/gearman-handle.js';
import type { Answer, Answers } from './answers.js';
import { checkFunction, type Deps, timeoutSignal } from './deps.js';
import { errorPacket, type WireError, wireError } from './errors.js';
import { exceptionError } from './failures.js';
import type { GrabKind } from './held-job.js';
import { CLIENT_ID_BYTES_MAX, NAMESPACE } from './limits.js';
import { FIT_OPTION, PACKET_TYPE, type PacketType, response } from './packets.js';
import { functionName, uniqueIdOf } from './submissions.js';
import { nameFromBytes, wireNumber, withoutNul } from './text.js';
import type { GearmanWorker } from './worker.js';

/** The parts of a connection that the handlers of requests use. */
export interface RequestContext {
  readonly deps: Deps;
  readonly answers: Answers;
  readonly worker: GearmanWorker;
  clientId: string;
  exceptions: boolean;
  /** Sends a packet without waiting for earlier answers. */
  send(out: Buffer): void;
  refuse(error: WireError): void;
  /** Handles no further request until `check` has passed, and calls `passed` first. A failed check ends the connection. */
  continueAfter(check: Promise<void>, passed: () => void): void;
  /**
   * Calls `done` once the cluster has applied what the worker of this connection has sent, at once if it already has.
   */
  readonly whenApplied: (done: () => void) => void;
}

/** A request: the number of its arguments and its handler. */
interface Request {
  readonly args: number;
  handle(from: RequestContext, args: readonly Buffer[]): void;
}

/**
 * The timeout in a CAN_DO_TIMEOUT packet is in milliseconds. Values from 1 to 999 are raised to 1,000, because a shorter timeout
 * is never intended.
 */
const TIMEOUT_MS_MIN = 1_000;
const TIMEOUT_MS_MAX = 365 * 86_400_000;

const text = (bytes: Buffer): string => withoutNul(bytes).toString('latin1');

/** All packet types that a server accepts, except submissions. */
export const REQUESTS: ReadonlyMap<number, Request> = new Map<PacketType, Request>([
  [PACKET_TYPE.ECHO_REQ, { args: 1, handle: echo }],
  [PACKET_TYPE.OPTION_REQ, { args: 1, handle: option }],
  [PACKET_TYPE.GET_STATUS, { args: 1, handle: getStatus }],
  [PACKET_TYPE.GET_STATUS_UNIQUE, { args: 1, handle: getStatusUnique }],
  [PACKET_TYPE.CAN_DO, { args: 1, handle: (from, [name]) => canDo(from, name!, 0) }],
  [PACKET_TYPE.CAN_DO_TIMEOUT, { args: 2, handle: (from, [name, ms]) => canDo(from, name!, timeoutMs(ms!)) }],
  [
    PACKET_TYPE.CANT_DO,
    { args: 1, handle: ({ worker }, [name]) => worker.cantDo(nameFromBytes(withoutNul(name!))) },
  ],
  [PACKET_TYPE.RESET_ABILITIES, { args: 1, handle: ({ worker }) => worker.reset() }],
  [PACKET_TYPE.PRE_SLEEP, { args: 1, handle: ({ answers, worker }) => preSleep(answers, worker) }],
  [PACKET_TYPE.GRAB_JOB, { args: 1, handle: (from) => grab(from, 'plain') }],
  [PACKET_TYPE.GRAB_JOB_UNIQ, { args: 1, handle: (from) => grab(from, 'unique') }],
  [PACKET_TYPE.GRAB_JOB_ALL, { args: 1, handle: (from) => grab(from, 'all') }],
  [PACKET_TYPE.WORK_DATA, { args: 2, handle: ({ worker }, [job, data]) => worker.data(text(job!), data!) }],
  [
    PACKET_TYPE.WORK_WARNING,
    { args: 2, handle: ({ worker }, [job, data]) => worker.warning(text(job!), data!) },
  ],
  [
    PACKET_TYPE.WORK_STATUS,
    {
      args: 3,
      handle: ({ worker }, [job, numerator, denominator]) =>
        worker.status(text(job!), wireNumber(numerator!), wireNumber(denominator!)),
    },
  ],
  [
    PACKET_TYPE.WORK_COMPLETE,
    { args: 2, handle: ({ worker }, [job, data]) => worker.complete(text(job!), data!) },
  ],
  [PACKET_TYPE.WORK_FAIL, { args: 1, handle: ({ worker }, [job]) => worker.fail(text(job!)) }],
  [
    PACKET_TYPE.WORK_EXCEPTION,
    { args: 2, handle: ({ worker }, [job, data]) => worker.exception(text(job!), exceptionError(data!)) },
  ],
  [PACKET_TYPE.SET_CLIENT_ID, { args: 1, handle: setClientId }],
  // ALL_YOURS has no effect: workers get jobs only by GRAB_JOB.
  [PACKET_TYPE.ALL_YOURS, { args: 1, handle: () => {} }],
]);

/** Workers use ECHO_RES as confirmation that the server has their functions and outcomes. */
function echo({ answers, whenApplied }: RequestContext, [data]: readonly Buffer[]): void {
  const answer = answers.slot();
  const out = response(PACKET_TYPE.ECHO_RES, [data!]);
  whenApplied(() => answer(out));
}

function option(from: RequestContext, [name]: readonly Buffer[]): void {
  const asked = withoutNul(name!);
  if (text(asked) === FIT_OPTION && from.deps.api.reportsFitness) {
    from.send(response(PACKET_TYPE.OPTION_RES, [from.deps.api.isFit ? FIT_OPTION : 'unfit']));
    return;
  }
  if (asked.toString('latin1').toLowerCase() !== 'exceptions') {
    from.refuse({ code: 'UNKNOWN_OPTION', text: 'unknown option; the only option is "exceptions"' });
    return;
  }
  from.exceptions = true;
  from.answers.slot()(response(PACKET_TYPE.OPTION_RES, [asked]));
}

function timeoutMs(bytes: Buffer): number {
  const ms = wireNumber(bytes);
  return ms <= 0 ? 0 : Math.min(Math.max(ms, TIMEOUT_MS_MIN), TIMEOUT_MS_MAX);
}

/**
 * The permission is checked before the next request. Otherwise a GRAB_JOB could start a job of another function, and the refusal
 * would interrupt that job.
 */
function canDo(from: RequestContext, bytes: Buffer, ms: number): void {
  const name = functionName(withoutNul(bytes));
  if (typeof name !== 'string') {
    from.refuse(name);
    return;
  }
  const check = checkFunction(from.deps, 'work', name);
  if (check === null) from.worker.canDo(name, ms);
  else from.continueAfter(check, () => from.worker.canDo(name, ms));
}

/**
 * PRE_SLEEP has no answer, but it leads to a NOOP when a job is available. That NOOP must not overtake the answers to earlier
 * requests, so the worker counts as asleep only after they have been sent.
 */
function preSleep(answers: Answers, worker: GearmanWorker): void {
  answers.whenFirst((answer) => answer(Buffer.alloc(0), () => worker.sleep()));
}

function grab({ answers, worker }: RequestContext, kind: GrabKind): void {
  worker.grab(kind, answers.slot());
}

function setClientId(from: RequestContext, [id]: readonly Buffer[]): void {
  const bytes = withoutNul(id!);
  const name = nameFromBytes(bytes);
  if (Buffer.byteLength(name) > CLIENT_ID_BYTES_MAX) {
    const text = `the client id has ${bytes.length} bytes, the limit is ${CLIENT_ID_BYTES_MAX}`;
    from.refuse({ code: 'ARGUMENT_TOO_LARGE', text });
  } else {
    from.clientId = name;
  }
}

function getStatus(from: RequestContext, [handle]: readonly Buffer[]): void {
  const requested = text(handle!);
  const seq = seqOfHandle(from.deps.api.clusterName, requested);
  answerStatus(from, seq === 0 ? null : { seq }, (job, schedule) => {
    // A schedule is reported as a waiting job until it is cancelled, because the schedule itself never runs.
    const [known, running, numerator, denominator] = schedule ? WAITING : statusFields(job);
    return response(PACKET_TYPE.STATUS_RES, [requested, known, running, numerator, denominator]);
  });
}

function getStatusUnique(from: RequestContext, [unique]: readonly Buffer[]): void {
  const requested = withoutNul(unique!);
  const uniqueKey = nameFromBytes(requested);
  const known = uniqueKey !== '' && uniqueIdOf(uniqueKey) === uniqueKey;
  answerStatus(from, known ? { uniqueKey } : null, (job) => {
    return response(PACKET_TYPE.STATUS_RES_UNIQUE, [
      requested,
      ...statusFields(job),
      String(job?.waiters ?? 0),
    ]);
  });
}

type StatusFields = readonly [known: string, running: string, numerator: string, denominator: string];

const WAITING: StatusFields = ['1', '0', '0', '0'];

/** As in gearmand, a job that has ended is reported as unknown. */
function statusFields(job: JobView | null): StatusFields {
  const live =
    job !== null && (job.state === 'running' || job.state === 'queued' || job.state === 'scheduled');
  if (!live) return ['0', '0', '0', '0'];
  if (job.state !== 'running') return WAITING;
  return ['1', '1', String(job.progress.numerator), String(job.progress.denominator)];
}

/**
 * Builds the answer to a status request. `job` is null if no job was found. `schedule` is true if the handle is that of a
 * schedule.
 */
type FormatStatus = (job: JobView | null, schedule: boolean) => Buffer;

/** Answers a status request once all earlier requests of this connection are answered. */
function answerStatus(
  { deps, answers, whenApplied }: RequestContext,
  by: JobReference | null,
  make: FormatStatus,
): void {
  answers.whenFirst((answer) => {
    if (by === null) answer(make(null, false));
    else whenApplied(() => void findAndAnswer(deps, by, make, answer));
  });
}

async function findAndAnswer(
  deps: Deps,
  by: JobReference,
  make: FormatStatus,
  answer: Answer,
): Promise<void> {
  const timeout = timeoutSignal(deps.clock, deps.limits.readWaitMs);
  try {
    const read = { consistency: 'linearizable', minRevision: 0, signal: timeout.signal } as const;
    const reports = deps.reports.whenApplied(timeout.signal);
    if (reports !== null) await reports;
    const job = await deps.api.findJob(NAMESPACE, by, read);
    if (job !== null || !('seq' in by)) answer(make(job, false));
    else {
      // The first read has brought this node up to date, so the schedule is read locally.
      const schedule = await deps.api.findSchedule(NAMESPACE, by.seq, { ...read, consistency: 'eventual' });
      answer(make(null, schedule !== null));
    }
  } catch (error) {
    const reported = wireError(error);
    deps.metrics?.gearmanError(reported.code);
    answer(errorPacket(reported));
  } finally {
    timeout.cancel();
  }
}
