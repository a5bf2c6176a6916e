/** Output that differs between a terminal and a pipe. */
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import type { CliContext } from '../../../../src/tools/cli/context.js';
import { table } from '../../../../src/tools/cli/context.js';
import { ContentPrinter, stateCell, timeText } from '../../../../src/tools/cli/output/terminal.js';
import { testContext } from './context.js';

const NOW = Date.parse('2030-01-31T12:00:00Z');

function terminal(environment: Readonly<Record<string, string>> = {}): CliContext {
  const { context } = testContext({ environment });
  return { ...context, stdout: Object.assign(context.stdout, { isTTY: true }) };
}

test.each([
  [-500, '0 s ago'],
  [-59_000, '59 s ago'],
  [-61_000, '1 min ago'],
  [7_200_000, 'in 2 h'],
  [3 * 86_400_000, 'in 3 d'],
])('a time %i ms from now is shown as "%s" on a terminal, and as ISO 8601 otherwise', (ms, text) => {
  const moment = new Date(NOW + ms);
  expect(timeText(terminal(), moment, NOW)).toBe(text);
  expect(timeText(testContext().context, moment, NOW)).toBe(moment.toISOString());
  expect(timeText(terminal(), undefined, NOW)).toBe('');
});

test('states have colours only on a terminal, and colours do not affect the alignment of columns', () => {
  expect(stateCell(testContext().context, 'failed')).toBe('failed');
  expect(stateCell(terminal({ NO_COLOR: '1' }), 'failed')).toBe('failed');
  expect(
    table(
      ['state', 'n'],
      [
        [stateCell(terminal(), 'failed'), 'a'],
        ['queued', 'b'],
      ],
    ),
  ).toBe('state   n\n\u001b[31mfailed\u001b[0m  a\nqueued  b');
});

test('a cell can neither begin a line nor move the next column', () => {
  expect(table(['a', 'b'], [['\n\u202e', 'c']])).toBe('a             b\n\\u000a\\u202e  c');
});

test.each([
  [true, 'ü\\u001b[2J\\u202e\n\tb\\u000dc\n'],
  [false, 'ü\u001b[2J\u202e\r\n\tb\rc'],
])('the content of a job is escaped only on a terminal: %s', async (isTTY, expected) => {
  const { context, out } = testContext();
  Object.assign(context.stdout, { isTTY });
  const bytes = Buffer.from('ü\u001b[2J\u202e\r\n\tb\rc');
  const chunks = isTTY ? [...bytes].map((byte) => Uint8Array.of(byte)) : [bytes];
  await new ContentPrinter(context).end(Readable.from(chunks));
  expect(out()).toBe(expected);
});
