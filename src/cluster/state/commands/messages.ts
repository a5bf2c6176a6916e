/** Signals and messages, and the jobs that messages start. */

import { createHash } from 'node:crypto';
import { ByteReader } from '../../../shared/base/bytes.js';
import { takeBlob } from '../blobs/blob-claims.js';
import { BLOB_CLAIM } from '../blobs/blob-refs.js';
import { optional, type ReadOf, text, u32 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { ID } from '../encoding/shared-formats.js';
import { nextId } from '../groups/fan-out.js';
import { settle } from '../groups/settle.js';
import { RUNNING } from '../jobs/fields.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import { matchAll } from '../matching/match.js';
import { exceededQuota, submittedBytes } from '../quotas/use.js';
import { ALIAS } from '../repeats/dedupe.js';
import { idAt } from '../schedules/ids.js';
import type { State } from '../state.js';
import {
  changeEntry,
  type Entry,
  entriesOf,
  readEntries,
  storeEntries,
  toEntry,
  VALUE,
} from '../steps/journal.js';
import { receiverOf, receiversOf, takeMessage } from '../steps/messages.js';
import { claimRefusal, fixedRefusal, messageRefusal } from '../steps/room.js';
import { wakeIfReady } from '../steps/suspension.js';
import type { FunctionName } from '../tables/function-order.js';
import type { CommandResult } from '../types.js';
import { jobToJoin, uniqueHolder } from '../unique/holders.js';
import { createJob } from './accept.js';
import { declare } from './declare.js';
import { findJob } from './job-id.js';
import { answer, limitRefusal, refuse } from './result.js';
import { SubmittedSpec } from './spec.js';
import { checkRoom } from './submit.js';
import { newVerdict } from './verdict.js';

const SIGNAL = record({
  namespace: text,
  id: optional(ID, undefined),
  fn: text,
  uniqueKey: text,
  name: text,
  value: VALUE,
});

/** The job with this id, or else with this unique key. */
function addressee(
  state: State,
  { namespace, id, fn: name, uniqueKey }: ReadOf<typeof SIGNAL>,
): JobRecord | null {
  if (id !== undefined) return findRecord(state, findJob(state, namespace, id));
  const fn = state.functions.find(namespace, name);
  return fn && findRecord(state, uniqueHolder(state, fn, uniqueKey));
}

/** The first signal of a name stays, and another value is refused with ID_REUSED. Answer: `value` is 1 for a new signal. */
export const signalJob = declare({
  number: 84,
  fields: SIGNAL,
  answers: 1,
  apply(state, signal) {
    const job = addressee(state, signal);
    if (job === null) return refuse(state, 'NOT_FOUND');
    const [{ seq }, { name, value }] = [job, signal];
    const entries = entriesOf(job);
    const known = entries.find((one) => one.kind === 'signal' && one.name === name);
    if (known !== undefined)
      return answer(state, Buffer.compare(known.value, value) === 0 ? { seq } : { refusal: 'ID_REUSED' });
    if (job.state > RUNNING) return refuse(state, 'WRONG_STATE');
    entries.push(toEntry({ kind: 'signal', name, value }, state.wall));
    const refusal = fixedRefusal(entries, true);
    if (refusal !== null) return answer(state, refusal);
    storeEntries(state, job, entries);
    wakeIfReady(state, job);
    answer(state, { seq, value: 1 });
  },
});

const MESSAGE = record(SIGNAL, { messageId: text, digest: u32, claim: optional(BLOB_CLAIM, undefined) });
type Message = ReadOf<typeof MESSAGE>;

/** As `signalJob`, by `messageId` instead of the name. `claim` is the value. Answer: `limit` names the step that has taken it. */
export const sendMessage = declare({
  number: 89,
  fields: MESSAGE,
  answers: 1,
  apply(state, sent) {
    const job = addressee(state, sent);
    if (job === null) return refuse(state, 'NOT_FOUND');
    const entries = entriesOf(job);
    answer(state, repetition(job, entries, sent) ?? deliver(state, job, entries, sent));
  },
});

/** The answer if the journal has the id of the message; otherwise null. */
function repetition({ seq }: JobRecord, entries: Entry[], sent: Message): Partial<CommandResult> | null {
  const known = entries.find(({ message }) => message?.id === sent.messageId);
  if (known === undefined) return null;
  const isSame = known.name === sent.name && known.message!.digest === sent.digest;
  return isSame ? { seq, limit: known.message!.takenBy ?? '' } : { refusal: 'ID_REUSED' };
}

function entryOf(state: State, sent: Message, takenBy: string | null, passesOn?: Entry['passesOn']): Entry {
  const { name, value, messageId: id, digest, claim: blob } = sent;
  return toEntry(
    { kind: 'message', name, value, blob, message: { id, digest, takenBy }, passesOn },
    state.wall,
  );
}

/** Adds a message to the journal, and returns the answer. */
function deliver(
  state: State,
  job: JobRecord,
  entries: Entry[],
  sent: Message,
  passesOn?: Entry['passesOn'],
): Partial<CommandResult> {
  if (job.state > RUNNING) return { refusal: 'WRONG_STATE' };
  const takenBy = passesOn === 'always' ? null : receiverOf(state, job, entries, [sent.name]);
  const entry = entryOf(state, sent, takenBy, passesOn);
  const refusal =
    messageRefusal(state, job, entries, entry) ?? claimRefusal(state, sent.namespace, sent.claim, 'client');
  if (refusal !== null) return refusal;
  if (sent.claim !== undefined) takeBlob(state, sent.claim, job.fn, 'output');
  storeEntries(state, job, [...entries, entry]);
  wakeIfReady(state, job);
  return { seq: job.seq, value: 1, limit: takenBy ?? '' };
}

/**
 * As `sendMessage` to a unique key. `start` is a submission with that key, as `writeSpec` encodes it. It creates the job if there is
 * none, and otherwise the next one if this one ends without reading the message. Answer: `epoch` is 1 if the command created the job.
 */
export const sendOrStart = declare({
  number: 105,
  fields: record(MESSAGE, { start: VALUE }),
  answers: 1,
  apply(state, sent) {
    const names = { namespace: sent.namespace, name: sent.fn };
    const job = holderOf(state, names, sent.uniqueKey);
    const entries = job === null ? [] : entriesOf(job);
    const repeated = job && repetition(job, entries, sent);
    if (repeated !== null) return answer(state, repeated);
    // The job that has read a message may have ended before the repetition arrives.
    const id = tombstoneId(sent);
    const nameDigest = wordsOf(sent.name)[0];
    const tomb = state.dedupe.findId(...id);
    if (tomb !== null) {
      const isSame = tomb.digest === sent.digest && tomb.outcome === nameDigest;
      return answer(state, isSame ? { seq: tomb.seq } : { refusal: 'ID_REUSED' });
    }
    const [spec, verdict] = [specOf(sent.start), newVerdict()];
    checkRoom(state, names, state.functions.find(names.namespace, names.name), spec, verdict);
    const { refusal, limit, limitValue } = verdict;
    if (refusal !== null) return answer(state, { refusal, limit, limitValue });
    let result: Partial<CommandResult>;
    if (job === null) {
      // The blob of the message must fit beside the new job, which `deliver` could not take back.
      const quota = exceededQuota(state, sent.namespace, 0, submittedBytes(spec) + (sent.claim?.size ?? 0));
      result =
        (quota && limitRefusal(state, quota)) ??
        messageRefusal(state, null, [], entryOf(state, sent, null)) ??
        claimRefusal(state, sent.namespace, sent.claim, 'client') ??
        Object.assign(deliver(state, startJob(state, names, spec), [], sent), { epoch: 1 });
    } else {
      const others = entries.filter(({ kind }) => kind !== 'start');
      const start = toEntry({ kind: 'start', value: sent.start }, state.wall);
      const isCancelled = job.isCancelRequested || job.hasBegunCleanUp;
      result = deliver(state, job, [...others, start], sent, isCancelled ? 'always' : 'ifUnread');
    }
    const { wall, settings, index } = state;
    if (result.seq)
      state.dedupe.add(wall, settings, ...id, result.seq, ALIAS, 0, index, sent.digest, nameDigest);
    answer(state, result);
  },
});

type Words = [number, number, number, number];

function wordsOf(...texts: string[]): Words {
  const hash = createHash('sha256').update(JSON.stringify(texts)).digest();
  return [0, 4, 8, 12].map((at) => hash.readUInt32LE(at)) as Words;
}

/** Its timestamp is 0, so no job has this id, and its generation alone decides how long the tombstone stays. */
function tombstoneId({ namespace, fn, uniqueKey, messageId }: Message): Words {
  const [, b, c, d] = wordsOf(namespace, fn, uniqueKey, messageId);
  return [0, (b & 0xffff0000) >>> 0, c, d];
}

function specOf(start: Uint8Array): SubmittedSpec {
  return new SubmittedSpec().read(new ByteReader(start));
}

function holderOf(state: State, { namespace, name }: FunctionName, uniqueKey: string): JobRecord | null {
  const fn = state.functions.find(namespace, name);
  return fn && findRecord(state, jobToJoin(state, fn, uniqueKey));
}

/** The job gets an id of its own, because one submission can start several jobs. */
export function startJob(state: State, { namespace, name }: FunctionName, spec: SubmittedSpec): JobRecord {
  const fn = state.functions.find(namespace, name) ?? state.functions.create(namespace, name);
  nextId(state, Object.assign(spec, idAt(spec, state.wall)));
  const seq = state.lastJob + 1;
  createJob(state, fn, spec, null, null);
  return recordOf(state, seq);
}

/**
 * Gives the messages of `State.passedOn` to the next jobs. A new job takes the place of the ended one, so no limit refuses it. The
 * first message has then started a job and is not passed on again, which ends a chain of jobs that read nothing.
 */
export function passOnMessages(state: State): void {
  for (let next = state.passedOn.shift(); next !== undefined; next = state.passedOn.shift()) {
    const [start, ...messages] = readEntries(next.entries) as [Entry, ...Entry[]];
    const spec = specOf(start.value);
    const job = holderOf(state, next, spec.uniqueKey) ?? startJob(state, next, spec);
    const own = entriesOf(job);
    const entries = [...messages, ...own];
    // Beside the messages of another job, they may exceed the limits of the journal, and must not add up further.
    for (const [at, entry] of messages.entries())
      changeEntry(entries, entry, { passesOn: at === 0 || own.length > 0 ? undefined : 'ifUnread' });
    if (entries.some(({ passesOn }) => passesOn) && own.length === 0) entries.push(start);
    for (const { name, signals } of receiversOf(state, job, entries)) takeMessage(entries, name, signals);
    storeEntries(state, job, entries);
    wakeIfReady(state, job);
    settle(state);
    matchAll(state);
  }
}
