/** Lays the board out as lines of text. */

import type {
  FunctionRow,
  FunctionSort,
  Overview,
  Status,
} from '../../../server/dashboard-backend/view-types.js';
import { commandLine } from '../../../shared/base/text/command-line.js';
import { counted, labelOf, roughly, rounded, whole } from '../../../shared/base/text/phrases.js';
import { printable } from '../../../shared/common/printable.js';
import type { Board, Selection } from './board.js';
import { sparkline, toWidth, wrapped } from './cells.js';

export interface Line {
  /** Contains no control characters. */
  readonly text: string;
  readonly tone?: 'error' | 'warning' | 'healthy' | 'label' | 'strong' | 'bar';
}

/** On a screen. Printed output has all problems that the node sends. */
const PROBLEMS_MAX = 3;
const SENTENCE_LINES_MAX = 4;
const NAME_WIDTH_MIN = 20;
const NAME_WIDTH_MAX = 48;
const TILE_WIDTH_MIN = 11;
const TILE_GAP_MAX = 8;
/** Widths of the texts before and after a chart. */
const CHART_LABEL_WIDTH = 13;
const CHART_PEAK_WIDTH = 22;
const LAST_HOUR_WIDTH = 20;
/** A lower terminal shows only the problems and the table. */
const FIGURES_HEIGHT_MIN = 20;
const NONE = '–';
const BLANK: Line = { text: '' };

interface Column {
  readonly sort?: FunctionSort;
  readonly title: string;
  /** Includes the space before the column. */
  readonly width: number;
  readonly value: (row: FunctionRow, now: number) => string;
}

const BACKOFF: Column = { title: 'Backoff', width: 9, value: (row) => whole(row.inBackoff) };

const COLUMNS: readonly Column[] = [
  { sort: 'waiting', title: 'Waiting', width: 11, value: (row) => whole(row.waiting) },
  { sort: 'oldest', title: 'Oldest', width: 9, value: (row, now) => age(row.oldestAt, now) },
  { sort: 'running', title: 'Running', width: 9, value: (row) => whole(row.running) },
  { sort: 'workers', title: 'Workers', width: 9, value: (row) => whole(row.workers) },
  BACKOFF,
  { sort: 'failed', title: 'Failed/min', width: 12, value: (row) => whole(row.failedPerMinute) },
  { sort: 'accepted', title: 'Jobs/s', width: 8, value: (row) => rate(row.acceptedPerSecond) },
];

/** Returns at most `height` lines, and the number of functions in them. `height` may be Infinity. */
export function boardLines(
  board: Board,
  selection: Selection,
  width: number,
  height: number,
): { lines: Line[]; shown: number } {
  const { status, overview, functions } = board;
  const lines = [...problemLines(status, width, Number.isFinite(height) ? PROBLEMS_MAX : height), BLANK];
  if (height >= FIGURES_HEIGHT_MIN)
    lines.push(...tileLines(overview, status.now, width), ...chartLines(board, width), BLANK);
  const rows = functions.rows.slice(0, Math.max(0, height - lines.length - 1));
  lines.push(...tableLines(rows, selection.sort, status.now, width));
  if (functions.total === 0)
    lines.push({
      text: overview.functions === 0 ? 'No function has jobs or workers yet.' : 'No function matches.',
    });
  return { lines: lines.slice(0, height), shown: rows.length };
}

/** Describes the source and the selection, e.g. "prod via n2, 03:12:07 · functions 1–12 of 340". */
export function sourceText(
  { cluster, node, status, functions }: Board,
  { from, find }: Selection,
  shown: number,
): string {
  const { total } = functions;
  const part =
    shown === total || shown === 0
      ? counted(total, 'function')
      : `functions ${from + 1}–${from + shown} of ${whole(total)}`;
  return printable(
    `${cluster} via ${node}, ${timeOfDay(status.now)} · ${part}${find === '' ? '' : ` with "${find}"`}`,
  );
}

/** Local time, e.g. "03:12:07". */
export function timeOfDay(ms: number): string {
  return new Date(ms).toTimeString().slice(0, 8);
}

function sinceText(since: number, now: number): string {
  if (since === 0) return '';
  const day = new Date(since).toDateString();
  return ` Since ${day === new Date(now).toDateString() ? '' : `${day.slice(4, 10)}, `}${timeOfDay(since).slice(0, 5)}`;
}

function problemLines({ problems, problemCount, healthy, now }: Status, width: number, most: number): Line[] {
  const sentence = (text: string, tail: string, tone: Line['tone']): Line[] =>
    wrapped(printable(text), tail, width, SENTENCE_LINES_MAX).map((part) => ({ text: part, tone }));
  if (problems.length === 0) return sentence(`● ${healthy}`, '', 'healthy');
  const lines = problems
    .slice(0, most)
    .flatMap(({ severity, text, since }) =>
      sentence(`${severity === 'error' ? '✖' : '▲'} ${text}`, sinceText(since, now), severity),
    );
  const more = problemCount - Math.min(most, problems.length);
  if (more > 0) lines.push({ text: `  and ${counted(more, 'more problem')}` });
  const failed = problems.find(({ kind }) => kind === 'failed')?.target;
  if (failed) {
    const namespace = failed.namespace !== 'default' && failed.namespace;
    const command = commandLine({ name: 'jobs failures', flags: { namespace } }, {});
    lines.push(...sentence(`  Failed jobs by error: ${command}`, '', 'label'));
  }
  return lines;
}

