import { describe, expect, it } from 'vitest';
import { type Core, createCore, type SnapshotCursor } from '../../../../src/cluster/state/index.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import { CoreFixture, complete, MapPayloads } from './fixture.js';

interface Page {
  readonly key: string;
  readonly version: number;
  readonly bytes: Uint8Array | null;
}

function readPages(
  cursor: SnapshotCursor,
  skip: (key: string, version: number) => boolean = () => false,
): Page[] {
  const pages: Page[] = [];
  for (let page = cursor.next(skip); page !== null; page = cursor.next(skip)) pages.push(page);
  return pages;
}

function restored(pages: readonly Page[], clusterName = 'test'): { core: Core; payloads: MapPayloads } {
  const payloads = new MapPayloads();
  const core = createCore({ payloads, clusterName });
  const restorer = core.beginRestore();
  for (const { key, bytes } of pages) restorer.page(key, bytes!);
  restorer.finish();
  return { core, payloads };
}

/** Creates jobs of all states and sizes, sessions, timers and tombstones. */
function busy(): CoreFixture {
  const fixture = new CoreFixture({ maxAttempts: 1 });
  const session = fixture.open(40, ['f', 'g']);
  for (let i = 0; i < 600; i++) {
    const size = [0, 10, 511, 600, 9_000, 100_000][i % 6]!;
    fixture.submit({
      payload: Buffer.alloc(size, i),
      function: i % 2 === 0 ? 'f' : 'h',
      delayMs: i % 7 === 0 ? 50 : 0,
    });
  }
  for (const token of fixture.core.heldTokens(session).slice(0, 20)) {
    const seq = fixture.core.seqOfToken(token);
    fixture.outcome(session, complete(seq, token, 'r'.repeat(seq * 100)));
  }
  fixture.submit({ retentionMs: 0, uniqueKey: 'k' });
  fixture.submit({ uniqueKey: 'k' });
  return fixture;
}

/** A job with its payload and result as text, which is compared faster. */
function plain(core: Core, seq: number): unknown {
  const job = core.job(seq);
  return job === null ? null : { ...job, payload: text(job.payload), result: text(job.result) };
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}

