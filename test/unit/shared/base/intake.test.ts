import fc from 'fast-check';
import { expect, it } from 'vitest';
import { type CallKind, Intake } from '../../../../src/shared/base/intake/intake.js';
import { SeededRandom } from '../../../simulator/random.js';
import { byTier, PROPERTY_SEED } from '../../../support/tier.js';
import { ManualClock } from '../../server/api/grpc/manual-clock.js';

interface Call {
  readonly kind: CallKind;
  readonly client?: string;
  readonly connection?: number;
  readonly costMs?: number;
}

/** An intake whose turns the test ends, and whose calls take time. */
function start(bytesMax = Infinity) {
  const clock = new ManualClock();
  let deferred: (() => void)[] = [];
  const ticks: (() => void)[] = [];
  clock.defer = (fn) => void deferred.push(fn);
  clock.atEndOfTurn = (fn) => void ticks.push(fn);
  const intake = new Intake(clock, new SeededRandom(1), bytesMax);
  const connections: object[] = [];
  const begun: Call[] = [];
  const rejected: Call[] = [];
  return {
    clock,
    intake,
    begun,
    rejected,
    /** Returns the function for a caller that leaves. */
    arrive(call: Call): () => boolean {
      const { kind, client = '', connection = 0, costMs = 0.2 } = call;
      const begin = (): void => {
        begun.push(call);
        clock.advance(costMs);
      };
      connections[connection] ??= {};
      const sender = { client, connection: connections[connection] };
      if (intake.admits(kind)) begin();
      else if (intake.rejects(kind, sender)) rejected.push(call);
      else return intake.wait(kind, sender, begin);
      return () => false;
    },
    /** Returns the calls that began at the end of the turn. */
    endTurn(): Call[] {
      const [due, from] = [deferred, begun.length];
      deferred = [];
      for (const fn of due) fn();
      while (ticks.length > 0) ticks.shift()!();
      return begun.slice(from);
    },
  };
}

const times = (length: number, call: Call): Call[] => Array.from({ length }, () => ({ ...call }));

it('rule: bounded turn - each call begins once, leaves or is rejected, and no turn is long', () => {
  const call = fc.record({
    kind: fc.constantFrom<CallKind>('finishing', 'starting'),
    connection: fc.nat(5),
    costMs: fc.constantFrom(0, 0.1, 1, 5),
  });
  const turn = fc.record({
    calls: fc.array(call, { size: 'large' }),
    leaves: fc.array(fc.nat()),
    lacksCpu: fc.boolean(),
  });
  const property = fc.property(fc.array(turn, { maxLength: 8 }), (turns) => {
    const { clock, intake, begun, rejected, arrive, endTurn } = start();
    const arrived: [Call, () => boolean][] = [];
    const left = new Set<Call>();
    for (const { calls, leaves, lacksCpu } of turns) {
      intake.node = { lacksCpu, afterCommit: () => {} };
      const fromMs = clock.monotonicMs();
      for (const one of calls.map((one) => ({ ...one, client: `${one.connection % 2}` })))
        arrived.push([one, arrive(one)]);
      for (const [one, leave] of leaves.flatMap((at) => arrived.slice(at % arrived.length).slice(0, 1)))
        if (leave()) left.add(one);
      endTurn();
      // Each of the three parts of a turn can overrun by one call.
      expect(clock.monotonicMs() - fromMs).toBeLessThanOrEqual(3 * (25 + 5));
    }
    for (let turn = 0; turn <= arrived.length && intake.waiting > 0; turn++) {
      clock.advance(1_000);
      endTurn();
    }
    const all = arrived.map(([one]) => one).filter((one) => !rejected.includes(one));
    expect(intake.waiting).toBe(0);
    expect(new Set([...begun, ...left]).size).toBe(all.length);
    expect(begun.length + left.size).toBe(all.length);
    const lineOf = ({ kind, connection }: Call): string => `${kind} ${connection}`;
    for (const line of new Set(all.map(lineOf))) {
      const ofLine = (calls: Iterable<Call>): Call[] => [...calls].filter((one) => lineOf(one) === line);
      const order = ofLine(begun).map((one) => all.indexOf(one));
      if (ofLine(left).length === 0) expect(order).toEqual(ofLine(all).map((one) => all.indexOf(one)));
    }
  });
  fc.assert(property, { seed: PROPERTY_SEED, numRuns: byTier(60, 3_000) });
});

it('no call waits while turns are short', () => {
  const { intake, arrive, endTurn } = start();
  for (let turn = 0; turn < 20; turn++) {
    for (const one of times(100, { kind: turn % 2 ? 'starting' : 'finishing' })) arrive(one);
    expect([intake.waiting, endTurn()]).toEqual([0, []]);
  }
});

