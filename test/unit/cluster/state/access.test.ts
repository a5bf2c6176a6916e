import { beforeEach, describe, expect, it } from 'vitest';
import { auditHash } from '../../../../src/cluster/state/access/audit-hash.js';
import {
  type Actor,
  GRANTS_MAX,
  type Grant,
  type Role,
  TOKENS_MAX,
} from '../../../../src/cluster/state/access/types.js';
import {
  accessContent,
  actorOf,
  callOf,
  changeAccess,
  grantOf,
  keyOf,
  randomAccessChange,
} from './access-fixture.js';
import { CoreFixture, START_WALL } from './fixture.js';

let fixture: CoreFixture;
beforeEach(() => {
  fixture = new CoreFixture();
  fixture.do((b) => b.level(3));
});

const create = (name: string, key: number, lifetimeMs = 0) =>
  changeAccess(fixture, { kind: 'token.create', name, key: keyOf(key), lifetimeMs });
const rotate = (name: string, key: number, overlapMs: number, lifetimeMs: number | null = null) =>
  changeAccess(fixture, { kind: 'token.rotate', name, key: keyOf(key), lifetimeMs, overlapMs });
const revoke = (name: string, actor?: Actor) => changeAccess(fixture, { kind: 'token.revoke', name }, actor);
const grant = (one: Grant) => changeAccess(fixture, { kind: 'grant', grant: one });
const ungrant = (one: Grant) => changeAccess(fixture, { kind: 'ungrant', grant: one });
const expiry = (key: number) => fixture.core.access.key(keyOf(key).id)?.expiresWall;
const records = () => fixture.core.access.audit.list(0, Number.POSITIVE_INFINITY);
const mayChange = (actor: Actor) => revoke('unknown', actor) !== 'PERMISSION_DENIED';

function addRecords(count: number): void {
  fixture.do((b) => {
    for (let i = 0; i < count; i++) b.actor(callOf({ standsAlone: true }));
  });
}

describe('tokens and grants', () => {
  it('add no page until they are used', () => {
    expect([...fixture.core.pageHashes().keys()]).toEqual(['meta', 'nodes', 'dedupe']);
  });

  it('refuse names and key ids in use, unknown objects and invalid fields', () => {
    expect([create('a', 1), create('a', 2), create('b', 1)]).toEqual([1, 'ID_REUSED', 'ID_REUSED']);
    const unknown = grantOf('token:b', 'viewer');
    expect([rotate('b', 2, 0), revoke('b'), grant(unknown), ungrant(unknown)]).toEqual(
      Array(4).fill('NOT_FOUND'),
    );
    expect([
      create('a b', 2),
      create('b', 2, Number.NaN),
      rotate('a', 2, -1),
      grant(grantOf('anonymous', 'admin')),
      grant(grantOf('cert:a', 'owner' as Role)),
    ]).toEqual(Array(5).fill('INVALID_FIELD'));
    expect(fixture.core.access.changes).toBe(1);
  });

  it('keep one replaced key for the overlap, but not beyond its own expiry', () => {
    create('a', 1, 1_000);
    fixture.advance(400);
    rotate('a', 2, 5_000);
    expect([expiry(1), expiry(2)]).toEqual([START_WALL + 1_000, START_WALL + 1_400]);
    rotate('a', 3, 100, 0);
    expect([expiry(1), expiry(2), expiry(3)]).toEqual([undefined, START_WALL + 500, 0]);
    rotate('a', 4, 0);
    expect([expiry(3), expiry(4)]).toEqual([undefined, 0]);
  });

  it('leave no key and no grant to a later token with the name of a revoked one', () => {
    create('a', 1);
    rotate('a', 2, 1_000);
    const [worker, viewer] = [grantOf('token:a', 'worker'), grantOf('token:a', 'viewer')];
    expect([grant(worker), grant(worker), grant(viewer)]).toEqual([1, 0, 1]);
    expect(fixture.core.access.grantsOf('token:a')).toEqual([viewer, worker]);
    revoke('a');
    expect(fixture.core.access.hasTokens).toBe(false);
    create('a', 3);
    expect([expiry(1), expiry(2), fixture.core.access.grantsOf('token:a')]).toEqual([
      undefined,
      undefined,
      [],
    ]);
  });

  it('rule: access in apply - a token needs a valid key and the role admin at the position of the change', () => {
    const withKey = (key: number) => mayChange(actorOf('token:a', keyOf(key).id));
    create('a', 1);
    create('b', 9);
    grant(grantOf('token:a', 'operator'));
    expect(withKey(1)).toBe(false);
    grant(grantOf('token:a', 'admin'));
    rotate('a', 2, 100);
    expect([1, 2, 9].map(withKey)).toEqual([true, true, false]);
    fixture.advance(100);
    expect([1, 2].map(withKey)).toEqual([false, true]);
    revoke('a');
    create('a', 3);
    grant(grantOf('token:a', 'admin'));
    expect([2, 3].map(withKey)).toEqual([false, true]);
  });

  it('accept an administrator through a group until its grant is removed', () => {
    const member = actorOf('oidc:kim', '', ['group:dev', 'group:ops']);
    grant(grantOf('group:ops', 'admin'));
    expect([member, actorOf('oidc:kim'), actorOf('anonymous')].map(mayChange)).toEqual([true, false, false]);
    ungrant(grantOf('group:ops', 'admin'));
    expect(mayChange(member)).toBe(false);
  });

  it('are limited in number', () => {
    fixture.do((b) => {
      for (let n = 1; n <= Math.max(TOKENS_MAX, GRANTS_MAX); n++) {
        b.actor(callOf());
        b.access({ kind: 'token.create', name: `t${n}`, key: keyOf(n), lifetimeMs: 0 });
        b.actor(callOf());
        b.access({ kind: 'grant', grant: grantOf(`token:t${n}`, 'viewer') });
      }
    });
    const addBoth = () => [create('more', 0), grant(grantOf('cert:more', 'viewer'))];
    expect(addBoth()).toEqual(['LIMIT_REACHED', 'LIMIT_REACHED']);
    revoke('t1');
    expect(addBoth()).toEqual([1, 1]);
  });

  it('change in the same way on a replica that is restored before each change', () => {
    for (let i = 0; i < 150; i++) {
      fixture.advance(37);
      const copy = fixture.replica();
      for (const one of [fixture, copy])
        randomAccessChange(one, (i * 31) % 101, (i * 17) % 103, (i * 43) % 107);
      expect(copy.core.stateHash()).toBe(fixture.core.stateHash());
      expect(accessContent(copy.core)).toEqual(accessContent(fixture.core));
    }
    const applied = records().filter(({ outcome }) => outcome === 'OK');
    expect(new Set(applied.map(({ action }) => action)).size).toBe(6);
  });
});

