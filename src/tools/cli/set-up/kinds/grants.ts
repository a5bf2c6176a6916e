import { grantProblems, TOKEN_PREFIX } from '../../../../cluster/state/access/names.js';
import { GRANTS_MAX, ROLES, type Role } from '../../../../cluster/state/access/types.js';
import type { Grant } from '../../../../sdk/client/index.js';
import { type Path, type Report, Section } from '../../../../server/schedule-file/declaration.js';
import type { Schema } from '../keys.js';
import {
  type Change,
  type Cluster,
  exists,
  ignoreNotFound,
  isCreated,
  type Kind,
  type Names,
  needed,
  type Plan,
  requireRoom,
  type Thing,
} from '../kind.js';
import { NAME_SCHEMA, readNames } from '../names.js';

/** A grant has only names. This value stands for its existence. */
const GRANTED = { '': 'granted' };

const isPattern = (namespace: string): boolean => namespace.endsWith('*');

function grantOf({ names: [namespace, principal, role, fn] }: { names: Names }): Required<Grant> {
  return { principal: principal!, role: role as Role, namespace, function: fn! };
}

/** `isTop`: for the grants at the top of the file, which name their namespaces. */
export function grantSchema(isTop: boolean): Schema {
  const pattern = 'a name, or a prefix followed by "*"';
  const properties = {
    principal: {
      description: 'Caller: token:NAME, cert:NAME, oidc:SUBJECT, group:NAME, gearman:NAME or anonymous.',
      type: 'string',
      pattern: '^(anonymous$|(token|cert|oidc|group|gearman):.)',
    },
    role: { description: 'Role of the caller.', enum: ROLES.filter((role) => isTop || role !== 'admin') },
    ...(isTop && { namespace: { description: `Namespaces of the role: ${pattern}.`, ...NAME_SCHEMA } }),
    function: {
      description: `Functions of the role: ${pattern}, or a list of these. Default: all.`,
      anyOf: [NAME_SCHEMA, { type: 'array', items: NAME_SCHEMA, minItems: 1 }],
    },
  };
  return {
    type: 'object',
    properties,
    required: ['principal', 'role'],
    additionalProperties: false,
    ...(isTop && { anyOf: [{ required: ['namespace'] }, { properties: { role: { const: 'admin' } } }] }),
  };
}

/** Returns one grant for each function. `within`: the namespace in whose section the item is. */
export function readGrants(value: unknown, path: Path, report: Report, within?: string): Thing[] {
  const keys = ['principal', 'role', ...(within === undefined ? ['namespace'] : []), 'function'];
  const section = new Section(value, path, report, keys, ['principal', 'role']);
  const [principal, role] = [section.text('principal'), section.choice('role', ...ROLES)];
  if (principal === undefined || role === undefined) return [];
  if (within !== undefined && (role === 'admin' || isPattern(within))) {
    section.problem('role', 'would apply beyond this namespace: move the grant to the top of the file');
    return [];
  }
  const namespace = within ?? section.text('namespace') ?? '*';
  if (within === undefined && role !== 'admin' && !('namespace' in section.values))
    section.problem('namespace', 'is required: "*" stands for all namespaces');
  const given = section.values.function;
  if (Array.isArray(given) && given.length === 0) section.problem('function', 'is an empty list');
  const functions = Array.isArray(given)
    ? readNames(given, [...path, 'function'], report)
    : [section.text('function') ?? '*'];
  return functions.map((fn) => {
    for (const { field, description } of grantProblems({ principal, role, namespace, fn }))
      section.problem(field, description);
    return { kind: GRANT, names: [namespace, principal, role, fn], values: GRANTED, path };
  });
}

async function checkTokens(
  plan: Plan,
  added: readonly Change[],
  { client, options }: Cluster,
): Promise<void> {
  const ofTokens = added.filter((one) => grantOf(one).principal.startsWith(TOKEN_PREFIX));
  if (ofTokens.length === 0) return;
  const known = new Set((await client.access.listTokens(options)).map(({ name }) => TOKEN_PREFIX + name));
  // The message leaves out the name, which may be a secret that was pasted by mistake.
  const problem = 'is not the name of a token: create the token first, with "gearmesh access token create"';
  for (const change of ofTokens)
    if (!known.has(grantOf(change).principal)) plan.refuse(change, ['principal'], problem, 'NOT_FOUND');
}

async function checkLockout(plan: Plan, { client, options }: Cluster): Promise<void> {
  const admins = plan.of(GRANT).filter((one) => grantOf(one).role === 'admin');
  if (admins.every(({ after }) => exists(after))) return;
  const { principal, groups } = await client.access.whoAmI(options);
  const own = admins.filter((one) => [principal, ...groups].includes(grantOf(one).principal));
  if (own.length === 0 || own.some(({ after }) => exists(after))) return;
  const problem = `is the last grant that makes you (${principal}) an administrator: keep it, or apply the file as another administrator`;
  plan.refuse(own[0]!, [], problem, 'CONFLICT');
}

export const GRANT: Kind = {
  name: 'grant',
  keys: [],
  label: ([, principal, role, fn]) => `grant ${principal} ${role}${fn === '*' ? '' : ` for ${fn}`}`,
  place: ([namespace]) => (isPattern(namespace) ? ['grants'] : ['namespaces', namespace, 'grants']),
  item(thing) {
    const { principal, role, namespace, function: fn } = grantOf(thing);
    const isNamed = isPattern(namespace) && role !== 'admin';
    return { principal, role, ...(isNamed && { namespace }), ...(fn !== '*' && { function: fn }) };
  },
  read: async ({ client, options }, wanted) =>
    (wanted?.length === 0 ? [] : await client.access.listGrants(options)).map((grant) => ({
      names: [grant.namespace, grant.principal, grant.role, grant.function],
      values: GRANTED,
    })),
  async check(plan, cluster) {
    const added = needed(plan, GRANT).filter(isCreated);
    const used = plan.of(GRANT).filter(({ before }) => exists(before)).length;
    requireRoom(plan, added, used, GRANTS_MAX, 'the number of grants of a cluster');
    await checkTokens(plan, added, cluster);
    await checkLockout(plan, cluster);
  },
  /** Additions come first, so that a caller whose grant is replaced keeps its access. */
  steps(plan, { client: { access }, options }) {
    const changes = needed(plan, GRANT);
    return [
      ...changes
        .filter(isCreated)
        .map((change) => ({ change, run: () => access.grant(grantOf(change), options) })),
      ...changes
        .filter((one) => !isCreated(one))
        .map((change) => ({
          change,
          run: () => access.ungrant(grantOf(change), options).catch(ignoreNotFound),
        })),
    ];
  },
};
