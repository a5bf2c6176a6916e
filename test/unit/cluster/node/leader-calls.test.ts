import { describe, expect, it } from 'vitest';
import { errorFromWire, errorToWire } from '../../../../src/cluster/node/replication/wire-error.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { SimFixture } from './sim-fixture.js';

/**
 * Goal: calls that only the leader can execute have the same result through every node, and their outcome is
 * reported correctly (docs/using/guarantees.md, promise 5).
 */
function transfer(node: SimNode, to: string, signal?: AbortSignal) {
  return node.node!.transferLeadership(to, signal === undefined ? {} : { signal });
}

/** Restarts a node with an empty disk. Resolves once the node has found the others. */
async function wipe(fixture: SimFixture, node: SimNode): Promise<void> {
  node.kill(true);
  node.wipe();
  void node.start();
  await fixture.until(() => node.node?.phase === 'forming');
  await fixture.pass(500);
}

describe('a transfer of leadership', () => {
  it('to an unknown node is rejected in the same way by the leader and by a follower', async () => {
    const fixture = await SimFixture.started(3);
    for (const node of [fixture.leader, fixture.follower]) {
      const error = await fixture.settled(transfer(node, 'nope').catch((thrown: unknown) => thrown));
      expect(error).toBeInstanceOf(GearmeshError);
      expect(error).toMatchObject({ code: 'NOT_FOUND', outcome: 'NOT_APPLIED' });
      expect((error as Error).message).toBe('nope is not a member that can become leader');
    }
  });

  it('returns a revision, and a read with that revision shows the new leader at any node', async () => {
    const fixture = await SimFixture.started(3);
    const [target, through] = fixture.others(fixture.leader);
    const done = await fixture.settled(transfer(through, target.name));
    expect(done.leader).toBe(target.name);
    for (const node of fixture.cluster.nodes) {
      const read = { consistency: 'eventual', minRevision: done.revision } as const;
      expect((await fixture.settled(node.node!.cluster(read))).leader).toBe(target.name);
    }
  });

  it.each(['the leader', 'a follower'])(
    'has an unknown outcome if it has begun and does not succeed, through %s',
    async (who) => {
      const fixture = await SimFixture.started(3);
      const { leader } = fixture;
      const [target, other] = fixture.others(leader);
      // The target receives no messages from the leader, so it cannot take over.
      fixture.cluster.network.cut(leader.name, target.name);
      const begun = transfer(who === 'the leader' ? leader : other, target.name).catch(
        (error: unknown) => error,
      );
      expect(await fixture.settled(begun)).toMatchObject({ code: 'OUTCOME_UNKNOWN', outcome: 'UNKNOWN' });
    },
  );

  it('through a follower ends when its caller aborts the call', async () => {
    const fixture = await SimFixture.started(3);
    const { leader } = fixture;
    const [target, other] = fixture.others(leader);
    fixture.cluster.network.cut(leader.name, target.name);
    const call = new AbortController();
    const begun = transfer(other, target.name, call.signal).catch((error: unknown) => error);
    await fixture.pass(200);
    call.abort();
    expect(await fixture.settled(begun, 100)).toMatchObject({ code: 'OUTCOME_UNKNOWN', outcome: 'UNKNOWN' });
  });

  it('without a leader ends at once when its caller aborts the call, with the outcome NOT_APPLIED', async () => {
    const fixture = await SimFixture.started(3);
    const [alone, ...others] = fixture.cluster.nodes as [SimNode, SimNode, SimNode];
    for (const other of others) {
      fixture.cluster.network.cut(alone.name, other.name);
      fixture.cluster.network.cut(other.name, alone.name);
    }
    await fixture.pass(5_000);
    const call = new AbortController();
    const begun = transfer(alone, '', call.signal).catch((error: unknown) => error);
    await fixture.pass(105);
    call.abort();
    expect(await fixture.settled(begun, 2)).toMatchObject({ code: 'NO_LEADER', outcome: 'NOT_APPLIED' });
  });

  it('has an unknown outcome if the answer of the leader is incomplete', async () => {
    const fixture = await SimFixture.started(3);
    Object.assign(fixture.leader.node!, { transferLeadership: async () => ({ leader: 'n1', term: 2 }) });
    await expect(fixture.settled(transfer(fixture.follower, ''))).rejects.toMatchObject({
      code: 'INTERNAL',
      outcome: 'UNKNOWN',
      message: "the leader's answer has no revision",
    });
  });

  it('has the outcome NOT_APPLIED if the node has no connection to the leader', async () => {
    const fixture = await SimFixture.started(3);
    const { follower } = fixture;
    const before = fixture.leader.name;
    fixture.cluster.network.runningTransport(follower.name)!.drop(before, 'closed');
    const error = await fixture.settled(transfer(follower, '').catch((thrown: unknown) => thrown));
    expect(error).toMatchObject({ code: 'NO_LEADER', outcome: 'NOT_APPLIED' });
  });
});

