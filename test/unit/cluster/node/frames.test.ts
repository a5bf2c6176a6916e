import { beforeEach, describe, expect, it } from 'vitest';
import type { PeerFrame } from '../../../../src/cluster/peer/types.js';
import { encodeNodeUp } from '../../../../src/cluster/state/index.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { SimFixture } from './sim-fixture.js';

/**
 * Goal: a malformed frame closes the connection of its sender and does not stop the node. Batches and events are accepted only
 * from members.
 */
describe('a frame from another node', () => {
  let fixture: SimFixture;
  let sender: SimNode;
  let receiver: SimNode;

  beforeEach(async () => {
    fixture = await SimFixture.started(21);
    receiver = fixture.leader;
    sender = fixture.follower;
  });

  const up = encodeNodeUp({ name: 'n9', nonce: 1, grpc: '', http: '', version: '0' });
  const bytes = Buffer.of(255, 0, 1);

  it.each<[string, PeerFrame]>([
    ['events that are cut off', { type: 'events', bytes: Buffer.of(3, 1, 2) }],
    ['a snapshot without a message', { type: 'piece', transfer: 1, piece: 0, last: false, body: ['x'] }],
    ['a batch of random bytes', { type: 'batch', incarnation: 1, number: 1, bytes }],
    ['a batch of random bytes before any incarnation', { type: 'batch', incarnation: 0, number: 0, bytes }],
    ['the NodeUp of another node', { type: 'batch', incarnation: 0, number: 0, bytes: up }],
  ])('with %s closes only the connection', async (_, frame) => {
    const transport = fixture.cluster.network.runningTransport(sender.name)!;
    expect(transport.send(receiver.name, 'data', frame)).toBe(true);
    await fixture.until(() =>
      fixture.lines.some((line) => line.includes(`${receiver.name} lost ${sender.name} closed`)),
    );
    await fixture.until(() => transport.isConnected(receiver.name));
    await fixture.submit(sender);
    await fixture.until(() => fixture.agree());
    for (const node of fixture.cluster.nodes) expect(node.fatal).toBeNull();
  });

  it('is ignored if it contains a batch or events and its sender is not a member', async () => {
    const before = fixture.fingerprint(receiver);
    const stranger: PeerFrame = { type: 'batch', incarnation: 0, number: 0, bytes: up };
    receiver.node!.engine!.receiveFrame('n9', stranger);
    receiver.node!.engine!.receiveFrame('n9', { type: 'events', bytes: Buffer.of(3, 1, 2) });
    await fixture.pass(1_000);
    expect(fixture.fingerprint(receiver)).toBe(before);
    expect(fixture.core(receiver).nodes()).toHaveLength(3);
  });
});
