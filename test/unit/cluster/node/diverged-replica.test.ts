import { beforeEach, describe, expect, it } from 'vitest';
import type { Core } from '../../../../src/cluster/state/interface.js';
import { SimFixture } from './sim-fixture.js';

/** An unusual value, so that its bytes can be found in a page of the state. */
const RUN_TIMEOUT_MS = 123_457;

/** Changes the run timeout `RUN_TIMEOUT_MS` of one job, as a memory fault could. */
function corruptState(core: Core): void {
  const pages: { key: string; bytes: Uint8Array }[] = [];
  const cursor = core.beginSnapshot();
  for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
    pages.push({ key: page.key, bytes: Buffer.from(page.bytes!) });
  }
  const mark = Buffer.alloc(8);
  mark.writeDoubleLE(RUN_TIMEOUT_MS);
  const found = pages.filter(
    ({ key, bytes }) => key.startsWith('jobs/') && Buffer.from(bytes).includes(mark),
  );
  expect(found).toHaveLength(1);
  const bytes = found[0]!.bytes as Buffer;
  bytes.writeDoubleLE(RUN_TIMEOUT_MS + 1, bytes.indexOf(mark));
  const restorer = core.beginRestore();
  for (const page of pages) restorer.page(page.key, page.bytes);
  restorer.finish();
}

/**
 * Goal: nodes compare their states, and a node whose state differs from the other two neither serves it nor votes with it, while
 * the others continue.
 */
