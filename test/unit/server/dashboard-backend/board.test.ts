import { describe, expect, it, vi } from 'vitest';
import { Series } from '../../../../src/server/dashboard-backend/board/series.js';
import { complete, fail } from '../../cluster/state/fixture.js';
import { LiveFixture } from './fixture.js';

async function started(): Promise<LiveFixture> {
  const f = new LiveFixture();
  await f.pass(1);
  return f;
}

/** Returns a step that advances the state by `ms` and submits jobs. */
function load({ state }: LiveFixture, jobs: number, ms = 1_000): () => void {
  return () => {
    state.advance(ms);
    for (let i = 0; i < jobs; i++) state.submit();
  };
}

describe('the board', () => {
  it('rule: one reading - more viewers cause neither more readings nor more scans', async () => {
    const f = await started();
    const viewers = await Promise.all(Array.from({ length: 20 }, () => f.watch({ view: 'jobs' })));
    const scan = vi.spyOn(f.state.core.inspector, 'scan');
    f.readings = 0;
    await f.pass(5, load(f, 1));
    expect([f.readings, scan.mock.calls.length]).toEqual([5, 5]);
    for (const { seen } of viewers) expect(seen[0]!.total).toBe(5);
  });

  it('rule: honest rates - a node that falls behind and catches up shows the rate of the cluster', async () => {
    const f = await started();
    const { seen } = await f.watch({ view: 'history', range: '5m' });
    await f.pass(1, load(f, 10));
    f.lag = 100;
    await f.pass(2, load(f, 5, 500));
    f.lag = 0;
    await f.pass(1, load(f, 20, 2_000));
    expect(seen[0]!.series.accepted.slice(-5)).toEqual([null, 10, 10, 10, 10]);
  });

  it('rule: honest rates - the counters of a dropped function start again from zero', async () => {
    const f = await started();
    const { seen } = await f.watch({ view: 'history', range: '5m' });
    await f.pass(1, load(f, 10));
    f.state.do((b) => b.purge('default', 'f', ['queued']));
    f.state.do((b) => b.queueDrop('default', 'f'));
    await f.pass(1, load(f, 3));
    expect(f.state.core.queue('default', 'f')!.totals.submitted).toBe(3);
    expect(seen[0]!.series.accepted.slice(-2)).toEqual([10, 3]);
  });

  it('shows idle time as zero, and time without a leader as a gap', async () => {
    const f = await started();
    const { seen } = await f.watch({ view: 'history', range: '5m' });
    for (const leader of ['n1', '', 'n1']) {
      f.leader = leader;
      await f.pass(2, () => {});
    }
    expect(seen[0]!.series.accepted.slice(-6)).toEqual([0, 0, null, null, 0, 0]);
  });

  it('agrees with the state while functions come and go, in each part of a sorted list', async () => {
    const f = await started();
    const { seen } = await f.watch({ view: 'functions', sort: '-waiting', from: 2, rows: 4 });
    let seed = 1;
    const name = (): string => {
      seed = (seed * 48_271) % 2_147_483_647;
      return `f${seed % 40}`;
    };
    for (let round = 0; round < 60; round++) {
      for (let i = 0; i < 8; i++) f.state.submit({ function: name() });
      const dropped = name();
      f.state.do((b) => b.purge('default', dropped, ['queued']));
      f.state.do((b) => b.queueDrop('default', dropped));
      await f.pass(1);
      const queues = f.state.core.queues(null);
      expect(f.live.board.functions.all.map(({ queue }) => queue)).toEqual(queues);
      const rows = queues.map((queue) => ({ function: queue.function, waiting: queue.waiting[1] }));
      expect(seen[0]).toMatchObject({
        total: rows.length,
        rows: rows.sort((a, b) => b.waiting - a.waiting).slice(2, 6),
      });
    }
  });

  it('shows a function before the first reading of it, and its pause before the next one', async () => {
    const f = await started();
    const query = { view: 'function', namespace: 'default', function: 'f' } as const;
    f.state.submit();
    expect((await f.watch(query)).seen).toMatchObject([{ waiting: 1, actions: ['pause', 'purge'] }]);
    f.state.submit({ function: 'g' });
    await f.pass(1);
    f.state.do((b) => b.pause('default', 'g', true));
    expect((await f.watch({ ...query, function: 'g' })).seen).toMatchObject([
      { acceptedPerSecond: 1, problems: [{ kind: 'paused' }], actions: ['resume', 'purge'] },
    ]);
    expect(f.live.board.functions.find({ ...query, function: 'g' })!.paused).toBe(false);
  });

  it('names the error of attempts that will be retried, also after a minute of backoff', async () => {
    const f = await started();
    const { seen } = await f.watch({ view: 'status' });
    const session = f.state.open(12);
    for (let i = 0; i < 12; i++) {
      const seq = f.state.submit();
      f.state.outcome(session, fail(seq, f.state.token(seq), { retryAfterMs: 600_000 }));
    }
    const since = f.clock.wallMs();
    await f.pass(50);
    expect(seen[0]!.problems).toMatchObject([
      { text: 'f is failing: 12 of 12 attempts in the last minute (BROKEN: it broke).', since },
    ]);
    await f.pass(11);
    expect(seen[0]!.problems).toMatchObject([
      {
        text: 'f is failing: no job has succeeded for 61 s, and 12 jobs are in backoff (BROKEN: it broke).',
        since,
      },
    ]);
  });

  it('finds the worker that is stuck, and the queue behind it', async () => {
    const f = await started();
    const [workers, status] = [await f.watch({ view: 'workers' }), await f.watch({ view: 'status' })];
    f.state.open(1, ['idle']);
    const session = f.state.open(2);
    const first = f.state.submit();
    f.state.outcome(session, complete(first, f.state.token(first)));
    const token = f.state.token(f.state.submit());
    f.state.do((b) => b.acks(session, 1, [token]));
    f.state.submit();
    await f.pass(59);
    expect(workers.seen[0]!.rows[1]).toMatchObject({ id: session, jobs: [{ slow: false }] });
    await f.pass(3);
    expect(workers.seen[0]!.rows[0]).toMatchObject({ id: session, jobs: [{ slow: true }] });
    expect(status.seen[0]!.problems).toMatchObject([{ kind: 'slow' }]);
  });

  it('shows a worker with stuck slots first, in the verdict, and at the jobs that wait for it', async () => {
    const f = await started();
    f.state.open(1, ['idle']);
    const session = f.state.open(0);
    const id = f.state.core.idOf(f.state.submit());
    f.stuck.set(session, 2);
    await f.pass(2);
    const [workers, status] = [await f.watch({ view: 'workers' }), await f.watch({ view: 'status' })];
    const job = await f.watch({ view: 'job', job: id });
    await f.pass(2);
    expect(workers.seen[0]!.rows).toMatchObject([{ id: session, stuckSlots: 2 }, { stuckSlots: 0 }]);
    expect(status.seen[0]!.problems).toMatchObject([{ kind: 'stuck-slots' }]);
    expect(JSON.stringify(job.seen[0])).toContain('have 2 stuck slots');
    f.stuck.set(session, 0);
    await f.pass(2);
    expect(status.seen[0]!.problems).toEqual([]);
  });

  it('remembers the outcome of a scheduled run after the state has forgotten the job', async () => {
    const f = await started();
    f.state.do((b) => b.level(4));
    f.state.schedule({ minute: '14' });
    const { seen } = await f.watch({ view: 'schedules' });
    await f.pass(41);
    const { id } = seen[0]!.rows[0]!.lastJob!;
    f.state.do((b) => b.cancel('default', id, '', 0));
    await f.pass(500);
    expect(f.state.core.inspector.stateOf(id)).toBeNull();
    expect(seen[0]!.rows).toMatchObject([
      { timing: '14 * * * *', lastJob: { id, state: 'cancelled', stored: false } },
    ]);
  });

  it('estimates the time to start within the bucket of the true value', async () => {
    const f = await started();
    for (let i = 0; i < 100; i++) f.starts.add(i < 90 ? 3_000 : 24_000);
    await f.pass(1);
    expect(f.live.board.timeToStart).toEqual({
      medianMs: expect.closeTo(3, 0),
      p95Ms: expect.closeTo(24, -1),
    });
  });

  it('skips a slow browser, and then sends it only the current content', async () => {
    const f = await started();
    const viewer = await f.watch({ view: 'jobs' });
    viewer.unsentBytes = 300_000;
    await f.pass(5, load(f, 1));
    viewer.unsentBytes = 0;
    await f.pass(3);
    expect(viewer.seen.map(({ total }) => total)).toEqual([5, 0]);
  });

  it('reads many functions less often, but sends the status every second', async () => {
    const f = await started();
    f.state.do((b) => {
      for (let i = 0; i < 3_001; i++) b.queueCreate('default', `f${i}`);
    });
    const { seen } = await f.watch({ view: 'status' });
    await f.pass(1);
    [f.readings, seen.length] = [0, 0];
    await f.pass(6);
    expect([f.readings, seen.length]).toEqual([3, 6]);
    f.live.board.hurry();
    await f.pass(1);
    expect(f.readings).toBe(4);
  });

  it('cuts a list at 64 KiB', async () => {
    const f = await started();
    for (let i = 0; i < 100; i++) f.state.submit({ function: `${i}${'"'.repeat(250)}` });
    const [list] = (await f.watch({ view: 'jobs', rows: 100 })).seen;
    expect(list).toMatchObject({ total: 100, hasMore: true });
    expect(JSON.stringify(list).length).toBeLessThan(65_536);
  });
});

describe('a series', () => {
  const values = (series: Series): number[] => [10, 11, 12, 13, 14].map((step) => series.value(step, 0));
  const filled = (points: readonly (readonly [number, number])[]): Series => {
    const series = new Series(1, 4, 1);
    for (const [at, value] of points) series.add(at, at, [value]);
    return series;
  };
  const GAP = Number.NaN;

  it('takes only its gaps from another node, and nothing from invalid data', () => {
    const own = filled([
      [13, 1],
      [13, 3],
      [14, 5],
    ]);
    for (const data of [
      null,
      Buffer.alloc(9),
      filled([
        [10, 7],
        [11, 8],
        [13, 9],
      ]).encode(),
    ])
      own.fillGaps(data, 14);
    expect(values(own)).toEqual([GAP, 8, GAP, 2, 5]);
  });

  it('continues after the clock was set back', () => {
    expect(
      values(
        filled([
          [11, 1],
          [14, 4],
          [12, 2],
        ]),
      ),
    ).toEqual([GAP, 1, 2, GAP, GAP]);
  });
});
