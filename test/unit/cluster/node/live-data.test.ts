import { beforeEach, describe, expect, it } from 'vitest';
import type { JobWatcher } from '../../../../src/cluster/node/contract/interface.js';
import { JobWatchers } from '../../../../src/cluster/node/serving/job-watchers.js';
import { LiveData } from '../../../../src/cluster/node/serving/live-data.js';
import type { JobEventKind, JobView } from '../../../../src/cluster/state/types.js';
import type { World } from '../../../simulator/world.js';
import { job, newWorld, pass } from './parts.js';

const SEQ = 5;

/** One of two nodes that apply the same entries. Frames from this node to the other are lost while `cut` is set. */
class Side {
  readonly liveData: LiveData;
  readonly jobWatchers: JobWatchers;
  jobs = new Map<number, JobView>();
  cut = false;
  workerNode = '';

  constructor(world: World, other: () => Side) {
    const clock = world.clock(0);
    this.liveData = new LiveData({
      clock,
      peers: () => ['other'],
      send: (_, bytes) => {
        if (!this.cut) other().liveData.frame('other', bytes);
        return !this.cut;
      },
    });
    const core = {
      evictions: [],
      get wall() {
        return clock.wallMs();
      },
      job: (seq: number) => this.jobs.get(seq) ?? null,
      nodeOfLease: () => this.workerNode,
      stateOf: (seq: number) => this.jobs.get(seq)?.state ?? null,
    };
    this.jobWatchers = new JobWatchers({
      core: core as never,
      clock,
      liveData: this.liveData,
      failureDelivered: () => {},
    });
  }

  /** Stores the new view of a job and reports the event, as applying a log entry does. */
  become(view: JobView, kind: JobEventKind): void {
    this.jobs.set(view.seq, view);
    if (kind === 'ended') this.liveData.jobEnded(view.seq);
    this.jobWatchers.job(view.seq, kind);
  }
}

describe('a watch that starts after its job', () => {
  const failed = (number: number) => ({
    number,
    worker: `w${number}`,
    node: 'n1',
    startedWall: 1,
    endedWall: 2,
    error: { code: `E${number}`, message: '', details: new Uint8Array(0) },
  });
  const now = { ...failed(3), endedWall: 0, error: null };

  function eventsOf(view: JobView): string[] {
    const lines: string[] = [];
    const side: Side = new Side(newWorld(), () => side);
    side.jobs.set(SEQ, view);
    side.jobWatchers.add(view, {
      state: (kind, seen) => {
        const last = seen.attempts.at(-1);
        const why =
          kind === 'attempt-failed' ? ` ${last?.worker} ${last?.error?.code} ${seen.error?.code}` : '';
        lines.push(`${kind} ${seen.attempt} ${seen.state}${why}`);
      },
      progress: () => {},
      data: () => {},
      dataGap: () => {},
      failed: () => {},
    });
    return lines;
  }

  it('reports the failed attempts before the current one', () => {
    const attempts = [failed(1), failed(2), now];
    expect(eventsOf(job({ seq: SEQ, state: 'running', token: 9, attempt: 3, attempts }))).toEqual([
      'accepted 3 running',
      'attempt-failed 1 queued w1 E1 E1',
      'attempt-failed 2 queued w2 E2 E2',
      'started 3 running',
    ]);
  });

  it('reports the failed attempt of a job that waits for its retry, with the state scheduled', () => {
    expect(eventsOf(job({ seq: SEQ, state: 'scheduled', attempt: 1, attempts: [failed(1)] }))).toEqual([
      'accepted 1 scheduled',
      'attempt-failed 1 scheduled w1 E1 E1',
    ]);
  });

  it('reports the last attempt of a failed job as "ended", without an "attempt-failed" event', () => {
    const attempts = [failed(1), failed(2)];
    expect(eventsOf(job({ seq: SEQ, state: 'failed', attempt: 2, attempts }))).toEqual([
      'accepted 2 failed',
      'attempt-failed 1 queued w1 E1 E1',
      'ended 2 failed',
    ]);
  });
});

