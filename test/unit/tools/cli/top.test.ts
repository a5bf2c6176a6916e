/** The layout of `gearmesh top` with large numbers, many problems and awkward names. */
import { expect, test } from 'vitest';
import { isReachableFrom } from '../../../../src/tools/cli/top/addresses.js';
import type { Board, Selection } from '../../../../src/tools/cli/top/board.js';
import { sparkline, toWidth } from '../../../../src/tools/cli/top/cells.js';
import { boardLines } from '../../../../src/tools/cli/top/frame.js';

const NOW = new Date(2030, 0, 31, 3, 12).getTime();
const SELECTION: Selection = { sort: 'failed', find: '', namespace: undefined, from: 0, rows: 100 };

function linesOf(name: string, width: number, height: number, more = { row: {}, problem: {} }): string[] {
  const figures = {
    waiting: 10_048_112,
    held: 1,
    running: 12_000,
    oldestAt: NOW - 7_000_000,
    acceptedPerSecond: 120_400,
    succeededPerSecond: 0.0123,
    failedPerMinute: 84,
    attemptsPerMinute: 1_200_000,
  };
  const problem = {
    severity: 'error',
    text: `${name} is failing: 84 of 120 attempts in the last minute (SMTP_DOWN).`,
    since: NOW - 480_000,
    ...more.problem,
  };
  const row = {
    ...figures,
    namespace: 'default',
    function: name,
    workers: 1_000,
    lastHour: [1, 2],
    problem: null,
    ...more.row,
  };
  const board = {
    status: { now: NOW, problems: Array(20).fill(problem), problemCount: 25 },
    overview: {
      ...figures,
      timeToStart: { medianMs: 0.2, p95Ms: 1_999 },
      workers: { slots: 12_000 },
      nodes: { online: 3, total: 3, canLose: 1 },
    },
    history: { series: { succeeded: Array(300).fill(120_400), failed: Array(300).fill(null) } },
    functions: { rows: Array(100).fill(row), total: 10_000 },
  } as unknown as Board;
  return boardLines(board, SELECTION, width, height).lines.map(({ text }) => text.trimEnd());
}

test('a busy cluster fits into 80 columns, and the first sentence is complete', () => {
  const lines = linesOf('send-the-weekly-newsletter', 80, 22);
  expect(lines).toHaveLength(22);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  expect(lines[0]! + lines[1]!.slice(1)).toBe(
    '✖ send-the-weekly-newsletter is failing: 84 of 120 attempts in the last minute (SMTP_DOWN). Since 03:04',
  );
  expect(lines).toContain('  and 22 more problems');
  expect(lines.at(-1)).toMatch(/^send-the-we… \(limited\) 10,048,112 +117 min +12,000 +1,000 +84 120,400$/);
});

test('printed output has more problems than a screen', () => {
  const problems = (height: number) => linesOf('mail', 200, height).filter((line) => line.startsWith('✖'));
  expect(problems(22)).toHaveLength(3);
  expect(problems(Infinity).length).toBeGreaterThan(3);
});

test.each([60, 40])('the first sentence is complete in %i columns', (width) => {
  const name = 'send-the-weekly-newsletter-to-all-customers-now';
  const lines = linesOf(name, width, 22).slice(0, 4);
  expect(lines.filter((line) => line.length > width)).toEqual([]);
  expect(lines.join('').replaceAll(' ', '')).toContain(
    `${name}isfailing:84of120attemptsinthelastminute(SMTP_DOWN).Since03:04`,
  );
});

test('a narrow terminal keeps the sorted column, and any size can be drawn', () => {
  expect(linesOf('mail', 44, 12)).toContainEqual(expect.stringMatching(/^Function +Waiting ↓Failed\/min$/));
  expect(linesOf('mail', 1, 1)).toHaveLength(1);
});

test('failed jobs are counted in their row, and lead to the command that lists them', () => {
  const problem = { kind: 'failed', target: { namespace: 'shop', function: 'mail' } };
  const lines = linesOf('mail', 100, 22, { row: { unacknowledged: 1_562 }, problem });
  expect(lines).toContain('  Failed jobs by error: gearmesh jobs failures --namespace shop');
  expect(lines.at(-1)).toMatch(/^mail \(limited, 1,562 failed\) /);
});

test('names cannot control the terminal', () => {
  expect(linesOf('\u001b[2J\n\u202e', 80, 22).join('')).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u);
});

test('wide and combined characters keep the columns aligned', () => {
  expect(['日本', '日本語です', 'e\u0301', '📧'].map((text) => toWidth(text, 6))).toEqual([
    '日本  ',
    '日本… ',
    'e\u0301     ',
    '📧    ',
  ]);
});

test('a chart keeps peaks, and distinguishes gaps, zero and small values', () => {
  expect(sparkline([null, null, 0, null, 0, 1, 1_000, 0], 4)).toBe(' ▁▂█');
});

test('the loopback address of a remote node is not used', () => {
  expect(isReachableFrom('n1.example:7730', '127.0.0.1:7732')).toBe(false);
  expect(isReachableFrom('localhost:7730', '127.0.0.1:7732')).toBe(true);
});

test('jobs in backoff have a column, also in 80 columns', () => {
  const lines = linesOf('sync', 80, 22, { row: { inBackoff: 200 }, problem: {} });
  expect(lines).toContainEqual(expect.stringMatching(/Workers +Backoff +↓Failed\/min$/));
  expect(lines.at(-1)).toMatch(/ 1,000 +200 +84$/);
});
