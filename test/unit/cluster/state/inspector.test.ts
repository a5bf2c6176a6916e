/** Reads of workers and of jobs that only the dashboard and the filters of lists need. */
import { expect, it } from 'vitest';
import type { JobFilter } from '../../../../src/cluster/state/inspect/job-filter.js';
import type { JobSearch } from '../../../../src/cluster/state/inspect/types.js';
import { OTHER_ERRORS } from '../../../../src/shared/base/text/other-errors.js';
import { atRepairLevel, failure } from './failure-fixture.js';
import { blob, CoreFixture } from './fixture.js';
import { settle, submitMany, take } from './flow-fixture.js';
import { cancelJob, createGroup, member } from './group-fixture.js';

const scan = ({ core }: CoreFixture, search: Partial<JobSearch>) =>
  core.inspector.scan({
    among: () => true,
    only: null,
    state: null,
    find: '',
    error: '',
    inPayloads: true,
    filter: {},
    ...search,
  });
const found = (f: CoreFixture, search: Partial<JobSearch>) =>
  [...scan(f, search).jobs()].flatMap((job) => job?.seq ?? []);
const matching = ({ core }: CoreFixture, filter: Partial<JobFilter>, seqs: number[]) =>
  core.matchingJobs({ namespace: 'default', function: '', states: [], uniqueKey: '', ...filter }, seqs);

it('a worker that sleeps between two long polls is listed once, and holds no jobs', () => {
  const f = new CoreFixture();
  const { inspector } = f.core;
  for (const name of ['poller', 'asleep'])
    inspector.pollers.add({ namespace: 'default', name, host: '', node: 'n1', functions: ['f'] }, 1, 0);
  const id = f.lease('request', 1);
  expect([...inspector.sessions()]).toMatchObject([
    { id, name: 'poller' },
    { id: -1, name: 'asleep', functions: [{ name: 'f' }] },
  ]);
  expect(inspector.heldJobs(-1, 9)).toEqual([]);
});

it('a search finds the error of an earlier attempt, and counts the payloads that it cannot read', () => {
  const f = atRepairLevel();
  take(f, 9);
  const seq = f.submit();
  for (const message of ['needle', 'other']) {
    settle(f, seq, failure(message, undefined, true));
    f.advance(60_000);
  }
  f.submit({ payloadBlob: blob(1) });
  const search = scan(f, { find: 'needle' });
  expect([[...search.jobs()].flatMap((job) => job?.seq ?? []), search.unreadPayloads]).toEqual([[seq], 1]);
});

it('a search in a group examines only the functions of its members', () => {
  const f = atRepairLevel();
  createGroup(f, 'g');
  const seq = member(f, 'g');
  f.submit({ function: 'other' });
  const search = scan(f, { filter: { groupId: 'g' } });
  expect([[...search.jobs()].flatMap((job) => job?.seq ?? []), search.candidates]).toEqual([[seq], 1]);
});

it('a search passes over pages without candidates, and over many removed pages', () => {
  const f = new CoreFixture({ dedupeEntriesMax: 1e6 });
  const first = f.submit({ function: 'kept' });
  submitMany(f, 70 * 256, () => ({}));
  const last = f.submit({ function: 'kept' });
  const search = { among: (_: string, fn: string) => fn === 'kept' };
  expect(found(f, search)).toEqual([last, first]);
  f.do((b) => b.purge('default', 'f', ['queued']));
  f.ticks();
  expect([found(f, search), f.replica().core.counts().jobs]).toEqual([[last, first], 2]);
});

it('the filter for other errors selects only the failed jobs beyond the limit on failure groups', () => {
  const f = atRepairLevel();
  take(f, 999);
  for (let i = 0; i < 101; i++)
    settle(f, f.submit(), failure(`${'ghijklmnop'[i % 10]} ${'ghijklmnopq'[Math.floor(i / 10)]}`));
  const cancelled = f.submit({ function: 'g' });
  cancelJob(f, cancelled);
  expect(matching(f, { errorSignature: OTHER_ERRORS }, [1, 101, cancelled])).toEqual([101]);
});

it('a filter for metadata or for an error with another code does not select a job', () => {
  const f = atRepairLevel();
  take(f, 9);
  const seqs = [f.submit({ payload: Buffer.alloc(0) }), f.submit({ metadata: [['k', 'v']] })];
  settle(f, 1, failure('down'));
  expect(matching(f, { metadata: [['k', 'v']] }, seqs)).toEqual([2]);
  expect(['E: down', 'F: down'].map((errorSignature) => matching(f, { errorSignature }, seqs))).toEqual([
    [1],
    [],
  ]);
});
