/** Jobs on disk that become due in random order: the work for each of them, counted in bytes and pages. */
import { describe, expect, it, vi } from 'vitest';
import { StateHashes } from '../../../../src/cluster/node/replication/state-hashes.js';
import { EXTRAS } from '../../../../src/cluster/state/jobs/extras.js';
import { JOBS_PER_PAGE } from '../../../../src/cluster/state/jobs/fields.js';
import { JobPage } from '../../../../src/cluster/state/jobs/page.js';
import { seeded } from '../storage/support.js';
import { CoreFixture, complete, MapSpill } from './fixture.js';

const KiB = 1024;
const PAYLOAD_BYTES = 2 * KiB;
const RECORDS_BYTES = 62 * KiB;
/** A job becomes due about every millisecond. Each test runs the jobs of this time. */
const RUN_MS = 300;

class CountingSpill extends MapSpill {
  read = 0;
  written = 0;

  override put(bytes: Uint8Array, kind?: string, head?: Uint8Array): number {
    this.written += bytes.length;
    return super.put(bytes, kind, head);
  }

  override get(handle: number, length: number): Uint8Array {
    this.read += length;
    return super.get(handle, length);
  }

  override isScattered(): boolean {
    return false;
  }
}

function sleeping(pages: number, memoryBytes: number, payloadBytes = PAYLOAD_BYTES, hasExtras = false) {
  const store = new CountingSpill();
  const f = new CoreFixture({ retentionMs: 50 }, { store, memoryBytes });
  const random = seeded(1);
  const payloadOf = (seq: number): Buffer => Buffer.alloc(payloadBytes, `${seq},`);
  for (let seq = 1; seq <= pages * JOBS_PER_PAGE; ) {
    f.do((b) => {
      for (let i = 0; i < JOBS_PER_PAGE; i++, seq++) {
        const runAtWall = f.wall + 1 + random.below(pages * JOBS_PER_PAGE);
        b.submit(
          'default',
          f.spec({
            payload: payloadOf(seq),
            runAtWall,
            uniqueKey: hasExtras ? `${seq}` : '',
            seed: random.below(2 ** 30),
          }),
        );
      }
    });
    while (f.core.spillPages());
  }
  const session = f.open(1e6, ['f']);
  /** Runs and deletes jobs, and returns the counts for one job. */
  const run = (between = (): void => {}) => {
    const [{ read, written }, { spillLoads }] = [store, f.core.counts()];
    let jobs = 0;
    for (let ms = 0; ms < RUN_MS; ms += 3) {
      f.advance(3);
      const outcomes = f.core.heldTokens(session).map((token) => {
        const seq = f.core.seqOfToken(token);
        expect(payloadOf(seq).equals(f.core.assignedJob(seq)!.payload)).toBe(true);
        return complete(seq, token, 'done');
      });
      f.do((b) => b.outcomes(session, 1, 1e6, outcomes));
      jobs += outcomes.length;
      while (f.core.spillPages());
      between();
    }
    expect(jobs).toBeGreaterThan(RUN_MS / 2);
    const loads = (f.core.counts().spillLoads - spillLoads) / jobs;
    return { read: (store.read - read) / jobs, written: (store.written - written) / jobs, loads };
  };
  return { f, store, run };
}

describe('a job that becomes due in random order', () => {
  it('costs one read of its payload while the records fit into memory', () => {
    const { f, run } = sleeping(12, 24 * RECORDS_BYTES);
    const { read, written, loads } = run();
    expect(loads).toBe(0);
    expect(read).toBeLessThan(1.1 * PAYLOAD_BYTES);
    expect(written).toBeLessThan(PAYLOAD_BYTES);
    expect(f.payloads.bytes).toBeLessThan(12 * RECORDS_BYTES);
  });

  it('costs packed records, but no payload of another job, if few records fit', () => {
    const { read, written, loads } = sleeping(40, 8 * RECORDS_BYTES).run();
    expect(loads).toBeGreaterThan(0.5);
    expect(loads).toBeLessThan(3);
    expect(read).toBeLessThan(40 * KiB);
    expect(written).toBeLessThan(40 * KiB);
  });

  it('decodes the extras of no other job, and has the hash that it would have in memory', () => {
    const [small, large] = [sleeping(12, 4 * RECORDS_BYTES, 10, true), sleeping(12, Infinity, 10, true)];
    const decoded = vi.spyOn(EXTRAS, 'readInto');
    const { loads } = small.run();
    const { length } = decoded.mock.calls;
    decoded.mockRestore();
    expect(loads).toBeGreaterThan(0.5);
    expect(length).toBeGreaterThan(0);
    expect(length).toBeLessThan(5 * RUN_MS);
    large.run();
    expect(small.f.core.stateHash()).toBe(large.f.core.stateHash());
  });

  it('leaves its page free to move to disk during a snapshot, which keeps the earlier state', () => {
    const { f, run } = sleeping(12, 4 * RECORDS_BYTES, 600);
    const hash = f.core.stateHash();
    const cursor = f.core.beginSnapshot();
    const { core } = new CoreFixture();
    const restorer = core.beginRestore();
    const copyPart = (): boolean => {
      const part = cursor.next(() => false);
      if (part !== null) restorer.page(part.key, part.bytes!);
      return part !== null;
    };
    run(() => {
      copyPart();
      expect(f.core.counts().spilledJobs).toBeGreaterThan(6 * JOBS_PER_PAGE);
    });
    while (copyPart());
    restorer.finish();
    expect(core.stateHash()).toBe(hash);
  });

  it('stops the node if its payload cannot be read, even if the reader catches the error', () => {
    const { f, store } = sleeping(2, 4 * RECORDS_BYTES);
    vi.spyOn(store, 'get').mockImplementationOnce(() => {
      throw new Error('wrong data');
    });
    expect(() => f.core.assignedJob(1)).toThrow('wrong data');
    expect(() => f.core.spillPages()).toThrow('wrong data');
  });

  it.each(['applied', 'idle'] as const)('spreads the work for the state hash over calls of %s', (call) => {
    const { core } = sleeping(100, Number.POSITIVE_INFINITY, 0).f;
    const hashed = vi.spyOn(JobPage.prototype, 'hash');
    const hashes = new StateHashes(
      () => core.stateHash(),
      (share) => core.hashAhead(share),
    );
    let most = 0;
    for (let index = 1; hashes.newest.index === 0; index++) {
      hashed.mockClear();
      hashes[call](index);
      most = Math.max(most, hashed.mock.calls.length);
    }
    hashed.mockRestore();
    expect(most).toBeGreaterThan(0);
    expect(most).toBeLessThanOrEqual(64);
  });
});
