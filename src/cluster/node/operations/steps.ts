import { ByteWriter } from '../../../shared/base/bytes.js';
import type { FieldsOf } from '../../state/commands/declare.js';
import { sendMessage, sendOrStart, signalJob } from '../../state/commands/messages.js';
import { endRace, extendJournal, restartJob } from '../../state/commands/steps.js';
import { writeSpec } from '../../state/encoding/batch-spec.js';
import { GearmeshError } from '../../state/errors.js';
import { limitReached } from '../../state/limits.js';
import {
  type BlobRef,
  type CommandResult,
  type EntryView,
  isStep,
  JOURNAL_BYTES_MAX,
  type JobSpec,
  type JournalRoom,
} from '../../state/types.js';
import type { Operation, Subject } from './operation.js';

/** Returns a `Plan.explain` whose messages begin with `subject`. `texts` has them by limit or by code. */
function explaining(subject: string, texts: Readonly<Record<string, string>>) {
  return (
    { code, message, outcome, metadata, retryAfterMs }: GearmeshError,
    { limit }: CommandResult,
  ): GearmeshError =>
    new GearmeshError(code, {
      message: `${subject}: ${texts[limit] ?? texts[code] ?? message}${CURES[limit] ?? ''}`,
      outcome,
      metadata,
      retryAfterMs,
    });
}

const RESTART = ': raise it, or let the handler read its messages or restart earlier';
const CURES: Readonly<Record<string, string>> = { journalStepsMax: RESTART, journalBytesMax: RESTART };

const NOT_RECORDED = {
  ID_REUSED: 'the name belongs to a step of another kind, or to an existing group',
  WRONG_STATE: 'the job was leased without the option steps',
  journalInlineBytesMax: `steps of more than ${JOURNAL_BYTES_MAX} bytes together need a worker that reads blobs`,
  repaired: 'its failed children have been retried meanwhile',
  receiver:
    'an earlier step still waits for these messages: await that step, and use its timeout instead of a race',
  round: 'the job is in another round',
  cancelled: 'a clean-up cannot restart its job',
};

/** For a larger value, the node checks the room in its own state first, so that a refused value does not pass through the log. */
const UNCHECKED_BYTES = 8 * 1024;

/** `blob` replaces the value. */
type WithBlob<Fields> = Omit<Fields, 'claim'> & { readonly blob?: BlobRef | undefined };

const ON_LEASE = {
  permission: 'work',
  repeatable: 'same answer',
  subject: ({ token }: { readonly token: number }): Subject => ({ kind: 'lease', token }),
  blob: ({ blob }: WithBlob<unknown>) => blob,
  action: null,
} as const;

type Extension = WithBlob<Omit<FieldsOf<typeof extendJournal>, 'cleansUp'>> & {
  readonly cleansUp?: boolean | undefined;
  readonly awaited?: readonly string[];
  readonly lost?: readonly string[] | undefined;
};

/** See `StepResult` in worker.proto. `entry` is null for a new `run`, which is stored as it was sent. */
type Recorded = {
  readonly entry: EntryView | null;
  readonly ended: readonly EntryView[];
  readonly position: number;
  readonly room: JournalRoom | undefined;
  readonly mayWait?: boolean;
};

const record: Operation<Extension, Recorded> = {
  ...ON_LEASE,
  plan({ token, round, step, order, cleansUp = false, awaited = [], lost }, { core, claim }) {
    if (step !== undefined && step.value.length > UNCHECKED_BYTES) {
      const journal = core.assignedJob(core.seqOfToken(token), false)?.journal ?? [];
      const others = journal.filter(({ kind, name }) => kind === 'run' && name !== step.name);
      if (others.reduce((sum, { value }) => sum + value.length, step.value.length) > JOURNAL_BYTES_MAX)
        throw limitReached('journalInlineBytesMax', JOURNAL_BYTES_MAX, NOT_RECORDED.journalInlineBytesMax);
    }
    return {
      command:
        lost === undefined
          ? extendJournal({ token, round, step, claim, order, cleansUp })
          : endRace({ token, round, step, claim, order, cleansUp, lost }),
      explain: explaining(step ? `step "${step.name}"` : 'the journal', NOT_RECORDED),
      result({ seq, value: isNew, epoch: position, limit, limitValue }, after) {
        const room = { steps: limitValue, limit: limit as JournalRoom['limit'] };
        const hasEntry = step !== undefined && (isNew === 0 || step.kind !== 'run');
        if (!hasEntry && awaited.length === 0) return { entry: null, ended: [], position, room };
        const names = new Set(awaited);
        const { entries: journal, mayWait } = after.steps(
          seq,
          hasEntry ? new Set(awaited).add(step.name) : names,
        );
        const withSignal = (entry: EntryView): EntryView => {
          const signal =
            entry.kind === 'wait' &&
            journal.find(({ kind, name }) => kind === 'signal' && name === entry.signal);
          return signal ? { ...entry, value: signal.value } : entry;
        };
        const steps = journal.filter(isStep);
        return {
          entry: hasEntry ? withSignal(steps.find(({ name }) => name === step.name)!) : null,
          ended: steps.filter(({ name, state }) => state === 'ended' && names.has(name)).map(withSignal),
          position,
          room,
          mayWait,
        };
      },
    };
  },
};

