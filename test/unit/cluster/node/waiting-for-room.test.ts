/** Goal: a job that waits in its node for room loses no attempt, place or run time, however the wait ends. */
import { expect, it } from 'vitest';
import type { Assignment, SessionPort } from '../../../../src/cluster/node/index.js';
import { AT_MOST_ONCE, ENDLESS_RETRY } from '../../../../src/cluster/state/types.js';
import { SimFixture } from './sim-fixture.js';

const retry = { ...ENDLESS_RETRY, maxAttempts: AT_MOST_ONCE, fallbacks: 0 };
const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
const POLL = {
  namespace: 'default',
  worker: 'w',
  functions,
  maxJobs: 1,
  bytesMax: 0,
  waitMs: 0,
  durationMs: 2_000,
};
const nothing = (): void => {};

async function start() {
  const fixture = await SimFixture.started(5);
  const { follower } = fixture;
  const ids: string[] = [];
  for (let i = 0; i < 4; i++) ids.push(await fixture.submit(follower, { retry, runTimeoutMs: 1_000 }));
  const job = (at: number) => fixture.core(follower).findJob('default', ids[at]!)!;
  return { fixture, api: follower.node!, ids, job };
}

/** Three jobs are assigned, of which `room.jobs` have room. */
async function withWorker(jobs = 0) {
  const parts = await start();
  const got: Assignment[] = [];
  const room = { jobs, retry: nothing, isHeld: false };
  const port: SessionPort = {
    reserve: (_, retry) => Object.assign(room, { retry }).jobs > 0 && room.jobs-- > 0,
    get isHeld() {
      return room.isHeld;
    },
    assigned: (all) => got.push(...all),
    leasesLost: nothing,
    cancelRequested: nothing,
    redirect: nothing,
    drain: nothing,
    closed: nothing,
  };
  const open = { namespace: 'default', name: 'w', functions, resumable: true, credit: 3 };
  return { ...parts, got, room, session: await parts.fixture.settled(parts.api.openSession(open, port)) };
}

it('rule: room - the run timeout begins with the delivery, and still ends the job', async () => {
  const { fixture, api, got, room, session, job } = await withWorker();
  await fixture.pass(20_000);
  expect([got.length, job(0).state]).toEqual([0, 'running']);
  room.jobs = 3;
  room.retry();
  session.ack(got.map(({ token }) => token));
  expect(got.map(({ deadlineWall }) => Math.round((deadlineWall - api.wallMs()) / 100))).toEqual([
    10, 10, 10,
  ]);
  await fixture.pass(1_000);
  expect(job(0).state).toBe('running');
  await fixture.pass(2_000);
  expect(job(0).error?.code).toBe('TIMEOUT');
});

it('rule: room - a result that waits counts, and the other jobs of its worker time out afterwards', async () => {
  const { fixture, got, room, session, job } = await withWorker(3);
  room.isHeld = true;
  await fixture.until(() => got.length === 3);
  session.ack(got.map(({ token }) => token));
  await fixture.pass(20_000);
  room.isHeld = false;
  // The results before this one take their time.
  await fixture.pass(7_000);
  const result = { result: Buffer.alloc(0), resultBlob: null, resultContentType: '', dataCount: 0 };
  const outcome = { kind: 'complete', token: got[0]!.token, jobId: '', ...result } as const;
  await fixture.settled(session.settle([outcome], 0));
  expect([job(0).state, job(1).state]).toEqual(['succeeded', 'running']);
  await fixture.pass(4_000);
  expect(job(1).error?.code).toBe('TIMEOUT');
});

it.each(['detach', 'close'] as const)(
  'rule: room - after %s, the jobs return to their places',
  async (end) => {
    const { fixture, session, ids, job } = await withWorker();
    await fixture.pass(3_000);
    void session[end]();
    await fixture.pass(500);
    expect(job(0)).toMatchObject({ state: 'queued', attempt: 0, attempts: [] });
    const { got } = await fixture.worker(fixture.leader, 4);
    await fixture.until(() => got.length === 4);
    expect(got.map(({ job }) => job.id)).toEqual(ids);
  },
);

it('rule: room - a worker that stays after a redirect keeps its credit', async () => {
  const { fixture, got, room, job } = await withWorker();
  fixture.follower.node!.engine!.sessions.redirect([], 'a test');
  await fixture.until(() => job(0).state === 'queued');
  room.jobs = 3;
  await fixture.until(() => got.length === 3, 20_000);
});

it('rule: room - a cancelled job ends without reaching its worker', async () => {
  const { fixture, api, got, room, ids, job } = await withWorker();
  await fixture.settled(
    api.change('cancelJob', { namespace: 'default', id: ids[1]!, reason: '', graceMs: 60_000 }, {}),
  );
  await fixture.until(() => job(1).state === 'cancelled');
  room.jobs = 3;
  room.retry();
  await fixture.until(() => got.length > 1);
  expect(got.map(({ job }) => job.id)).not.toContain(ids[1]);
});

it('rule: room - the jobs behind one that a silent worker does not acknowledge return too', async () => {
  const { fixture, api, ids } = await start();
  for (const id of ids)
    await fixture.settled(api.change('cancelJob', { namespace: 'default', id, reason: '', graceMs: 0 }, {}));
  await fixture.submit(fixture.follower);
  const behind = await fixture.submit(fixture.follower, { retry });
  let jobs = 1;
  const port = {
    reserve: () => jobs-- > 0,
    assigned: nothing,
    leasesLost: nothing,
    cancelRequested: nothing,
    redirect: nothing,
    drain: nothing,
    closed: nothing,
  };
  await fixture.settled(
    api.openSession({ namespace: 'default', name: 'w', functions, resumable: true, credit: 2 }, port),
  );
  await fixture.pass(8_000);
  expect(fixture.core(fixture.leader).findJob('default', behind)).toMatchObject({
    state: 'queued',
    attempt: 0,
  });
});

it.each([
  [true, '', { state: 'running', attempt: 1 }],
  [false, '', { state: 'queued', attempt: 0 }],
  [false, 'known', { state: 'queued', attempt: 0 }],
])(
  'rule: room - a poll whose wait ends with %s and the request id "%s" keeps the job whole',
  async (hasRoom, requestId, expected) => {
    const { fixture, api, job } = await start();
    const room = { reserve: () => fixture.world.sleep(20_000).then(() => hasRoom) };
    const leased = await fixture.settled(
      api.leaseJobs({ ...POLL, requestId }, { room }).catch(() => []),
      30_000,
    );
    expect(leased.map(({ job }) => job.runTimeoutMs)).toEqual(hasRoom ? [1_000] : []);
    await fixture.pass(1_000);
    expect(job(0)).toMatchObject(expected);
  },
);
