/**
 * Compares a replica that keeps most jobs on disk with one that keeps all in memory, using thousands of jobs, so that there are
 * pages of every kind. Both must have the same effects, write the same snapshots and keep nothing unnecessary.
 */
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, it } from 'vitest';
import {
  type Core,
  createCore,
  encodeEntry,
  encodeNodeUp,
  type JobSpec,
} from '../../src/cluster/state/index.js';
import { byTier } from '../support/tier.js';
import {
  CoreFixture,
  complete,
  fail,
  MapPayloads,
  MapSpill,
  RecordedEffects,
} from '../unit/cluster/state/fixture.js';
import { seeded } from '../unit/cluster/storage/support.js';

const SETTINGS = { retentionMs: 3_000, failedRetentionMs: 9_000, retainedJobsMax: 400, sweepSteps: 200 };
const FUNCTIONS = ['f', 'g', 'h'] as const;
const ALL = {
  namespace: 'default',
  function: '',
  states: [],
  uniqueKey: '',
  pageSize: 1e6,
  after: 0,
  budget: 1e6,
};

interface Page {
  readonly key: string;
  readonly version: number;
  readonly bytes: Buffer | null;
}

/**
 * Reads all pages of a snapshot. `has` maps page keys to versions: a page that still has that version is returned without bytes.
 */
function snapshot(core: Core, has = new Map<string, number>(), between = (): void => {}): Page[] {
  const cursor = core.beginSnapshot();
  const pages: Page[] = [];
  const skip = (key: string, version: number): boolean => has.get(key) === version;
  for (let page = cursor.next(skip); page !== null; page = cursor.next(skip)) {
    pages.push({
      key: page.key,
      version: page.version,
      bytes: page.bytes === null ? null : Buffer.from(page.bytes),
    });
    between();
  }
  return pages;
}

class Pair {
  readonly fixture = new CoreFixture(SETTINGS);
  readonly payloads = new MapPayloads();
  readonly spill = new MapSpill();
  readonly disk: Core;
  readonly session: number;
  readonly random;
  readonly ids: string[] = [];
  /** Pages of the last snapshot with their versions. */
  stored = new Map<string, Page>();
  /** Highest number of jobs that were on disk at once. */
  spilledMax = 0;
  #credit = 0;

  constructor(seed: number, memoryBytes: number) {
    this.random = seeded(seed);
    const { fixture, payloads } = this;
    const spill = { store: this.spill, memoryBytes };
    this.disk = createCore({
      payloads,
      spill,
      settings: SETTINGS,
      clusterName: 'test',
      level: this.fixture.core.level,
    });
    const up = encodeNodeUp({ name: 'n1', nonce: 1, grpc: 'n1:1', http: 'n1:2', version: '1' });
    this.disk.apply(1, encodeEntry(fixture.elapsedUs, fixture.wall, [up]), new RecordedEffects());
    const apply = fixture.apply.bind(fixture);
    fixture.apply = (batches) => {
      const entry = encodeEntry(fixture.elapsedUs, fixture.wall, batches);
      const effects = apply(batches);
      const there = new RecordedEffects();
      this.disk.apply(fixture.core.appliedIndex, entry, there);
      expect(there.lines).toEqual(effects.lines);
      while (this.disk.spillPages());
      this.spilledMax = Math.max(this.spilledMax, this.disk.counts().spilledJobs);
      return effects;
    };
    this.session = fixture.open(0, ['f', 'g']);
  }

