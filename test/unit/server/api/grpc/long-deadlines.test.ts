import { afterEach, beforeEach, expect, test } from 'vitest';
import { HealthCheckResponse_ServingStatus as Serving } from '../../../../../proto/gen/grpc/health/v1/health.js';
import { Answers, type GrpcFixture, startGrpcFixture } from './harness.js';

/** Goal: a deadline that does not fit into a 32-bit timer does not end the call early. */
const DAY = 86_400_000;

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture({ limits: { healthPollMs: 20 } });
});
afterEach(() => fixture.stop());

// As signed 32-bit integers, these durations are negative.
test.each([25 * DAY, 40 * DAY, 75 * DAY])('a call with a deadline in %i ms continues', async (ms) => {
  const stream = fixture.health.watch({ service: '' }, { deadline: Date.now() + ms });
  const updates = new Answers(stream);
  await updates.count(1);
  fixture.node.phase = 'draining';
  await Promise.race([updates.count(2), updates.end]);
  expect(updates.all.map(({ status }) => Serving[status])).toEqual(['SERVING', 'NOT_SERVING']);
  stream.cancel();
});
