import { describe, expect, it } from 'vitest';
import type { JobScan, JobSearch } from '../../../../src/cluster/state/inspect/types.js';
import { JOBS_PER_PAGE } from '../../../../src/cluster/state/jobs/fields.js';
import type { JobSpec } from '../../../../src/cluster/state/types.js';
import { atRepairLevel } from '../../cluster/state/failure-fixture.js';
import { CoreFixture, complete, fail, MapSpill } from '../../cluster/state/fixture.js';
import {
  cancelJob,
  createGroup,
  dependent,
  member,
  on,
  onGroup,
  related,
} from '../../cluster/state/group-fixture.js';

function scan({ core }: CoreFixture, search: Partial<JobSearch>): JobScan {
  return core.inspector.scan({
    among: () => true,
    only: null,
    state: null,
    find: '',
    error: '',
    inPayloads: true,
    filter: {},
    ...search,
  });
}

function seqs(one: JobScan): number[] {
  return [...one.jobs()].flatMap((job) => job?.seq ?? []);
}

/** Submits jobs, and lets them fail in reverse order. */
function failed(f: CoreFixture, specs: readonly Partial<JobSpec>[]): number[] {
  const session = f.open(specs.length);
  const jobs = specs.map((spec) => f.submit(spec));
  for (const seq of [...jobs].reverse()) f.outcome(session, fail(seq, f.token(seq), { retryable: false }));
  return jobs;
}

describe('a scan of the jobs', () => {
  it('finds jobs by id, unique key, metadata, payload, error and time', () => {
    const f = new CoreFixture();
    const [broken] = failed(f, [{}]);
    const unique = f.submit({ uniqueKey: 'order-7' });
    const tagged = f.submit({ metadata: [['about', 'Order-77']] });
    f.advance(5);
    const last = f.submit({ payload: Buffer.from('für ÄNNE') });
    const id = f.core.job(tagged)!.id.toLowerCase();
    const cases: [Partial<JobSearch>, unknown[]][] = [
      [{}, [last, tagged, unique, broken]],
      [{ find: id }, [tagged]],
      [{ find: id, among: () => false }, []],
      [{ find: 'order-7' }, [unique, tagged]],
      [{ find: 'änne' }, [last]],
      [{ find: 'änne', inPayloads: false }, []],
      [{ error: 'It Broke' }, [broken]],
      [{ filter: { sinceWall: f.wall } }, [last]],
      [{ filter: { untilWall: f.wall } }, [tagged, unique, broken]],
      [{ filter: { errorCode: 'BROKEN' } }, [broken]],
      [{ filter: { errorCode: 'ROKEN' } }, []],
      [{ filter: { errorSignature: 'BROKEN: it broke' } }, [broken]],
      [{ filter: { metadata: [['about', 'Order-77']] } }, [tagged]],
      [{ filter: { metadata: [['about', 'Order-7']] } }, []],
    ];
    for (const [search, expected] of cases)
      expect(seqs(scan(f, search)), JSON.stringify(search)).toEqual(expected);
  });

  it.each([
    ['Müller', String.raw`{"name":"M\u00fcller"}`],
    ['müller', String.raw`{"name":"M\u00DCLLER"}`],
    ['https://a/b', String.raw`"https:\/\/a\/b"`],
    ['hi 😀', String.raw`"hi \ud83d\uDE00"`],
    ['<b> & "c"', String.raw`"\u003cb\u003e \u0026 \"c\""`],
    ['App\\new', String.raw`"App\\new"`],
    ['Müller', String.raw`{"body":"{\"name\":\"M\\u00fcller\"}"}`],
    ['m\\u00fc', String.raw`"M\u00fcller"`],
  ])('finds %s in %s', (find, text) => {
    const f = new CoreFixture();
    const inPayload = f.submit({ payload: Buffer.from(text) });
    const inMetadata = f.submit({ metadata: [['about', text]] });
    f.submit({ payload: Buffer.from(String.raw`"M\u00f6ller \u12 \x \\"`) });
    expect(seqs(scan(f, { find }))).toEqual([inMetadata, inPayload]);
  });

  it('lists failures by their end, without a visit to the backlog', () => {
    const f = new CoreFixture();
    const jobs = failed(f, [{}, { retentionMs: 9_000 }, {}]);
    for (let i = 0; i < 2_000; i++) f.submit();
    for (const only of [null, { namespace: 'default', function: 'f' }]) {
      expect([...scan(f, { state: 'failed', only }).jobs()].map((job) => job?.seq)).toEqual(jobs);
    }
  });

  it.each(['retry', 'delete'] as const)(
    'continues without a repetition after a %s of its next job',
    (change) => {
      const f = new CoreFixture();
      const jobs = failed(f, [{}, {}, {}, {}]);
      const found: unknown[] = [];
      for (const job of scan(f, { state: 'failed' }).jobs()) {
        if (found.push(job?.seq) === 2) f.do((b) => b[change]('default', f.core.job(jobs[2]!)!.id));
      }
      expect(found).toEqual([jobs[0], jobs[1], jobs[3]]);
    },
  );

  it('leaves jobs on disk: a search for text counts them, and other scans put them back', () => {
    const f = new CoreFixture({}, { store: new MapSpill(), memoryBytes: 1 });
    const jobs = Array.from({ length: 2_000 }, (_, i) =>
      f.submit({ metadata: i % 500 === 0 ? [['tenant', 'acme']] : [] }),
    ).reverse();
    while (f.core.spillPages());
    const [before, hash] = [f.core.counts(), f.core.stateHash()];
    expect(before.spilledJobs).toBeGreaterThan(1_000);
    const search = scan(f, { find: 'payload' });
    expect(seqs(search)).toHaveLength(2_000 - before.spilledJobs);
    expect([search.onDisk, f.core.counts().spillLoads]).toEqual([before.spilledJobs, before.spillLoads]);
    expect(seqs(scan(f, {}))).toEqual(jobs);
    const exact = scan(f, {
      find: 'payload',
      filter: { metadata: [['tenant', 'acme']], untilWall: f.wall + 1 },
    });
    expect([seqs(exact), exact.onDisk]).toEqual([jobs.filter((seq) => seq % 500 === 1), 0]);
    expect([f.core.counts().spilledJobs, f.core.stateHash()]).toEqual([before.spilledJobs, hash]);
  });
});

