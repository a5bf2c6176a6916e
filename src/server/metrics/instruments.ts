/** Sample with its labels. `metricName` is set if it differs from the name of the metric, as in the parts of a histogram. */
export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
  readonly metricName?: string;
}

/** Once a metric has its maximum number of series, further label values are summed in one series with this label value. */
export const OTHER = '(other)';

/** Histogram with fixed buckets. An observation needs no allocation and no lookup of labels. */
export class Histogram {
  readonly #name: string;
  readonly #bounds: readonly number[];
  /** Observations per bucket, not cumulative. The last bucket has no upper bound. */
  readonly #counts: Float64Array;
  #sum = 0;

  constructor(name: string, bounds: readonly number[]) {
    this.#name = name;
    this.#bounds = bounds;
    this.#counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    const bounds = this.#bounds;
    let low = 0;
    let high = bounds.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (value <= bounds[middle]!) high = middle;
      else low = middle + 1;
    }
    this.#counts[low]! += 1;
    this.#sum += value;
  }

  /** Adds the observations of a histogram with the same bounds. */
  add(other: Histogram): void {
    for (const [i, count] of other.#counts.entries()) this.#counts[i]! += count;
    this.#sum += other.#sum;
  }

  samples(labels: Sample['labels'] = {}): Sample[] {
    const name = this.#name;
    let total = 0;
    const buckets = this.#bounds.map((bound, i) => {
      total += this.#counts[i]!;
      return { metricName: `${name}_bucket`, labels: { ...labels, le: String(bound) }, value: total };
    });
    total += this.#counts[this.#bounds.length]!;
    return [
      ...buckets,
      { metricName: `${name}_bucket`, labels: { ...labels, le: '+Inf' }, value: total },
      { metricName: `${name}_sum`, labels, value: this.#sum },
      { metricName: `${name}_count`, labels, value: total },
    ];
  }
}

export class Counter {
  #value = 0;

  inc(by = 1): void {
    this.#value += by;
  }

  samples(): Sample[] {
    return [{ labels: {}, value: this.#value }];
  }
}

/** Counter with labels and at most `seriesMax` series. Further label values are counted as `(other)`. */
export class LabelledCounter {
  readonly #labels: readonly string[];
  readonly #seriesMax: number;
  readonly #series = new Map<string, { readonly values: readonly string[]; count: number }>();

  constructor(labels: readonly string[], seriesMax: number) {
    this.#labels = labels;
    this.#seriesMax = seriesMax;
  }

  inc(...values: readonly string[]): void {
    const key = values.join('\u0000');
    const known = this.#series.get(key);
    if (known !== undefined) known.count++;
    else if (this.#series.size < this.#seriesMax) this.#series.set(key, { values, count: 1 });
    else this.#other().count++;
  }

  samples(): Sample[] {
    return [...this.#series.values()].map(({ values, count }) => ({
      labels: Object.fromEntries(this.#labels.map((label, i) => [label, values[i] ?? ''])),
      value: count,
    }));
  }

  /** Returns the series `(other)`, which does not count towards `seriesMax`. */
  #other(): { count: number } {
    let other = this.#series.get(OTHER);
    if (other === undefined) {
      other = { values: this.#labels.map(() => OTHER), count: 0 };
      this.#series.set(OTHER, other);
    }
    return other;
  }
}
