import { describe, expect, it } from 'vitest';
import { auditHash } from '../../../src/cluster/state/access/audit-hash.js';
import type { AuditRecord } from '../../../src/cluster/state/access/types.js';
import { ACCESS_RULES, checkAccess } from '../../checker/access/check.js';
import type {
  AccessChange,
  AccessHistory,
  AccessRequest,
  Rejection,
  Stream,
  Success,
} from '../../checker/access/history.js';

type Case = Partial<AccessHistory>;

const PLACE = { key: 'k1', node: 'n1', process: 1 };
const UNANSWERED = { fate: 'unknown', end: null, revision: 0 } as const;
const REFUSED = { fate: 'not-applied', error: 'PERMISSION_DENIED', revision: 0 } as const;

/** A change that takes 10 ms. Its revision equals `begin`. */
function change(begin: number, request: AccessRequest, issued = '', by = 'line-1'): AccessChange {
  const call = { by, node: 'n1', begin, end: begin + 10, fate: 'done', error: '' } as const;
  return { ...request, ...call, address: `host:${begin}`, issued, revision: begin };
}

const MAIL = { token: 'app', role: 'submitter', fn: 'mail' } as const;
/** The start of each history: `k1` may submit to `mail`, and `d1` is an administrator. */
const SETUP = [
  change(10, { action: 'token.create', token: 'app' }, 'k1'),
  change(30, { action: 'grant', ...MAIL }),
  change(50, { action: 'token.create', token: 'deputy' }, 'd1'),
  change(70, { action: 'grant', token: 'deputy', role: 'admin', fn: '*' }),
];
const REVOKE = change(1_000, { action: 'token.revoke', token: 'app' });
const UNGRANT = change(1_000, { action: 'ungrant', ...MAIL });
const DISMISS = change(1_000, { action: 'token.revoke', token: 'deputy' });

const rotate = (lifetimeMs: number, overlapMs: number): AccessChange =>
  change(1_000, { action: 'token.rotate', token: 'app', lifetimeMs, overlapMs }, 'k2');
const guest = (begin: number, by = 'd1'): AccessChange =>
  change(begin, { action: 'token.create', token: 'guest' }, '', by);
/** A change with the revision and the times of `DISMISS`. */
const inEntry = (by: string, token: string): AccessChange => ({
  ...change(1_000, { action: 'token.create', token }, '', by),
  address: `host:${token}`,
});

function read(asOf: number, fields: Partial<Success> = {}): Success {
  return { ...PLACE, activity: 'read', fn: 'mail', asOf, at: asOf + 5, revision: 0, ...fields };
}

/** A read by the administrator, which shows that the node is connected. */
const proof = (asOf: number, fields: Partial<Success> = {}): Success =>
  read(asOf, { key: 'line-1', ...fields });
const submit = (begin: number): Success => read(begin, { activity: 'submit' });
const after = (one: AccessChange, ...successes: Success[]): Case => ({ changes: [one], successes });
const watch = (end: number, fn = 'mail'): Stream => ({
  ...PLACE,
  activity: 'read',
  functions: [fn],
  begin: 500,
  end,
});

function openUntil(end: number, one: AccessChange, ...successes: Success[]): Case {
  return { changes: [one], successes, streams: [watch(end)] };
}

function rejected(one: AccessChange, at: number, fields: Partial<Rejection> = {}): Case {
  return { changes: [one], rejections: [{ ...PLACE, at, error: 'UNAUTHENTICATED', ...fields }] };
}

function auditOf(applied: readonly AccessChange[]): AuditRecord[] {
  let previous = '';
  return [...SETUP, ...applied].map((one, i) => {
    const { action, address, token, by: credential } = one;
    const target =
      'role' in one ? `principal=token:${token} role=${one.role} function=${one.fn}` : `name=${token}`;
    const fields = {
      number: i + 1,
      wall: 1,
      principal: 'admin',
      credential,
      address,
      action,
      target,
      outcome: 'OK',
      previous,
    };
    previous = auditHash(fields);
    return { ...fields, hash: previous };
  });
}

function ending(changes: AccessChange[], audit = auditOf(changes), tokens: string[] = []): Case {
  return { changes, finals: [{ node: 'n1', tokens, audit }] };
}

function violatedRules({ changes = [], ...rest }: Case): string[] {
  const empty = { successes: [], rejections: [], streams: [], finals: [], skewMs: 100 };
  return checkAccess({ ...empty, ...rest, changes: [...SETUP, ...changes] }).map(({ rule }) => rule);
}

