import fc from 'fast-check';
import { expect, it } from 'vitest';
import { tlsOptions } from '../../../../src/tools/outbox/security.js';
import { parseUrl, serversOf } from '../../../../src/tools/outbox/url.js';

it('returns the parts from which a URL was built', () => {
  const text = fc.string({ unit: 'grapheme', minLength: 1 });
  const server = fc.record({
    host: fc.oneof(fc.domain(), fc.ipV4(), fc.ipV6(), fc.constant('/run/postgresql')),
    port: fc.integer({ min: 1, max: 65_535 }),
  });
  const encode = encodeURIComponent;
  fc.assert(
    fc.property(text, text, text, fc.array(server, { minLength: 1 }), (user, password, dbname, servers) => {
      const hosts = servers.map(
        ({ host, port }) => `${host.includes(':') ? `[${host}]` : encode(host)}:${port}`,
      );
      const parsed = parseUrl(
        `postgres://${encode(user)}:${encode(password)}@${hosts}/${encode(dbname)}`,
        {},
      );
      expect(parsed).toMatchObject({ user, password, dbname });
      expect(serversOf(parsed)).toMatchObject(servers);
    }),
    { seed: 1 },
  );
});

it.each([
  ['u@h/d?pgbouncer=true&schema=public', {}, { sslmode: 'prefer' }],
  ['u@x:p@w:5%@h', {}, { user: 'u@x', password: 'p@w:5%', host: 'h' }],
  [
    '/?host=a,b&password=a+b&options=-c+x=1',
    { PGPORT: '7' },
    { host: 'a,b', port: '7', password: 'a+b', options: '-c x=1' },
  ],
  ['h?sslmode=require', { PGSERVICE: 'other', PGSSLROOTCERT: 'system' }, { sslrootcert: undefined }],
  ['h?ssl=true', {}, { sslmode: 'verify-full' }],
  ['h?sslrootcert=ca', { PGSSLMODE: 'disable' }, { sslmode: 'verify-full' }],
  ['h?sslmode=no-verify', {}, { sslmode: 'verify-full' }],
  ['h', { PGSSLMODE: 'require' }, { sslmode: 'verify-full' }],
  ['h?requiressl=1', { PGCHANNELBINDING: 'require' }, { sslmode: 'require', channel_binding: 'require' }],
])('reads postgres://%s with %j', (rest, environment, expected) => {
  expect(parseUrl(`postgres://${rest}`, environment)).toMatchObject(expected);
});

it.each([
  ...[
    'sslmode',
    'sslaccept=accept_invalid_certs',
    'requirepeer=postgres',
    'sslcrldir=lists',
    'service=shop',
    'passfile=p',
    'sslsni=0',
    'connect_timeout=10s',
    'target_session_attrs=master',
  ].map((query) => [query, 'prefer']),
  ['sslmode=verify_full', 'verify-full'],
  ['sslaccept=strict&sslmode=require', 'require'],
  ['ssl=require&sslmode=require', 'require'],
  ['requiressl=1&sslmode=disable', 'disable'],
])('warns of %s, and uses the mode %s', (query, sslmode) => {
  const warnings: string[] = [];
  expect(parseUrl(`postgres://h/d?${query}`, {}, (text) => void warnings.push(text))).toMatchObject({
    sslmode,
  });
  expect(warnings).toEqual([expect.stringContaining(query.split('=')[0]!)]);
});

it.each([
  'sslMode=require',
  'sslaccept=strict',
  'gssencmode=require',
  'sslcertmode=require',
  'require_auth=md5,!none',
  'sslrootcert=system&sslmode=require',
  'port=1,2',
])('rejects %s', (query) => {
  expect(() => parseUrl(`postgres://h/d?${query}`, {})).toThrow(query.split('=')[0]);
});

it.each([
  [
    'h',
    { PGSSLCERT: 'absent' },
    'sslcert, from the environment, is missing; no client certificate is sent',
    false,
  ],
  ['h', { PGSSLROOTCERT: 'absent' }, 'the certificate of the server is not checked', false],
  ['h?sslmode=require&sslcrl=absent', {}, 'sslcrl, from the URL, is missing', false],
  [
    'h',
    { PGSSLMODE: 'require', PGSSLROOTCERT: 'absent' },
    'PGSSLROOTCERT names no file; it is ignored',
    true,
  ],
])('continues without a missing file for postgres://%s with %j', (rest, environment, text, checksServer) => {
  const warnings: string[] = [];
  const parameters = parseUrl(`postgres://${rest}`, environment, (one) => void warnings.push(one));
  expect(warnings).toEqual([expect.stringContaining(text)]);
  expect(tlsOptions(parameters)).toMatchObject({ rejectUnauthorized: checksServer });
});

it.each([
  ['h?sslrootcert=absent', {}],
  ['h?sslmode=verify-ca', { PGSSLROOTCERT: 'absent' }],
  ['h', { PGSSLMODE: 'verify-full', PGSSLROOTCERT: 'absent' }],
])('needs the root certificate for postgres://%s with %j', (rest, environment) => {
  expect(() => tlsOptions(parseUrl(`postgres://${rest}`, environment))).toThrow('ENOENT');
});
