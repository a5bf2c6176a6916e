/** Durable steps and signals, for gRPC and plain HTTP. */
import { isUtf8 } from 'node:buffer';
import { status } from '@grpc/grpc-js';
import {
  type EntryKind,
  EntryState,
  type Journal,
  type JournalEntry,
} from '../../../../proto/gen/gearmesh/v1/common.js';
import type { SignalJobRequest, SignalJobResponse } from '../../../../proto/gen/gearmesh/v1/job.js';
import type {
  RecordStepsRequest,
  RecordStepsResponse,
  StepRecord,
} from '../../../../proto/gen/gearmesh/v1/worker.js';
import { NO_BYTES } from '../../../base/bytes.js';
import { cutText } from '../../../base/cut-text.js';
import { inDoubt } from '../../../node/contract/in-doubt.js';
import type { CallOptions, NodeApi } from '../../../node/contract/interface.js';
import type { GearmeshError } from '../../../state/errors.js';
import {
  ENTRY_KINDS,
  type EntryView,
  JOURNAL_BYTES_MAX,
  SIGNAL_BYTES_MAX,
  STEP_NAME_BYTES_MAX,
} from '../../../state/types.js';
import { Checker, invalid } from '../checks/validate.js';
import { toRevision } from '../convert/revision.js';
import { toTimestampIfSet } from '../convert/time.js';
import type { Deps } from '../deps.js';
import { toItemStatus } from '../errors.js';
import { DURATION_MS_MAX, TEXT_BYTES_MAX, UNIQUE_KEY_BYTES_MAX } from '../limits.js';
import type { Call } from '../transport/call.js';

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
  };
}

export function toJournal(entries: readonly EntryView[], hasValues: boolean): Journal {
  return { entries: entries.map((entry) => toEntry(entry, hasValues)) };
}

export function checkStepName(checker: Checker, field: string, name: string): string {
  return checker.name(field, checker.text(field, name, STEP_NAME_BYTES_MAX));
}

/** A stored value that is not JSON would fail every later attempt. */
function checkValue(checker: Checker, value: Uint8Array, bytesMax: number): Uint8Array {
  try {
    if (value.length > bytesMax) checker.add('value', `has ${value.length} bytes, the limit is ${bytesMax}`);
    else if (!isUtf8(value)) checker.add('value', 'must be UTF-8');
    else if (value.length > 0)
      JSON.parse(Buffer.from(value.buffer, value.byteOffset, value.length).toString());
  } catch {
    checker.add('value', 'must be JSON, or empty');
  }
  return value;
}

/** Resolves with the stored entry; undefined for a new RUN. */
export async function recordStep(
  api: NodeApi,
  checker: Checker,
  input: StepRecord,
  call: CallOptions,
): Promise<JournalEntry | undefined> {
  const { signals, errorCode, errorMessage } = input;
  const kind = ENTRY_KINDS[input.kind - 1] ?? 'signal';
  const isTimed = kind === 'sleep' || kind === 'wait';
  if (kind === 'signal') checker.add('kind', 'must be RUN, SLEEP, WAIT or CALL');
  if (isTimed && input.duration === undefined) checker.add('duration', 'is required');
  if (isTimed && errorCode !== '') checker.add('error_code', 'needs the kind RUN or CALL');
  if (errorCode === '' && errorMessage !== '') checker.add('error_code', 'is required with a message');
  if (signals.length > (kind === 'wait' ? SIGNALS_MAX : 0))
    checker.add('signals', `needs the kind WAIT, and at most ${SIGNALS_MAX} names`);
  else for (const name of signals) checkStepName(checker, 'signals', name);
  const token = checker.token('lease_token', input.leaseToken);
  const step = {
    kind,
    name: checkStepName(checker, 'name', input.name),
    value: checkValue(checker, input.value, isTimed ? 0 : JOURNAL_BYTES_MAX),
    durationMs: checker.duration('duration', input.duration, 0, DURATION_MS_MAX, 0),
    signals: signals.length === 0 ? null : signals,
    error:
      errorCode === ''
        ? null
        : { code: checker.name('error_code', errorCode), message: cutText(errorMessage, TEXT_BYTES_MAX) },
  };
  checker.throwIfInvalid();
  const { entry } = await api.change('recordStep', { token, step }, call);
  return entry === null ? undefined : toEntry(entry, true);
}

export async function recordSteps(
  deps: Deps,
  { steps }: RecordStepsRequest,
  { signal }: Call,
): Promise<RecordStepsResponse> {
  if (steps.length > RECORDS_MAX) throw invalid('steps', `has more than ${RECORDS_MAX} elements`);
  const checker = new Checker();
  const results = steps.map((step) =>
    recordStep(deps.api, checker, step, { signal }).then(
      (entry) => ({ entry, error: undefined }),
      (thrown: unknown) => {
        const error = toItemStatus(deps, thrown);
        // The client must repeat the whole call, at another node. Other steps may have been recorded.
        if (error.code === status.UNAVAILABLE || error.code === status.ABORTED)
          throw inDoubt(thrown as GearmeshError);
        return { entry: undefined, error };
      },
    ),
  );
  return { results: await Promise.all(results) };
}

export async function signalJob(
  api: NodeApi,
  checker: Checker,
  input: SignalJobRequest,
  call: CallOptions,
): Promise<SignalJobResponse> {
  const isById = input.jobId !== '';
  if (isById ? input.function + input.uniqueKey !== '' : input.function === '' || input.uniqueKey === '')
    checker.add('job_id', 'is required, or else both function and unique_key');
  const request = {
    namespace: checker.namespace('namespace', input.namespace),
    id: isById ? checker.jobId('job_id', input.jobId) : undefined,
    fn: checker.optionalName('function', input.function),
    uniqueKey: checker.text('unique_key', input.uniqueKey, UNIQUE_KEY_BYTES_MAX),
    name: checkStepName(checker, 'name', input.name),
    value: checkValue(checker, input.value, SIGNAL_BYTES_MAX),
  };
  checker.throwIfInvalid();
  const { jobId, step, value, revision } = await api.change('signalJob', request, call);
  return { jobId, step, duplicate: value === 0, revision: toRevision(revision) };
}
