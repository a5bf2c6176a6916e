import { once } from 'node:events';
import { connect } from 'node:net';
import type { RealCluster, RealNode } from '../../support/real-cluster.js';
import { functionNames, payload, serversCpuUs, withClients } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { cpuUs, median, percentile, quiet, sorted, spin } from '../gauge.js';
import type { Figures } from '../limits.js';
import { Child, Pace } from '../load.js';

/** Number of watchers in each step. The last step has none again, which shows whether the speed of the machine has changed. */
const WATCHERS = [0, 1, 5, 64, 0];
/** Submissions per second. */
const PER_SECOND = 70;
const SECONDS_MIN = 5;
/** `--scale` divided by this number is the number of functions, up to `FUNCTIONS_MAX`. */
const SCALE_DIVISOR = 100;
const FUNCTIONS_MAX = 10_000;
/** Factor by which the number of functions is raised before the lists are measured. */
const LISTED_FACTOR = 4;
/** Number of measurements of each kind of list. */
const LISTS = 3;
const CREATED_AT_ONCE = 1_000;

/** Measures the latency of submissions at a low rate while clients watch all queues. Then times the listing of all queues. */
export async function watched({ report, options }: Context): Promise<void> {
  const cluster = await startCluster();
  try {
    const count = Math.min(FUNCTIONS_MAX, Math.floor(options.scale / SCALE_DIVISOR));
    const names = functionNames(count * LISTED_FACTOR);
    await create(cluster, names.slice(0, count));
    const leader = await cluster.leader();
    const seconds = Math.max(SECONDS_MIN, options.seconds);
    const spinBefore = spin();
    const figures: Record<string, number> = {};
    const parts: string[] = [];
    for (const watchers of WATCHERS) {
      const { waits, core } = await submissions(cluster, leader, watchers, names.slice(0, count), seconds);
      const [p50, p99] = [percentile(waits, 50), percentile(waits, 99)];
      parts.push(
        `${watchers} watchers p50 ${p50.toFixed(1)}, p99 ${p99.toFixed(1)} ms, ${(core * 100).toFixed(0)} % of a core`,
      );
      // Two steps have no watchers. The figures are those of the first.
      figures[`p50With${watchers}`] ??= p50;
      figures[`p99With${watchers}`] ??= p99;
      figures[`coreWith${watchers}`] ??= core;
    }
    await create(cluster, names.slice(count));
    const lists = await listed(cluster, leader, names);
    report.add(
      'W12',
      `${PER_SECOND} submissions/s, ${count} functions: ${parts.join('; ')}; ${names.length} functions: ${lists.text}`,
      { ...figures, ...lists.figures },
      { speed: { spinBefore, spinAfter: spin() } },
    );
  } finally {
    await cluster.remove();
  }
}

/** Creates functions by submitting their first jobs. */
async function create(cluster: RealCluster, names: readonly string[]): Promise<void> {
  await withClients(cluster, async ([client]) => {
    for (let at = 0; at < names.length; at += CREATED_AT_ONCE) {
      const jobs = names.slice(at, at + CREATED_AT_ONCE).map((name) => ({ function: name, payload }));
      const refused = (await client!.submitMany(jobs)).find((one) => one instanceof Error);
      if (refused !== undefined) throw refused;
    }
  });
}

interface Submissions {
  /** Latencies in milliseconds, ascending. */
  readonly waits: readonly number[];
  /** CPU time of the leader, to which all watchers are connected, as a share of one core. */
  readonly core: number;
}

async function submissions(
  cluster: RealCluster,
  leader: RealNode,
  watchers: number,
  functions: readonly string[],
  seconds: number,
): Promise<Submissions> {
  const watching = new Child(new URL('../children/watchers.js', import.meta.url));
  try {
    await watching.request({ endpoint: leader.grpc, watchers });
    await quiet(cluster.nodes.map((node) => node.pid));
    const pace = await Pace.start(cluster, { perSecond: PER_SECOND, functions });
    try {
      const [cpu, began] = [cpuUs(leader.pid), performance.now()];
      await new Promise((resolve) => setTimeout(resolve, seconds * 1_000));
      const core = (cpuUs(leader.pid) - cpu) / 1_000 / (performance.now() - began);
      return { waits: sorted((await pace.stop()).waits), core };
    } finally {
      pace.kill();
    }
  } finally {
    watching.kill();
  }
}

/** Measures `queues list` and Gearman's `status` during submissions. */
async function listed(
  cluster: RealCluster,
  leader: RealNode,
  names: readonly string[],
): Promise<{ readonly text: string; readonly figures: Figures }> {
  const pace = await Pace.start(cluster, { perSecond: PER_SECOND, functions: names });
  try {
    const lists: Listing[] = [];
    const statuses: Listing[] = [];
    await withClients(cluster, async ([client]) => {
      for (let i = 0; i < LISTS; i++) {
        lists.push(await timed(cluster, names.length, async () => (await client!.queues.list()).length));
        statuses.push(await timed(cluster, names.length, () => statusLines(leader)));
      }
    });
    const { waits } = await pace.stop();
    const submissionP99 = percentile(sorted(waits), 99);
    const of = (some: readonly Listing[], key: keyof Listing): number => median(some.map((one) => one[key]));
    const describe = (some: readonly Listing[]): string =>
      `${of(some, 'ms').toFixed(0)} ms (${of(some, 'serversMs').toFixed(0)} ms of the servers' CPU)`;
    return {
      text: `queues list ${describe(lists)}, Gearman's status ${describe(statuses)}, submissions meanwhile p99 ${submissionP99.toFixed(1)} ms`,
      figures: {
        list: of(lists, 'ms'),
        listCpu: of(lists, 'serversMs'),
        status: of(statuses, 'ms'),
        statusCpu: of(statuses, 'serversMs'),
        submissionP99,
      },
    };
  } finally {
    pace.kill();
  }
}

interface Listing {
  readonly ms: number;
  readonly serversMs: number;
}

async function timed(cluster: RealCluster, expected: number, list: () => Promise<number>): Promise<Listing> {
  const [cpu, began] = [serversCpuUs(cluster), performance.now()];
  const count = await list();
  if (count !== expected) throw new Error(`${expected} functions were expected, but ${count} were listed`);
  return { ms: performance.now() - began, serversMs: (serversCpuUs(cluster) - cpu) / 1_000 };
}

/** Returns the number of functions listed by `status` of Gearman's text protocol. */
async function statusLines(node: RealNode): Promise<number> {
  const [host, port] = node.gearman.split(':') as [string, string];
  const socket = connect(Number(port), host);
  await once(socket, 'connect');
  socket.write('status\n');
  let text = '';
  for await (const bytes of socket) {
    text += String(bytes);
    if (text === '.\n' || text.endsWith('\n.\n')) break;
  }
  return text.split('\n').length - 2;
}
