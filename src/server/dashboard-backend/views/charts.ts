import { GearmeshError } from '../../../cluster/state/errors.js';
import { rounded } from '../../../shared/base/text/phrases.js';
import type { Audience } from '../audience.js';
import type { Series } from '../board/series.js';
import {
  type Chart,
  CLUSTER_SERIES,
  type ClusterSeries,
  FUNCTION_SERIES,
  type Range,
} from '../view-types.js';
import { each, type Steps, type ViewContext } from './context.js';

type Values = Pick<Series, 'value'> | null;

/** Each of the points of a chart is the mean of `steps` steps of a series. */
interface Scale {
  readonly stepMs: number;
  readonly steps: number;
  readonly points: number;
}

export const SCALES: Readonly<Record<Range | 'sparkline', Scale>> = {
  '5m': { stepMs: 1_000, steps: 1, points: 300 },
  '1h': { stepMs: 60_000, steps: 1, points: 60 },
  '24h': { stepMs: 60_000, steps: 4, points: 360 },
  sparkline: { stepMs: 60_000, steps: 3, points: 20 },
};

/** `names` are those of the first columns. */
export function chart<Name extends string>(
  values: Values,
  names: readonly Name[],
  { stepMs, steps, points }: Scale,
  now: number,
): Chart<Name> {
  const first = (Math.floor(now / stepMs / steps) - points + 1) * steps;
  const series = {} as Record<Name, (number | null)[]>;
  for (const [column, name] of names.entries()) {
    const line: (number | null)[] = [];
    for (let point = 0; point < points; point++)
      line.push(mean(values, column, first + point * steps, steps));
    series[name] = line;
  }
  return { startAt: first * stepMs, stepMs: stepMs * steps, series };
}

export function mean(values: Values, column: number, first: number, steps: number): number | null {
  let sum = 0;
  let count = 0;
  for (let step = first; step < first + steps; step++) {
    const value = values?.value(step, column) ?? Number.NaN;
    if (Number.isNaN(value)) continue;
    sum += value;
    count++;
  }
  return count === 0 ? null : rounded(sum / count);
}

/** The history of a restricted caller is the sum of the histories of its functions, which cover an hour. */
export function rangesOf(audience: Audience): Range[] {
  return audience.seesAll ? ['5m', '1h', '24h'] : ['1h'];
}

export function* history({ board, audience }: ViewContext, range: Range): Steps<Chart<ClusterSeries>> {
  const { now } = board;
  if (!rangesOf(audience).includes(range)) {
    throw new GearmeshError('PERMISSION_DENIED', {
      message: `the range ${range} needs the permission to read all queues`,
    });
  }
  if (audience.seesAll)
    return chart(range === '5m' ? board.seconds : board.minutes, CLUSTER_SERIES, SCALES[range], now);
  const last = board.minutes.stepAt(now);
  const sums = FUNCTION_SERIES.map(() => new Array<number>(SCALES['1h'].points).fill(Number.NaN));
  const hours = audience.visible(board.functions.all).flatMap(({ hour }) => hour ?? []);
  const add = (hour: Series): void => {
    for (const [column, line] of sums.entries()) {
      for (let ago = 0; ago < line.length; ago++) {
        const value = hour.value(last - ago, column);
        if (!Number.isNaN(value)) line[ago] = (line[ago] || 0) + value;
      }
    }
  };
  yield* each(hours, add, 50);
  return chart(
    { value: (step, column) => sums[column]?.[last - step] ?? Number.NaN },
    CLUSTER_SERIES,
    SCALES['1h'],
    now,
  );
}
