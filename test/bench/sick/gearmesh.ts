import { join } from 'node:path';
import { Worker } from '../../../src/sdk/worker/index.js';
import { PRELOAD, proxyNetwork } from '../../chaos/links/network.js';
import { SeededRandom } from '../../simulator/random.js';
import { stallEnvironment, stalledCalls } from '../../support/disk-stall.js';
import { ENTRY } from '../../support/root.js';
import { FUNCTION, payload } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import { type Unrest, watchUnrest } from '../unrest.js';
import type { Condition, Role } from './conditions.js';
import { measurePauses, PACE_MS, type Pauses } from './measure.js';

/** Too large for the log. */
const LARGE = Buffer.alloc(600_000, 'x');
const LARGE_PACE_MS = 150;
const BALLAST = Array(100).fill({ function: 'ballast', payload: Buffer.alloc(1_000, 'x') });

/** Measures one condition. The cluster is new, because a node that was sick before stays away for longer. */
export async function gearmeshPauses(
  condition: Condition,
  role: Role,
  seconds: number,
): Promise<Pauses & Unrest> {
  const proxies = condition.needsProxies ? await proxyNetwork(['n1', 'n2', 'n3'], new SeededRandom(1)) : null;
  const cluster = await startCluster({
    program: ENTRY,
    flags: condition.flags,
    addresses: proxies?.addresses,
    nodeFlags: proxies === null ? [] : ['--import', PRELOAD],
    environmentOf: (name, directory) =>
      proxies === null
        ? stallEnvironment(join(directory, name))
        : { CHAOS_DIAL_FROM: proxies.dialFrom(name) },
  });
  const leader = await cluster.leader();
  const nodes = [...new Set([leader, ...cluster.nodes])];
  const node = nodes[role === 'leader' ? 0 : 1]!;
  const others = nodes.filter((one) => one !== node).map(({ name }) => name);
  const client = cluster.client({ first: node.name });
  const starts: number[] = [];
  const worker = new Worker({ endpoints: cluster.endpointsFrom(node.name), order: 'listed', concurrency: 8 });
  worker.handle(FUNCTION, () => void starts.push(performance.now()));
  worker.on('error', () => {});
  const addBallast = (): void => {
    if (stalledCalls(node.directory) === 0) client.submitMany(BALLAST).catch(() => {});
  };
  const ballast = condition.load === 'ballast' ? setInterval(addBallast, PACE_MS) : undefined;
  try {
    await worker.start();
    const unrest = watchUnrest(cluster);
    const [bytes, paceMs] = condition.load === 'payloads' ? [LARGE, LARGE_PACE_MS] : [payload, PACE_MS];
    const submit = () => client.submit(FUNCTION, bytes);
    const inject = () => {
      if (unrest().leaderChanges > 0) throw new Error('the leader changed before the fault');
      return condition.inject({ node, others, network: proxies?.network ?? null });
    };
    return { ...(await measurePauses({ submit, starts, inject }, seconds, paceMs)), ...unrest() };
  } finally {
    clearInterval(ballast);
    await Promise.all([client.close(), worker.stop()]);
    await cluster.remove();
    await proxies?.network.close();
  }
}
