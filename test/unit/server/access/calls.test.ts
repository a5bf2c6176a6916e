import { beforeEach, expect, it } from 'vitest';
import type { BulkPosition } from '../../../../src/cluster/node/contract/bulk.js';
import type { NodeApi, QueueName, QueuePage } from '../../../../src/cluster/node/contract/interface.js';
import { BULK_STATES } from '../../../../src/cluster/state/types.js';
import { parseCalendar } from '../../../../src/shared/base/time/calendar.js';
import {
  AccessFixture,
  codeOf,
  completed,
  EACH,
  grantOf,
  LATEST,
  leaseRequest,
  offer,
  REMOTE,
  Recorder,
  specOf,
} from './fixture.js';

const JOBS = {
  namespace: 'default',
  function: '',
  states: [],
  uniqueKey: '',
  pageSize: 10,
  after: 0,
  budget: 100,
};
const calendar = parseCalendar(
  { minute: '0', hour: '0', dayOfMonth: '1', month: '6', dayOfWeek: '' },
  () => {},
)!;

let f: AccessFixture;
beforeEach(async () => {
  f = await AccessFixture.create();
});

const schedule = (api: NodeApi, fn: string) =>
  f.settled(
    api.change('createSchedule', { namespace: 'default', spec: { job: specOf(api, fn), calendar } }, {}),
  );

it('a job of a foreign function gets its own error, and stops an all-or-nothing batch', async () => {
  const { api } = await f.caller('shop', ['submitter', 'mail.*']);
  const batch = (allOrNothing: boolean) =>
    f.settled(
      api.submit(
        'default',
        ['mail.a', 'pay', 'mail.b'].map((fn) => specOf(api, fn)),
        { allOrNothing },
      ),
    );
  expect((await batch(true)).map(({ error }) => error?.code)).toEqual(Array(3).fill('PERMISSION_DENIED'));
  expect(f.core(f.leader).queues(null)).toEqual([]);
  expect((await batch(false)).map(({ error }) => error?.message)).toEqual([
    undefined,
    'token:shop may not submit jobs and create schedules: it needs the role submitter for the function "pay" in the namespace "default"',
    undefined,
  ]);
  expect(await f.code(api.submit('other', [specOf(api, 'mail.a')], EACH))).toBe('PERMISSION_DENIED');
  expect(
    f
      .core(f.leader)
      .queues(null)
      .map((queue) => queue.function),
  ).toEqual(['mail.a', 'mail.b']);
});

it('a permitted submission does not overtake one that waits for the replica', async () => {
  const { api } = await f.caller('shop', ['submitter', 'mail']);
  const first = api.submit('default', [specOf(api, 'mail'), specOf(api, 'pay')], EACH);
  const second = api.submit('default', [specOf(api, 'mail')], EACH);
  expect((await f.settled(second))[0]!.seq).toBe((await f.settled(first))[0]!.seq + 1);
});

it('an invisible object looks like a missing one', async () => {
  const { api } = await f.caller('ops', ['operator', 'mail']);
  const [id, planned] = [api.newJobId(), specOf(api, 'pay')];
  const watcher = new Recorder();
  const answers = () =>
    f.settled(
      Promise.all(
        [
          api.getJob('default', id, LATEST),
          api.watchJob('default', id, watcher, LATEST),
          api.change('cancelJob', { namespace: 'default', id, reason: '', graceMs: 0 }, {}),
          api.change('retryJob', { namespace: 'default', id }, {}),
          api.change('deleteJob', { namespace: 'default', id }, {}),
          api.getQueue('default', 'pay', LATEST),
          api.change('dropQueue', { namespace: 'default', fn: 'pay' }, {}),
          api.getSchedule('default', planned.id, LATEST),
          api.change('deleteSchedule', { namespace: 'default', id: planned.id }, {}),
        ].map((call) =>
          call.then(
            () => null,
            (error) => ({ ...error, message: error.message }),
          ),
        ),
      ),
    );
  const missing = await answers();
  expect(new Set(missing.map((error) => error?.code))).toEqual(new Set(['NOT_FOUND']));
  await f.job('pay', { id });
  await f.settled(
    f.leader.node!.change('createSchedule', { namespace: 'default', spec: { job: planned, calendar } }, {}),
  );
  expect(await answers()).toEqual(missing);
  expect(watcher.events).toEqual([]);
  expect(f.follower.node!.engine!.jobWatchers.size).toBe(0);
});