describe('a replica whose state differs from the others', () => {
  let fixture: SimFixture;

  beforeEach(async () => {
    fixture = await SimFixture.started(11);
  });

  it.each(['follower', 'leader'] as const)(
    'rule: replicated inputs - hashes are compared; a node in the minority stops serving and rebuilds its state (the %s)',
    async (role) => {
      const broken = fixture[role];
      const [first, second] = fixture.others(broken);
      const marked = await fixture.submit(fixture.leader, { runTimeoutMs: RUN_TIMEOUT_MS });
      const { messages } = await fixture.worker(broken, 0);
      await fixture.until(() => fixture.agree());
      const old = fixture.raftId(broken);
      corruptState(fixture.core(broken));
      expect(fixture.core(broken).findJob('default', marked)!.runTimeoutMs).toBe(RUN_TIMEOUT_MS + 1);

      const ids = [await fixture.submit(first)];
      await fixture.until(() => broken.node!.phase !== 'ready', 2_000);
      expect(messages).toEqual(['SHUTTING_DOWN']);
      const read = { consistency: 'eventual', minRevision: 0 } as const;
      await expect(broken.node!.getJob('default', marked, read)).rejects.toMatchObject({ code: 'NO_LEADER' });
      expect(broken.fatal).toBeNull();

      // The others continue meanwhile.
      await fixture.until(() => fixture.cluster.leader !== null && fixture.cluster.leader !== broken, 2_000);
      for (const node of [first, second]) ids.push(await fixture.submit(node));
      await fixture.until(() => fixture.cluster.allReady(), 60_000);
      ids.push(await fixture.submit(broken));
      await fixture.until(() => fixture.agree());
      expect(fixture.core(broken).findJob('default', marked)!.runTimeoutMs).toBe(RUN_TIMEOUT_MS);
      for (const id of ids) expect(fixture.core(broken).findJob('default', id)).not.toBeNull();

      // The node got a snapshot and votes with a new disk id. The old disk is not a member, and its data is set aside.
      expect(fixture.lines.some((line) => line.includes(`${broken.name} snapshot.installed`))).toBe(true);
      await fixture.until(() => fixture.voters().includes(fixture.raftId(broken)));
      expect(fixture.raftId(broken)).not.toBe(old);
      expect(fixture.voters()).not.toContain(old);
      expect(broken.disk.paths().some((path) => path.includes('/damaged-'))).toBe(true);
      for (const node of [first, second]) expect(node.fatal).toBeNull();
    },
  );

  it('rule: replicated inputs - a node in the minority stops for good if its rebuilt state differs again', async () => {
    const broken = fixture.follower;
    for (let time = 1; time <= 2; time++) {
      const id = await fixture.submit(broken, { runTimeoutMs: RUN_TIMEOUT_MS });
      await fixture.until(() => fixture.agree());
      corruptState(fixture.core(broken));
      await fixture.submit(fixture.leader);
      await fixture.until(() => broken.node?.phase !== 'ready', 2_000);
      if (time === 2) break;
      await fixture.until(() => fixture.cluster.allReady(), 60_000);
      await fixture.pass(3_000);
      await fixture.settled(
        broken.node!.change('cancelJob', { namespace: 'default', id, reason: '', graceMs: 0 }, {}),
      );
      await fixture.settled(broken.node!.change('deleteJob', { namespace: 'default', id }, {}));
    }
    await fixture.until(() => broken.fatal !== null);
    expect(broken.fatal?.message).toContain('again after it was rebuilt from the other nodes');
    await fixture.submit(fixture.leader);
  });

  it('rule: replicated inputs - a node in the minority stops if its state differs again before it has become a voter again', async () => {
    const broken = fixture.follower;
    const marked = await fixture.submit(broken, { runTimeoutMs: RUN_TIMEOUT_MS });
    await fixture.until(() => fixture.agree());
    const old = fixture.raftId(broken);
    corruptState(fixture.core(broken));
    await fixture.submit(fixture.leader);
    // The cause persists: the rebuilt state is wrong again at once.
    const isRebuilt = (): boolean => {
      const parts = broken.node?.booted;
      return parts != null && parts.raftId !== old && parts.core.findJob('default', marked) !== null;
    };
    await fixture.until(isRebuilt, 60_000);
    expect(fixture.voters()).not.toContain(fixture.raftId(broken));
    corruptState(fixture.core(broken));
    await fixture.until(() => broken.fatal !== null, 60_000);
    expect(broken.fatal?.message).toContain(
      'again after it was rebuilt from the other nodes: this node stops',
    );
    const aside = broken.disk.paths().flatMap((path) => /damaged-[^/]*/.exec(path) ?? []);
    expect(new Set(aside).size).toBe(1);
    // After a restart the node does not set its data aside a second time.
    void broken.start();
    await fixture.pass(5_000);
    await fixture.submit(fixture.leader);
    expect(new Set(broken.disk.paths().flatMap((path) => /damaged-[^/]*/.exec(path) ?? [])).size).toBe(1);
  });

  it.each([
    ['while it ends its engine', 'catching-up'],
    ['while it requests its replacement', 'forming'],
  ])('can be stopped %s, and rebuilds its state at the next start', async (_, phase) => {
    const broken = fixture.follower;
    const marked = await fixture.submit(broken, { runTimeoutMs: RUN_TIMEOUT_MS });
    await fixture.until(() => fixture.agree());
    corruptState(fixture.core(broken));
    await fixture.submit(fixture.leader);
    await fixture.until(() => broken.node!.phase === phase, 2_000);
    await fixture.settled(broken.stop());
    expect(broken.fatal).toBeNull();
    void broken.start();
    await fixture.until(() => fixture.cluster.allReady(), 60_000);
    await fixture.until(() => fixture.agree());
    expect(fixture.core(broken).findJob('default', marked)!.runTimeoutMs).toBe(RUN_TIMEOUT_MS);
  });

  it('rule: replicated inputs - a node in the minority continues to rebuild its state if it is killed meanwhile', async () => {
    const broken = fixture.follower;
    await fixture.submit(broken, { runTimeoutMs: RUN_TIMEOUT_MS });
    await fixture.until(() => fixture.agree());
    corruptState(fixture.core(broken));
    await fixture.submit(fixture.leader);
    await fixture.until(() => broken.node!.phase === 'forming', 2_000);
    broken.kill(true);
    void broken.start();
    await fixture.until(() => fixture.cluster.allReady(), 60_000);
    await fixture.until(() => fixture.agree());
  });
});
