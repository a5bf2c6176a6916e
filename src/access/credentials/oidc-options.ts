import type { Clock } from '../../base/clock.js';
import type { Log } from '../../base/log.js';

/** The settings `oidc-…`. '': not set. */
export interface OidcOptions {
  readonly issuer: string;
  readonly audience: string;
  /** Path or URL of the key set. '': the discovery document of the issuer names the URL. */
  readonly jwks: string;
  readonly groupsClaim: string;
  readonly caFile: string;
  readonly tokenFile: string;
  readonly clock: Clock;
  readonly log: Log;
}