it('a visible object, a missing role and a missing credential give different errors', async () => {
  const { api } = await f.caller('ops', ['operator', 'mail'], ['viewer', 'pay']);
  const id = await f.job('pay');
  expect(
    await f.code(api.change('cancelJob', { namespace: 'default', id, reason: '', graceMs: 0 }, {})),
  ).toBe('PERMISSION_DENIED');
  expect(
    await f.code(
      api.change('cancelJob', { namespace: 'default', id: await f.job('mail'), reason: '', graceMs: 0 }, {}),
    ),
  ).toBe('OK');
  expect(await f.code(api.cluster(LATEST))).toBe('PERMISSION_DENIED');
  const worker = (await f.caller('worker', ['worker', 'pay'])).api;
  expect(await f.code(worker.getJob('default', api.newJobId(), LATEST))).toBe('PERMISSION_DENIED');
  expect(await f.code(worker.getJob('default', id, { ...LATEST, payloadOnly: true }))).toBe('OK');
  expect(await f.code(f.anonymous.api.getJob('default', id, LATEST))).toBe('UNAUTHENTICATED');
});

it('the place in line names only visible functions', async () => {
  const { api } = await f.caller('view', ['viewer', 'mail'], ['viewer', 'sms']);
  const worker = (await f.caller('worker', ['worker', '*'])).api;
  const terms = { namespace: 'default', name: 'w', resumable: false, credit: 0 };
  await f.settled(worker.openSession({ ...terms, functions: offer('mail', 'pay', 'sms') }, new Recorder()));
  await f.job('pay');
  await f.job('sms');
  const { place } = await f.settled(
    api.getJob('default', await f.job('mail'), { ...LATEST, withPlace: true }),
  );
  expect(place?.otherFunctions).toEqual(['sms']);
});

it('a queue names its stuck workers only to a caller that may list workers', async () => {
  const worker = (await f.caller('worker', ['worker', '*'])).api;
  const terms = { namespace: 'default', name: 'w', resumable: false, credit: 0 };
  (await f.settled(worker.openSession({ ...terms, functions: offer('mail') }, new Recorder()))).stuck(2);
  for (const [role, stuckWorkers] of [
    ['viewer', ['w']],
    ['submitter', []],
  ] as const) {
    const { api } = await f.caller(role, [role, 'mail']);
    expect(await f.settled(api.getQueue('default', 'mail', LATEST))).toMatchObject({
      stuckSlots: 2,
      stuckWorkers,
    });
  }
});

it('lists and searches contain only visible jobs, schedules and workers', async () => {
  const { api } = await f.caller('view', ['viewer', 'mail']);
  const node = f.leader.node!;
  const foreign = await f.job('audit', { uniqueKey: 'k' });
  await f.job('audit');
  const own = await f.job('mail', { uniqueKey: 'k' });
  expect((await f.settled(api.listJobs(JOBS, LATEST))).jobs.map(({ id }) => id)).toEqual([own]);
  expect(await f.settled(api.listJobs({ ...JOBS, function: 'audit', pageSize: 1 }, LATEST))).toEqual({
    jobs: [],
    next: 0,
  });
  expect((await f.settled(api.findJob('default', { uniqueKey: 'k' }, LATEST)))?.id).toBe(own);
  expect(await f.settled(api.findJob('default', { seq: f.seqOf(f.leader, foreign) }, LATEST))).toBeNull();
  const [hidden, shown] = [await schedule(node, 'audit'), await schedule(node, 'mail')];
  expect((await f.settled(api.listSchedules(JOBS, LATEST))).schedules).toMatchObject([{ id: shown.id }]);
  expect(await f.settled(api.findSchedule('default', hidden.seq, LATEST))).toBeNull();
  await f.open(node, new Recorder(), 'audit');
  await f.open(node, new Recorder(), 'audit', 'mail');
  expect(await f.settled(api.listSessions('default', LATEST))).toMatchObject([{ functions: offer('mail') }]);
});

it('the schedules of a foreign namespace have no further page', async () => {
  const { api } = await f.caller('view', ['viewer', '*']);
  const node = f.leader.node!;
  for (const namespace of ['default', 'other', 'default', 'other']) {
    await f.settled(
      node.change('createSchedule', { namespace, spec: { calendar, job: specOf(node, 'mail') } }, {}),
    );
  }
  const page = (namespace: string | null) =>
    f.settled(api.listSchedules({ ...JOBS, namespace, pageSize: 1 }, LATEST));
  expect(await page('other')).toEqual({ schedules: [], next: 0 });
  expect((await page('default')).next).toBeGreaterThan(0);
  expect((await page(null)).next).toBeGreaterThan(0);
});