describe('the audit log', () => {
  it('rule: one actor - an actor applies only to the next command of its batch', () => {
    const enforce = { kind: 'enforce', enforced: true } as const;
    fixture.do((b) => {
      b.actor(callOf());
      b.queueDrop('default', 'unknown');
      b.access(enforce);
      b.actor(callOf());
      b.credit(1, 1, 1);
      b.access(enforce);
      b.actor(callOf({ standsAlone: true }));
      b.access(enforce);
      b.actor(callOf());
    });
    fixture.do((b) => b.access(enforce));
    expect(fixture.core.access.enforced).toBe(false);
    expect(records().map(({ outcome }) => outcome)).toEqual(['NOT_FOUND', 'REQUESTED']);
  });

  it('keeps the newest 40 pages as a hash chain', () => {
    addRecords(40 * 256);
    expect(records()[0]).toMatchObject({ number: 1, previous: '', wall: START_WALL });
    fixture = fixture.replica();
    addRecords(1);
    const all = records();
    expect([all[0]!.number, all.length]).toEqual([257, 39 * 256 + 1]);
    expect(all.slice(1).every((record, i) => record.previous === auditHash(all[i]!))).toBe(true);
    expect(fixture.core.access.audit.list(511, 2).map(({ number }) => number)).toEqual([512, 513]);
  });

  it('shortens long texts, and their hash is still valid after a restore', () => {
    const long = '😀'.repeat(5_000);
    fixture.do((b) => b.actor(callOf({ actor: actorOf(long), target: long, standsAlone: true })));
    fixture = fixture.replica();
    const record = records()[0]!;
    expect([record.principal.length, record.target.length]).toEqual([512, 2_560]);
    expect(auditHash(record)).toBe(record.hash);
  });
});

describe('a recovery with damaged pages', () => {
  it.each([/^tokens/, /^grants/])(
    'rule: damaged access - without %s, no token or grant stays, and callers are checked',
    (damaged) => {
      create('boss', 1);
      grant(grantOf('token:boss', 'admin'));
      fixture = fixture.replica(damaged);
      create('stolen', 2);
      expect(revoke('stolen', actorOf('token:boss', keyOf(1).id))).toBe('PERMISSION_DENIED');
      fixture.core.startNewCluster(100, new Uint8Array(0));
      expect(accessContent(fixture.core)).toMatchObject({ enforced: true, tokens: [], grants: [] });
    },
  );

  it.each([/^enforced/, /^audit-end/, /^audit\/1/])(
    'keeps `enforced` and continues the audit chain without %s',
    (damaged) => {
      changeAccess(fixture, { kind: 'enforce', enforced: true });
      addRecords(299);
      const { hash } = records().at(-1)!;
      fixture = fixture.replica(damaged);
      addRecords(1);
      expect(fixture.core.access.enforced).toBe(true);
      expect(records().at(-1)).toMatchObject({ number: 301, previous: hash });
      expect(fixture.replica().core.stateHash()).toBe(fixture.core.stateHash());
    },
  );
});
