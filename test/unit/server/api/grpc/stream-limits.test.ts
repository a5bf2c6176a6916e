/** Goal: a node holds a connection early only if it has just been too slow, and only for the calls of that connection. */
import { EventEmitter } from 'node:events';
import type { ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import { beforeEach, expect, it } from 'vitest';
import { StreamLimits } from '../../../../../src/server/api/grpc/transport/stream-limits.js';
import { ManualClock } from './manual-clock.js';

let clock: ManualClock;
let limits: StreamLimits;

beforeEach(() => {
  clock = new ManualClock();
  limits = new StreamLimits(clock, 1_000);
});

/** Opens a connection whose client confirms no SETTINGS. */
function connect() {
  const session = Object.assign(new EventEmitter(), { settings() {} }) as unknown as ServerHttp2Session;
  const limit = limits.watch(session, {} as Socket, { flow: { calls: 0 }, turnMs: () => 0 });
  const waiting: ((isLost: boolean) => void)[] = [];
  return {
    isHeld: () => limit.state === 'held',
    send(calls: number, leftMs: number) {
      for (let i = 0; i < calls; i++) {
        waiting.push(limit.wait('starting', 'client', leftMs));
        limits.countHoldable(limit, 1);
      }
      return this;
    },
    end(how: 'served' | 'lost') {
      for (const endWait of waiting.splice(0)) {
        limits.countHoldable(limit, -1);
        if (how === 'served') limits.began();
        endWait(how === 'lost');
      }
    },
  };
}

/** The node serves 400 calls per second, so 200 take a quarter of a deadline of 2 s. */
const serve = () => connect().send(400, 3_600_000).end('served');
const lose = () => connect().send(16, 2_000).end('lost');

it.each([
  { connections: 1, calls: 190, isHeld: false },
  { connections: 1, calls: 210, isHeld: true },
  { connections: 4, calls: 45, isHeld: false },
  { connections: 4, calls: 55, isHeld: true },
])(
  '$connections connections with $calls calls each divide the rate; held: $isHeld',
  ({ connections, calls, isHeld }) => {
    serve();
    lose();
    const all = Array.from({ length: connections }, () => connect().send(calls, 2_000));
    expect(all.at(-1)!.isHeld()).toBe(isHeld);
  },
);

it('the backlog of another connection causes no early hold', () => {
  serve();
  lose();
  connect().send(1_000, 60_000);
  expect(connect().send(90, 2_000).isHeld()).toBe(false);
});

it('early holds end 10 s after the last lost call, however often they happen', () => {
  lose();
  const held = [3_000, 3_000, 3_000, 3_000].map((pauseMs) => {
    clock.advance(pauseMs);
    const connection = connect().send(100, 2_000);
    const isHeld = connection.isHeld();
    connection.end('served');
    return isHeld;
  });
  expect(held).toEqual([true, true, true, false]);
});

it('a call that arrives after its deadline causes no hold at a node that has lost none', () => {
  expect(connect().send(100, 2_000).send(1, -1).isHeld()).toBe(false);
});
