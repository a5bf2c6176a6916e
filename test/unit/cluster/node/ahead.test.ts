import { beforeEach, describe, expect, it } from 'vitest';
import type { Assignment, SessionPort, WorkerSession } from '../../../../src/cluster/node/index.js';
import {
  AT_MOST_ONCE,
  ENDLESS_RETRY,
  type JobSpec,
  type JobView,
} from '../../../../src/cluster/state/types.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { unique } from '../state/group-fixture.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

/** Goal: a worker with short jobs does not wait for the log between two jobs, and nobody can tell from the results. */
let fixture: SimFixture;
let node: SimNode;

beforeEach(async () => {
  fixture = await SimFixture.started(13);
  node = fixture.follower;
  await fixture.until(() => fixture.core(node).level >= 5, 600_000);
});

/** A worker that runs one job at a time in `jobMs`. It keeps the job for which `stopsAt` is true. */
class QuickWorker {
  readonly got: Assignment[] = [];
  readonly payloads: string[] = [];
  readonly lost: number[] = [];
  readonly cancelled: number[] = [];
  session!: WorkerSession;
  jobMs = 0.2;
  acknowledges = true;
  stopsAt = (count: number): boolean => count === 60;
  isStopped = false;
  #credit = 1;

  static async open(at: SimNode, changes: Partial<QuickWorker> = {}, reserves = false): Promise<QuickWorker> {
    const worker = Object.assign(new QuickWorker(), changes);
    const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 60_000 }];
    const open = { namespace: 'default', name: 'w', functions, resumable: !reserves, reserves, credit: 0 };
    worker.session = await fixture.settled(at.node!.openSession(open, worker.port(reserves)));
    worker.session.credit(1);
    return worker;
  }

  port(reserves = false): SessionPort {
    return {
      assigned: (jobs) => {
        for (const one of jobs) {
          this.payloads.push(Buffer.from(one.job.payload).toString());
          this.isStopped = this.stopsAt(this.got.push(one));
          if (reserves) this.session.start(one.token);
          else if (this.acknowledges) this.session.ack([one.token]);
          if (!this.isStopped) fixture.world.after(this.jobMs, () => this.finish());
        }
      },
      leasesLost: (lost) => this.lost.push(...lost.map(({ token }) => token)),
      cancelRequested: (token) => this.cancelled.push(token),
      redirect: () => {},
      drain: () => {},
      closed: () => {},
    };
  }

  /** Reports the outcome of the latest job. */
  finish(kind: 'complete' | 'release' = 'complete'): void {
    const { token, job } = this.got.at(-1)!;
    const result = { result: Buffer.alloc(0), resultBlob: null, resultContentType: '', dataCount: 0 };
    const outcome = kind === 'release' ? { kind, reason: '' } : { kind, ...result };
    void this.session.settle([{ ...outcome, token, jobId: job.id }], ++this.#credit);
  }
}

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i + 1));
const job = (seq: number): JobView => fixture.core(node).job(seq)!;
const seqsAhead = (): number[] =>
  numbers(200)
    .map(Number)
    .filter((seq) => fixture.core(node).isAhead(seq));

/** Submits jobs whose payloads are their seqs. */
async function fill(fields: (seq: number) => Partial<JobSpec> = () => ({}), count = 200): Promise<void> {
  const specs = numbers(count).map((seq) =>
    jobSpec({ id: node.node!.newJobId(), payload: Buffer.from(seq), ...fields(Number(seq)) }),
  );
  await fixture.settled(node.node!.submit('default', specs, { allOrNothing: true }));
}

/** Returns a worker that has just begun job 60, while job 61 is reserved ahead for it. */
async function stoppedWorker(reserves = false): Promise<QuickWorker> {
  const worker = await QuickWorker.open(node, {}, reserves);
  await fixture.until(() => worker.isStopped && fixture.core(node).isAhead(61));
  return worker;
}

async function drain(worker: QuickWorker, left = 0): Promise<void> {
  worker.finish();
  await fixture.until(
    () => fixture.core(node).counts().waiting + fixture.core(node).counts().running === left,
  );
}

