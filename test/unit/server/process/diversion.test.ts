import { beforeEach, expect, it } from 'vitest';
import { Diversion } from '../../../../src/server/process/diversion.js';
import { logTo } from '../../../support/log.js';
import { ManualClock } from '../api/grpc/manual-clock.js';

/** Goal: a node that cannot serve moves its connections, but causes no storm if all clients come back. */
const CONNECTIONS = 3_000;
let clock: ManualClock;
let isStranded: boolean;
/** The time of each move. */
let moves: { atMs: number; isForced: boolean }[];
let forced: boolean[];

beforeEach(() => {
  [clock, isStranded, moves, forced] = [new ManualClock(), true, [], []];
  new Diversion({
    clock,
    log: logTo(() => {}),
    patienceMs: 3_000,
    isStranded: () => isStranded,
    moves: (isForced) => Array(CONNECTIONS).fill(() => moves.push({ atMs: clock.monotonicMs(), isForced })),
    forced: (isForced) => forced.push(isForced),
  });
});

it('moves nothing for any number of short interruptions', () => {
  for (let i = 0; i < 100; i++) {
    isStranded = i % 2 === 0;
    clock.advance(isStranded ? 2_800 : 200);
  }
  expect({ moves, forced }).toEqual({ moves: [], forced: [] });
});

it('spreads a round over seconds, and ends it when the node serves again', () => {
  clock.advance(3_000);
  expect(moves).toHaveLength(CONNECTIONS / 15);
  isStranded = false;
  clock.advance(60_000);
  expect(moves).toHaveLength(CONNECTIONS / 15);
  isStranded = true;
  clock.advance(5_800);
  expect(moves).toHaveLength(CONNECTIONS / 15 + CONNECTIONS);
});

it('ends running streams only from 12 s on, and reports the end of that', () => {
  clock.advance(15_000);
  expect(moves.find(({ isForced }) => isForced)?.atMs).toBe(12_000);
  isStranded = false;
  clock.advance(1_000);
  expect(forced).toEqual([true, false]);
});

it('moves each connection at most 10 times in the first minute, and twice a minute in a long outage', () => {
  clock.advance(60_000);
  expect(moves.length / CONNECTIONS).toBeLessThanOrEqual(10);
  clock.advance(60_000);
  moves = [];
  clock.advance(600_000);
  expect(moves.length / CONNECTIONS).toBe(20);
});
