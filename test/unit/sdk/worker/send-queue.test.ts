/** SendQueue: frames have a limited size, and messages keep their order. */
import { getEventListeners } from 'node:events';
import { describe, expect, test } from 'vitest';
import { OutcomeKind, type WorkFrame } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { bareOutcome } from '../../../../src/sdk/worker/running.js';
import { SendQueue } from '../../../../src/sdk/worker/send-queue.js';
import { isPending } from '../../../support/pending.js';

const KIB = 1 << 10;

function frames(sendQueue: SendQueue): WorkFrame[] {
  const taken: WorkFrame[] = [];
  while (!sendQueue.empty) taken.push(sendQueue.take());
  return taken;
}

function complete(token: number, bytes: number) {
  return { ...bareOutcome(token, `job-${token}`, OutcomeKind.COMPLETE, 0), result: new Uint8Array(bytes) };
}

describe('frames', () => {
  test('have a limited size, and the credit is sent with the last outcomes', () => {
    const sendQueue = new SendQueue();
    for (let token = 1; token <= 6; token++) sendQueue.outcome(complete(token, 400 * KIB));
    sendQueue.credit(6);
    sendQueue.goodbye('bye');
    const taken = frames(sendQueue);
    expect(taken.map((f) => [f.outcomes.map((o) => o.leaseToken), f.credit, f.goodbye?.reason])).toEqual([
      [[1, 2], 0, undefined],
      [[3, 4], 0, undefined],
      [[5, 6], 6, 'bye'],
    ]);
  });

  test('carry the data chunks of a job with consecutive numbers, and none after the outcome of the job', async () => {
    const sendQueue = new SendQueue();
    for (let i = 0; i < 12; i++) expect(sendQueue.data(1, i, new Uint8Array(200 * KIB))).toBe(true);
    sendQueue.outcome(complete(1, 1));
    const taken = frames(sendQueue);
    const chunks = taken.flatMap((f) => f.data.flatMap((d) => d.chunks.map((_, i) => d.first + i)));
    expect(chunks).toEqual(Array.from({ length: 12 }, (_, i) => i));
    const withOutcome = taken.findIndex((f) => f.outcomes.length > 0);
    expect(taken.slice(withOutcome + 1).every((f) => f.data.length === 0)).toBe(true);
    for (const frame of taken) {
      const bytes = frame.data.reduce((sum, d) => sum + d.chunks.length * 200 * KIB, 0);
      expect(bytes).toBeLessThanOrEqual(1_024 * KIB);
    }
  });

  test('carry an outcome above the size limit without any other outcome', () => {
    const sendQueue = new SendQueue();
    sendQueue.outcome(complete(1, 10));
    sendQueue.outcome(complete(2, 2_000 * KIB));
    sendQueue.outcome(complete(3, 10));
    expect(frames(sendQueue).map((f) => f.outcomes.map((o) => o.leaseToken))).toEqual([[1], [2], [3]]);
  });
});

describe('waiting data', () => {
  test('blocks its sender until it is sent', async () => {
    const sendQueue = new SendQueue();
    const never = new AbortController().signal;
    sendQueue.data(1, 0, new Uint8Array(100 * KIB));
    expect(await isPending(sendQueue.untilRoom(never))).toBe(false);
    sendQueue.data(1, 1, new Uint8Array(300 * KIB));
    const waiting = sendQueue.untilRoom(never);
    expect(await isPending(waiting)).toBe(true);
    frames(sendQueue);
    expect(await isPending(waiting)).toBe(false);
  });

  test('stops blocking its sender when the job is aborted', async () => {
    const sendQueue = new SendQueue();
    const abort = new AbortController();
    sendQueue.data(1, 0, new Uint8Array(300 * KIB));
    const waiting = sendQueue.untilRoom(abort.signal);
    expect(await isPending(waiting)).toBe(true);
    abort.abort();
    expect(await isPending(waiting)).toBe(false);
    expect(await isPending(sendQueue.untilRoom(abort.signal))).toBe(false);
    // The data is still waiting, and blocks the senders of other jobs.
    expect(await isPending(sendQueue.untilRoom(new AbortController().signal))).toBe(true);
  });

  test('has a size limit, and is removed when the lease is lost', () => {
    const sendQueue = new SendQueue();
    let at = 0;
    while (sendQueue.data(1, at, new Uint8Array(256 * KIB))) at++;
    expect(at).toBe(31); // 8 MiB, including the overhead of each chunk
    sendQueue.forget(1);
    expect(sendQueue.empty).toBe(true);
    expect(sendQueue.data(2, 0, new Uint8Array(256 * KIB))).toBe(true);
  });
});

test('restart removes acknowledgements, credit and outcomes, and keeps data and progress', () => {
  const sendQueue = new SendQueue();
  sendQueue.ack(1);
  sendQueue.credit(5);
  sendQueue.outcome(complete(1, 1));
  sendQueue.progress(2, 1, 2, '');
  sendQueue.data(2, 0, new Uint8Array(1));
  sendQueue.restart();
  const frame = sendQueue.take();
  expect([frame.acks, frame.credit, frame.outcomes]).toEqual([[], 0, []]);
  expect([frame.progress.length, frame.data.length]).toEqual([1, 1]);
  expect(sendQueue.empty).toBe(true);
});

test('keeps one listener for all waiting chunks of a job, and none afterwards', async () => {
  const sendQueue = new SendQueue();
  const { signal } = new AbortController();
  sendQueue.data(1, 0, new Uint8Array(300 << 10));
  const waits = Array.from({ length: 20 }, () => sendQueue.untilRoom(signal));
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  sendQueue.take();
  await Promise.all(waits);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});
