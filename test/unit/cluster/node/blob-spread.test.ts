import { describe, expect, it } from 'vitest';
import type { Membership } from '../../../../src/cluster/consensus/index.js';
import { Spread } from '../../../../src/cluster/node/blobs/spread.js';
import { type BlobSource, BlobTransfers } from '../../../../src/cluster/node/blobs/transfers.js';
import type { PeerFrame } from '../../../../src/cluster/peer/types.js';
import { World } from '../../../simulator/world.js';

const NO_MEMBERS: Membership = { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false };

/** Members n1 to n9, with the Raft ids 1 to 9. */
const MEMBERS = Array.from({ length: 9 }, (_, i) => ({
  name: `n${i + 1}`,
  diskId: '',
  raftId: i + 1,
  peer: '',
}));

/** A node with Raft id 1 and connections that the test controls. */
class Fixture {
  readonly world = new World(1, () => {});
  readonly sent: { readonly to: string; readonly frame: PeerFrame }[] = [];
  readonly away = new Set<string>();
  membership = NO_MEMBERS;
  changes = 0;
  readonly transfers: BlobTransfers;
  readonly spread: Spread;
  readonly source: BlobSource = {
    id: 'ab'.repeat(16),
    announced: 40 * 131_072,
    chunks: 40,
    end: { size: 40 * 131_072, digest: Buffer.alloc(32) },
    read: async () => Buffer.alloc(131_072),
  };

  constructor(voters: readonly number[], outgoing: readonly number[] = []) {
    this.membership = { ...NO_MEMBERS, voters, outgoing };
    const transport = {
      send: (to: string, _: string, frame: PeerFrame) => {
        this.sent.push({ to, frame });
        return true;
      },
      isConnected: (name: string) => !this.away.has(name),
    };
    const clock = this.world.clock(0);
    this.transfers = new BlobTransfers({
      ownName: 'n1',
      transport,
      clock,
      accept: () => Promise.reject(new Error('unexpected blob')),
      serve: () => Promise.reject(new Error('unexpected request')),
    });
    this.spread = new Spread(
      {
        clock,
        transport,
        transfers: this.transfers,
        raftId: 1,
        membership: () => this.membership,
        cluster: { members: MEMBERS },
      },
      this.source,
      () => {
        this.changes += 1;
      },
    );
  }

  /** Names of the nodes to which the blob was sent, in order. */
  get puts(): string[] {
    return this.sent.flatMap(({ to, frame }) => (frame.type === 'blob-put' ? [to] : []));
  }

  transferOf(name: string): number {
    for (const { to, frame } of this.sent.toReversed()) {
      if (to === name && frame.type === 'blob-put') return frame.transfer;
    }
    throw new Error(`nothing was sent to ${name}`);
  }

  /** Lets a node confirm that it has written `count` chunks. */
  taken(name: string, count: number, sealed = false): void {
    const transfer = this.transferOf(name);
    this.transfers.frame(name, { type: 'blob-taken', transfer, fetch: false, count, sealed });
  }

  pieces(name: string): number {
    return this.sent.filter(({ to, frame }) => to === name && frame.type === 'blob-piece').length;
  }

  async rest(): Promise<void> {
    await this.world.run(this.world.now + 100, () => false);
  }
}

describe('a blob that is sent to the voters', () => {
  it('counts as stored once a majority of the current voters has sealed it', async () => {
    const fixture = new Fixture([1, 2, 3, 4, 5]);
    fixture.spread.startStreams();
    expect(fixture.puts).toEqual(['n2', 'n3', 'n4', 'n5']);
    fixture.taken('n2', 40, true);
    fixture.taken('n3', 40, true);
    expect(fixture.spread.isCounted).toBe(false);
    fixture.spread.sealedHere = true;
    expect(fixture.spread.isCounted).toBe(true);
    // Of the new voters, only this node has the blob.
    fixture.membership = { ...NO_MEMBERS, voters: [1, 4, 5] };
    expect(fixture.spread.isCounted).toBe(false);
    fixture.taken('n5', 40, true);
    expect(fixture.spread.isCounted).toBe(true);
  });

  it('counts as stored in a joint membership only with a majority of both the old and the new voters', () => {
    const fixture = new Fixture([1, 2, 4], [1, 2, 3]);
    fixture.spread.sealedHere = true;
    fixture.spread.startStreams();
    expect(fixture.puts).toEqual(['n2', 'n4', 'n3']);
    fixture.taken('n4', 40, true);
    expect(fixture.spread.isCounted).toBe(false);
    fixture.taken('n3', 40, true);
    expect(fixture.spread.isCounted).toBe(true);
  });

  it('does not count the local copy towards the majority if this node has no vote', () => {
    const fixture = new Fixture([2, 3]);
    fixture.spread.sealedHere = true;
    fixture.spread.startStreams();
    fixture.taken('n2', 40, true);
    expect(fixture.spread.isCounted).toBe(false);
    fixture.taken('n3', 40, true);
    expect(fixture.spread.isCounted).toBe(true);
  });

  it('is sent at most 16 chunks ahead of the confirmations of each node, and reports how many chunks a majority has', async () => {
    const fixture = new Fixture([1, 2, 3]);
    fixture.spread.startStreams();
    await fixture.rest();
    expect([fixture.pieces('n2'), fixture.pieces('n3')]).toEqual([16, 16]);
    expect(fixture.spread.majorityChunks).toBe(0);
    fixture.taken('n2', 10);
    await fixture.rest();
    expect([fixture.pieces('n2'), fixture.pieces('n3')]).toEqual([26, 16]);
    expect(fixture.spread.majorityChunks).toBe(10);
    // If a node confirms more chunks than were sent, only the sent ones count.
    fixture.taken('n2', 1_000);
    expect(fixture.spread.majorityChunks).toBe(26);
  });

  it('is sent to a node that connects later, and sent again a second after a node has stopped its stream', async () => {
    const fixture = new Fixture([1, 2, 3]);
    fixture.away.add('n3');
    fixture.spread.startStreams();
    expect(fixture.puts).toEqual(['n2']);
    const stop = {
      type: 'blob-stop',
      transfer: fixture.transferOf('n2'),
      fetch: false,
      reason: 'full',
    } as const;
    fixture.transfers.frame('n2', stop);
    fixture.away.delete('n3');
    fixture.spread.startStreams();
    expect(fixture.puts).toEqual(['n2', 'n3']);
    await fixture.world.run(fixture.world.now + 1_001, () => false);
    fixture.spread.startStreams();
    expect(fixture.puts).toEqual(['n2', 'n3', 'n2']);
  });

  it('is no longer sent to slow nodes once a majority has it, while streams that are almost complete continue', async () => {
    const fixture = new Fixture([1, 2, 3, 4]);
    fixture.spread.startStreams();
    await fixture.rest();
    fixture.taken('n2', 16);
    await fixture.rest();
    expect(fixture.spread.linger()).toBe(true);
    const stopped = () => fixture.sent.flatMap(({ to, frame }) => (frame.type === 'blob-stop' ? [to] : []));
    expect(stopped()).toEqual(['n3', 'n4']);
    await fixture.world.run(fixture.world.now + 10_200, () => false);
    fixture.transfers.checkTimeouts();
    expect(stopped()).toEqual(['n3', 'n4', 'n2']);
    expect(fixture.spread.linger()).toBe(false);
  });
});
