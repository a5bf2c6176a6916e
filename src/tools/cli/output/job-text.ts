/** The output of `jobs get` for people. */

import type { AttemptInfo, BlobInfo, JobInfo } from '../../../sdk/client/index.js';
import { awaitedSteps, entryText } from '../../../server/dashboard-backend/journal-text.js';
import type { Command } from '../../../shared/base/text/command-line.js';
import { roughly } from '../../../shared/base/text/phrases.js';
import { showMs } from '../../../shared/base/time/durations.js';
import { cutText } from '../../../shared/common/cut-text.js';
import { printable } from '../../../shared/common/printable.js';
import { contentJson } from '../../../shared/model/json-shapes.js';
import { fieldsText, indented, table } from '../context.js';
import { childRetries, parentCheck } from './children.js';
import { conditionText, endByRule } from './condition-text.js';
import { isHanging } from './explain.js';
import type { Formats } from './formats.js';
import { HELD_BY } from './limit-text.js';
import { counted } from './plural.js';
import { ATTEMPTS_MAX, retryText } from './retry-text.js';

/** Of a payload, a result, a checkpoint and the details of an error. */
const CONTENT_BYTES_MAX = 2_048;
const ERROR_LINE_MAX = 100;

/** Returns an error as one line. A long message loses its middle, because messages often differ only at the end. */
export function errorLine(error: { readonly code: string; readonly message: string } | undefined): string {
  if (error === undefined) return '';
  const line = [error.code, error.message.trim().replace(/\s+/g, ' ')].filter(Boolean).join(': ');
  if (line.length <= ERROR_LINE_MAX) return line;
  const characters = [...line];
  return `${characters.slice(0, 60).join('')}…${characters.slice(60).slice(-39).join('')}`;
}

/** The job must have been read in the view `full`. */
export function jobText(job: JobInfo, formats: Formats): string {
  const { error, checkpoint } = job;
  const isMessageCut = error !== undefined && !errorLine(error).endsWith(error.message.trim());
  const sections = [
    fieldsText(fieldsOf(job, formats)),
    section(
      'conditions',
      job.after.map((one) => printable(`${conditionText(one)}: ${one.state}`)).join('\n'),
    ),
    content('payload', job.payload, job.contentType, job.payloadBlob),
    content('result', job.result, job.resultContentType, job.resultBlob),
    checkpoint && (content('checkpoint', checkpoint.value, checkpoint.contentType) || 'checkpoint (empty)'),
    section('steps', stepTable(job, formats)),
    section('earlier attempts, before a retry by hand', attemptTable(job.earlierAttempts, formats)),
    section('attempts', attemptTable(job.attempts, formats)),
    isMessageCut && !error.stack.includes(error.message) && section('error message', error.message),
    error && content('error details', error.details, ''),
    ...reports(job, 'stack', (attempt) => attempt.error?.stack ?? ''),
    // The log of a snoozed or released attempt belongs to no listed attempt.
    job.log !== job.attempts.at(-1)?.log && section('log of the unfinished attempt', job.log),
    ...reports(job, 'log', (attempt) => attempt.log),
    section('next', nextSteps(job, formats)),
  ];
  return sections.filter(Boolean).join('\n\n');
}

export function section(title: string, body: string): string {
  return body === '' ? '' : `${title}:\n${indented(body)}`;
}

function fieldsOf(job: JobInfo, formats: Formats): Record<string, string> {
  const { state, progress, held, runTimeoutMs, resultRetentionMs } = job;
  const time = (moment: Date | undefined): string | undefined => moment && formats.time(moment);
  const end = endByRule(state, job.error?.code);
  const fields = {
    id: job.id,
    namespace: job.namespace,
    function: job.function,
    key: job.key,
    'unique key': job.uniqueKey,
    group: job.groupId,
    state: end === undefined ? state : `${state} (${end})`,
    acknowledged: state === 'failed' && (job.unacknowledged ? 'no' : 'yes'),
    'held by': held && `${HELD_BY[held.reason]} ${held.blockedBy}`.trim(),
    'held until': time(held?.until),
    cancellation: job.cancelReason || (job.cancelRequested && 'requested'),
    [state === 'failed' ? 'error' : 'latest error']: end === undefined && errorLine(job.error),
    signature: end === undefined && job.errorSignature !== errorLine(job.error) && job.errorSignature,
    attempt: attemptText(job),
    snoozes: job.snoozes,
    progress:
      progress &&
      `${progress.numerator}${progress.denominator > 0 ? ` of ${progress.denominator}` : ''} ${progress.message}`.trim(),
    created: time(job.createdAt),
    started: time(job.startedAt),
    due: time(job.dueAt),
    ended: time(job.finishedAt),
    'start before': time(job.startDeadline),
    schedule: [job.scheduleId, time(job.nominalAt)].filter(Boolean).join(' for '),
    priority: job.priority,
    retries: retryText(job.retry),
    'run timeout': runTimeoutMs && showMs(runTimeoutMs),
    // A failure may be kept longer than the result.
    'kept for': state !== 'failed' && resultRetentionMs !== undefined && showMs(resultRetentionMs),
    foreground: job.foreground && 'yes',
    metadata: Object.keys(job.metadata).length > 0 && JSON.stringify(job.metadata),
    traceparent: job.traceparent,
    'data chunks': job.dataCount,
    'lease token': job.leaseToken,
    'Gearman handle': job.gearmanHandle,
    revision: job.revision,
  };
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, value ? String(value) : '']),
  );
}

