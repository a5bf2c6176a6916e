import { PERMISSIONS, type Permission } from '../../cluster/node/contract/permissions.js';
import { ADMIN, type Grant, type Role } from '../../cluster/state/access/types.js';
import { matches } from '../../shared/base/text/name-pattern.js';

/** Maximum number of functions for which one `Rights` object caches its decisions. */
const CACHED_FUNCTIONS_MAX = 512;

const NAMES = Object.keys(PERMISSIONS) as Permission[];
/** A set of permissions is a number with one bit for each permission. */
const BITS = new Map(NAMES.map((name, i) => [name, 1 << i]));

/** The permissions that a grant gives for the functions that it matches. */
function permissionsOf({ role, namespace, fn }: Grant): number {
  let bits = 0;
  for (const [name, bit] of BITS) {
    const roles: readonly Role[] = PERMISSIONS[name].roles;
    const isWideEnough = PERMISSIONS[name].scope !== 'cluster' || (namespace === '*' && fn === '*');
    if (isWideEnough && (role === 'admin' || roles.includes(role))) bits |= bit;
  }
  return bits;
}

/** What a fixed set of grants permits. */
export class Rights {
  static readonly none = new Rights([], false);
  static readonly all = new Rights([{ principal: ADMIN, role: 'admin', namespace: '*', fn: '*' }], true);

  readonly grants: readonly Grant[];
  /** The permissions of each element of `grants`. */
  readonly #permissions: readonly number[];
  #somewhere = 0;
  #everywhere = 0;
  /** Permissions by namespace and function. */
  readonly #cache = new Map<string, Map<string, number>>();
  #cached = 0;

  constructor(grants: readonly Grant[], isAuthenticated: boolean) {
    this.grants = grants;
    this.#permissions = grants.map(permissionsOf);
    for (const [i, { namespace, fn }] of grants.entries()) {
      this.#somewhere |= this.#permissions[i]!;
      if (namespace === '*' && fn === '*') this.#everywhere |= this.#permissions[i]!;
    }
    if (isAuthenticated) this.#somewhere |= BITS.get('connect')!;
  }

  /** True if the permission exists for the cluster, or for at least one function. */
  somewhere(permission: Permission): boolean {
    return (this.#somewhere & BITS.get(permission)!) !== 0;
  }

  everywhere(permission: Permission): boolean {
    return (this.#everywhere & BITS.get(permission)!) !== 0;
  }

  allows(permission: Permission, namespace: string, fn: string): boolean {
    const bit = BITS.get(permission)!;
    if ((this.#everywhere & bit) !== 0) return true;
    return (this.#somewhere & bit) !== 0 && (this.#permissionsFor(namespace, fn) & bit) !== 0;
  }

  /** True if the permission exists for at least one function of the namespace. */
  inNamespace(permission: Permission, namespace: string): boolean {
    return this.grantsWith(permission).some((grant) => matches(grant.namespace, namespace));
  }

  /** True if a grant of any role matches the function. */
  sees(namespace: string, fn: string): boolean {
    return this.#permissionsFor(namespace, fn) !== 0;
  }

  grantsWith(permission: Permission): Grant[] {
    const bit = BITS.get(permission)!;
    return this.grants.filter((_, i) => (this.#permissions[i]! & bit) !== 0);
  }

  /** As `allows`, for the rows of a list. It bypasses the cache, which a long list would only displace. */
  filter(permission: Permission): (namespace: string, fn: string) => boolean {
    const grants = this.grantsWith(permission);
    return (namespace, fn) => grants.some((grant) => covers(grant, namespace, fn));
  }

  #permissionsFor(namespace: string, fn: string): number {
    const known = this.#cache.get(namespace)?.get(fn);
    if (known !== undefined) return known;
    let bits = 0;
    for (const [i, grant] of this.grants.entries()) {
      if (covers(grant, namespace, fn)) bits |= this.#permissions[i]!;
    }
    if (++this.#cached % CACHED_FUNCTIONS_MAX === 0) this.#cache.clear();
    this.#cache.set(namespace, (this.#cache.get(namespace) ?? new Map<string, number>()).set(fn, bits));
    return bits;
  }
}

function covers(grant: Grant, namespace: string, fn: string): boolean {
  return matches(grant.namespace, namespace) && matches(grant.fn, fn);
}
