import { collectDefaultMetrics, type Metric, Registry } from 'prom-client';
import type { JobFunction, NodeObserver } from '../../cluster/node/contract/options.js';
import { hasQuota } from '../../cluster/state/types.js';
import { SCRAPED_METRICS } from './definitions.js';
import { FOLD_LIMITS, type FoldLimits, FunctionFold } from './fold.js';
import { FunctionTimes } from './function-times.js';
import { Counter, Histogram, LabelledCounter, type Sample } from './instruments.js';
import { LoopDelay } from './loop-delay.js';
import {
  COUNTERS,
  EVENT_LOOP,
  EVENT_LOOP_QUANTILES,
  FUNCTION_HISTOGRAMS,
  HISTOGRAMS,
  STREAMS,
} from './recorded-metrics.js';
import { type MetricInfo, plain, type Scrape } from './scraped-metric.js';
import type { MetricsSource } from './source.js';

export interface MetricsOptions extends Partial<FoldLimits> {
  /** Maximum number of series of a counter with labels. */
  readonly seriesMax?: number;
}

const SERIES_MAX = 1_000;
const NO_FUNCTIONS = { readings: [], folded: 0 };
/** Interval that keeps the timer of `prom-client` from running, milliseconds. See `LoopDelay.standard`. */
const NEVER_MS = 2 ** 31 - 1;

export function createMetrics(
  source: MetricsSource | null = null,
  options: MetricsOptions = {},
): NodeMetrics {
  return new NodeMetrics(source, options);
}

/**
 * Metrics of a node. The node and its listeners record events with `synced` and the methods below it. These methods convert times
 * to seconds. All other values are read from `MetricsSource` at each scrape.
 */
export class NodeMetrics implements NodeObserver {
  readonly #registry = new Registry();
  readonly #table: MetricInfo[] = [];
  readonly #fold: FunctionFold;
  readonly #loop = new LoopDelay();
  readonly #start = histogram(HISTOGRAMS.start);
  readonly #end = histogram(HISTOGRAMS.end);
  readonly #wait: FunctionTimes;
  readonly #run: FunctionTimes;
  readonly #proposal = histogram(HISTOGRAMS.proposal);
  readonly #batch = histogram(HISTOGRAMS.batch);
  readonly #sync = histogram(HISTOGRAMS.sync);
  readonly #snapshot = histogram(HISTOGRAMS.snapshot);
  readonly #applied = new Counter();
  readonly #leaderChanges = new Counter();
  readonly #leaderLosses = new Counter();
  readonly #elections = new Counter();
  readonly #snapshotsFailed = new Counter();
  readonly #rpc: LabelledCounter;
  readonly #streams = { grpc: 0, websocket: 0 };
  readonly #errors: LabelledCounter;
  readonly #httpCalls: LabelledCounter;
  readonly #gearmanPackets: LabelledCounter;
  readonly #gearmanErrors: LabelledCounter;
  #source: MetricsSource | null;
  #scrape: Scrape | null = null;
  #term = 0;

