import { describe, expect, it } from 'vitest';
import {
  F_CREATED_WALL,
  F_FIELDS,
  JOBS_PER_PAGE,
  M_ATTEMPT,
  M_FIELDS,
  M_FINISHED_WALL,
  M_REPLICATED,
  M_TIMER,
  U_FIELDS,
  U_SEED,
} from '../../../../src/cluster/state/jobs/fields.js';
import { JobPage, type MemoryUse } from '../../../../src/cluster/state/jobs/page.js';
import { readJobPage } from '../../../../src/cluster/state/jobs/read-page.js';
import type { FrozenPage } from '../../../../src/cluster/state/snapshot/page.js';
import { Hash64 } from '../../../../src/cluster/state/tables/hash.js';
import { ByteReader, ByteWriter } from '../../../../src/shared/base/bytes.js';
import { MapPayloads } from './fixture.js';

/** A page with this number of waiting jobs. */
function waiting(count: number, memory?: MemoryUse): JobPage {
  const page = new JobPage(3, new MapPayloads(), count, memory);
  for (let place = 0; place < count; place++) {
    const row = page.add(page.first + place);
    page.u[row * U_FIELDS + U_SEED] = place * 3 + 1;
    page.f[row * F_FIELDS + F_CREATED_WALL] = place * 7 + 1;
  }
  return page;
}

function hashOf(page: JobPage): string {
  const hash = new Hash64();
  page.hash(hash);
  return hash.hex();
}

function encoded(frozen: FrozenPage): Buffer {
  const writer = new ByteWriter();
  frozen.parts[0]!.encode(writer);
  return writer.take();
}

function restored(bytes: Buffer, memory?: MemoryUse): JobPage {
  return readJobPage(3, bytes, new MapPayloads(), () => undefined, memory).page;
}

/** Memory that the page uses after a restore, in bytes. */
function restoredBytes(page: JobPage): number {
  const memory = { bytes: 0 };
  restored(encoded(page.freezeInPlace()), memory);
  return memory.bytes;
}

function attemptAt(page: JobPage, place: number): number {
  return page.more[page.row(page.first + place) * M_FIELDS + M_ATTEMPT]!;
}

/**
 * The row of a job has two parts. The fields in the second part are 0 for most waiting jobs, so a page allocates second
 * parts only when one of these fields is set.
 */
