import type {
  AccessGrant,
  AccessServiceService,
  CreateTokenRequest,
  CreateTokenResponse,
  GrantRequest,
  GrantResponse,
  ListAuditRequest,
  ListAuditResponse,
  ListGrantsRequest,
  ListGrantsResponse,
  ListSetUpsRequest,
  ListSetUpsResponse,
  ListTokensRequest,
  ListTokensResponse,
  RecordSetUpRequest,
  RecordSetUpResponse,
  RevokeTokenRequest,
  RevokeTokenResponse,
  RotateTokenRequest,
  RotateTokenResponse,
  SetEnforcedRequest,
  SetEnforcedResponse,
  UngrantRequest,
  UngrantResponse,
} from '../../../../../proto/gen/gearmesh/v1/access.js';
import { grantProblems, principalProblem, tokenNameProblem } from '../../../../cluster/state/access/names.js';
import { type Grant, ROLES } from '../../../../cluster/state/access/types.js';
import { readOptions } from '../../common/checks/read-options.js';
import { Checker, utf8Length } from '../../common/checks/validate.js';
import {
  PROTO_ROLES,
  toAuditRecord,
  toCaller,
  toGrant,
  toIssued,
  toToken,
  toWithdrawal,
} from '../../common/convert/access-convert.js';
import { parsePageToken, toPageToken, toRevision } from '../../common/convert/revision.js';
import type { Deps } from '../../common/deps.js';
import {
  ACCESS_PAGE_DEFAULT,
  ACCESS_PAGE_MAX,
  SET_UP_BYTES_MAX,
  TOKEN_LIFETIME_MS_MAX,
} from '../../common/limits.js';
import type { Handlers } from '../transport/add-service.js';
import type { Call } from '../transport/call.js';

export const accessHandlers: Handlers<typeof AccessServiceService> = {
  createToken,
  rotateToken,
  revokeToken,
  listTokens,
  grant,
  ungrant,
  listGrants,
  setEnforced,
  whoAmI: (deps) => toCaller(deps.caller!.describe()),
  listAudit,
  listSetUps,
  recordSetUp,
};

/** This many records of the largest size fit into a message. */
const SET_UPS_PER_PAGE = 6;

async function createToken(
  deps: Deps,
  request: CreateTokenRequest,
  call: Call,
): Promise<CreateTokenResponse> {
  const checker = new Checker();
  const name = checkTokenName(checker, request.name);
  const lifetimeMs = checker.duration('lifetime', request.lifetime, 0, TOKEN_LIFETIME_MS_MAX, 0);
  checker.throwIfInvalid();
  return toIssued(await deps.api.change('createToken', { name, lifetimeMs }, { signal: call.signal }));
}

async function rotateToken(
  deps: Deps,
  request: RotateTokenRequest,
  call: Call,
): Promise<RotateTokenResponse> {
  const checker = new Checker();
  const name = checkTokenName(checker, request.name);
  const { lifetime, overlap } = request;
  const lifetimeMs =
    lifetime === undefined ? null : checker.duration('lifetime', lifetime, 0, TOKEN_LIFETIME_MS_MAX, 0);
  const overlapMs = checker.duration('overlap', overlap, 0, TOKEN_LIFETIME_MS_MAX, 0);
  checker.throwIfInvalid();
  return toIssued(
    await deps.api.change('rotateToken', { name, lifetimeMs, overlapMs }, { signal: call.signal }),
  );
}

async function revokeToken(
  deps: Deps,
  request: RevokeTokenRequest,
  call: Call,
): Promise<RevokeTokenResponse> {
  const checker = new Checker();
  const name = checkTokenName(checker, request.name);
  checker.throwIfInvalid();
  return toWithdrawal(await deps.api.change('revokeToken', { name }, { signal: call.signal }));
}

async function listTokens(deps: Deps, request: ListTokensRequest, call: Call): Promise<ListTokensResponse> {
  const checker = new Checker();
  const page = checkPage(checker, request, ['tokens']);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  const { items, nextPageToken } = cutPage(await deps.api.access.listTokens(read), page, ({ name }) => name);
  return { tokens: items.map(toToken), nextPageToken };
}

async function grant(deps: Deps, request: GrantRequest, call: Call): Promise<GrantResponse> {
  const { value, revision } = await deps.api.change('grant', validGrant(request.grant), {
    signal: call.signal,
  });
  return { added: value > 0, revision: toRevision(revision) };
}

async function ungrant(deps: Deps, request: UngrantRequest, call: Call): Promise<UngrantResponse> {
  return toWithdrawal(await deps.api.change('ungrant', validGrant(request.grant), { signal: call.signal }));
}

async function listGrants(deps: Deps, request: ListGrantsRequest, call: Call): Promise<ListGrantsResponse> {
  const checker = new Checker();
  const { principal } = request;
  const problem = principal === '' ? null : principalProblem(principal);
  if (problem !== null) checker.add('principal', problem);
  const page = checkPage(checker, request, ['grants', principal]);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  const { items, nextPageToken } = cutPage(
    await deps.api.access.listGrants(principal, read),
    page,
    positionOfGrant,
  );
  return { grants: items.map(toGrant), nextPageToken };
}

