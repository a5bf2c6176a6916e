import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { SubmitFrame } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { Answers, type GrpcFixture, startGrpcFixture } from './harness.js';

const STREAMS = 20;
const FRAMES = 20;

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture();
});
afterEach(() => fixture.stop());

test('many submit streams cause no warnings and leave no event listeners on a shared signal', async () => {
  const warnings: string[] = [];
  const warned = (warning: Error): unknown => warnings.push(warning.message);
  process.on('warning', warned);
  const added = vi.spyOn(AbortSignal.prototype, 'addEventListener');
  const removed = vi.spyOn(AbortSignal.prototype, 'removeEventListener');
  const streams = Array.from({ length: STREAMS }, () => fixture.job.submitStream());
  const answers = streams.map((stream) => new Answers(stream as never));
  for (const stream of streams) {
    for (let frameId = 1; frameId <= FRAMES; frameId++) {
      stream.write(SubmitFrame.fromPartial({ frameId, jobs: [{ function: 'f' }] }));
    }
  }
  await Promise.all(answers.map((one) => one.count(FRAMES)));
  for (const stream of streams) stream.end();
  await Promise.all(answers.map((one) => one.end));
  // Node.js emits warnings in a later turn.
  await new Promise((resolve) => setImmediate(resolve));
  process.removeListener('warning', warned);
  expect(warnings).toEqual([]);
  const removedListeners = new Set(removed.mock.calls.map(([, listener]) => listener));
  expect(added.mock.calls.length).toBeGreaterThanOrEqual(STREAMS);
  // A listener may stay only on the signal of its own call, which ends with it. A signal that calls share would collect them.
  const signals = added.mock.contexts.filter((_, i) => !removedListeners.has(added.mock.calls[i]![1]));
  expect(new Set(signals).size).toBe(signals.length);
  vi.restoreAllMocks();
});