describe.each([
  ['gRPC', false],
  ['Gearman', true],
])('a %s worker', (_, reserves) => {
  it('rule: reserved ahead - gets short jobs in order, many for each log entry, each with one attempt', async () => {
    await fill(undefined, 1_000);
    const before = fixture.core(node).appliedIndex;
    const worker = await QuickWorker.open(node, { stopsAt: () => false }, reserves);
    await fixture.until(() => job(1_000).state === 'succeeded');
    expect(worker.payloads).toEqual(numbers(1_000));
    expect(fixture.core(node).appliedIndex - before).toBeLessThan(200);
    expect(new Set(numbers(1_000).map((seq) => job(Number(seq)).attempts.length))).toEqual(new Set([1]));
    // No credit was lost or added.
    await fixture.pass(100);
    expect(fixture.core(node).session(worker.session.id)).toMatchObject({ credit: 1, held: 0 });
  });

  it('rule: reserved ahead - returns the jobs behind a long one, and gets them later in their order', async () => {
    await fill();
    const worker = await stoppedWorker(reserves);
    await fixture.pass(100);
    expect(fixture.core(node).session(worker.session.id)).toMatchObject({ credit: 0, held: 1 });
    expect([job(60), job(61)]).toMatchObject([
      { state: 'running', attempt: 1 },
      { state: 'queued', attempt: 0, token: 0 },
    ]);
    await drain(worker);
    expect([worker.payloads, worker.lost]).toEqual([numbers(200), []]);
  });

  it.each([0, 4, 8, 12, 24, 32, 36])('keeps the order if it continues after %i ms', async (ms) => {
    await fill();
    const worker = await stoppedWorker(reserves);
    await fixture.pass(ms);
    await drain(worker);
    expect(worker.payloads).toEqual(numbers(200));
  });

  it('rule: reserved ahead - gets a job of a higher priority first', async () => {
    await fill();
    const worker = await stoppedWorker(reserves);
    await fixture.submit(node, { priority: 0, payload: Buffer.from('urgent') });
    expect(seqsAhead()).toContain(61);
    await drain(worker);
    expect(worker.payloads).toEqual(numbers(200).toSpliced(60, 0, 'urgent'));
  });

  it('rule: reserved ahead - gets a job that must never start twice only after its start', async () => {
    const retry = { ...ENDLESS_RETRY, maxAttempts: AT_MOST_ONCE, fallbacks: 0 };
    await fill((seq) => (seq === 150 ? { retry } : {}));
    const worker = await QuickWorker.open(node, { stopsAt: () => false }, reserves);
    await fixture.until(() => job(200).state === 'succeeded');
    expect(worker.payloads).toEqual(numbers(200));
    expect([worker.got[148]!.job.state, worker.got[149]!.job.state]).toEqual(['queued', 'running']);
  });

  it('rule: reserved ahead - gets no job after a pause', async () => {
    await fill();
    const worker = await stoppedWorker(reserves);
    await fixture.settled(node.node!.change('pauseQueue', { namespace: 'default', fn: 'f' }, {}));
    expect(seqsAhead()).toContain(61);
    await drain(worker, 140);
    await fixture.pass(100);
    expect([worker.got.length, seqsAhead()]).toEqual([60, []]);
  });

  it('that is lost costs only the job that it has begun an attempt', async () => {
    await fill();
    const worker = await stoppedWorker(reserves);
    worker.session.detach();
    await fixture.until(() => fixture.core(node).session(worker.session.id) === null, 60_000);
    expect([job(60).attempts, job(61).attempts]).toMatchObject([[{ error: { code: 'WORKER_LOST' } }], []]);
  });
});

it('reserves nothing for a worker that reports many jobs at once', async () => {
  await fill(undefined, 1_000);
  const { session, got } = await fixture.worker(node, 40);
  const result = { result: Buffer.alloc(0), resultBlob: null, resultContentType: '', dataCount: 0 };
  for (let credit = 80; credit <= 1_000; credit += 40) {
    await fixture.until(() => got.length === credit - 40);
    await fixture.pass(1);
    const outcomes = got
      .slice(-40)
      .map(({ token }) => ({ kind: 'complete', token, jobId: '', ...result }) as const);
    void session.settle(outcomes, credit);
  }
  expect(new Set(got.map((one) => one.job.state))).toEqual(new Set(['running']));
});

it('reserves nothing for long jobs', async () => {
  await fill();
  const worker = await QuickWorker.open(node, { jobMs: 20 });
  await fixture.until(() => worker.isStopped || seqsAhead().length > 0);
  expect(seqsAhead()).toEqual([]);
});

it.each<[string, Partial<JobSpec>]>([
  ['keys', { key: 'k' }],
  ['a start deadline', { startDeadlineWall: 2 ** 42 }],
])('rule: reserved ahead - reserves no jobs with %s', async (_, fields) => {
  await fill(() => fields);
  const worker = await QuickWorker.open(node);
  await fixture.until(() => worker.isStopped || seqsAhead().length > 0);
  expect(seqsAhead()).toEqual([]);
});

it('gives the jobs behind a long one to another worker', async () => {
  await fill();
  await stoppedWorker();
  const other = await QuickWorker.open(fixture.leader, { stopsAt: () => false });
  await fixture.until(() => other.got.length === 140);
  expect(other.payloads.toSorted()).toEqual(numbers(200).slice(60).sort());
});

it('sends a gRPC worker the attempt and the deadline that the job is about to have', async () => {
  await fill();
  const { attempt, deadlineWall, job: sent } = (await stoppedWorker()).got.at(-1)!;
  expect([sent.state, attempt]).toEqual(['queued', 1]);
  await fixture.until(() => job(60).state === 'running');
  expect(job(60).dueWall - deadlineWall).toBeGreaterThanOrEqual(-1);
  expect(job(60).dueWall - deadlineWall).toBeLessThan(100);
});

