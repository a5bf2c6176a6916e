import type { PortCounts } from '../../shared/tls/types.js';
import { labelled, oneOf, type ScrapedMetric } from './scraped-metric.js';

const MODES = ['enforce', 'count', 'off'];
const DAY_MS = 86_400_000;
const TOKEN_SERIES_MAX = 200;

function perPort(name: string, help: string, field: Exclude<keyof PortCounts, 'port'>): ScrapedMetric {
  return labelled(name, help, 'listener', ({ source }) =>
    source.security().ports.map((one) => [one.port, one[field]]),
  );
}

function perCode(name: string, help: string, field: 'refused' | 'wouldRefuse'): ScrapedMetric {
  return labelled(name, help, 'reason', ({ source }) =>
    source.security().refusals.map((one) => [one.code, one[field]]),
  );
}

/** Leaves out the tokens that need no renewal: those for a single task, and those that expired long ago. */
function perToken(name: string, help: string, field: 'expiresWall' | 'lifetimeMs'): ScrapedMetric {
  return labelled(name, help, 'token', ({ source }) => {
    const oldestWall = source.wallMs() - 7 * DAY_MS;
    return source
      .tokens()
      .filter(({ lifetimeMs, expiresWall }) => lifetimeMs > DAY_MS && expiresWall > oldestWall)
      .sort((a, b) => a.expiresWall - b.expiresWall)
      .slice(0, TOKEN_SERIES_MAX)
      .map((one) => [one.name, one[field] / 1_000]);
  });
}

/** Metrics of TLS and access control. */
export const SECURITY_METRICS: readonly ScrapedMetric[] = [
  perPort(
    'gearmesh_plain_connections',
    'Open connections that this node accepted without TLS. At the HTTP port, probes are among them.',
    'plain',
  ),
  perPort('gearmesh_tls_handshakes_total', 'Completed TLS handshakes of accepted connections.', 'handshakes'),
  perPort(
    'gearmesh_tls_handshakes_failed_total',
    'Connections that were closed before their TLS handshake was complete, including rejected plain text.',
    'failedHandshakes',
  ),
  perPort(
    'gearmesh_tls_handshakes_waiting',
    'Connections that wait for the start of their TLS handshake.',
    'waiting',
  ),
  labelled(
    'gearmesh_tls_certificate_expiry_timestamp_seconds',
    'End of the validity of the certificates in use, by the name of their setting. Absent without TLS.',
    'setting',
    ({ source }) => source.security().expiries.map(({ setting, wall }) => [setting, wall / 1_000]),
  ),
  perToken(
    'gearmesh_access_token_expiry_timestamp_seconds',
    `End of the validity of an API token that was issued for more than a day, until 7 days after that end. Only the ${TOKEN_SERIES_MAX} tokens that expire first have a series.`,
    'expiresWall',
  ),
  perToken(
    'gearmesh_access_token_lifetime_seconds',
    'Duration for which the current secret of an API token was issued, for the same tokens as the expiry.',
    'lifetimeMs',
  ),
  labelled(
    'gearmesh_access_mode',
    'Access mode of this node: 1 for the present mode, 0 for the others.',
    'mode',
    ({ source }) => oneOf(MODES, source.security().mode),
  ),
  perCode(
    'gearmesh_access_refused_total',
    'Calls that this node rejected because of their credential or a missing permission.',
    'refused',
  ),
  perCode(
    'gearmesh_access_would_refuse_total',
    'Access checks that failed, and whose calls this node executed only because it runs with --insecure. A call can have two checks.',
    'wouldRefuse',
  ),
];
