import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { auditHash } from '../../../../src/cluster/state/access/audit-hash.js';
import type { AuditRecord } from '../../../../src/cluster/state/access/types.js';
import { exportLine } from '../../../../src/tools/cli/access/audit-export.js';
import { type CommandOutcome, gearmesh } from './context.js';

const folder = mkdtempSync(join(tmpdir(), 'gearmesh-audit-'));
afterAll(() => rmSync(folder, { recursive: true }));

const hashed = (record: Omit<AuditRecord, 'hash'>): AuditRecord => ({ ...record, hash: auditHash(record) });
const records: AuditRecord[] = [];
for (let number = 1; number <= 4; number++) {
  const actor = { principal: 'oidc:Jürgen 🙂', credential: 'key', address: '127.0.0.1:9' };
  const change = { action: 'grant', target: 'role=worker', outcome: 'OK' };
  records.push(
    hashed({ number, wall: 1_900_000_000_001, ...actor, ...change, previous: records.at(-1)?.hash ?? '' }),
  );
}
const [one, two, three, four] = records.map(exportLine) as [string, string, string, string];
const windows = `\uFEFF${[one, two, three, four].join(' \r\n')}\r\n\r\n`;

function verify(content: string | Buffer, ...flags: string[]): Promise<CommandOutcome> {
  const path = join(folder, 'audit.jsonl');
  writeFileSync(path, content);
  return gearmesh(['access', 'audit', 'verify', path, ...flags]);
}

test.each([
  ['UTF-8 with a byte-order mark and CRLF', windows],
  ['UTF-16', Buffer.from(windows, 'utf16le')],
  ['two concatenated files', `\uFEFF${one}\n${two}\n\uFEFF${three}\n${four}`],
  ['text that passed through another code page', Buffer.from(windows.slice(1)).toString('latin1')],
])('an export is verified as %s', async (_, content) => {
  expect(await verify(content)).toEqual({
    code: 0,
    out: `verified records 1 to 4\nlast hash ${records[3]!.hash}\n`,
    err: '',
  });
});

test('an export may begin at any record', async () => {
  const { out } = await verify(`${two}\n${three}\n`, '--json');
  expect(JSON.parse(out)).toEqual({
    verified: true,
    records: 2,
    first: 2,
    last: 3,
    last_hash: records[2]!.hash,
  });
});

test.each([
  ['a changed field', [one, two.replace('worker', 'viewer'), three], 'CHANGED', 2, 2],
  ['a changed time in the first record', [one.replace('.001Z', '.002Z'), two], 'CHANGED', 1, 1],
  [
    'a change with a new hash',
    [one, exportLine(hashed({ ...records[1]!, target: '' })), three],
    'CHANGED',
    3,
    2,
  ],
  ['a removed record', [one, '', three, four], 'MISSING', 3, 2],
  ['swapped records', [one, three, two, four], 'REORDERED', 2, 2],
  ['swapped first records', [two, one], 'REORDERED', 2, 1],
  ['overlapping exports', [one, two, two, three], 'REPEATED', 3, 2],
  ['a truncated line', [one, two.slice(0, -9)], 'UNREADABLE', 2, null],
  ['a time with further digits', [one.replace('.001Z', '.0019Z')], 'UNREADABLE', 1, null],
  ['a missing field', [one.replace('"action"', '"other"')], 'UNREADABLE', 1, null],
  ['other JSON', ['null'], 'UNREADABLE', 1, null],
  ['an empty file', [], 'EMPTY', null, null],
  ['a blank file', ['\uFEFF', ' '], 'EMPTY', null, null],
])('verification fails for %s', async (_, lines, code, line, record) => {
  const done = await verify(lines.join('\n'), '--json');
  expect(done.code).toBe(1);
  expect(JSON.parse(done.out)).toMatchObject({ verified: false, problem: { code, line, record } });
});

test('the message names the line and the record', async () => {
  const err = expect.stringContaining('audit.jsonl, line 2: record 2 is missing: record 4 follows record 1');
  expect(await verify(`${one}\n${four}`)).toEqual({ code: 1, out: '', err });
});
