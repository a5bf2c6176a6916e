/**
 * Goal: nodes that lose their disks during the formation never form two clusters. The result is one cluster, or a log line with
 * instructions for the operator.
 */
import { describe, expect, it } from 'vitest';
import { World } from '../../../simulator/world.js';
import { FormationFixture } from './formation-fixture.js';
import { pass } from './parts.js';

const NAMES = ['n1', 'n2', 'n3'];
/** Names under which several processes may run at once. */
const TWINS = ['n1', 'n2'];

/** Number of steps of a formation without faults. */
async function stepsOf(names: readonly string[]): Promise<number> {
  const world = new World(1);
  const fixture = new FormationFixture(world, names);
  for (const name of names) fixture.start(name);
  await pass(world, 2_000);
  expect(new Set(fixture.clusters()).size).toBe(1);
  expect(fixture.quorums()).toHaveLength(1);
  return fixture.steps;
}

/** Checks that recent log lines explain why nodes have no cluster, and returns what the operator must do. */
function outcomeOf(fixture: FormationFixture): 'formed' | 'replace' | 'empty' {
  const clusters = fixture.clusters();
  const waiting = fixture.names.filter((_, i) => clusters[i] === undefined);
  if (waiting.length === 0) return 'formed';
  const events = fixture.log.filter((line) => waiting.includes(line.name)).map((line) => line.event);
  if (waiting.length < fixture.names.length) {
    for (const name of waiting) {
      expect(
        fixture.log.some((one) => one.name === name && one.event === 'formation.cluster_exists'),
        name,
      ).toBe(true);
    }
    return 'replace';
  }
  expect(events).toContain('formation.founder_lost');
  return 'empty';
}

/** Runs a formation. `at` maps the number of a step to the node that is wiped before that step. */
async function formWithFaults(names: readonly string[], at: ReadonlyMap<number, string>) {
  const world = new World(1);
  const fixture = new FormationFixture(world, names);
  fixture.onStep = (step) => {
    const victim = at.get(step);
    if (victim !== undefined) fixture.wipe(victim);
  };
  for (const name of names) fixture.start(name);
  await pass(world, 5_000);
  fixture.log.length = 0;
  await pass(world, 15_000);
  expect(fixture.quorums().length).toBeLessThanOrEqual(1);
  const end = outcomeOf(fixture);
  if (end === 'empty') {
    // Do what the log says: stop all nodes, empty their directories, and start them again.
    for (const name of names) fixture.kill(fixture.route.get(name)!);
    for (const name of names) fixture.start(name);
    await pass(world, 5_000);
    expect(new Set(fixture.clusters()).size).toBe(1);
    expect(fixture.quorums()).toHaveLength(1);
  }
  return { end, fixture };
}

describe('the formation of a cluster', () => {
  it.each([2, 3, 4])(
    'results in one cluster, or in a log line with the remedy, if one of %i nodes is wiped at any step',
    async (count) => {
      const names = Array.from({ length: count }, (_, i) => `n${i + 1}`);
      const steps = await stepsOf(names);
      const ends = new Map<string, number>();
      for (const victim of names) {
        for (let step = 0; step < steps; step++) {
          const { end } = await formWithFaults(names, new Map([[step, victim]]));
          ends.set(end, (ends.get(end) ?? 0) + 1);
        }
      }
      for (const end of ['formed', 'replace', 'empty']) expect(ends.get(end), end).toBeGreaterThan(0);
    },
  );

  it('results in one cluster, or in a log line with the remedy, if two nodes are wiped', async () => {
    const steps = await stepsOf(NAMES);
    for (const [one, other] of [
      ['n1', 'n2'],
      ['n1', 'n3'],
      ['n2', 'n3'],
    ] as const) {
      for (let first = 0; first < steps; first += 1) {
        for (let second = first + 1; second < steps; second += 3) {
          await formWithFaults(
            NAMES,
            new Map([
              [first, one],
              [second, other],
            ]),
          );
        }
      }
    }
  });

  it('succeeds if a node is wiped before the first step', async () => {
    for (const victim of NAMES) {
      const { end } = await formWithFaults(NAMES, new Map([[0, victim]]));
      expect(end).toBe('formed');
    }
  });

  it('includes the new disk of a wiped node in a second attempt', async () => {
    const world = new World(1);
    const fixture = new FormationFixture(world, NAMES);
    let cut = true;
    fixture.loses = () => cut && fixture.disks.some((disk) => disk.name === 'n2' && disk.promised !== null);
    for (const name of NAMES) fixture.start(name);
    await pass(world, 300);
    expect(fixture.clusters()).toEqual([undefined, undefined, undefined]);
    fixture.wipe('n3');
    cut = false;
    await pass(world, 2_000);
    expect(new Set(fixture.clusters()).size).toBe(1);
    expect(fixture.route.get('n2')!.disk.joined!.attempt).toBe(2);
  });

  it('creates no second cluster while several processes run under one name', async () => {
    let formed = 0;
    for (let seed = 1; seed <= 150; seed++) {
      const world = new World(seed);
      const { random } = world;
      const fixture = new FormationFixture(world, NAMES);
      fixture.delayMs = () => random.between(0.1, 120);
      const lossPermille = random.pick([0, 50, 200]);
      fixture.loses = () => random.chance(lossPermille);
      for (const name of NAMES) fixture.start(name);
      const twins = new Map(TWINS.map((name) => [name, [fixture.route.get(name)!]]));
      for (let i = 0; i < 12; i++) {
        await pass(world, random.between(1, 150));
        const name = random.pick(TWINS);
        const twin = twins.get(name)!;
        // Starts another process, wipes one, or changes which one the others reach.
        if (random.chance(300)) twin.push(fixture.start(name));
        else if (random.chance(200)) fixture.wipe(name);
        else {
          const one = random.pick(twin);
          if (one.alive) fixture.route.set(name, one);
        }
      }
      await pass(world, 5_000);
      expect(fixture.quorums().length, `seed ${seed}`).toBeLessThanOrEqual(1);
      formed += fixture.quorums().length;
    }
    expect(formed).toBeGreaterThan(40);
  });
});
