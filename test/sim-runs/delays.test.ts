import { describe, expect, it } from 'vitest';
import { DEFAULT_TIMINGS } from '../../src/cluster/node/index.js';
import { DELAYS, DelayRun } from '../simulator/delay-run.js';
import { disk, sicken } from '../simulator/faults/sick.js';
import { jobSpec } from '../simulator/job-spec.js';
import { seeds } from '../support/tier.js';
import { RuleFixture } from './rules/fixture.js';

describe.each(Object.keys(DELAYS) as (keyof typeof DELAYS)[])('%s', (name) => {
  it.each(seeds(2, 30))(`rule: delays - each job starts once with ${name} (seed %i)`, async (seed) => {
    const { cluster } = await RuleFixture.started(seed, { nodes: [5, 1, 3, 3][seed % 4]! });
    expect(await new DelayRun(cluster).run(name)).toEqual([]);
  });
});

it.each(['silent', 'disconnected'])(
  'rule: delays - the job of a %s worker returns, and its history shows that',
  async (fate) => {
    const fixture = await RuleFixture.started(1, { settings: { sessionGraceMs: 60_000 } });
    const { leader, follower } = fixture;
    const { session } = await fixture.startWorker(follower, 1, { name: 'lazy' });
    const id = await fixture.submit(leader);
    if (fate === 'disconnected') session.detach();
    await fixture.pass(4_900);
    expect(fixture.stateOf(leader, id)).toBe('running');
    await fixture.pass(700);
    expect(fixture.core(leader).findJob('default', id)).toMatchObject({
      state: 'queued',
      attempt: 0,
      error: null,
      attempts: [{ number: 0, worker: 'lazy', error: { code: 'UNACKNOWLEDGED' } }],
    });
  },
);

describe('a node whose conditions have changed for good', () => {
  async function sickNode(condition: (fixture: RuleFixture) => void) {
    const fixture = await RuleFixture.started(1);
    const { sickness } = fixture.follower.node!.engine!;
    await fixture.pass(1_000);
    condition(fixture);
    await fixture.until(() => sickness.rejectsCalls);
    await fixture.pass(75_000);
    return [sickness.kind, fixture.lines.filter((line) => line.includes(' node.sick ')).length];
  }

  it.each([65, 80, 100, 150])('becomes well behind a line of %i ms', async (ms) => {
    const move = ({ cluster, follower }: RuleFixture) => cluster.network.distantMs.set(follower.name, ms);
    expect(await sickNode(move)).toEqual([null, 1]);
  });

  it.each([
    ['becomes well with a disk that is a little slower than the others', 170, null],
    ['stays sick with a much slower disk', 900, 'disk'],
  ])('%s', async (_, ms, kind) => {
    const slowDown = ({ cluster, follower, world, leader }: RuleFixture) => {
      for (const node of cluster.nodes)
        disk((one) => one.kind === 'sync', node === follower ? ms : 80)(cluster, node);
      world.after(3_000, sicken(cluster, follower, 'hung syncs'));
      void leader.node!.submit('default', [jobSpec({ id: leader.node!.newJobId() })], {
        allOrNothing: false,
      });
    };
    expect(await sickNode(slowDown)).toEqual([kind, 1]);
  });
});

it('nodes with raised timeouts form a cluster although each answer takes six seconds', async () => {
  const timings = {
    ...DEFAULT_TIMINGS,
    electionTimeoutMs: 20_000,
    heartbeatMs: 1_000,
    nodeDownMs: 60_000,
    stalledMs: 60_000,
  };
  const fixture = new RuleFixture(1, { timings });
  Object.assign(fixture.cluster.network.faults, { minDelayMs: 3_000, maxDelayMs: 3_000 });
  for (const node of fixture.cluster.nodes) void node.start();
  await fixture.until(() => fixture.cluster.allReady(), 300_000);
});
