/** Goal: the budget stays within its shares, lets everyone proceed in the end, and disconnects only clients that have stalled. */
import { describe, expect, it } from 'vitest';
import { MEMORY_MIN_BYTES, planMemory } from '../../../../src/server/process/memory/memory-plan.js';
import { FREE_BYTES } from '../../../../src/shared/base/transit/holder.js';
import { Inflow } from '../../../../src/shared/base/transit/inflow.js';
import { Outflow } from '../../../../src/shared/base/transit/outflow.js';
import { DEFAULT_TRANSIT_PLAN, planTransit } from '../../../../src/shared/base/transit/plan.js';
import { STALL_MS, Transit } from '../../../../src/shared/base/transit/transit.js';
import { World } from '../../../simulator/world.js';
import { seeds } from '../../../support/tier.js';

const MB = 1_000_000;
const STEP_MS = 20;

function start(seed = 1) {
  const world = new World(seed);
  const transit = new Transit(world.clock(0), {
    ...DEFAULT_TRANSIT_PLAN,
    receiving: MB,
    sending: MB,
    slow: 3 * MB,
  });

  /** Sends or reads messages at `rate` bytes per millisecond. With 0, it stalls just before the end of its first message. */
  function client(direction: 'receiving' | 'sending', sizes: number[], rate: number, name = 'a') {
    const state = { moved: 0, left: 0, done: 0, isCut: false, hasEnded: false, rate };
    const peer = {
      address: () => '',
      movedBytes: () => (state.left > 0 ? state.moved : null),
      cut: () => {
        state.isCut = true;
      },
    };
    const user = { name, isWorker: false };
    const transfer = async (bytes: number, mayMove: () => boolean, moved: () => void) => {
      for (state.left = bytes; state.left > 0 && !state.isCut; await world.sleep(STEP_MS)) {
        if (!mayMove()) continue;
        const step = Math.min(state.left, rate === 0 ? state.left - 1 : rate * STEP_MS);
        state.left -= step;
        state.moved += step;
        moved();
      }
    };
    const send = async () => {
      const flow = new Outflow(transit, user, peer);
      for (const bytes of sizes) {
        if ((await flow.reserve(bytes)) === false) return;
        flow.add(bytes);
        await transfer(
          bytes,
          () => true,
          () => {},
        );
        if (state.isCut) return;
        flow.release(bytes);
        state.done++;
      }
    };
    const receive = async () => {
      const flow = new Inflow(transit, user, peer, () => {});
      for (const bytes of sizes) {
        flow.expect(bytes);
        await transfer(
          bytes,
          () => !flow.isWaiting,
          () => flow.lacks(state.left),
        );
        if (state.isCut) return;
        const delivered = flow.deliver();
        await world.sleep(5);
        flow.release(delivered);
        state.done++;
      }
    };
    void (direction === 'sending' ? send() : receive()).then(() => {
      state.hasEnded = true;
    });
    return state;
  }

  const run = (ms: number, isDone = () => false) => world.run(world.now + ms, isDone);
  return { world, transit, client, run };
}

describe.each(['receiving', 'sending'] as const)('%s', (direction) => {
  it.each(seeds(10, 200))(
    'rule: transit - any mix of clients ends within the shares (seed %i)',
    async (seed) => {
      const { world, transit, client, run } = start(seed);
      const { random } = world;
      const largest = 1.5 * MB;
      const clients = Array.from({ length: 40 }, () => {
        const sizes = Array.from({ length: 3 }, () => random.pick([100, 30_000, 200_000, 200_000, largest]));
        return {
          sizes,
          state: client(direction, sizes, random.pick([0, 500, 50_000]), random.pick(['a', 'b'])),
        };
      });
      const moving = clients.filter(({ state }) => state.rate > 0);
      let [peak, slowPeak] = [0, 0];
      await run(3_600_000, () => {
        peak = Math.max(peak, transit[direction].used);
        slowPeak = Math.max(slowPeak, transit.slow.used);
        return moving.every(({ state }) => state.hasEnded);
      });
      expect(moving.map(({ state }) => state.done)).toEqual(moving.map(() => 3));
      // What slow senders have sent returns to `receiving` when it is complete.
      expect(peak + slowPeak).toBeLessThan(1.5 * MB + (direction === 'sending' ? 3 : 6) * MB + 3 * largest);
      const held = clients
        .filter(({ state }) => !state.hasEnded)
        .reduce((sum, { sizes }) => sum + sizes[0]!, 0);
      expect(transit[direction].used + transit.slow.used).toBeLessThanOrEqual(held);
    },
  );

  it('rule: transit - a client does not wait for all stalled ones before it', async () => {
    const { client, run } = start();
    const stalled = Array.from({ length: 200 }, () => client(direction, [MB / 2], 0));
    const late = client(direction, [MB / 2], 10_000);
    await run(3 * STALL_MS);
    expect(late.done).toBe(1);
    expect(stalled.filter(({ isCut }) => isCut).length).toBeLessThan(50);
  });

  it('rule: transit - a stalled client is disconnected only when its room is needed', async () => {
    const { transit, client, run } = start();
    const few = Array.from({ length: 5 }, () => client(direction, [MB / 2], 0));
    const fast = client(direction, Array(200).fill(MB / 2), 50_000);
    await run(60_000);
    expect([fast.done, transit.cuts]).toEqual([200, 0]);
    const many = Array.from({ length: 20 }, () => client(direction, [MB / 2], 0));
    const late = client(direction, [MB / 2], 50_000);
    await run(10 * STALL_MS);
    expect(late.done).toBe(1);
    expect(few.map(({ isCut }) => isCut)).toEqual(Array(5).fill(true));
    expect(many.some(({ isCut }) => !isCut)).toBe(true);
  });

  it('rule: transit - small messages and other users pass a queue of large ones', async () => {
    const { transit, client, run } = start();
    for (let i = 0; i < 100; i++) client(direction, [MB / 10], 2);
    await run(25_000);
    const others = [
      client(direction, [FREE_BYTES], 50_000),
      client(direction, [60_000], 50_000),
      client(direction, [MB / 10], 50_000, 'b'),
    ];
    await run(200);
    expect(others.map(({ done }) => done)).toEqual([1, 1, 1]);
    expect(transit[direction].waiting).toBeGreaterThan(20);
  });
});

