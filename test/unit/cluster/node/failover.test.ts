import { beforeEach, describe, expect, it } from 'vitest';
import { Failover } from '../../../../src/cluster/node/replication/failover.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import type { World } from '../../../simulator/world.js';
import { newWorld, pass } from './parts.js';

describe('fast failover', () => {
  let world: World;
  let standing: { leader: string; term: number };
  let reachable: boolean;
  let isSick: boolean;
  /** The other voters; null: this node has no vote. */
  let voters: readonly string[] | null;
  /** Answer of the other follower; null: it does not answer. */
  let report: unknown;
  let clockOff: boolean;
  let campaigns: number[];
  let failover: Failover;

  beforeEach(() => {
    world = newWorld();
    standing = { leader: 'n1', term: 3 };
    reachable = false;
    isSick = false;
    voters = ['n1', 'n3'];
    report = { lost: true, lastTerm: 3, lastIndex: 10 };
    clockOff = false;
    campaigns = [];
    failover = new Failover({
      cluster: {
        ownName: 'n2',
        get otherVoters() {
          return voters;
        },
        get leaderName() {
          return standing.leader;
        },
        get term() {
          return standing.term;
        },
      },
      clock: world.clock(0),
      random: world.random,
      log: SILENT_LOG,
      requests: {
        request: () => (report === null ? Promise.reject(new Error('no answer')) : Promise.resolve(report)),
      } as never,
      probe: async () => reachable,
      isSick: () => isSick,
      lastLog: () => ({ term: 3, index: 10 }),
      clockOff: () => clockOff,
      campaign: () => {
        campaigns.push(world.now);
        standing = { leader: 'n2', term: 4 };
      },
    });
  });

  it('rule: fast failover - a follower campaigns within milliseconds if a majority cannot reach the leader', async () => {
    failover.peerLost('n1');
    await pass(world, 200);
    expect(campaigns).toHaveLength(1);
    expect(campaigns[0]).toBeLessThan(50);
  });

  it('rule: fast failover - no campaign if the leader can be reached again', async () => {
    reachable = true;
    failover.peerLost('n1');
    await pass(world, 2_000);
    expect(campaigns).toEqual([]);
  });

  it('rule: fast failover - no campaign if only this node has lost the leader', async () => {
    report = { lost: false, lastTerm: 3, lastIndex: 10 };
    failover.peerLost('n1');
    await pass(world, 2_000);
    report = null;
    failover.peerLost('n1');
    await pass(world, 2_000);
    expect(campaigns).toEqual([]);
  });

  it.each(['lost', { lost: 'yes', lastTerm: 3, lastIndex: 10 }, { lost: true, lastTerm: 3 }])(
    'does not count the malformed answer %j for the majority',
    async (answer) => {
      report = answer;
      failover.peerLost('n1');
      await pass(world, 2_000);
      expect(campaigns).toEqual([]);
    },
  );

  it('replaces a sick leader whose report has reached only this node, if a majority answers', async () => {
    [reachable, isSick, report] = [true, true, null];
    failover.peerReported('n1');
    await pass(world, 2_000);
    expect(campaigns).toEqual([]);
    report = { lost: false, lastTerm: 3, lastIndex: 10 };
    failover.peerReported('n1');
    await pass(world, 200);
    expect(campaigns).toHaveLength(1);
  });

  it('does not campaign if the node stops while it probes the leader', async () => {
    failover.peerLost('n1');
    failover.stop();
    await pass(world, 3_000);
    failover.peerLost('n1');
    await pass(world, 3_000);
    expect(campaigns).toEqual([]);
  });

  it('does not start for a lost follower, or at a node without a vote', async () => {
    failover.peerLost('n3');
    await pass(world, 2_000);
    voters = null;
    failover.peerLost('n1');
    await pass(world, 2_000);
    expect(campaigns).toEqual([]);
  });

  it('rule: fast failover - the node with the newest log campaigns first', async () => {
    report = { lost: true, lastTerm: 3, lastIndex: 11 };
    failover.peerLost('n1');
    await pass(world, 20);
    expect(campaigns).toEqual([]);
    await pass(world, 200);
    expect(campaigns).toHaveLength(1);
  });

  it('lets a node with an accurate clock campaign first if the logs are equal', async () => {
    clockOff = true;
    failover.peerLost('n1');
    await pass(world, 20);
    expect(campaigns).toEqual([]);
    await pass(world, 200);
    expect(campaigns).toHaveLength(1);
  });

  it('lets the node whose name sorts first campaign first if both clocks are off', async () => {
    clockOff = true;
    report = { lost: true, lastTerm: 3, lastIndex: 10, clockOff: true };
    failover.peerLost('n1');
    await pass(world, 20);
    expect(campaigns).toHaveLength(1);
  });

  it('does not campaign once there is another leader', async () => {
    report = { lost: true, lastTerm: 4, lastIndex: 11 };
    failover.peerLost('n1');
    await pass(world, 10);
    standing = { leader: 'n3', term: 4 };
    await pass(world, 2_000);
    expect(campaigns).toEqual([]);
  });

  it('rule: fast failover - no second campaign within 2 s', async () => {
    failover.peerLost('n1');
    await pass(world, 200);
    standing = { leader: 'n1', term: 5 };
    failover.peerLost('n1');
    await pass(world, 1_000);
    expect(campaigns).toHaveLength(1);
    await pass(world, 1_000);
    failover.peerLost('n1');
    await pass(world, 200);
    expect(campaigns).toHaveLength(2);
  });
});
