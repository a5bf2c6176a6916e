import { describe, expect, it } from 'vitest';
import { CACHED_KEYS, PREFETCHED } from '../../../../src/cluster/state/flow/prefetch.js';
import { encodeEntry, NO_EFFECTS } from '../../../../src/cluster/state/index.js';
import { type CoreFixture, complete, MapSpill } from './fixture.js';
import { setKey, settle, submitKeys, take, withFlow } from './flow-fixture.js';

/** Submits jobs without payloads and without recording effects. */
function fill(f: CoreFixture, jobs: number, keyOf: (i: number) => string): void {
  const spec = { ...f.spec({ payload: new Uint8Array(0), key: '' }) };
  const { core, builder, incarnation } = f;
  const time = spec.id.slice(0, 10);
  for (let i = 0; i < jobs; i++) {
    spec.id = `${time}${1e15 + i}`;
    spec.key = keyOf(i);
    builder.submit('default', spec);
    if (builder.positions < 10_000 && i < jobs - 1) continue;
    const batch = builder.finish(incarnation, core.lastBatch(incarnation) + 1);
    core.apply(core.appliedIndex + 1, encodeEntry(f.elapsedUs, f.wall, [batch]), NO_EFFECTS);
  }
  f.useNode(incarnation);
  while (core.spillPages());
}

it("a tenant's million jobs do not delay another tenant's first", { tags: 'long' }, () => {
  const f = withFlow({ all: { runningMax: 4 } });
  fill(f, 1_000_000, () => 'large');
  expect(take(f, 9)).toEqual([1, 2, 3, 4]);
  f.submit({ key: 'small' });
  expect(settle(f, 1)).toEqual([1_000_001]);
});

describe('with so many keys that their data is prefetched', () => {
  const KEYS = CACHED_KEYS + 100;

  it('each submission of a batch gets its own answer and key', () => {
    const f = withFlow();
    fill(f, KEYS, (i) => `k${i}`);
    const specs = Array.from({ length: PREFETCHED + 3 }, (_, i) =>
      f.spec({ key: ['', 'new', `k${i}`][i % 3]! }),
    );
    const effects = f.do((b) => {
      for (const spec of specs) for (const repeated of [spec, spec]) b.submit('default', repeated);
    });
    expect(
      [...effects.submissions.values()].map(({ disposition, seq }) => [
        disposition,
        seq,
        f.core.job(seq)!.key ?? '',
      ]),
    ).toEqual(specs.flatMap(({ key }, i) => ['created', 'same-id'].map((how) => [how, KEYS + 1 + i, key])));
  });

  it('only the pages of the jobs that start are loaded from disk', () => {
    const f = withFlow({}, {}, { store: new MapSpill(), memoryBytes: 0 });
    fill(f, KEYS, (i) => `k${i}`);
    // The first page ends with job 255.
    expect(take(f, 255)).toHaveLength(255);
    expect(f.core.counts().spillLoads).toBe(1);
  });

  it('jobs start in turn, end and expire without a trace', () => {
    const f = withFlow({}, { retentionMs: 10 });
    fill(f, KEYS, (i) => `k${i}`);
    const seqs = take(f, KEYS);
    expect(seqs).toEqual(Array.from({ length: KEYS }, (_, i) => i + 1));
    const outcomes = seqs.reverse().map((seq) => complete(seq, f.token(seq)));
    f.do((b) => b.outcomes(1, 1, KEYS, outcomes));
    expect(f.core.queue('default', 'f')!.totals.succeeded).toBe(KEYS);
    f.advance(10);
    expect([...f.core.pageHashes().keys()].filter((page) => /^(keys|jobs)\//.test(page))).toEqual([]);
  });
});

describe('jobs with keys on disk', () => {
  const onDisk = (memoryBytes: number): CoreFixture =>
    withFlow({}, {}, { store: new MapSpill(), memoryBytes });
  /** Returns keys whose frequency is about inversely proportional to their number. */
  const zipf = (keys: number) => (i: number) => Math.floor(keys ** ((i * 0.618_033_988_75) % 1));

  it('are not loaded while they are held, nor by a submission with their key', () => {
    const f = onDisk(0);
    for (const key of 'ab') setKey(f, key, { pauseMs: 1_000 });
    fill(f, 2_000, (i) => (i < 1_000 ? 'a' : 'b'));
    submitKeys(f, 'ac');
    expect(take(f, 9)).toEqual([2_002]);
    expect(f.core.counts().spilledJobs).toBeGreaterThan(1_500);
    expect(f.core.counts().spillLoads).toBe(0);
  });

  it.each<[string, number, (i: number) => number, number]>([
    ['one key', 20_000, () => 0, 0.01],
    ['1,000 keys, evenly mixed', 20_000, (i) => i % 1_000, 0.01],
    ['10 keys, the jobs of each submitted together', 20_000, (i) => Math.floor(i / 2_000), 0.02],
    ['1,000 keys, Zipf distribution', 20_000, zipf(1_000), 0.5],
    ['100,000 keys, Zipf distribution', 20_000, zipf(100_000), 0.5],
  ])('need few page loads for each start: %s', (_, jobs, keyOf, loadsMax) => {
    const f = onDisk(1_200_000);
    fill(f, jobs, (i) => `k${keyOf(i)}`);
    expect(f.core.counts().spilledJobs).toBeGreaterThan(0);
    for (let i = 0; i < 20; i++) {
      expect(take(f, 100)).toHaveLength(100);
      while (f.core.spillPages());
    }
    expect(f.core.counts().spillLoads / 2_000).toBeLessThan(loadsMax);
  });

  it('start in runs of 16 from one page if thousands of keys have a large backlog, also after a restore', () => {
    const f = withFlow();
    fill(f, 101_000, (i) => `k${Math.floor(i / 50)}`);
    const run = (from: number, length: number): number[] => Array.from({ length }, (_, i) => from + i);
    expect(take(f, 20)).toEqual([...run(1, 16), ...run(51, 4)]);
    // The first page ends with job 255.
    const rest = [...run(55, 12), ...run(101, 16), ...run(151, 16), ...run(201, 16), ...run(251, 5), 301];
    for (const replica of [f.replica(), f]) expect(take(replica, rest.length)).toEqual(rest);
  });
});
