/** Goal: every payload survives the way through a file, in every encoding, and a damaged line is rejected with its field. */
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { contentMembers } from '../../../../src/tools/cli/job-files/export.js';
import { escaped } from '../../../../src/tools/cli/job-files/json-text.js';
import { linesOf } from '../../../../src/tools/cli/job-files/lines.js';
import { BadLine, exportedLines } from '../../../../src/tools/cli/job-files/parse.js';
import { seeds } from '../../../support/tier.js';
import { seeded } from '../../cluster/storage/support.js';
import { gearmesh } from './context.js';

const parse = (line: string) => exportedLines(undefined, ['queued'], false).parse(line)!;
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
      .map((line) => [line, escaped(line), JSON.stringify(JSON.parse(line))][below(3)]!);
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
    ['group_id', 'g'],
    ['journal', [{}]],
  ] as const;
  const others = [
    {},
    { state: 'succeeded' },
    { unique_key: 'u' },
    { unique_key: 'u' },
    { unique_key: 'u', function: 'g' },
  ];
  const lines = [...fields.map(([name, value]) => ({ [name]: value })), ...others];
  const stdin = lines.map((line) => JSON.stringify({ function: 'f', ...line })).join('\n\n');
  const { code, out, err } = await gearmesh(['jobs', 'import', '-', '--dry-run', '--json'], { stdin });
  expect(err.match(/^line \d+: \w+/gm)).toEqual([
    ...fields.map(([name], i) => `line ${2 * i + 1}: ${name}`),
    'line 29: unique_key',
  ]);
  expect([code, JSON.parse(out)]).toMatchObject([
    2,
    { created: 0, bad: 13, other_state: 1, complete: false },
  ]);
});

it('writes a payload as a string if jq could not read it as JSON', () => {
  for (const payload of ['{"a":"\\ud83d"}', `${'['.repeat(300)}${']'.repeat(300)}`])
    expect(JSON.parse(lineOf(payload)).payload).toBe(payload);
});

it('names the line that is not valid text', async () => {
  for (const bytes of [
    Buffer.from('1\n\n"Zoë"\n', 'latin1'),
    Buffer.from('1\n\n"Zoë"').subarray(0, -2),
    Buffer.from('1\n\n1\0'),
  ])
    await expect(Readable.from(linesOf(Readable.from([bytes]))).toArray()).rejects.toThrow(
      'line 3 is not valid text',
    );
});
