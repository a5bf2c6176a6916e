import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';

export type Environment = Readonly<Record<string, string | undefined>>;

/** The settings `oidc-…`. '': not set. */
export interface OidcOptions {
  readonly issuer: string;
  readonly audience: string;
  /** Path or URL of the key set. '': the discovery document of the issuer names the URL. */
  readonly jwks: string;
  readonly groupsClaim: string;
  readonly caFile: string;
  readonly tokenFile: string;
  /** Variables of the process, which can name a proxy. */
  readonly environment: Environment;
  readonly clock: Clock;
  readonly log: Log;
}
