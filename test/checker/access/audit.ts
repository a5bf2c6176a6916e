import { createHash } from 'node:crypto';
import type { AuditRecord } from '../../../src/cluster/state/access/types.js';
import { ms } from '../text.js';
import type { AccessChange, AccessHistory, FinalAccess } from './history.js';

export function describeChange({ action, token, by, node, begin }: AccessChange): string {
  return `${action} of ${token}, requested with the key ${by} at ${node} at ${ms(begin)},`;
}

/** The records that report a change as applied. */
export function recordsOf(change: AccessChange, { audit }: FinalAccess): AuditRecord[] {
  return audit.filter(({ address, outcome }) => address === change.address && outcome === 'OK');
}

/** An acknowledged change has exactly one record of its success, a refused change has none, and no change has two. */
export function* auditRecords({ changes, finals }: AccessHistory): Iterable<string> {
  for (const final of finals) {
    for (const change of changes) {
      const records = recordsOf(change, final);
      const expected = { done: [1], 'not-applied': [0], unknown: [0, 1] }[change.fate];
      if (!expected.includes(records.length)) {
        yield `${describeChange(change)} is ${change.fate}, but has ${records.length} records with the outcome OK at ${final.node}`;
      } else if (records.some((record) => !describes(record, change))) {
        yield `${describeChange(change)} has a wrong record at ${final.node}: ${JSON.stringify(records[0])}`;
      }
    }
  }
}

function describes({ action, credential, target }: AuditRecord, change: AccessChange): boolean {
  const wanted =
    'role' in change
      ? [`principal=token:${change.token}`, `role=${change.role}`, `function=${change.fn}`]
      : [`name=${change.token}`];
  const pairs = target.split(' ');
  return action === change.action && credential === change.by && wanted.every((pair) => pairs.includes(pair));
}

/** Records have consecutive numbers from 1, and each contains its own hash and that of the previous record. */
export function* auditChain({ finals }: AccessHistory): Iterable<string> {
  for (const { node, audit } of finals) {
    const broken = audit.find(
      (one, i) =>
        one.number !== i + 1 || one.previous !== (audit[i - 1]?.hash ?? '') || one.hash !== hashOf(one),
    );
    if (broken !== undefined) yield `the audit chain of ${node} is broken at record ${broken.number}`;
  }
}

/** The fields that the hash covers, in the order of the export format. */
const HASHED = [
  'number',
  'wall',
  'principal',
  'credential',
  'address',
  'action',
  'target',
  'outcome',
  'previous',
] as const;

function hashOf(record: AuditRecord): string {
  return createHash('sha256')
    .update(JSON.stringify(HASHED.map((field) => record[field])))
    .digest('hex');
}
