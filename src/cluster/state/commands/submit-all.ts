import type { ByteReader } from '../../../shared/base/bytes.js';
import { blobLimit } from '../blobs/blob-claims.js';
import { ulidOf } from '../encoding/ulid-words.js';
import { isKeyInUse, keysFull } from '../flow/job-steps.js';
import { takesGuests } from '../groups/guests.js';
import type { Group } from '../groups/table.js';
import { recordSubmitter } from '../jobs/waiters.js';
import { SINCE } from '../levels.js';
import { exceededQuota, submittedBytes } from '../quotas/use.js';
import { repeats, repetitionDigest } from '../repeats/repetition.js';
import { exceeds, functionsLimit } from '../reserves.js';
import type { State } from '../state.js';
import { decideJoining } from '../unique/holders.js';
import { acceptSubmission, isLate, submitterWaits } from './accept.js';
import { checkFailures } from './failure-room.js';
import { valueOfLimit } from './result.js';
import { SubmittedSpec } from './spec.js';
import { checkSubmission, countedJobs, isKnownId, jobsMaxFor, queueFull } from './submit.js';
import {
  answerSubmission,
  newVerdict,
  QUEUE_LIMIT,
  refuseByLimit,
  refuseOutsider,
  type Verdict,
} from './verdict.js';

interface Item {
  readonly name: string;
  readonly spec: SubmittedSpec;
  readonly verdict: Verdict;
  /** False if the id is already known, or if an earlier item of this command has the same id. */
  isNew: boolean;
}

/**
 * Submits jobs that are either all accepted or all refused. Jobs that exist already count as accepted. If a job is refused, its
 * answer contains the refusal, and the other jobs are answered with seq 0 and no refusal.
 */
export function submitAll(state: State, reader: ByteReader): void {
  const namespace = reader.string();
  const items: Item[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const name = reader.string();
    items.push({ name, spec: new SubmittedSpec().read(reader), verdict: newVerdict(), isNew: false });
  }
  if (!checkAll(state, namespace, items)) {
    for (const { verdict } of items) {
      verdict.seq = 0;
      answerSubmission(state, verdict);
    }
    return;
  }
  for (const { name, spec, verdict, isNew } of items) {
    const names = { namespace, name };
    // Checked again, because an earlier item of this command may have the same id or unique key.
    if (!isNew || isKnownId(state, names, spec, verdict)) {
      if (isKnownId(state, names, spec, verdict)) recordSubmitter(state, verdict.seq, submitterWaits(spec));
      answerSubmission(state, verdict);
      continue;
    }
    const fn = state.functions.find(namespace, name) ?? state.functions.create(namespace, name);
    decideJoining(state, names, fn, spec, verdict);
    acceptSubmission(state, fn, spec, verdict);
  }
}

/** False for a joined job of which only a window is left: it cannot decide a condition. `seq` 0: a new job. */
function isKnownJob(state: State, seq: number): boolean {
  return seq === 0 || state.jobs.has(seq) || state.dedupe.findSeq(seq) !== null;
}

