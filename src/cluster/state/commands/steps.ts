import { releaseBlob, takeBlob } from '../blobs/blob-claims.js';
import { BLOB_CLAIM } from '../blobs/blob-refs.js';
import { count, list, optional, type ReadOf, text, u32 } from '../encoding/format.js';
import { bit, flags, record, unless } from '../encoding/record-format.js';
import type { JobRecord } from '../jobs/record.js';
import { changeContent } from '../jobs/update.js';
import type { State } from '../state.js';
import { expireChildren, stopChildren } from '../steps/ending.js';
import {
  blobsOfSteps,
  changeEntry,
  changeHead,
  type Entry,
  entriesOf,
  headOf,
  mayHaveName,
  NEW_ENTRY,
  NO_PREFIX,
  ownedGroup,
  type Prefix,
  prefixOf,
  storeEntries,
  toEntry,
  VALUE,
} from '../steps/journal.js';
import { carriedOver, receiverOf, takeMessage } from '../steps/messages.js';
import { withdrawSteps } from '../steps/races.js';
import { claimRefusal, orderRefusal, type Refused, roomOf, stepRefusal } from '../steps/room.js';
import { tallyOf } from '../steps/tally.js';
import { type EntryKind, isStep } from '../steps/types.js';
import { declare } from './declare.js';
import { answer, refuse } from './result.js';
import { createOwned, isNews, leasedJob, storeProgress } from './step-parts.js';
import { contentWith } from './update-job.js';

const CLAIM = optional(BLOB_CLAIM, undefined);

/** See `StepRecord` in worker.proto. `claim` is the value of the step. */
const EXTENSION = record(
  { token: count },
  flags({
    round: unless(undefined, u32),
    step: unless(undefined, NEW_ENTRY),
    claim: unless(undefined, BLOB_CLAIM),
    order: unless(undefined, VALUE),
    cleansUp: bit,
  }),
);

/**
 * Adds a step to the journal of a leased job. Refusals: ID_REUSED if the name has another kind, WRONG_STATE for a plain lease without
 * steps. Answer: `value` is 1 if the journal changed, `epoch` is the position of the step, and `limit` and `limitValue` are the room.
 */
export const extendJournal = declare({
  number: 87,
  fields: EXTENSION,
  answers: 1,
  apply: extend,
});

/** As `extendJournal`, for the step that names the winner of a race. `lost`: the steps at which the losers have stopped. */
export const endRace = declare({
  number: 100,
  fields: record(EXTENSION, { lost: list(text) }),
  answers: 1,
  apply: extend,
});

type Extension = ReadOf<typeof EXTENSION> & { readonly lost?: readonly string[] };

/** The kinds of steps whose first record depends on no other entry. */
const INDEPENDENT: ReadonlySet<EntryKind> = new Set(['run', 'sleep', 'wait', 'call']);

/** The whole journal if the record can only add entries, otherwise nothing. */
function unaffected(job: JobRecord, { step, lost }: Extension): Prefix {
  if (lost !== undefined || step?.message || (step && !INDEPENDENT.has(step.kind))) return NO_PREFIX;
  const whole = prefixOf(job);
  return whole.tally.hasTimeouts || step?.timeoutMs !== undefined || (step && mayHaveName(whole, step.name))
    ? NO_PREFIX
    : whole;
}

function extend(state: State, extension: Extension) {
  const { token, round, step, order, cleansUp, lost } = extension;
  const job = leasedJob(state, token);
  if (job === null) return;
  if (round !== undefined && round !== headOf(job).round) return refuse(state, 'LEASE_LOST');
  const prefix = unaffected(job, extension);
  const entries = prefix === NO_PREFIX ? entriesOf(job) : [];
  const steps = entries.filter(isStep);
  const at = steps.findIndex(({ name }) => name === step?.name);
  const known = at < 0 ? undefined : steps[at];
  if (known !== undefined && known.kind !== step!.kind) return refuse(state, 'ID_REUSED');
  const isNew = step !== undefined && isNews(known, step);
  if (order !== undefined) entries.push(toEntry({ kind: 'order', value: order }, state.wall));
  const refusal =
    (order && orderRefusal(state, tallyOf(entries, prefix.tally))) ??
    (isNew ? addStep(state, job, prefix, entries, known, extension) : null);
  if (refusal !== null) return answer(state, refusal);
  if (isNew) storeProgress(state, job, entries, prefix);
  else if (order !== undefined) storeEntries(state, job, entries, prefix);
  if (isNew && lost !== undefined) withdrawSteps(state, job, entries, lost);
  if (cleansUp) changeHead(state, job, { cleansUp, hasSteps: true });
  expireChildren(state, job, entries);
  const { steps: limitValue, limit } = roomOf(state, job, tallyOf(entries, prefix.tally));
  answer(state, {
    seq: job.seq,
    value: Number(isNew),
    epoch: at < 0 ? prefix.tally.steps + steps.length : at,
    limit,
    limitValue,
  });
}