it('the position of a page of queues is never an invisible name', async () => {
  const { api } = await f.caller('view', ['viewer', 'm*']);
  for (const fn of ['a', 'b', 'c', 'm1', 'm2', 'm3', 'x', 'y', 'z']) await f.job(fn);
  const pages: unknown[] = [];
  let after: QueueName | null = null;
  do {
    const page: QueuePage = await f.settled(api.listQueues({ namespace: null, after, pageSize: 2 }, LATEST));
    after = page.next;
    pages.push([page.queues.map((queue) => queue.function), after?.function]);
  } while (after !== null);
  expect(pages).toEqual([
    [['m1', 'm2'], 'm2'],
    [['m3'], 'm3'],
    [[], undefined],
  ]);
});

it('queue readings contain only visible queues, and report a queue that a new grant reveals', async () => {
  const { api } = await f.caller('view', ['viewer', 'mail']);
  for (const fn of ['audit', 'audit', 'mail']) await f.job(fn);
  const first = await f.settled(api.readQueues(LATEST));
  expect(first.names.functions).toEqual(['mail']);
  expect([first.view(0).function, first.sum([0]).counters.waiting]).toEqual(['mail', [0, 1, 0]]);
  await f.job('bill');
  const second = await f.settled(api.nextQueueReading(first.number, {}));
  expect(second.names).toBe(first.names);
  expect(second.view(0).function).toBe('mail');
  const waiting = api.nextQueueReading(second.number, {});
  await f.settled(f.admin.change('grant', grantOf('view', ['viewer', 'audit']), {}));
  const third = await f.settled(waiting);
  expect(third.names.functions).toEqual(['audit', 'mail']);
  expect(third.changedIn[0]).toBeGreaterThan(second.number);
  await f.job('mail');
  const fourth = await f.settled(api.nextQueueReading(third.number, {}));
  expect(Array.from(fourth.changedIn, (number) => number > third.number)).toEqual([false, true]);
});

it('rule: worker calls - a session cannot reach a foreign function by a change or an attach', async () => {
  const { api } = await f.caller('worker', ['worker', 'mail']);
  await expect(f.open(api, new Recorder(), 'mail', 'pay')).rejects.toMatchObject({
    code: 'PERMISSION_DENIED',
    metadata: { function: 'pay' },
  });
  const attach = ({ id, secret }: { id: number; secret: Uint8Array }) =>
    api.attachSession({ session: id, secret, heldTokens: [] }, new Recorder());
  expect(await f.code(attach(await f.open(f.leader.node!, new Recorder(), 'pay')))).toBe('SESSION_UNKNOWN');
  const session = await f.settled(attach(await f.open(api, new Recorder())));
  expect(await f.code(session.changeFunctions(offer('pay')))).toBe('PERMISSION_DENIED');
  expect(await f.code(session.changeFunctions(offer('mail')))).toBe('OK');
});

it('rule: worker calls - the token or the request id of a foreign lease is of no use', async () => {
  const { api } = await f.caller('worker', ['worker', 'mail']);
  const node = f.leader.node!;
  const id = await f.job('pay');
  await f.job('mail');
  const { token } = (await f.settled(node.leaseJobs(leaseRequest('pay', { requestId: 'r' }), {})))[0]!;
  const own = (await f.settled(api.leaseJobs(leaseRequest('mail'), {})))[0]!;
  const watcher = new Recorder();
  await f.settled(node.watchJob('default', id, watcher, LATEST));
  expect(await f.code(api.leaseJobs(leaseRequest('mail', { requestId: 'r' }), {}))).not.toBe('OK');
  const session = await f.open(api, new Recorder(), 'mail');
  session.progress(token, 1, 2, '');
  session.data(token, 0, [Buffer.from('x')]);
  const calls = [
    session.settle([{ ...completed(token), jobId: '' }], 0),
    api.settle('default', own.job.id, completed(token), {}),
    api.reportProgress(token, 1, 2, '', {}),
    api.sendData(token, 0, [Buffer.from('x')], {}),
  ];
  expect(await f.settled(Promise.all(calls.map(codeOf)))).toEqual(Array(4).fill('LEASE_LOST'));
  const { ends } = await f.settled(api.extendLeases([token, own.token], 60_000, {}));
  expect(ends).toEqual([expect.objectContaining({ code: 'LEASE_LOST' }), expect.any(Number)]);
  expect(watcher.events).toEqual(['accepted', 'started']);
});

