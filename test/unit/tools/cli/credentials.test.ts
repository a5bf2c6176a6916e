import { once } from 'node:events';
import { rmSync, truncateSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { connectionOf } from '../../../../src/tools/cli/cluster/connection.js';
import { type CredentialFlags, credentialsOf } from '../../../../src/tools/cli/cluster/credentials.js';
import { devSecurity } from '../../../../src/tools/cli/dev/dev-security.js';
import { TestCertificates } from '../../../support/certificates.js';
import { gearmesh, testContext } from './context.js';

const files = new TestCertificates();
afterAll(() => files.remove());
const ca = await files.ca();
const [old, renewed] = await Promise.all([ca.client('billing'), ca.client('billing')]);
const huge = files.write('huge', '');
truncateSync(huge, 2 ** 30);
const SECRET = `gm_0123456789abcdef_${'s'.repeat(43)}`;

/** Returns the value that the SDK would get from an option now. */
const current = (option: unknown): unknown => (typeof option === 'function' ? option() : option);
const asWindows = (text: string): Buffer => Buffer.from(`\uFEFF${text.replaceAll('\n', ' \r\n')}`, 'utf16le');

test('files may be saved by Windows, and the first token of a file is used', () => {
  const tokenFile = files.write('tokens', asWindows('# comment\n\nfirst\nsecond\n'));
  const { token, tls } = credentialsOf(
    {},
    { tokenFile, tlsCa: files.write('windows.crt', asWindows(ca.cert)) },
  );
  expect([current(token), current(tls)]).toEqual(['first', { ca: ca.cert }]);
});

test('a token file is read again, and its last token is used while it is missing', () => {
  const { token } = credentialsOf({}, { tokenFile: files.write('token', 'old') });
  const path = files.write('token', 'new');
  expect(current(token)).toBe('new');
  rmSync(path);
  expect(current(token)).toBe('new');
});

test('a renewed certificate is used once its key is renewed too', () => {
  const pair = {
    GEARMESH_CLIENT_CERT: files.write('crt', old.cert),
    GEARMESH_CLIENT_KEY: files.write('key', old.key),
  };
  const { tls } = credentialsOf(pair, {});
  files.write('crt', renewed.cert);
  expect(current(tls)).toEqual({ cert: old.cert, key: old.key });
  files.write('key', renewed.key);
  expect(current(tls)).toEqual({ cert: renewed.cert, key: renewed.key });
});

test('a credential in a flag takes precedence over the variables', () => {
  const GEARMESH_TOKEN_FILE = files.write('variable', 'file');
  const tokenOf = (flags: CredentialFlags, GEARMESH_TOKEN = 'text\n'): unknown =>
    current(credentialsOf({ GEARMESH_TOKEN, GEARMESH_TOKEN_FILE }, flags).token);
  expect(tokenOf({ tokenFile: files.write('flag', 'flag') })).toBe('flag');
  expect(tokenOf({ tlsCert: old.certFile, tlsKey: old.keyFile })).toBeUndefined();
  expect(tokenOf({})).toBe('text');
  expect(tokenOf({}, '')).toBe('file');
});

test('a token for another machine requires TLS, and the variables of the server do not select TLS', () => {
  const environment = {
    GEARMESH_TOKEN: SECRET,
    GEARMESH_TLS_CERT: old.certFile,
    GEARMESH_TLS_KEY: old.keyFile,
  };
  const { context } = testContext({ environment });
  const endpoint = ['127.0.0.1:7730', 'node.invalid:7730'];
  expect(() => connectionOf(context, { endpoint })).toThrow('not sent to node.invalid:7730 without TLS');
  expect(current(connectionOf(context, { endpoint, tlsCa: 'system' }).tls)).toEqual({});
});

test.each([
  ['no such file or directory', ['--token-file', `${files.folder}/missing`]],
  ['--token-file is empty', ['--token-file', '']],
  ['larger than 4 MiB', ['--token-file', '/dev/zero']],
  ['larger than 4 MiB', ['--tls-ca', huge]],
  ['contains no token', ['--token-file', files.write('empty', '\n')]],
  ['does not begin with a token', ['--token-file', files.write('header', `Bearer ${SECRET}`)]],
  ['it may be a secret', ['--token-file', SECRET]],
  ['use --token-file FILE', [`--token=${SECRET}`]],
  ['contains no certificate', ['--tls-ca', ca.keyFile]],
  ['--tls-cert requires --tls-key', ['--tls-cert', old.certFile]],
  ['--tls-key requires --tls-cert', ['--tls-key', old.keyFile]],
  ['contains no unencrypted private key', ['--tls-cert', old.certFile, '--tls-key', old.certFile]],
  ['is not the key of the certificate', ['--tls-cert', old.certFile, '--tls-key', renewed.keyFile]],
])('a usage error contains no secret: %s', async (message, flags) => {
  const { code, err } = await gearmesh(['whoami', '--endpoint', '127.0.0.1:1', ...flags]);
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(message) });
  expect(err).not.toContain(SECRET);
});

