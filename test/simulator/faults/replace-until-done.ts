import type { SimCluster, SimNode } from '../cluster.js';

const RETRY_MS = 300;

/** Sends the replacement request to the current leader until the node votes with its new disk. */
export async function replaceUntilDone(cluster: SimCluster, node: SimNode): Promise<void> {
  const { world } = cluster;
  for (;;) {
    const leader = cluster.newestLeader;
    if (leader !== null && leader !== node && node.up) {
      const done = await leader
        .attached((api) => api.changeMembers({ kind: 'replace', names: [node.name] }, {}, () => {}))
        .then(
          () => true,
          (error: unknown) => {
            world.note(`${node.name} not replaced yet: ${(error as Error).message}`);
            return false;
          },
        );
      if (done && node.node?.phase === 'ready') return;
    }
    await world.sleep(RETRY_MS);
  }
}
