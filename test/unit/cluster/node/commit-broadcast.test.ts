import { beforeEach, describe, expect, it } from 'vitest';
import type { PeerProgress, RaftId } from '../../../../src/cluster/consensus/types.js';
import { CommitBroadcast } from '../../../../src/cluster/node/replication/commit-broadcast.js';
import type { World } from '../../../simulator/world.js';
import { newWorld, pass, status } from './parts.js';

describe('a new commit index', () => {
  let world: World;
  let commitBroadcast: CommitBroadcast;
  /** Followers to which a new commit index is sent at once; null: all followers. */
  let prompt: RaftId[] | null;
  let isUnsent: boolean;
  let sentMs: number[];
  let attached: Record<string, boolean | null>;
  const progress = [1, 2, 3].map(
    (id): PeerProgress => ({ id, match: 0, next: 1, state: 'replicate', active: true, learner: false }),
  );
  const standing = { id: 1, progress };

  beforeEach(() => {
    world = newWorld();
    [prompt, isUnsent, sentMs, attached] = [[], false, [], { n2: false, n3: false }];
    commitBroadcast = new CommitBroadcast({
      clock: world.clock(0),
      consensus: {
        setPromptFollowers: (ids) => {
          prompt = ids === null ? null : [...ids].sort();
        },
        get isCommitUnsent() {
          return isUnsent;
        },
        sendCommit: () => sentMs.push(world.now),
      },
      board: {
        of: (name) => {
          const isAttached = attached[name];
          return typeof isAttached === 'boolean'
            ? { status: status({ attached: isAttached }), atMs: 0 }
            : null;
        },
      },
      cluster: { nameOf: (id) => `n${id}` },
      scheduleTurn: () => {
        isUnsent = false;
      },
    });
  });

  it('is sent at once to followers that have clients or workers, or an unknown status', () => {
    commitBroadcast.chooseFollowers(standing);
    expect(prompt).toEqual([]);
    attached = { n2: true, n3: false };
    commitBroadcast.chooseFollowers(standing);
    expect(prompt).toEqual([2]);
    attached = { n2: false, n3: null };
    commitBroadcast.chooseFollowers(standing);
    expect(prompt).toEqual([3]);
  });

  it('is sent at once to all followers by a new leader', () => {
    commitBroadcast.chooseFollowers(standing);
    commitBroadcast.chooseFollowers({ id: 1, progress: [] });
    expect(prompt).toBeNull();
  });

  it('is sent at once to a follower that has recently sent a batch', async () => {
    commitBroadcast.chooseFollowers(standing);
    commitBroadcast.batchReceived('n3');
    expect(prompt).toEqual([3]);
    await pass(world, 900);
    commitBroadcast.chooseFollowers(standing);
    expect(prompt).toEqual([3]);
    await pass(world, 1_100);
    commitBroadcast.chooseFollowers(standing);
    expect(prompt).toEqual([]);
  });

  it('is sent to the other followers after 5 ms if no entry is sent before', async () => {
    isUnsent = true;
    commitBroadcast.check();
    commitBroadcast.check();
    await pass(world, 4);
    expect(sentMs).toEqual([]);
    await pass(world, 100);
    expect(sentMs).toEqual([5]);
  });

  it('is not sent again if it was already sent with an entry', async () => {
    isUnsent = true;
    commitBroadcast.check();
    isUnsent = false;
    await pass(world, 100);
    expect(sentMs).toEqual([]);
  });
});
