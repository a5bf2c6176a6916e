import { describe, expect, it } from 'vitest';
import { sharedLimitSet } from '../../../../src/cluster/state/commands/shared-limits.js';
import { type Core, createCore, NO_EFFECTS } from '../../../../src/cluster/state/index.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import { run } from './failure-fixture.js';
import { blob, CoreFixture, complete, MapPayloads } from './fixture.js';
import { submitMany } from './flow-fixture.js';
import { atStepLevel, createGroup, groupState, member, onGroup, related, unique } from './group-fixture.js';

type Pages = ReadonlyMap<string, Uint8Array>;

function pagesOf(core: Core): Pages {
  const pages = new Map<string, Uint8Array>();
  const cursor = core.beginSnapshot();
  for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
    pages.set(page.key, page.bytes!);
  }
  return pages;
}

/** Restores a state from these pages without the damaged ones. */
function restored(pages: Pages, damaged: readonly string[] = []): { core: Core; payloads: MapPayloads } {
  const payloads = new MapPayloads();
  const core = createCore({ payloads, clusterName: 'test' });
  const restorer = core.beginRestore();
  for (const [key, bytes] of pages) {
    if (damaged.includes(key)) restorer.skipDamagedPage(key);
    else restorer.page(key, bytes);
  }
  restorer.finish();
  return { core, payloads };
}

/** A core with jobs of all states and sizes, some of them leased, and with all kinds of pages. */
function busy(): { fixture: CoreFixture; seqs: number[]; ended: number[] } {
  const fixture = new CoreFixture({ sessionGraceMs: 3_600_000 });
  const seqs: number[] = [];
  const sizes = [0, 10, 511, 600, 9_000];
  for (let i = 0; i < 600; i++) {
    const payload = Buffer.alloc(sizes[i % 5]!, i);
    seqs.push(
      fixture.submit({ payload, delayMs: i % 7 === 0 ? 50_000 : 0, uniqueKey: i % 9 === 0 ? `k${i}` : '' }),
    );
  }
  seqs.push(fixture.submit({ payloadBlob: blob(1) }));
  const session = fixture.open(300);
  const ended = fixture.core
    .heldTokens(session)
    .slice(0, 100)
    .map((token) => fixture.core.seqOfToken(token));
  for (const seq of ended) fixture.outcome(session, complete(seq, fixture.token(seq), 'r'.repeat(seq * 10)));
  fixture.lease('poll', 2);
  fixture.submit({ retentionMs: 0, startDeadlineWall: 1 });
  fixture.schedule({ hour: '3' }, { payload: Buffer.alloc(2_000, 1), uniqueKey: 's' });
  return { fixture, seqs, ended };
}

/** Collects all entries that are applied from now on. */
function record(fixture: CoreFixture): Uint8Array[] {
  const entries: Uint8Array[] = [];
  const apply = fixture.core.apply.bind(fixture.core);
  fixture.core.apply = (index, entry, effects) => {
    entries.push(Uint8Array.from(entry));
    apply(index, entry, effects);
  };
  return entries;
}

/** Applies more entries: new jobs, and outcomes of jobs that were assigned before and after the snapshot. */
function applyMore(fixture: CoreFixture): { entries: Uint8Array[]; ids: string[] } {
  const entries = record(fixture);
  const ids: string[] = [];
  for (let i = 0; i < 50; i++) {
    const uniqueKey = i % 3 === 0 ? `k${i * 3}` : '';
    const id = fixture.id();
    fixture.submit({ id, payload: Buffer.from(`new ${i}`), uniqueKey });
    if (uniqueKey === '') ids.push(id);
    const [token] = fixture.core.heldTokens(1);
    if (token !== undefined)
      fixture.outcome(1, complete(fixture.core.seqOfToken(token), token, `done ${i}`), 400 + i);
  }
  return { entries, ids };
}