describe('the replacement of a node', () => {
  it('reports the same steps through a follower as at the leader', async () => {
    const lines: string[][] = [];
    for (const who of ['leader', 'follower'] as const) {
      const fixture = await SimFixture.started(3);
      const [wiped, other] = fixture.others(fixture.leader);
      await wipe(fixture, wiped);
      const steps: string[] = [];
      const through = who === 'leader' ? fixture.leader : other;
      const replaced = through.node!.changeMembers({ kind: 'replace', names: [wiped.name] }, {}, (line) =>
        steps.push(line),
      );
      expect((await fixture.settled(replaced, 30_000)).revision).toBeGreaterThan(0);
      // The reported progress of the new disk depends on the time of the report.
      const comparable = steps.map((line) =>
        line.replaceAll(/[0-9a-f]{16,}/g, 'DISK').replaceAll(/\d+ % of \d+ log/g, 'N % of N log'),
      );
      lines.push(comparable.filter((line, i) => line !== comparable[i - 1]));
    }
    const [atLeader, through] = lines as [string[], string[]];
    expect(atLeader.length).toBeGreaterThan(3);
    expect(through[0]).toMatch(/^forwarded to the leader n\d$/);
    expect(through.slice(1)).toEqual(atLeader);
  });

  it('has an unknown outcome if its caller aborts the call at a follower after it has begun', async () => {
    const fixture = await SimFixture.started(3);
    const [wiped, other] = fixture.others(fixture.leader);
    await wipe(fixture, wiped);
    const call = new AbortController();
    const steps: string[] = [];
    const replaced = other
      .node!.changeMembers({ kind: 'replace', names: [wiped.name] }, { signal: call.signal }, (line) =>
        steps.push(line),
      )
      .catch((error: unknown) => error);
    await fixture.until(() => steps.length > 1);
    call.abort();
    expect(await fixture.settled(replaced)).toMatchObject({ code: 'CANCELLED', outcome: 'UNKNOWN' });
  });

  it('waits a limited time for a node that is being started', async () => {
    const fixture = await SimFixture.started(3);
    const [wiped] = fixture.others(fixture.leader);
    wiped.kill(true);
    wiped.wipe();
    await fixture.pass(500);
    const replace = () =>
      fixture.leader.node!.changeMembers({ kind: 'replace', names: [wiped.name] }, {}, () => {});
    const refused = replace().catch((error: unknown) => error);
    expect(await fixture.settled(refused, 10_000)).toMatchObject({
      code: 'WRONG_STATE',
      outcome: 'NOT_APPLIED',
    });
    const replaced = replace();
    await fixture.pass(1_000);
    void wiped.start();
    expect((await fixture.settled(replaced, 30_000)).revision).toBeGreaterThan(0);
  });

  it('that is not a member is rejected in the same way by every node', async () => {
    const fixture = await SimFixture.started(3);
    for (const node of [fixture.leader, fixture.follower]) {
      const replaced = node
        .node!.changeMembers({ kind: 'replace', names: ['nope'] }, {}, () => {})
        .catch((error: unknown) => error);
      expect(await fixture.settled(replaced)).toMatchObject({ code: 'NOT_FOUND', outcome: 'NOT_APPLIED' });
    }
  });
});

describe('a call that is refused after its first step has an unknown outcome', () => {
  const stop = (): never => {
    throw new GearmeshError('SHUTTING_DOWN');
  };
  const unknown = { code: 'SHUTTING_DOWN', outcome: 'UNKNOWN' };

  it('in a transfer of leadership', async () => {
    const fixture = await SimFixture.started(3);
    const { leader } = fixture;
    const moved = transfer(leader, '').catch((error: unknown) => error);
    await new Promise(setImmediate);
    Object.assign(leader.node!, { requireServing: stop });
    expect(await fixture.settled(moved)).toMatchObject(unknown);
  });

  it('in a replacement', async () => {
    const fixture = await SimFixture.started(3);
    const { leader, follower } = fixture;
    await wipe(fixture, follower);
    const stopAtLearner = (line: string): unknown => line.endsWith('is a learner') && stop();
    const replaced = leader.node!.changeMembers(
      { kind: 'replace', names: [follower.name] },
      {},
      stopAtLearner,
    );
    expect(
      await fixture.settled(
        replaced.catch((error: unknown) => error),
        30_000,
      ),
    ).toMatchObject(unknown);
  });

  it('in a change of the members that has lost its leader', async () => {
    const fixture = await SimFixture.started(3);
    const { leader, follower } = fixture;
    const lines: string[] = [];
    const added = follower.node!.changeMembers({ kind: 'add', names: ['n4'] }, {}, (line) =>
      lines.push(line),
    );
    await fixture.until(() => lines.length > 0);
    leader.kill(false);
    Object.assign(follower.node!, { requireServing: stop });
    expect(
      await fixture.settled(
        added.catch((error: unknown) => error),
        30_000,
      ),
    ).toMatchObject(unknown);
  });
});

describe('an error from another node', () => {
  it('arrives unchanged', () => {
    const error = new GearmeshError('LIMIT_REACHED', {
      message: 'full',
      outcome: 'UNKNOWN',
      metadata: { limit: 'jobs-max', value: '7' },
      violations: [{ field: 'node', description: 'is required' }],
      retryAfterMs: 5,
    });
    const { reason, body } = errorToWire(error);
    expect(errorFromWire(reason, body)).toEqual(error);
  });

  it.each([
    ['a text', 'boom'],
    ['a code that this version does not know', { code: 'toString', outcome: 'NOT_APPLIED' }],
    ['nothing', null],
  ])('that is %s counts as an internal error with an unknown outcome', (_, body) => {
    expect(errorFromWire('boom', body)).toMatchObject({
      code: 'INTERNAL',
      outcome: 'UNKNOWN',
      message: 'boom',
    });
  });

  it('may consist of a code alone', () => {
    const error = { code: 'NOT_FOUND', outcome: 'UNKNOWN', metadata: {}, violations: [] };
    expect(errorFromWire('gone', { code: 'NOT_FOUND' })).toMatchObject(error);
  });

  it('contains only fields of the expected types', () => {
    const body = { code: 'NOT_FOUND', outcome: 3, metadata: { a: 1, b: 'c' }, violations: [7, null, {}] };
    expect(errorFromWire('gone', body)).toMatchObject({
      outcome: 'UNKNOWN',
      metadata: { b: 'c' },
      violations: [],
      retryAfterMs: undefined,
    });
  });
});
