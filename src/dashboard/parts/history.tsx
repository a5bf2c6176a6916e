/** The charts of the cluster and of a function. */
import type { VNode } from 'preact';
import type {
  ClusterSeries,
  FunctionSeries,
  Chart as History,
} from '../../server/dashboard-backend/view-types.js';
import { duration, number } from '../format.js';
import { Chart } from './chart.js';
import type { Tone } from './icon.js';

/** Round numbers of milliseconds, seconds, minutes, hours and days, in ms. */
const DURATION_STEPS = [
  ...[1, 2, 5, 10, 20, 50, 100, 200, 500],
  ...[1_000, 60_000].flatMap((unit) => [1, 2, 5, 10, 30].map((count) => count * unit)),
  ...[1, 2, 6, 12, 24, 120, 720, 8_760].map((hours) => hours * 3_600_000),
];

/** Returns times and lines of a chart. They begin with the node's first reading, so that a short history fills the width. */
function plotted<Name extends string>(
  { startAt, stepMs, series }: History<Name | 'waiting'>,
  lines: readonly (readonly [NoInfer<Name>, string, Tone])[],
): Pick<Parameters<typeof Chart>[0], 'times' | 'lines'> {
  const first = Math.max(
    0,
    series.waiting.findIndex((value) => value !== null),
  );
  return {
    times: series.waiting.map((_, index) => startAt + index * stepMs).slice(first),
    lines: lines.map(([name, label, tone]) => ({ label, tone, values: series[name].slice(first) })),
  };
}

export function RateChart({ of }: { of: History<FunctionSeries> }): VNode {
  return (
    <Chart
      title="Jobs per second"
      least={0.5}
      format={number}
      {...plotted<FunctionSeries>(of, [
        ['succeeded', 'Succeeded', 'accent'],
        ['failed', 'Failed attempts', 'bad'],
      ])}
    />
  );
}

export function BacklogChart({ of }: { of: History<FunctionSeries> }): VNode {
  return (
    <Chart
      title="Backlog"
      least={4}
      format={number}
      {...plotted<FunctionSeries>(of, [
        ['waiting', 'Waiting', 'accent'],
        ['running', 'Running', 'muted'],
      ])}
    />
  );
}

export function StartChart({ of }: { of: History<ClusterSeries> }): VNode {
  return (
    <Chart
      title="Time to start"
      steps={DURATION_STEPS}
      least={4}
      format={duration}
      {...plotted<ClusterSeries>(of, [
        ['startMedianMs', 'Median', 'accent'],
        ['startP95Ms', '95th percentile', 'muted'],
      ])}
    />
  );
}
