import { expect, it } from 'vitest';
import { IdentityCache } from '../../../../../src/server/access/credentials/identity-cache.js';
import { Slots } from '../../../../../src/server/access/credentials/slots.js';

it('the cache drops its oldest identities, and counts their groups', () => {
  const cache = new IdentityCache(4);
  const identity = { principal: 'oidc:alice', groups: [], credential: '', expiresWall: 1 };
  for (const digest of ['a', 'b', 'c']) cache.add(digest, identity);
  cache.add('d', { ...identity, groups: ['group:x', 'group:y'] });
  expect(['a', 'b', 'c', 'd'].filter((digest) => cache.get(digest, 0))).toEqual(['c', 'd']);
});

it('a waiting verification starts when a running one ends, even with an error', async () => {
  const slots = new Slots(2, 2);
  const started: ((error: Error) => void)[] = [];
  const runs = Array.from({ length: 5 }, () => slots.run(() => new Promise((_, fail) => started.push(fail))));
  await expect(runs[4]).rejects.toMatchObject({ code: 'LIMIT_REACHED' });
  expect(started).toHaveLength(2);
  started[0]!(new Error('failed'));
  await expect(runs[0]).rejects.toThrow('failed');
  expect(started).toHaveLength(3);
});
