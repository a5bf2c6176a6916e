import { describe, expect, it } from 'vitest';
import type { BulkRequest } from '../../../../src/cluster/node/contract/bulk.js';
import type { NodeApi } from '../../../../src/cluster/node/index.js';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { JobError } from '../../../../src/cluster/state/types.js';
import { changeMany } from '../../../../src/server/dashboard-backend/bulk-actions.js';
import type { BulkAsk } from '../../../../src/server/dashboard-backend/protocol.js';
import { CoreFixture, fail } from '../../cluster/state/fixture.js';
import { ManualClock } from '../api/grpc/manual-clock.js';
import { LiveFixture } from './fixture.js';

async function started(state = new CoreFixture(), level = SINCE.jobRepairs): Promise<LiveFixture> {
  state.do((b) => b.level(level));
  const f = new LiveFixture(state);
  await f.pass(1);
  return f;
}

/** Lets one job fail for good with each error. Returns their ids. */
function failJobs({ state }: LiveFixture, errors: readonly Partial<JobError>[]): string[] {
  const session = state.open(errors.length);
  return errors.map((some) => {
    const seq = state.submit();
    const error = { code: 'Error', message: '', details: new Uint8Array(0), ...some };
    state.outcome(session, fail(seq, state.token(seq), { retryable: false, error }));
    return state.core.job(seq)!.id;
  });
}

it('the problems of one namespace do not hide those of another', async () => {
  const f = await started();
  const { seen } = await f.watch({ view: 'status' });
  for (let n = 0; n < 60; n++) f.state.submit({ function: `flood-${n % 30}` });
  f.state.do((b) => b.submit('shop', f.state.spec({ function: 'mail' })));
  await f.pass(180);
  expect(seen[0]!.problemCount).toBe(31);
  expect(seen[0]!.problems.map(({ target }) => target?.namespace)).toContain('shop');
});

describe('failed jobs in the dashboard', () => {
  it('have a group and a row of errors for each HTTP status, whose text fits all their jobs', async () => {
    const f = await started();
    const messages = ['status code 503 for 1', 'status code 503 for 2', 'status code 404 for 3'];
    failJobs(
      f,
      messages.map((message) => ({ message })),
    );
    await f.pass(1);
    expect((await f.watch({ view: 'failures' })).seen[0]!.rows).toMatchObject([
      { signature: 'Error: status code 503 for *', jobs: 2 },
      { signature: 'Error: status code 404 for *', jobs: 1 },
    ]);
    expect(
      (await f.watch({ view: 'function', namespace: 'default', function: 'f' })).seen[0]!.errors,
    ).toMatchObject([
      { message: 'status code 503 for *', count: 2 },
      { message: 'status code 404 for 3', count: 1 },
    ]);
  });

  it('are a problem after a moment, and until each is dealt with', async () => {
    const f = await started();
    const { seen } = await f.watch({ view: 'status' });
    const ids = failJobs(f, [{ message: 'no row 1' }, { message: 'no row 2' }, { message: 'timeout' }]);
    await f.pass(1);
    expect(seen[0]!.problems).toEqual([]);
    await f.pass(180);
    expect(seen[0]).toMatchObject({
      problemCount: 1,
      problems: [{ kind: 'failed', text: 'f has 3 failed jobs (Error: no row *, and 1 other error).' }],
    });
    for (const id of ids.slice(0, 2)) f.state.do((b) => b.delete('default', id));
    await f.pass(1);
    expect(seen[0]!.problems).toMatchObject([{ text: 'f has 1 failed job (Error: timeout).' }]);
    f.state.do((b) => b.delete('default', ids[2]!));
    await f.pass(1);
    expect(seen[0]!.problems).toEqual([]);
  });

  it('share a row above the limit, and are counted when evicted', async () => {
    const f = await started(new CoreFixture({ retainedJobsMax: 103 }));
    failJobs(
      f,
      Array.from({ length: 105 }, (_, i) => ({ code: `E${i}` })),
    );
    await f.pass(1);
    const [list] = (await f.watch({ view: 'failures', rows: 2 })).seen;
    expect(list).toMatchObject({
      jobs: 103,
      evicted: 2,
      rows: [{ signature: 'various other errors', jobs: 5 }, { jobs: 1 }],
    });
  });

  it('fit into a message with a stack that grows sixfold in JSON', async () => {
    const f = await started();
    const stack = Buffer.from(`first${'\x01'.repeat(16_000)}last`);
    const [job] = failJobs(f, [{ message: '\x01'.repeat(4_000), stack }]);
    const [detail] = (await f.watch({ view: 'job', job: job! })).seen;
    expect(JSON.stringify(detail).length).toBeLessThan(65_536);
    expect(detail!.stack).toEqual({ text: expect.stringMatching(/^first.*cut.*last$/), isCut: true });
  });
});

it('an action on a group reports the jobs that it has changed before a refusal', async () => {
  const changeJobs = async ({ position }: BulkRequest): Promise<object> => {
    if (position!.changed === 500) throw new GearmeshError('LIMIT_REACHED');
    return { ...position, after: position!.after + 300, changed: position!.changed + 250, isDone: false };
  };
  const step = (progress: object): Promise<object> =>
    changeMany(
      { changeJobs } as unknown as NodeApi,
      new ManualClock(),
      { do: 'retry-failures', ...progress } as BulkAsk,
      {},
    );
  const progress = await step({ after: 0, changed: 0, skipped: 0 });
  expect(progress).toEqual({ after: 600, changed: 500, skipped: 0, isDone: false });
  await expect(step(progress)).rejects.toMatchObject({ code: 'LIMIT_REACHED' });
});
