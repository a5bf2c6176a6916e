/**
 * Goal: each HTTP route of a real node answers each caller as the tables in this file state. The calls below `/v1` have their
 * table in plain-http.test.ts, and the messages of `/live` in access-live.test.ts.
 */

import { Agent } from 'node:https';
import type { ConnectionOptions } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { PAGE_FILES } from '../../src/server/api/http/page-files.js';
import { CALLERS, type CallerName, certifiedCallers, PERMITS } from '../support/access-callers.js';
import { httpRequest } from '../support/http-request.js';
import { SecureCluster } from '../support/secure-cluster.js';

const READERS: readonly CallerName[] = ['monitor', 'administrator'];
/** For each route: whether it answers every caller, and a text that only `READERS` get. */
const ROUTES = {
  '/metrics': { isOpen: false, detail: 'gearmesh_' },
  '/livez': { isOpen: true, detail: 'n1' },
  '/readyz': { isOpen: true, detail: 'n1' },
  '/startupz': { isOpen: true, detail: 'n1' },
};

let secure: SecureCluster;
let certificates: Record<CallerName, ConnectionOptions>;
const tokens = new Map<CallerName, { token: string }>();

beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 1 });
  certificates = await certifiedCallers(secure);
  for (const name of CALLERS) {
    if (name !== 'anonymous') tokens.set(name, { token: await secure.token(name, PERMITS[name]) });
  }
});

afterAll(() => secure?.remove());

function get(path: string, options: Parameters<typeof httpRequest>[1] = {}, scheme = 'https') {
  return httpRequest(`${scheme}://${secure.cluster.node('n1').http}${path}`, { ...secure.tls, ...options });
}

it('each route that the node lists has a table', async () => {
  const listed = (await get('/unknown')).body.match(/(?<=^ +)\/\S*/gm);
  expect(listed).toEqual([...Object.keys(ROUTES), '/openapi.json', '/', '/live', '/v1']);
});

it('every caller gets the same OpenAPI document', async () => {
  const { status, body } = await get('/openapi.json');
  expect([status, JSON.parse(body).openapi]).toEqual([200, '3.1.0']);
  for (const token of [secure.adminToken, 'wrong'])
    expect((await get('/openapi.json', { token })).body === body).toBe(true);
});

describe.each(Object.keys(PAGE_FILES))('the file %s of the dashboard', (path) => {
  it('is the same for every caller', async () => {
    const { status, body } = await get(path);
    expect(status).toBe(200);
    for (const options of [...Object.values(certificates), ...tokens.values(), { token: 'wrong' }])
      expect(await get(path, options)).toMatchObject({ status, body });
  });

  it('requires TLS', async () => {
    expect((await get(path, {}, 'http')).status).toBe(426);
  });
});

describe.each(Object.entries(ROUTES))('%s', (path, { isOpen, detail }) => {
  it.each(CALLERS)('answers the caller %s according to its grants', async (name) => {
    const isReader = READERS.includes(name);
    const refusal = name === 'anonymous' ? 401 : 403;
    const expected = isOpen || isReader ? 200 : refusal;
    const answers = [await get(path, certificates[name]), await get(`${path}?format=json`, tokens.get(name))];
    for (const { status, body } of answers)
      expect([status, body.includes(detail)]).toEqual([expected, isReader]);
    expect((await get(path, { ...tokens.get(name), method: 'HEAD' })).status).toBe(expected);
  });

  it('ignores the administrator token in plain text', async () => {
    const { status, body } = await get(path, { token: secure.adminToken }, 'http');
    expect([status, body.includes(detail)]).toEqual([isOpen ? 200 : 426, false]);
  });

  it('does not fall back from a wrong token to the client certificate', async () => {
    const { status, body } = await get(path, { ...certificates.administrator, token: 'wrong' });
    expect([status, body.includes(detail)]).toEqual([isOpen ? 200 : 401, false]);
  });
});

it('a refusal names what the caller needs', async () => {
  expect((await get('/metrics')).headers['www-authenticate']).toBe('Bearer realm="gearmesh"');
  expect((await get('/metrics', { token: 'wrong' })).headers['www-authenticate']).toContain('invalid_token');
  expect((await get('/metrics', tokens.get('worker'))).body).toMatch(/token:worker.*viewer/);
  expect(await get('/unknown', {}, 'http')).toMatchObject({
    status: 426,
    body: expect.stringContaining('https://'),
  });
});

it('an open connection keeps neither its last token nor a revoked one', async () => {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const admin = secure.cluster.client();
  onTestFinished(() => {
    agent.destroy();
    return admin.close();
  });
  const token = await secure.token('leaving', PERMITS.monitor);
  expect((await get('/metrics', { agent, token })).status).toBe(200);
  expect((await get('/metrics', { agent })).status).toBe(401);
  await admin.access.revokeToken('leaving');
  expect((await get('/metrics', { agent, token })).status).toBe(401);
});
