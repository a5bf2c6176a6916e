import type { JsonObject } from '@bufbuild/protobuf';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ROLES } from '../../../../../src/cluster/state/access/types.js';
import { ADMIN_TOKEN } from '../../../../support/access.js';
import { tokenView } from './fake-access.js';
import { type GrpcFixture, startGrpcFixture } from './harness.js';

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture({ limits: { pageBytes: 100 } });
});
afterEach(() => fixture.stop());

const call = (method: string, request: JsonObject): Promise<JsonObject> =>
  fixture.caller({ token: ADMIN_TOKEN }).call(`AccessService/${method}`, request);
const second = (n: number): string => `1970-01-01T00:00:0${n}Z`;

const principal = 'token:ci';
const grant = { principal, role: 'ROLE_WORKER' };
const token = {
  name: 'ci',
  id: '0123456789abcdef',
  createdAt: second(1),
  expiresAt: second(2),
  previousExpiresAt: second(3),
};
const ISSUED = { secret: 'secret', token, revision: '0-2' };
const WITHDRAWN = { schedules: [{ namespace: 'shop', function: 'mail', scheduleId: 'S' }], revision: '0-3' };
const ADDED = { added: true, revision: '0-4' };

test.each<[string, JsonObject, unknown[], JsonObject]>([
  ['CreateToken', { name: 'ci' }, ['createToken', { name: 'ci', lifetimeMs: 0 }], ISSUED],
  [
    'CreateToken',
    { name: 'ci', lifetime: '1.5s' },
    ['createToken', { name: 'ci', lifetimeMs: 1_500 }],
    ISSUED,
  ],
  ['RotateToken', { name: 'ci' }, ['rotateToken', { name: 'ci', lifetimeMs: null, overlapMs: 0 }], ISSUED],
  [
    'RotateToken',
    { name: 'ci', lifetime: '0s', overlap: '2s' },
    ['rotateToken', { name: 'ci', lifetimeMs: 0, overlapMs: 2_000 }],
    ISSUED,
  ],
  ['RevokeToken', { name: 'ci' }, ['revokeToken', { name: 'ci' }], WITHDRAWN],
  ['Grant', { grant }, ['grant', { principal, role: 'worker', namespace: 'default', fn: '*' }], ADDED],
  [
    'Grant',
    { grant: { principal, role: 'ROLE_ADMIN' } },
    ['grant', { principal, role: 'admin', namespace: '*', fn: '*' }],
    ADDED,
  ],
  [
    'Ungrant',
    { grant: { ...grant, namespace: 'a', function: 'b*' } },
    ['ungrant', { principal, role: 'worker', namespace: 'a', fn: 'b*' }],
    WITHDRAWN,
  ],
  ['SetEnforced', { enforced: false }, ['setEnforced', { enforced: false }], { revision: '0-5' }],
])('%s passes %j to the node', async (method, request, passed, response) => {
  expect(await call(method, request)).toEqual(response);
  expect(fixture.node.calls).toEqual([passed]);
});

test.each<[string, string, JsonObject]>([
  ['CreateToken', 'name', {}],
  ['CreateToken', 'lifetime', { name: 'ci', lifetime: '-1s' }],
  ['RotateToken', 'overlap', { name: 'ci', overlap: '999999999s' }],
  ['RevokeToken', 'name', { name: 'a\nb' }],
  ['Grant', 'grant', {}],
  ['Grant', 'grant.role', { grant: { principal } }],
  ['Grant', 'grant.role', { grant: { principal, role: 9 } }],
  ['Grant', 'grant.principal', { grant: { ...grant, principal: 'ci' } }],
  ['Grant', 'grant.namespace', { grant: { principal, role: 'ROLE_ADMIN', namespace: 'shop' } }],
  ['Ungrant', 'grant.function', { grant: { ...grant, function: 'a*b' } }],
  ['SetEnforced', 'enforced', {}],
  ['ListTokens', 'page_token', { pageToken: 'x' }],
  ['ListGrants', 'principal', { principal: 'ci' }],
  ['ListAudit', 'page_size', { pageSize: 1_001 }],
])('%s rejects the field %s in %j', async (method, field, request) => {
  await expect(call(method, request)).rejects.toMatchObject({
    code: 'INVALID_FIELD',
    message: expect.stringMatching(`^${field}: `),
  });
  expect(fixture.node.calls).toEqual([]);
});

test('the next page of tokens omits none if tokens of the previous page were revoked', async () => {
  const { access } = fixture.node;
  access.tokens = ['a', 'b', 'c', 'd'].map(tokenView);
  const first = await call('ListTokens', { pageSize: 2 });
  access.tokens.splice(0, 2);
  const last = await call('ListTokens', { pageSize: 2, pageToken: first.nextPageToken! });
  expect([first.tokens, last.tokens].flat()).toMatchObject([...'abcd'].map((name) => ({ name })));
  expect(last.nextPageToken).toBeUndefined();
});

test('a page token of grants is valid only for its principal', async () => {
  fixture.node.access.grants = ROLES.map((role) => ({ principal, role, namespace: '*', fn: '*' }));
  const first = await call('ListGrants', { principal, pageSize: 3 });
  const pageToken = first.nextPageToken!;
  const last = await call('ListGrants', { principal, pageToken });
  expect([first.grants, last.grants].flat()).toMatchObject(
    ROLES.map((role) => ({ role: `ROLE_${role.toUpperCase()}` })),
  );
  await expect(call('ListGrants', { pageToken })).rejects.toThrow('page_token');
});

test('a page of audit records begins after the given number and ends at the limit of bytes', async () => {
  const texts = {
    principal,
    credential: 'c',
    address: 'h:1',
    action: 'grant',
    target: 't'.repeat(60),
    outcome: 'OK',
  };
  fixture.node.access.records = [1, 2, 3, 4].map((number) => ({
    ...texts,
    number,
    wall: 1_000,
    previous: 'p',
    hash: 'h',
  }));
  expect((await call('ListAudit', { after: 1 })).records).toEqual(
    ['2', '3'].map((number) => ({
      ...texts,
      number,
      recordedAt: second(1),
      previousHash: 'p',
      recordHash: 'h',
    })),
  );
});
