import type { NodeApi } from '../../cluster/node/contract/interface.js';
import type { Remote } from '../../shared/base/wire/remote.js';
import type { CatchUp } from './catch-up.js';
import type { Policy, PolicyOptions } from './policy.js';
import type { Rechecks } from './rechecks.js';
import type { RefusalLog } from './refusal-log.js';
import type { Gate, JwtVerifier } from './types.js';

export interface GateOptions extends PolicyOptions {
  /** The node, without access checks. */
  readonly api: NodeApi;
  readonly jwts: JwtVerifier | null;
  /** NAME in `gearman:NAME`, the principal of Gearman connections without a certificate. '': they are `anonymous`. */
  readonly gearmanPrincipal: string;
}

/** What all callers of a node share. */
export interface GateParts extends GateOptions {
  readonly policy: Policy;
  readonly catchUp: CatchUp;
  readonly rechecks: Rechecks;
  readonly refusals: RefusalLog;
}

/** The connection of a caller. */
export interface Origin {
  readonly port: Parameters<Gate['connect']>[0];
  readonly remote: Remote;
}