it.each([true, false])(
  'puts a job that a gRPC worker returns at the end of its queue (acknowledged: %s)',
  async (acknowledges) => {
    await fill();
    const worker = await QuickWorker.open(node, { acknowledges });
    await fixture.until(() => worker.isStopped);
    worker.finish('release');
    await fixture.until(() => job(60).state === 'succeeded');
    expect(worker.payloads).toEqual([...numbers(200), '60']);
  },
);

it('rule: reserved ahead - a resumed session starts the job that its worker holds', async () => {
  await fill();
  const worker = await stoppedWorker();
  node.kill();
  const { id: session, secret } = worker.session;
  const heldTokens = [worker.got.at(-1)!.token];
  node = fixture.leader;
  expect(job(60).state).toBe('queued');
  await fixture.settled(node.node!.attachSession({ session, secret, heldTokens }, worker.port()));
  expect([job(60), job(61)]).toMatchObject([
    { state: 'running', attempt: 1 },
    { state: 'queued', attempt: 0, token: 0 },
  ]);
});

describe('a job that is reserved ahead', () => {
  const change = (seq: number) => ({ namespace: 'default', id: job(seq).id });
  const cancel = (seq: number, graceMs = 5_000) =>
    node.node!.change('cancelJob', { ...change(seq), reason: '', graceMs }, {});
  const update = (seq: number) =>
    node.node!.change(
      'updatePayload',
      { ...change(seq), ifRevision: 0, payload: { value: Buffer.from('new') } },
      {},
    );

  it.each([0, 5_000])('does not run after a cancellation with a grace period of %i ms', async (graceMs) => {
    await fill();
    const worker = await stoppedWorker();
    await fixture.settled(cancel(61, graceMs));
    await drain(worker);
    expect(job(61).state).toBe('cancelled');
    expect([worker.payloads, worker.lost, worker.cancelled]).toEqual([numbers(200).toSpliced(60, 1), [], []]);
    await fixture.pass(100);
    expect(fixture.core(node).session(worker.session.id)!.credit).toBe(1);
  });

  it('rule: reserved ahead - is cancelled as a running job if its worker has begun it', async () => {
    await fill();
    const worker = await stoppedWorker();
    const cancelled = cancel(61);
    worker.stopsAt = () => true;
    worker.finish();
    await fixture.settled(cancelled);
    expect(job(61)).toMatchObject({ state: 'running', cancelRequested: true });
    expect(worker.cancelled).toEqual([job(61).token]);
  });

  it('rule: reserved ahead - takes an update if it has not begun, and refuses it otherwise', async () => {
    await fill();
    const worker = await stoppedWorker();
    const [late, inTime] = [update(61).catch((error) => error.code), update(62)];
    worker.stopsAt = (count) => count === 61;
    worker.finish();
    expect(await fixture.settled(late)).toBe('WRONG_STATE');
    await fixture.settled(inTime);
    await drain(worker);
    expect(worker.payloads).toEqual(numbers(200).with(61, 'new'));
  });

  it('rule: reserved ahead - gives way to newer content with its unique key, or is followed by it', async () => {
    await fill((seq) => ({ uniqueKey: `u${seq}` }));
    const worker = await stoppedWorker();
    worker.stopsAt = (count) => count === 61;
    const specs = [61, 62].map((seq) => {
      const fields = { uniqueKey: `u${seq}`, payload: Buffer.from(`new ${seq}`) };
      return jobSpec({ id: node.node!.newJobId(), ...unique({ replace: true }, fields) });
    });
    const submitted = node.node!.submit('default', specs, { allOrNothing: false });
    worker.finish();
    await fixture.settled(submitted);
    await fixture.pass(100);
    await drain(worker);
    expect(worker.payloads).toEqual([...numbers(200).toSpliced(61, 1), 'new 62', 'new 61']);
    expect(job(62)).toMatchObject({ state: 'cancelled', error: { code: 'SUPERSEDED' } });
  });
});

it('moves a reserved job to the session that asks for it, or else returns it', async () => {
  const stopsAt = (): boolean => true;
  const first = await QuickWorker.open(node, { stopsAt });
  await fill(undefined, 1);
  const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
  const sleeper = async () => {
    const got: Assignment[] = [];
    const open = { namespace: 'default', name: 's', functions, resumable: false, reserves: true, credit: 1 };
    const port = { ...first.port(), assigned: (jobs: readonly Assignment[]) => got.push(...jobs) };
    return { got, session: await fixture.settled(node.node!.openSession(open, port)) };
  };
  const [holder, waitsLonger, asks] = [await sleeper(), await sleeper(), await sleeper()];
  await fill(undefined, 1);
  await fixture.settled(holder.session.pass(job(2).token, asks.session.id));
  expect(job(2)).toMatchObject({ state: 'running', attempt: 1, session: asks.session.id });
  await fill(undefined, 1);
  // `asks` has no credit left.
  await fixture.settled(waitsLonger.session.pass(job(3).token, asks.session.id));
  expect([job(3), asks.got.length]).toMatchObject([{ state: 'queued', attempt: 0, token: 0 }, 1]);
});