  #spec(): JobSpec {
    const { random, fixture } = this;
    const kind = random.below(40);
    const sizes: Record<number, number> = { 1: 600, 2: 9_000, 3: 0 };
    const spec = fixture.spec({
      function: FUNCTIONS[random.below(3)]!,
      payload: Buffer.alloc(sizes[kind] ?? random.below(200), kind),
      priority: random.below(3) as 0 | 1 | 2,
      uniqueKey: kind === 4 ? `k${random.below(1_000)}` : '',
      delayMs: kind === 5 ? 1 + random.below(5_000) : 0,
      startDeadlineWall: kind === 6 ? fixture.wall + 1 + random.below(5_000) : 0,
      retentionMs: kind === 7 ? 0 : -1,
      metadata: kind === 8 ? [['a', 'b']] : [],
      waits: kind === 9,
    });
    this.ids.push(spec.id);
    return spec;
  }

  submit(count: number): void {
    this.fixture.do((b) => {
      for (let i = 0; i < count; i++) b.submit('default', this.#spec());
    });
  }

  work(count: number): void {
    const { fixture, session, random } = this;
    this.#credit += count;
    fixture.do((b) => b.credit(session, 1, this.#credit));
    const outcomes = fixture.core.heldTokens(session).map((token) => {
      const seq = fixture.core.seqOfToken(token);
      if (random.below(10) === 0) return fail(seq, token, { retryAfterMs: random.below(500) });
      return complete(seq, token, 'r'.repeat(random.below(20) === 0 ? 700 : 5));
    });
    fixture.do((b) => b.outcomes(session, 1, this.#credit, outcomes));
  }
  randomJobId(): string {
    return this.ids[this.random.below(this.ids.length)]!;
  }

  step(): void {
    const { fixture, random } = this;
    const kind = random.below(12);
    if (kind < 4) this.submit(1 + random.below(500));
    else if (kind < 7) this.work(1 + random.below(250));
    else if (kind === 7) fixture.do((b) => b.cancel('default', this.randomJobId(), 'because', 0));
    else if (kind === 8) fixture.do((b) => b.retry('default', this.randomJobId()));
    else if (kind === 9) fixture.advance(random.below(2_000));
    else if (kind === 10) this.spill.accepts = random.below(4) > 0;
    else if (random.below(8) === 0) fixture.do((b) => b.purge('default', 'h', ['queued']));
    else
      expect(this.disk.findJob('default', this.ids[0]!)).toEqual(
        fixture.core.findJob('default', this.ids[0]!),
      );
  }

  /** Takes a snapshot of both replicas and compares them. The replica `disk` keeps moving jobs to disk meanwhile. */
  store(): void {
    const has = new Map(Array.from(this.stored.values(), ({ key, version }) => [key, version]));
    const memory = snapshot(this.fixture.core, has);
    const disk = snapshot(this.disk, has, () => void this.disk.spillPages());
    const byKey = (pages: Page[]): Page[] => pages.sort((a, b) => (a.key < b.key ? -1 : 1));
    expect(isDeepStrictEqual(byKey(disk), byKey(memory))).toBe(true);
    this.stored = new Map(
      disk.map((page) => [page.key, page.bytes === null ? this.stored.get(page.key)! : page]),
    );
  }

  /** Restores the replica `disk` from a new snapshot. In half of the cases, the pages come in reverse order. */
  restore(): void {
    this.store();
    const restorer = this.disk.beginRestore();
    const pages = [...this.stored.values()];
    if (this.random.below(2) === 0) pages.reverse();
    for (const { key, bytes } of pages) restorer.page(key, bytes!);
    restorer.finish();
    this.compare();
  }

  compare(): void {
    expect(this.disk.stateHash()).toBe(this.fixture.core.stateHash());
    const { spilledJobs: _jobs, spillLoads: _loads, payloadBytes: _bytes, ...counts } = this.disk.counts();
    expect(this.fixture.core.counts()).toMatchObject(counts);
    expect(this.disk.queues(null)).toEqual(this.fixture.core.queues(null));
  }

  /** Purges all jobs, and checks that nothing is left. */
  finish(): void {
    const { fixture } = this;
    this.spill.accepts = true;
    expect(isDeepStrictEqual(this.disk.listJobs(ALL), fixture.core.listJobs(ALL))).toBe(true);
    fixture.do((b) => {
      for (const fn of FUNCTIONS)
        b.purge('default', fn, ['queued', 'scheduled', 'succeeded', 'failed', 'cancelled', 'expired']);
    });
    fixture.do((b) => b.sessionClose(this.session, 1));
    fixture.advance(20_000);
    for (const fn of FUNCTIONS) fixture.do((b) => b.purge('default', fn, ['queued', 'scheduled']));
    fixture.advance(20_000);
    this.compare();
    expect(this.disk.counts().jobs).toBe(0);
    expect(this.payloads.count).toBe(0);
    expect(this.spill.count).toBe(0);
  }
}

describe('a replica with most jobs on disk', () => {
  for (const [seed, memoryBytes] of [
    [3, 200_000],
    [1, 0],
    [2, 0],
    [4, 50_000],
  ].slice(0, byTier(1, 4)) as [number, number][]) {
    it(`is equal to one with all jobs in memory (${seed})`, () => {
      const pair = new Pair(seed, memoryBytes);
      pair.submit(300);
      for (let round = 0; round < 6; round++) {
        for (let i = 0; i < 12; i++) pair.step();
        pair.compare();
        if (round % 2 === 0) pair.store();
        else pair.restore();
      }
      expect(pair.spilledMax).toBeGreaterThan(1_000);
      pair.finish();
    });
  }

  it('keeps the jobs that run next in memory, and loads each page a few times at most', () => {
    const pair = new Pair(9, 300_000);
    for (let i = 0; i < 40; i++) {
      pair.fixture.do((b) => {
        for (let job = 0; job < 256; job++) b.submit('default', pair.fixture.spec());
      });
    }
    const { spilledJobs, spillLoads } = pair.disk.counts();
    expect(spilledJobs).toBeGreaterThan(7_000);
    // A page is loaded only to compare ids with equal hashes.
    expect(spillLoads).toBeLessThan(5);
    pair.work(500);
    expect(pair.disk.counts().spillLoads).toBeLessThanOrEqual(spillLoads + 2);
    while (pair.fixture.core.counts().waiting > 0) pair.work(500);
    // Each of the 40 pages is loaded to run its jobs, and again to delete the last of them. The limit allows one more load.
    expect(pair.disk.counts().spillLoads).toBeLessThanOrEqual(40 * 3);
    pair.finish();
  });

  it('releases its disk space and memory when another state is restored', () => {
    const pair = new Pair(5, 0);
    for (let i = 0; i < 10; i++) pair.submit(400);
    expect(pair.spill.count).toBeGreaterThan(5);
    const pages = snapshot(pair.fixture.core);
    const restorer = pair.disk.beginRestore();
    expect(pair.spill.count).toBe(0);
    expect(pair.payloads.count).toBe(0);
    for (const { key, bytes } of pages.slice(0, -1)) restorer.page(key, bytes!);
    expect(pair.spill.count).toBeGreaterThan(5);
    restorer.cancel();
    expect(pair.spill.count).toBe(0);
    expect(pair.payloads.count).toBe(0);
  });
});