function tileLines(overview: Overview, now: number, width: number): Line[] {
  const { timeToStart: start, workers, nodes, oldestAt } = overview;
  const tiles = [
    ['Accepted/s', rate(overview.acceptedPerSecond), `${rate(overview.succeededPerSecond)} done`],
    [
      'Time to start',
      start === null ? NONE : duration(start.medianMs),
      start === null ? '' : `p95 ${duration(start.p95Ms)}`,
    ],
    ['Waiting', whole(overview.waiting), oldestAt === 0 ? '' : `max ${age(oldestAt, now)}`],
    ['Running', whole(overview.running), workers === null ? '' : counted(workers.slots, 'slot')],
    ['Failed/min', whole(overview.failedPerMinute), `of ${whole(overview.attemptsPerMinute)}`],
    ...(nodes === null
      ? []
      : [['Nodes', `${nodes.online} of ${nodes.total} online`, `can lose ${nodes.canLose}`]]),
  ];
  const widths = tiles.map((tile) => Math.max(TILE_WIDTH_MIN, ...tile.map((text) => text.length)));
  const spare = widths.reduce((left, each) => left - each, width);
  const gap = ' '.repeat(Math.max(1, Math.min(TILE_GAP_MAX, Math.floor(spare / (tiles.length - 1)))));
  return (['label', 'strong', 'label'] as const).map((tone, at) => ({
    text: tiles.map((tile, i) => tile[at]!.padEnd(widths[i]!)).join(gap),
    tone,
  }));
}

function chartLines({ history }: Board, width: number): Line[] {
  if (history === undefined) return [];
  const line = (label: string, values: readonly (number | null)[]): Line => {
    const chart = sparkline(values, Math.max(1, width - CHART_LABEL_WIDTH - CHART_PEAK_WIDTH));
    const top = `peak ${rate(Math.max(0, ...values.map(Number)))}`;
    return {
      text: `${label.padEnd(CHART_LABEL_WIDTH)}${chart.replaceAll(' ', '·')} ${top} in 5 min`,
    };
  };
  return [BLANK, line('Succeeded/s', history.series.succeeded), line('Failed/s', history.series.failed)];
}

function tableLines(rows: readonly FunctionRow[], sort: FunctionSort, now: number, width: number): Line[] {
  const columns = [...COLUMNS];
  const room = (): number => columns.reduce((left, column) => left - column.width, width);
  // A narrow terminal first loses an empty column for the backoff, and then columns from the right, but never the sorted one.
  if (room() < NAME_WIDTH_MIN && !rows.some((row) => row.inBackoff > 0))
    columns.splice(columns.indexOf(BACKOFF), 1);
  while (columns.length > 1 && room() < NAME_WIDTH_MIN)
    columns.splice(columns.at(-1)!.sort === sort ? -2 : -1, 1);
  const hasLastHour = room() >= 2 * NAME_WIDTH_MIN + LAST_HOUR_WIDTH;
  const nameWidth = Math.max(1, Math.min(NAME_WIDTH_MAX, room() - (hasLastHour ? LAST_HOUR_WIDTH + 2 : 0)));
  const text = (name: string, cell: (column: Column) => string, lastHour: string): string =>
    toWidth(name, nameWidth) +
    columns.map((column) => ` ${cell(column)}`.padStart(column.width)).join('') +
    (hasLastHour ? `  ${lastHour}` : '');
  const title = (column: Column): string => `${column.sort === sort ? '↓' : ''}${column.title}`;
  return [
    { text: text(sort === 'name' ? 'Function↑' : 'Function', title, 'Last hour'), tone: 'bar' },
    ...rows.map(
      (row): Line => ({
        text: text(
          nameOf(row, nameWidth),
          (column) => column.value(row, now),
          sparkline(row.lastHour, LAST_HOUR_WIDTH),
        ),
        tone: row.problem === null ? undefined : row.problem === 'failing' ? 'error' : 'warning',
      }),
    ),
  ];
}

/** The state stays visible if the name is cut. */
function nameOf(row: FunctionRow, width: number): string {
  const states = [
    row.paused ? 'paused' : row.held > 0 && 'limited',
    row.unacknowledged > 0 && `${whole(row.unacknowledged)} failed`,
  ].filter(Boolean);
  const state = states.length === 0 ? '' : ` (${states.join(', ')})`;
  return toWidth(printable(labelOf(row)), Math.max(1, width - state.length)).trimEnd() + state;
}

function rate(perSecond: number): string {
  return perSecond >= 10 ? whole(perSecond) : String(rounded(perSecond));
}

function duration(ms: number): string {
  return ms < 1 ? '<1 ms' : roughly(ms);
}

function age(since: number, now: number): string {
  return since === 0 ? NONE : duration(now - since);
}
