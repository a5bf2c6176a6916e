import { setTimeout as sleep } from 'node:timers/promises';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { cpuUs, quiet } from '../gauge.js';

/** Duration of the measurement, as a multiple of `--seconds`. */
const LOADS = 5;

/** Measures the share of a core that each node of a cluster without clients uses (W25). */
export async function idle({ report, options }: Context): Promise<void> {
  const cluster = await startCluster({});
  try {
    const nodes = [await cluster.leader(), ...(await cluster.followers())];
    await quiet(nodes.map(({ pid }) => pid));
    await sleep(options.seconds * LOADS * 1_000);
    const before = nodes.map(({ pid }) => cpuUs(pid));
    const began = performance.now();
    await sleep(options.seconds * LOADS * 1_000);
    const elapsedUs = (performance.now() - began) * 1_000;
    const percents = nodes.map(({ pid }, at) => (100 * (cpuUs(pid) - before[at]!)) / elapsedUs);
    const shown = percents.map((percent) => percent.toFixed(1)).join(', ');
    report.add('W25', `idle nodes, the leader first: ${shown} % of a core`, {
      percent: Math.max(...percents),
    });
  } finally {
    await cluster.remove();
  }
}
