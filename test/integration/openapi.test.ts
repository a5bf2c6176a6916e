/** Goal: the OpenAPI document is valid, each node serves the shipped one, and a client that is generated from it runs a job. */
import { execFile } from 'node:child_process';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import SwaggerParser from '@apidevtools/swagger-parser';
import { buildSync } from 'esbuild';
import { generateSource } from 'oazapfts';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { OPERATIONS } from '../../src/server/api/http/v1/openapi/operations.js';
import { ROUTES } from '../../src/server/api/http/v1/routes.js';
import { SCHEDULE_KEYS } from '../../src/server/schedule-file/declaration.js';
import { httpRequest } from '../support/http-request.js';
import { checkAgainstOpenApi } from '../support/openapi.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';

const SHIPPED = join(ROOT, 'docs/reference/openapi.json');
const PROGRAM = `import { ok } from '@oazapfts/runtime';
import * as api from './client.js';
api.defaults.baseUrl = process.argv[2]!;
const { id } = await ok(
  api.submitJob('text/reverse', new Blob(['olleH']), { priority: 'high', runTimeout: '1h', meta: { 'meta.order': '17' } }),
);
const leased = await api.leaseJob(['other', 'text/reverse'], { wait: '30s' });
const lease = Number(leased.headers.get('Gearmesh-Lease'));
await api.reportProgress(id, lease, 'half', { done: 1 });
const payload = await ok(api.getJob(id, { view: 'full' })).then((job) => job.payload!);
await api.completeJob(id, lease, new Blob([[...payload].reverse().join('')]));
const { jobs } = await ok(api.listJobs({ state: ['failed', 'succeeded'], view: 'full' }));
console.log(JSON.stringify(jobs));
`;

let cluster: RealCluster;
let origin: string;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  origin = `http://${cluster.node('n1').http}`;
});
afterAll(() => cluster?.remove());

it('a node serves the shipped document, which is valid OpenAPI 3.1', async () => {
  const { headers, body } = await httpRequest(`${origin}/openapi.json`);
  expect(headers['content-type']).toBe('application/json');
  expect(body === readFileSync(SHIPPED, 'utf8'), 'run "npm run docs"').toBe(true);
  expect(await SwaggerParser.validate(SHIPPED)).toMatchObject({ openapi: '3.1.0' });
});

it('each operation has a route and a name of its own', () => {
  expect(Object.keys(OPERATIONS).sort()).toEqual(
    ROUTES.map(({ method, path }) => `${method} ${path}`).sort(),
  );
  expect(new Set(Object.values(OPERATIONS).map(({ id }) => id)).size).toBe(ROUTES.length);
});

describe('the shape on which generators depend', () => {
  const text = readFileSync(SHIPPED, 'utf8');
  const run = JSON.parse(text).paths['/v1/run/{function_name}'].post;

  it('allows further fields in each object with known fields', () => {
    const closed: string[] = [];
    JSON.parse(text, (_, value) => {
      if (value?.properties && value.additionalProperties !== true)
        closed.push(Object.keys(value.properties).join());
      return value;
    });
    // The server rejects unknown keys of a schedule.
    expect(closed).toEqual([SCHEDULE_KEYS.join()]);
  });

  it('declares `meta` as a free object', () => {
    const { schema } = run.parameters.find(({ name }: { name: string }) => name === 'meta');
    expect(schema).not.toHaveProperty('additionalProperties');
  });

  it('answers runJob with an error until the job has its result', async () => {
    const http = new PlainHttp(origin);
    const { status, headers, json } = await http.call('POST run/idle?wait=0');
    const id = headers['gearmesh-job'];
    expect({ status, ...json }).toMatchObject({
      status: 409,
      reason: 'OUTCOME_UNKNOWN',
      outcome: 'UNKNOWN',
      id,
    });
    expect(headers.location).toBe(`../jobs/${id}`);
    const again = () => http.call(`POST run/idle?wait=0&id=${id}`);
    expect((await again()).json.id).toBe(id);
    await http.call((await http.lease('idle')).to('done'), 'late');
    expect(await again()).toMatchObject({ status: 200, body: 'late' });
    await http.call(`POST jobs/${id}/delete`);
  });
});

it('the check of the tests finds each kind of difference', async () => {
  const answer = await new PlainHttp(origin).call('POST submit/check');
  const check =
    (change: object, query = '') =>
    () =>
      checkAgainstOpenApi('POST', `/v1/submit/check?${query}`, { ...answer, ...change });
  const body = (fields: object) => ({ body: JSON.stringify({ ...answer.json, ...fields }) });
  expect(check({})).not.toThrow();
  expect(check(body({ more: 1 }))).toThrow('additional properties');
  expect(check(body({ id: undefined }))).toThrow("required property 'id'");
  expect(check(body({ state: 'lost' }))).toThrow('body/state');
  expect(check({ status: 200 })).toThrow('status is not described');
  expect(check({ headers: { ...answer.headers, 'gearmesh-new': '1' } })).toThrow('gearmesh-new');
  expect(check({}, 'attempts=many')).toThrow('attempts must be integer');
});

it('a generated client runs a job', async () => {
  const folder = cluster.directory;
  const run = (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd: folder });
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}');
  writeFileSync(join(folder, 'client.ts'), await generateSource(SHIPPED));
  writeFileSync(join(folder, 'main.ts'), PROGRAM);
  const options = '--noEmit --strict --skipLibCheck --module preserve --target es2022 --types node';
  await run('node_modules/typescript/bin/tsc', ...options.split(' '), 'main.ts').catch(({ stdout }) =>
    expect.fail(stdout),
  );
  buildSync({
    absWorkingDir: folder,
    entryPoints: ['main.ts'],
    bundle: true,
    format: 'esm',
    outfile: 'main.js',
  });
  expect(JSON.parse((await run('main.js', origin)).stdout)).toMatchObject([
    {
      function: 'text/reverse',
      state: 'succeeded',
      result: 'Hello',
      priority: 'high',
      run_timeout_ms: 3_600_000,
      metadata: { order: '17' },
    },
  ]);
});
