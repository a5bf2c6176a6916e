/** Outbox: frames have a limited size, and messages keep their order. */
import { getEventListeners } from 'node:events';
import { describe, expect, test } from 'vitest';
import { OutcomeKind, type WorkFrame } from '../../../proto/gen/gearmesh/v1/worker.js';
import { Outbox } from '../../../src/worker/outbox.js';
import { bareOutcome } from '../../../src/worker/running.js';
import { isPending } from '../../support/pending.js';

const KIB = 1 << 10;

function frames(outbox: Outbox): WorkFrame[] {
  const taken: WorkFrame[] = [];
  while (!outbox.empty) taken.push(outbox.take());
  return taken;
}

function complete(token: number, bytes: number) {
  return { ...bareOutcome(token, `job-${token}`, OutcomeKind.COMPLETE, 0), result: new Uint8Array(bytes) };
}

describe('frames', () => {
  test('have a limited size, and the credit is sent with the last outcomes', () => {
    const outbox = new Outbox();
    for (let token = 1; token <= 6; token++) outbox.outcome(complete(token, 400 * KIB));
    outbox.credit(6);
    outbox.goodbye('bye');
    const taken = frames(outbox);
    expect(taken.map((f) => [f.outcomes.map((o) => o.leaseToken), f.credit, f.goodbye?.reason])).toEqual([
      [[1, 2], 0, undefined],
      [[3, 4], 0, undefined],
      [[5, 6], 6, 'bye'],
    ]);
  });

  test('carry the data chunks of a job with consecutive numbers, and none after the outcome of the job', async () => {
    const outbox = new Outbox();
    for (let i = 0; i < 12; i++) expect(outbox.data(1, i, new Uint8Array(200 * KIB))).toBe(true);
    outbox.outcome(complete(1, 1));
    const taken = frames(outbox);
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
    const outbox = new Outbox();
    outbox.outcome(complete(1, 10));
    outbox.outcome(complete(2, 2_000 * KIB));
    outbox.outcome(complete(3, 10));
    expect(frames(outbox).map((f) => f.outcomes.map((o) => o.leaseToken))).toEqual([[1], [2], [3]]);
  });
});

describe('waiting data', () => {
  test('blocks its sender until it is sent', async () => {
    const outbox = new Outbox();
    const never = new AbortController().signal;
    outbox.data(1, 0, new Uint8Array(100 * KIB));
    expect(await isPending(outbox.untilRoom(never))).toBe(false);
    outbox.data(1, 1, new Uint8Array(300 * KIB));
    const waiting = outbox.untilRoom(never);
    expect(await isPending(waiting)).toBe(true);
    frames(outbox);
    expect(await isPending(waiting)).toBe(false);
  });

  test('stops blocking its sender when the job is aborted', async () => {
    const outbox = new Outbox();
    const abort = new AbortController();
    outbox.data(1, 0, new Uint8Array(300 * KIB));
    const waiting = outbox.untilRoom(abort.signal);
    expect(await isPending(waiting)).toBe(true);
    abort.abort();
    expect(await isPending(waiting)).toBe(false);
    expect(await isPending(outbox.untilRoom(abort.signal))).toBe(false);
    // The data is still waiting, and blocks the senders of other jobs.
    expect(await isPending(outbox.untilRoom(new AbortController().signal))).toBe(true);
  });

  test('has a size limit, and is removed when the lease is lost', () => {
    const outbox = new Outbox();
    let at = 0;
    while (outbox.data(1, at, new Uint8Array(256 * KIB))) at++;
    expect(at).toBe(31); // 8 MiB, including the overhead of each chunk
    outbox.forget(1);
    expect(outbox.empty).toBe(true);
    expect(outbox.data(2, 0, new Uint8Array(256 * KIB))).toBe(true);
  });
});

test('restart removes acknowledgements, credit and outcomes, and keeps data and progress', () => {
  const outbox = new Outbox();
  outbox.ack(1);
  outbox.credit(5);
  outbox.outcome(complete(1, 1));
  outbox.progress(2, 1, 2, '');
  outbox.data(2, 0, new Uint8Array(1));
  outbox.restart();
  const frame = outbox.take();
  expect([frame.acks, frame.credit, frame.outcomes]).toEqual([[], 0, []]);
  expect([frame.progress.length, frame.data.length]).toEqual([1, 1]);
  expect(outbox.empty).toBe(true);
});

test('keeps one listener for all waiting chunks of a job, and none afterwards', async () => {
  const outbox = new Outbox();
  const { signal } = new AbortController();
  outbox.data(1, 0, new Uint8Array(300 << 10));
  const waits = Array.from({ length: 20 }, () => outbox.untilRoom(signal));
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  outbox.take();
  await Promise.all(waits);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});
