import { beforeEach, describe, expect, it } from 'vitest';
import { QueueBoard } from '../../../../src/cluster/node/calls/queue-board.js';
import type { QueueReading } from '../../../../src/cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import type { QueueCounters } from '../../../../src/cluster/state/inspect/tally.js';
import { systemRandom } from '../../../../src/shared/common/random.js';
import { UlidSource } from '../../../../src/shared/common/ulid.js';
import { EPOCH_WALL_MS, type World } from '../../../simulator/world.js';
import { jobSpec, Machine, newWorld, pass, settled } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const FUNCTIONS = 3_000;
const ids = new UlidSource(systemRandom);

/**
 * Goal: the node reads the counters of its queues at most once a second for any number of watchers, and only while a caller
 * waits. The result of one such pass is a reading.
 */
describe('the board of queues', () => {
  let world: World;
  let machine: Machine;
  let board: QueueBoard;
  /** Number of functions whose counters were read. */
  let visited: number;
  let incarnation: number;
  let batches: number;
  let broken: GearmeshError | null;

  beforeEach(() => {
    world = newWorld();
    machine = new Machine();
    visited = 0;
    batches = 0;
    broken = null;
    incarnation = machine.nodeUp('n1');
    const { core } = machine;
    const tally = core.readQueueCounters.bind(core);
    core.readQueueCounters = (into: QueueCounters, most: number) => {
      const before = into.size;
      const isMore = tally(into, most);
      visited += into.size - before;
      return isMore;
    };
    board = new QueueBoard({
      clock: world.clock(0),
      core: () => {
        if (broken !== null) throw broken;
        return core;
      },
    });
    change(...Array.from({ length: FUNCTIONS }, (_, i) => `f${i}`));
  });

  /** Adds a job to each of these functions. */
  function change(...functions: readonly string[]): void {
    const batch = machine.batch(incarnation, ++batches, (b) => {
      for (const fn of functions) b.submit('default', jobSpec({ function: fn, id: ids.next(EPOCH_WALL_MS) }));
    });
    machine.entry([batch]);
    board.changed();
  }

  /** Follows the board until `end` aborts, and records the changed functions of each reading. */
  function watch(end: AbortController): string[][] {
    const changes: string[][] = [];
    const follow = async (): Promise<void> => {
      let last: QueueReading = await board.current(end.signal);
      changes.push(['first']);
      for (;;) {
        const reading = await board.after(last.number, end.signal);
        changes.push(reading.names.functions.filter((_, row) => reading.changedIn[row]! > last.number));
        last = reading;
      }
    };
    follow().catch(() => {});
    return changes;
  }

  it.each([1, 5, 64])('reads each function once a second for %i watchers', async (count) => {
    const ends = Array.from({ length: count }, () => new AbortController());
    const changes = ends.map(watch);
    for (let ms = 0; ms < 10_000; ms += 50) {
      change(`f${ms / 50}`);
      await pass(world, 50);
    }
    expect(visited / FUNCTIONS).toBeGreaterThanOrEqual(9);
    expect(visited / FUNCTIONS).toBeLessThanOrEqual(11);
    for (const one of changes) expect(one).toEqual(changes[0]);
    // No change is reported twice. Of the 200 changes, those before the first reading and after the last one are missing.
    const changed = changes[0]!.slice(1).flat();
    expect(changed.length).toBeGreaterThan(150);
    expect(new Set(changed).size).toBe(changed.length);
    for (const end of ends) end.abort();
  });

  it('reads nothing without a caller, and nothing while nothing changes', async () => {
    change('f1');
    await pass(world, 5_000);
    expect(visited).toBe(0);
    const end = new AbortController();
    const changes = watch(end);
    await pass(world, 5_000);
    expect(visited).toBe(FUNCTIONS);
    change('f1');
    await pass(world, 200);
    expect(changes).toEqual([['first'], ['f1']]);
    end.abort();
    change('f1');
    await pass(world, 5_000);
    expect(visited).toBe(2 * FUNCTIONS);
  });

  it('returns a reading that reflects every change made before the call, even shortly after another reading', async () => {
    const submittedJobs = async () => {
      const reading = await board.current(undefined);
      return reading.view(reading.names.functions.indexOf('f7')).totals.submitted;
    };
    const got: number[] = [];
    submittedJobs().then((value) => got.push(value));
    await pass(world, 10);
    change('f7');
    submittedJobs().then((value) => got.push(value));
    await pass(world, 10);
    expect(got).toEqual([1]);
    await pass(world, 1_000);
    expect(got).toEqual([1, 2]);
  });

  it('includes queues that were created since the previous reading, in sorted order', async () => {
    const end = new AbortController();
    const seen: string[][] = [];
    const read = async () => {
      seen.push([...(await board.current(end.signal)).names.functions]);
    };
    void read();
    await pass(world, 100);
    change('a', 'z');
    void read();
    await pass(world, 2_000);
    expect(seen[1]!.length).toBe(seen[0]!.length + 2);
    expect(seen[1]).toEqual([...seen[1]!].sort());
  });

  it('does not let a caller wait for the changes that are being collected for a watcher', async () => {
    const { number } = await settled(world, board.current(undefined));
    await pass(world, 5_000);
    void board.after(number, undefined);
    change('f1');
    expect((await settled(world, board.current(undefined), 5)).number).toBe(number + 1);
  });

  it('reads nothing for a caller that has already given up', async () => {
    await expect(board.current(AbortSignal.abort())).rejects.toMatchObject({ code: 'CANCELLED' });
    await pass(world, 2_000);
    expect(visited).toBe(0);
  });

  it('rejects all waiting calls if there is no state to read, and serves later ones', async () => {
    const changes: string[] = [];
    await pass(world, 10);
    await Promise.all([board.current(undefined), pass(world, 10)]);
    change('f1');
    board.current(undefined).catch((error: GearmeshError) => changes.push(error.code));
    broken = new GearmeshError('NO_LEADER');
    await pass(world, 1_000);
    expect(changes).toEqual(['NO_LEADER']);
    broken = null;
    const later = board.current(undefined);
    await pass(world, 2_000);
    expect((await later).names.functions).toHaveLength(FUNCTIONS);
  });
});

it('watchers of queues and the metrics share the readings of a node', async () => {
  const fixture = await SimFixture.started(7);
  const { node } = fixture.follower;
  const read = { consistency: 'linearizable', minRevision: 0 } as const;
  const first = await fixture.settled(node!.readQueues(read), 2_000);
  expect(first.names.functions).toEqual([]);
  const watchers = Array.from({ length: 5 }, () => node!.nextQueueReading(first.number, {}));
  await fixture.submit(fixture.leader);
  await fixture.until(() => fixture.core(fixture.follower).queue('default', 'f') !== null);
  const scraped = fixture.settled(node!.readQueues({ ...read, consistency: 'eventual' }), 2_000);
  const readings = await fixture.settled(Promise.all([...watchers, scraped]), 3_000);
  expect(new Set(readings).size).toBe(1);
  expect(readings[0]!.view(0)).toMatchObject({ function: 'f', waiting: [0, 1, 0] });
});
