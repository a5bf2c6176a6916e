/** Large payloads on disk: the bytes that one turn reads and writes. */
import fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import type { JobSpec } from '../../../../src/cluster/state/types.js';
import { openSnapshots, openSpill } from '../../../../src/cluster/storage/index.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import { ManualClock } from '../../server/api/grpc/manual-clock.js';
import { CoreFixture, complete, MapSpill } from './fixture.js';
import { settle, take } from './flow-fixture.js';
import { createGroup, member, on, onGroup, related } from './group-fixture.js';

const [KiB, MiB] = [1 << 10, 1 << 20];
const TRACE = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
const MARK = {
  term: 1,
  membership: { voters: [1], outgoing: [], learners: [], learnersNext: [], autoLeave: false },
};
const QUERY = {
  namespace: 'default',
  function: '',
  states: [],
  uniqueKey: '',
  pageSize: 1_000,
  budget: 20_000,
};

async function filled(memoryBytes: number, jobs = 200, bytes = 16 * KiB) {
  const disk = new MemoryDisk();
  const counts = { written: 0 };
  disk.before = async (operation) => {
    if (operation.kind === 'write') counts.written += operation.bytes;
  };
  const mount = disk.mount();
  const spill = await openSpill(mount, '/spill', {
    clock: new ManualClock(),
    log: SILENT_LOG,
    fileBytes: MiB,
  });
  const store = await openSnapshots(mount, '/snapshots', { log: SILENT_LOG });
  const f = new CoreFixture({ retentionMs: 1_000 }, { store: spill, memoryBytes });
  f.do((b) => b.level(7));
  let made = 0;
  const submit = async (count: number) => {
    for (let i = 0; i < count; i++) {
      const payload = Buffer.alloc(bytes, `${made++},`);
      f.do((b) => b.submit('default', f.spec({ payload, delayMs: 100, traceparent: i % 2 ? TRACE : '' })));
      while (f.core.spillPages());
      await spill.whenAccepting();
    }
  };
  await submit(jobs);
  const get = vi.spyOn(spill, 'get');
  /** Bytes of bodies that were read since the last call. */
  const read = () => get.mock.calls.splice(0).reduce((sum, [, length]) => sum + length, 0);
  const snapshot = async (meanwhile = () => {}) => {
    const cursor = f.core.beginSnapshot();
    const writer = await store.begin({ ...MARK, index: cursor.index });
    const next = () => cursor.next((key, version) => writer.has(key, version), writer.mayShare);
    for (let page = next(); page !== null; page = next()) {
      if (page.spilled) writer.share(page.key, page.version, spill.pageOf(page.spilled));
      else if (page.bytes) await writer.write({ ...page, bytes: page.bytes });
      else writer.reuse(page.key, page.version);
    }
    meanwhile();
    await writer.finish();
  };
  /** A restore compares each body with its digest. */
  const hashAfterPowerLoss = async () => {
    const copy = disk.copy();
    copy.crashKeeping({ names: [], files: [] });
    await openSpill(copy, '/spill', { clock: new ManualClock(), log: SILENT_LOG });
    const { core } = new CoreFixture();
    const restorer = core.beginRestore();
    for await (const page of (await openSnapshots(copy, '/snapshots', { log: SILENT_LOG })).pages())
      restorer.page(page.key, page.bytes);
    restorer.finish();
    return core.stateHash();
  };
  return { f, disk, mount, store, counts, submit, read, snapshot, hashAfterPowerLoss };
}

function purge(f: CoreFixture): void {
  f.do((b) => b.purge('default', 'f', ['scheduled', 'queued']));
  f.advance(1);
}

