/** Goal: the size limit of all-or-nothing submissions is exactly the documented one (docs/reference/api.md). */
import { expect, it } from 'vitest';
import type { JobSpec } from '../../../../src/cluster/state/types.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const BYTES_MAX = 768 * 1024;
/** Encoded size of a job without its texts and payload, bytes. */
const JOB_HEAD_BYTES = 160;

/** Jobs whose encoded size is `bytes` in total, as documented. */
function jobsOfSize(fixture: SimFixture, jobs: number, bytes: number): JobSpec[] {
  const texts = Buffer.byteLength('default') + Buffer.byteLength('ü');
  const each = Math.floor(bytes / jobs);
  return Array.from({ length: jobs }, (_, i) => {
    const size = i === 0 ? bytes - each * (jobs - 1) : each;
    const payload = Buffer.alloc(size - JOB_HEAD_BYTES - texts);
    return jobSpec({ id: fixture.leader.node!.newJobId(), function: 'ü', payload });
  });
}

it.each([2, 3, 4_000])(
  'an all-or-nothing submission of %i jobs is accepted up to the limit, and rejected with one byte more',
  async (jobs) => {
    const fixture = await SimFixture.started(3, { settings: { payloadBytesMax: 512 * 1024 } });
    const submit = (bytes: number) =>
      fixture.settled(
        fixture.leader.node!.submit('default', jobsOfSize(fixture, jobs, bytes), { allOrNothing: true }),
      );
    const results = await submit(BYTES_MAX);
    expect(results.map((one) => one.error).filter((error) => error !== null)).toEqual([]);
    const refused = await submit(BYTES_MAX + 1).catch((error: unknown) => error);
    expect(refused).toMatchObject({
      code: 'LIMIT_REACHED',
      metadata: { limit: 'all-or-nothing-bytes-max', value: String(BYTES_MAX) },
      retryable: false,
      retryAfterMs: null,
    });
    expect(fixture.core(fixture.leader).counts().jobs).toBe(jobs);
  },
);
