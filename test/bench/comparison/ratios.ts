import { APPLICATIONS } from '../applications/table.js';
import { median, sorted } from '../gauge.js';
import { digits, type Report } from '../report.js';
import { goalOf, reached, shownGoal } from './goals.js';

/** For each workload, the figure by which the systems are compared. */
const COMPARED = [
  ...APPLICATIONS.map(({ workload }) => ({ workload, figure: 'perSecond', unit: '/s' })),
  { workload: 'W1', figure: 'perSecond', unit: '/s' },
  { workload: 'W1b', figure: 'perSecond', unit: '/s' },
  { workload: 'W2', figure: 'perSecond', unit: '/s' },
  { workload: 'W3', figure: 'p50', unit: ' ms' },
  { workload: 'W3h', figure: 'p50', unit: ' ms' },
  { workload: 'W6', figure: 'p50', unit: ' ms' },
] as const;

/** Median and range of one system in one workload. */
export interface Compared {
  readonly workload: string;
  /** Name of the other system; '' for Gearmesh. */
  readonly side: string;
  readonly median: number;
  readonly least: number;
  readonly most: number;
  readonly unit: string;
  /** For each turn, the value of Gearmesh divided by that of this system, ascending. */
  readonly ratios: ArrayLike<number>;
  /** Their median. */
  readonly ratio: number;
  /** Text of the goal for the ratio; '' if there is none. */
  readonly goal: string;
  /** Whether the ratio meets the goal; null if there is no goal. */
  readonly reached: boolean | null;
}

/** Returns the figures of all systems for each workload that was run, Gearmesh first. */
export function compared(report: Report): Compared[] {
  const sides = [...new Set(['', ...report.rows.map((row) => row.side)])];
  const lines: Compared[] = [];
  for (const { workload, figure, unit } of COMPARED) {
    const ours = report.values(workload, figure);
    for (const side of sides) {
      const values = sorted(report.values(workload, figure, side));
      if (values.length === 0) continue;
      const middle = median(values);
      const theirs = report.values(workload, figure, side);
      // After a failed or omitted turn, the turns no longer form pairs.
      const isPaired = theirs.length === ours.length;
      const ratios = sorted(
        theirs.map((value, i) => (isPaired ? ours[i]! : report.median(workload, figure)) / value),
      );
      const ratio = median(ratios);
      const goal = side === '' ? null : goalOf(workload, figure, side);
      lines.push({
        workload,
        side,
        unit,
        median: middle,
        least: values[0]!,
        most: values.at(-1)!,
        ratios,
        ratio,
        goal: goal === null ? '' : shownGoal(goal),
        reached: goal === null ? null : reached(goal, ratio),
      });
    }
  }
  return lines;
}

/** Returns one line per workload and other system: both medians and ranges, the ratio, and the goal. */
export function ratioLines(lines: readonly Compared[]): string[] {
  const ours = new Map(lines.filter(({ side }) => side === '').map((line) => [line.workload, line]));
  return lines
    .filter((line) => line.side !== '' && ours.has(line.workload))
    .map((line) => {
      const goal = line.goal === '' ? '' : ` (${line.goal}: ${line.reached === true ? 'met' : 'not met'})`;
      return (
        `${line.workload.padEnd(6)}${line.side}: ours ${range(ours.get(line.workload)!)}, ` +
        `theirs ${range(line)}: ratio ${ratioRange(line)}${goal}`
      );
    });
}

function range(line: Pick<Compared, 'median' | 'least' | 'most' | 'unit'>): string {
  const median = `${digits(line.median)}${line.unit}`;
  return line.least === line.most ? median : `${median} (${digits(line.least)} to ${digits(line.most)})`;
}

function ratioRange({ ratio, ratios }: Compared): string {
  return range({ median: ratio, least: ratios[0]!, most: ratios[ratios.length - 1]!, unit: '' });
}
