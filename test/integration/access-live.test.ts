/** Goal: the WebSocket of the dashboard serves each view and each action to exactly the callers that the tables in this file name. */

import type { ConnectionOptions } from 'node:tls';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { type Ask, CLOSE } from '../../src/server/dashboard-backend/protocol.js';
import type { ViewName } from '../../src/server/dashboard-backend/view-types.js';
import { type CallerName, certifiedCallers } from '../support/access-callers.js';
import { LivePage } from '../support/live-page.js';
import { PlainHttp } from '../support/plain-http.js';
import { SecureCluster } from '../support/secure-cluster.js';

const namespace = 'default';

/** The close code for callers that cannot connect. */
const REFUSED = { anonymous: CLOSE.unauthenticated, ungranted: CLOSE.denied, worker: CLOSE.denied } as const;
type Admitted = Exclude<CallerName, keyof typeof REFUSED>;
const READERS: readonly Admitted[] = ['viewer', 'submitter', 'operator', 'monitor', 'administrator'];
const OWNERS: readonly Admitted[] = ['submitter', 'operator', 'administrator'];
const OPERATORS: readonly Admitted[] = ['operator', 'administrator'];
/** Callers whose grants cover all functions. The grants of the others cover `own.*`. */
const UNRESTRICTED: readonly Admitted[] = ['monitor', 'administrator'];

let secure: SecureCluster;
let client: Client;
let http: PlainHttp;
let certificates: Record<CallerName, ConnectionOptions>;

/** Creates what a message refers to in the new function `fn`, and returns the fields that name it. */
type Subject = (fn: string) => Promise<object>;

const nothing: Subject = async () => ({});
const queuedJob: Subject = async (fn) => ({ job: await http.submit(fn), offset: 0 });
const schedule: Subject = async (fn) => ({
  schedule: (await client.schedules.create({ cron: '@yearly' }, fn)).scheduleId,
});
const emptyFunction: Subject = async (fn) => {
  await client.queues.pause(fn);
  return { function: fn };
};

const poller: Subject = async (fn) => {
  await http.call(`POST lease?function=${fn}&worker=${fn}`);
  return { name: fn };
};

function endedJob(end: 'done' | 'fail'): Subject {
  return async (fn) => {
    await http.submit(`${fn}?attempts=1`);
    const { id, to } = await http.lease(fn);
    await http.call(to(end));
    return { job: id, offset: 0 };
  };
}

const reportedJob: Subject = async (fn) => {
  const { jobId } = await client.submit(fn, '', { retry: { maxAttempts: 1 } });
  const worker = new Worker({ ...secure.cluster.credentials, endpoints: secure.cluster.endpoints });
  worker.on('job', () => {});
  worker.handle(fn, async (_job, context) => {
    context.log('a line');
    await context.checkpoint('half');
    throw new Error('broken');
  });
  await worker.start();
  await client.watch(jobId).result.catch(() => {});
  await worker.stop();
  return { job: jobId, offset: 0 };
};
const waitingJob: Subject = async (fn) => ({
  ...(await queuedJob(fn)),
  revision: 0,
  priority: 'high',
  text: 'new',
});
const POSITION = { lastJob: 1e9, index: 0, after: 0, changed: 0, skipped: 0 };
const failures: Subject = async (fn) => {
  await endedJob('fail')(fn);
  return {
    function: fn,
    signature: 'various other errors',
    unacknowledged: true,
    since: 0,
    ...POSITION,
  };
};
const group: Subject = async (fn) => {
  await client.groups.create({ id: fn });
  await client.submit(fn, '', { groupId: fn });
  return { group: fn, ...POSITION };
};

const VIEWS: Record<ViewName, readonly [readonly Admitted[], Subject]> = {
  status: [READERS, nothing],
  overview: [READERS, nothing],
  history: [READERS, async () => ({ range: '1h' })],
  functions: [READERS, nothing],
  function: [READERS, emptyFunction],
  jobs: [READERS, nothing],
  failures: [READERS, nothing],
  job: [READERS, queuedJob],
  groups: [READERS, nothing],
  group: [READERS, group],
  workers: [['viewer', 'operator', 'monitor', 'administrator'], nothing],
  schedules: [READERS, nothing],
  cluster: [UNRESTRICTED, nothing],
};

