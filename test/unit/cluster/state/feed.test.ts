import { expect, it } from 'vitest';
import { queueDrop } from '../../../../src/cluster/state/commands/queues.js';
import type { FeedQuery } from '../../../../src/cluster/state/interface.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { restored, run } from './failure-fixture.js';
import { CoreFixture } from './fixture.js';

const namespace = 'default';
const FIRST = { order: 0, ends: 0 };

const read = (f: CoreFixture, query: Partial<FeedQuery> = {}) =>
  f.core.listEnds({
    namespace,
    function: '',
    states: [],
    after: FIRST,
    pageSize: 10_000,
    budget: Infinity,
    ...query,
  });
const expired = (f: CoreFixture, fn = 'f'): number => f.submit({ function: fn, startDeadlineWall: 1 });

it('the feed keeps its order and its counts while most ends are deleted, and after a restore', () => {
  const f = new CoreFixture({}, undefined, SINCE.endFeed);
  const seqs = Array.from({ length: 2_000 }, () => expired(f));
  for (const seq of seqs.filter((_, at) => at % 10 !== 0))
    f.do((b) => b.delete(namespace, f.core.job(seq)!.id));
  const kept = [...seqs.filter((_, at) => at % 10 === 0), expired(f)];
  for (const { ends, missed } of [read(f), read(restored(f))])
    expect([ends.map(({ job }) => job.seq), missed]).toEqual([kept, 1_800]);
});

it('the feed of a namespace counts the ends of all dropped functions, and that of a function those of the latest 100', () => {
  let f = new CoreFixture({}, undefined, SINCE.endFeed);
  const positions = Array.from({ length: 101 }, (_, n) => {
    expired(f, `f${n}`);
    const { present } = read(f, { function: `f${n}` });
    run(f, queueDrop({ namespace, fn: `f${n}` }));
    return present!;
  });
  f = restored(f);
  expect(read(f).missed).toBe(101);
  expect([0, 1].map((n) => read(f, { function: `f${n}`, after: positions[n]! }).missed)).toEqual([null, 0]);
});
