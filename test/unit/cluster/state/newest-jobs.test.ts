/**
 * Goal: a list that begins with the newest job has the same jobs as one that begins with the oldest, and its first page does not
 * load the backlog from disk.
 */
import { expect, test } from 'vitest';
import { createCore, encodeEntry, encodeNodeUp, type JobQuery } from '../../../../src/cluster/state/index.js';
import { CoreFixture, MapPayloads, MapSpill, RecordedEffects } from './fixture.js';

const ALL: JobQuery = {
  namespace: 'default',
  function: '',
  states: [],
  uniqueKey: '',
  pageSize: 1_000_000,
  after: 0,
  budget: 1_000_000,
};

/** 2,000 jobs of two functions, some cancelled, some deleted, and a replica that keeps most of them on disk. */
function backlog() {
  const fixture = new CoreFixture({ retentionMs: 3_600_000 });
  const spill = { store: new MapSpill(), memoryBytes: 20_000 };
  const disk = createCore({ payloads: new MapPayloads(), spill, clusterName: 'test' });
  const up = encodeNodeUp({ name: 'n1', nonce: 1, grpc: 'n1:1', http: 'n1:2', version: '1' });
  disk.apply(1, encodeEntry(fixture.elapsedUs, fixture.wall, [up]), new RecordedEffects());
  const apply = fixture.apply.bind(fixture);
  fixture.apply = (batches) => {
    disk.apply(
      fixture.core.appliedIndex + 1,
      encodeEntry(fixture.elapsedUs, fixture.wall, batches),
      new RecordedEffects(),
    );
    while (disk.spillPages());
    return apply(batches);
  };
  const ids: string[] = [];
  fixture.do((b) => {
    for (let i = 0; i < 2_000; i++) {
      const spec = fixture.spec({ function: i % 3 === 0 ? 'g' : 'f', uniqueKey: i === 7 ? 'k' : '' });
      ids.push(spec.id);
      b.submit('default', spec);
    }
  });
  fixture.do((b) => {
    for (let i = 0; i < 2_000; i += 10) b.cancel('default', ids[i]!, '', 0);
  });
  fixture.do((b) => {
    // Deletes the cancelled jobs in this range.
    for (let i = 500; i < 1_100; i += 10) b.delete('default', ids[i]!);
  });
  return { core: fixture.core, disk };
}

test.each([
  ['all', {}],
  ['of a function', { function: 'g' }],
  ['in a state', { states: ['cancelled'] }],
  ['with a unique key', { function: 'f', uniqueKey: 'k' }],
  ['of another namespace', { namespace: 'other' }],
] as const)('a list of jobs (%s) contains each job once, whatever the page size is', (_, filter) => {
  const { core, disk } = backlog();
  const wanted = core
    .listJobs({ ...ALL, ...filter })
    .jobs.map((job) => job.id)
    .reverse();
  for (const [pageSize, budget] of [
    [1_000_000, 1_000_000],
    [7, 1_000_000],
    [100, 256],
    [1_000, 13],
  ] as const) {
    for (const one of [core, disk]) {
      const found: string[] = [];
      let after = 0;
      do {
        const page = one.listJobs({ ...ALL, ...filter, newestFirst: true, pageSize, budget, after });
        found.push(...page.jobs.map((job) => job.id));
        expect(page.jobs.length).toBeLessThanOrEqual(pageSize);
        after = page.next;
      } while (after !== 0);
      expect(found).toEqual(wanted);
    }
  }
});

test('a list of the newest jobs loads at most one page from disk', () => {
  const { core, disk } = backlog();
  const { spilledJobs } = disk.counts();
  expect(spilledJobs).toBeGreaterThan(1_000);
  const { jobs } = disk.listJobs({ ...ALL, newestFirst: true, pageSize: 50 });
  expect(jobs.map((job) => job.id)).toEqual(
    core
      .listJobs(ALL)
      .jobs.slice(-50)
      .reverse()
      .map((job) => job.id),
  );
  // A page has at most 256 jobs.
  expect(disk.counts().spilledJobs).toBeGreaterThanOrEqual(spilledJobs - 256);
});
