import { ErrCompacted, ErrUnavailable } from '@coaty/consensus.raft/ported/storage.js';
import { describe, expect, test } from 'vitest';
import { LogRecord, MemoryLog } from '../../../../src/cluster/consensus/log.js';
import { LogOutline } from '../../../../src/shared/base/log-outline.js';
import { members } from './cluster.js';

const membership = members([1]);
const DATA_BYTES = 36;
/** Estimated memory use of one entry in bytes. */
const ENTRY_BYTES = DATA_BYTES + 64;
const KEEP_BYTES = 10 * ENTRY_BYTES;

/**
 * A log that begins after a snapshot at index 10. By default it keeps ten entries in memory. Its archive (`disk`) has all
 * appended entries.
 */
function fixture(keepBytes = KEEP_BYTES) {
  const disk = new Map<number, LogRecord>();
  const reads: { from: number; to: number; bytes: number }[] = [];
  const log = new MemoryLog(
    {
      hardState: { term: 1, vote: 0, commit: 10 },
      mark: { index: 10, term: 1, membership },
      entries: [],
    },
    {
      keepBytes,
      source: {
        read: (from, to, bytes) => {
          reads.push({ from, to, bytes });
          const found: LogRecord[] = [];
          for (let index = from; index <= to && found.length < 8; index++) found.push(disk.get(index)!);
          return found;
        },
      },
    },
  );
  const append = (from: number, to: number, term: number): void => {
    for (let index = from; index <= to; index++) {
      const record = new LogRecord(term, index, 'command', Buffer.alloc(DATA_BYTES, index));
      disk.set(index, record);
      log.append([record]);
    }
  };
  const range = (from: number, to: number, bytes = 1e6, most = 1e6): string =>
    log
      .range(from, to, bytes, most)
      .map(({ index, term }) => `${index}/${term}`)
      .join(' ');
  return { log, disk, reads, append, range };
}