/** A job can end before its last attempt, for example with an error that is not retried. */
function attemptText({ state, attempt, retry: { maxAttempts = 0 } }: JobInfo): string {
  const isCutShort = ['failed', 'cancelled', 'expired'].includes(state) && attempt < maxAttempts;
  if (isCutShort) return `${attempt}; no further attempt follows`;
  const isWaiting = state === 'scheduled' || state === 'queued';
  if (isWaiting && attempt >= maxAttempts)
    return `${attempt}; the limit is now ${maxAttempts}, and one last attempt follows`;
  if (attempt > maxAttempts) return `${attempt}; the limit is now ${maxAttempts}`;
  return `${attempt}${maxAttempts > ATTEMPTS_MAX ? '' : ` of ${maxAttempts}`}`;
}

/** Returns '' without content. Only the size is shown of a blob, and of bytes that are not text. */
function content(name: string, bytes: Uint8Array, type: string, blob?: BlobInfo): string {
  const size = blob?.size ?? bytes.length;
  if (size === 0) return '';
  const title = `${name} (${[counted(size, 'byte'), printable(type)].filter(Boolean).join(', ')})`;
  return section(title, cutText(contentJson('text', bytes).text ?? '', CONTENT_BYTES_MAX)) || title;
}

function stepTable({ journal, finishedAt }: JobInfo, { time }: Formats): string {
  if (journal === undefined) return '';
  const rows = journal.map((entry) => {
    const { kind, startedAt, endedAt } = entry;
    const value = kind === 'call' ? '' : errorLine({ code: '', message: entry.value });
    return [
      time(startedAt),
      endedAt && !['signal', 'message', 'cancel'].includes(kind)
        ? roughly(endedAt.getTime() - startedAt.getTime())
        : '',
      kind,
      entry.name,
      [
        entryText(
          entry,
          finishedAt || (kind !== 'call' && !entry.dueAt) ? null : `until ${time(entry.dueAt)}`,
        ),
        errorLine(entry.error) || value,
      ]
        .filter(Boolean)
        .join(': '),
    ];
  });
  return table(['started', 'took', 'kind', 'name', 'outcome'], rows);
}

function attemptTable(attempts: readonly AttemptInfo[], { time }: Formats): string {
  if (attempts.length === 0) return '';
  const rows = attempts.map(({ number, startedAt, endedAt, worker, node, error }) => [
    number,
    time(startedAt),
    startedAt && endedAt ? roughly(Math.max(0, endedAt.getTime() - startedAt.getTime())) : '',
    worker,
    node,
    errorLine(error) || (endedAt === undefined ? 'running' : 'succeeded'),
  ]);
  return table(['#', 'started', 'took', 'worker', 'node', 'outcome'], rows);
}

/** Returns one section for each different text of the attempts. That of the latest attempt comes first. */
function reports(job: JobInfo, name: string, textOf: (attempt: AttemptInfo) => string): string[] {
  const texts = new Set([...job.earlierAttempts, ...job.attempts].map(textOf).reverse());
  return [...texts].map((text) => {
    const named = (noun: string, attempts: readonly AttemptInfo[]): string => {
      const numbers = attempts.filter((attempt) => textOf(attempt) === text).map(({ number }) => number);
      return numbers.length === 0 ? '' : `${noun}${numbers.length === 1 ? '' : 's'} ${numbers.join(', ')}`;
    };
    const owners = [named('attempt', job.attempts), named('earlier attempt', job.earlierAttempts)];
    return section(`${name} of ${owners.filter(Boolean).join(' and ')}`, text);
  });
}

function nextSteps(job: JobInfo, { command }: Formats): string {
  const { state } = job;
  const on = (name: string, flags?: Command['flags']): string =>
    command({ name: `jobs ${name}`, args: [job.id], flags });
  const isBlocked = job.after.some((one) => one.state === 'open') || awaitedSteps(job).length > 0;
  const isStuck = isHanging(job);
  const end = endByRule(state, job.error?.code);
  const mayRetry =
    (state === 'failed' || state === 'cancelled' || state === 'expired') &&
    end === undefined &&
    !(state === 'cancelled' && job.journal?.some(({ kind }) => kind === 'cancel'));
  const steps = {
    'whole payload': isShortened(job.payload, job.payloadSize) && on('get', { payload: true }),
    'whole result': isShortened(job.result, job.resultSize) && on('get', { result: true }),
    'run it now': state === 'scheduled' && !isBlocked && !isStuck && on('update', { now: true }),
    'why it waits':
      (state === 'queued' || (state === 'scheduled' && (isBlocked || isStuck))) && on('explain'),
    'why it was skipped': end === 'skipped' && on('explain'),
    'wait for it': state === 'running' && on('watch'),
    'before a retry':
      mayRetry && [...childRetries(job, command), parentCheck(job, command)].filter(Boolean).join('; '),
    retry: mayRetry && on('retry'),
    acknowledge: job.unacknowledged && on('acknowledge'),
    'its group': job.groupId !== '' && command({ name: 'groups get', args: [job.groupId] }),
    'similar jobs':
      state === 'failed' && command({ name: 'jobs failures', flags: { function: job.function } }),
  };
  return fieldsText(Object.fromEntries(Object.entries(steps).filter(([, line]) => line)));
}

function isShortened(bytes: Uint8Array, size: number): boolean {
  return size > Math.min(bytes.length, CONTENT_BYTES_MAX) || contentJson('text', bytes).text === undefined;
}
