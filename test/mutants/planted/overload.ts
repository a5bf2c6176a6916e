import { shownBy } from './shown-by.js';

const seed = (number: number): string => `the model recovers - seed ${number},`;

/** Each bug takes one rule from the control of an overload. */
export const OVERLOAD = [
  ...shownBy('test/random/overload.test.ts', [
    ['late connection not held', seed(28), 'nowMs > this.#sample.lateAtMs && isWorthIt', 'false'],
    ['worker never held', seed(108), '(this.#turn.waits > STEP && all > 2 * this.#waiting)', 'false'],
    ['worker held without a long read', seed(102), 'this.#turn.waits > STEP && all', 'all'],
    ['release without steps', seed(108), 'const STEP = 64;', 'const STEP = 1_000;'],
    ['reset at the stream limit ignored', seed(6), 'this.#counted >= this.#confirmed', 'false'],
    ['proxy held', seed(11), 'isForwarded(headers) || agent', 'agent'],
    ['C core held', seed(14), "agent.includes('grpc-c/')", 'false'],
    ['limit of a proxy stays', seed(47), "this.behaviour === 'dials' ||", ''],
    ['no client diverted', seed(8), '!this.isPaced || nowMs - this.#lostMs > LOST_MS', 'true'],
    ['submissions not paced', seed(7), 'starting.size > 0 && this.node.lacksCpu', 'false'],
    ['handshakes not paced', seed(75), 'this.load.isPaced ? PACED_SHARE : SHARE', 'SHARE'],
  ]),
  ...shownBy('test/unit/server/api/grpc/stream-limits.test.ts', [
    ['only channel of the workers held', 'beside 50 others', '&& all > 2 * this.#waiting', ''],
    ['connections released one by one', 'growing numbers', 'this.#batch = 2 * count || 1;', ';'],
    ['connections released all at once', 'growing numbers', 'Math.ceil(this.#batch / 2)', 'this.#batch'],
    ['limit of the C core stays', 'before a call can expire', 'if (this.#isHalfFull) this.#grow();', ';'],
    ['busy client keeps others held', 'at most 3 s', '|| nowMs - this.#releasedMs >= CHANGE_MS', ''],
  ]),
  ...shownBy('test/unit/shared/base/intake.test.ts', [
    ['intake without a bound', 'full intake - it rejects', 'OCCUPIED_MAX * this.#room', 'Infinity'],
  ]),
  ...shownBy('test/unit/shared/tls/budget.test.ts', [
    ['stale handshakes kept', 'keeps 1 of 2 connections', 'if (this.#budget.load.isPaced)', 'if (false)'],
  ]),
];
