import type { ByteReader } from '../../base/bytes.js';
import { blobLimit } from '../blob-claims.js';
import { isKeyInUse, keysFull } from '../flow/job-steps.js';
import { recordSubmitter } from '../jobs/waiters.js';
import { repeats, repetitionDigest } from '../repetition.js';
import type { State } from '../state.js';
import { SubmittedSpec } from './spec.js';
import {
  acceptSubmission,
  answerSubmission,
  checkSubmission,
  countedJobs,
  functionsFull,
  isKnownId,
  isLate,
  jobsMaxFor,
  newVerdict,
  QUEUE_LIMIT,
  queueFull,
  refuseByLimit,
  submitterWaits,
  uniqueHolder,
  type Verdict,
} from './submit.js';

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
    const holder = uniqueHolder(state, fn, spec.uniqueKey);
    verdict.disposition = holder === 0 ? 'created' : 'coalesced';
    verdict.seq = holder;
    acceptSubmission(state, fn, spec, verdict);
  }
}

/** Checks all items and sets their verdicts. Returns false if one is refused. All new jobs count together against the limits. */
function checkAll(state: State, namespace: string, items: readonly Item[]): boolean {
  const { settings } = state;
  const byId = new Map<string, Item>();
  const keys = new Set<string>();
  const perFunction = new Map<string, number>();
  const newKeys = new Set<string>();
  const blobs = new Set<string>();
  let blobBytes = 0;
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
        checkSubmission(state, namespace, name, fn, spec, verdict);
        const key = spec.uniqueKey === '' ? '' : `${name}\u0000${spec.uniqueKey}`;
        const joins = verdict.disposition === 'coalesced' || (key !== '' && keys.has(key));
        // A job whose start deadline has passed ends at once and does not occupy its unique key.
        if (key !== '' && !isLate(state, spec)) keys.add(key);
        entries++;
        const blob = spec.payloadBlob;
        if (blob !== null && verdict.refusal === null) {
          // Applies even if the item joins another job: each blob may be used only once.
          if (blobs.has(blob.id)) verdict.refusal = 'INVALID_FIELD';
          blobs.add(blob.id);
        }
        if (verdict.refusal === null && !joins) {
          const before = perFunction.get(name) ?? 0;
          perFunction.set(name, before + 1);
          jobs++;
          const limit =
            fn === null && before === 0 && functionsFull(state, functions)
              ? 'functionsMax'
              : countedJobs(state, null) + jobs > settings.jobsMax
                ? 'jobsMax'
                : (fn === null ? 0 : countedJobs(state, fn)) + before + 1 > settings.jobsPerFunctionMax
                  ? 'jobsPerFunctionMax'
                  : ((blob === null ? null : blobLimit(state, blob, blobBytes)) ?? '');
          if (fn === null && before === 0) functions++;
          const hasNewKey = spec.key !== '' && !isKeyInUse(state, fn, spec.key);
          if (hasNewKey) newKeys.add(`${name}\u0000${spec.key}`);
          if (limit !== '') {
            refuseByLimit(verdict, limit, settings[limit]);
          } else if (fn !== null && queueFull(state, fn, spec, before)) {
            refuseByLimit(verdict, QUEUE_LIMIT, jobsMaxFor(fn, spec));
          } else if (hasNewKey && keysFull(state, newKeys.size - 1)) {
            refuseByLimit(verdict, 'keysMax', settings.keysMax);
          } else if (blob !== null) {
            blobBytes += blob.size;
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
