import { once } from 'node:events';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { diskError } from '../../../../src/cluster/storage/errors.js';
import { loadServerConfig } from '../../../../src/server/config/index.js';
import { remedyOf } from '../../../../src/server/process/start-errors.js';

const directory = mkdtempSync(join(tmpdir(), 'gearmesh-start-'));
afterAll(() => rmSync(directory, { recursive: true }));

const data = join(directory, 'n1');
const config = (flags: Record<string, string> = {}) =>
  loadServerConfig({ flags: { 'data-dir': data, ...flags }, environment: {} }, 'host');
const user = { uid: 10_001, gid: 10_002 };

/** Imitates an error of the file system. A real one cannot be provoked if the tests run as root, which ignores permissions. */
const refused = (code: string, path: string): Error =>
  diskError('opening', Object.assign(new Error(code), { code, errno: -1, path }));

test('the remedy for a port in use contains the address and its flag', async () => {
  const holder = createServer().listen(0, '127.0.0.1');
  await once(holder, 'listening');
  const { port } = holder.address() as AddressInfo;
  const [error] = (await once(createServer().listen(port, '127.0.0.1'), 'error').catch((thrown) => [
    thrown,
  ])) as [Error];
  holder.close();
  const address = `127.0.0.1:${port}`;
  const remedy = await remedyOf(error, config({ 'listen-http': address }));
  expect(remedy).toContain(`${address} is in use by another program`);
  expect(remedy).toContain('choose another port with --listen-http');
});

test('the remedy for a folder of another user contains both users and the commands to run', async () => {
  const { uid, gid } = statSync(directory);
  const remedy = await remedyOf(refused('EACCES', data), config(), user);
  expect(remedy).toContain(
    `runs as user 10001:10002 and has no permission to use ${directory}, which belongs to ${uid}:${gid}`,
  );
  expect(remedy).toContain(`mkdir -p ${data} && chown -R 10001:10002 ${data}`);
  expect(remedy).toContain('fsGroup: 10002');
});

test('the remedy for a read-only file system contains the data directory', async () => {
  const remedy = await remedyOf(refused('EROFS', data), config(), user);
  expect(remedy).toContain(`the data directory ${data} is on a read-only file system`);
  expect(remedy).toContain('--data-dir');
});

test('other errors have no remedy', async () => {
  expect(await remedyOf(new Error('other'), config())).toBeNull();
  expect(await remedyOf(refused('EIO', data), config())).toBeNull();
});

test('the remedy for a folder of the system proposes no change of it', async () => {
  const remedy = await remedyOf(refused('EACCES', '/var/lib/lock'), config({ 'data-dir': '/var/lib' }), user);
  expect(remedy).toContain('choose a directory of its own with --data-dir');
  expect(remedy).not.toMatch(/chown|chmod/);
});