describe('a scan with groups and conditions', () => {
  const only = { namespace: 'default', function: 'f' };

  it('lists kept, skipped and blocked jobs, also after a restore', () => {
    const f = atRepairLevel();
    createGroup(f, 'kept', { keep: true });
    const [kept, plain, other] = [
      member(f, 'kept'),
      f.submit(),
      f.submit(related({ groupId: 'kept' }, { function: 'g' })),
    ];
    const skipped = [dependent(f, on(f, kept)), member(f, 'kept', on(f, kept))];
    const blocked = dependent(f, on(f, 'kept', 'ended'));
    const session = f.open(3, ['f', 'g']);
    for (const seq of [kept, plain, other]) f.outcome(session, fail(seq, f.token(seq), { retryable: false }));
    const cancelled = f.submit({ function: 'g' });
    cancelJob(f, cancelled);
    for (const one of [f, f.replica()]) {
      const cases: [Partial<JobSearch>, number[]][] = [
        [{ state: 'failed' }, [other, plain, kept]],
        [{ state: 'failed', only }, [plain, kept]],
        [{ state: 'cancelled' }, [cancelled, ...[...skipped].reverse()]],
        [{ state: 'cancelled', only }, [...skipped].reverse()],
        [{ state: 'scheduled' }, [blocked]],
      ];
      for (const [search, expected] of cases) {
        const found = scan(one, search);
        expect([seqs(found), found.candidates], JSON.stringify(search)).toEqual([expected, expected.length]);
      }
      expect(seqs(scan(one, { filter: { countsAsFailed: true } }))).toEqual([cancelled, other, plain, kept]);
      expect(seqs(scan(one, { filter: { countsAsFailed: true, groupId: 'kept' } }))).toEqual([other, kept]);
    }
  });

  it('finds the jobs of a period behind an older job that its group has released', () => {
    const f = atRepairLevel();
    createGroup(f, 'kept', { keep: true });
    const session = f.open(2);
    const old = member(f, 'kept');
    f.advance(7);
    f.outcome(session, complete(old, f.token(old)));
    expect(f.core.inspector.lastRunMs('default', 'f')).toBe(7);
    f.advance(5);
    const recent = f.submit();
    f.outcome(session, complete(recent, f.token(recent)));
    onGroup(f, 'close', 'kept');
    onGroup(f, 'delete', 'kept');
    f.ticks();
    expect(seqs(scan(f, { state: 'succeeded' }))).toEqual([old, recent]);
    for (const one of [f, f.replica()])
      expect(seqs(scan(one, { state: 'succeeded', filter: { sinceWall: f.wall } }))).toEqual([recent]);
  });

  it('visits neither the backlog nor earlier failures for the jobs of a group', () => {
    const f = atRepairLevel();
    failed(
      f,
      Array.from({ length: 50 }, () => ({})),
    );
    const backlog = (): unknown => Array.from({ length: 2_000 }, () => f.submit());
    backlog();
    f.advance(1);
    createGroup(f, 'outer');
    createGroup(f, 'inner', { parentId: 'outer' });
    const jobs = [member(f, 'outer'), member(f, 'inner')];
    cancelJob(f, jobs[1]!);
    backlog();
    const all = scan(f, { filter: { groupId: 'outer' } });
    expect(seqs(all)).toEqual([...jobs].reverse());
    expect(all.examined).toBeLessThanOrEqual(2 * JOBS_PER_PAGE);
    for (const [search, expected] of [
      [{ filter: { groupId: 'outer', countsAsFailed: true } }, [jobs[1]]],
      [{ filter: { groupId: 'outer' }, state: 'failed' }, []],
    ] as const) {
      const found = scan(f, search);
      expect([seqs(found), found.examined]).toEqual([expected, expected.length]);
    }
  });
});
