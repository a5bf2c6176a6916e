import { describe, expect, it } from 'vitest';
import type { SimNode } from '../simulator/cluster.js';
import { byTier } from '../support/tier.js';
import { SimFixture } from '../unit/cluster/node/sim-fixture.js';

const CHANGES = ['open', 'makeDirectory', 'rename', 'remove', 'syncDirectory', 'write', 'sync', 'truncate'];

const recover = (fixture: SimFixture, node: SimNode, confirm: boolean) =>
  fixture.settled(node.node!.recoverNode(node.name, confirm, {}), 60_000);

/**
 * After a crash during `gearmesh cluster recover` the command only has to be run again. Each round kills the node before a
 * different operation that changes its disk. Every second round is a power loss.
 */
describe('an interrupted recovery', () => {
  it('can be repeated from any step: setting data aside, snapshot, log, identity', async () => {
    const first = await SimFixture.started(38);
    for (let i = 0; i < 5; i++) await first.submit(first.leader);
    await first.until(() => first.agree());
    await first.until(() => first.cluster.nodes.every((node) => !node.disk.hasUnsynced));
    for (const node of first.cluster.nodes) node.kill();
    const { disk } = first.cluster.nodes[0]!;
    for (let at = 1, isDone = false; !isDone; at += byTier(3, 1)) {
      const fixture = new SimFixture(100 + at);
      const [n1] = fixture.cluster.nodes as [SimNode];
      n1.disk = disk.copy();
      const begin = async (): Promise<void> => {
        void n1.start();
        await fixture.until(() => n1.node !== null && n1.node.phase !== 'starting');
      };
      await begin();
      // A call with `confirm` false changes nothing. Changes are counted from the moment at which the node knows
      // that no other node is reachable.
      await recover(fixture, n1, false);
      const before = n1.disk.before!;
      let changes = 0;
      n1.disk.before = async (operation) => {
        if (CHANGES.includes(operation.kind) && ++changes === at) n1.kill(at % 2 === 0);
        else await before(operation);
      };
      let answered = false;
      n1.node!.recoverNode('n1', true, {}).then(
        () => {
          answered = true;
        },
        () => {},
      );
      await fixture.until(() => changes >= at || answered, 60_000);
      isDone = answered;
      if (isDone) {
        expect(at).toBeGreaterThan(40);
        break;
      }
      await begin();
      await fixture.pass(1_000);
      if (n1.node!.engine?.acceptsBatches !== true) await recover(fixture, n1, true);
      expect(fixture.core(n1).counts().jobs, `crashed at change ${at}`).toBe(5);
      expect(n1.fatal).toBeNull();
    }
  });
});
