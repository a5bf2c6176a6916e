import { describe, expect, it, vi } from 'vitest';
import { CoreFixture, complete } from './fixture.js';
import { createTestBuilder } from './test-builder.js';

const PAYLOAD = Buffer.alloc(1_000);
/** Limit of an answer that has room for two jobs with this payload, in bytes. */
const TWO_JOBS_BYTES = 3_000;

/** Goal: the jobs of a long poll fit into one answer, so that no job is leased and then lost with an answer that is too large. */
describe('a long poll with a limit in bytes', () => {
  const atLevel2 = (): CoreFixture => {
    const fixture = new CoreFixture();
    fixture.do((b) => b.level(2));
    return fixture;
  };
  const running = (fixture: CoreFixture, jobs: readonly number[]): number =>
    jobs.filter((seq) => fixture.state(seq) === 'running').length;

  it('takes the jobs that fit and leaves the others queued, in their order', () => {
    const fixture = atLevel2();
    const jobs = [1, 2, 3, 4, 5].map(() => fixture.submit({ payload: PAYLOAD }));
    for (const [i, held] of [2, 2, 1].entries()) {
      const session = fixture.lease(`r${i}`, 50, 10_000, TWO_JOBS_BYTES);
      expect(fixture.core.heldTokens(session)).toHaveLength(held);
    }
    expect(jobs.map((seq) => fixture.core.job(seq)!.attempt)).toEqual([1, 1, 1, 1, 1]);
    expect(jobs.map((seq) => fixture.token(seq))).toEqual([...jobs.map((seq) => fixture.token(seq))].sort());
  });

  it('takes a single job even if it exceeds the limit', () => {
    const fixture = atLevel2();
    const jobs = [5_000, 10, 5_000].map((size) => fixture.submit({ payload: Buffer.alloc(size) }));
    for (const taken of [1, 2, 3]) {
      fixture.lease(`r${taken}`, 50, 10_000, 300);
      expect(running(fixture, jobs)).toBe(taken);
    }
  });

  it('does not read the sizes of all its jobs again with each outcome', () => {
    const fixture = atLevel2();
    for (let i = 0; i < 100; i++) fixture.submit({ payload: PAYLOAD });
    const session = fixture.lease('r', 50, 10_000, 1_000_000);
    const tokens = fixture.core.heldTokens(session);
    expect(tokens).toHaveLength(50);
    const reads = vi.spyOn(fixture.payloads, 'length');
    for (const token of tokens) fixture.outcome(session, complete(fixture.core.seqOfToken(token), token));
    expect(reads.mock.calls.length).toBeLessThan(tokens.length * 5);
  });

  it('respects the limit for jobs from a queue that was paused', () => {
    const fixture = atLevel2();
    fixture.do((b) => b.pause('default', 'f', true));
    const jobs = [1, 2, 3, 4].map(() => fixture.submit({ payload: PAYLOAD }));
    const session = fixture.lease('r', 50, 10_000, TWO_JOBS_BYTES);
    expect(running(fixture, jobs)).toBe(0);
    const copy = fixture.replica();
    for (const one of [fixture, copy]) {
      one.do((b) => b.pause('default', 'f', false));
      expect(one.core.heldTokens(session)).toHaveLength(2);
    }
    expect(copy.core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('rule: feature levels - without a limit its command is encoded as in version 0.1.0', () => {
    const request = { namespace: 'n', name: 'w', requestId: 'r', functions: [], max: 2, durationMs: 5 };
    const bytes = (bytesMax?: number): string => {
      const builder = createTestBuilder();
      builder.leaseRequest(bytesMax === undefined ? request : { ...request, bytesMax });
      return builder.finish(1, 1).subarray(22).toString('hex');
    };
    // The number of the command, then namespace, name and request id, each after its length.
    const released = `0c${'01000000'}6e${'01000000'}77${'01000000'}72`;
    expect(bytes()).toMatch(new RegExp(`^${released}`));
    expect(bytes(0)).toBe(bytes());
    expect(bytes(9).slice(0, 2)).toBe('37');
  });
});