async function setEnforced(
  deps: Deps,
  request: SetEnforcedRequest,
  call: Call,
): Promise<SetEnforcedResponse> {
  const checker = new Checker();
  if (request.enforced === undefined) checker.add('enforced', 'is required');
  checker.throwIfInvalid();
  const { revision } = await deps.api.change(
    'setEnforced',
    { enforced: request.enforced! },
    { signal: call.signal },
  );
  return { revision: toRevision(revision) };
}

async function listAudit(deps: Deps, request: ListAuditRequest, call: Call): Promise<ListAuditResponse> {
  const checker = new Checker();
  const size = checkPageSize(checker, request.pageSize);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  const response: ListAuditResponse = { records: [] };
  let bytes = 0;
  for (const record of await deps.api.access.listAudit(request.after, size, read)) {
    response.records.push(toAuditRecord(record));
    bytes += utf8Length(record.principal) + utf8Length(record.target);
    if (bytes > deps.limits.pageBytes) break;
  }
  return response;
}

async function listSetUps(deps: Deps, request: ListSetUpsRequest, call: Call): Promise<ListSetUpsResponse> {
  const checker = new Checker();
  const page = checkPage(checker, { ...request, pageSize: SET_UPS_PER_PAGE }, ['set-ups']);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  const { items, nextPageToken } = cutPage(await deps.api.access.listSetUps(read), page, ({ name }) => name);
  return { setUps: items.map((setUp) => ({ ...setUp, items: [...setUp.items] })), nextPageToken };
}

async function recordSetUp(
  deps: Deps,
  { setUp }: RecordSetUpRequest,
  call: Call,
): Promise<RecordSetUpResponse> {
  const checker = new Checker();
  checker.within('set_up');
  checkTokenName(checker, setUp?.name ?? '');
  const bytes = (setUp?.items ?? []).reduce((sum, item) => sum + 4 + utf8Length(item), 0);
  if (bytes > SET_UP_BYTES_MAX) checker.add('items', `must have at most ${SET_UP_BYTES_MAX} bytes`);
  checker.count('version', setUp?.version ?? 0, 0, Number.MAX_SAFE_INTEGER);
  checker.throwIfInvalid();
  const { value, revision } = await deps.api.change('recordSetUp', setUp!, { signal: call.signal });
  return { version: value, revision: toRevision(revision) };
}

function checkTokenName(checker: Checker, name: string): string {
  const problem = tokenNameProblem(name);
  if (problem !== null) checker.add('name', problem);
  return name;
}

/** Returns the grant of a request with the default patterns. Throws if it is invalid. */
function validGrant(given: AccessGrant | undefined): Grant {
  const checker = new Checker();
  checker.within('grant');
  const role = ROLES.find((name) => PROTO_ROLES[name] === given?.role);
  if (given === undefined || role === undefined) {
    if (given === undefined) checker.add('', 'is required');
    else checker.add('role', `must be one of ${ROLES.join(', ').toUpperCase()}`);
    throw checker.takeError();
  }
  const namespace = given.namespace || (role === 'admin' ? '*' : 'default');
  const complete: Grant = { principal: given.principal, role, namespace, fn: given.function || '*' };
  for (const { field, description } of grantProblems(complete)) checker.add(field, description);
  checker.throwIfInvalid();
  return complete;
}

/** The separator is safe and sorts first: principals and patterns have no control characters. */
function positionOfGrant({ principal, role, namespace, fn }: Grant): string {
  return [principal, PROTO_ROLES[role], namespace, fn].join('\u0000');
}

interface PageRequest {
  /** Filters of the request, for the page token. */
  readonly query: readonly string[];
  /** Position of the last item of the previous page; '' for the first page. */
  readonly after: string;
  readonly size: number;
}

function checkPageSize(checker: Checker, size: number): number {
  return checker.count('page_size', size, 0, ACCESS_PAGE_MAX) || ACCESS_PAGE_DEFAULT;
}

function checkPage(
  checker: Checker,
  request: ListTokensRequest | ListGrantsRequest,
  query: readonly string[],
): PageRequest {
  const after = parsePageToken(query, request.pageToken);
  if (after === null) checker.add('page_token', 'is not a next_page_token of this query');
  return { query, after: after ?? '', size: checkPageSize(checker, request.pageSize) };
}

/** Returns one page of the items, ascending by position. A page token stays valid when items are added or removed. */
function cutPage<T>(
  all: readonly T[],
  { query, after, size }: PageRequest,
  positionOf: (item: T) => string,
): { readonly items: readonly T[]; readonly nextPageToken: string } {
  const rest = all
    .map((item) => ({ item, position: positionOf(item) }))
    .filter(({ position }) => position > after)
    .sort((a, b) => (a.position < b.position ? -1 : 1));
  return {
    items: rest.slice(0, size).map(({ item }) => item),
    nextPageToken: rest.length > size ? toPageToken(query, rest[size - 1]!.position) : '',
  };
}
