import type { ServerResponse } from 'node:http';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openOidc } from '../../../../../src/server/access/credentials/oidc.js';
import type { OidcOptions } from '../../../../../src/server/access/credentials/oidc-options.js';
import { MockIssuer } from '../../../../support/issuer.js';
import { Surroundings, until } from './fixture.js';

const REFRESH_MS = 300_000;
const ALICE = { principal: 'oidc:alice' };
const UNAVAILABLE = { code: 'NO_LEADER', retryable: true };

const down = (response: ServerResponse): void => void response.writeHead(503).end();

async function setUp(scheme: 'http' | 'https' = 'http') {
  const around = new Surroundings();
  const { clock, log, files } = around;
  const ca = scheme === 'https' ? await files.ca() : null;
  const issuer = await MockIssuer.start({
    wallMs: clock.wallMs,
    ...(ca === null ? {} : { tls: await ca.node('issuer') }),
  });
  onTestFinished(() => issuer.close());
  const open = async (options: Partial<OidcOptions> = {}) => {
    const defaults = {
      jwks: '',
      groupsClaim: 'groups',
      caFile: ca?.certFile ?? '',
      tokenFile: '',
      environment: {},
      clock,
      log,
    };
    const verifier = await openOidc({
      issuer: issuer.url,
      audience: issuer.audience,
      ...defaults,
      ...options,
    });
    onTestFinished(() => verifier.close());
    return { verifier, verify: async (token = issuer.token()) => verifier.verify(token) };
  };
  return { around, clock, files, issuer, open };
}

