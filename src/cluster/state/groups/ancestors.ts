/**
 * A child of a durable job, and a job of a fan-out, get their payloads from another job: their *parent*. The erasure of a key must find
 * them even if that job is gone, so their ties have the digests of the keys of their ancestors.
 */
import { hash } from 'node:crypto';
import { recordById } from '../inspect/by-id.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import type { Ties } from './format.js';

/** Bounds the size of ties. A longer chain keeps the keys of its first jobs. */
const KEYS_MAX = 64;
const ID_LENGTH = 26;

export function digestOfKey(key: string): string {
  return hash('sha256', key, 'base64').slice(0, 16);
}

/** Null if the job has no parent, or if that is gone. The id of a step's group begins with the id of its job. */
function parentOf(state: State, { isChild, groupId, after }: Ties): JobRecord | null {
  if (isChild) return recordById(state, groupId.slice(0, ID_LENGTH));
  return findRecord(state, after.find(({ on }) => on === 'each')?.seq ?? 0);
}

/** Returns the stored digests, or else those of the ancestors that still exist. The outermost comes first. */
export function ancestorKeysOf(state: State, ties: Ties): readonly string[] {
  if (ties.ancestorKeys !== null) return ties.ancestorKeys;
  const digests: string[] = [];
  let parent = parentOf(state, ties);
  while (parent !== null) {
    const { key, ties: own } = parent;
    if (key !== null) digests.unshift(digestOfKey(key.text));
    digests.unshift(...(own?.ancestorKeys ?? []));
    parent = own === null || own.ancestorKeys !== null ? null : parentOf(state, own);
  }
  return [...new Set(digests)].slice(0, KEYS_MAX);
}