const restart: Operation<WithBlob<FieldsOf<typeof restartJob>>, unknown> = {
  ...ON_LEASE,
  plan: (request, { claim }) => ({
    command: restartJob({ ...request, claim }),
    explain: explaining('step "restart"', NOT_RECORDED),
  }),
};

type Signal = FieldsOf<typeof signalJob>;
/** `step`: the first wait that the signal or message has ended; '' if there is none so far. */
type Delivered = { readonly jobId: string; readonly step: string };

const TO_JOB = {
  permission: 'submit',
  repeatable: 'same effect',
  subject: ({ namespace, id, fn }: Signal): Subject =>
    id === undefined ? { kind: 'function', namespace, fn } : { kind: 'job', namespace, id },
  action: null,
} as const;

function notDelivered(what: 'signal' | 'message', { id, fn, uniqueKey, name }: Signal) {
  return explaining(`${what} "${name}"`, {
    NOT_FOUND: `${fn} has no unfinished job with the unique key ${uniqueKey}`,
    WRONG_STATE: `job ${id} has already ended`,
    ID_REUSED:
      what === 'signal'
        ? 'the job already has this signal, with another value'
        : 'the job already has another message with this id',
    journalInlineBytesMax: 'all signals of a job can have 64 KiB together: send messages instead',
    journalEntriesMax: 'a job can have 1,000 signals: send messages instead',
  });
}

const signal: Operation<Signal, Delivered> = {
  ...TO_JOB,
  plan: (request) => ({
    command: signalJob(request),
    explain: notDelivered('signal', request),
    result({ seq }, core) {
      const job = core.assignedJob(seq, false)!;
      return {
        jobId: job.id,
        step: job.journal!.find((step) => step.kind === 'wait' && step.signal === request.name)?.name ?? '',
      };
    },
  }),
};

const message: Operation<WithBlob<FieldsOf<typeof sendMessage>>, Delivered> = {
  ...TO_JOB,
  blob: ON_LEASE.blob,
  plan: (request, { claim }) => ({
    command: sendMessage({ ...request, claim }),
    needsDiskSpace: true,
    explain: notDelivered('message', request),
    result: ({ seq, limit: step }, core) => ({ jobId: core.idOf(seq), step }),
  }),
};

/** `start` has the function and the unique key of the message. */
const messageOrStart: Operation<
  WithBlob<FieldsOf<typeof sendMessage>> & { readonly start: JobSpec },
  Delivered & { readonly hasStarted: boolean }
> = {
  ...TO_JOB,
  repeatable: 'same answer',
  blob: ON_LEASE.blob,
  plan(request, { claim }) {
    const start = new ByteWriter();
    writeSpec(start, request.namespace, request.start, () => null);
    return {
      command: sendOrStart({ ...request, claim, start: start.view() }),
      needsDiskSpace: true,
      explain: notDelivered('message', request),
      result: ({ seq, limit: step, epoch }, core) => ({
        jobId: core.idOf(seq),
        step,
        hasStarted: epoch === 1,
      }),
    };
  },
};

export const STEP_OPERATIONS = {
  recordStep: record,
  restartJob: restart,
  signalJob: signal,
  sendMessage: message,
  sendOrStart: messageOrStart,
};