it('a job or a lease that begins directly before a change is not changed unchecked', async () => {
  const { api } = await f.caller('both', ['worker', 'mail'], ['submitter', 'mail']);
  const node = f.follower.node!;
  const spec = specOf(api, 'pay');
  void node.submit('default', [spec], EACH);
  expect(
    await f.code(api.change('cancelJob', { namespace: 'default', id: spec.id, reason: '', graceMs: 0 }, {})),
  ).toBe('NOT_FOUND');
  await f.until(() => f.stateOf(f.follower, spec.id) === 'queued');
  const token = node.accessSource.lastLeaseToken + 1;
  f.isolate(f.follower);
  expect(await f.settled(f.leader.node!.leaseJobs(leaseRequest('pay'), {}))).toMatchObject([{ token }]);
  const early = api.settle('default', '', completed(token), {});
  f.heal();
  expect(await f.code(early)).toBe('LEASE_LOST');
  expect(f.stateOf(f.leader, spec.id)).toBe('running');
});

it('a repeated outcome gets its answer, also after its job was deleted', async () => {
  const { api } = await f.caller('worker', ['worker', 'mail']);
  const id = await f.job('mail');
  const { token } = (await f.settled(api.leaseJobs(leaseRequest('mail'), {})))[0]!;
  const settle = () => f.settled(api.settle('default', id, completed(token), {}));
  const { revision } = await settle();
  expect(await settle()).toEqual({ token, revision, error: null });
  await f.settled(f.follower.node!.change('deleteJob', { namespace: 'default', id }, {}));
  expect(await settle()).toMatchObject({ error: null });
});

it('a blob can be read only through a reference that the caller received, and only until a revocation', async () => {
  const { api } = await f.caller('shop', ['submitter', 'mail']);
  const writer = await f.settled(api.createBlob(400_000, {}));
  await f.settled(writer.write(Buffer.alloc(400_000)));
  const id = await f.job('mail', { payload: Buffer.alloc(0), payloadBlob: await f.settled(writer.finish()) });
  const ref = (await f.settled(api.getJob('default', id, LATEST))).payloadBlob!;
  const chunksFor = (reader: NodeApi) => reader.readBlob(ref, 0, {})[Symbol.asyncIterator]();
  expect(await f.code(chunksFor((await f.caller('other', ['viewer', 'pay'])).api).next())).toBe('NOT_FOUND');
  const chunks = chunksFor(api);
  expect(await f.settled(chunks.next())).toMatchObject({ done: false });
  await f.settled(f.admin.change('revokeToken', { name: 'shop' }, {}));
  await f.until(() => f.agree());
  expect(await f.code(chunks.next())).toBe('UNAUTHENTICATED');
});

it('audited changes name their caller, also in the mode off', async () => {
  f = await AccessFixture.create({ isConfigured: false });
  await f.settled(f.anonymous.api.change('createQueue', { namespace: 'default', fn: 'mail' }, {}));
  const { api } = await f.caller('shop', ['submitter', 'mail']);
  await f.settled(
    api.change('deleteSchedule', { namespace: 'default', id: (await schedule(api, 'mail')).id }, {}),
  );
  const records = await f.settled(f.admin.access.listAudit(0, 10, LATEST));
  expect(records.map(({ principal }) => principal)).toEqual([
    'anonymous',
    'admin',
    'admin',
    'token:shop',
    'token:shop',
  ]);
  expect(records[0]).toMatchObject({ address: REMOTE.address });
});

it('the mode count executes each call unfiltered and counts it once', async () => {
  f = await AccessFixture.create({ insecure: true });
  const { api } = f.anonymous;
  const spec = specOf(api, 'mail');
  expect(await f.code(api.submit('default', [spec], EACH))).toBe('OK');
  expect((await f.settled(api.listJobs(JOBS, LATEST))).jobs).toHaveLength(1);
  expect(await f.code(api.getJob('default', spec.id, LATEST))).toBe('OK');
  const port = new Recorder();
  const session = await f.open(api, port, 'mail');
  expect(await f.code(session.settle([{ ...completed(port.jobs[0]!.token), jobId: '' }], 0))).toBe('OK');
  expect(
    await f.code((await f.caller('view', ['viewer', 'pay'])).api.getJob('default', spec.id, LATEST)),
  ).toBe('OK');
  expect(await f.code(api.change('createToken', { name: 'mine', lifetimeMs: 0 }, {}))).toBe(
    'UNAUTHENTICATED',
  );
  expect(f.gate().counts()).toEqual([
    { code: 'UNAUTHENTICATED', refused: 1, wouldRefuse: 5 },
    { code: 'PERMISSION_DENIED', refused: 0, wouldRefuse: 1 },
  ]);
});

