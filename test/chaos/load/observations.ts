import { createHash } from 'node:crypto';
import { GearmeshError, type JobInfo, type JobOptions } from '../../../src/sdk/client/index.js';
import {
  type Call,
  type Fate,
  Recorder,
  type SeenJob,
  type SeenState,
  type SubmittedJob,
} from '../../checker/index.js';
import { SETTINGS } from '../settings.js';

const NAMESPACE = 'default';
/** Functions that gRPC workers handle. Gearman workers handle only the last one. */
export const FUNCTIONS = ['resize', 'mail', 'gear'] as const;
export const GEARMAN_FUNCTION = 'gear';

const PRIORITIES = ['high', 'normal', 'low'] as const;

/** The history of a run, and the counts for its summary. */
export class Observations {
  readonly recorder = new Recorder(SETTINGS.guarantees);
  readonly now: () => number;
  /** Times at which submissions were acknowledged, in milliseconds since the start of the run. */
  readonly acknowledgements: number[] = [];
  /** Maps the name of each submitted job to its payload, both as recorded in the history. */
  readonly submitted = new Map<string, string>();
  /** Jobs whose submission was acknowledged. */
  readonly accepted = new Set<string>();
  /** Number of calls whose outcome is unknown. */
  unknown = 0;
  /** Number of all calls. */
  calls = 0;

  constructor(now: () => number) {
    this.now = now;
  }

  acknowledged(job: string): void {
    this.accepted.add(job);
    this.acknowledgements.push(this.now());
  }

  /** Returns the common fields of a call that began at `begin` and has just ended. */
  endCall(by: string, node: string, begin: number, error: unknown): Call {
    this.calls++;
    const { fate, reason } = fateOf(error);
    if (fate === 'unknown') this.unknown++;
    return { by, node, begin, end: this.now(), fate, error: reason };
  }
}

/**
 * Returns the outcome of a call. `error`: null after success. Throws errors that are not from the SDK: they are defects of this
 * program.
 */
function fateOf(error: unknown): { readonly fate: Fate; readonly reason: string } {
  if (error === null) return { fate: 'done', reason: '' };
  if (error instanceof GearmeshError) {
    return { fate: error.outcome === 'NOT_APPLIED' ? 'not-applied' : 'unknown', reason: error.reason };
  }
  throw error;
}

/** Returns the name of a job in the history. Each payload begins with the name. */
export function jobOf(payload: string): string {
  const end = payload.indexOf(' ');
  return end < 0 ? payload : payload.slice(0, end);
}

/** Creates a payload that consists of the name of the job and `bytes` bytes of padding. */
export function payloadOf(job: string, bytes: number): string {
  return bytes === 0 ? job : `${job} ${'x'.repeat(bytes)}`;
}

/** Returns a text as recorded in the history. A digest replaces texts of more than 64 characters, to keep the history small. */
export function recordedText(text: string): string {
  if (text.length <= 64) return text;
  return recordedDigest(jobOf(text), createHash('sha256').update(text).digest());
}

function recordedDigest(job: string, sha256: Uint8Array): string {
  return `${job} ${Buffer.from(sha256).toString('base64url').slice(0, 16)}`;
}

export function seenOf(job: JobInfo): SeenJob {
  return {
    state: job.state as SeenState,
    attempt: job.attempt,
    payload:
      job.payloadBlob === undefined
        ? recordedText(Buffer.from(job.payload).toString())
        : recordedDigest(job.id, job.payloadBlob.sha256),
    result: recordedText(Buffer.from(job.result).toString()),
    errorCode: job.error?.code ?? '',
  };
}

/** Returns the requested properties of a submission as recorded in the history. */
export function submitted(
  job: string,
  fn: string,
  payload: string,
  begin: number,
  options: JobOptions,
  startDeadline: number,
): SubmittedJob {
  return {
    job,
    namespace: NAMESPACE,
    function: fn,
    priority: PRIORITIES.indexOf(options.priority ?? 'normal') as 0 | 1 | 2,
    payload: recordedText(payload),
    uniqueKey: options.uniqueKey ?? '',
    due: options.delayMs === undefined ? 0 : begin + options.delayMs,
    startDeadline,
    maxAttempts: options.retry?.maxAttempts ?? 0,
    retentionMs: options.resultRetentionMs ?? -1,
    waits: false,
  };
}