const CASES: Record<keyof typeof ACCESS_RULES, Record<'rejects' | 'accepts', Record<string, Case>>> = {
  'foreign-function': {
    rejects: {
      'a read of another function': { successes: [read(100, { fn: 'payroll' })] },
      'a job for a caller without the role worker': { successes: [read(100, { activity: 'work' })] },
      'a stream on another function': { streams: [watch(600, 'payroll')] },
    },
    accepts: { 'a granted function': { successes: [read(100), read(100, { key: 'd1', fn: 'payroll' })] } },
  },
  'revoked-read': {
    rejects: {
      'a read after a revocation': after(REVOKE, read(1_011)),
      'a read after a revocation that NOT_FOUND confirmed': after(
        { ...REVOKE, ...REFUSED, error: 'NOT_FOUND' },
        read(1_011),
      ),
      'a read after the loss of the grant': after(UNGRANT, read(1_011)),
      'a read after a rotation': after(rotate(0, 0), read(1_011)),
      'a read after the overlap': after(rotate(0, 500), read(1_611)),
      'a read after the lifetime': after(rotate(500, 0), read(1_611, { key: 'k2' })),
      'an event from a later log position': after(REVOKE, read(500, { at: 1_005, revision: 1_001 })),
    },
    accepts: {
      'a late reply from an old state': after(REVOKE, read(1_005, { at: 5_000, revision: 1_000 })),
      'a read after a revocation without a reply': after({ ...REVOKE, ...UNANSWERED }, read(2_000)),
      'both keys during the overlap': after(rotate(0, 500), read(1_600), read(1_600, { key: 'k2' })),
      'a read that a delayed grant may have permitted': {
        changes: [{ ...SETUP[1]!, ...UNANSWERED }, UNGRANT],
        successes: [read(2_000)],
      },
    },
  },
  'revoked-change': {
    rejects: { 'a submission at a node that has the revocation': after(REVOKE, proof(1_100), submit(1_200)) },
    accepts: {
      'a submission at a node that may be cut off': after(
        REVOKE,
        proof(1_100, { node: 'n2' }),
        submit(1_200),
      ),
    },
  },
  'revoked-administrator': {
    rejects: {
      'an acknowledged change after the revocation': { changes: [DISMISS, guest(1_100)] },
      'an earlier call that is applied after the revocation': ending([
        DISMISS,
        { ...guest(900), ...UNANSWERED },
      ]),
      'a refused change whose token exists': ending(
        [DISMISS, { ...guest(1_100), ...REFUSED }],
        auditOf([DISMISS]),
        ['guest'],
      ),
      'a change behind the revocation in one log entry': ending([DISMISS, inEntry('d1', 'guest')]),
      'a change by a submitter': { changes: [guest(500, 'k1')] },
    },
    accepts: {
      'a change that is applied before the revocation': ending([{ ...guest(1_005), ...UNANSWERED }, DISMISS]),
      'a change between another one and the revocation in one log entry': ending([
        inEntry('line-1', 'other'),
        inEntry('d1', 'guest'),
        DISMISS,
      ]),
      'a late call without an effect': ending(
        [DISMISS, { ...guest(1_100), ...UNANSWERED }],
        auditOf([DISMISS]),
      ),
    },
  },
  'revoked-stream': {
    rejects: {
      'a stream that outlasts a revocation': openUntil(2_200, REVOKE, proof(1_100), proof(2_110)),
      'a stream that outlasts its grant': openUntil(Infinity, UNGRANT, proof(1_100), proof(2_110)),
    },
    accepts: {
      'a stream that ends in time': openUntil(2_100, REVOKE, proof(1_100), proof(2_110)),
      'a stream at a node that was cut off': openUntil(
        5_500,
        REVOKE,
        proof(1_100, { node: 'n2' }),
        proof(5_000),
      ),
      'a stream whose process has died': openUntil(
        Infinity,
        REVOKE,
        proof(1_100),
        proof(2_110, { process: 3 }),
      ),
    },
  },
  'valid-rejected': {
    rejects: {
      'a rejection before the revocation': rejected(REVOKE, 999),
      'a denial before the loss of the grant': rejected(UNGRANT, 999, { error: 'PERMISSION_DENIED' }),
      'a rejection after a refused revocation': rejected({ ...REVOKE, ...REFUSED }, 2_000),
      'UNAUTHENTICATED for a missing grant': rejected(UNGRANT, 2_000),
      'a rejection during the overlap': rejected(rotate(0, 500), 1_399),
      'a rejection of the new key': rejected(rotate(0, 0), 2_000, { key: 'k2' }),
    },
    accepts: {
      'a rejection after a revocation without a reply': rejected({ ...REVOKE, ...UNANSWERED }, 1_001),
      'a denial during the loss of the grant': rejected(UNGRANT, 1_001, { error: 'PERMISSION_DENIED' }),
      'an expiry within the error of the clocks': rejected(rotate(500, 0), 1_400, { key: 'k2' }),
    },
  },
  'audit-record': {
    rejects: {
      'an acknowledged change without a record': ending([REVOKE], auditOf([])),
      'a refused change with the outcome OK': ending([{ ...REVOKE, ...REFUSED }]),
      'a change that was applied twice': ending([{ ...REVOKE, ...UNANSWERED }], auditOf([REVOKE, REVOKE])),
      'a record with another caller': ending([REVOKE], auditOf([{ ...REVOKE, by: 'd1' }])),
      'a record with another token': ending([REVOKE], auditOf([DISMISS])),
    },
    accepts: {
      'a call without a reply and without a record': ending([{ ...REVOKE, ...UNANSWERED }], auditOf([])),
    },
  },
  'audit-chain': {
    rejects: {
      'an altered record': ending(
        [],
        auditOf([]).map((one) => ({ ...one, wall: 2 })),
      ),
      'a missing record': ending([], auditOf([UNGRANT, REVOKE]).toSpliced(-2, 1)),
      'a record of another chain': ending([], [...auditOf([UNGRANT]), auditOf([DISMISS, REVOKE]).at(-1)!]),
    },
    accepts: { 'a complete chain': ending([REVOKE]) },
  },
};

describe.each(Object.keys(ACCESS_RULES) as (keyof typeof CASES)[])('the rule %s', (rule) => {
  it.each(Object.entries(CASES[rule].rejects))('rejects %s', (_, history) => {
    expect(violatedRules(history)).toEqual([rule]);
  });

  it.each(Object.entries(CASES[rule].accepts))('accepts %s', (_, history) => {
    expect(violatedRules(history)).toEqual([]);
  });
});
