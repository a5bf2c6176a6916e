import { ms } from '../text.js';
import { auditChain, auditRecords, describeChange, recordsOf } from './audit.js';
import type { AccessChange, AccessHistory, FinalAccess, Success } from './history.js';
import { Validity } from './validity.js';

/** Time within which a node ends the streams of a caller after it has received the withdrawal, in milliseconds. */
const STREAM_END_MS = 1_000;

/** The keys of API tokens by id. Any other key belongs to the administrator token, which is always valid. */
type Keys = ReadonlyMap<string, Validity>;

/** The rules by name. Each yields the texts of its violations. */
export const ACCESS_RULES = {
  'foreign-function': foreignFunction,
  'revoked-read': revokedRead,
  'revoked-change': revokedChange,
  'revoked-administrator': revokedAdministrator,
  'revoked-stream': revokedStream,
  'valid-rejected': validRejected,
  'audit-record': auditRecords,
  'audit-chain': auditChain,
} satisfies Record<string, (history: AccessHistory, keys: Keys) => Iterable<string>>;

/** Checks the history of a run with access control. Returns the violations. */
export function checkAccess(history: AccessHistory): { readonly rule: string; readonly text: string }[] {
  const issues = history.changes.filter(({ issued }) => issued !== '');
  const keys: Keys = new Map(issues.map((one) => [one.issued, new Validity(one, history)]));
  return Object.entries(ACCESS_RULES).flatMap(([rule, find]) =>
    Array.from(find(history, keys), (text) => ({ rule, text })),
  );
}

function describe({ key, activity, fn, node, at }: Success): string {
  return `${node} permitted "${activity}" on ${fn} for the key ${key} at ${ms(at)}`;
}

function isChange({ activity }: Success): boolean {
  return activity === 'submit' || activity === 'cancel';
}

/** A caller never succeeds on a function for which its token has no suitable grant. */
function* foreignFunction({ successes, streams }: AccessHistory, keys: Keys): Iterable<string> {
  for (const { key, node, activity, functions, begin } of streams) {
    const foreign = functions.find((fn) => keys.get(key)?.endOf(activity, fn) === null);
    if (foreign !== undefined)
      yield `${node} opened a stream ("${activity}") on ${foreign} for the key ${key} at ${ms(begin)}, although its token never had a grant for that`;
  }
  for (const one of successes) {
    if (keys.get(one.key)?.endOf(one.activity, one.fn) === null)
      yield `${describe(one)}, although its token never had a grant for that`;
  }
}

/** A caller receives nothing from a state that contains the end of its permission. */
function* revokedRead({ successes }: AccessHistory, keys: Keys): Iterable<string> {
  for (const one of successes) {
    const end = isChange(one) ? null : keys.get(one.key)?.endOf(one.activity, one.fn);
    if (end && (one.asOf > end.at || one.revision > end.revision))
      yield `${describe(one)}, from a state after the end of this permission (confirmed at ${ms(end.at)})`;
  }
}

/** A node accepts changes of jobs only until it has received the withdrawal. A restart does not undo that. */
function* revokedChange({ successes }: AccessHistory, keys: Keys): Iterable<string> {
  for (const one of successes) {
    const end = isChange(one) ? keys.get(one.key)?.endOf(one.activity, one.fn) : null;
    if (!end || one.asOf <= end.at) continue;
    const proof = successes.find(({ node, asOf }) => node === one.node && asOf > end.at);
    if (proof !== undefined && proof.at < one.asOf)
      yield `${describe(one)}, although the node had the end of this permission by ${ms(proof.at)}`;
  }
}

/** No change of access takes effect after its caller has lost the role, even if a node accepted the call earlier. */
function* revokedAdministrator({ changes, finals }: AccessHistory, keys: Keys): Iterable<string> {
  for (const change of changes) {
    const end = keys.get(change.by)?.endOf('manage', '*');
    if (end === undefined) continue;
    const isLate = end === null || change.begin > end.at || change.revision > end.revision;
    const own = changes.find(({ issued }) => issued === change.by)?.token;
    // One log entry can contain the withdrawal and any other changes.
    const withdrawal = changes.find(
      ({ token, revision, end: at }) => token === own && revision === end?.revision && at === end.at,
    );
    const isWrong = isLate
      ? change.fate === 'done' || finals.some((final) => shows(final, change))
      : withdrawal !== undefined && finals.some((final) => isRecordedAfter(final, change, withdrawal));
    if (isWrong) yield `${describeChange(change)} took effect although its caller was no administrator then`;
  }
}

function shows(final: FinalAccess, change: AccessChange): boolean {
  const isCreated = change.action === 'token.create' && final.tokens.includes(change.token);
  return isCreated || recordsOf(change, final).length > 0;
}

function isRecordedAfter(final: FinalAccess, change: AccessChange, other: AccessChange): boolean {
  return (recordsOf(change, final)[0]?.number ?? 0) > (recordsOf(other, final)[0]?.number ?? Infinity);
}

/**
 * A connected node ends a stream within `STREAM_END_MS`. Two replies to any callers prove the connection: the first shows that
 * the node has the withdrawal, and the second that it still works after the time limit.
 */
function* revokedStream({ streams, successes }: AccessHistory, keys: Keys): Iterable<string> {
  for (const { key, node, process, activity, functions, begin, end } of streams) {
    const validity = keys.get(key);
    if (validity === undefined) continue;
    const ends = functions.map((fn) => validity.endOf(activity, fn)?.at ?? Infinity);
    const since = Math.max(begin, Math.min(validity.end.at, ...ends));
    if (end <= since + STREAM_END_MS) continue;
    const provenAt = (time: number): number =>
      successes.find((one) => one.asOf > time && one.node === node && one.process === process)?.at ??
      Infinity;
    const received = provenAt(since);
    const stillOpen = provenAt(received + STREAM_END_MS);
    if (stillOpen < end)
      yield `a stream ("${activity}") of the key ${key} was open at ${ms(stillOpen)}, although ${node} had the end of its permission by ${ms(received)}`;
  }
}

/** A valid caller is never rejected, not even by a node that lags or has just started. */
function* validRejected({ rejections }: AccessHistory, keys: Keys): Iterable<string> {
  for (const { key, node, at, error } of rejections) {
    const until = keys.get(key)?.[error === 'UNAUTHENTICATED' ? 'validUntil' : 'grantedUntil'] ?? Infinity;
    if (at < until) yield `${node} rejected the valid key ${key} with ${error} at ${ms(at)}`;
  }
}
