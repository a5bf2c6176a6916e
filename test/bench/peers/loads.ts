import { until } from '../../support/real-cluster.js';
import { type Counters, kernelCounters, perJob } from '../counts.js';
import { QUEUES } from './driver.js';
import type { Sdk } from './gearmesh-drivers.js';
import { goCycles } from './go-cycles.js';
import type { LoadCommand, LoadResult, SubmitConfig, WorkConfig } from './load-messages.js';
import { LoadProcess } from './load-process.js';
import type { Load, ShapedPeer, StartsOptions } from './peer.js';
import { type DriverName, PIPELINED, type Shape } from './shape.js';
import { slowSyncs } from './slow-syncs.js';

/** Number of jobs in a batch. */
const BATCH = 100;
/** Number of pending batches on each connection. */
const BATCHES = 4;
/** Number of workers, and number of jobs that each holds at the same time. */
const WORKERS = 8;
const CREDITS = 64;
/** Largest number of submitted jobs that are not completed yet, and the largest size of their payloads. */
const BACKLOG = 4_096;
const BACKLOG_BYTES = 64 * 1024 * 1024;
/** Number of jobs at the beginning of `starts` that are not measured, because they warm up the new connections. */
const WARM_STARTS = 50;
const WARM_SECONDS = 1;
/** With larger payloads a turn has so few jobs that the first one of each connection would distort it. */
const SMALL_BYTES = 1_024;
/** Time limit for two waits at the end of a load: for the next completed job, and for the expected job count on the servers. */
const SETTLED_MS = 30_000;
const CHECK_MS = 1;
/** Clients with many pending jobs are about this many times as fast as workers with plain calls. */
const FILL_FACTOR = 8;

/** The servers of one system, and the operations that depend on the system. */
export interface PeerServers {
  readonly version: string;
  /** See `RunningPeer.batches`. */
  readonly batches: string;
  readonly driver: DriverName;
  /**
   * Number of client processes and of worker processes. With some client libraries, a single process would use a whole core and
   * become the bottleneck.
   */
  readonly clients: { readonly submit: number; readonly work: number };
  /** The checkout of Gearmesh, and the credentials. */
  readonly sdk?: Sdk;
  counters?(): Promise<Counters>;
  pids(): readonly number[];
  /** `host:port` of each server that is used, the leader first. */
  addresses(): Promise<readonly string[]>;
  /** Number of jobs on the servers, waiting or assigned. Called only while no load runs. */
  left(): Promise<number>;
  purge(): Promise<void>;
  failover?(times: number): Promise<readonly number[]>;
  stop(): Promise<void>;
}

/** The fields of `SubmitConfig` that differ between loads. `backlog` and `perSecond` are totals for all processes. */
interface Submit extends Shape {
  readonly seconds: number | null;
  readonly batch: number;
  readonly backlog?: number;
  readonly perSecond?: number;
}

interface Cycles {
  readonly counts: Load['counts'];
  readonly submitted: readonly LoadResult[];
  readonly worked: readonly LoadResult[];
  readonly seconds: number;
  /** Time from submission to start of each measured single job, in milliseconds. */
  readonly times: readonly number[];
}

/** Runs the same loads on every system. */
export class Loads implements ShapedPeer {
  readonly version: string;
  readonly batches: string;
  readonly failover?: (times: number) => Promise<readonly number[]>;
  readonly #servers: PeerServers;
  readonly #submitters: readonly LoadProcess[];
  readonly #workers: readonly LoadProcess[];
  readonly #prober = new LoadProcess();

  private constructor(servers: PeerServers) {
    this.#servers = servers;
    this.version = servers.version;
    this.batches = servers.batches;
    if (servers.failover !== undefined) this.failover = (times) => servers.failover!(times);
    this.#submitters = Array.from({ length: servers.clients.submit }, () => new LoadProcess(servers.sdk));
    this.#workers = Array.from({ length: servers.clients.work }, () => new LoadProcess(servers.sdk));
  }

