import type { SimNode } from '../cluster.js';
import type { SimClient } from '../workload/client.js';
import type { Fault, FaultContext } from './context.js';

export type DirectedClient = Pick<SimClient, 'submitAt' | 'readAt'>;

/** Time for a few round trips, in virtual milliseconds. */
const EXCHANGE_MS = 10;
/** Shortest and longest time for which followers get no response, in virtual milliseconds. They mostly repeat their requests. */
const SILENCE_MS = [50, 300] as const;
/** Time for the successor to win its election and accept a job, in virtual milliseconds. */
const SUCCESSION_MS = 200;

/**
 * The fault `late-frames`. The links of a minority stall, so that it repeats a read request, and responds late to heartbeats. These
 * frames reach the leader only after its successor has accepted a job, and a client has begun to read that job at the old leader.
 * No frame is lost, and none overtakes another of its link.
 */
export function lateFramesFault(context: FaultContext, client: DirectedClient | undefined): Fault {
  const { cluster, random, coverage, world } = context;
  const { network } = cluster;
  let isRunning = false;

  const hold = (senders: readonly SimNode[], receivers: readonly SimNode[]): (() => void) => {
    const releases = senders.flatMap((from) => receivers.map((to) => network.hold(from.name, to.name)));
    return () => {
      for (const release of releases) release();
    };
  };

  const run = async (leader: SimNode, client: DirectedClient): Promise<void> => {
    const followers = cluster.nodes.filter((node) => node !== leader);
    const successor = random.pick(followers);
    const slow = followers.filter((node) => node !== successor).slice(0, followers.length >> 1);
    const quick = followers.filter((node) => !slow.includes(node));
    world.note(`the links between ${leader.name} and ${slow.map(({ name }) => name).join(' ')} stall`);
    const releaseToSlow = hold([leader], slow);
    client.readAt(slow[0]!, 'missing');
    await world.sleep(EXCHANGE_MS);
    const releaseFromSlow = hold(slow, [leader]);
    await world.sleep(random.between(...SILENCE_MS));
    releaseToSlow();
    await world.sleep(EXCHANGE_MS);
    const releaseFromQuick = hold(quick, [leader]);
    if (!successor.paused) successor.node?.booted?.consensus.campaign();
    const job = await Promise.race([client.submitAt(successor), world.sleep(SUCCESSION_MS)]);
    if (job) {
      if (leader.node?.engine?.acceptsBatches) coverage.effective('late-frames');
      client.readAt(leader, job);
      await world.sleep(1);
    }
    releaseFromSlow();
    releaseFromQuick();
    isRunning = false;
  };

  const inject = (): boolean => {
    const { leader } = cluster;
    if (isRunning || client === undefined || leader === null || !cluster.allReady()) return false;
    isRunning = true;
    coverage.injected('late-frames');
    void run(leader, client);
    return true;
  };

  return { kind: 'late-frames', weight: 4, nodesMin: 3, inject };
}
