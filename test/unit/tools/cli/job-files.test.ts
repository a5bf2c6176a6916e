/** Goal: every payload survives the way through a file, in every encoding, and a damaged line is rejected with its field. */
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { contentMembers } from '../../../../src/tools/cli/job-files/export.js';
import { ImportKeys } from '../../../../src/tools/cli/job-files/import-keys.js';
import { linesOf } from '../../../../src/tools/cli/job-files/lines.js';
import {
  BadLine,
  exportedLine,
  type LineJob,
  payloadLine,
} from '../../../../src/tools/cli/job-files/parse.js';
import { seeds } from '../../../support/tier.js';
import { seeded } from '../../cluster/storage/support.js';
import { gearmesh } from './context.js';

const parse = (line: string) => exportedLine(undefined, ['queued'])(line) as LineJob;
const lineOf = (payload: string | Buffer): string =>
  `{"function":"f","metadata":{"payload":"}"},${contentMembers('payload', Buffer.from(payload))},"key":"k"}`;
const ATOMS = [
  '12345678901234567891',
  '1.0',
  '-0',
  '1E3',
  '0.1',
  '7',
  'null',
  'true',
  '"\\u00e9\\/"',
  '"é😀\u2028"',
  '"\\\\"',
  '"\\"payload\\":,}"',
];

function payloadsOf(below: (bound: number) => number): Buffer[] {
  const space = (): string => ['', '', '', ' ', '\r\n\t'][below(5)]!;
  const json = (depth: number): string => {
    if (depth === 0) return ATOMS[below(ATOMS.length)]!;
    const parts = Array.from({ length: below(4) }, () => space() + json(below(depth)) + space());
    return below(2) === 0
      ? `[${parts}]`
      : `{${parts.map((part, i) => `"${['payload', 'a', 'b'][i]}"${space()}:${part}`)}}`;
  };
  const kinds = [
    () => json(3) + space(),
    () => json(0),
    () => `\ufeff${json(2)}`,
    () => json(3).slice(0, -1),
    () => Uint8Array.from({ length: below(20) }, () => below(256)),
  ];
  return Array.from({ length: 100 }, () => Buffer.from(kinds[below(2) * below(kinds.length)]!()));
}

it.each(seeds(10, 200))(
  'returns the bytes of each payload from any encoding and any chunks (seed %i)',
  async (seed) => {
    const { below } = seeded(seed);
    const payloads = payloadsOf(below);
    const end = ['\n', '\r\n', '\n \n'][below(3)]!;
    // A tool that reads and prints JSON rounds numbers, and changes escapes.
    const lines = payloads
      .map(lineOf)
      .map((line) => (below(2) === 0 ? line : JSON.stringify(JSON.parse(line))));
    const text = ['', '\ufeff'][seed % 3 === 0 ? below(2) : 1] + lines.join(end) + ['', end][below(2)];
    const bytes = [Buffer.from(text), Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()][
      seed % 3
    ]!;
    const chunks: Buffer[] = [];
    for (let at = 0; at < bytes.length; at += chunks.at(-1)!.length)
      chunks.push(bytes.subarray(at, at + 1 + below(1 + at)));
    const read = (await Readable.from(linesOf(Readable.from(chunks))).toArray()).flat();
    expect(read.map((line) => parse(line.text).payload)).toEqual(payloads);
    expect(read.at(-1).number).toBe(end === '\n \n' ? 199 : 100);

    for (const line of lines) {
      const at = below(line.length);
      try {
        parse(line.slice(0, at) + ['', '"', '\\', '}', '1'][below(5)] + line.slice(at + 1));
      } catch (error) {
        expect(error).toBeInstanceOf(BadLine);
      }
    }
  },
);

it('takes an edit, also of the last digit of a large number, but not a rounded one', () => {
  const edited = (payload: string) =>
    parse(
      lineOf('{"id": 12345678901234567891, "n": 1}').replace(/(?<="payload":)\{.*?\}/, payload),
    ).payload.toString();
  for (const payload of ['{"id":12345678901234567891,"n":2}', '{"id":12345678901234567892,"n":1}', '{"n":1}'])
    expect(edited(payload)).toBe(payload);
  expect(() => edited('{"id":12345678901234567000,"n":2}')).toThrow('rounded');
});

it('gives equal jobs different keys, which do not depend on the other lines', () => {
  const keysOf = (payloads: readonly number[], label = '') => {
    const keys = new ImportKeys(label);
    return new Set(payloads.map((payload) => keys.next(parse(lineOf(`${payload}`)))));
  };
  const payloads = Array.from({ length: 5_000 }, (_, i) => i % 2_000);
  expect(keysOf(payloads).size).toBe(5_000);
  expect(keysOf(payloads.toReversed())).toEqual(keysOf(payloads));
  expect(keysOf([1], 'again')).not.toEqual(keysOf([1]));
});

it('names the line and the field of each bad line, and counts the others', async () => {
  const fields = [
    ['paylod', 1],
    ['priority', 'urgent'],
    ['key', 'x'.repeat(256)],
    ['due_at', '2030-02-30T12:00Z'],
    ['due_at', '2030-02-03T12:00'],
    ['max_attempts', 0],
    ['run_timeout_ms', 1e12],
    ['metadata', { a: 1 }],
    ['payload_base64', '*'],
    ['function', null],
  ] as const;
  const others = [{}, { state: 'succeeded' }, { group_id: 'g' }, { journal: [{}] }];
  const lines = [...fields.map(([name, value]) => ({ [name]: value })), ...others];
  const stdin = lines.map((line) => JSON.stringify({ function: 'f', ...line })).join('\n\n');
  const { code, out, err } = await gearmesh(['jobs', 'import', '-', '--dry-run', '--json'], { stdin });
  expect(err.match(/^line \d+: left out/gm)).toHaveLength(2);
  expect(err.match(/^line \d+: (?!left)\w+/gm)).toEqual(
    fields.map(([name], i) => `line ${2 * i + 1}: ${name}`),
  );
  expect([code, JSON.parse(out)]).toMatchObject([2, { created: 1, bad: 10, other_state: 1, not_whole: 2 }]);
});

it('recognizes a reformatted payload, but tells large numbers apart', () => {
  const keyOf = (text: string): string => new ImportKeys('').next(payloadLine('f', {})(text) as LineJob);
  expect(keyOf('{"a": 1.0, "b": "M\\u00fcller"}')).toBe(keyOf('{"a":1,"b":"Müller"}'));
  expect(keyOf('{"id": 12345678901234567890}')).toBe(keyOf('{"id":12345678901234567890}'));
  expect(keyOf('{"id": 12345678901234567890}')).not.toBe(keyOf('{"id": 12345678901234567891}'));
});
