/** Goal: `POST /v1/outcomes` applies each valid outcome, whatever the others are, and succeeds only if it has accepted all. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

interface Held {
  readonly id: string;
  readonly lease: number;
}

const ACCEPTED = { accepted: true, error: null };

let cluster: RealCluster;
let nodes: PlainHttp[];
let http: PlainHttp;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 3 });
  nodes = cluster.nodes.map((node) => new PlainHttp(`http://${node.http}`));
  http = nodes[0]!;
});
afterAll(() => cluster?.remove());

/** Submits and leases a job. `options` are those of the lease. */
async function hold(fn: string, options = ''): Promise<Held> {
  await http.submit(fn);
  const { id, headers } = await http.lease(fn + options);
  return { id, lease: Number(headers['gearmesh-lease']) };
}

const report = (outcomes: unknown, query = '', at = http) =>
  at.call(`POST outcomes?${query}`, JSON.stringify(outcomes));
const read = async (id: string) => (await http.call(`GET jobs/${id}?view=full`)).json;
const done = (held: Held) => ({ ...held, kind: 'done' });

it('applies each kind of outcome and leases jobs in one entry, and a repetition at any node returns the same', async () => {
  const outcomes = [
    { ...done(await hold('kinds')), result: '[1]', content_type: 'application/json' },
    { ...done(await hold('kinds')), result_base64: '/wA=' },
    { ...(await hold('kinds')), kind: 'fail', code: 'E', stack: 'TypeError: no\n  at x', retry: false },
    { ...(await hold('kinds')), kind: 'fail', message: 'x'.repeat(5_000), after: '1h' },
    { ...(await hold('kinds')), kind: 'snooze', after: '1h' },
    { ...(await hold('kinds')), kind: 'release', reason: 'busy' },
  ];
  const waiting = [await http.submit('kinds.next'), await http.submit('kinds.next')];
  for (const node of nodes) {
    const { status, json } = await report(outcomes, 'next=kinds.next&once=kinds', node);
    expect([status, json]).toMatchObject([
      200,
      { outcomes: outcomes.map(() => ACCEPTED), jobs: waiting.map((id) => ({ id, attempt: 1 })) },
    ]);
  }
  const jobs = await Promise.all([...outcomes.map(({ id }) => id), ...waiting].map(read));
  expect(jobs).toMatchObject([
    { state: 'succeeded', result: '[1]', result_content_type: 'application/json' },
    { state: 'succeeded', result_base64: '/wA=' },
    { state: 'failed', error: { code: 'E', message: 'TypeError: no', stack: 'TypeError: no\n  at x' } },
    {
      state: 'scheduled',
      attempt: 1,
      error: { code: 'ERROR', message: expect.stringContaining('bytes cut') },
    },
    { state: 'scheduled', snoozes: 1 },
    { state: 'queued' },
    { state: 'running' },
    { state: 'running' },
  ]);
  expect(new Set(jobs.map(({ revision }) => revision)).size).toBe(1);
});

it.each<[string, (bad: Held) => unknown]>([
  ['outcome: must be an object', () => null],
  ['kind: must be one of done, fail, release, snooze', (bad) => bad],
  ['kind: must be one of', (bad) => ({ ...bad, kind: 'constructor' })],
  ['id: ', ({ lease }) => ({ lease, kind: 'done' })],
  ['lease: is required', ({ id }) => ({ id, kind: 'done' })],
  ['lease: must be a whole number', (bad) => ({ ...done(bad), lease: 1.5 })],
  ['result: must be a string', (bad) => ({ ...done(bad), result: { a: 1 } })],
  ['result_base64: must be base 64', (bad) => ({ ...done(bad), result_base64: '!' })],
  ['report this job alone', (bad) => ({ ...done(bad), result: 'x'.repeat(600_000) })],
  ['message: is not an option', (bad) => ({ ...done(bad), message: 'meant as a failure' })],
  ['after: must be a whole number with the unit', (bad) => ({ ...bad, kind: 'snooze', after: 5 })],
  ['LEASE_LOST', (bad) => ({ ...done(bad), lease: bad.lease + 1_000_000 })],
  ['LEASE_LOST', (bad) => ({ ...done(bad), id: '01ARZ3NDEKTSV4RRFFQ69G5FAV' })],
])('rejects only the outcome with the error "%s", and leases no job (%#)', async (text, spoil) => {
  const [before, bad, after] = [await hold('mixed'), await hold('mixed'), await hold('mixed')];
  const waiting = await http.submit('mixed.next');
  const { status, json } = await report(
    [done(before), spoil(bad), done(after)],
    'next=mixed.next&limit=1000',
  );
  const outcomes = [ACCEPTED, { accepted: false, error: { outcome: 'NOT_APPLIED' } }, ACCEPTED];
  expect([status, json]).toMatchObject([422, { outcomes, jobs: [] }]);
  expect(JSON.stringify(json.outcomes)).toContain(text);
  const jobs = await Promise.all([before, bad, after].map(({ id }) => read(id)));
  expect(jobs.map(({ state }) => state)).toEqual(['succeeded', 'running', 'succeeded']);
  await until(WAIT_MS, async () => (await read(waiting)).state === 'queued');
  expect(await read(waiting)).toMatchObject({ attempt: 0 });
});