/** Changes `entries`, which follow the prefix, or returns the refusal. */
function addStep(
  state: State,
  job: JobRecord,
  prefix: Prefix,
  entries: Entry[],
  known: Entry | undefined,
  { step, claim, round }: Extension,
): Refused {
  const { kind, name, error, signals } = step!;
  if (known !== undefined) {
    if (round !== undefined && isRepaired(state, job, known))
      return { refusal: 'WRONG_STATE', limit: 'repaired' };
    changeEntry(entries, known, { error });
    return null;
  }
  const entry = toEntry(claim ? { ...step!, blob: claim } : step!, state.wall);
  // The earlier step has usually lost a race, and would take a message that the handler never reads.
  if (kind === 'receive' && receiverOf(state, job, entries, signals ?? [name]) !== null)
    return { refusal: 'INVALID_FIELD', limit: 'receiver' };
  const refusal =
    stepRefusal(state, job, tallyOf(entries, prefix.tally), entry) ??
    claimRefusal(state, job.fn.namespace, claim, 'worker') ??
    (kind === 'call' && error === null ? createOwned(state, job, name) : null);
  if (refusal !== null) return refusal;
  if (claim !== undefined) takeBlob(state, claim, job.fn, 'output');
  if (kind === 'receive') takeMessage(entries, name, signals ?? [name]);
  entries.push(entry);
  return null;
}

/** True if a retry of the children has overtaken the worker that read their failure. */
function isRepaired(state: State, job: JobRecord, { name, value }: Entry): boolean {
  const counts = ownedGroup(state, job, name)?.counts;
  return (
    counts !== undefined &&
    (counts.live > 0 || `${counts.succeeded - counts.lostResults}` === Buffer.from(value).toString())
  );
}

/** Begins the round after `round`, as `Restart` in worker.proto describes. The lease continues. `claim` is the payload. */
export const restartJob = declare({
  number: 88,
  fields: record({
    token: count,
    round: u32,
    value: VALUE,
    contentType: text,
    claim: CLAIM,
    awaited: list(text),
  }),
  answers: 1,
  apply(state, { token, round, value, contentType, claim, awaited }) {
    const job = leasedJob(state, token);
    if (job === null) return;
    if (round + 1 === headOf(job).round) return answer(state, {});
    if (round !== headOf(job).round) return answer(state, { refusal: 'INVALID_FIELD', limit: 'round' });
    if (job.hasBegunCleanUp) return answer(state, { refusal: 'INVALID_FIELD', limit: 'cancelled' });
    const refusal = claimRefusal(state, job.fn.namespace, claim, 'worker');
    if (refusal !== null) return answer(state, refusal);
    stopChildren(state, job, true);
    const entries = carriedOver(state, job, entriesOf(job), new Set(awaited));
    const kept = new Set(entries.map(({ blob }) => blob?.id));
    for (const blob of blobsOfSteps(job)) if (!kept.has(blob.id)) releaseBlob(state, blob);
    storeProgress(state, job, entries);
    changeHead(state, job, { round: round + 1, hasSteps: true });
    const { body } = contentWith(state, job, { value, contentType });
    changeContent(state, job, job.priority, {
      body,
      blob: claim ? takeBlob(state, claim, job.fn, 'payload') : null,
    });
    answer(state, { value: 1 });
  },
});
