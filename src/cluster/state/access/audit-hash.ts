import { createHash } from 'node:crypto';
import type { AuditRecord } from './types.js';

/** SHA-256, in hexadecimal digits, of a compact JSON array of the fields. Exports depend on it, so it never changes. */
export function auditHash(record: Omit<AuditRecord, 'hash'>): string {
  const { number, wall, principal, credential, address, action, target, outcome, previous } = record;
  const fields = [number, wall, principal, credential, address, action, target, outcome, previous];
  return createHash('sha256').update(JSON.stringify(fields)).digest('hex');
}
