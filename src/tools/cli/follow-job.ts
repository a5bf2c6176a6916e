import { timerMs } from '../../sdk/client/connection/timers.js';
import type { Client, JobEndedError, Run, RunEvent } from '../../sdk/client/index.js';
import { contentJson, errorJson } from '../../shared/model/json-shapes.js';
import { CliError } from './cli-error.js';
import { type ClusterFlags, cliError, nextCommand } from './cluster/cluster-client.js';
import type { CliContext } from './context.js';
import { printJson, printNotice } from './context.js';
import { ContentPrinter } from './output/terminal.js';

/** Signals that end the wait for a job. */
export interface WaitLimit {
  /** Aborted after --timeout; null without --timeout. */
  readonly timeout: AbortSignal | null;
  /** Aborted after --timeout or by Ctrl-C. */
  readonly signal: AbortSignal;
}

export function waitLimitOf(context: CliContext, flags: ClusterFlags): WaitLimit {
  const timeout = flags.timeout === undefined ? null : AbortSignal.timeout(timerMs(flags.timeout));
  const signal = timeout === null ? context.signal : AbortSignal.any([context.signal, timeout]);
  return { timeout, signal };
}

/**
 * Prints the data and the result of a job as they arrive, and its progress on standard error. Calls `onEvent` with each event.
 * Throws CliError if --timeout passes after the first event. Before the first event, the error of `run` is thrown unchanged.
 */
export async function followJob(
  context: CliContext,
  flags: ClusterFlags,
  run: Run,
  { timeout }: WaitLimit,
  onEvent: (event: RunEvent) => void,
): Promise<void> {
  const { JobEndedError } = await import('../../sdk/client/index.js');
  const chunks: Uint8Array[] = [];
  const printer = new ContentPrinter(context);
  let hasEvent = false;
  try {
    for await (const event of run) {
      hasEvent = true;
      onEvent(event);
      if (event.type !== 'data') printEvent(context, flags, event);
      else if (flags.json) chunks.push(event.chunk);
      else printer.write(event.chunk);
    }
  } catch (error) {
    if (!hasEvent || timeout?.aborted !== true || context.signal.aborted) throw error;
    throw new CliError(
      'TIMEOUT',
      `job ${run.jobId} has not ended within --timeout`,
      `the job was not cancelled; to wait for it again: ${nextCommand(context, flags, { name: 'jobs watch', args: [run.jobId] })}`,
    );
  }
  const result = await run.result.catch((error: unknown) => {
    if (!(error instanceof JobEndedError)) throw error;
    if (flags.json) printJson(context, endedJson(error, chunks));
    if (flags.json || error.workerStack === '') throw error;
    throw new CliError(cliError(error).exit, error.message, error.workerStack);
  });
  if (!flags.json) return printer.end(result.stream());
  printJson(context, {
    job_id: result.jobId,
    state: 'succeeded',
    attempt: result.attempt,
    content_type: result.contentType,
    ...contentJson('result', await result.bytes()),
    ...dataJson(chunks),
  });
}

/** Prints a notice on standard error if no worker offers the function of a queued job. Never rejects. */
export async function warnWithoutWorker(
  context: CliContext,
  client: Client,
  fn: string,
  minRevision = '',
): Promise<void> {
  try {
    const { workers, running, drainedWorkers } = await client.queues.get(fn, {
      consistency: 'eventual',
      minRevision,
    });
    if (workers === 0 && drainedWorkers !== undefined)
      printNotice(context, `all workers of ${fn} are drained: the job waits until one is resumed or started`);
    else if (workers === 0 && running === 0)
      printNotice(context, `no worker offers ${fn}: the job waits until one does`);
  } catch {
    // The submission has succeeded: a failure of this check must not change its outcome.
  }
}

function dataJson(chunks: readonly Uint8Array[]): object {
  return chunks.length === 0 ? {} : contentJson('data', Buffer.concat(chunks));
}

/** Returns the JSON of a job that failed, expired or was cancelled. */
function endedJson(end: JobEndedError, chunks: readonly Uint8Array[]): object {
  const error = {
    code: end.errorCode,
    message: end.errorMessage,
    details: end.details,
    stack: end.workerStack,
  };
  return {
    job_id: end.jobId,
    state: end.reason.replace('JOB_', '').toLowerCase(),
    attempt: end.attempt,
    error: errorJson(error, true),
    ...dataJson(chunks),
  };
}

function printEvent(context: CliContext, flags: ClusterFlags, event: RunEvent): void {
  if (event.type === 'progress' && !flags.json) {
    const share = event.denominator > 0 ? ` of ${event.denominator}` : '';
    printNotice(
      context,
      `progress: ${event.numerator}${share}${event.message === '' ? '' : ` ${event.message}`}`,
    );
  } else if (event.type === 'attempt-failed') {
    const again = event.retryAt === undefined ? '' : `; next attempt at ${event.retryAt.toISOString()}`;
    printNotice(
      context,
      `attempt ${event.attempt} failed: ${event.error.code}: ${event.error.message}${again}`,
    );
  } else if (event.type === 'queued' && event.snoozed && !flags.json) {
    printNotice(context, 'the worker snoozed the job: it continues later');
  } else if (event.type === 'gap') {
    printNotice(context, `data chunks ${event.from} to ${event.to} were lost`);
  }
}