describe('the log in memory', () => {
  test('keeps unapplied entries and the newest applied ones', () => {
    const { log, append } = fixture();
    append(11, 110, 1);
    expect(log.heldFrom).toBe(11);
    log.evictApplied(30);
    expect(log.heldFrom).toBe(31);
    log.evictApplied(110);
    expect(log.heldFrom).toBe(101);
    expect(log.heldBytes).toBe(KEEP_BYTES);
    expect([log.firstIndex, log.lastIndex]).toEqual([11, 110]);
  });

  test('evicts many entries at once and never exceeds its limit by more than a seventh plus one entry', () => {
    const { log, append } = fixture(100 * ENTRY_BYTES);
    const cuts = new Set<number>();
    for (let index = 11; index <= 2_010; index++) {
      append(index, index, 1);
      log.evictApplied(index);
      cuts.add(log.heldFrom);
      expect(log.heldBytes).toBeLessThanOrEqual((100 * ENTRY_BYTES * 8) / 7 + ENTRY_BYTES);
    }
    expect(cuts.size).toBeLessThan(150);
    expect(log.heldFrom).toBeGreaterThan(1_890);
  });

  test('keeps all entries without an archive', () => {
    const log = new MemoryLog({
      hardState: { term: 1, vote: 0, commit: 0 },
      mark: { index: 10, term: 1, membership },
      entries: [],
    });
    log.append([new LogRecord(1, 11, 'command', Buffer.alloc(1_000))]);
    log.evictApplied(11);
    expect(log.heldFrom).toBe(11);
  });

  test('evicts entries from the initial state as soon as they are applied', () => {
    const found = [11, 12, 13, 14].map((index) => ({
      index,
      term: 1,
      kind: 'command' as const,
      data: Buffer.alloc(DATA_BYTES),
    }));
    const log = new MemoryLog(
      {
        hardState: { term: 1, vote: 0, commit: 14 },
        mark: { index: 10, term: 1, membership },
        entries: found,
      },
      { keepBytes: ENTRY_BYTES, source: { read: (from, to) => found.slice(from - 11, to - 10) } },
    );
    log.evictApplied(12);
    expect(log.heldFrom).toBe(13);
    expect(log.range(11, 14, 1e6, 10).map(({ index }) => index)).toEqual([11, 12]);
    log.evictApplied(14);
    expect(log.heldFrom).toBe(14);
  });

  describe('with entries that are only on disk at the start', () => {
    /** Entries 11 to 30 are only on disk, 31 to 40 are in memory. Entries up to 35 are committed, none is applied. */
    function started() {
      const disk = new Map<number, LogRecord>();
      const older = new LogOutline(11);
      for (let index = 11; index <= 40; index++) {
        const kind = index === 14 || index === 33 ? 'membership' : 'command';
        disk.set(index, new LogRecord(index < 20 ? 2 : 3, index, kind, Buffer.alloc(DATA_BYTES)));
        if (index <= 30) older.add(index, disk.get(index)!.term, kind === 'membership');
      }
      const all = (from: number, to: number): LogRecord[] =>
        Array.from({ length: to - from + 1 }, (_, i) => disk.get(from + i)!);
      const initial = {
        hardState: { term: 3, vote: 0, commit: 35 },
        mark: { index: 10, term: 1, membership },
        entries: all(31, 40),
        older,
      };
      const archive = { keepBytes: 4 * ENTRY_BYTES, source: { read: all } };
      return { log: new MemoryLog(initial, archive), initial, archive };
    }

    test('begins with the first entry on disk, and knows all terms and membership changes', () => {
      const { log } = started();
      expect([log.firstIndex, log.heldFrom, log.lastIndex]).toEqual([11, 31, 40]);
      expect([10, 11, 19, 20, 30, 31, 40, 41].map((index) => log.termAt(index))).toEqual([
        1,
        2,
        2,
        3,
        3,
        3,
        3,
        null,
      ]);
      expect(log.range(25, 40, 1e6, 1e6).map(({ index }) => index)).toEqual([25, 26, 27, 28, 29, 30]);
      const changes = (from: number, to: number): boolean => log.changesMembership(from, to);
      expect([changes(11, 13), changes(11, 14), changes(14, 14), changes(15, 32)]).toEqual([
        false,
        true,
        true,
        false,
      ]);
      expect([changes(15, 33), changes(33, 99), changes(34, 99), changes(12, 11)]).toEqual([
        true,
        true,
        false,
        false,
      ]);
    });

    test('evicts nothing while the entries on disk are being applied, and evicts the oldest entries in memory afterwards', () => {
      const { log } = started();
      for (const applied of [11, 20, 30]) {
        log.evictApplied(applied);
        expect([log.heldFrom, log.heldBytes]).toEqual([31, 10 * ENTRY_BYTES]);
      }
      log.evictApplied(35);
      expect([log.heldFrom, log.heldBytes]).toEqual([36, 5 * ENTRY_BYTES]);
      log.append([new LogRecord(4, 36, 'command'), new LogRecord(4, 37, 'command')]);
      expect([log.lastIndex, log.termAt(36), log.termAt(35)]).toEqual([37, 4, 3]);
      expect(() => log.append([new LogRecord(4, 35, 'command')])).toThrow('continue the log');
    });

    test('is shortened by a snapshot within or after these entries, and restarts after an installed snapshot', () => {
      const { log } = started();
      const mark = { index: 25, term: 3, membership };
      log.compact(mark, 18);
      expect([log.firstIndex, log.heldFrom, log.termAt(17), log.termAt(16)]).toEqual([18, 31, 2, null]);
      expect(log.changesMembership(11, 30)).toBe(false);
      log.compact({ index: 34, term: 3, membership }, 34);
      expect([log.firstIndex, log.heldFrom, log.lastIndex, log.heldBytes]).toEqual([
        34,
        34,
        40,
        7 * ENTRY_BYTES,
      ]);
      const { log: other } = started();
      other.resetTo({ index: 100, term: 5, membership });
      expect([other.firstIndex, other.heldFrom, other.lastIndex]).toEqual([101, 101, 100]);
    });

    test('rejects an invalid initial state', () => {
      const { initial, archive } = started();
      const from = (changed: object): MemoryLog => new MemoryLog({ ...initial, ...changed }, archive);
      expect(() => new MemoryLog(initial)).toThrow('are in an archive');
      expect(() => from({ hardState: { ...initial.hardState, commit: 29 } })).toThrow(
        'only in the archive are committed',
      );
      expect(() => from({ older: initial.older.part(11, 29) })).toThrow('no gap');
      expect(() => from({ older: initial.older.part(12, 30) })).toThrow('starts right after its mark');
      expect(() => from({ entries: [new LogRecord(2, 31, 'command')] })).toThrow('terms never decrease');
    });
  });

  test('reads evicted entries from the archive within the limits of size and number, up to the first entry in memory', () => {
    const { log, append, range, reads } = fixture();
    append(11, 110, 1);
    log.evictApplied(110);
    reads.length = 0;
    expect(range(101, 110)).toContain('101/1 102/1');
    expect(reads).toEqual([]);
    expect(range(98, 110)).toBe('98/1 99/1 100/1');
    expect(reads).toEqual([{ from: 98, to: 100, bytes: 1e6 }]);
    expect(range(20, 90)).toBe('20/1 21/1 22/1 23/1 24/1 25/1 26/1 27/1');
    expect(range(20, 90, 1e6, 2)).toBe('20/1 21/1');
    expect(reads.at(-1)!.to).toBe(21);
    expect(range(20, 90, 1)).toBe('20/1');
    expect(range(20, 90, 3 * (DATA_BYTES + 16))).toBe('20/1 21/1 22/1');
    // Whatever size the library requests, a read is limited.
    log.Entries(20, 90, Number.MAX_SAFE_INTEGER);
    expect(reads.at(-1)!.bytes).toBe(4 * 1024 * 1024);
    expect(log.Entries(10, 90, 1e6)[1]).toBeInstanceOf(ErrCompacted);
    expect(log.Entries(20, 112, 1e6)[1]).toBeInstanceOf(ErrUnavailable);
  });

  test('knows the terms of all its entries and of the entry before them, without reading the archive', () => {
    const { log, append, reads } = fixture(2 * ENTRY_BYTES);
    const terms = new Map<number, number>([[10, 1]]);
    let last = 10;
    for (const [term, count] of [
      [1, 3],
      [2, 1],
      [5, 30],
      [6, 1],
      [7, 25],
    ] as const) {
      append(last + 1, last + count, term);
      for (let i = 1; i <= count; i++) terms.set(last + i, term);
      last += count;
      log.evictApplied(last);
    }
    const check = (base: number): void => {
      expect(log.firstIndex).toBe(base + 1);
      expect(log.Term(base - 1)[1]).toBeInstanceOf(ErrCompacted);
      for (let index = base; index <= last; index++)
        expect(log.Term(index)).toEqual([terms.get(index), null]);
      expect(log.Term(last + 1)[1]).toBeInstanceOf(ErrUnavailable);
    };
    check(10);
    for (const keepFrom of [12, 14, 15, 16, 40, 45, 46, 47, 60, log.heldFrom, log.heldFrom + 1, last + 1]) {
      log.compact({ index: last, term: 7, membership }, keepFrom);
      check(keepFrom - 1);
    }
    expect(reads).toEqual([]);
    expect(log.heldBytes).toBe(0);
  });

  test('replaces unapplied entries and updates its size', () => {
    const { log, append, range } = fixture();
    append(11, 60, 1);
    log.evictApplied(40);
    expect(log.heldFrom).toBe(41);
    append(45, 46, 2);
    expect(log.heldBytes).toBe(6 * ENTRY_BYTES);
    log.evictApplied(46);
    append(47, 58, 2);
    log.evictApplied(58);
    expect(log.heldFrom).toBe(49);
    expect(log.heldBytes).toBe(KEEP_BYTES);
    expect(range(43, 48)).toBe('43/1 44/1 45/2 46/2 47/2 48/2');
    // An evicted entry cannot be replaced.
    expect(() => append(48, 48, 3)).toThrow('continue the log');
  });

  test('rejects unexpected entries from the archive', () => {
    const { log, append, range, disk } = fixture();
    append(11, 60, 1);
    log.evictApplied(60);
    disk.set(20, new LogRecord(2, 20, 'command'));
    expect(() => range(19, 25)).toThrow('expected index and term');
    disk.set(20, new LogRecord(1, 21, 'command'));
    expect(() => range(20, 25)).toThrow('expected index and term');
  });

  test('restarts after an installed snapshot', () => {
    const { log, append, range } = fixture();
    append(11, 60, 1);
    log.evictApplied(60);
    log.resetTo({ index: 100, term: 3, membership });
    expect([log.firstIndex, log.heldFrom, log.lastIndex, log.heldBytes]).toEqual([101, 101, 100, 0]);
    expect(log.termAt(100)).toBe(3);
    append(101, 103, 3);
    expect(range(101, 103)).toBe('101/3 102/3 103/3');
  });
});
