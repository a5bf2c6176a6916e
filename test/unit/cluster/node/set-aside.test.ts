import { describe, expect, it } from 'vitest';
import type { SimNode } from '../../../simulator/cluster.js';
import { SimFixture } from './sim-fixture.js';

/** Size of a block of the log. The first one has the header of the segment. Each write batch begins in a new block. */
const BLOCK = 4096;

function logOf(node: SimNode): string {
  return node.disk.paths().find((path) => /\/wal\/\d+\.wal$/.test(path))!;
}

function flip(node: SimNode, log = logOf(node)): void {
  node.disk.flipBit(log, 3 * BLOCK + 60);
}

/** Paths and contents of all files. */
function contents(node: SimNode): Buffer {
  const { disk } = node;
  return Buffer.concat(disk.paths().flatMap((path) => [Buffer.from(path), disk.contentOf(path)]));
}

/** A cluster with 20 jobs whose nodes are all stopped. */
async function stopped(nodes = 3): Promise<{ fixture: SimFixture; ids: string[] }> {
  const fixture = await SimFixture.started(7, { nodes });
  const ids: string[] = [];
  for (let i = 0; i < 20; i++) ids.push(await fixture.submit(fixture.leader));
  await fixture.until(() => fixture.agree());
  await fixture.until(() => !fixture.cluster.nodes.some((node) => node.disk.hasUnsynced));
  for (const node of fixture.cluster.nodes) node.kill();
  return { fixture, ids };
}

/**
 * Goal: if the data of every node was set aside, no new, empty cluster replaces it. Intact data is never set aside.
 */
describe('a cluster in which no node can use its data', () => {
  it.each([1, 3])('rule: set aside - %i nodes with damaged data form no new cluster', async (count) => {
    const { fixture } = await stopped(count);
    const { nodes } = fixture.cluster;
    for (const node of nodes) flip(node);
    for (let start = 1; start <= 2; start++) {
      fixture.lines.length = 0;
      for (const node of nodes) void node.start();
      await fixture.pass(20_000);
      for (const node of nodes) {
        expect(node.fatal).toBeNull();
        expect(node.node!.phase).toBe('forming');
        expect(node.node!.clusterId).toBe('');
        const logged = fixture.lines.filter((line) => line.includes(`${node.name} formation.data_set_aside`));
        expect(logged.length).toBeGreaterThanOrEqual(2);
        expect(logged.length).toBeLessThanOrEqual(4);
        expect(logged[0]).toContain(`gearmesh cluster replace ${node.name}`);
        expect(logged[0]).toContain(`gearmesh cluster recover ${node.name}`);
        expect(logged[0]).toContain('"aside":"/data/damaged-');
      }
      for (const node of nodes) node.kill(true);
    }
  });

  it('rule: set aside - a new disk forms no cluster with nodes whose data was set aside, and logs the reason', async () => {
    const { fixture } = await stopped();
    const [first, ...others] = fixture.cluster.nodes as [SimNode, SimNode, SimNode];
    first.wipe();
    for (const node of others) flip(node);
    for (const node of fixture.cluster.nodes) void node.start();
    await fixture.pass(20_000);
    expect(fixture.cluster.nodes.map((node) => node.node!.phase)).toEqual(['forming', 'forming', 'forming']);
    const reason = /n1 formation\.failed .*n[23]: the data of this node was set aside to \/data\/damaged-/;
    expect(fixture.lines.some((line) => reason.test(line))).toBe(true);
  });

  it('rule: set aside - a start with another cluster name fails and changes no file', async () => {
    const { fixture, ids } = await stopped();
    const { nodes } = fixture.cluster;
    const before = nodes.map(contents);
    for (const node of nodes) {
      node.clusterName = 'other';
      node.boot();
    }
    await fixture.until(() => nodes.every((node) => node.fatal !== null));
    for (const [at, node] of nodes.entries()) {
      expect(node.fatal!.message).toBe(
        '/data belongs to the cluster "sim", but this node is started for the cluster "other": start it with ' +
          '--cluster-name sim. The data is intact: do not empty the directory',
      );
      expect(contents(node).equals(before[at]!)).toBe(true);
      node.clusterName = 'sim';
      node.boot();
    }
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    for (const id of ids) expect(fixture.core(nodes[0]!).findJob('default', id)).not.toBeNull();
  });

  it('continues with its jobs after the data was moved back', async () => {
    const { fixture, ids } = await stopped();
    const { nodes } = fixture.cluster;
    for (const node of nodes) {
      flip(node);
      void node.start();
    }
    await fixture.until(() => nodes.every((node) => node.node?.phase === 'forming'));
    await fixture.pass(1_000);
    for (const node of nodes) {
      node.kill();
      node.disk.before = null;
      const aside = /^\/data\/damaged-[^/]*/.exec(node.disk.paths()[0]!)![0];
      for (const name of ['identity', 'notes', 'wal', 'snapshots']) {
        await node.disk.rename(`${aside}/${name}`, `/data/${name}`);
      }
      // Flipping the same bit again repairs the log.
      flip(node);
      void node.start();
    }
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    for (const id of ids) expect(fixture.core(nodes[0]!).findJob('default', id)).not.toBeNull();
  });
});