it('rule: transit - a reservation that is never used does not block the others', async () => {
  const { transit, client, run } = start();
  const peer = { address: () => '', movedBytes: () => null, cut: () => {} };
  expect(new Outflow(transit, { name: 'a', isWorker: false }, peer).reserve(2 * MB)).toBeNull();
  const other = client('sending', [MB], 50_000);
  await run(2_000);
  expect([other.done, transit.cuts]).toEqual([1, 0]);
});

it('rule: transit - other calls on the connection do not hide a stall for ever', async () => {
  const { world, transit, client, run } = start();
  const cuts: boolean[] = [];
  const peer = {
    address: () => '',
    movedBytes: () => 100 * world.now,
    cut: (one: boolean) => cuts.push(one),
    isShared: true,
  };
  for (let i = 0; i < 40; i++) new Outflow(transit, { name: 'a', isWorker: false }, peer).add(MB / 10);
  const other = client('sending', [MB], 50_000);
  await run(30_000);
  expect(cuts).toEqual([]);
  await run(15_000);
  expect([other.done, cuts[0]]).toEqual([1, true]);
});

it.each([1, 2, 8, 64])(
  'the shares fit into the live memory beside the jobs, at %i times the smallest limit',
  (factor) => {
    const { receiving, sending, slow, windows, replay } = planTransit(factor * MEMORY_MIN_BYTES);
    const { liveBytes, jobsBytes } = planMemory(factor * MEMORY_MIN_BYTES);
    expect(2 * (receiving + sending) + slow + windows + replay).toBeLessThan(
      liveBytes - jobsBytes - 64 * 2 ** 20,
    );
  },
);

it('rule: transit - events use spare memory, and their stalled client stays until another event finds no room', async () => {
  const { transit, run } = start();
  transit.spareBytes = () => 2 * MB;
  const client = { address: () => '', movedBytes: () => 0, cut: () => {} };
  const [stalled, other] = [1, 2].map(() => new Outflow(transit, { name: 'a', isWorker: false }, client));
  expect(Array.from({ length: 5 }, () => stalled!.keep({}, MB, 1))).not.toContain(false);
  await run(3 * STALL_MS);
  expect(stalled!.isClosed).toBe(false);
  expect(other!.keep({}, MB, 1)).toBe(false);
  await run(STALL_MS);
  expect(stalled!.isClosed).toBe(true);
});

it.each([
  [384, 0, 3],
  [4_096, 0, 16],
  [4_096, 60 * MB, 3],
])('with %i MiB, and %i bytes of others, a client can be %i large jobs behind', (mib, others, expected) => {
  const transit = new Transit(new World(1).clock(0), planTransit(mib * 2 ** 20));
  const peer = { address: () => '', movedBytes: () => 0, cut: () => {} };
  const [flow, other] = ['a', 'b'].map((name) => new Outflow(transit, { name, isWorker: true }, peer));
  other!.add(others);
  let jobs = 0;
  for (; flow!.take(MB / 4, () => {}); jobs++) flow!.add(MB / 4);
  expect(jobs).toBe(expected);
});
