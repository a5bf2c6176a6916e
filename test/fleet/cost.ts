import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../support/real-cluster.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { configure, NODE_FLAGS } from './fleet.js';
import { anonymousBytes } from './node-watch.js';
import { type Kind, only } from './plan.js';
import { FleetProcess, TYPESCRIPT_WORKERS } from './processes.js';

/** Workers that start together, and the time in which they must connect, milliseconds. */
const STEP = 1_000;
const STEP_MS = 40_000;
/** Time for connections that are no longer needed to close, and time of the measurement, which is that of one long poll. */
const SETTLE_MS = 11_000;
const MEASURE_MS = 20_000;

/** Connects idle workers of one kind to a single node, until there are `size` or they no longer connect. Returns a line of figures. */
export async function measureCost(kind: Kind, size: number, program: string): Promise<string> {
  const secure = await SecureCluster.start({ nodes: 1, flags: NODE_FLAGS });
  const node = secure.cluster.nodes[0]!;
  const metric = async (name: string): Promise<number> =>
    Number(new RegExp(`^${name} (.*)$`, 'm').exec(await node.text('/metrics'))![1]);
  const processes: FleetProcess[] = [];
  try {
    const config = await configure(
      { workers: only(kind, 0), route: 'list', busyShare: 0, events: [] },
      0,
      secure,
    );
    const command = kind === 'typescript' ? TYPESCRIPT_WORKERS : [program];
    for (let started = 0, isConnected = true; started < size && isConnected; ) {
      const count = Math.min(STEP, size - started);
      started += count;
      processes.push(new FleetProcess(command, { ...config, workers: only(kind, count) }, () => {}));
      // A plain worker has no session between two polls.
      const hasMost = async (): Promise<boolean> =>
        (await sleep(500, metric('gearmesh_sessions'))) >= 0.97 * started;
      isConnected = await until(STEP_MS, hasMost).then(
        () => true,
        () => false,
      );
    }
    await sleep(SETTLE_MS);
    const before = await metric('process_cpu_seconds_total');
    await sleep(MEASURE_MS);
    const share = ((await metric('process_cpu_seconds_total')) - before) / (MEASURE_MS / 1_000);
    const memory = Math.round(anonymousBytes(node) / 2 ** 20);
    return `${kind}: ${await metric('gearmesh_sessions')} workers, ${memory} MiB, ${Math.round(100 * share)} % of a core`;
  } finally {
    await Promise.all(processes.map((one) => one.kill()));
    await secure.remove();
  }
}