it('a bulk change affects only the functions of its caller, and is audited once', async () => {
  const [mail, pay] = [await f.job('mail'), await f.job('pay')];
  const jobOf = (id: string) => f.core(f.follower).findJob('default', id)!;
  const request = (action: 'cancel' | 'retry', filter = {}, position: BulkPosition | null = null) => ({
    action,
    filter: { ...JOBS, states: BULK_STATES[action], ...filter },
    ...{ reason: '', graceMs: 0, dryRun: false, asOf: null, position },
  });
  const { api } = await f.caller('shop', ['submitter', 'mail']);
  for (const refused of [
    request('retry'),
    request('cancel', { function: 'pay' }),
    request('cancel', { namespace: 'other' }),
  ])
    expect(await f.code(api.changeJobs(refused, {}))).toBe('PERMISSION_DENIED');
  const step = await f.settled(api.changeJobs(request('cancel'), {}));
  expect(step).toMatchObject({ changed: 1, isDone: true });
  // A caller can write any seq into its position.
  await f.settled(api.changeJobs(request('cancel', {}, { ...step, deferred: [jobOf(pay).seq] }), {}));
  expect([jobOf(mail).state, jobOf(pay).state]).toEqual(['cancelled', 'queued']);
  const records = await f.settled(f.admin.access.listAudit(0, 100, LATEST));
  expect(records.filter(({ action }) => action.startsWith('jobs.'))).toMatchObject([
    {
      principal: 'token:shop',
      action: 'jobs.cancel',
      target: 'namespace=default states=scheduled,queued,running',
    },
  ]);
});

it('the calls of a session do not overtake a change that waits for the replica', async () => {
  const { api } = await f.caller('worker', ['worker', 'mail']);
  const id = await f.job('mail');
  const port = new Recorder();
  const session = await f.open(api, port, 'mail');
  await f.settled(f.admin.change('grant', grantOf('worker', ['submitter', 'pay']), {}));
  const delayed = api.submit('default', [specOf(api, 'pay'), specOf(api, 'foreign')], EACH);
  const settled = session.settle([{ ...completed(port.jobs[0]!.token), jobId: id }], 0);
  const [[submitted], [outcome]] = await f.settled(Promise.all([delayed, settled, session.close()]));
  expect(outcome!.revision).toBeGreaterThanOrEqual(submitted!.revision);
  expect([f.stateOf(f.follower, id), f.core(f.follower).session(session.id)]).toEqual(['succeeded', null]);
});

it('rule: worker calls - a caller without the role worker can neither extend nor settle a lease', async () => {
  const { api } = await f.caller('shop', ['submitter', 'mail']);
  const id = await f.job('mail');
  const { token } = (await f.settled(f.leader.node!.leaseJobs(leaseRequest('mail'), {})))[0]!;
  const calls = [api.extendLeases([token], 60_000, {}), api.settle('default', id, completed(token), {})];
  expect(await f.settled(Promise.allSettled(calls))).toMatchObject(
    Array(2).fill({ reason: { code: 'PERMISSION_DENIED' } }),
  );
  expect(f.stateOf(f.leader, id)).toBe('running');
});

it('a batch can mix jobs with and without a group', async () => {
  const { api } = await f.caller('shop', ['submitter', 'mail']);
  const relations = { groupId: 'missing', after: [], unique: null, readable: null, writable: null };
  const specs = [specOf(api, 'mail'), { ...specOf(api, 'mail'), relations }];
  const answers = await f.settled(api.submit('default', specs, EACH));
  expect(answers.map(({ error }) => error === null)).toEqual([true, false]);
});

it('only an administrator can replace the listener that wakes workers', async () => {
  const { api } = await f.caller('worker', ['worker', '*']);
  const woken: string[] = [];
  f.admin.onWakeWorkers((fn) => woken.push(fn));
  expect(() => api.onWakeWorkers(() => {})).toThrow('token:worker may not');
  api.wakeWorkers('mail');
  await f.until(() => woken.includes('mail'));
});