it('rejects a second outcome of another kind for the same lease', async () => {
  const held = await hold('twice');
  const { status, json } = await report([{ ...held, kind: 'fail', retry: false }, done(held)]);
  expect([status, json.outcomes]).toMatchObject([422, [ACCEPTED, { accepted: false }]]);
  expect(await read(held.id)).toMatchObject({ state: 'failed' });
});

it.each([
  ['body: must be a list of 1 to 1000 outcomes', 0, ''],
  ['body: must be a list of 1 to 1000 outcomes', 1_001, ''],
  ['next: is required', 1, 'limit=2'],
  ['limit: ', 1, 'next=f&limit=0'],
])('applies nothing after the error "%s" of the whole call (%#)', async (message, count, query) => {
  const held = await hold('whole');
  const { status, json } = await report(Array(count).fill(done(held)), query);
  expect([status, json.message]).toEqual([400, expect.stringContaining(message)]);
  expect(await read(held.id)).toMatchObject({ state: 'running' });
});

it('returns each payload exactly, and leaves a large one to its own call', async () => {
  const held = await hold('bytes', '&worker=ada&for=1h');
  const payloads = ['\ufeffä', '', Buffer.from([255, 0]), 'x'.repeat(600_000), 'beyond the limit'];
  for (const payload of payloads)
    await http.call('POST submit/bytes?key=k&meta.a=1', payload, { 'content-type': 'text/x' });
  const jobs = (await report([done(held)], 'next=bytes&limit=4')).json.jobs as Record<string, string>[];
  expect(jobs.map((job) => [job.payload, job.payload_base64, job.payload_size])).toEqual([
    ['\ufeffä', undefined, 5],
    ['', undefined, 0],
    [undefined, '/wA=', 2],
    [undefined, undefined, 600_000],
  ]);
  const large = jobs[3]!;
  expect(large).toMatchObject({ function: 'bytes', key: 'k', metadata: { a: '1' }, content_type: 'text/x' });
  expect(large.remaining_ms).toBeGreaterThan(60_000);
  expect((await http.call(`GET jobs/${large.id}/payload`)).body).toHaveLength(600_000);
  expect(await read(large.id!)).toMatchObject({
    lease_token: large.lease_token,
    attempts: [{ worker: 'ada' }],
  });
});

it('takes 1,000 outcomes, and leases as many jobs', async () => {
  const held = await hold('many');
  for (const _ of [1, 2]) await http.call('POST bulk/submit/many', JSON.stringify(Array(1_000).fill({})));
  let outcomes = [done(held)];
  for (const count of [1_000, 1_000, 0]) {
    const { status, json } = await report(outcomes, 'next=many&limit=1000');
    const jobs = json.jobs as { id: string; lease_token: number }[];
    expect([status, jobs.length]).toEqual([200, count]);
    outcomes = jobs.map(({ id, lease_token: lease }) => done({ id, lease }));
  }
  expect((await http.call('GET queues/many')).json).toMatchObject({ totals: { succeeded: 2_001 } });
});
