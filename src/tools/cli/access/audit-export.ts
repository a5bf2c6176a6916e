import { auditHash } from '../../../cluster/state/access/audit-hash.js';
import type { AuditRecord } from '../../../cluster/state/access/types.js';
import { parseBounded } from '../../../shared/common/bounds.js';
import { asciiJson } from '../../../shared/common/printable.js';

const TEXT_FIELDS = [
  'principal',
  'credential',
  'address',
  'action',
  'target',
  'outcome',
  'previous',
  'hash',
] as const;

/** Returns the line of a record in an export. */
export function exportLine(record: AuditRecord): string {
  const texts = Object.fromEntries(TEXT_FIELDS.map((field) => [field, record[field]]));
  return asciiJson({ number: record.number, time: new Date(record.wall).toISOString(), ...texts });
}

/** The first defect of an export. */
interface ExportProblem {
  readonly code: 'EMPTY' | 'UNREADABLE' | 'CHANGED' | 'MISSING' | 'REORDERED' | 'REPEATED';
  /** Line of the file, from 1; null for an empty file. */
  readonly line: number | null;
  /** Number of the affected record; null if it is unknown. */
  readonly record: number | null;
  readonly text: string;
}

type Verification =
  | { readonly problem: ExportProblem }
  | { readonly problem: null; readonly first: number; readonly last: number; readonly hash: string };

/** Checks that the lines are consecutive records of one hash chain. The chain may begin at any record. Ignores blank lines. */
export function verifyExport(text: string): Verification {
  // `trim` also removes the byte-order marks of concatenated files.
  const lines = text.split('\n').map((line) => line.trim());
  let first = 0;
  let last: AuditRecord | null = null;
  for (const [index, content] of lines.entries()) {
    if (content === '') continue;
    const line = index + 1;
    const record = parseLine(content);
    if (typeof record === 'string') {
      return { problem: { code: 'UNREADABLE', line, record: null, text: `not an audit record: ${record}` } };
    }
    first ||= record.number;
    const problem = chainProblem(record, last, first, () => lines.slice(line));
    if (problem !== null) return { problem: { ...problem, line } };
    last = record;
  }
  if (last !== null) return { problem: null, first, last: last.number, hash: last.hash };
  return { problem: { code: 'EMPTY', line: null, record: null, text: 'the file contains no audit records' } };
}

/** Checks a record against the verified records from `first` to `last`. `rest` returns the lines after the record. */
function chainProblem(
  record: AuditRecord,
  last: AuditRecord | null,
  first: number,
  rest: () => readonly string[],
): Omit<ExportProblem, 'line'> | null {
  const about = (code: ExportProblem['code'], number: number, what: string): Omit<ExportProblem, 'line'> => ({
    code,
    record: number,
    text: `record ${number} ${what}`,
  });
  const { number } = record;
  if (auditHash(record) !== record.hash) {
    return about('CHANGED', number, 'was changed: its content does not match its hash');
  }
  if (last === null) return null;
  const expected = last.number + 1;
  if (number < first) return about('REORDERED', number, `is out of order: it follows record ${last.number}`);
  if (number < expected) return about('REPEATED', number, `appears again after record ${last.number}`);
  if (number > expected) {
    const isLater = rest()
      .map(parseLine)
      .some((other) => typeof other !== 'string' && other.number === expected);
    return isLater
      ? about('REORDERED', expected, `is out of order: record ${number} precedes it`)
      : about('MISSING', expected, `is missing: record ${number} follows record ${last.number}`);
  }
  if (record.previous === last.hash) return null;
  return about(
    'CHANGED',
    last.number,
    `was changed, or record ${number} belongs to another log: their hashes do not link`,
  );
}

/** Returns the record, or the reason why the line is not one. */
function parseLine(line: string): AuditRecord | string {
  let fields: Record<string, unknown>;
  try {
    fields = { ...(parseBounded(line) as object) };
  } catch {
    return 'expected a line of "gearmesh access audit --json"';
  }
  const { number, time } = fields;
  if (!Number.isSafeInteger(number) || Number(number) < 1) return '"number" must be a whole number from 1';
  // Other spellings are rejected: `Date` ignores parts of them, which the hash would then not cover.
  if (typeof time !== 'string' || new Date(time).toJSON() !== time) {
    return '"time" must have the form 2030-01-31T12:00:00.000Z';
  }
  const wrong = TEXT_FIELDS.find((field) => typeof fields[field] !== 'string');
  if (wrong !== undefined) return `"${wrong}" must be text`;
  return { ...fields, wall: Date.parse(time) } as AuditRecord;
}