describe('data of a running job', () => {
  let world: World;
  let worker: Side;
  let client: Side;
  let events: string[];
  const watcher: JobWatcher = {
    state: (kind) => events.push(kind),
    progress: (numerator) => events.push(`progress ${numerator}`),
    data: (attempt, first, chunks) => events.push(`data ${attempt} ${first} ${Buffer.concat([...chunks])}`),
    dataGap: (_, from, to) => events.push(`gap ${from}-${to}`),
    failed: (error) => events.push(`failed ${error.code}`),
  };
  const running = (token: number, attempt = 1): JobView =>
    job({ seq: SEQ, state: 'running', token, attempt });
  const ended = (dataCount: number): JobView =>
    job({ seq: SEQ, state: 'succeeded', attempt: 1, dataCount, finishedWall: world.clock(0).wallMs() });

  beforeEach(() => {
    world = newWorld();
    events = [];
    worker = new Side(world, () => client);
    client = new Side(world, () => worker);
  });

  function both(view: JobView, kind: JobEventKind): void {
    worker.become(view, kind);
    client.become(view, kind);
  }

  function send(token: number, first: number, ...chunks: string[]): void {
    worker.liveData.data(
      SEQ,
      token,
      first,
      chunks.map((chunk) => Buffer.from(chunk)),
    );
  }

  it('reaches a watcher at another node once and in order', () => {
    both(running(1), 'started');
    client.jobWatchers.add(running(1), watcher);
    send(1, 0, 'a', 'b');
    send(1, 1, 'b', 'c');
    both(ended(3), 'ended');
    expect(events).toEqual(['accepted', 'started', 'data 1 0 ab', 'data 1 2 c', 'ended']);
    expect(client.jobWatchers.size).toBe(0);
  });

  it('of an earlier lease is no gap for a watcher that joins between two leases', () => {
    const waiting = job({ seq: SEQ, state: 'scheduled' });
    both(running(1), 'started');
    client.jobWatchers.add(running(1), { ...watcher, state: () => {}, data: () => {} });
    send(1, 0, 'a');
    both(waiting, 'queued');
    client.jobWatchers.add(waiting, watcher);
    expect(events).toEqual(['accepted']);
  });

  it('is reported as a gap if the next lease overtakes it', () => {
    client.jobWatchers.add(job({ seq: SEQ, state: 'queued' }), watcher);
    send(1, 0, 'a', 'b');
    send(2, 0, 'c');
    for (const token of [1, 2, 3]) both(running(token), 'started');
    send(2, 1, 'd');
    expect(events.join()).toBe('accepted,started,gap 0-1,started,data 1 0 c,started,gap 1-1');
  });

  const reserved = (token: number): JobView => job({ seq: SEQ, state: 'queued', token });

  it('is held back while the job is reserved, arrives after its start, and does not delay its end', () => {
    client.jobWatchers.add(reserved(1), watcher);
    send(1, 0, 'a');
    worker.liveData.progress(SEQ, 1, 1, 2, '');
    send(1, 1, 'b');
    expect(events).toEqual(['accepted']);
    both(running(1), 'started');
    both(ended(2), 'ended');
    expect(events).toEqual(['accepted', 'started', 'data 1 0 a', 'progress 1', 'data 1 1 b', 'ended']);
  });

  it('arrives at once and only once for a reserved job if the watcher sets acceptsEventsBeforeStart', () => {
    client.jobWatchers.add(reserved(1), { ...watcher, acceptsEventsBeforeStart: true });
    send(1, 0, 'a');
    worker.liveData.progress(SEQ, 1, 1, 2, '');
    expect(events).toEqual(['accepted', 'data 0 0 a', 'progress 1']);
    both(running(1), 'started');
    both(ended(1), 'ended');
    expect(events.slice(3)).toEqual(['started', 'ended']);
  });

  it.each(['the same', 'another'])(
    'reaches a late watcher at %s node in the order in which it was sent',
    (where) => {
      both(running(1), 'started');
      send(1, 0, 'a');
      worker.liveData.progress(SEQ, 1, 1, 2, 'warning');
      send(1, 1, 'b', 'c');
      worker.liveData.progress(SEQ, 1, 2, 2, '');
      (where === 'another' ? client : worker).jobWatchers.add(running(1), watcher);
      expect(events.slice(2)).toEqual(['data 1 0 a', 'progress 1', 'data 1 1 bc', 'progress 2']);
    },
  );

  it('includes only the latest progress report for a watcher that starts seconds later', async () => {
    both(running(1), 'started');
    for (let i = 1; i <= 3; i++) worker.liveData.progress(SEQ, 1, i, 9, '');
    await pass(world, 3_000);
    client.jobWatchers.add(running(1), watcher);
    expect(events).toEqual(['accepted', 'started', 'progress 3']);
  });

  it("rule: data chunks - the worker's node keeps them and replays them to a late watcher", () => {
    both(running(1), 'started');
    send(1, 0, 'a', 'b');
    client.jobWatchers.add(running(1), watcher);
    expect(events).toEqual(['accepted', 'started', 'data 1 0 ab']);
  });

  it('rule: data chunks - the replay is limited, and older chunks are reported as a gap', () => {
    both(running(1), 'started');
    const chunk = 'x'.repeat(60 * 1024);
    send(1, 0, ...Array.from({ length: 10 }, () => chunk));
    client.jobWatchers.add(running(1), watcher);
    const replayed = events.filter((one) => one.startsWith('data')).join().length;
    expect(replayed).toBeGreaterThan(180 * 1024);
    expect(replayed).toBeLessThan(257 * 1024);
    expect(events.slice(0, 3)).toEqual(['accepted', 'started', 'gap 0-5']);
    expect(events[3]).toMatch(/^data 1 6 x/);
    expect(events).toHaveLength(4);
  });

  it('rule: data chunks - empty chunks count towards the limit as well', () => {
    both(running(1), 'started');
    for (let first = 0; first < 100_000; first += 1_000) {
      send(1, first, ...Array.from({ length: 1_000 }, () => ''));
    }
    client.jobWatchers.add(running(1), watcher);
    const gap = Number(/^gap 0-(\d+)$/.exec(events[2]!)![1]);
    expect(100_000 - 1 - gap).toBeLessThanOrEqual(4_096);
    expect(events).toHaveLength(4);
  });

  it('is held back until the node of the watcher has applied the start of the attempt', () => {
    worker.become(running(1), 'started');
    client.jobWatchers.add(job({ seq: SEQ }), watcher);
    send(1, 0, 'a');
    expect(events).toEqual(['accepted']);
    client.become(running(1), 'started');
    expect(events).toEqual(['accepted', 'started', 'data 1 0 a']);
  });

  it('rule: data chunks - chunks are numbered by lease, and those of an older lease are dropped', () => {
    both(running(2, 2), 'started');
    client.jobWatchers.add(running(2, 2), watcher);
    client.jobWatchers.data(SEQ, 1, 0, [Buffer.from('old')]);
    expect(events).toEqual(['accepted', 'started']);
  });

  it('rule: data chunks - lost chunks are reported as a gap before the next ones', () => {
    both(running(1), 'started');
    client.jobWatchers.add(running(1), watcher);
    worker.cut = true;
    send(1, 0, 'a');
    worker.cut = false;
    send(1, 1, 'b');
    expect(events.slice(2)).toEqual(['gap 0-0', 'data 1 1 b']);
  });

  it('rule: data chunks - chunks that never arrive are reported as a gap within a second, so that the watch ends', async () => {
    both(running(1), 'started');
    client.jobWatchers.add(running(1), watcher);
    worker.cut = true;
    send(1, 0, 'a');
    both(ended(1), 'ended');
    await pass(world, 900);
    expect(events).toEqual(['accepted', 'started']);
    await pass(world, 200);
    expect(events).toEqual(['accepted', 'started', 'gap 0-0', 'ended']);
    expect(client.jobWatchers.size).toBe(0);
  });

  it('continues at the same position after a reconnect', () => {
    both(running(1), 'started');
    client.jobWatchers.add(running(1), watcher);
    send(1, 0, 'a');
    worker.liveData.peerLost('other');
    send(1, 1, 'b');
    client.liveData.peerConnected('other');
    expect(events.slice(2)).toEqual(['data 1 0 a', 'data 1 1 b']);
  });

  it('is deleted shortly after the end of the job', async () => {
    both(running(1), 'started');
    client.jobWatchers.add(running(1), watcher);
    send(1, 0, 'a');
    expect(worker.liveData.streams).toBe(1);
    both(ended(1), 'ended');
    await pass(world, 3_000);
    expect(worker.liveData.streams).toBe(0);
  });

  it('rule: skipped log - watchers are notified of jobs that ended in a skipped part of the log', async () => {
    both(running(1), 'started');
    worker.jobWatchers.add(running(1), watcher);
    send(1, 0, 'a');
    worker.jobs.set(SEQ, ended(1));
    worker.jobWatchers.resync();
    await pass(world, 3_000);
    expect(events.at(-1)).toBe('ended');
    expect(worker.liveData.streams).toBe(0);
  });

  it('rule: skipped log - watchers learn once of each start, and of each return to the queue, that was skipped', () => {
    const waiting = job({ seq: SEQ });
    client.jobWatchers.add(waiting, watcher);
    for (const view of [waiting, running(1), running(1), running(2, 2), waiting, waiting]) {
      client.jobs.set(SEQ, view);
      client.jobWatchers.resync();
    }
    expect(events).toEqual(['accepted', 'started', 'started', 'queued']);
  });

  it('still precedes the end of its job if a snapshot is installed in between', () => {
    both(running(1), 'started');
    client.jobWatchers.add(running(1), watcher);
    client.become(ended(1), 'ended');
    client.jobWatchers.resync();
    send(1, 0, 'a');
    expect(events.slice(2)).toEqual(['data 1 0 a', 'ended']);
  });

  it('is a gap for a second watcher at the same node that has missed it', () => {
    both(running(1), 'started');
    client.jobWatchers.add(running(1), { ...watcher, state: () => {}, data: () => {} });
    send(1, 0, 'a', 'b');
    client.jobWatchers.add(running(1), watcher);
    send(1, 2, 'c');
    expect(events).toEqual(['accepted', 'started', 'gap 0-1', 'data 1 2 c']);
    expect([2, 3].map((count) => client.jobWatchers.hasAtLeast(count))).toEqual([true, false]);
  });

  it('is reported once if a worker or a node repeats it, also after the next start', () => {
    both(running(1), 'started');
    client.jobWatchers.add(running(1), watcher);
    send(1, 0, 'a', 'b');
    send(1, 0, 'a');
    client.jobWatchers.data(SEQ, 1, 1, [Buffer.from('b')]);
    both(running(2, 2), 'started');
    client.jobWatchers.data(SEQ, 1, 1, [Buffer.from('b')]);
    expect(events.slice(2)).toEqual(['data 1 0 ab', 'started']);
  });

  it('keeps its numbers in the replay if the worker has skipped chunks', () => {
    both(running(1), 'started');
    send(1, 0, 'a');
    send(1, 3, 'd');
    client.jobWatchers.add(running(1), watcher);
    expect(events.slice(2)).toEqual(['gap 0-2', 'data 1 3 d']);
  });

  it('of a replaced lease is dropped, with its progress, by the nodes of the worker and of the watcher', () => {
    both(running(2, 2), 'started');
    send(2, 0, 'new');
    send(1, 1, 'old');
    worker.liveData.progress(SEQ, 1, 1, 2, '');
    client.jobWatchers.add(running(2, 2), watcher);
    client.jobWatchers.progress(SEQ, 1, 1, 2, '');
    expect(events.slice(2)).toEqual(['data 2 0 new']);
  });

  it.each([
    { reports: 300, chars: 0, kept: 256 },
    { reports: 10, chars: 16 * 1024, kept: 4 },
  ])(
    'includes the last $kept of $reports progress reports with $chars characters',
    ({ reports, chars, kept }) => {
      both(running(1), 'started');
      for (let i = 1; i <= reports; i++) worker.liveData.progress(SEQ, 1, i, reports, 'x'.repeat(chars));
      client.jobWatchers.add(running(1), watcher);
      expect(events.slice(2)).toEqual(
        Array.from({ length: kept }, (_, i) => `progress ${reports - kept + i + 1}`),
      );
    },
  );

  it.each(['an entry', 'a snapshot'])('ends with an error if %s deletes the job', (what) => {
    client.jobWatchers.add(job({ seq: SEQ }), watcher);
    client.jobs.clear();
    if (what === 'an entry') client.jobWatchers.job(SEQ, 'deleted');
    else client.jobWatchers.resync();
    expect(events).toEqual(['accepted', 'failed NOT_FOUND']);
  });

  it('that arrives before the start of its attempt is kept only up to a size limit', () => {
    client.jobWatchers.add(job({ seq: SEQ }), watcher);
    const chunk = Buffer.alloc(400 * 1024);
    for (let i = 0; i < 4; i++) client.jobWatchers.data(SEQ, 1, i, [chunk]);
    client.become(running(1), 'started');
    expect(events.filter((one) => one.startsWith('data'))).toHaveLength(2);
  });

  it('arrives after a short delay from another node than that of the lease', async () => {
    both(running(1), 'started');
    client.workerNode = 'third';
    client.jobWatchers.add(running(1), watcher);
    send(1, 0, 'a');
    expect(events).toEqual(['accepted', 'started']);
    await pass(world, 25);
    expect(events.filter((one) => one.startsWith('data'))).toHaveLength(1);
  });

  it('is not sent after the watch was closed', () => {
    both(running(1), 'started');
    const watch = client.jobWatchers.add(running(1), watcher);
    watch.close();
    send(1, 0, 'a');
    expect(events).toEqual(['accepted', 'started']);
    expect(client.jobWatchers.size).toBe(0);
  });
});

it('above the limit for all replays, the job that has been silent longest loses its chunks', () => {
  const liveData = new LiveData({
    clock: newWorld().clock(0),
    peers: () => [],
    send: () => true,
    replayBytesMax: 250_000,
  });
  const replayed: number[] = [];
  liveData.setSink({ data: (seq) => replayed.push(seq), progress: () => {} });
  liveData.data(1, 1, 0, [Buffer.alloc(100_000)]);
  liveData.data(2, 2, 0, [Buffer.alloc(100_000)]);
  liveData.data(1, 1, 1, [Buffer.alloc(1)]);
  liveData.data(3, 3, 0, [Buffer.alloc(100_000)]);
  for (const seq of [1, 2, 3]) liveData.watch(seq, () => ({ token: 0, next: 0 }));
  expect(replayed).toEqual([1, 3]);
});
