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
  ['h?ssl=true', {}, { sslmode: 'verify-full' }],
  ['h?sslrootcert=package.json', { PGSSLMODE: 'disable' }, { sslmode: 'verify-full' }],
  ['h?sslmode=disable&sslcert=absent', {}, { sslmode: 'disable' }],
  ['h', { PGSSLMODE: 'require' }, { sslmode: 'verify-full' }],
  ['h?requiressl=1', { PGCHANNELBINDING: 'require' }, { sslmode: 'require', channel_binding: 'require' }],
])('reads postgres://%s with %j', (rest, environment, expected) => {
  expect(parseUrl(`postgres://${rest}`, environment)).toMatchObject(expected);
});

it.each([
  'sslmode',
  'sslrootcert=',
  'sslaccept=accept_invalid_certs',
  'requirepeer=postgres',
  'sslcrldir=lists',
  'service=shop',
  'passfile=p',
  'sslsni=0',
  'connect_timeout=10s',
  'target_session_attrs=master',
  'sslmode=verify_full',
  'sslaccept=strict&sslmode=require',
  'ssl=require&sslmode=require',
  'requiressl=1&sslmode=disable',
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

it.each(['sslrootcert', 'sslcert', 'sslkey', 'sslcrl'])('needs the file of %s', (name) => {
  const variable = `PG${name.toUpperCase()}`;
  expect(() => parseUrl(`postgres://h?sslmode=require&${name}=absent`, {})).toThrow(`${name} names a file`);
  expect(() => parseUrl('postgres://h', { [variable]: 'absent' })).toThrow(`${variable} names a file`);
  // The file may disappear before the connection.
  expect(() => tlsOptions({ sslmode: 'require', sslcert: 'package.json', [name]: 'absent' })).toThrow(
    'ENOENT',
  );
});
