/** Durable steps and signals, for gRPC and plain HTTP. */

import { isUtf8 } from 'node:buffer';
import { status } from '@grpc/grpc-js';
import {
  EntryKind,
  EntryState,
  type Journal,
  type JournalEntry,
  type JournalRoom as WireRoom,
} from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  type SendMessageRequest,
  type SendOrStartRequest,
  type SendOrStartResponse,
  SignalJobRequest,
  type SignalJobResponse,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import type {
  RecordStepsRequest,
  RecordStepsResponse,
  StepRecord,
  StepResult,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { CallOptions, NodeApi } from '../../../../cluster/node/contract/interface.js';
import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import { deliverMessage, inlineOrBlob } from '../../../../cluster/node/operations/step-values.js';
import type { GearmeshError } from '../../../../cluster/state/errors.js';
import { limitName } from '../../../../cluster/state/limits.js';
import { SETTING_BOUNDS } from '../../../../cluster/state/settings/setting-bounds.js';
import {
  CLEAN_UP_STEPS,
  ENTRY_KINDS,
  type EntryView,
  isStep,
  JOURNAL_BYTES_MAX,
  type JobSpec,
  type JournalRoom,
  type NewEntry,
  type ReplayView,
  SIGNAL_BYTES_MAX,
  START_BYTES_MAX,
  STEP_NAME_BYTES_MAX,
  STEP_VALUE_BYTES_MAX,
} from '../../../../cluster/state/types.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import { parseBounded } from '../../../../shared/common/bounds.js';
import { bufferOf } from '../../../../shared/common/buffer-of.js';
import { cutText } from '../../../../shared/common/cut-text.js';
import { Checker, invalid } from '../checks/validate.js';
import { toLeaseStatus } from '../convert/lease-status.js';
import { toRevision } from '../convert/revision.js';
import { toTimestampIfSet } from '../convert/time.js';
import type { Cancellable, Deps } from '../deps.js';
import { toItemStatus } from '../errors.js';
import { DURATION_MS_MAX, NAME_BYTES_MAX, TEXT_BYTES_MAX, UNIQUE_KEY_BYTES_MAX } from '../limits.js';

/** An answer can repeat a stored value, so this also bounds the size of a response. */
const RECORDS_MAX = 64;
const SIGNALS_MAX = 16;
const STATES = { open: EntryState.OPEN, waiting: EntryState.WAITING, ended: EntryState.ENDED };

function toEntry(view: EntryView, hasValue: boolean): JournalEntry {
  return {
    kind: (ENTRY_KINDS.indexOf(view.kind) + 1) as EntryKind,
    name: view.name,
    state: STATES[view.state],
    value: hasValue ? view.value : NO_BYTES,
    errorCode: view.error?.code ?? '',
    errorMessage: view.error?.message ?? '',
    signals: [...view.signals],
    signal: view.signal,
    groupId: view.groupId,
    startedAt: toTimestampIfSet(view.startedWall),
    dueAt: toTimestampIfSet(view.dueWall),
    endedAt: toTimestampIfSet(view.endedWall),
    valueId: hasValue ? view.blob?.id : undefined,
  };
}

export function toJournal(entries: readonly EntryView[], hasValues: boolean): Journal {
  return { entries: entries.map((entry) => toEntry(entry, hasValues)) };
}

/** Not JSON, so that a worker which ignores `value_id` fails, and does not continue with an empty value. */
const NEEDS_NEWER_SDK = Buffer.from('upgrade the SDK');

/** The journal in an assignment. */
export function toReplay(views: readonly EntryView[], replay: ReplayView | undefined): Journal {
  const { entries } = toJournal(
    views.filter(({ kind }) => kind !== 'message'),
    true,
  );
  for (const entry of entries) if (entry.valueId !== undefined) entry.value = NEEDS_NEWER_SDK;
  return { entries, replay: replay && { ...replay, order: [...replay.order], room: toRoom(replay.room) } };
}

const LIMIT_NAMES = {
  journalStepsMax: limitName('journalStepsMax'),
  journalBytesMax: limitName('journalBytesMax'),
};

function toRoom({ steps, limit }: JournalRoom): WireRoom {
  return { steps, limit: LIMIT_NAMES[limit] };
}

const AWAITED_MAX = SETTING_BOUNDS.journalStepsMax.max + CLEAN_UP_STEPS;

export function checkAwaited(
  checker: Checker,
  field: string,
  steps: readonly string[],
  least: number,
): string[] {
  if (steps.length < least || steps.length > AWAITED_MAX)
    checker.add(field, `must have ${least} to ${AWAITED_MAX} names`);
  else for (const step of steps) checkStepName(checker, field, step);
  return [...new Set(steps)];
}

function checkStepName(checker: Checker, field: string, name: string): string {
  return checker.name(field, checker.text(field, name, STEP_NAME_BYTES_MAX));
}

/** A stored value that is not JSON would fail every later attempt. */
export function checkValue(
  checker: Checker,
  value: Uint8Array,
  bytesMax: number,
  field = 'value',
): Uint8Array {
  try {
    if (value.length > bytesMax) checker.add(field, `has ${value.length} bytes, the limit is ${bytesMax}`);
    else if (!isUtf8(value)) checker.add(field, 'must be UTF-8');
    else if (value.length > 0) parseBounded(bufferOf(value).toString());
  } catch (error) {
    checker.add(field, error instanceof RangeError ? error.message : 'must be JSON, or empty');
  }
  return value;
}

function checkStep(checker: Checker, input: StepRecord, bytesMax: number): NewEntry {
  const { signals, errorCode, errorMessage } = input;
  const kind = ENTRY_KINDS[input.kind - 1] ?? 'signal';
  const hasSignals = kind === 'wait' || kind === 'receive';
  const isTimed = kind === 'sleep' || hasSignals;
  if (!isStep({ kind })) checker.add('kind', 'must be RUN, SLEEP, WAIT, CALL or RECEIVE');
  if (kind !== 'call' && input.timeout !== undefined) checker.add('timeout', 'needs the kind CALL');
  if (isTimed && input.duration === undefined) checker.add('duration', 'is required');
  if (isTimed && errorCode !== '') checker.add('error_code', 'needs the kind RUN or CALL');
  if (errorCode === '' && errorMessage !== '') checker.add('error_code', 'is required with a message');
  if (signals.length > (hasSignals ? SIGNALS_MAX : 0))
    checker.add('signals', `needs the kind WAIT or RECEIVE, and at most ${SIGNALS_MAX} names`);
  else for (const name of signals) checkStepName(checker, 'signals', name);
  return {
    kind,
    name: checkStepName(checker, 'name', input.name),
    value: checkValue(checker, input.value, isTimed ? 0 : bytesMax),
    timeoutMs: input.timeout && checker.duration('timeout', input.timeout, 0, DURATION_MS_MAX, 0),
    durationMs: checker.duration('duration', input.duration, 0, DURATION_MS_MAX, 0),
    signals: signals.length === 0 ? null : signals,
    error:
      errorCode === ''
        ? null
        : { code: checker.name('error_code', errorCode), message: cutText(errorMessage, TEXT_BYTES_MAX) },
  };
}

/** `readsBlobs`: true if the worker reads values by their ids. */
export async function recordStep(
  api: NodeApi,
  checker: Checker,
  input: StepRecord,
  call: CallOptions,
  readsBlobs = input.round !== undefined,
): Promise<StepResult> {
  const { round, restart, cleansUp } = input;
  const token = checker.token('lease_token', input.leaseToken);
  const awaited = input.awaited ? checkAwaited(checker, 'awaited.steps', input.awaited.steps, 0) : [];
  if (restart !== undefined) {
    const { payload } = restart;
    const contentType = checker.text('restart.content_type', restart.contentType, NAME_BYTES_MAX);
    if (round === undefined) checker.add('round', 'is required for a restart');
    if (payload.length > STEP_VALUE_BYTES_MAX)
      checker.add('restart.payload', `has ${payload.length} bytes, the limit is ${STEP_VALUE_BYTES_MAX}`);
    checker.throwIfInvalid();
    await inlineOrBlob(api, payload, api.settings().payloadBytesMax, call, (value, blob) =>
      api.change('restartJob', { token, round: round!, value, blob, contentType, awaited }, call),
    );
    return { entry: undefined, error: undefined, lease: toLeaseStatus(api.leaseStatus(token)) };
  }
  const hasStep = input.kind !== EntryKind.UNSPECIFIED || round === undefined;
  const step = hasStep
    ? checkStep(checker, input, readsBlobs ? STEP_VALUE_BYTES_MAX : JOURNAL_BYTES_MAX)
    : undefined;
  const order = input.order?.length
    ? checkValue(checker, input.order, JOURNAL_BYTES_MAX, 'order')
    : undefined;
  const lost = input.lost && checkAwaited(checker, 'lost.steps', input.lost.steps, 0);
  if (lost && step?.kind !== 'run') checker.add('lost', 'needs the kind RUN');
  checker.throwIfInvalid();
  const request = { token, round, step, order, cleansUp, awaited, lost };
  const { entry, ended, position, room, mayWait } = await (step && readsBlobs
    ? inlineOrBlob(api, step.value, JOURNAL_BYTES_MAX, call, (value, blob) =>
        api.change('recordStep', blob ? { ...request, step: { ...step, value }, blob } : request, call),
      )
    : api.change('recordStep', request, call));
  return {
    entry: entry === null ? undefined : toEntry(entry, true),
    error: undefined,
    room: room && toRoom(room),
    position: room && position,
    withdrawn: lost && true,
    mayWait,
    ended: ended.length === 0 ? undefined : toJournal(ended, true),
    lease: toLeaseStatus(api.leaseStatus(token)),
  };
}

export async function recordSteps(
  deps: Deps,
  { steps }: RecordStepsRequest,
  { signal }: Cancellable,
): Promise<RecordStepsResponse> {
  if (steps.length > RECORDS_MAX) throw invalid('steps', `has more than ${RECORDS_MAX} elements`);
  const checker = new Checker();
  const results = steps.map((step) =>
    recordStep(deps.api, checker, step, { signal }).catch((thrown: unknown) => {
      const error = toItemStatus(deps, thrown);
      // The client must repeat the whole call, at another node. Other steps may have been recorded.
      if (error.code === status.UNAVAILABLE || error.code === status.ABORTED)
        throw inDoubt(thrown as GearmeshError);
      return { entry: undefined, error };
    }),
  );
  return { results: await Promise.all(results) };
}

function checkSignal(checker: Checker, input: SignalJobRequest, bytesMax: number) {
  const isById = input.jobId !== '';
  if (isById ? input.function + input.uniqueKey !== '' : input.function === '' || input.uniqueKey === '')
    checker.add('job_id', 'is required, or else both function and unique_key');
  const request = {
    namespace: checker.namespace('namespace', input.namespace),
    id: isById ? checker.jobId('job_id', input.jobId) : undefined,
    fn: checker.optionalName('function', input.function),
    uniqueKey: checker.text('unique_key', input.uniqueKey, UNIQUE_KEY_BYTES_MAX),
    name: checkStepName(checker, 'name', input.name),
    value: checkValue(checker, input.value, bytesMax),
  };
  checker.throwIfInvalid();
  return request;
}

export async function signalJob(
  api: NodeApi,
  checker: Checker,
  input: SignalJobRequest,
  call: CallOptions,
): Promise<SignalJobResponse> {
  const { jobId, step, value, revision } = await api.change(
    'signalJob',
    checkSignal(checker, input, SIGNAL_BYTES_MAX),
    call,
  );
  return { jobId, step, duplicate: value === 0, revision: toRevision(revision) };
}

export async function sendMessage(
  api: NodeApi,
  checker: Checker,
  input: SendMessageRequest,
  call: CallOptions,
): Promise<SignalJobResponse> {
  const id = checker.text('id', input.id, STEP_NAME_BYTES_MAX);
  const message = checkSignal(checker, input.message ?? SignalJobRequest.create(), STEP_VALUE_BYTES_MAX);
  const { jobId, step, value, revision } = await deliverMessage(api, message, id, call);
  return { jobId, step, duplicate: value === 0, revision: toRevision(revision) };
}

/** `job`: the checked job of the request; null after a violation. */
export async function sendOrStart(
  api: NodeApi,
  checker: Checker,
  input: Omit<SendOrStartRequest, 'job'>,
  job: JobSpec | null,
  call: CallOptions,
): Promise<SendOrStartResponse> {
  const id = checker.text('id', input.id, STEP_NAME_BYTES_MAX);
  const namespace = checker.namespace('namespace', input.namespace);
  const name = checkStepName(checker, 'name', input.name);
  const value = checkValue(checker, input.value, STEP_VALUE_BYTES_MAX);
  if (job?.uniqueKey === '') checker.add('job.unique_key', 'is required');
  if (job !== null && job.payload.length > START_BYTES_MAX)
    checker.add('job.payload', `has ${job.payload.length} bytes, the limit is ${START_BYTES_MAX}`);
  checker.throwIfInvalid();
  const message = { namespace, id: undefined, fn: job!.function, uniqueKey: job!.uniqueKey, name, value };
  const sent = await deliverMessage(api, message, id, call, job!);
  const { jobId, step, revision, hasStarted: started } = sent;
  return { message: { jobId, step, duplicate: sent.value === 0, revision: toRevision(revision) }, started };
}
