import type { AccessSource } from '../../cluster/node/contract/access.js';
import { ADMIN, ANONYMOUS } from '../../cluster/state/access/types.js';
import type { Log } from '../../shared/base/log.js';
import type { Clock, Timer } from '../../shared/base/time/clock.js';
import type { CatchUp } from './catch-up.js';
import { Rights } from './rights.js';
import type { AccessMode, AdminTokens, Identity } from './types.js';

/** Maximum number of principals whose rights are cached. */
const CACHED_PRINCIPALS_MAX = 1_024;
/** Delay between two attempts to catch up after a restart of the replica. */
const RETRY_MS = 500;

export interface PolicyOptions {
  readonly source: AccessSource;
  readonly insecure: boolean;
  /** True if the configuration of the node asks for access checks. */
  readonly isConfigured: boolean;
  readonly adminTokens: AdminTokens | null;
  readonly clock: Clock;
  readonly log: Log;
}

/** The mode of a node and the rights of its callers. Each read reflects the replica at that moment, also during an apply. */
export class Policy {
  readonly #options: PolicyOptions;
  readonly #catchUp: CatchUp;
  readonly #onChange: () => void;
  readonly #rights = new Map<string, Rights>();
  /** Number of changes that `AccessSource.revision` does not count. */
  #ownChanges = 0;
  #revision = -1;
  #mode: AccessMode | null = null;
  #enforced = false;
  #hasTokens = false;
  #hasState = false;
  /** True from the loss of the state until the replica has caught up. It restarts from a snapshot, which may lack tokens. */
  #isRestarting = false;
  #isConfirming = false;
  #retry: Timer | null = null;
  #isClosed = false;

  /** `onChange` is called after `revision` has increased. */
  constructor(options: PolicyOptions, catchUp: CatchUp, onChange: () => void) {
    this.#options = options;
    this.#catchUp = catchUp;
    this.#onChange = onChange;
    options.source.onChange(() => this.#changed());
    options.adminTokens?.onChange(() => this.#changed());
    this.#refresh();
  }

  /** Decisions stay valid while this number stays the same, unless a credential expires. */
  get revision(): number {
    this.#refresh();
    return this.#revision;
  }

  get mode(): AccessMode {
    this.#refresh();
    return this.#mode!;
  }

  /** See `AccessTables.enforced`. */
  get enforced(): boolean {
    this.#refresh();
    return this.#enforced;
  }

  /** False while the absence of a token or a grant proves nothing. */
  get isComplete(): boolean {
    this.#refresh();
    return this.#hasState && !this.#isRestarting;
  }

  rightsOf({ principal, groups }: Identity): Rights {
    if (principal === ADMIN) return Rights.all;
    this.#refresh();
    const principals = [principal, ...groups];
    const key = JSON.stringify(principals);
    let rights = this.#rights.get(key);
    if (rights === undefined) {
      const { tables } = this.#options.source;
      rights = new Rights(
        principals.flatMap((one) => tables?.grantsOf(one) ?? []),
        principal !== ANONYMOUS,
      );
      if (this.#rights.size >= CACHED_PRINCIPALS_MAX) this.#rights.clear();
      this.#rights.set(key, rights);
    }
    return rights;
  }

  close(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
  }

  #changed(): void {
    if (this.#isClosed) return;
    this.#ownChanges += 1;
    this.#refresh();
    if (this.#isRestarting && this.#hasState && !this.#isConfirming) void this.#confirm();
    this.#onChange();
  }

  #refresh(): void {
    const revision = this.#options.source.revision + this.#ownChanges;
    if (revision === this.#revision) return;
    this.#revision = revision;
    this.#load();
  }

  #load(): void {
    const { source, insecure, isConfigured, log } = this.#options;
    const { tables } = source;
    this.#rights.clear();
    if (tables === null && this.#hasState && this.#mode !== 'off') this.#isRestarting = true;
    this.#hasState = tables !== null;
    this.#enforced = tables?.enforced === true || (this.#isRestarting && this.#enforced);
    this.#hasTokens = tables?.hasTokens === true || (this.#isRestarting && this.#hasTokens);
    let mode: AccessMode = 'off';
    if (isConfigured || this.#hasTokens) mode = insecure ? 'count' : 'enforce';
    if (this.#enforced) mode = 'enforce';
    if (mode === this.#mode) return;
    if (mode === 'off' && this.#mode === null) log.debug('access.mode', { mode }, mode);
    else if (this.#mode === 'enforce') log.warn('access.mode', { mode }, mode);
    else log.info('access.mode', { mode }, mode);
    this.#mode = mode;
  }

  /** Ends `#isRestarting` once the replica has caught up. */
  async #confirm(): Promise<void> {
    this.#isConfirming = true;
    const isCurrent = await this.#catchUp.wait();
    if (this.#isClosed) return;
    if (!isCurrent || this.#options.source.tables === null) {
      this.#retry = this.#options.clock.setTimer(RETRY_MS, () => void this.#confirm());
      return;
    }
    this.#isConfirming = false;
    this.#isRestarting = false;
    this.#changed();
  }
}
