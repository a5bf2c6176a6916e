/** Scenarios of the environment, credentials and proxies. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { expect } from 'vitest';
import { refusal, unauthenticated } from '../../unit/sdk/client/scripted-node.js';
import type { Scenario, Scene } from '../scene.js';
import { submissions } from './client.js';
import { roundTrip } from './payloads.js';
import { Working } from './working.js';

const DONE = { is: 'done' };

/** Returns an address that reaches a port on loopback, although an SDK must treat it as another machine. */
const disguised = (endpoint: string): string => endpoint.replace('127.0.0.1', '0.0.0.0');

/** Starts an HTTP proxy that leads every tunnel to `target`. */
async function startProxy(scene: Scene, target: string): Promise<{ url: string; tunnels: number }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  scene.defer(() => void server.close());
  const proxy = { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, tunnels: 0 };
  server.on('connect', (_request, near) => {
    proxy.tunnels++;
    const far = connect(Number(target.split(':')[1]), '127.0.0.1');
    for (const socket of [near, far]) socket.on('error', () => {});
    near.write('HTTP/1.1 200 OK\r\n\r\n');
    near.pipe(far).pipe(near);
  });
  return proxy;
}

export const CONNECTING: Record<string, Scenario> = {
  async tls(scene) {
    const secure = await scene.real.secure();
    const environment = {
      GEARMESH_ENDPOINT: secure.cluster.endpoints[0]!,
      GEARMESH_TLS_CA: secure.ca.certFile,
    };
    const token = { GEARMESH_TOKEN: secure.adminToken };
    const otherCa = await secure.certificates.ca('another');
    const distrusting = await scene.adapter({ ...environment, ...token, GEARMESH_TLS_CA: otherCa.certFile });
    const refused = distrusting.submit({ function: 'other' });

    const name = scene.namespace;
    const { certFile, keyFile } = await secure.ca.client(name);
    await secure.grant(`cert:${name}`, [{ role: 'submitter', namespace: name, function: '*' }]);
    const certified = await scene.adapter({
      ...environment,
      GEARMESH_CLIENT_CERT: certFile,
      GEARMESH_CLIENT_KEY: keyFile,
    });
    await scene.rule(async () => expect(await certified.submit({ function: 'other' })).toMatchObject(DONE));

    const adapter = await scene.adapter({ ...environment, ...token });
    adapter.work();
    await roundTrip(scene, adapter);
    await scene.rule(async () =>
      expect(await refused, 'a node with the certificate of another CA').toMatchObject({ is: 'error' }),
    );
  },

  async refusal(scene) {
    const nodes = await scene.scripted();
    const adapter = await scene.adapter({ ...nodes.environment, GEARMESH_TOKEN: 'fixed' });
    for (const reason of ['UNAUTHENTICATED', 'PERMISSION_DENIED'] as const) {
      const sent = submissions(nodes, (call) => call.fail(refusal(status[reason], reason)));
      await scene.rule(async () => {
        expect(await adapter.submit()).toMatchObject({ is: 'error', reason });
        expect(sent).toHaveLength(1);
      });
    }
    nodes.onHello = unauthenticated;
    adapter.work();
    const { openedAt } = await scene.until('a hello', () => nodes.streams[0]);
    await scene.observe(2_000);
    await scene.rule(() =>
      expect(nodes.burst(openedAt, 2), 'streams without a pause').toBeLessThanOrEqual(2),
    );

    // A worker that has had a session may be more persistent than one that has just started.
    const w = await Working.start(scene, { environment: { GEARMESH_TOKEN: 'fixed' } });
    await w.job();
    w.nodes.onHello = unauthenticated;
    const from = performance.now();
    w.stream.fail(unauthenticated());
    await scene.observe(2_000);
    await scene.rule(() => expect(w.nodes.burst(from, 2), 'streams without a pause').toBeLessThanOrEqual(3));
  },

  async expiry(scene) {
    const w = await Working.start(scene, {
      environment: { GEARMESH_TOKEN_FILE: scene.write('token', 'old\n') },
    });
    w.stream.send({ redirect: { reason: 'the credential expires' } });
    await scene.observe(1_500);
    const token = await scene.rule(() => w.job());
    scene.write('token', 'new\n');
    await scene.rule(async () => expect(await w.next()).toMatchObject({ token: 'new', held: [token] }));
  },

  async rotation(scene) {
    let valid = 'old';
    const w = await Working.start(scene, {
      environment: { GEARMESH_TOKEN_FILE: scene.write('token', 'old\n') },
    });
    w.nodes.onRequest = (call) => call.token !== valid && call.fail(unauthenticated());
    w.nodes.onHello = (stream) => (stream.token === valid ? undefined : unauthenticated());
    expect(await w.adapter.submit()).toMatchObject(DONE);
    await w.job();
    valid = 'new';
    scene.write('token', 'new\n');
    await scene.rule(async () => expect(await w.adapter.submit()).toMatchObject(DONE));
    w.stream.fail(unauthenticated());
    expect((await w.next()).token).toBe('new');
  },

  async 'plain-token'(scene) {
    const nodes = await scene.scripted({ count: 1 });
    const adapter = await scene.adapter({
      GEARMESH_ENDPOINT: disguised(nodes.endpoints[0]!),
      GEARMESH_TOKEN: 'secret',
    });
    await scene.rule(async () => {
      expect(await adapter.submit()).toMatchObject({ is: 'error' });
      expect(nodes.calls).toEqual([]);
    });
  },

  async proxy(scene) {
    const [endpoint] = (await scene.real.plain()).endpoints as [string];
    const proxy = await startProxy(scene, endpoint);
    const web = {
      http_proxy: proxy.url,
      https_proxy: proxy.url,
      HTTP_PROXY: proxy.url,
      HTTPS_PROXY: proxy.url,
    };
    const expectTunnel = async (what: string, isUsed: boolean, environment: Record<string, string>) => {
      expect(await (await scene.adapter(environment)).submit()).toMatchObject(DONE);
      await scene.rule(() => expect(proxy.tunnels > 0, what).toBe(isUsed));
    };
    const remote = { GEARMESH_ENDPOINT: disguised(endpoint) };
    await expectTunnel('https_proxy is used', false, { ...remote, ...web });
    const grpc = { grpc_proxy: proxy.url };
    await expectTunnel('loopback uses the proxy', false, { GEARMESH_ENDPOINT: endpoint, ...grpc });
    await expectTunnel('grpc_proxy is used', true, { ...remote, ...grpc });
  },

  async environment(scene) {
    const nodes = await scene.scripted({ count: 3 });
    nodes.kill(0);
    nodes.kill(2);
    const empty = ['TOKEN', 'TOKEN_FILE', 'TLS_CA', 'CLIENT_CERT', 'CLIENT_KEY'].map((name) => [
      `GEARMESH_${name}`,
      '',
    ]);
    const adapter = await scene.adapter({
      GEARMESH_ENDPOINT: nodes.endpoints.join(', '),
      ...Object.fromEntries(empty),
    });
    expect(await adapter.submit()).toMatchObject(DONE);
    await scene.rule(async () => expect(await scene.jobs(), 'jobs in GEARMESH_NAMESPACE').toHaveLength(1));
    expect(nodes.calls.filter(({ token }) => token !== '')).toEqual([]);
    const invalid = {
      GEARMESH_ENDPOINT: `http://${nodes.endpoints[1]}`,
      GEARMESH_TOKEN_FILE: join(scene.folder, 'missing'),
    };
    for (const [name, value] of Object.entries(invalid)) {
      const answer = await (await scene.adapter({ ...nodes.environment, [name]: value })).submit();
      expect(answer).toMatchObject({ is: 'error', message: expect.stringContaining(name) });
    }
  },
};