describe('a state restored from a snapshot with a damaged page', () => {
  const { fixture, seqs, ended } = busy();
  const pages = pagesOf(fixture.core);
  const { appliedIndex } = fixture.core;
  const results = new Map(ended.map((seq) => [seq, fixture.core.job(seq)!.result.length]));
  const idOf = new Map(seqs.map((seq) => [seq, fixture.core.job(seq)!.id]));
  const { entries, ids } = applyMore(fixture);
  const kinds = new Map<string, string[]>();
  for (const key of pages.keys()) {
    const [kind] = key.split('/') as [string];
    kinds.set(kind, [...(kinds.get(kind) ?? []), key]);
  }

  it('is tested below for each kind of page', () => {
    expect([...kinds.keys()].sort()).toEqual(
      'blob blobs dedupe ended functions jobs labels meta nodes schedule-payload schedules sessions'.split(
        ' ',
      ),
    );
  });

  const keys = [...kinds.values()].flatMap((all) => [...new Set([all[0]!, all.at(-1)!])]);
  it.each(keys)('lacks the data of the page %s, and only what depends on it', (key) => {
    const kind = key.split('/')[0]!;
    if (kind === 'meta' || kind === 'functions') {
      expect(() => restored(pages, [key])).toThrow(MalformedBytesError);
      return;
    }
    const { core, payloads } = restored(pages, [key]);
    const lost = seqs.filter((seq) => core.job(seq) === null);
    expect(lost.length).toBeLessThanOrEqual(core.lostData!.jobsMax);
    expect(core.lostData!.jobsMax).toBe(kind === 'jobs' ? 256 : lost.length);
    if (kind === 'blob') expect(lost).toHaveLength(1);
    if (!['jobs', 'blob', 'blobs'].includes(kind)) expect(lost).toEqual([]);
    expect(core.counts()).toMatchObject({ running: 0, sessions: 0 });
    for (const [i, entry] of entries.entries()) core.apply(appliedIndex + 1 + i, entry, NO_EFFECTS);
    for (const id of ids) expect(core.findJob('default', id)).not.toBeNull();
    // After the replay of the log, no job is running, and no job has the outcome of another one.
    expect(core.counts().running).toBe(0);
    for (const seq of seqs) {
      const job = core.job(seq);
      if (job === null) expect(lost).toContain(seq);
      else if (job.state === 'succeeded') expect(job.result).toHaveLength(results.get(seq)!);
    }
    core.startNewCluster(2 ** 33, Buffer.from('members'));
    expect(core.lostData).toBeNull();
    const again = restored(pagesOf(core));
    expect(again.core.stateHash()).toBe(core.stateHash());
    expect(again.payloads.count).toBe(payloads.count);
    for (const seq of seqs) if (!lost.includes(seq)) expect(core.job(seq)!.id).toBe(idOf.get(seq));
  });
});

describe('the log after a damaged page', () => {
  it.each([
    ['jobsMax', 10],
    ['jobsPerFunctionMax', 10],
    ['blobsTotalBytesMax', 1_000],
  ] as const)('rule: recovery - its replay loses no job because of the limit %s', (limit, value) => {
    const fixture = new CoreFixture({ [limit]: value, retentionMs: 0 });
    const session = fixture.open(1);
    const pages = pagesOf(fixture.core);
    const { appliedIndex } = fixture.core;
    const entries = record(fixture);
    const ids: string[] = [];
    // One job at a time is live, so the limit is never reached.
    for (let i = 1; i <= 30; i++) {
      const id = fixture.id();
      ids.push(id);
      const seq = fixture.submit({ id, payloadBlob: { ...blob(i), size: 900 } });
      fixture.outcome(session, complete(seq, fixture.token(seq), ''), 1 + i);
    }
    const { core } = restored(pages, ['nodes']);
    for (const [i, entry] of entries.entries()) core.apply(appliedIndex + 1 + i, entry, NO_EFFECTS);
    expect(ids.filter((id) => core.findJob('default', id) === null)).toEqual([]);
  });

  it('rule: recovery - gives no job the outcome of another job, even if the replay assigns different seqs', () => {
    const fixture = new CoreFixture();
    fixture.submit({ uniqueKey: 'u', delayMs: 1_000_000 });
    const pages = pagesOf(fixture.core);
    const { appliedIndex } = fixture.core;
    const entries = record(fixture);
    const session = fixture.open(10);
    // This submission joins the first job, whose page is lost below. In the replay it therefore creates a job of its own, which
    // takes the seq that job `a` had.
    fixture.submit({ uniqueKey: 'u', payload: Buffer.from('joined') });
    for (const name of ['a', 'b', 'c']) {
      const seq = fixture.submit({ payload: Buffer.from(name) });
      fixture.outcome(session, complete(seq, fixture.token(seq), name), 10);
    }
    const { core } = restored(pages, ['jobs/0']);
    for (const [i, entry] of entries.entries()) core.apply(appliedIndex + 1 + i, entry, NO_EFFECTS);
    core.startNewCluster(2 ** 33, Buffer.alloc(0));
    const jobs = [1, 2, 3, 4, 5].map((seq) => core.job(seq)).filter((job) => job !== null);
    expect(jobs.map(({ payload, state }) => `${Buffer.from(payload)} ${state}`)).toEqual([
      'joined queued',
      'a queued',
      'b queued',
      'c queued',
    ]);
  });
});

