import { describe, expect, it } from 'vitest';
import type { ClusterInfo, NodeInfo } from '../../../../src/sdk/client/index.js';
import { checkRestart } from '../../../../src/server/health/restart-check.js';

/** Goal: a script can check whether the other nodes accept jobs while one node is down. */
describe('the check before a restart', () => {
  const node = (name: string, changes: Partial<NodeInfo> = {}): NodeInfo =>
    ({
      name,
      role: 'follower',
      condition: 'serving',
      appliedIndex: 50_000,
      commitIndex: 50_000,
      ...changes,
    }) as NodeInfo;
  const cluster = (nodes: readonly NodeInfo[], changes: Partial<ClusterInfo> = {}): ClusterInfo =>
    ({ leader: 'n1', hashDisagreement: '', nodes, ...changes }) as ClusterInfo;
  const three = [node('n1', { role: 'leader' }), node('n2'), node('n3')];

  it('succeeds while the other nodes are a majority', () => {
    expect(checkRestart(cluster(three), 'n2')).toEqual({
      ok: true,
      reason: '2 of 3 voters remain, 2 are needed',
    });
    const five = [...three, node('n4'), node('n5', { condition: 'unreachable', role: 'unknown' })];
    expect(checkRestart(cluster(five), 'n1').ok).toBe(true);
  });

  it.each([
    ['unreachable', { condition: 'unreachable', role: 'unknown' }],
    ['empty disk', { condition: 'empty', role: 'unknown', appliedIndex: 0, commitIndex: 0 }],
    ['starting', { condition: 'starting' }],
    ['draining', { condition: 'draining' }],
    ['stalled', { condition: 'stalled' }],
    ['20000 log entries behind', { appliedIndex: 30_000 }],
  ] as const)('fails while another node is %s', (why, changes) => {
    const nodes = [...three.slice(0, 2), node('n3', changes)];
    expect(checkRestart(cluster(nodes), 'n2')).toEqual({
      ok: false,
      reason: `2 of 3 voters must remain: waiting for n3 (${why})`,
    });
    // The node that causes the failure can itself be restarted.
    expect(checkRestart(cluster(nodes), 'n3').ok).toBe(true);
  });

  it('does not count learners as voters', () => {
    const nodes = [...three.slice(0, 2), node('n3', { role: 'learner', condition: 'catching-up' })];
    expect(checkRestart(cluster(nodes), 'n2').ok).toBe(false);
    expect(checkRestart(cluster(nodes), 'n3').ok).toBe(true);
  });

  it('fails for a single node, without a leader, and while replicas differ', () => {
    expect(checkRestart(cluster([node('n1')]), 'n1').reason).toContain('without n1 there is no majority');
    expect(checkRestart(cluster(three, { leader: '' }), 'n2').ok).toBe(false);
    expect(checkRestart(cluster(three, { hashDisagreement: 'index 7: n1, n2 differ' }), 'n2').ok).toBe(false);
  });
});
