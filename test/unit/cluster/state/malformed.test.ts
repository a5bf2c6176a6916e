/** Entries and snapshot pages with impossible content are refused, even if their checksums were right. */

import { describe, expect, it } from 'vitest';
import { sharedLimitSet } from '../../../../src/cluster/state/commands/shared-limits.js';
import { bodyLength } from '../../../../src/cluster/state/encoding/bodies.js';
import { BATCH_HEAD_BYTES, entryWall } from '../../../../src/cluster/state/encoding/codec.js';
import {
  createCore,
  encodeEntry,
  readBatchHead,
  UnknownCommandError,
} from '../../../../src/cluster/state/index.js';
import { BODY_GROUPS } from '../../../../src/cluster/state/jobs/body-pages.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import { run } from './failure-fixture.js';
import { blob, CoreFixture, MapPayloads, release } from './fixture.js';
import { settle } from './flow-fixture.js';
import { cancelJob, unique } from './group-fixture.js';
import type { TestBuilder } from './test-builder.js';

describe('an entry', () => {
  it.each([Number.NaN, -1, Number.POSITIVE_INFINITY])('with the time %d is refused', (wall) => {
    const f = new CoreFixture();
    f.wall = wall;
    expect(() => f.apply([])).toThrow(`invalid timestamp ${wall}`);
  });

  it.each<[string, (b: TestBuilder, f: CoreFixture) => unknown, ((batch: Buffer) => Buffer)?]>([
    ['1 bytes after the last command', (b) => b.nodeDown(9), (batch) => Buffer.concat([batch, Buffer.of(0)])],
    ['priority 3 is not valid', (b, f) => b.submit('default', f.spec({ priority: 3 as 0 }))],
    ['must be a whole number, not 0.5', (b) => b.waiters(new Map([[1, 0.5]]))],
    [
      'unknown outcome kind 99',
      (b) => b.outcomes(0, 0, 0, [{ ...release(1, 1), reason: '' } as never]),
      // The kind, the digest, the seq, the token and the empty reason end the batch.
      (batch) => batch.fill(99, batch.length - 25, batch.length - 24),
    ],
  ])('is refused: %s', (message, fill, change = (batch) => batch) => {
    const f = new CoreFixture();
    fill(f.builder, f);
    expect(() => f.apply([change(f.builder.finish(1, 1))])).toThrow(message);
  });

  it('of an unknown version or with an unknown kind of batch is not inspected', () => {
    expect(() => entryWall(Buffer.from(encodeEntry(1, 1, [])).fill(9, 0, 1))).toThrow(UnknownCommandError);
    expect(() => readBatchHead(Buffer.alloc(BATCH_HEAD_BYTES, 9).fill(1, 0, 1))).toThrow('batch kind 9');
  });
});

it.each([[[1, 2]], [[3, 0, 0, 0, 1, 2]]])('the body %j is too short', (bytes) => {
  expect(() => bodyLength(Buffer.from(bytes))).toThrow('cannot contain');
});

