/** Goal: `gearmesh bench` cancels its own jobs and no others, whether it finishes, fails or is stopped. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { type GrpcFixture, startGrpcFixture } from '../../server/api/grpc/harness.js';
import { gearmesh } from './context.js';

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture();
});
afterEach(() => fixture.stop());

const bench = (args: readonly string[], signal?: AbortSignal) =>
  gearmesh(['bench', '--endpoint', fixture.server.address, '--jobs', '20', '--in-flight', '4', ...args], {
    ...(signal === undefined ? {} : { signal }),
  });
const accepted: string[] = [];
const cancelled = (): unknown[] =>
  fixture.node.calls.filter(([call]) => call === 'cancelJob').map((call) => (call[1] as { id: string }).id);

/**
 * Records the ids of accepted jobs. Calls `onExceeded` before each submission that would take their number above `count`. A
 * `count` of -1 means no limit.
 */
function acceptUntil(count: number, onExceeded: () => void): void {
  accepted.length = 0;
  const answer = fixture.node.submitAnswer;
  fixture.node.submitAnswer = async (specs) => {
    if (count >= 0 && accepted.length + specs.length > count) onExceeded();
    accepted.push(...specs.map((spec) => spec.id));
    return answer(specs);
  };
}

describe('gearmesh bench', () => {
  test('cancels its own jobs by id and purges no queue', async () => {
    acceptUntil(-1, () => {});
    const done = await bench(['--function', 'mail', '--json']);
    expect(done).toMatchObject({ code: 0, err: '' });
    expect(JSON.parse(done.out)).toMatchObject({ jobs: 20 });
    expect(accepted).toHaveLength(20);
    expect(cancelled().sort()).toEqual([...accepted].sort());
    expect(fixture.node.calls.map(([call]) => call)).not.toContain('purgeQueue');
    expect(fixture.node.submitted.flat().every((spec) => spec.retentionMs === 0)).toBe(true);
  });

  test('does not cancel its jobs with --keep', async () => {
    expect((await bench(['--keep'])).code).toBe(0);
    expect(cancelled()).toEqual([]);
  });

  test('cancels the accepted jobs if a submission fails', async () => {
    acceptUntil(9, () => {
      throw new GearmeshError('WRONG_STATE', { message: 'no more' });
    });
    expect(await bench([])).toMatchObject({ code: 7, err: 'gearmesh: no more\n' });
    expect(accepted.length).toBeGreaterThan(0);
    expect(cancelled().sort()).toEqual([...accepted].sort());
  });

  test('cancels the accepted jobs if it is stopped', async () => {
    const stop = new AbortController();
    acceptUntil(9, () => stop.abort());
    expect((await bench([], stop.signal)).code).toBe(130);
    expect(cancelled().sort()).toEqual([...accepted].sort());
  });

  test('ignores jobs that have ended, and reports jobs that it could not cancel', async () => {
    fixture.node.answers.cancelJob = async () => {
      throw new GearmeshError(cancelled().length === 3 ? 'INTERNAL' : 'NOT_FOUND', { message: 'gone' });
    };
    expect(await bench([])).toMatchObject({ code: 1, err: 'gearmesh: 1 job could not be cancelled\n' });
  });
});