test('"dev" suggests the flags that its nodes need, and names the variables of another cluster', () => {
  const environment = { GEARMESH_TLS_CA: 'other.crt', GEARMESH_ADMIN_TOKEN_FILE: 'my token' };
  expect(devSecurity([], environment)).toEqual({
    scheme: 'http',
    clientFlags: " --token-file 'my token'",
    unset: ['GEARMESH_TLS_CA'],
  });
  expect(devSecurity(['--tls-cert=n.crt', '--tls-peer-ca', 'ca.crt'], {})).toEqual({
    scheme: 'https',
    clientFlags: ' --tls-ca ca.crt',
    unset: [],
  });
});

const node = await ca.node('127.0.0.1');
const PAIR = ['--tls-cert', node.certFile, '--tls-key', node.keyFile];
const OIDC = ['--oidc-issuer', 'https://127.0.0.1:1', '--oidc-audience', 'a'];

test.each([
  ['larger than 1 MiB', ['--config', huge]],
  ['larger than 1 MiB', ['--config', '/dev/zero']],
  ['at most 4 MiB', ['--tls-cert', huge, '--tls-key', node.keyFile]],
  ['tls-key', ['--tls-cert', node.certFile, '--tls-key', old.keyFile]],
  ['tls-client-ca', [...PAIR, '--tls-client-ca', node.keyFile]],
  ['does not exist', [...PAIR, '--tls-peer-ca', `${files.folder}/missing`]],
  ['at least 32 characters', ['--admin-token-file', files.write('short', 'a')]],
  ['expected a regular file', ['--admin-token-file', '/dev/zero']],
  ['oidc-jwks', [...OIDC, '--oidc-jwks', huge]],
  ['oidc-ca', [...OIDC, '--oidc-ca', node.keyFile]],
])('"server --check" rejects a file that a start would reject: %s', async (message, flags) => {
  expect(await gearmesh(['server', '--check', ...flags])).toEqual({
    code: 2,
    out: '',
    err: expect.stringContaining(message),
  });
});

test('"server --check" prints the warnings of a start, and does not contact the issuer', async () => {
  const issuer = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void issuer.close());
  await once(issuer, 'listening');
  const { port } = issuer.address() as AddressInfo;
  const first = once(issuer, 'connection');
  const oidc = ['--oidc-issuer', `http://127.0.0.1:${port}`, '--oidc-audience', 'a'];
  const flags = [...PAIR, ...oidc, '--advertise-grpc', 'other:7730'];
  const { code, err } = await gearmesh(['server', '--check', ...flags]);
  expect(code, err).toBe(0);
  expect(err).toMatch(/^warning: .*host other/);
  const own = connect(port, '127.0.0.1');
  onTestFinished(() => void own.destroy());
  await once(own, 'connect');
  expect(await first).toMatchObject([{ remotePort: own.localPort }]);
});
