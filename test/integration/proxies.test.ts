// @module-tag long
/** Goal: gRPC, the HTTP API and the dashboard work through nginx and Traefik with the configurations in deploy/. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { httpRequest } from '../support/http-request.js';
import { LivePage } from '../support/live-page.js';
import { PlainHttp } from '../support/plain-http.js';
import { isInstalled, type RunningProxy, startProxy, startUpstream } from '../support/proxies.js';
import type { SecureCluster } from '../support/secure-cluster.js';
import { byTier } from '../support/tier.js';

const MB = 1_000_000;
/** In the long tier, calls and streams are silent for longer than the default timeouts of both proxies. */
const SILENCE_MS = byTier(100, 70_000);

let secure: SecureCluster;
beforeAll(async () => {
  if (isInstalled('nginx') || isInstalled('traefik')) secure = await startUpstream();
});
afterAll(() => secure?.remove());

/** Starts a client, and a worker that returns the payload of `fn` three times. Lists the events and nodes of its session. */
async function connect({ address }: RunningProxy, fn: string) {
  const options = { ...secure.cluster.credentials, endpoints: address };
  const client = new Client(options);
  const worker = new Worker({ ...options, concurrency: 4 });
  const sessions: string[] = [];
  const nodes: string[] = [];
  onTestFinished(async () => {
    await worker.stop();
    await client.close();
  });
  worker.on('session', ({ type, node }) => {
    sessions.push(type);
    nodes.push(node);
  });
  // A proxy answers 502 until it has noticed that a node is down.
  worker.on('error', () => {});
  await worker.handle(fn, (job) => Buffer.concat(Array(3).fill(job.payload))).start();
  return { client, worker, sessions, nodes };
}

for (const name of ['nginx', 'traefik'] as const) {
  describe.skipIf(!isInstalled(name))(`through ${name} (skipped unless it is installed)`, () => {
    let proxy: RunningProxy;
    let http: PlainHttp;
    beforeAll(async () => {
      proxy = await startProxy(name, secure);
      http = new PlainHttp(`https://${proxy.address}/gearmesh`, { ...secure.tls, token: secure.adminToken });
    });
    afterAll(() => proxy?.stop());

    it('large payloads and results pass at the first attempt', async () => {
      const { client } = await connect(proxy, `${name}-large`);
      const payload = randomBytes(1.5 * MB);
      const result = await client.run(`${name}-large`, payload).result;
      expect(Buffer.concat([payload, payload, payload]).equals(await result.bytes())).toBe(true);
      expect(result.attempt).toBe(1);
    });

    it('a worker keeps its stream, and a call its wait, through many bytes and a long silence', async () => {
      const fn = `${name}-long`;
      const { client, sessions } = await connect(proxy, fn);
      const waiting = http.call(`POST lease?function=${fn}-http&wait=5m`);
      for (let i = 0; i < 8; i++) await client.run(fn, randomBytes(80_000)).result;
      await sleep(SILENCE_MS);
      expect(await (await client.run(fn, 'a').result).text()).toBe('aaa');
      expect(sessions).toEqual(['opened']);
      const metrics = await Promise.all(secure.cluster.nodes.map((node) => node.text('/metrics')));
      expect(metrics.join()).toMatch(/^gearmesh_streams{transport="grpc"} [1-9]/m);
      await client.submit(`${fn}-http`, 'late');
      expect(await waiting).toMatchObject({ status: 200, body: 'late' });
    });

    it('the HTTP API takes large bodies and headers, and its Location stays below the path', async () => {
      const fn = `${name}/a%2Fb%20100%25`;
      const payload = 'x'.repeat(3 * MB);
      const target = `submit/${fn}?meta.large=${'m'.repeat(6_000)}`;
      const { headers, json } = await http.call(`POST ${target}`, payload);
      const location = new URL(headers.location!, `https://${proxy.address}/gearmesh/v1/${target}`).href;
      const job = await httpRequest(location, { ...secure.tls, token: secure.adminToken });
      expect(JSON.parse(job.body)).toMatchObject({ id: json.id, function: `${name}/a/b 100%` });
      const lease = await http.lease(fn);
      expect([lease.body.length, lease.headers['gearmesh-meta']?.length]).toEqual([3 * MB, 6_006]);
    });

    it('a worker and a client continue when the node of the worker is killed', async () => {
      const { client, nodes } = await connect(proxy, `${name}-failover`);
      const node = secure.cluster.node(nodes[0]!);
      await node.end('SIGKILL');
      const result = await client.run(`${name}-failover`, 'a').result;
      expect(await result.text()).toBe('aaa');
      node.start();
      await node.ready();
    });

    it('the dashboard loads and opens its WebSocket', async () => {
      const origin = `https://${proxy.address}`;
      expect((await httpRequest(`${origin}/gearmesh/`, secure.tls)).body).toContain('app.js');
      const options = { ...secure.tls, origin, token: secure.adminToken };
      const page = await LivePage.open(`${proxy.address}/gearmesh`, options);
      onTestFinished(() => page.socket.terminate());
      expect(page.welcome).toMatchObject({ you: { name: 'admin' }, nodes: [] });
    });
  });
}

it.skipIf(!isInstalled('nginx'))("nginx's default size limit fails a call once, with the cure", async () => {
  const proxy = await startProxy('nginx', secure, (text) => text.replace('client_max_body_size 0;', ''));
  onTestFinished(() => proxy.stop());
  const { client, worker } = await connect(proxy, 'limited');
  const advice = expect.stringContaining('client_max_body_size 0');
  await expect(client.submit('limited', randomBytes(3 * MB))).rejects.toMatchObject({
    reason: 'PAYLOAD_TOO_LARGE',
    outcome: 'NOT_APPLIED',
    message: advice,
  });
  const result = await client.run('limited', randomBytes(MB)).result;
  await expect(result.bytes()).rejects.toMatchObject({ reason: 'INVALID_RESULT', message: advice });
  // The limit also applies to the sum of the results in a stream.
  const errors: string[] = [];
  worker.on('session', ({ error }) => errors.push(String(error)));
  for (let i = 0; i < 6; i++) await client.run('limited', randomBytes(80_000)).result;
  expect(errors[0]).toContain('must not limit the size or duration of requests');
});
