/** Goal: only a client or worker without `endpoints` reads the variables of the command line. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withEnvironment } from '../../../../src/sdk/client/connection/environment.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { Worker } from '../../../../src/sdk/worker/index.js';
import { ScriptedNode } from './scripted-node.js';

test('endpoints, namespace and token come from the environment; with endpoints, only the namespace does', async () => {
  const node = await ScriptedNode.start();
  node.unary.set('deleteJob', ({ namespace }: { namespace: string }) => ({ revision: namespace }));
  vi.stubEnv('GEARMESH_ENDPOINT', ` ${node.address},`)
    .stubEnv('GEARMESH_NAMESPACE', 'shop')
    .stubEnv('GEARMESH_TOKEN', 'secret');
  const clients = [
    new Client(),
    new Client({ namespace: 'own', token: 'mine' }),
    new Client({ endpoints: node.address }),
  ];
  const worker = new Worker().handle('f', () => {});
  vi.unstubAllEnvs();
  onTestFinished(async () => {
    node.kill();
    await Promise.all([worker.stop(), ...clients.map((client) => client.close())]);
  });
  const namespaces: string[] = [];
  for (const client of clients) namespaces.push((await client.delete('id')).revision);
  expect(namespaces).toEqual(['shop', 'own', 'shop']);
  worker.start().catch(() => {});
  expect((await (await node.works.next()).frames.next()).hello?.namespace).toBe('shop');
  expect(node.headers).toEqual(['Bearer secret', 'Bearer mine', '', 'Bearer secret']);
});

test('a token file is read again', () => {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-token-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'token');
  writeFileSync(file, '# comment\nfirst\n');
  const { endpoints, token, tls } = withEnvironment(
    {},
    { GEARMESH_TOKEN_FILE: file, GEARMESH_TLS_CA: 'system', GEARMESH_TOKEN: '' },
  );
  expect([endpoints, (token as () => string)(), (tls as () => object)()]).toEqual([
    ['127.0.0.1:7730'],
    'first',
    {},
  ]);
  writeFileSync(file, 'second');
  expect((token as () => string)()).toBe('second');
});

test.each([
  [{ GEARMESH_ENDPOINT: 'n1' }, "GEARMESH_ENDPOINT: 'n1' is not host:port"],
  [{ GEARMESH_ENDPOINT: 'n1.invalid:7730', GEARMESH_TOKEN: 't' }, 'without TLS: set GEARMESH_TLS_CA'],
  [{ GEARMESH_TLS_CA: 'missing.crt' }, 'GEARMESH_TLS_CA: cannot read "missing.crt"'],
  [{ GEARMESH_TOKEN_FILE: 'gm_0123456789abcdef_x' }, 'it may be a secret'],
  [{ GEARMESH_CLIENT_KEY: 'a.key' }, 'set both or neither'],
])('%o is rejected', (environment, message) => {
  expect(() => withEnvironment({}, environment)).toThrow(message);
});

test('endpoints that are undefined by mistake do not select another cluster', () => {
  expect(() => new Client({ endpoints: undefined })).toThrow('omit the option');
});

test('the namespace is the option, or else the variable, also if the code names the endpoints', () => {
  const [endpoints, staging] = [
    '127.0.0.1:7730',
    { GEARMESH_NAMESPACE: 'staging', GEARMESH_TOKEN: 'secret' },
  ];
  expect(withEnvironment({ endpoints }, staging)).toEqual({ endpoints, namespace: 'staging' });
  expect(withEnvironment({ endpoints, namespace: 'own' }, staging).namespace).toBe('own');
  expect(withEnvironment({ endpoints }, {}).namespace).toBeUndefined();
});