describe('a state from which a new cluster is started', () => {
  it('queues running jobs again without counting the attempt, and gives higher numbers to new jobs and leases', () => {
    const { fixture } = busy();
    const before = fixture.core.counts();
    const tokens = fixture.core.heldTokens(1);
    const running = tokens.map((token) => fixture.core.seqOfToken(token));
    const { core } = restored(pagesOf(fixture.core));
    core.startNewCluster(2 ** 33, Buffer.from('members'));
    expect(core.counts()).toMatchObject({ jobs: before.jobs, running: 0, sessions: 0 });
    expect(core.nodes()).toEqual([]);
    expect([core.appliedIndex, core.configuration, String(core.members)]).toEqual([
      2 ** 33,
      2 ** 33,
      'members',
    ]);
    for (const seq of running)
      expect(core.job(seq)).toMatchObject({ state: 'queued', attempts: [], token: 0 });
    for (const token of tokens) expect(core.seqOfToken(token)).toBe(0);
    const replica = fixture.replica();
    const first = replica.submit();
    replica.core.startNewCluster(2 ** 33, Buffer.alloc(0));
    replica.startNode('n1', 2);
    expect(replica.submit()).toBeGreaterThan(first + 2 ** 39);
    replica.open(1, ['f']);
    expect(Math.min(...replica.core.heldTokens(replica.core.sessions('default')[0]!.id))).toBeGreaterThan(
      2 ** 40,
    );
  });
});

describe('after the loss of a page', () => {
  function current(settings = {}): CoreFixture {
    const f = atStepLevel(settings);
    f.do((b) => b.level(SUPPORTED_LEVEL));
    return f;
  }

  it('a lost job can be submitted again within its window, and frees its place in a shared limit', () => {
    const f = current();
    const limit = { namespace: 'default', name: 'api', reach: null, functions: ['f'] };
    run(f, sharedLimitSet({ ...limit, change: { runningMax: 1 } }));
    f.open(9);
    const spec = unique({ windowMs: 60_000 });
    f.submit(spec);
    const other = f.replica(/^jobs/);
    other.core.startNewCluster(2 ** 33, Buffer.alloc(0));
    other.startNode('n1', 2);
    other.open(9);
    expect(other.state(other.submit(spec))).toBe('running');
  });

  it('a group still waits for its guest', () => {
    const f = current();
    createGroup(f, 'g');
    for (const groupId of ['', 'g']) f.submit(related({ groupId }, { uniqueKey: 'u' }));
    onGroup(f, 'close', 'g');
    expect(groupState(f.replica(/^nodes/), 'g')).toBe('closed');
  });

  it('a group fails in place of waiting for a lost nested group', () => {
    const f = current();
    createGroup(f, 'g');
    for (let i = 0; i < 64; i++) createGroup(f, `other ${i}`);
    createGroup(f, 'nested', { parentId: 'g' });
    const other = f.replica(/^groups\/1$/);
    onGroup(other, 'close', 'g');
    expect([groupState(other, 'nested'), groupState(other, 'g')]).toEqual(['gone', 'failed']);
  });

  it('the replay refuses no member because of a limit, and drops no job because of its waiters', () => {
    const f = current({ keptJobsMax: 1 });
    createGroup(f, 'g', { keep: true });
    const awaited = f.submit({ waits: true });
    const other = f.replica(/^nodes/);
    submitMany(other, 3, () => related({ groupId: 'g' }));
    other.do((b) => b.waiters(new Map([[awaited, -1]])));
    expect([other.state(member(other, 'g')), other.state(awaited)]).toEqual(['queued', 'queued']);
  });

  it('a retired incarnation does not return', () => {
    const other = current().replica(/^nodes/);
    other.useNode(1);
    other.do((b) => b.nodeDown(1));
    expect(other.do((b) => b.submit('default', other.spec())).of('skipped')).toHaveLength(1);
  });
});

it('a cluster can be recovered 255 times', () => {
  const { core } = new CoreFixture();
  const recover = () => core.startNewCluster(core.appliedIndex + 1, Buffer.alloc(0));
  for (let i = 0; i < 255; i++) recover();
  expect(recover).toThrow('255 times at most');
});
