import { describe, expect, it } from 'vitest';
import type { SimNode } from '../../../simulator/cluster.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

/** Size of a block of the log. The first one has the header of the segment. Each write batch begins in a new block. */
const BLOCK = 4096;

/**
 * Goal: a node with damaged data neither serves it nor votes with it. Whole nodes in virtual time; `test/fault/damage.test.ts`
 * tests processes.
 */
describe('a log that was damaged on disk', () => {
  /** Returns a cluster with a stopped follower that has log entries on its disk. `old`: Raft id of that follower. */
  async function stopped(): Promise<{
    fixture: SimFixture;
    broken: SimNode;
    ids: string[];
    old: number;
    log: string;
  }> {
    const fixture = await SimFixture.started(5);
    const broken = fixture.follower;
    const ids: string[] = [];
    for (let i = 0; i < 20; i++) ids.push(await fixture.submit(fixture.leader));
    await fixture.until(() => fixture.agree());
    await fixture.until(() => !broken.disk.hasUnsynced);
    const old = fixture.raftId(broken);
    broken.kill();
    const log = broken.disk.paths().filter((path) => path.includes('/wal/'))[0]!;
    return { fixture, broken, ids, old, log };
  }

  /** Records the Raft ids of the senders of all Raft messages from now on. */
  function recordSenders(fixture: SimFixture): number[] {
    const senders: number[] = [];
    fixture.cluster.network.onSend = (frame) => {
      if (frame.type === 'raft') senders.push(...frame.messages.map(({ from }) => from));
    };
    return senders;
  }

  it('rule: damage - after damage to synced data, a node never votes, campaigns or acknowledges under its old Raft id', async () => {
    const { fixture, broken, old, log } = await stopped();
    broken.disk.flipBit(log, 3 * BLOCK + 60);
    const senders = recordSenders(fixture);
    void broken.start();
    await fixture.until(() => broken.node?.phase === 'forming');
    // Only one intact node keeps running. It would have a majority if votes or acknowledgements of the damaged node counted.
    const [left, lost] = fixture.others(broken);
    lost.kill();
    let acknowledged = false;
    const asked = left.node!.submit('default', [jobSpec({ id: left.node!.newJobId() })], {
      allOrNothing: false,
    });
    asked.then(
      () => {
        acknowledged = true;
      },
      () => {},
    );
    await fixture.pass(20_000);
    expect(acknowledged).toBe(false);
    expect(left.node!.engine!.acceptsBatches).toBe(false);
    expect(senders).not.toContain(old);
    expect(broken.node!.phase).toBe('forming');
    // The same holds after another start.
    broken.kill();
    void broken.start();
    await fixture.pass(5_000);
    expect(senders).not.toContain(old);
    expect(broken.node!.phase).toBe('forming');
  });

  it('rule: damage - a node with a damaged snapshot page sets its data aside and joins as a new one', async () => {
    const { fixture, broken, ids, old } = await stopped();
    const pack = broken.disk.paths().find((path) => path.includes('/snapshots/pack-'))!;
    const { length } = broken.disk.contentOf(pack);
    broken.disk.flipBit(pack, length >> 1);
    const senders = recordSenders(fixture);
    void broken.start();
    await fixture.until(() => broken.node?.phase === 'forming');
    expect(broken.fatal).toBeNull();
    expect(fixture.lines.join('\n')).toContain('the newest snapshot is damaged');
    expect(broken.disk.paths().some((path) => path.includes('/damaged-'))).toBe(true);
    await fixture.pass(2_000);
    expect(senders).not.toContain(old);
    await fixture.settled(
      fixture.leader.node!.changeMembers({ kind: 'replace', names: [broken.name] }, {}, () => {}),
      30_000,
    );
    await fixture.until(() => fixture.agree());
    for (const id of ids) expect(fixture.core(broken).findJob('default', id)).not.toBeNull();
  });

  it('rule: damage - the node joins again as a learner with a new Raft id, and then gets a vote', async () => {
    const { fixture, broken, ids, old, log } = await stopped();
    broken.disk.flipBit(log, 3 * BLOCK + 60);
    void broken.start();
    await fixture.until(() => broken.node?.phase === 'forming');
    await fixture.pass(500);
    const learners = new Set<number>();
    let isDone = false;
    const replaced = fixture.leader.node!.changeMembers(
      { kind: 'replace', names: [broken.name] },
      {},
      () => {},
    );
    void replaced.finally(() => {
      isDone = true;
    });
    await fixture.until(() => {
      for (const id of fixture.leader.node!.booted!.consensus.status().membership.learners) learners.add(id);
      return isDone;
    }, 30_000);
    await replaced;
    expect([...learners]).toEqual([fixture.raftId(broken)]);
    expect(fixture.raftId(broken)).not.toBe(old);
    expect(fixture.voters()).toContain(fixture.raftId(broken));
    expect(fixture.voters()).not.toContain(old);
    await fixture.until(() => fixture.agree());
    for (const id of ids) expect(fixture.core(broken).findJob('default', id)).not.toBeNull();
  });

  it('rule: damage - a torn tail that was never synced is cut off, and the node keeps its identity', async () => {
    const { fixture, broken, ids, old, log } = await stopped();
    const content = broken.disk.contentOf(log);
    let end = content.length;
    while (content.subarray(end - BLOCK, end).every((byte) => byte === 0)) end -= BLOCK;
    // Writes only the beginning of a write batch, as a crash during the write would.
    const file = await fixture.settled(broken.disk.open(log, { create: false }));
    await fixture.settled(file.write([content.subarray(end - BLOCK, end - BLOCK + 100)], end));
    await fixture.settled(file.sync());
    void broken.start();
    await fixture.until(() => broken.node?.phase === 'ready');
    expect(fixture.lines.some((line) => line.includes(`${broken.name} log.torn_tail`))).toBe(true);
    expect(fixture.raftId(broken)).toBe(old);
    await fixture.until(() => fixture.agree());
    for (const id of ids) expect(fixture.core(broken).findJob('default', id)).not.toBeNull();
  });
});
