/** Goal: the agent uses credential files that only root can read, and follows their renewal. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { SecureCluster } from '../support/secure-cluster.js';
import { eventually, Host, lacks, sh } from './host.js';

const WORKER = [{ role: 'worker', namespace: 'default', function: 'who' }] as const;

describe.skipIf(lacks())('credentials (tested only as root)', () => {
  let secure: SecureCluster;
  let admin: Client;
  let host: Host;
  const who = async (): Promise<string> => (await admin.run('who', '').result).text();

  beforeAll(async () => {
    secure = await SecureCluster.start({ nodes: 1 });
    admin = secure.cluster.client();
  });
  afterAll(async () => {
    await admin.close();
    await secure.remove();
  });

  function configure(settings: object, name = 'who'): Host {
    host = new Host(secure.cluster.endpoints).configure(
      { [name]: sh('id -un') },
      { 'tls-ca': secure.ca.certFile, ...settings },
    );
    onTestFinished(() => host.remove());
    return host;
  }

  it('continues with a replaced token', async () => {
    const [first, second] = [await secure.token('first', WORKER), await secure.token('second', WORKER)];
    await configure({
      'token-file': secure.certificates.write('token', `\ufeff# agent\r\n${first}\r\n`),
    }).start();
    expect(await who()).toBe('daemon\n');
    secure.certificates.write('token', second);
    await admin.access.revokeToken('first');
    await eventually(() => /disconnected.*session (opened|resumed)/s.test(host.log));
    expect(await who()).toBe('daemon\n');
    expect(host.log).not.toContain(first);
  });

  it('authenticates with a certificate', async () => {
    const { certFile, keyFile } = await secure.ca.client('host1');
    await secure.grant('cert:host1', WORKER);
    await configure({ 'tls-cert': certFile, 'tls-key': keyFile }).start();
    expect(await who()).toBe('daemon\n');
  });

  it('exits with 6 if it may not run a function', async () => {
    configure(
      { 'token-file': secure.certificates.write('token', await secure.token('third', WORKER)) },
      'forbidden',
    );
    expect(await host.cli('--config', host.file)).toMatchObject({
      code: 6,
      stderr: expect.stringContaining('forbidden'),
    });
  });
});
