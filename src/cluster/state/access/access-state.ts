import { type Pages, PlainPage } from '../snapshot/page.js';
import { AuditLog } from './audit-log.js';
import { Grants } from './grants.js';
import { TOKEN_PREFIX } from './names.js';
import { PagedMap } from './paged-map.js';
import { SET_UP, type SetUp } from './set-ups.js';
import { ApiTokens, type Token } from './tokens.js';
import type { AccessTables, AuditRecord, Grant, TokenKey } from './types.js';

/** The parts of `AccessState` that a node may read. */
export interface AccessView extends AccessTables {
  /** Number of changes that were applied to this object, without uses of tokens. Node-local. */
  readonly changes: number;
  readonly tokens: Pick<ApiTokens, 'get' | 'all'>;
  readonly grants: Pick<Grants, 'size' | 'all'>;
  readonly audit: Pick<AuditLog, 'list'>;
  readonly setUps: Pick<PagedMap<SetUp>, 'all'>;
}

/** The content of an `AccessState`. */
export interface AccessCopy {
  readonly tokens: readonly Token[];
  readonly grants: readonly Grant[];
  readonly audit: readonly AuditRecord[];
  readonly enforced: boolean;
}

/** Exists while the flag `enforced` is set. The page has no content, so damage to it cannot clear the flag. */
class EnforcedPage extends PlainPage {
  constructor() {
    super('enforced');
  }

  override encode(): void {}
}

/** Tokens, grants, set-ups, the flag `enforced` and the audit log. Parts that are not in use have no pages. */
export class AccessState implements AccessView {
  readonly tokens: ApiTokens;
  readonly grants: Grants;
  readonly audit: AuditLog;
  readonly setUps: PagedMap<SetUp>;
  changes = 0;
  readonly #pages: Pages;
  #enforced: EnforcedPage | null = null;

  constructor(pages: Pages) {
    this.#pages = pages;
    this.tokens = new ApiTokens(pages);
    this.grants = new Grants(pages);
    this.audit = new AuditLog(pages);
    this.setUps = new PagedMap(pages, { kind: 'set-ups', keyOf: ({ name }) => name, row: SET_UP });
  }

  get enforced(): boolean {
    return this.#enforced !== null;
  }

  get hasTokens(): boolean {
    return this.tokens.size > 0;
  }

  key(id: string): TokenKey | null {
    return this.tokens.key(id);
  }

  grantsOf(principal: string): readonly Grant[] {
    return this.grants.of(principal);
  }

  /** `version`: version of the page, if it comes from a snapshot. */
  setEnforced(enforced: boolean, version = this.#pages.index): void {
    if (enforced && this.#enforced === null) {
      this.#enforced = new EnforcedPage();
      this.#pages.restore(this.#enforced, version);
    } else if (!enforced && this.#enforced !== null) {
      this.#pages.drop(this.#enforced);
      this.#enforced = null;
    }
  }

  /**
   * Deletes all tokens and grants and sets `enforced`, after a page of tokens or grants was lost. The remaining ones cannot be
   * trusted, because the replay of the log refuses the revocations of an administrator whose token or grant is missing.
   */
  lockDown(): void {
    this.#deleteTokensAndGrants();
    this.setEnforced(true);
  }

  /** Deletes all tokens with their grants. If there were any, sets `enforced`: the tokens may have kept access control on. */
  dropTokens(): void {
    for (const { name } of this.tokens.all()) {
      this.tokens.delete(name);
      for (const grant of this.grants.of(TOKEN_PREFIX + name)) this.grants.delete(grant);
      this.setEnforced(true);
    }
  }

  copy(): AccessCopy {
    const { tokens, grants, audit, enforced } = this;
    return {
      tokens: tokens.all(),
      grants: grants.all(),
      audit: audit.list(0, Number.POSITIVE_INFINITY),
      enforced,
    };
  }

  replaceBy({ tokens, grants, audit, enforced }: AccessCopy): void {
    this.#deleteTokensAndGrants();
    for (const token of tokens) this.tokens.put(token);
    for (const grant of grants) this.grants.add(grant);
    this.audit.continueWith(audit);
    this.setEnforced(enforced);
  }

  #deleteTokensAndGrants(): void {
    for (const { name } of this.tokens.all()) this.tokens.delete(name);
    for (const grant of this.grants.all()) this.grants.delete(grant);
  }
}
