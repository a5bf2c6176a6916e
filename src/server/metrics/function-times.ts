import type { JobFunction } from '../../cluster/node/contract/options.js';
import type { FunctionFold } from './fold.js';
import { Histogram, OTHER, type Sample } from './instruments.js';

/** A histogram for each function that has its own series in `FunctionFold`, and one for all others. */
export class FunctionTimes {
  readonly #fold: FunctionFold;
  readonly #create: () => Histogram;
  /** By namespace and function. Includes new functions, until a scrape decides whether they get their own series. */
  readonly #histograms = new Map<string, Map<string, Histogram>>();
  #count = 0;
  #others: Histogram | null = null;

  constructor(fold: FunctionFold, name: string, bounds: readonly number[]) {
    this.#fold = fold;
    this.#create = () => new Histogram(name, bounds);
  }

  observe(job: JobFunction, seconds: number): void {
    (this.#histograms.get(job.namespace)?.get(job.function) ?? this.#add(job)).observe(seconds);
  }

  samples(): Sample[] {
    const samples: Sample[] = [];
    for (const [namespace, functions] of this.#histograms) {
      for (const [fn, histogram] of functions) {
        if (this.#fold.has(namespace, fn)) samples.push(...histogram.samples({ namespace, function: fn }));
        else if (this.#fold.free === 0) {
          this.#ofOthers().add(histogram);
          functions.delete(fn);
          this.#count--;
        }
      }
    }
    return [...samples, ...(this.#others?.samples({ namespace: OTHER, function: OTHER }) ?? [])];
  }

  /** Only scrapes assign series, because they see the functions in the same order on every node. */
  #add({ namespace, function: fn }: JobFunction): Histogram {
    const mayGetSeries = this.#fold.free > 0 && this.#count < 2 * this.#fold.functionsMax;
    if (!mayGetSeries && !this.#fold.has(namespace, fn)) return this.#ofOthers();
    const histogram = this.#create();
    const functions = this.#histograms.get(namespace) ?? new Map<string, Histogram>();
    this.#histograms.set(namespace, functions.set(fn, histogram));
    this.#count++;
    return histogram;
  }

  #ofOthers(): Histogram {
    this.#others ??= this.#create();
    return this.#others;
  }
}
