/** Goal: if a call is too large for one proposal, each of its jobs or outcomes still gets its own true result. */
import { expect, it } from 'vitest';
import { submit } from '../../../../src/cluster/node/calls/job-calls.js';
import type { Proposal } from '../../../../src/cluster/node/proposals/proposal-queue.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { BlobFixture, content } from './blob-fixture.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const LARGE = Buffer.alloc(200_000);
const REFUSED = new GearmeshError('NO_LEADER');
const UNKNOWN = new GearmeshError('OUTCOME_UNKNOWN', { outcome: 'UNKNOWN' });

/** Submits five jobs, which form parts of 2, 2 and 1. Each part fails with its error, or is applied if that is null. */
function submitWith(errors: (GearmeshError | null)[]) {
  let jobs = 0;
  const propose = (proposal: Proposal): void => {
    const error = errors.shift();
    if (error) {
      proposal.failed(error);
      return;
    }
    let position = 0;
    proposal.encode({
      submit: () => proposal.submitted!(position++, 'created', ++jobs, null, '', 0),
    } as never);
    proposal.done(7);
  };
  const parts = { proposals: { propose }, core: { stateOf: () => 'queued' } };
  const specs = [...'abcde'].map((id) => jobSpec({ id, payload: LARGE }));
  return submit(parts as never, 'default', specs, { allOrNothing: false });
}

it('if some parts of a submission fail, only their jobs get the errors', async () => {
  const results = await submitWith([UNKNOWN, null, REFUSED]);
  expect(results.map(({ jobId, revision, error }) => [jobId, revision, error])).toEqual([
    ['a', 0, UNKNOWN],
    ['b', 0, UNKNOWN],
    ['c', 7, null],
    ['d', 7, null],
    ['e', 0, REFUSED],
  ]);
});

it('if all parts of a submission fail, its outcome is unknown if that of any part is', async () => {
  await expect(submitWith([REFUSED, UNKNOWN, REFUSED])).rejects.toBe(UNKNOWN);
  await expect(submitWith([REFUSED, REFUSED, REFUSED])).rejects.toBe(REFUSED);
});

it('outcomes that exceed one log entry are applied in order, in several entries', async () => {
  const fixture = await SimFixture.started(3);
  const { follower } = fixture;
  for (let i = 0; i < 8; i++) await fixture.submit(follower);
  const { session, got } = await fixture.worker(follower, 8);
  await fixture.until(() => got.length === 8);
  const result = {
    kind: 'complete',
    result: LARGE,
    resultBlob: null,
    resultContentType: '',
    dataCount: 0,
  } as const;
  const outcomes = got.map(({ token, job }) => ({ ...result, token, jobId: job.id }));
  const results = await fixture.settled(session.settle(outcomes, 8));
  expect(results.map(({ token, error }) => [token, error])).toEqual(got.map(({ token }) => [token, null]));
  const revisions = results.map(({ revision }) => revision);
  expect(revisions).toEqual(revisions.toSorted((a, b) => a - b));
  expect(new Set(revisions).size).toBeGreaterThan(1);
  for (const { job } of got)
    expect(fixture.core(follower).findJob('default', job.id)!.state).toBe('succeeded');
});

it('if the payload of a repeated job cannot be compared with the stored one, only that job fails', async () => {
  const fixture = await BlobFixture.started(3, { settings: { payloadBytesMax: 512 * 1024 } });
  const api = fixture.leader.node!;
  const payload = content(300_000);
  const id = await fixture.submit(fixture.leader, { payload });
  const payloadBlob = await fixture.upload(fixture.leader, payload);
  api.engine!.blobs.read = () => {
    throw REFUSED;
  };
  const specs = [jobSpec({ id, payload: Buffer.alloc(0), payloadBlob }), jobSpec({ id: api.newJobId() })];
  const results = await fixture.settled(api.submit('default', specs, { allOrNothing: false }));
  expect(results.map(({ error }) => error)).toEqual([REFUSED, null]);
});