describe('a page of jobs', () => {
  it('needs memory for second parts only once a field in them is not 0, and does not affect other pages', () => {
    const memory = { bytes: 0 };
    const [page, other] = [waiting(5, memory), waiting(5)];
    const before = memory.bytes;
    const row = page.row(page.first + 4);
    page.setMore(row, M_ATTEMPT, 0);
    expect(memory.bytes).toBe(before);
    page.setMore(row, M_ATTEMPT, 2);
    expect(memory.bytes).toBeGreaterThan(before);
    expect([attemptAt(page, 4), attemptAt(other, 4)]).toEqual([2, 0]);
    page.setMore(row, M_ATTEMPT, 0);
    expect(attemptAt(page, 4)).toBe(0);
  });

  it('has the same hash and encoding whether its second parts contain only zeros or are not allocated', () => {
    const without = waiting(40);
    const zeros = waiting(40);
    zeros.ownMore();
    // The handle of a timer is local to a node, so it is neither hashed nor encoded.
    const local = waiting(40);
    local.setMore(local.row(local.first), M_TIMER, 77);
    const set = waiting(40);
    set.setMore(set.row(set.first), M_ATTEMPT, 1);
    for (const page of [zeros, local, restored(encoded(without.freezeInPlace()))]) {
      expect(hashOf(page)).toBe(hashOf(without));
      expect(encoded(page.freezeInPlace()).equals(encoded(without.freezeInPlace()))).toBe(true);
    }
    expect(hashOf(set)).not.toBe(hashOf(without));
    expect(restoredBytes(without)).toBeLessThan(restoredBytes(set));
    expect(restoredBytes(local)).toBeLessThan(restoredBytes(set));
    // The same number gives a different hash in another column or in another row.
    const column = waiting(40);
    column.setMore(column.row(column.first), M_FINISHED_WALL, 1);
    const other = waiting(40);
    other.setMore(other.row(other.first + 1), M_ATTEMPT, 1);
    expect(new Set([set, column, other, without].map(hashOf)).size).toBe(4);
  });

  it('is restored with all fields of its jobs, including the number -0', () => {
    const page = waiting(JOBS_PER_PAGE);
    for (let place = 0; place < JOBS_PER_PAGE; place += 3) {
      page.setMore(page.row(page.first + place), place % M_REPLICATED, place - 0.5);
    }
    page.ownMore()[page.row(page.first + 1) * M_FIELDS + M_ATTEMPT] = -0;
    const copy = restored(encoded(page.freezeInPlace()));
    expect(hashOf(copy)).toBe(hashOf(page));
    expect(encoded(copy.freezeInPlace()).equals(encoded(page.freezeInPlace()))).toBe(true);
    expect(Object.is(attemptAt(copy, 1), -0)).toBe(true);
  });

  it('is frozen with its current content, which later writes do not change', () => {
    for (const started of [false, true]) {
      const page = waiting(30);
      if (started) page.setMore(page.row(page.first), M_ATTEMPT, 1);
      const before = encoded(page.freezeInPlace());
      const frozen = page.freeze();
      page.setMore(page.row(page.first), M_ATTEMPT, 9);
      page.f[page.row(page.first) * F_FIELDS + F_CREATED_WALL] = 9;
      page.remove(page.first + 1);
      page.retire();
      expect(encoded(frozen).equals(before)).toBe(true);
    }
  });

  it('keeps all rows when it grows and shrinks, and frees second parts that contain only zeros', () => {
    const page = waiting(32);
    page.setMore(page.row(page.first + 31), M_ATTEMPT, 5);
    for (let place = 32; place < JOBS_PER_PAGE; place++) page.add(page.first + place);
    expect(attemptAt(page, 31)).toBe(5);
    for (let place = 0; place < JOBS_PER_PAGE; place++) {
      if (place !== 20 && place !== 31) page.remove(page.first + place);
    }
    const left = page.row(page.first + 31);
    expect([page.count, attemptAt(page, 31)]).toEqual([2, 5]);
    expect(page.u[page.row(page.first + 20) * U_FIELDS + U_SEED]).toBe(61);
    expect(page.f[left * F_FIELDS + F_CREATED_WALL]).toBe(218);

    const bytesAfterShrinking = (earlierAttempt: number): number => {
      const memory = { bytes: 0 };
      const idle = waiting(JOBS_PER_PAGE, memory);
      idle.setMore(idle.row(idle.first), M_ATTEMPT, earlierAttempt);
      idle.setMore(idle.row(idle.first), M_ATTEMPT, 0);
      for (let place = 16; place < JOBS_PER_PAGE; place++) idle.remove(idle.first + place);
      return memory.bytes;
    };
    expect(bytesAfterShrinking(5)).toBe(bytesAfterShrinking(0));
  });

  it('is not restored if its encoding has an unknown field in a second part', () => {
    const page = waiting(1);
    page.setMore(0, M_ATTEMPT, 1);
    const bytes = encoded(page.freezeInPlace());
    const reader = new ByteReader(bytes);
    // Offset of the bit mask of the second part. The header of the page comes first (version, count, versions of the bodies). It
    // is followed by the job's place in the page, the first part of its row, and its flags.
    const at = 8 + 4 + 16 * 8 + 1 + 8 * 4 + 4 * 8 + 1;
    reader.raw(at);
    expect(reader.u32()).toBe(1 << M_ATTEMPT);
    bytes.writeUInt32LE(1 << 16, at);
    expect(() => restored(bytes)).toThrow('unknown numbers');
  });
});
