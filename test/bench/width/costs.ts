/** CPU time for each unit of work, in microseconds. `clientUs` includes the worker. */
export interface Cost {
  readonly nodesUs: number;
  readonly clientUs: number;
}

/** One feature through one interface. */
export interface Measured {
  readonly via: string;
  readonly feature: string;
  readonly unit: string;
  /** Units of the large input. */
  readonly units: number;
  readonly small: Cost;
  readonly large: Cost;
}

export interface Ranked extends Measured {
  /** Cost at the large input, as a multiple of the plain job. */
  readonly multiple: number;
  /** The same at the small input. */
  readonly smallMultiple: number;
  /** True if the cost grows faster than the work. */
  readonly grows: boolean;
}

/** A unit of the large input may cost this many units of the small one. Less is within the noise of a single run. */
const GROWTH_MAX = 2;

const total = ({ nodesUs, clientUs }: Cost): number => nodesUs + clientUs;

/** Relates each row to the cost of a plain job. The highest cost at the large input comes first. */
export function ranked(rows: readonly Measured[], plain: Cost): Ranked[] {
  return rows
    .map((row) => ({
      ...row,
      multiple: total(row.large) / total(plain),
      smallMultiple: total(row.small) / total(plain),
      grows: total(row.large) > GROWTH_MAX * total(row.small),
    }))
    .sort((a, b) => b.multiple - a.multiple);
}

function columns(large: string, small: string, name: string, input: string, cpu: string): string {
  return `${large.padStart(7)}${small.padStart(8)}  ${name.padEnd(24)}${input.padEnd(20)}${cpu}`;
}

export const HEADING = columns(
  'large',
  'small',
  'feature',
  'large input',
  'nodes + client, µs for each unit',
);

export function lineOf(row: Ranked): string {
  const growth = row.grows ? `  GROWS ${(row.multiple / row.smallMultiple).toFixed(1)} ×` : '';
  return columns(
    row.multiple.toFixed(1),
    row.smallMultiple.toFixed(1),
    `${row.via} ${row.feature}`,
    `${row.units} × ${row.unit}`,
    `${row.large.nodesUs.toFixed(0)} + ${row.large.clientUs.toFixed(0)}${growth}`,
  );
}