describe('payloads on disk', () => {
  it('are not read by a purge, which has the same result as in memory', async () => {
    const [small, large] = [await filled(256 * KiB), await filled(Infinity)];
    expect(small.f.payloads.bytes).toBeLessThan(256 * KiB);
    for (const { f } of [small, large]) purge(f);
    expect(small.f.core.job(1)).toBeNull();
    expect(small.read()).toBe(0);
    expect(small.f.core.stateHash()).toBe(large.f.core.stateHash());
  });

  it('are not read for a lease, an outcome or the end of the retention', async () => {
    const { f, read } = await filled(256 * KiB);
    f.advance(100);
    const session = f.open(200, ['f']);
    const outcomes = f.core.heldTokens(session).map((token) => complete(f.core.lease(token)!.seq, token, ''));
    expect(outcomes).toHaveLength(200);
    f.do((b) => b.outcomes(session, 1, 200, outcomes));
    f.advance(5_000);
    expect(f.core.job(1)).toBeNull();
    expect(read()).toBe(0);
  });

  it('end the page of a list or a search after about 5 MiB', async () => {
    const { f, read } = await filled(256 * KiB, 50, 250 * KiB);
    for (const [metadata, expected] of [
      [[], 50],
      [[['a', 'b']], 0],
    ] as const) {
      let [after, found] = [0, 0];
      do {
        const page = f.core.listJobs({ ...QUERY, after, metadata });
        [after, found] = [page.next, found + page.jobs.length];
        expect(read()).toBeLessThan(5.5 * MiB);
      } while (after !== 0);
      expect(found).toBe(expected);
    }
  });

  it('are not read to sort the results of a map', async () => {
    const { f, read } = await filled(0, 0);
    take(f, 99);
    createGroup(f, 'w', { keep: true, fingerprint: 'steps' });
    createGroup(f, 'map', { parentId: 'w' });
    const payload = Buffer.alloc(250 * KiB);
    const jobs = Array.from({ length: 50 }, (_, i) =>
      f.submit(related({ groupId: 'map' }, { payload, metadata: [['index', `${49 - i}`]] })),
    );
    for (const seq of jobs) settle(f, seq);
    onGroup(f, 'close', 'map');
    const token = f.token(member(f, 'w', on(f, 'map')));
    while (f.core.spillPages());
    expect(f.payloads.bytes).toBe(0);
    read();
    const page = f.core.listInputs({ token, condition: 0, after: 0 }).jobs;
    expect(page.slice(0, 10).map(({ seq }) => seq)).toEqual(jobs.reverse().slice(0, 10));
    expect(read()).toBeLessThan(5.5 * MiB);
  });

  it('keep the order of any whole numbers as `index`', async () => {
    const { f } = await filled(0, 0);
    take(f, 99);
    createGroup(f, 'w', { keep: true, fingerprint: 'steps' });
    createGroup(f, 'map', { parentId: 'w' });
    const jobs = ['none', '1800000000000', '4294967295', '4294967294', '1e3', '0', '-1'].map((index) =>
      f.submit(
        related({ groupId: 'map' }, { payload: Buffer.alloc(16 * KiB), metadata: [['index', index]] }),
      ),
    );
    for (const seq of jobs) settle(f, seq);
    onGroup(f, 'close', 'map');
    const token = f.token(member(f, 'w', on(f, 'map')));
    while (f.core.spillPages());
    expect(f.payloads.bytes).toBe(0);
    const page = f.core.listInputs({ token, condition: 0, after: 0 }).jobs;
    expect(page.map(({ seq }) => seq)).toEqual(jobs.reverse());
  });

  it('get there in slices, also from the newest page', () => {
    const f = new CoreFixture({}, { store: new MapSpill(), memoryBytes: MiB });
    for (let i = 0; i < 160; i++)
      f.do((b) => b.submit('default', f.spec({ payload: Buffer.alloc(250 * KiB) })));
    for (let hasMore = true; hasMore; ) {
      const before = f.payloads.bytes;
      hasMore = f.core.spillPages();
      expect(before - f.payloads.bytes).toBeLessThan(9 * MiB);
    }
    expect(f.payloads.bytes).toBeLessThan(18 * MiB);
  });

  it('grow in number when the heap needs their memory, while the records stay', () => {
    let share = 1;
    const f = new CoreFixture({}, { store: new MapSpill(), memoryBytes: 8 * MiB, bodyShare: () => share });
    for (let i = 0; i < 400; i++)
      f.do((b) => b.submit('default', f.spec({ payload: Buffer.alloc(16 * KiB), delayMs: 100 })));
    expect(f.core.needsSpilling).toBe(false);
    share = 0.25;
    while (f.core.spillPages());
    expect(f.payloads.bytes).toBeLessThan(2 * MiB);
    expect(f.core.counts().spilledJobs).toBe(0);
  });

  it('leave a tombstone that matches a repetition with another traceparent, and no other payload', () => {
    const specs = fc.record({
      payload: fc.integer({ min: 0, max: 20_000 }).map((length) => Buffer.alloc(length, `${length}`)),
      contentType: fc.constantFrom('', 'application/json', 'image/png'),
      metadata: fc.array(fc.tuple(fc.string(), fc.string({ unit: 'grapheme' })), { maxLength: 2 }),
      uniqueKey: fc.constantFrom('', 'u'),
    });
    const check = (fields: Partial<JobSpec>, isSpilled: boolean) => {
      const f = new CoreFixture({}, { store: new MapSpill(), memoryBytes: isSpilled ? 0 : Infinity });
      f.do((b) => b.level(7));
      const spec = f.spec({ ...fields, traceparent: TRACE, delayMs: 100 });
      const refusal = (changes: Partial<JobSpec>) =>
        f.do((b) => b.submit('default', { ...spec, ...changes })).submissions.get(0)!.refusal;
      refusal({});
      while (f.core.spillPages());
      expect(f.payloads.bytes === 0).toBe(isSpilled);
      purge(f);
      expect([refusal({ traceparent: '' }), refusal({ traceparent: TRACE.replace('a', 'c') })]).toEqual([
        null,
        null,
      ]);
      expect(refusal({ payload: Buffer.from('other') })).not.toBeNull();
    };
    fc.assert(fc.property(specs, fc.boolean(), check), { seed: 1, numRuns: 60 });
  });
});