  /** The certificate of the authority, if the servers use TLS. */
  get ca(): string | undefined {
    return (this.#servers.sdk?.options as { tls?: { ca: string } } | undefined)?.tls?.ca;
  }

  addresses(): Promise<readonly string[]> {
    return this.#servers.addresses();
  }

  static async start(servers: PeerServers): Promise<Loads> {
    const loads = new Loads(servers);
    try {
      await (servers.clients.work === 0 ? loads.submitFor(WARM_SECONDS) : loads.cyclesFor(WARM_SECONDS));
    } catch (error) {
      await loads.stop();
      throw error;
    }
    return loads;
  }

  get pids(): readonly number[] {
    return this.#servers.pids();
  }

  submitFor(seconds: number, shape = PIPELINED): Promise<Load> {
    return this.#submitted({ ...shape, seconds, batch: 1 });
  }

  submitManyFor(seconds: number): Promise<Load> {
    return this.#submitted({ ...PIPELINED, seconds, inFlight: BATCHES, batch: BATCH });
  }

  async cyclesFor(seconds: number, shape = PIPELINED): Promise<Load> {
    const backlog = Math.min(BACKLOG, BACKLOG_BYTES / shape.payloadBytes);
    if (shape.inGo) return this.#goCycles(seconds, shape, backlog);
    const done = await this.#cycles({ ...shape, seconds, batch: 1, backlog }, null);
    return { ...loadOf(done.submitted, done.worked, done.seconds), counts: done.counts };
  }

  async #goCycles(seconds: number, shape: Shape, backlog: number): Promise<Load> {
    if ((await this.#servers.left()) > 0) await this.purge();
    const [leader] = await this.#servers.addresses();
    const count = await this.#beginCounting(shape);
    const result = await goCycles(leader!, seconds, shape, { workers: WORKERS, slots: CREDITS, backlog });
    const counts = await count(result.jobs);
    await this.#untilLeft(0, `${result.jobs} jobs were completed`);
    return { ...loadOf([result], [], result.seconds), counts };
  }

  async drainFor(seconds: number, { connections, inFlight, payloadBytes, driver }: Shape): Promise<Load> {
    if ((await this.#servers.left()) > 0) await this.purge();
    const { jobs } = await this.submitFor(seconds / FILL_FACTOR, { ...PIPELINED, payloadBytes });
    await this.#openWorkers(this.#workers, { connections, credits: inFlight, driver }, () => {});
    const count = await this.#beginCounting({ connections, inFlight, payloadBytes });
    sendAll(this.#workers, { type: 'go' });
    const results = await this.#untilWorked(this.#workers, jobs);
    const counts = await count(jobs);
    await closed(this.#workers);
    return {
      ...loadOf(results, [], Math.max(...results.map((one) => one.seconds))),
      waits: undefined,
      counts,
    };
  }

  async starts({ count, paceMs, background = 0 }: StartsOptions): Promise<readonly number[]> {
    const paced = { ...PIPELINED, seconds: null, batch: 1, perSecond: background };
    return (await this.#cycles(background === 0 ? null : paced, { warm: WARM_STARTS, count, paceMs })).times;
  }

  purge(): Promise<void> {
    return this.#servers.purge();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#submitters, ...this.#workers, this.#prober].map((one) => one.end()));
    await this.#servers.stop();
  }

  /** Submits without workers. Rejects if the servers do not have all accepted jobs afterwards. */
  async #submitted(submit: Submit): Promise<Load> {
    await this.#openSubmitters(submit);
    const before = await this.#servers.left();
    const count = await this.#beginCounting(submit);
    sendAll(this.#submitters, { type: 'go' });
    const results = await resultsOf(this.#submitters);
    const accepted = jobsOf(results);
    const counts = await count(accepted);
    await closed(this.#submitters);
    await this.#untilLeft(before + accepted, `${before} jobs before the load, ${accepted} accepted`);
    return { ...loadOf(results, [], Math.max(...results.map((one) => one.seconds))), counts };
  }

  /** Returns the function that ends the counting. The counters of the kernel do not include the queries for the others. */
  async #beginCounting({ payloadBytes }: Shape): Promise<(jobs: number) => Promise<Load['counts']>> {
    const own = async (): Promise<Counters> => ({ ...slowSyncs(), ...(await this.#servers.counters?.()) });
    const before = { ...(await own()), ...kernelCounters(this.pids) };
    return async (jobs) =>
      perJob(before, { ...kernelCounters(this.pids), ...(await own()) }, jobs, payloadBytes);
  }

  /**
   * Runs whole cycles in one queue, and measures the starts of single jobs in the other. `submit` or `probe` is null to leave out
   * that part. Resolves once no job is left.
   */
  async #cycles(submit: Submit | null, probe: WorkConfig['probe']): Promise<Cycles> {
    if ((await this.#servers.left()) > 0) await this.purge();
    const submitters = submit === null ? [] : this.#submitters;
    const workers = submit === null ? [] : this.#workers;
    const all = [...workers, ...submitters, ...(probe === null ? [] : [this.#prober])];
    const onWorked = (): void =>
      sendAll(submitters, { type: 'worked', jobs: workedBy(workers) / submitters.length });
    if (submit !== null) await this.#openSubmitters(submit);
    const driver = submit?.driver;
    // A worker with plain calls holds one job, so there are as many as clients.
    const crew = driver
      ? { connections: submit.connections, credits: submit.inFlight }
      : { connections: WORKERS, credits: CREDITS };
    await this.#openWorkers(workers, { ...crew, driver }, onWorked);
    if (probe !== null) {
      await this.#openWorkers(
        [this.#prober],
        { connections: 1, credits: 1, queue: QUEUES[1], probe },
        () => {},
      );
    }
    const count = await this.#beginCounting(submit ?? PIPELINED);
    const began = performance.now();
    sendAll(all, { type: 'go' });
    const times = probe === null ? [] : [...(await this.#prober.next('probed')).times];
    if (probe !== null) sendAll([...submitters, this.#prober], { type: 'stop' });
    const probed = probe === null ? 0 : jobsOf(await resultsOf([this.#prober]));
    if (probe !== null && probed !== probe.warm + probe.count) {
      throw new Error(`${probe.warm + probe.count} jobs were measured, but ${probed} were completed`);
    }
    const submitted = await resultsOf(submitters);
    const accepted = jobsOf(submitted);
    const results = await this.#untilWorked(workers, accepted);
    const seconds = (performance.now() - began) / 1_000;
    const counted = await count(accepted);
    await closed(all);
    return { submitted, worked: results, seconds, times, counts: counted };
  }

  /** Stops the workers once they have completed `accepted` jobs. Rejects if they complete another number, or if a job is left. */
  async #untilWorked(workers: readonly LoadProcess[], accepted: number): Promise<LoadResult[]> {
    const counts = (): string => `${accepted} jobs were accepted, ${workedBy(workers)} completed`;
    let last = { worked: 0, at: performance.now() };
    while (workedBy(workers) < accepted) {
      if (workedBy(workers) > last.worked) last = { worked: workedBy(workers), at: performance.now() };
      if (performance.now() - last.at > SETTLED_MS)
        throw new Error(`${counts()}; no progress for ${SETTLED_MS / 1_000} s`);
      await new Promise((resolve) => setTimeout(resolve, CHECK_MS));
    }
    sendAll(workers, { type: 'stop' });
    const results = await resultsOf(workers);
    await this.#untilLeft(0, counts());
    if (jobsOf(results) !== accepted)
      throw new Error(`${accepted} jobs were accepted, but ${jobsOf(results)} completed`);
    return results;
  }

  /** Divides the connections among the processes that submit, and opens them. */
  async #openSubmitters(submit: Submit): Promise<void> {
    const addresses = await this.#servers.addresses();
    const processes = this.#submitters.length;
    const config: SubmitConfig = {
      kind: 'submit',
      driver: submit.driver ?? this.#servers.driver,
      queue: QUEUES[0],
      addresses,
      connections: submit.connections / processes,
      payloadBytes: submit.payloadBytes,
      sendsFirst: submit.payloadBytes > SMALL_BYTES,
      inFlight: submit.inFlight,
      batch: submit.batch,
      seconds: submit.seconds,
      backlog: submit.backlog === undefined ? null : submit.backlog / processes,
      perSecond: submit.perSecond === undefined ? null : submit.perSecond / processes,
    };
    await Promise.all(
      this.#submitters.map((one, i) => one.open({ ...config, addresses: rotated(addresses, i) })),
    );
    if (!config.sendsFirst) return;
    await this.purge();
    await this.#untilLeft(0, 'the first jobs were purged');
  }

  async #openWorkers(
    processes: readonly LoadProcess[],
    {
      connections,
      driver = this.#servers.driver,
      ...work
    }: Pick<WorkConfig, 'connections' | 'credits'> & Partial<WorkConfig>,
    onWorked: () => void,
  ): Promise<void> {
    const addresses = await this.#servers.addresses();
    const config: WorkConfig = {
      kind: 'work',
      driver,
      queue: QUEUES[0],
      addresses,
      connections: connections / processes.length,
      probe: null,
      ...work,
    };
    await Promise.all(
      processes.map((one, i) => one.open({ ...config, addresses: rotated(addresses, i) }, onWorked)),
    );
  }

  /** Resolves once the servers have `jobs` jobs. Rejects after a timeout. */
  async #untilLeft(jobs: number, counts: string): Promise<void> {
    let left = Number.NaN;
    await until(SETTLED_MS, async () => {
      left = await this.#servers.left();
      return left === jobs;
    }).catch((error: unknown) => {
      throw new Error(`${counts}; the servers have ${left} jobs instead of ${jobs}: ${String(error)}`);
    });
  }
}

/** Rotates the list by `by` positions, so that the connections of several processes are spread over the servers. */
function rotated(addresses: readonly string[], by: number): readonly string[] {
  return addresses.map((_, i) => addresses[(i + by) % addresses.length]!);
}

function sendAll(processes: readonly LoadProcess[], command: LoadCommand): void {
  for (const one of processes) one.send(command);
}

async function resultsOf(processes: readonly LoadProcess[]): Promise<LoadResult[]> {
  return (await Promise.all(processes.map((one) => one.next('done')))).map(({ result }) => result);
}

async function closed(processes: readonly LoadProcess[]): Promise<void> {
  sendAll(processes, { type: 'close' });
  await Promise.all(processes.map((one) => one.next('closed')));
}

function workedBy(workers: readonly LoadProcess[]): number {
  return workers.reduce((jobs, one) => jobs + one.worked, 0);
}

function jobsOf(results: readonly LoadResult[]): number {
  return results.reduce((jobs, one) => jobs + one.jobs, 0);
}

function loadOf(submitted: readonly LoadResult[], worked: readonly LoadResult[], seconds: number): Load {
  const all = [...submitted, ...worked];
  const jobs = jobsOf(submitted);
  const cpuUs = all.reduce((us, one) => us + one.cpuUs, 0);
  return {
    jobs,
    seconds,
    clientUs: cpuUs / jobs,
    busiestClient: Math.max(...all.map((one) => one.cpuUs / 1e6 / one.seconds)),
    waits: submitted.flatMap((one) => [...one.waits]),
    firstMs: submitted[0]?.firstMs,
  };
}
