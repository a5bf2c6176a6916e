import { median, sorted } from '../gauge.js';
import { checkLimit, LIMITS } from '../limits.js';
import { digits, type Report } from '../report.js';
import { type Compared, range, ratioRange } from './ratios.js';

const OURS = '**Gearmesh**, three nodes, synced on a majority';

/** Creates tables in Markdown: the limits, the comparison of all systems, and the sync counts. */
export function markdown(
  report: Report,
  lines: readonly Compared[],
  durability: ReadonlyMap<string, string>,
): string {
  return [limitsTable(report), ...comparisonTables(lines, durability), syncsTable(report, durability)]
    .filter((text) => text !== '')
    .join('\n\n');
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n');
}

function limitsTable(report: Report): string {
  const rows: string[][] = [];
  for (const [workload, limits] of Object.entries(LIMITS)) {
    for (const one of limits) {
      const found = report.rows.filter(
        (row) => row.workload === workload && row.side === '' && one.figure in row.figures,
      );
      if (found.length === 0) continue;
      const judged = found.map(({ figures }) => checkLimit(one, figures));
      const values = sorted(found.map(({ figures }) => figures[one.figure]!));
      rows.push([
        workload,
        one.figure,
        `${one.least === undefined ? '≤' : '≥'} ${digits(median(judged.map(({ limit }) => limit)))}${one.unit}`,
        digits(median(values)),
        values.length === 1 ? '' : `${digits(values[0]!)} to ${digits(values.at(-1)!)}`,
        `${judged.filter((run) => run.met).length} of ${judged.length}`,
      ]);
    }
  }
  return table(['workload', 'figure', 'limit', 'median', 'range', 'runs within the limit'], rows);
}

function comparisonTables(lines: readonly Compared[], durability: ReadonlyMap<string, string>): string[] {
  const workloads = [...new Set(lines.filter(({ side }) => side !== '').map(({ workload }) => workload))];
  return workloads.map((workload) => {
    const of = lines.filter((line) => line.workload === workload);
    // Workloads that measure latency have no figures for CPU time.
    const hasCpu = of.some((line) => !Number.isNaN(line.serversUs));
    const rows = of.map((line) => [
      named(line.side, durability),
      range(line),
      shown(line.tail, digits),
      ...(hasCpu ? cpu(line) : []),
      line.side === '' ? '' : ratioRange(line),
      line.goal === '' ? '' : `${line.goal}${line.reached === true ? '' : ', not met'}`,
    ]);
    const columns = ['median (range)', workload === 'W6' ? 'longest, ms' : 'p99 latency, ms'];
    if (hasCpu) columns.push('CPU µs per job: servers + clients', 'busiest client, % of a core');
    return table([workload, ...columns, 'ratio of Gearmesh to this system', 'goal'], rows);
  });
}

function syncsTable(report: Report, durability: ReadonlyMap<string, string>): string {
  const rows = report.rows
    .filter((row) => row.workload === 'syncs' && row.figures.perJob !== undefined)
    .map(({ side, figures }) => [
      named(side, durability),
      String(figures.jobs),
      String(figures.count),
      figures.perJob!.toFixed(4),
    ]);
  return table(
    ['syncs', 'jobs accepted', 'calls of fdatasync and fsync, all servers', 'calls per job'],
    rows,
  );
}

function named(side: string, durability: ReadonlyMap<string, string>): string {
  return side === '' ? OURS : [side, durability.get(side)].filter(Boolean).join(': ');
}

function cpu(line: Compared): string[] {
  const us = (value: number): string => shown(value, (number) => number.toFixed(1));
  return [
    `${us(line.serversUs)} + ${us(line.clientUs)}`,
    shown(line.busiestClient, (part) => `${(part * 100).toFixed(0)} %`),
  ];
}

function shown(value: number, how: (value: number) => string): string {
  return Number.isNaN(value) ? '–' : how(value);
}
