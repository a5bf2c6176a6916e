/**
 * Jobs stay within their memory limit in all operations, and the copies of their pages on disk (images) are released when the
 * jobs are removed.
 */
import { describe, expect, it } from 'vitest';
import type { Core, JobSpec } from '../../../../src/cluster/state/index.js';
import { createCore } from '../../../../src/cluster/state/index.js';
import { JOBS_PER_PAGE } from '../../../../src/cluster/state/jobs/fields.js';
import { CoreFixture, MapPayloads, MapSpill } from './fixture.js';

const LIMIT_BYTES = 1_000_000;
const PAGES = 60;
const SETTINGS = { retentionMs: 86_400_000, retainedJobsMax: 1_000_000, sweepSteps: 2_000 };
const PAYLOAD = Buffer.alloc(500);

/** A spill store that never asks for images to be moved. */
class CompactSpill extends MapSpill {
  override isScattered(): boolean {
    return false;
  }
}

/** A core that moves jobs to disk after each entry, until it is within this memory limit. */
function spilling(memoryBytes = LIMIT_BYTES): { readonly fixture: CoreFixture; readonly spill: MapSpill } {
  const spill = new CompactSpill();
  const fixture = new CoreFixture(SETTINGS, { store: spill, memoryBytes });
  const apply = fixture.apply.bind(fixture);
  fixture.apply = (batches) => {
    const effects = apply(batches);
    spillToLimit(fixture.core);
    return effects;
  };
  return { fixture, spill };
}

function spillToLimit(core: Core): void {
  while (core.spillPages());
}

function fill(
  fixture: CoreFixture,
  pages: number,
  change: (page: number, job: number) => Partial<JobSpec> = () => ({}),
): void {
  for (let page = 0; page < pages; page++) {
    fixture.do((b) => {
      for (let job = 0; job < JOBS_PER_PAGE; job++) {
        b.submit('default', fixture.spec({ payload: PAYLOAD, ...change(page, job) }));
      }
    });
  }
}

describe('the memory of jobs', () => {
  it('stays within its limit while all jobs are read, page by page', () => {
    const { fixture } = spilling();
    fill(fixture, PAGES);
    let after = 0;
    let seen = 0;
    do {
      const listed = fixture.core.listJobs({
        ...{ namespace: 'default', function: '', states: [], uniqueKey: '' },
        ...{ pageSize: JOBS_PER_PAGE, after, budget: 1_000 },
      });
      seen += listed.jobs.length;
      after = listed.next;
      spillToLimit(fixture.core);
      expect(fixture.payloads.bytes).toBeLessThan(LIMIT_BYTES);
    } while (after !== 0);
    expect(seen).toBe(PAGES * JOBS_PER_PAGE);
  });

  it('grows by only a few pages when the waiters of a node are removed, because pages without waiters stay on disk', () => {
    const { fixture } = spilling();
    fill(fixture, PAGES, (page, job) => ({ uniqueKey: `${page}/${job}`, waits: page === 3 && job === 7 }));
    const { spillLoads } = fixture.core.counts();
    fixture.do((b) => b.nodeDown(fixture.incarnation));
    fixture.advance(60_000);
    expect(fixture.core.counts().spillLoads - spillLoads).toBeLessThan(5);
    expect(fixture.core.counts().waiting).toBe(PAGES * JOBS_PER_PAGE - 1);
  });

  it.each([
    ['delayed', { delayMs: 1e9 }],
    ['plain', {}],
  ])('stays within its limit in each step of a restore with %s jobs', (_name, change) => {
    const { fixture } = spilling();
    fill(fixture, PAGES, (page) => (page < PAGES - 10 ? change : {}));
    const cursor = fixture.core.beginSnapshot();
    const payloads = new MapPayloads();
    const spill = { store: new CompactSpill(), memoryBytes: LIMIT_BYTES };
    const core = createCore({ payloads, spill, settings: SETTINGS, clusterName: 'test' });
    const restorer = core.beginRestore();
    let peak = 0;
    const recordPeak = (): void => {
      peak = Math.max(peak, payloads.bytes);
    };
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      restorer.page(page.key, page.bytes!);
      recordPeak();
    }
    let steps = 0;
    for (const _ of restorer.steps()) {
      recordPeak();
      steps++;
    }
    expect(peak).toBeLessThan(LIMIT_BYTES + 2 * JOBS_PER_PAGE * PAYLOAD.length);
    expect(steps).toBeGreaterThan(PAGES / 2);
    expect(core.stateHash()).toBe(fixture.core.stateHash());
    expect(core.queues(null)).toEqual(fixture.core.queues(null));
  });

  it('is released, as is the disk space, if jobs are removed while a snapshot has loaded them', () => {
    const { fixture, spill } = spilling(0);
    fill(fixture, 5);
    expect(spill.count).toBeGreaterThan(3);
    const cursor = fixture.core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      if (!page.key.startsWith('jobs/')) continue;
      fixture.do((b) => b.purge('default', 'f', ['queued', 'cancelled']));
      fixture.advance(1);
    }
    expect(fixture.core.counts()).toMatchObject({ jobs: 0, spilledJobs: 0 });
    expect(spill.count).toBe(0);
    expect(fixture.payloads.count).toBe(0);
  });
});

it('a snapshot can get the payloads of a page on disk that it had first skipped', () => {
  const { fixture } = spilling(0);
  fill(fixture, 3, (_, job) => ({ payload: Buffer.alloc(job === 0 ? 100_000 : 9, 7) }));
  const asked = new Set<string>();
  // A page can turn out to be damaged after the first question about it.
  const skip = (key: string) => (key.startsWith('blob/') ? asked.size < asked.add(key).size : true);
  const cursor = fixture.core.beginSnapshot();
  const payloads: boolean[] = [];
  for (let page = cursor.next(skip); page !== null; page = cursor.next(skip))
    if (page.bytes !== null) payloads.push(Buffer.from(page.bytes).includes(Buffer.alloc(100_000, 7)));
  expect(payloads.length).toBeGreaterThan(0);
  expect(payloads).not.toContain(false);
});

it('a restore after damage leaves the pages on disk that it has checked', () => {
  const { fixture } = spilling(0);
  fill(fixture, 5);
  const spill = { store: new CompactSpill(), memoryBytes: 0 };
  const core = createCore({ payloads: new MapPayloads(), spill, settings: SETTINGS, clusterName: 'test' });
  const [cursor, restorer] = [fixture.core.beginSnapshot(), core.beginRestore()];
  for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
    if (page.key === 'nodes') restorer.skipDamagedPage(page.key);
    else restorer.page(page.key, page.bytes!);
  }
  restorer.finish();
  expect(core.counts().jobs).toBe(5 * JOBS_PER_PAGE);
  expect(core.counts().spilledJobs).toBeGreaterThan(3 * JOBS_PER_PAGE);
});