describe('a JWT', () => {
  it.each(['ES256', 'RS256', 'EdDSA'] as const)(
    'with %s names subject and groups, with or without a key id',
    async (alg) => {
      const { issuer, clock, open } = await setUp();
      issuer.addKey(alg);
      const { verify } = await open();
      expect(
        await verify(issuer.token({ groups: ['dev', 'dev', 'a\nb', 'x'.repeat(2_000), 'ops'] })),
      ).toEqual({
        ...ALICE,
        groups: ['group:dev', 'group:ops'],
        credential: expect.stringMatching(/^[0-9a-f]{16}$/),
        expiresWall: clock.wallMs() + 3_600_000,
      });
      expect((await verify(issuer.token({ groups: 'dev' }, { kid: undefined }))).groups).toEqual([
        'group:dev',
      ]);
    },
  );

  it.each([
    ['realm_access.roles', { realm_access: { roles: ['dev'] } }],
    [
      'resource_access.jobs.example.roles',
      { resource_access: { jobs: {}, 'jobs.example': { roles: ['dev'] } } },
    ],
    ['https://example.com/groups', { 'https://example.com/groups': ['dev'] }],
    ['a.b.c', { a: null, 'a.b': { c: ['dev'] } }],
    ['a.b', { a: { b: ['nested'] }, 'a.b': ['dev'] }],
  ])('has its groups in the claim %s', async (groupsClaim, claims) => {
    const { issuer, open } = await setUp();
    expect((await (await open({ groupsClaim })).verify(issuer.token(claims))).groups).toEqual(['group:dev']);
  });

  it('without groups is logged once a minute, until another one has groups', async () => {
    const { around, issuer, clock, open } = await setUp();
    const { verify } = await open({ groupsClaim: 'constructor.roles' });
    for (const sub of ['a', 'b']) expect((await verify(issuer.token({ sub }))).groups).toEqual([]);
    await verify(issuer.token({ constructor: { roles: ['dev'] } }));
    clock.advance(61_000);
    await verify();
    expect(around.warnings).toEqual([expect.stringContaining('the claim "constructor.roles"')]);
  });

  it('of a Kubernetes service account is verified with the CA and the current token of the pod', async () => {
    const { issuer, clock, files, open } = await setUp('https');
    issuer.addKey('RS256');
    const iss = 'https://kubernetes.default.svc.cluster.local';
    const tokenFile = files.write('token', 'first\r\n');
    const { verify } = await open({ issuer: iss, jwks: `${issuer.url}/keys`, tokenFile, groupsClaim: '' });
    const sub = 'system:serviceaccount:shop:billing';
    const token = issuer.token({
      iss,
      sub,
      aud: ['other', 'gearmesh'],
      nbf: clock.wallMs() / 1_000 + 5,
      groups: ['dev'],
    });
    expect(await verify(token)).toMatchObject({ principal: `oidc:${sub}`, groups: [] });
    files.write('token', 'second');
    await clock.run(REFRESH_MS, REFRESH_MS);
    expect(issuer.requests.map((request) => request.authorization)).toEqual([
      'Bearer first',
      'Bearer second',
    ]);
  });

  it('is rejected with a message that names its problem', async () => {
    const { issuer, clock, open } = await setUp();
    issuer.jwks.keys.push({ kty: 'EC', crv: 'P-256', kid: 'broken' });
    const { verify } = await open();
    const signature = issuer.token({ sub: 'bob' }).split('.')[2]!;
    const cases: [string, string][] = [
      [issuer.token({ exp: clock.wallMs() / 1_000 }), 'expired at 2023-11-14T22:13:20.000Z'],
      [issuer.token({ exp: 0 }), 'expired at 1970'],
      [issuer.token({ exp: '2099' }), 'invalid claim "exp"'],
      [issuer.token({ exp: 1e300 }), 'invalid claim "exp"'],
      [issuer.token({ nbf: clock.wallMs() / 1_000 + 61 }), 'is not valid before'],
      [issuer.token({ aud: ['a', 'b'] }), 'wrong audience ["a", "b"]; request a token for "gearmesh"'],
      [issuer.token({ aud: 'gearmesh-test' }), 'wrong audience'],
      [issuer.token({ iss: 'other\n\u009b' }, { kid: 'other' }), 'wrong issuer "other\\n?"'],
      [issuer.token().replace(/[^.]+$/, signature), 'invalid signature'],
      [issuer.token({}, { kid: undefined }).replace(/[^.]+$/, signature), 'invalid signature'],
      [issuer.token().replace(/[^.]+$/, ''), 'invalid signature'],
      [issuer.token({}, { alg: 'none' }).replace(/[^.]+$/, ''), 'is not signed'],
      [issuer.token({}, { alg: 'HS256' }), 'has the algorithm "HS256"'],
      [issuer.token({}, { crit: ['b64'], b64: false }), 'requires extensions'],
      [issuer.token({}, { kid: 'broken' }), 'key of the issuer that is malformed'],
      [issuer.token({ groups: [1] }), 'invalid claim "groups"'],
      [issuer.token({ groups: Array(257).fill('g') }), 'group names'],
      [issuer.token({ note: 'x'.repeat(16_384) }), 'more than 16384 characters'],
      ['a.b.c', 'is malformed'],
    ];
    for (const sub of [7, '', 'a\nb', 'x'.repeat(2_000)])
      cases.push([issuer.token({ sub }), 'invalid claim "sub"']);
    for (const name of ['iss', 'aud', 'exp', 'sub'])
      cases.push([issuer.token({ [name]: undefined }), `required claim "${name}"`]);
    for (const [token, text] of cases) {
      await expect(verify(token), text).rejects.toMatchObject({
        code: 'UNAUTHENTICATED',
        message: expect.stringContaining(text),
      });
    }
  });

  it('without a key id is compared with at most 8 keys', async () => {
    const { issuer, open } = await setUp();
    for (let keys = 1; keys < 8; keys++) issuer.addKey();
    const eighth = issuer.token({}, { kid: undefined });
    issuer.addKey();
    const { verify } = await open();
    expect(await verify(eighth)).toMatchObject(ALICE);
    await expect(verify(issuer.token({}, { kid: undefined }))).rejects.toThrow('invalid signature');
  });

  it('is verified once, and then known until it expires', async () => {
    const { issuer, clock, open } = await setUp();
    const { verifier } = await open();
    const token = issuer.token({ exp: clock.wallMs() / 1_000 + 10 });
    const pending = verifier.verify(token);
    expect(verifier.verify(token)).toBe(pending);
    const identity = await pending;
    clock.advance(9_999);
    expect(verifier.verify(token)).toBe(identity);
    clock.advance(1);
    expect(() => verifier.verify(token)).toThrow('expired');
  });

  it('gets a retryable error if 16 verifications run and 1024 wait', async () => {
    const { verify } = await (await setUp()).open();
    await verify();
    const results = await Promise.allSettled(Array.from({ length: 16 + 1_024 + 1 }, () => verify()));
    expect(results.filter((result) => result.status === 'rejected')).toMatchObject([
      { reason: { code: 'LIMIT_REACHED', retryable: true } },
    ]);
    expect(await verify()).toMatchObject(ALICE);
  });
});