const ASKS: Record<Ask['do'], readonly [readonly Admitted[], Subject]> = {
  payload: [READERS, queuedJob],
  result: [READERS, endedJob('done')],
  checkpoint: [READERS, reportedJob],
  step: [
    READERS,
    async (fn) => {
      const job = await http.submit(fn);
      await client.send(job, 'chat', 'hello');
      return {
        job,
        offset: 0,
        position: 0,
        startedAt: (await client.get(job)).journal![0]!.startedAt.getTime(),
      };
    },
  ],
  stack: [READERS, reportedJob],
  log: [READERS, reportedJob],
  'run-now': [OWNERS, queuedJob],
  update: [OWNERS, waitingJob],
  'update-payload': [['submitter', 'administrator'], waitingJob],
  signal: [
    ['submitter', 'administrator'],
    async (...target) => ({ ...(await queuedJob(...target)), name: 's', text: '' }),
  ],
  acknowledge: [OPERATORS, endedJob('fail')],
  'retry-failures': [OPERATORS, failures],
  'end-backoff': [OPERATORS, failures],
  'acknowledge-failures': [OPERATORS, failures],
  'delete-failures': [OPERATORS, failures],
  'retry-members': [OPERATORS, group],
  'cancel-group': [OWNERS, group],
  'wind-down-group': [OWNERS, group],
  defaults: [OPERATORS, async (fn) => ({ ...(await emptyFunction(fn)), maxAttempts: 9 })],
  cancel: [OWNERS, queuedJob],
  retry: [OPERATORS, endedJob('fail')],
  delete: [OPERATORS, endedJob('done')],
  pause: [OPERATORS, emptyFunction],
  resume: [OPERATORS, emptyFunction],
  purge: [OPERATORS, emptyFunction],
  drop: [OPERATORS, emptyFunction],
  'pause-schedule': [OWNERS, schedule],
  'resume-schedule': [OWNERS, schedule],
  'trigger-schedule': [OWNERS, schedule],
  'delete-schedule': [OWNERS, schedule],
  'drain-worker': [['administrator'], poller],
  'resume-worker': [['administrator'], poller],
  transfer: [['administrator'], async () => ({ to: 'n1' })],
};

beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 1 });
  certificates = await certifiedCallers(secure);
  client = secure.cluster.client();
  http = new PlainHttp(`https://${secure.cluster.node('n1').http}`, {
    ...secure.tls,
    token: secure.adminToken,
  });
});

afterAll(async () => {
  await client?.close();
  await secure?.remove();
});

async function open(name: CallerName): Promise<LivePage> {
  const { ca, cert, key } = certificates[name];
  const page = await LivePage.open(secure.cluster.node('n1').http, { ca, cert, key });
  onTestFinished(async () => void (await page.close()));
  return page;
}

it.each(Object.entries(REFUSED))('the caller %s cannot connect', async (name, code) => {
  const page = await open(name as CallerName);
  expect(await page.closed).toBe(code);
  expect(page.welcome).toBeNull();
});

it.each(READERS)('the caller %s gets its views', async (name) => {
  const page = await open(name);
  const queries = [];
  for (const [view, [callers, subject]] of Object.entries(VIEWS)) {
    const query = { view: view as ViewName, namespace, ...(await subject(`own.${name}.view.${view}`)) };
    queries.push({ query, isPermitted: callers.includes(name) });
  }
  for (const { query, isPermitted } of queries) {
    // `view` fails unless content arrives.
    if (isPermitted) await page.view(query as Parameters<LivePage['view']>[0]);
    else expect((await page.watch(query)).error?.reason, query.view).toBe('PERMISSION_DENIED');
  }
});

it.each(READERS)('the caller %s has its actions, for the functions of its grants only', async (name) => {
  const page = await open(name);
  for (const prefix of ['own', 'foreign']) {
    for (const [action, [callers, subject]] of Object.entries(ASKS)) {
      const fields = await subject(`${prefix}.${name}.${action}`);
      const { error } = await page.ask({ do: action, namespace, ...fields } as Ask);
      const isPermitted = callers.includes(name) && (prefix === 'own' || UNRESTRICTED.includes(name));
      if (isPermitted) expect(error, `${action}, ${prefix}`).toBeUndefined();
      else expect(error?.reason, `${action}, ${prefix}`).toMatch(/^(PERMISSION_DENIED|NOT_FOUND)$/);
    }
  }
});

it('a group needs the permission for the functions of all its members', async () => {
  const member = async (groupId: string, fn: string): Promise<string> =>
    (await client.submit(fn, '', { groupId })).jobId;
  for (const id of ['mixed', 'mixed/own', 'mixed/foreign'])
    await client.groups.create({ id, ...(id !== 'mixed' && { parentId: 'mixed' }) });
  const secret = await member('mixed/foreign', 'foreign.secret');
  const job = await member('mixed/own', 'own.mixed');
  const waiting = (await client.submit('own.mixed', '', { after: [job, secret, { groupId: 'mixed' }] }))
    .jobId;
  const page = await open('operator');
  const { rows, total } = await page.view({ view: 'groups', find: 'mixed' });
  expect([rows.map(({ id }) => id), total]).toEqual([['mixed/own'], 1]);
  expect((await page.watch({ view: 'group', namespace, group: 'mixed' })).error?.reason).toBe('NOT_FOUND');
  expect((await page.view({ view: 'jobs', group: 'mixed' })).rows.map(({ id }) => id)).toEqual([job]);
  const { after } = await page.view({ view: 'job', job: waiting });
  expect(after.map(({ name }) => name)).toEqual(['own.mixed', null, null]);
  const own = { view: 'group', namespace, group: 'mixed/own' } as const;
  expect((await page.view(own)).actions).toEqual(['wind-down-group']);
  expect((await (await open('viewer')).view(own)).actions).toEqual([]);
});
