/** Goal: a log is sent at a bounded rate, with correct offsets, before its outcome, and in frames of bounded size. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { OutcomeKind, WorkFrame } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { JobLog } from '../../../../src/sdk/worker/job-log.js';
import { bareOutcome } from '../../../../src/sdk/worker/running.js';
import { SendQueue } from '../../../../src/sdk/worker/send-queue.js';

let sendQueue: SendQueue;
const logOf = (token: number): JobLog => new JobLog(token, (log) => sendQueue.log(log));

beforeEach(() => {
  vi.useFakeTimers();
  sendQueue = new SendQueue();
});
afterEach(() => void vi.useRealTimers());

test('the first line is sent at once, later lines once a second, and all of them again after a resume', () => {
  const log = logOf(1);
  log.add(['%d ü', 1]);
  expect(sendQueue.take().logs).toEqual([{ leaseToken: 1, text: '1 ü\n', offset: 0 }]);
  log.add([{ a: 2 }]);
  log.add([]);
  vi.advanceTimersByTime(999);
  expect(sendQueue.empty).toBe(true);
  vi.advanceTimersByTime(1);
  expect(sendQueue.take().logs).toEqual([{ leaseToken: 1, text: '{ a: 2 }\n\n', offset: 5 }]);
  log.close();
  log.resend();
  expect(sendQueue.take().logs).toEqual([{ leaseToken: 1, text: '1 ü\n{ a: 2 }\n\n', offset: 0 }]);
  expect(vi.getTimerCount()).toBe(0);
});

test('a long log is sent as its newest 64 KiB, at their offset', () => {
  const log = logOf(1);
  let whole = Buffer.alloc(0);
  for (const [index, length] of [1, 30_000, 5, 20_000, 9_000, 70_000, 2, 21_844, 21_845, 7].entries()) {
    const line = `${index}${'€'.repeat(length)}`;
    log.add([line]);
    whole = Buffer.concat([whole, Buffer.from(`${line}\n`)]);
    const { text, offset } = log.all();
    expect(whole.subarray(offset).equals(Buffer.from(text))).toBe(true);
    expect(Math.min(whole.length, 65_536) - Buffer.byteLength(text)).toBeOneOf([0, 1, 2]);
  }
});

test('a value that cannot be formatted is described', () => {
  const log = logOf(1);
  log.add(['%j', 1n]);
  expect(log.all().text).toBe('%j 1\n');
});

test('many logs and stacks are spread over frames, each log before its outcome', () => {
  const error = { code: 'E', message: '', details: new Uint8Array(0), stack: 'x'.repeat(16_384) };
  for (let token = 1; token <= 300; token++) {
    logOf(token).add(['x'.repeat(20_000)]);
    sendQueue.outcome({ ...bareOutcome(token, 'j', OutcomeKind.FAIL, 0), error });
  }
  const logged = new Set<number>();
  while (!sendQueue.empty) {
    const frame = sendQueue.take();
    expect(WorkFrame.encode(frame).finish().length).toBeLessThan(1_200_000);
    for (const { leaseToken } of frame.logs) logged.add(leaseToken);
    for (const { leaseToken } of frame.outcomes) expect(logged.delete(leaseToken)).toBe(true);
  }
  expect(logged.size).toBe(0);
});