describe('a snapshot', () => {
  type Pages = [key: string, bytes: Buffer][];

  function pagesOf({ core }: CoreFixture): Pages {
    const pages: Pages = [];
    const cursor = core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false))
      pages.push([page.key, Buffer.from(page.bytes!)]);
    return pages;
  }

  function empty(): CoreFixture {
    const f = new CoreFixture();
    f.do((b) => b.level(SUPPORTED_LEVEL));
    return f;
  }

  const f = empty();
  f.open(1);
  settle(f, f.submit());
  f.submit({ payload: Buffer.alloc(100_000) });
  for (const n of [1, 2]) f.submit({ payloadBlob: blob(n) });
  cancelJob(f, f.submit({ retentionMs: 0 }));
  f.submit(unique({ windowMs: 1_000 }));
  f.schedule();
  run(
    f,
    sharedLimitSet({
      namespace: 'default',
      name: 'api',
      reach: null,
      functions: ['g'],
      change: { runningMax: 1 },
    }),
  );

  const find = (pages: Pages, start: string) => pages.find(([key]) => key.startsWith(start))!;
  const without = (start: string) => (pages: Pages) => pages.filter(([key]) => !key.startsWith(start));
  const twice = (start: string) => (pages: Pages) => [...pages, find(pages, start)];
  const added =
    (key: string) =>
    (pages: Pages): Pages => [...pages, [key, Buffer.alloc(12)]];
  /** `change` returns new bytes, or changes them in place. Each page begins with its version, in 8 bytes. */
  const edited = (start: string, change: (bytes: Buffer) => unknown) => (pages: Pages) => {
    const page = find(pages, start);
    const changed = change(page[1]);
    if (Buffer.isBuffer(changed)) page[1] = changed;
    return pages;
  };
  const sameBlob = (bytes: Buffer) => {
    const encoding = bytes.includes(blob(2).id) ? 'latin1' : 'hex';
    bytes.write(blob(1).id, bytes.lastIndexOf(blob(2).id, undefined, encoding), encoding);
  };

  it.each<[string | RegExp, (pages: Pages) => Pages]>([
    ['invalid page key jobs/x', added('jobs/x')],
    ['invalid page key keys/0/1', added('keys/0/1')],
    ['page jobs/0 occurs twice', twice('jobs/')],
    ['an unexpected payload or result of job 2', twice('blob/')],
    ['refer to the missing page 0', without('jobs/')],
    [/page ended\/.* is missing/, without('ended/')],
    ['job 1 refers to the missing runner', (pages) => without('sessions/')(without('labels/')(pages))],
    ['snapshot format 1 is not known', edited('meta', (bytes) => bytes.writeUInt32LE(1, 8))],
    ['page nodes is too long', edited('nodes', (bytes) => Buffer.concat([bytes, Buffer.of(0)]))],
    ['a page of jobs has 257 jobs', edited('jobs/', (bytes) => bytes.writeUInt32LE(257, 8))],
    // The place of the first job follows the count and the versions of the bodies.
    ['job 2 is in its page twice', edited('jobs/', (bytes) => bytes.writeUInt8(2, 12 + 8 * BODY_GROUPS))],
    ['two jobs refer to the blob', edited('jobs/', sameBlob)],
    ['has 0 entries', edited('ended/', (bytes) => bytes.writeUInt32LE(0, 8))],
    [
      'the number of tombstones does not match',
      edited('ended/', (bytes) => {
        bytes.writeUInt32LE(2 * bytes.readUInt32LE(8), 8);
        return Buffer.concat([bytes, bytes.subarray(12)]);
      }),
    ],
    ['page cohorts/0 has the invalid id 64', edited('cohorts/', (bytes) => bytes.writeUInt8(64, 12))],
    [
      'a cohort with unknown properties was written by a newer',
      edited('cohorts/', (bytes) => bytes.writeUInt32LE(7, 13)),
    ],
    [
      'page windows/0 has the row 0 twice',
      edited('windows/', (bytes) => Buffer.concat([bytes, bytes.subarray(8)])),
    ],
  ])('is refused, and leaves no payload behind: %s', (message, change) => {
    const payloads = new MapPayloads();
    const restorer = createCore({ payloads, clusterName: 'test' }).beginRestore();
    const pages = change(pagesOf(f));
    expect(() => {
      for (const page of pages) restorer.page(...page);
      restorer.finish();
    }).toThrow(message);
    restorer.cancel();
    expect(payloads.count).toBe(0);
  });

  it.each<[string, (other: CoreFixture) => unknown]>([
    ['key', (other) => other.submit({ key: 'k' })],
    [
      'limit',
      (other) =>
        run(
          other,
          sharedLimitSet({ namespace: 'default', name: 'api', reach: null, functions: ['f'], change: {} }),
        ),
    ],
  ])('is refused if a %s belongs to no function', (row, create) => {
    const other = empty();
    create(other);
    const restorer = empty().core.beginRestore();
    for (const page of [...pagesOf(empty()), find(pagesOf(other), `${row}s/`)]) restorer.page(...page);
    expect(() => restorer.finish()).toThrow(
      new MalformedBytesError(`${row} 1 refers to the missing function 1`),
    );
  });
});
