import { beforeEach, describe, expect, it } from 'vitest';
import type { ConsensusStatus } from '../../src/cluster/consensus/types.js';
import type { SimNode } from '../simulator/cluster.js';
import { jobSpec } from '../unit/cluster/node/parts.js';
import { RuleFixture } from './rules/fixture.js';

const KEEP_BYTES = 8 * 1024;
const PAYLOAD = Buffer.alloc(1_000, 7);

/** Number of synchronous reads of any file. */
const synchronousReads = ({ disk }: SimNode): number =>
  Array.from(disk.synchronousReads.values()).reduce((a, b) => a + b, 0);

/**
 * A leader keeps only the newest log entries in memory. A follower that lags further behind gets entries from the leader's disk.
 */
describe('a node that missed more log than is kept in memory', () => {
  let fixture: RuleFixture;
  let leader: SimNode;
  let absent: SimNode;

  const log = (node: SimNode): ConsensusStatus => node.node!.booted!.consensus.status();
  const fill = async (jobs: number): Promise<void> => {
    for (let i = 0; i < jobs; i++) await fixture.submit(leader, { payload: PAYLOAD });
  };
  const stopAbsent = (): number => {
    const { lastIndex } = log(absent);
    absent.kill();
    return lastIndex;
  };
  const restartAbsent = async (): Promise<void> => {
    void absent.start();
    await fixture.until(() => fixture.cluster.allReady() && fixture.agree(), 60_000);
  };

  const start = async (keepLogBytes = KEEP_BYTES, logMemoryBytes = KEEP_BYTES): Promise<void> => {
    const snapshotLogBytes = 16 * 1024 * 1024;
    fixture = await RuleFixture.started(11, { nodes: 5, snapshotLogBytes, keepLogBytes, logMemoryBytes });
    leader = fixture.leader;
    [absent] = fixture.others(leader);
  };

  beforeEach(() => start());

  it("catches up with entries from several segments of the leader's disk, without a snapshot", async () => {
    const last = stopAbsent();
    await fill(300);
    const { firstIndex, heldFrom, lastIndex } = log(leader);
    expect(firstIndex).toBeLessThanOrEqual(last);
    expect(heldFrom).toBeGreaterThan(lastIndex - 20);
    expect(leader.node!.booted!.wal.segments).toBeGreaterThan(2);
    await restartAbsent();
    expect(fixture.cluster.installs).toBe(0);
    expect(log(absent).firstIndex).toBeLessThanOrEqual(last);
    expect(fixture.core(absent).counts().jobs).toBe(300);
    // Like the leader, the node keeps only the newest entries in memory.
    expect(log(absent).heldFrom).toBeGreaterThan(log(absent).lastIndex - 20);
  });

  it('never receives entries that the sender has replaced in its log, even after the sender restarted', async () => {
    const last = stopAbsent();
    await fill(40);
    // The isolated leader writes entries that are never committed. The next leader's log replaces them.
    const old = leader;
    const { lastIndex } = log(old);
    fixture.isolate(old);
    const lost: string[] = [];
    for (let i = 0; i < 5; i++) {
      const specs = [jobSpec({ id: old.node!.newJobId(), payload: PAYLOAD })];
      fixture.recordResult(lost, `${i}`, old.node!.submit('default', specs, { allOrNothing: false }));
      await fixture.pass(20);
    }
    const written = log(old).durableIndex;
    expect(written).toBeGreaterThan(lastIndex);
    const leads = (node: SimNode): boolean => node.node?.engine?.acceptsBatches === true;
    await fixture.until(() => fixture.cluster.running.some((node) => node !== old && leads(node)), 60_000);
    leader = fixture.cluster.running.find((node) => node !== old && leads(node))!;
    fixture.heal();
    await fill(40);
    await fixture.until(() => log(old).term === log(leader).term && log(old).durableIndex > written);
    for (const restarted of [false, true]) {
      if (restarted) {
        old.kill();
        void old.start();
        await fixture.until(() => old.node?.phase === 'ready', 60_000);
      }
      expect(leader.node!.engine!.transferTo(old.name)).toBe(true);
      await fixture.until(() => leads(old), 60_000);
      expect(log(old).firstIndex).toBeLessThanOrEqual(last);
      expect(log(old).heldFrom).toBeGreaterThan(written);
      const { disk } = absent;
      absent.disk = disk.copy();
      await restartAbsent();
      expect(fixture.core(absent).counts().jobs).toBe(fixture.core(old).counts().jobs);
      absent.kill();
      absent.disk = disk;
      if (restarted) continue;
      const next = fixture.cluster.running.find((node) => node !== old)!;
      expect(old.node!.engine!.transferTo(next.name)).toBe(true);
      await fixture.until(() => leads(next), 60_000);
      leader = next;
    }
    expect(fixture.cluster.installs).toBe(0);
  });

  it('catches up from the log on disk even if the leader has taken a snapshot at an entry that is no longer in memory', async () => {
    // After a snapshot, the leader keeps more than one segment of its log.
    await start(360 * 1024, 96 * 1024);
    await fill(40);
    await fixture.until(() => fixture.agree());
    const last = stopAbsent();
    await fill(70);
    const { lastIndex } = log(leader);
    const before = leader.disk.before!;
    let held = true;
    leader.disk.before = async (operation) => {
      await before(operation);
      if (operation.path.includes('/snapshots/') && operation.kind === 'write') {
        while (held) await fixture.world.sleep(10);
      }
    };
    let taken = false;
    void leader.node!.engine!.snapshots.take().then(() => {
      taken = true;
    });
    await fill(200);
    expect(taken).toBe(false);
    held = false;
    await fixture.until(() => taken);
    const { mark } = leader.node!.booted!.store.newest!;
    const { firstIndex, heldFrom } = log(leader);
    expect(mark.index).toBeGreaterThanOrEqual(lastIndex);
    expect(firstIndex).toBeGreaterThan(20);
    expect(firstIndex).toBeLessThanOrEqual(last + 1);
    expect(heldFrom).toBeGreaterThan(mark.index + 50);
    await restartAbsent();
    expect(fixture.cluster.installs).toBe(0);
    expect(fixture.core(absent).counts().jobs).toBe(310);
  });

  it('gets the entries from the next leader if the first leader finds them damaged and exits', async () => {
    const last = stopAbsent();
    await fill(60);
    const segment = leader.disk.paths().find((path) => path.endsWith('.wal'))!;
    for (let block = 10; block < 40; block++) leader.disk.flipBit(segment, block * 4096 + 300);
    const broken = leader;
    void absent.start();
    await fixture.until(() => broken.fatal !== null, 60_000);
    expect(broken.fatal!.message).toContain(`the log is damaged at ${segment}, byte `);
    expect(last).toBeLessThan(log(fixture.others(broken)[1]).heldFrom);
    await fixture.until(() => fixture.cluster.leader !== null && fixture.cluster.leader !== broken, 60_000);
    await fixture.until(() => absent.up && fixture.core(absent).counts().jobs === 60, 60_000);
    expect(fixture.cluster.installs).toBe(0);
  });
});

