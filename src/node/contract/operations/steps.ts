import type { FieldsOf } from '../../../state/commands/declare.js';
import { recordStep, signalJob } from '../../../state/commands/steps.js';
import { GearmeshError } from '../../../state/errors.js';
import type { EntryView } from '../../../state/types.js';
import type { Operation } from './operation.js';

/** Returns a `Plan.explain` whose messages begin with `subject`. */
function explaining(subject: string, texts: Readonly<Record<string, string>>) {
  return ({ code, message, outcome, metadata, retryAfterMs }: GearmeshError): GearmeshError =>
    new GearmeshError(code, {
      message: `${subject}: ${texts[code] ?? message}`,
      outcome,
      metadata,
      retryAfterMs,
    });
}

const NOT_RECORDED = {
  ID_REUSED: 'the name belongs to a step of another kind, or to an existing group',
  WRONG_STATE: 'the job was leased without the option steps',
};

/** `entry` is null for a new `run`, which is stored as it was sent. That of a `wait` has the value of its signal. */
const record: Operation<FieldsOf<typeof recordStep>, { readonly entry: EntryView | null }> = {
  permission: 'work',
  repeatable: 'same answer',
  subject: ({ token }) => ({ kind: 'lease', token }),
  action: null,
  plan: ({ token, step }) => ({
    command: recordStep({ token, step }),
    feature: 'a step',
    explain: explaining(`step "${step.name}"`, NOT_RECORDED),
    result({ seq, value: isNew }, core) {
      if (isNew === 1 && step.kind === 'run') return { entry: null };
      const journal = core.assignedJob(seq)!.journal!;
      const entry = journal.find(({ kind, name }) => kind === step.kind && name === step.name)!;
      const { value } = journal.find(({ kind, name }) => kind === 'signal' && name === entry.signal) ?? entry;
      return { entry: { ...entry, value } };
    },
  }),
};

/** `step`: the first wait that the signal has ended; '' if there is none so far. */
const signal: Operation<FieldsOf<typeof signalJob>, { readonly jobId: string; readonly step: string }> = {
  permission: 'submit',
  repeatable: 'same effect',
  subject: ({ namespace, id, fn }) =>
    id === undefined ? { kind: 'function', namespace, fn } : { kind: 'job', namespace, id },
  action: null,
  plan(request) {
    const { id, fn, uniqueKey, name } = request;
    return {
      command: signalJob(request),
      feature: 'a signal',
      explain: explaining(`signal "${name}"`, {
        NOT_FOUND:
          id === undefined
            ? `${fn} has no unfinished job with the unique key ${uniqueKey}`
            : `job ${id} not found`,
        WRONG_STATE: `job ${id} has already ended`,
        ID_REUSED: 'the job already has this signal, with another value',
      }),
      result({ seq }, core) {
        const job = core.assignedJob(seq)!;
        return { jobId: job.id, step: job.journal!.find((step) => step.signal === name)?.name ?? '' };
      },
    };
  },
};

export const STEP_OPERATIONS = { recordStep: record, signalJob: signal };