it.each([false, true])(
  'rule: finishing first - workers get half of a flooded node (lacks CPU: %s)',
  (lacksCpu) => {
    const { intake, begun, arrive, endTurn } = start();
    intake.node = { lacksCpu, afterCommit: (done) => done() };
    for (const one of times(10_000, { kind: 'starting' })) arrive(one);
    endTurn();
    begun.length = 0;
    for (let turn = 0; turn < 50; turn++) {
      // An outcome with its next job costs more than a submission.
      for (const one of times(60, { kind: 'finishing', costMs: 0.3 })) arrive(one);
      endTurn();
    }
    const count = (kind: CallKind): number => begun.filter((one) => one.kind === kind).length;
    expect([count('finishing'), count('starting')]).toEqual([3_000, 4_500]);
  },
);

it('a client gets its share of the time beside one with many connections, and one with large batches', () => {
  const { intake, begun, arrive, endTurn } = start();
  intake.node = { lacksCpu: true, afterCommit: (done) => done() };
  for (let i = 0; i < 5_000; i++) {
    arrive({ kind: 'starting', client: 'many', connection: 2 + i });
    arrive({ kind: 'starting', client: 'large', connection: 1, costMs: 1 });
    arrive({ kind: 'starting', client: 'plain' });
  }
  for (let turn = 0; turn < 200; turn++) endTurn();
  const msOf = (calls: Call[]): number => calls.reduce((sum, { costMs = 0.2 }) => sum + costMs, 0);
  expect(msOf(begun.filter(({ client }) => client === 'plain')) / msOf(begun)).toBeGreaterThan(0.25);
});

it('once a caller has left, the newest call of its connection goes first', () => {
  const { intake, arrive, endTurn } = start();
  intake.node = { lacksCpu: true, afterCommit: (done) => done() };
  const calls = [0.1, 0.2, 0.3, 0.4].map((costMs): Call => ({ kind: 'starting', costMs }));
  calls.map(arrive)[0]!();
  expect(endTurn()).toEqual(calls.slice(1).reverse());
});

it.each(['the commit', 'a second'])(
  'on a node that lacks CPU time, further submissions wait for %s',
  (end) => {
    const { clock, intake, arrive, endTurn } = start();
    const commits: (() => void)[] = [];
    intake.node = { lacksCpu: true, afterCommit: (done) => void commits.push(done) };
    for (const one of times(100, { kind: 'starting' })) arrive(one);
    expect(endTurn()).toHaveLength(12);
    arrive({ kind: 'starting' });
    expect([intake.admits('finishing'), endTurn(), endTurn()]).toEqual([true, [], []]);
    if (end === 'the commit') commits[0]!();
    else clock.advance(1_000);
    expect(endTurn()).toHaveLength(12);
  },
);

it('rule: full intake - it rejects submissions of the client that fills it, and none overtakes the others', () => {
  const { intake, begun, rejected, arrive } = start(90 * 24 * 1_024);
  intake.node = { lacksCpu: true, afterCommit: () => {} };
  for (const one of times(100, { kind: 'starting' })) arrive(one);
  arrive({ kind: 'starting', client: 'other' });
  expect([intake.waiting, begun.length, rejected.length]).toEqual([81, 0, 20]);
  for (let i = 0; i < 100; i++) arrive({ kind: 'starting', client: `${i}` });
  expect([intake.waiting, begun.length]).toEqual([90, 0]);
});

it('a full intake rejects no outcome', () => {
  const { intake, begun, arrive } = start(10 * 24 * 1_024);
  arrive({ kind: 'finishing', costMs: 30 });
  for (const one of times(15, { kind: 'finishing' })) arrive(one);
  expect([intake.waiting, begun.length]).toEqual([10, 6]);
});

it('rule: diverted calls - only while calls are lost, one in 500 ms is rejected', () => {
  const { clock, intake, rejected, arrive, endTurn } = start();
  intake.node = { lacksCpu: true, afterCommit: () => {} };
  const rejectedIn = (seconds: number): number => {
    for (let i = 0; i < 10 * seconds; i++) {
      clock.advance(100);
      endTurn();
      for (const one of times(100, { kind: 'starting', costMs: 0 })) arrive(one);
    }
    return rejected.splice(0).length;
  };
  expect(rejectedIn(20)).toBe(0);
  expect(arrive({ kind: 'starting' })()).toBe(true);
  expect([rejectedIn(10), rejectedIn(10)]).toEqual([20, 0]);
});