describe('a snapshot of large payloads', () => {
  it('reads none, and each is written once, whether it is spilled before or after', async () => {
    const { f, counts, submit, read, snapshot, hashAfterPowerLoss } = await filled(2 * MiB, 100);
    for (let round = 0; round < 3; round++) {
      await snapshot();
      await submit(100);
    }
    await snapshot();
    expect(read()).toBe(0);
    expect(counts.written / (400 * 16 * KiB)).toBeLessThan(1.1);
    expect(await hashAfterPowerLoss()).toBe(f.core.stateHash());
  });

  it.each(['links', 'no links', 'a failed sync'])(
    'keeps purged jobs until the next one, with %s',
    async (kind) => {
      const { f, disk, mount, snapshot, hashAfterPowerLoss } = await filled(MiB);
      if (kind === 'no links') vi.spyOn(mount, 'link').mockRejectedValue(new Error('EPERM'));
      if (kind === 'a failed sync') disk.failSync((path) => path.startsWith('/spill'));
      const hash = f.core.stateHash();
      await snapshot(() => purge(f));
      expect(await hashAfterPowerLoss()).toBe(hash);
      await snapshot();
      expect(disk.bytes).toBeLessThan(100 * KiB);
    },
  );

  it('replaces a damaged page by the body in memory', async () => {
    const { f, disk, store, submit, snapshot, hashAfterPowerLoss } = await filled(Infinity, 3);
    await snapshot();
    disk.flipBit('/spill/spill-00000001', 100);
    const damaged: string[] = [];
    for await (const _ of store.pages('', (key) => damaged.push(key)));
    expect(damaged).toHaveLength(1);
    for (let round = 0; round < 2; round++) {
      await submit(1);
      await snapshot();
      expect(await hashAfterPowerLoss()).toBe(f.core.stateHash());
    }
  });
});