describe('snapshots', () => {
  it('restore everything, including payloads and results of all sizes', () => {
    const fixture = busy();
    const { core, payloads } = restored(readPages(fixture.core.beginSnapshot()));
    expect(core.stateHash()).toBe(fixture.core.stateHash());
    expect(core.appliedIndex).toBe(fixture.core.appliedIndex);
    expect(core.counts()).toEqual(fixture.core.counts());
    expect(payloads.count).toBe(fixture.payloads.count);
    expect(core.nextDue()).toEqual(fixture.core.nextDue());
    expect(core.queues(null)).toEqual(fixture.core.queues(null));
    for (let seq = 1; seq <= 602; seq++) expect(plain(core, seq)).toEqual(plain(fixture.core, seq));
  });

  it('do not change while entries are applied', () => {
    const fixture = busy();
    const hash = fixture.core.stateHash();
    const index = fixture.core.appliedIndex;
    const cursor = fixture.core.beginSnapshot();
    const pages: Page[] = [];
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      pages.push(page);
      const session = fixture.core.session(1)!;
      const [token] = fixture.core.heldTokens(1);
      if (token !== undefined)
        fixture.outcome(session.id, complete(fixture.core.seqOfToken(token), token), 1_000);
      fixture.submit();
      fixture.advance(3_000);
    }
    expect(fixture.core.stateHash()).not.toBe(hash);
    const { core } = restored(pages);
    expect(core.appliedIndex).toBe(index);
    expect(core.stateHash()).toBe(hash);
  });

  it('do not change if entries are applied before the first page is read', () => {
    const fixture = busy();
    const { appliedIndex } = fixture.core;
    const hash = fixture.core.stateHash();
    const cursor = fixture.core.beginSnapshot();
    fixture.submit();
    fixture.core.skip(fixture.core.appliedIndex + 1);
    expect(cursor.index).toBe(appliedIndex);
    const { core } = restored(readPages(cursor));
    expect(core.appliedIndex).toBe(appliedIndex);
    expect(core.stateHash()).toBe(hash);
  });

  it('release the payloads of removed jobs when they are cancelled or read to the end', () => {
    for (const early of [true, false]) {
      const fixture = busy();
      const cursor = fixture.core.beginSnapshot();
      fixture.do((b) => b.purge('default', 'h', ['queued', 'scheduled']));
      fixture.ticks();
      fixture.advance(10_000_000_000);
      const kept = fixture.payloads.count;
      if (early) cursor.cancel();
      else readPages(cursor);
      expect(fixture.payloads.count).toBeLessThan(kept);
      expect(cursor.next(() => false)).toBeNull();
      expect(() => fixture.core.beginSnapshot().cancel()).not.toThrow();
    }
  });

  it('rule: snapshots - unchanged pages keep their version, changed ones get another', () => {
    const fixture = busy();
    fixture.advance(100);
    const before = new Map(
      readPages(fixture.core.beginSnapshot()).map(({ key, version, bytes }) => [key, { version, bytes }]),
    );
    fixture.submit({ function: 'idle' });
    const skipped: string[] = [];
    const after = readPages(
      fixture.core.beginSnapshot(),
      (key, version) => before.get(key)?.version === version,
    );
    for (const { key, version, bytes } of after) {
      if (bytes === null) skipped.push(key);
      else if (before.has(key)) expect(version, key).toBeGreaterThan(before.get(key)!.version);
    }
    expect(skipped).toContain('jobs/0');
    expect(skipped).toContain('jobs/1');
    expect(skipped.some((key) => key.startsWith('blob/'))).toBe(true);
    expect(
      after
        .filter(({ bytes }) => bytes !== null)
        .map(({ key }) => key)
        .sort(),
    ).toEqual(['functions/0', 'jobs/2', 'meta', 'nodes']);
    // Old and new pages together restore the new state.
    const pages = after.map(({ key, version, bytes }) => ({
      key,
      version,
      bytes: bytes ?? before.get(key)!.bytes,
    }));
    expect(restored(pages).core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('have pages of at most 300 KiB, so that writing a page blocks the event loop only briefly', () => {
    for (const { key, bytes } of readPages(busy().core.beginSnapshot())) {
      expect(bytes!.length, key).toBeLessThanOrEqual(300 * 1024);
    }
  });

  it('rule: replicated inputs - a snapshot of another format or of a higher feature level is refused', () => {
    const pages = readPages(busy().core.beginSnapshot());
    for (const at of [8, 12]) {
      const changed = pages.map(({ key, version, bytes }) => {
        const copy = Buffer.from(bytes!);
        if (key === 'meta') copy.writeUInt32LE(at === 8 ? 3 : SUPPORTED_LEVEL + 1, at);
        return { key, version, bytes: copy };
      });
      expect(() => restored(changed)).toThrow(
        at === 8 ? 'format 3 was written by a newer' : `level ${SUPPORTED_LEVEL + 1} was written by a newer`,
      );
    }
  });

  it('are refused if a page is missing, truncated, unknown or from another cluster', () => {
    const pages = readPages(busy().core.beginSnapshot());
    for (const key of ['meta', 'nodes', 'dedupe', 'functions/0', 'labels/0', 'sessions/0']) {
      const others = pages.filter((page) => page.key !== key);
      expect(() => restored(others), `without ${key}`).toThrow(MalformedBytesError);
    }
    const blob = pages.find(({ key }) => key.startsWith('blob/'))!;
    expect(() => restored(pages.filter((page) => page !== blob))).toThrow(MalformedBytesError);
    for (const kind of ['meta', 'jobs/0', 'sessions/0']) {
      const cut = pages.map((page) =>
        page.key === kind ? { ...page, bytes: page.bytes!.subarray(0, page.bytes!.length - 3) } : page,
      );
      expect(() => restored(cut), `${kind} cut`).toThrow(MalformedBytesError);
    }
    expect(() => restored([...pages, { key: 'what/1', version: 1, bytes: Buffer.alloc(9) }])).toThrow(
      'a snapshot with the page what/1 was written by a newer version of gearmesh: start that version',
    );
    expect(() => restored(pages, 'another')).toThrow('start it with --cluster-name');
  });
});

describe('the state hash', () => {
  it('differs if one field of one job differs, and identifies the page', () => {
    const make = (priority: 0 | 1) => {
      const fixture = new CoreFixture();
      for (let i = 0; i < 300; i++) fixture.submit();
      fixture.submit({ priority });
      for (let i = 0; i < 300; i++) fixture.submit();
      return fixture.core;
    };
    const [a, b, c] = [make(0), make(1), make(1)];
    expect(b.stateHash()).toBe(c.stateHash());
    expect(a.stateHash()).not.toBe(b.stateHash());
    const others = b.pageHashes();
    const differ = Array.from(a.pageHashes()).filter(([key, hash]) => others.get(key) !== hash);
    expect(differ.map(([key]) => key)).toEqual(['jobs/1']);
  });

  it('is the same whether it is updated entry by entry or computed after a restore', () => {
    const fixture = busy();
    const incremental: string[] = [];
    for (let i = 0; i < 20; i++) {
      fixture.submit();
      fixture.advance(1_000);
      incremental.push(fixture.core.stateHash());
    }
    const { core } = restored(readPages(fixture.core.beginSnapshot()));
    expect(core.stateHash()).toBe(incremental.at(-1));
    expect(new Set(incremental).size).toBe(20);
  });
});

describe('a core whose objects were all removed', () => {
  it('has no records, payloads, tombstones or sessions', () => {
    const fixture = busy();
    const session = fixture.open(10_000, ['f', 'g', 'h']);
    fixture.advance(100);
    for (const id of [1, session]) {
      for (const token of fixture.core.heldTokens(id))
        fixture.outcome(id, complete(fixture.core.seqOfToken(token), token));
      fixture.do((b) => b.sessionClose(id, 1));
    }
    for (let i = 0; i < 30; i++) fixture.advance(60_000);
    expect(fixture.core.counts()).toMatchObject({
      jobs: 0,
      running: 0,
      sessions: 0,
      dedupeEntries: 0,
      payloadBytes: 0,
    });
    expect(Array.from(fixture.core.pageHashes().keys()).sort()).toEqual([
      'dedupe',
      'functions/0',
      'meta',
      'nodes',
    ]);
    expect(fixture.core.nextDue()).toEqual({
      elapsedUs: Number.POSITIVE_INFINITY,
      wall: Number.POSITIVE_INFINITY,
      expiryWall: Number.POSITIVE_INFINITY,
      hasWork: false,
    });
  });
});

it('a snapshot writes a changed page before the others, so that its copy leaves the memory', () => {
  const f = new CoreFixture();
  f.do((b) => {
    for (let i = 0; i < 1_000; i++) b.submit('default', f.spec());
  });
  const cursor = f.core.beginSnapshot();
  f.do((b) => b.cancel('default', f.core.job(700)!.id, '', 0));
  const keys: string[] = [];
  for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false))
    keys.push(page.key);
  expect(keys[0]).toBe('meta');
  expect(keys.filter((key) => key.startsWith('jobs/'))).toEqual(['jobs/2', 'jobs/0', 'jobs/1', 'jobs/3']);
});