describe('the keys of the issuer', () => {
  it('are fetched for an unknown key id at most every 30 s', async () => {
    const { issuer, clock, open } = await setUp();
    const { verify } = await open({ jwks: `${issuer.url}/keys` });
    await verify();
    issuer.addKey();
    await Promise.all([verify(), verify()]);
    issuer.addKey();
    clock.advance(29_999);
    await expect(verify()).rejects.toThrow('unknown key');
    expect(issuer.requests).toHaveLength(2);
    clock.advance(1);
    expect(await verify()).toMatchObject(ALICE);
  });

  it('are not needed for the start, and stay in use while the issuer is down', async () => {
    const { issuer, clock, open } = await setUp();
    issuer.respond = down;
    const { verify } = await open();
    await expect(verify()).rejects.toMatchObject(UNAVAILABLE);
    issuer.respond = null;
    await clock.run(1_000, REFRESH_MS);
    await issuer.close();
    await clock.run(86_400_000, 1_000);
    expect(await verify()).toMatchObject(ALICE);
  });

  it('serve tokens with a known key while others wait for an issuer that hangs', async () => {
    const { around, issuer, clock, open } = await setUp();
    const { verify } = await open({ jwks: `${issuer.url}/keys` });
    await verify();
    issuer.respond = (response) => response.write('{');
    const waiting = Promise.all(Array.from({ length: 20 }, () => verify(issuer.token({}, { kid: 'new' }))));
    await until(() => issuer.requests.length === 2);
    expect(await verify()).toMatchObject(ALICE);
    clock.advance(5_000);
    await expect(waiting).rejects.toMatchObject(UNAVAILABLE);
    expect(around.warnings.at(-1)).toContain('no complete response within 5000 ms');
  });

  it('are read from a file, where a removed key also revokes cached tokens', async () => {
    const { issuer, clock, files, open } = await setUp();
    const save = () =>
      files.write('keys', Buffer.from(`\ufeff${JSON.stringify(issuer.jwks)}\r\n`, 'utf16le'));
    const { verify } = await open({ jwks: save() });
    const old = issuer.token();
    await verify(old);
    issuer.jwks.keys.shift();
    issuer.addKey();
    save();
    await clock.run(10_000, 10_000);
    await expect(verify(old)).rejects.toThrow('unknown key');
    expect(await verify()).toMatchObject(ALICE);
    expect(issuer.requests).toEqual([]);
  });

  it('are requested without the token from a server that only the discovery document names', async () => {
    const { issuer, files, open } = await setUp();
    const { issuer: other } = await setUp();
    issuer.discovery = { jwks_uri: `${other.url}/keys` };
    const { verify } = await open({ tokenFile: files.write('token', 'secret') });
    await verify(other.token({ iss: issuer.url }));
    expect(issuer.requests[0]?.authorization).toBe('Bearer secret');
    expect(other.requests).toEqual([{ path: '/keys', authorization: undefined }]);
  });

  it.each<[string, (response: ServerResponse, url: string) => void]>([
    ['redirects are not followed', (response) => response.writeHead(302, { location: '/keys' }).end()],
    ['check oidc-token-file', (response) => response.writeHead(401).end()],
    ['more than 1048576 bytes', (response) => response.write(Buffer.alloc(2 ** 20 + 1))],
    ['before the response was complete', (response) => response.write('{', () => response.destroy())],
    ['expected JSON', (response) => response.end('<html>')],
    ['names the issuer "other"', (response) => response.end('{"issuer":"other"}')],
    ['jwks_uri', (response, url) => response.end(JSON.stringify({ issuer: url }))],
    [
      'expected an https URL',
      (response, url) =>
        response.end(JSON.stringify({ issuer: url, jwks_uri: url.replace('https', 'http') })),
    ],
  ])('are not taken from a bad response: %s', async (text, respond) => {
    const { around, issuer, open } = await setUp('https');
    issuer.respond = (response) => respond(response, issuer.url);
    await expect((await open()).verify()).rejects.toMatchObject(UNAVAILABLE);
    expect(around.warnings).toEqual([expect.stringContaining(text)]);
    expect(issuer.requests).toHaveLength(1);
  });

  it('are not requested from a server with an untrusted certificate', async () => {
    const { around, issuer, open } = await setUp('https');
    await expect((await open({ caFile: '' })).verify()).rejects.toMatchObject(UNAVAILABLE);
    expect(around.warnings[0]).toContain('set oidc-ca');
    expect(issuer.requests).toEqual([]);
  });
});

it('an unusable OIDC setting prevents the start', async () => {
  const { issuer, files, open } = await setUp();
  const text = files.write('text', 'two words');
  // The invalid CA file would end the start before any request, even if the URL were accepted.
  const remote = 'http://127.0.0.1.invalid';
  const cases: [Partial<OidcOptions>, RegExp][] = [
    [{ issuer: remote, caFile: text }, /^oidc-issuer: expected an https URL/],
    [{ jwks: remote, caFile: text }, /^oidc-jwks: expected an https URL/],
    [{ jwks: issuer.url.replace('//', '//user:secret@') }, /^oidc-jwks: .* without user and password/],
    [{ jwks: `${text}.missing` }, /^oidc-jwks = .*does not exist$/],
    [{ jwks: text }, /^oidc-jwks = .*expected JSON$/],
    [{ jwks: files.write('null', 'null') }, /expected a JSON Web Key Set/],
    [{ jwks: files.write('symmetric', '{"keys":[null,{"kty":"oct"}]}') }, /no RSA, EC or OKP key/],
    [{ jwks: files.write('private', '{"keys":[{"kty":"EC","d":"x"}]}') }, /found a private key/],
    [{ caFile: text }, /^oidc-ca = .*PEM format$/],
    [{ tokenFile: text }, /^oidc-token-file = .*one line with a token$/],
  ];
  for (const [options, message] of cases) await expect(open(options)).rejects.toThrow(message);
});
