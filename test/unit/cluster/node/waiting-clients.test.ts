import { beforeEach, describe, expect, it } from 'vitest';
import type { SimNode } from '../../../simulator/cluster.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const SETTINGS = { sessionGraceMs: 3_000 };

/** Goal: the number of waiting clients in the replicated state always matches the connections of the nodes. */
describe('clients that wait for jobs', () => {
  let fixture: SimFixture;
  let node: SimNode;

  beforeEach(async () => {
    fixture = await SimFixture.started(11, { settings: SETTINGS });
    node = fixture.follower;
  });

  async function submitAndWait(at: SimNode, uniqueKey = 'u'): Promise<number> {
    const spec = jobSpec({ id: at.node!.newJobId(), uniqueKey, waits: true });
    const [result] = await fixture.settled(at.node!.submit('default', [spec], { allOrNothing: false }));
    return result!.seq;
  }

  /** State of the job and number of its waiters. */
  const seen = (seq: number, at = fixture.leader): string =>
    `${fixture.core(at).job(seq)?.state} ${fixture.core(at).job(seq)?.waiters}`;

  function cutOff(away: SimNode): void {
    for (const other of fixture.others(away)) {
      fixture.cluster.network.cut(away.name, other.name);
      fixture.cluster.network.cut(other.name, away.name);
    }
  }

  it('rule: waiters - they are counted for the whole cluster: the last one to leave drops the job, at whichever node', async () => {
    const seq = await submitAndWait(node);
    expect(await submitAndWait(fixture.leader)).toBe(seq);
    await fixture.until(() => seen(seq, node) === 'queued 2');
    node.node!.stopWaiting(seq);
    await fixture.until(() => seen(seq) === 'queued 1');
    node.node!.stopWaiting(seq);
    fixture.leader.node!.stopWaiting(seq);
    await fixture.until(() => seen(seq) === 'cancelled 0');
    await fixture.until(() => fixture.agree());
  });

  it('rule: waiters - clients that leave in one turn share one batch, and leaving an ended job sends no batch', async () => {
    const seqs: number[] = [];
    for (let i = 0; i < 40; i++) seqs.push(await submitAndWait(node, `u${i}`));
    const before = fixture.core(fixture.leader).lastBatch(fixture.incarnation(node));
    for (const seq of seqs) node.node!.stopWaiting(seq);
    await fixture.until(() => seqs.every((seq) => seen(seq) === 'cancelled 0'));
    expect(fixture.core(fixture.leader).lastBatch(fixture.incarnation(node))).toBe(before + 1);
    const { session, got } = await fixture.worker(node, 1);
    const seq = await submitAndWait(node);
    await fixture.until(() => got.length === 1);
    const { token, job } = got[0]!;
    const complete = { kind: 'complete', token, jobId: job.id, result: Buffer.alloc(0) } as const;
    await fixture.settled(
      session.settle([{ ...complete, resultBlob: null, resultContentType: '', dataCount: 0 }], 0),
    );
    const ended = fixture.core(fixture.leader).lastBatch(fixture.incarnation(node));
    node.node!.stopWaiting(seq);
    await fixture.pass(1_000);
    expect(fixture.core(fixture.leader).lastBatch(fixture.incarnation(node))).toBe(ended);
  });

  it('rule: waiters - a submission that is applied after its client has given up leaves no waiting client', async () => {
    const abort = new AbortController();
    const id = node.node!.newJobId();
    const spec = jobSpec({ id, waits: true });
    const call = node.node!.submit('default', [spec], { allOrNothing: false, signal: abort.signal });
    // The submission is on its way to the leader and cannot be withdrawn.
    await fixture.pass(0.2);
    expect(fixture.core(node).findJob('default', id)).toBeNull();
    abort.abort();
    await expect(fixture.settled(call)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    const seq = (): number => fixture.core(fixture.leader).seqOf('default', id);
    await fixture.until(() => seq() !== 0);
    await fixture.until(() => seen(seq()) === 'cancelled 0');
  });

  it('rule: waiters - a node that was marked as down by mistake reports its waiting clients again', async () => {
    const seq = await submitAndWait(node);
    const left = await submitAndWait(node, 'left');
    const before = fixture.incarnation(node);
    cutOff(node);
    const down = (): boolean =>
      !fixture
        .core(fixture.others(node)[0])
        .nodes()
        .some(({ name, up }) => name === node.name && up);
    await fixture.until(down);
    node.node!.stopWaiting(left);
    fixture.cluster.network.heal();
    await fixture.until(() => fixture.incarnation(node) > before && node.node!.phase === 'ready');
    await fixture.until(() => seen(seq) === 'queued 2');
    expect(seen(left)).toBe('queued 1');
    await fixture.until(() => seen(left) === 'cancelled 0');
    expect(seen(seq)).toBe('queued 1');
    node.node!.stopWaiting(seq);
    await fixture.until(() => seen(seq) === 'cancelled 0');
    await fixture.until(() => fixture.agree());
  });

  it('rule: waiters - if a node does not return within the grace period, the jobs of its clients are dropped', async () => {
    const seq = await submitAndWait(node);
    const shared = await submitAndWait(node, 'shared');
    expect(await submitAndWait(fixture.leader, 'shared')).toBe(shared);
    node.kill();
    await fixture.pass(3_000);
    expect(seen(seq)).toBe('queued 1');
    await fixture.until(() => seen(seq) === 'cancelled 0');
    expect(seen(shared)).toBe('queued 1');
  });
});
