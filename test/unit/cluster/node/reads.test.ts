import { beforeEach, describe, expect, it } from 'vitest';
import { LinearizableReads } from '../../../../src/cluster/node/replication/linearizable-reads.js';
import type { World } from '../../../simulator/world.js';
import { newWorld, pass } from './parts.js';

describe('a linearizable read', () => {
  let world: World;
  let applied: number;
  let hasLeader: boolean;
  let requests: string[];
  let turns: number;
  let reads: LinearizableReads;
  let results: string[];

  beforeEach(() => {
    world = newWorld();
    applied = 5;
    hasLeader = true;
    requests = [];
    turns = 0;
    results = [];
    reads = new LinearizableReads({
      clock: world.clock(0),
      appliedIndex: () => applied,
      readIndex: (context) => {
        if (hasLeader) requests.push(context);
        return hasLeader;
      },
      scheduleTurn: () => {
        turns += 1;
      },
    });
  });

  function read(name: string, signal?: AbortSignal): void {
    reads.linearizable(signal).then(
      () => results.push(name),
      (error: { code: string }) => results.push(`${name} ${error.code}`),
    );
  }

  it('rule: fast failover - reads use the quorum: they wait for the index that a majority confirmed', async () => {
    read('a');
    reads.flush();
    reads.confirmed([{ context: requests[0]!, index: 7 }]);
    await pass(world, 1);
    expect(results).toEqual([]);
    applied = 7;
    reads.applied(7);
    await pass(world, 1);
    expect(results).toEqual(['a']);
  });

  it('shares its request only with reads of the same turn', async () => {
    read('a');
    read('b');
    reads.flush();
    read('late');
    expect(requests).toHaveLength(1);
    reads.confirmed([{ context: requests[0]!, index: 5 }]);
    await pass(world, 1);
    expect(results).toEqual(['a', 'b']);
    reads.flush();
    reads.confirmed([{ context: requests[1]!, index: 5 }]);
    await pass(world, 1);
    expect(results).toEqual(['a', 'b', 'late']);
  });

  it('is requested again once there is a leader', async () => {
    hasLeader = false;
    read('a');
    reads.flush();
    const before = turns;
    await pass(world, 300);
    expect(turns).toBeGreaterThan(before);
    hasLeader = true;
    reads.flush();
    expect(requests).toHaveLength(1);
  });

  it('that was aborted sends no request', async () => {
    hasLeader = false;
    const call = new AbortController();
    read('a', call.signal);
    call.abort();
    await pass(world, 1);
    expect(results).toEqual(['a NO_LEADER']);
    hasLeader = true;
    reads.flush();
    expect(requests).toEqual([]);
  });

  it('fails when the node stops', async () => {
    read('sent');
    reads.flush();
    read('next');
    reads.atLeast(9, undefined).catch(() => results.push('at least'));
    reads.close();
    await pass(world, 1);
    expect(results.sort()).toEqual(['at least', 'next SHUTTING_DOWN', 'sent SHUTTING_DOWN']);
  });
});
