import type { GearmeshError } from '../../shared/model/errors.js';
import { delay } from '../client/connection/backoff.js';
import type { EndpointPool, Opened } from '../client/connection/endpoints.js';

/** Interval between calls of the functions in `token` and `tls` while the credential is about to expire, milliseconds. */
const POLL_MS = 1_000;

/**
 * Waits until there is a newer credential than that of `opened`. The worker keeps its stream meanwhile, so a slow issuer does not
 * use up the grace period of the session. Returns false if the credential is fixed or the signal is aborted. Reports only the
 * first error of the functions.
 */
export async function awaitNextCredential(
  pool: EndpointPool,
  opened: Opened,
  report: (error: GearmeshError) => void,
  signal: AbortSignal,
): Promise<boolean> {
  let errors = 0;
  while (pool.credentials.isRenewable && !signal.aborted) {
    await pool.credentials.refresh().catch((error: GearmeshError) => {
      if (errors++ === 0 && !signal.aborted) report(error);
    });
    if (pool.isOutdated(opened)) {
      pool.retireOutdated();
      return !signal.aborted;
    }
    await delay(POLL_MS, signal);
  }
  return false;
}