/** Checks all items and sets their verdicts. Returns false if one is refused. All new jobs count together against the limits. */
function checkAll(state: State, namespace: string, items: readonly Item[]): boolean {
  const { settings } = state;
  const byId = new Map<string, Item>();
  const keys = new Set<string>();
  /** By unique key: the group of the earlier items, or '' unless they all have the same. */
  const groupIds = new Map<string, string>();
  const perFunction = new Map<string, number>();
  const newKeys = new Set<string>();
  const blobs = new Set<string>();
  const pending = new Map<string, Group | null>();
  const hasConditions = items.some(({ spec }) => spec.relations?.after.length);
  let blobBytes = 0;
  let bytes = 0;
  let functions = 0;
  let jobs = 0;
  let entries = 0;
  let isAccepted = true;
  for (const item of items) {
    const { name, spec, verdict } = item;
    const names = { namespace, name };
    if (!isKnownId(state, names, spec, verdict)) {
      const id = `${spec.a}/${spec.b}/${spec.c}/${spec.d}`;
      const earlier = byId.get(id);
      item.isNew = earlier === undefined;
      if (earlier !== undefined) {
        const known = repetitionDigest(state, { namespace, name: earlier.name }, earlier.spec);
        verdict.refusal = repeats(state, names, spec, known) ? null : 'ID_REUSED';
      } else {
        byId.set(id, item);
        const fn = state.functions.find(namespace, name);
        checkSubmission(state, names, fn, spec, verdict, pending);
        // A job with a unique key may join one in another group. Only a job outside all groups can safely wait for it.
        if (
          hasConditions &&
          isKnownJob(state, verdict.seq) &&
          !spec.relations?.after.some(({ on }) => on === 'each')
        ) {
          const group =
            spec.uniqueKey === '' ? state.groups.find(namespace, spec.relations?.groupId ?? '') : null;
          pending.set(
            ulidOf((word) => [spec.a, spec.b, spec.c, spec.d][word]!),
            group,
          );
        }
        const key = spec.uniqueKey === '' ? '' : `${name}\u0000${spec.uniqueKey}`;
        const { groupId = '', unique = null } = spec.relations ?? {};
        const isMixed = state.level >= SINCE.joinsWithinGroup && (groupIds.get(key) ?? groupId) !== groupId;
        if (isMixed && groupId !== '' && !takesGuests(state, state.groups.find(namespace, groupId)))
          refuseOutsider(verdict);
        if (key !== '') groupIds.set(key, isMixed ? '' : groupId);
        // An earlier item can start the job with the key at once. A submission with the scope `waiting` then creates another.
        const joins = keys.has(key)
          ? !(unique?.waiting || (isMixed && unique?.replace))
          : verdict.disposition !== 'created';
        // A job whose start deadline has passed ends at once and does not occupy its unique key.
        const holds =
          verdict.disposition === 'replaced' || (verdict.disposition === 'created' && !isLate(state, spec));
        if (key !== '' && holds) keys.add(key);
        entries++;
        const blob = spec.payloadBlob;
        if (blob !== null && verdict.refusal === null) {
          // Applies even if the item joins another job: each blob may be used only once.
          if (blobs.has(blob.id)) verdict.refusal = 'INVALID_FIELD';
          blobs.add(blob.id);
        }
        if (verdict.refusal === null && (!joins || unique?.replace)) {
          // A replacement counts with its whole size, because an earlier item can change what it replaces.
          bytes += submittedBytes(spec);
          const quota = exceededQuota(state, namespace, joins ? 0 : jobs + 1, bytes);
          if (quota !== null) refuseByLimit(verdict, quota, valueOfLimit(state, quota));
        }
        if (verdict.refusal === null && !joins) {
          const before = perFunction.get(name) ?? 0;
          perFunction.set(name, before + 1);
          jobs++;
          const limit =
            (fn === null && before === 0 ? functionsLimit(state, namespace, functions + 1) : null) ??
            (exceeds(state, 'jobsMax', namespace, countedJobs(state, null), jobs)
              ? 'jobsMax'
              : (fn === null ? 0 : countedJobs(state, fn)) + before + 1 > settings.jobsPerFunctionMax
                ? 'jobsPerFunctionMax'
                : ((blob === null ? null : blobLimit(state, blob, blobBytes)) ?? ''));
          if (fn === null && before === 0) functions++;
          const hasNewKey = spec.key !== '' && !isKeyInUse(state, fn, spec.key);
          if (hasNewKey) newKeys.add(`${name}\u0000${spec.key}`);
          if (limit !== '') {
            refuseByLimit(verdict, limit, valueOfLimit(state, limit));
          } else if (fn !== null && queueFull(state, fn, spec, before)) {
            refuseByLimit(verdict, QUEUE_LIMIT, jobsMaxFor(fn, spec));
          } else if (hasNewKey && keysFull(state, namespace, newKeys.size - 1)) {
            refuseByLimit(verdict, 'keysMax', settings.keysMax);
          } else {
            checkFailures(state, fn, spec, verdict, before, blobBytes);
            blobBytes += blob?.size ?? 0;
          }
        } else if (verdict.refusal === null && !state.dedupe.makeRoom(state.wall, settings, entries)) {
          refuseByLimit(verdict, 'dedupeEntriesMax', settings.dedupeEntriesMax);
        }
      }
    }
    if (verdict.refusal !== null) isAccepted = false;
  }
  return isAccepted;
}
