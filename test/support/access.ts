import type { AccessSource, Scope } from '../../src/cluster/node/contract/access.js';
import type { NodeApi } from '../../src/cluster/node/contract/interface.js';
import { newTokenText, parseToken } from '../../src/cluster/state/access/token-text.js';
import type { AccessTables, Grant, Role, TokenKey } from '../../src/cluster/state/access/types.js';
import { createGate, type GateOptions } from '../../src/server/access/gate.js';
import type { AdminTokens, Gate } from '../../src/server/access/types.js';
import { SILENT_LOG } from '../../src/shared/base/log.js';
import { systemClock } from '../../src/shared/base/time/system-clock.js';
import { systemRandom } from '../../src/shared/common/random.js';

/** The administrator token of `testGate`. */
export const ADMIN_TOKEN = 'administrator-token-of-the-unit-tests';

/** Tokens, grants and scopes that a test sets directly. */
export class MemoryAccessSource implements AccessSource {
  revision = 0;
  /** By default, every lease that is not in `leases` counts as ended. */
  lastLeaseToken = Number.MAX_SAFE_INTEGER;
  /** Scopes by job id, by lease token and by session id. */
  readonly jobs = new Map<string, Scope>();
  readonly leases = new Map<number, Scope>();
  readonly sessions = new Map<number, readonly Scope[]>();
  /** The arguments of `tokenUsed`. */
  readonly used: string[] = [];
  catchUp: AccessSource['catchUp'] = () => Promise.resolve();
  #keys: TokenKey[] = [];
  #grants: Grant[] = [];
  #enforced = false;
  #hasState = true;
  #listener = (): void => {};

  get tables(): AccessTables | null {
    if (!this.#hasState) return null;
    return {
      enforced: this.#enforced,
      hasTokens: this.#keys.length > 0,
      key: (id) => this.#keys.find((key) => key.id === id) ?? null,
      grantsOf: (principal) => this.#grants.filter((grant) => grant.principal === principal),
    };
  }

  /** Returns the text of a new token for the principal `token:NAME`. `expiresWall` is compared with `NodeApi.wallMs`. */
  createToken(name: string, expiresWall = 0): string {
    const text = newTokenText(systemRandom);
    this.#keys.push({ ...parseToken(text)!, name, expiresWall });
    this.#changed();
    return text;
  }

  revokeToken(name: string): void {
    this.#keys = this.#keys.filter((key) => key.name !== name);
    this.ungrant(`token:${name}`);
  }

  grant(principal: string, role: Role, namespace = '*', fn = '*'): void {
    this.#grants.push({ principal, role, namespace, fn });
    this.#changed();
  }

  /** Removes all grants of the principal. */
  ungrant(principal: string): void {
    this.#grants = this.#grants.filter((grant) => grant.principal !== principal);
    this.#changed();
  }

  setEnforced(enforced: boolean): void {
    this.#enforced = enforced;
    this.#changed();
  }

  setHasState(hasState: boolean): void {
    this.#hasState = hasState;
    this.#changed();
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  missingJob(id: string): string {
    return `job ${id} not found`;
  }

  scopeOfJob(namespace: string, id: string): Scope | null {
    const scope = this.jobs.get(id);
    return scope?.namespace === namespace ? scope : null;
  }

  scopeOfLease(token: number): Scope | null {
    return this.leases.get(token) ?? null;
  }

  scopesOfSession(session: number): readonly Scope[] | null {
    return this.sessions.get(session) ?? null;
  }

  namespaceOfSession(session: number): string {
    return this.sessions.get(session)?.[0]?.namespace ?? 'default';
  }

  tokenUsed(name: string): void {
    this.used.push(name);
  }

  #changed(): void {
    this.revision += 1;
    this.#listener();
  }
}

/** Administrator tokens that a test sets directly. At first they consist of `ADMIN_TOKEN`. */
export class MemoryAdminTokens implements AdminTokens {
  #tokens: readonly string[] = [ADMIN_TOKEN];
  #listener = (): void => {};

  set(tokens: readonly string[]): void {
    this.#tokens = tokens;
    this.#listener();
  }

  find(token: string): string | null {
    return this.#tokens.includes(token) ? 'file' : null;
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }
}

/**
 * Returns a real gate over `api`. Its mode is `off` until the source has a token. The option `isConfigured` selects `enforce`,
 * and together with `insecure` it selects `count`.
 */
export function testGate(api: NodeApi, options: Partial<GateOptions> = {}): Gate {
  return createGate({
    api,
    source: new MemoryAccessSource(),
    insecure: false,
    isConfigured: false,
    adminTokens: new MemoryAdminTokens(),
    jwts: null,
    gearmanPrincipal: '',
    clock: systemClock,
    log: SILENT_LOG,
    ...options,
  });
}