  constructor(source: MetricsSource | null, options: MetricsOptions) {
    const seriesMax = options.seriesMax ?? SERIES_MAX;
    this.#source = source;
    this.#fold = new FunctionFold({ ...FOLD_LIMITS, ...options });
    for (const metric of SCRAPED_METRICS) {
      this.#register(metric, () => (this.#scrape === null ? [] : metric.read(this.#scrape)));
    }
    this.#registerHistogram(HISTOGRAMS.start, this.#start);
    this.#registerHistogram(HISTOGRAMS.end, this.#end);
    this.#wait = this.#functionTimes(FUNCTION_HISTOGRAMS.wait);
    this.#run = this.#functionTimes(FUNCTION_HISTOGRAMS.run);
    this.#registerHistogram(HISTOGRAMS.proposal, this.#proposal);
    this.#registerHistogram(HISTOGRAMS.batch, this.#batch);
    this.#registerHistogram(HISTOGRAMS.sync, this.#sync);
    this.#registerHistogram(HISTOGRAMS.snapshot, this.#snapshot);
    this.#registerCounter(COUNTERS.applied, this.#applied);
    this.#registerCounter(COUNTERS.leaderChanges, this.#leaderChanges);
    this.#registerCounter(COUNTERS.leaderLosses, this.#leaderLosses);
    this.#registerCounter(COUNTERS.elections, this.#elections);
    this.#registerCounter(COUNTERS.snapshotsFailed, this.#snapshotsFailed);
    this.#rpc = this.#labelledCounter(COUNTERS.rpc, seriesMax);
    this.#register(STREAMS, () =>
      Object.entries(this.#streams).map(([transport, value]) => ({ labels: { transport }, value })),
    );
    this.#errors = this.#labelledCounter(COUNTERS.errors, seriesMax);
    this.#httpCalls = this.#labelledCounter(COUNTERS.httpCalls, seriesMax);
    this.#gearmanPackets = this.#labelledCounter(COUNTERS.gearmanPackets, seriesMax);
    this.#gearmanErrors = this.#labelledCounter(COUNTERS.gearmanErrors, seriesMax);
    this.#register(EVENT_LOOP, () =>
      EVENT_LOOP_QUANTILES.map(({ quantile }) => ({
        labels: { quantile: String(quantile) },
        value: this.#loop.quantile(quantile),
      })),
    );
    for (const { quantile, name, help } of EVENT_LOOP_QUANTILES) {
      this.#register({ name, help, type: 'gauge', labels: [] }, () => plain(this.#loop.quantile(quantile)));
    }
    collectDefaultMetrics({ register: this.#registry, eventLoopMonitoringPrecision: NEVER_MS });
    for (const [name, read] of Object.entries(this.#loop.standard)) {
      const gauge = this.#registry.getSingleMetric(name) as unknown as RegisteredMetric;
      Object.assign(gauge, { get: () => ({ name, help: gauge.help, type: 'gauge', values: plain(read()) }) });
    }
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  /** Sets the source. Before this call, scrapes contain only metrics that need no source. */
  attach(source: MetricsSource): void {
    this.#source = source;
  }

  /** Returns all metrics in the text format of Prometheus, version 0.0.4. */
  async text(): Promise<string> {
    const source = this.#source;
    if (source !== null) {
      const queues = await source.queues();
      const withQuota = source.namespaces().flatMap(({ name, quota }) => (hasQuota(quota) ? name : []));
      const { readings, folded } =
        queues === null ? NO_FUNCTIONS : this.#fold.fold(queues, source.functionsById(), withQuota);
      this.#scrape = { source, state: source.state(), functions: readings, folded, fold: this.#fold };
    }
    // This call reads all samples synchronously, so they belong to the same moment. Only the queues were read earlier.
    const text = this.#registry.metrics();
    this.#scrape = null;
    this.#loop.reset();
    return text;
  }

  /** Returns the descriptions of all metrics, for `docs/reference/metrics.md`. */
  table(): readonly MetricInfo[] {
    const own = new Set(this.#table.map((info) => info.name));
    const theirs = this.#registry.getMetricsAsArray() as unknown as readonly RegisteredMetric[];
    const standard = theirs
      .filter((metric) => !own.has(metric.name))
      .map((metric) => ({
        name: metric.name,
        type: typeOf(metric),
        help: metric.help,
        labels: metric.labelNames ?? [],
      }));
    return [...this.#table, ...standard];
  }

  close(): void {
    this.#loop.close();
    this.#registry.clear();
  }

  synced(milliseconds: number): void {
    this.#sync.observe(milliseconds / 1_000);
  }

  proposed(milliseconds: number, answers: number): void {
    this.#proposal.observe(milliseconds / 1_000);
    this.#batch.observe(answers);
  }

  applied(entries: number): void {
    this.#applied.inc(entries);
  }

  leaderChanged(leader: string, term: number): void {
    if (leader === '') this.#leaderLosses.inc();
    else this.#leaderChanges.inc();
    // The first known term may have begun before this node started: it does not count as an election.
    if (this.#term > 0 && term > this.#term) this.#elections.inc(term - this.#term);
    this.#term = Math.max(this.#term, term);
  }

  started(microseconds: number, job: JobFunction): void {
    this.#start.observe(microseconds / 1_000_000);
    this.#wait.observe(job, microseconds / 1_000_000);
  }

  ran(milliseconds: number, job: JobFunction): void {
    this.#run.observe(job, milliseconds / 1_000);
  }

  ended(microseconds: number): void {
    this.#end.observe(microseconds / 1_000_000);
  }

  snapshotTaken(milliseconds: number, _bytes: number): void {
    this.#snapshot.observe(milliseconds / 1_000);
  }

  snapshotFailed(): void {
    this.#snapshotsFailed.inc();
  }

  rpc(method: string, code: string): void {
    this.#rpc.inc(method, code);
  }

  error(reason: string): void {
    this.#errors.inc(reason);
  }

  streams(transport: 'grpc' | 'websocket', change: number): void {
    this.#streams[transport] += change;
  }

  httpCall(path: string, status: number): void {
    this.#httpCalls.inc(path, String(status));
  }

  gearmanPacket(type: string): void {
    this.#gearmanPackets.inc(type);
  }

  gearmanError(code: string): void {
    this.#gearmanErrors.inc(code);
  }

  /** Registers a metric. The registry uses only name, help, type and `get`. */
  #register(info: MetricInfo, samples: () => readonly Sample[]): void {
    const { name, type, help } = info;
    const metric = { name, help, type, get: () => ({ name, help, type, values: samples() }) };
    this.#registry.registerMetric(metric as unknown as Metric);
    this.#table.push({ name, type, help, labels: info.labels, ...(info.bounds && { bounds: info.bounds }) });
  }

  #registerHistogram(of: Omit<MetricInfo, 'type' | 'labels'>, histogram: Histogram): void {
    this.#register({ ...of, type: 'histogram', labels: [] }, () => histogram.samples());
  }

  #functionTimes(of: { name: string; help: string; bounds: readonly number[] }): FunctionTimes {
    const times = new FunctionTimes(this.#fold, of.name, of.bounds);
    this.#register({ ...of, type: 'histogram', labels: ['namespace', 'function'] }, () => times.samples());
    return times;
  }

  #labelledCounter(of: Omit<MetricInfo, 'type'>, seriesMax: number): LabelledCounter {
    const counter = new LabelledCounter(of.labels, seriesMax);
    this.#registerCounter(of, counter);
    return counter;
  }

  #registerCounter(of: Omit<MetricInfo, 'type'>, counter: Counter | LabelledCounter): void {
    this.#register({ ...of, type: 'counter' }, () => counter.samples());
  }
}

interface RegisteredMetric {
  readonly name: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
  readonly constructor: { readonly name: string };
}

function typeOf(metric: RegisteredMetric): MetricInfo['type'] {
  const name = metric.constructor.name.toLowerCase();
  return name === 'counter' || name === 'histogram' || name === 'summary' ? name : 'gauge';
}

function histogram(of: { readonly name: string; readonly bounds: readonly number[] }): Histogram {
  return new Histogram(of.name, of.bounds);
}