/** The memory used at startup does not grow with the log. */
describe('a cluster that restarts without a snapshot and with more log than fits in memory', () => {
  const log = (node: SimNode): ConsensusStatus => node.node!.booted!.consensus.status();

  const filled = async (nodes: number): Promise<RuleFixture> => {
    const options = { nodes, snapshotLogBytes: 16 * 1024 * 1024, keepLogBytes: KEEP_BYTES };
    const fixture = await RuleFixture.started(12, options);
    for (let i = 0; i < 300; i++) await fixture.submit(fixture.leader, { payload: PAYLOAD });
    await fixture.until(() => fixture.agree());
    return fixture;
  };

  it.each([1, 3])('keeps all jobs and accepts new ones, with %i nodes', async (nodes) => {
    const fixture = await filled(nodes);
    const all = fixture.cluster.nodes;
    for (const node of all) node.kill();
    const read = all.map(synchronousReads);
    for (const node of all) void node.start();
    const started = new Set<SimNode>();
    await fixture.until(() => {
      for (const node of all) {
        if (node.node?.booted == null || started.has(node)) continue;
        started.add(node);
        const { firstIndex, heldFrom, lastIndex } = log(node);
        expect(firstIndex).toBeLessThan(10);
        expect(heldFrom).toBeGreaterThan(lastIndex - 30);
      }
      return fixture.cluster.allReady() && fixture.agree();
    });
    expect(started.size).toBe(nodes);
    for (const [i, node] of all.entries()) {
      expect(fixture.core(node).counts().jobs).toBe(300);
      expect(synchronousReads(node)).toBeGreaterThan(read[i]!);
    }
    expect(fixture.cluster.installs).toBe(0);
    await fixture.submit(fixture.leader, { payload: PAYLOAD });
    await fixture.until(() => all.every((node) => fixture.core(node).counts().jobs === 301));
  });

  it('stops a node whose log gets damaged during startup, and sets that log aside at the next start', async () => {
    const fixture = await filled(3);
    const broken = fixture.follower;
    broken.kill();
    const segment = broken.disk.paths().find((path) => path.endsWith('.wal'))!;
    void broken.start();
    const before = broken.disk.before!;
    // The blob directory is opened last. The log has been checked by then.
    broken.disk.before = async (operation) => {
      await before(operation);
      if (!operation.path.includes('/blobs')) return;
      broken.disk.before = before;
      broken.disk.flipBit(segment, 10 * 4096 + 300);
    };
    await fixture.until(() => broken.fatal !== null, 60_000);
    expect(broken.fatal!.message).toContain(`the log is damaged at ${segment}, byte `);
    void broken.start();
    await fixture.until(() => broken.node?.phase === 'forming', 60_000);
    await fixture.submit(fixture.leader);
  });

  it('restarts even if the log of one node was set aside', async () => {
    const fixture = await filled(3);
    const broken = fixture.follower;
    const all = fixture.cluster.nodes;
    for (const node of all) node.kill();
    const segment = broken.disk.paths().find((path) => path.endsWith('.wal'))!;
    broken.disk.flipBit(segment, 10 * 4096 + 300);
    for (const node of all) void node.start();
    await fixture.until(() => broken.node?.phase === 'forming', 60_000);
    await fixture.until(() => fixture.others(broken).every((node) => node.node?.phase === 'ready'), 60_000);
    for (const node of fixture.others(broken)) expect(fixture.core(node).counts().jobs).toBe(300);
    await fixture.submit(fixture.leader);
  });
});
