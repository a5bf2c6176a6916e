/** Goal: a result that cannot be stored is never reported as stored, and its lease stays valid for another outcome. */
import { describe, expect, it } from 'vitest';
import type { BlobRef } from '../../../../src/cluster/state/types.js';
import { BlobFixture, content } from './blob-fixture.js';

async function running(settings = {}) {
  const fixture = await BlobFixture.started(2, { settings });
  const { follower } = fixture;
  const { session, got } = await fixture.worker(follower, 1);
  const jobId = await fixture.submit(follower);
  await fixture.until(() => got.length === 1);
  const { token } = got[0]!;
  const outcome = (resultBlob: BlobRef | null, result = Buffer.alloc(0)) =>
    ({
      kind: 'complete',
      seq: 0,
      jobId,
      token,
      result,
      resultBlob,
      resultContentType: '',
      dataCount: 0,
    }) as const;
  const state = () => fixture.job(follower, jobId).state;
  return { fixture, follower, api: follower.node!, session, jobId, token, outcome, state };
}

describe.each([
  ['that no node has', { id: 'ab'.repeat(16) }, 'NOT_FOUND'],
  ['that differs from its upload', { size: 400_001 }, 'INVALID_FIELD'],
])('a blob %s', (_, fields, code) => {
  it.each(['a session', 'a single call', 'a step'] as const)('is rejected in %s', async (way) => {
    const { fixture, follower, api, session, jobId, token, outcome, state } = await running();
    const blob = { ...(await fixture.upload(follower, content(400_000))), ...fields };
    const step = {
      kind: 'run',
      name: 'a',
      value: Buffer.alloc(0),
      durationMs: 0,
      signals: null,
      error: null,
    } as const;
    const errorIn = {
      'a session': async () => (await session.settle([outcome(blob)], 1))[0]!.error,
      'a single call': async () => (await api.settle('default', jobId, outcome(blob), {})).error,
      'a step': () => api.change('recordStep', { token, step, blob }, {}).catch((error: unknown) => error),
    };
    expect(await fixture.settled<unknown>(errorIn[way](), 60_000)).toMatchObject({
      code,
      outcome: 'NOT_APPLIED',
    });
    expect(state()).toBe('running');
  });
});

describe('an error names the limit', () => {
  it('for the size of a result in the log', async () => {
    const { fixture, session, outcome, state } = await running({ payloadBytesMax: 1_024 });
    const [answer] = await fixture.settled(session.settle([outcome(null, Buffer.alloc(1_025))], 1));
    expect(answer!.error).toMatchObject({
      code: 'PAYLOAD_TOO_LARGE',
      metadata: { limit: 'limits.payload-bytes-max' },
    });
    expect(state()).toBe('running');
  });

  it.each([
    [{ blobBytesMax: 1 << 20 }, 'PAYLOAD_TOO_LARGE', 'limits.blob-bytes-max'],
    [{ blobsTotalBytesMax: 1 << 20 }, 'LIMIT_REACHED', 'limits.blobs-total-bytes-max'],
  ])('%j that was lowered after the upload', async (settings, code, limit) => {
    const { fixture, follower, api, session, outcome, state } = await running();
    const blob = await fixture.upload(follower, content(1_100_000));
    await fixture.settled(api.change('changeSettings', settings, {}));
    const [answer] = await fixture.settled(session.settle([outcome(blob)], 1));
    expect(answer!.error).toMatchObject({ code, metadata: { limit } });
    expect(state()).toBe('running');
  });
});

it('a session that has lost its connection proposes no outcome', async () => {
  const { fixture, session, outcome, state } = await running();
  session.detach();
  await expect(fixture.settled(session.settle([outcome(null)], 1))).rejects.toThrow(
    'no longer attached here',
  );
  await fixture.pass(100);
  expect(state()).toBe('running');
});
