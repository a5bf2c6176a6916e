import { oneOf, type ScrapedMetric } from './scraped-metric.js';
import type { PortReading } from './source.js';

const MODES = ['enforce', 'count', 'off'];

function perPort(
  name: string,
  type: 'gauge' | 'counter',
  help: string,
  field: Exclude<keyof PortReading, 'port'>,
): ScrapedMetric {
  return {
    name,
    type,
    help,
    labels: ['listener'],
    read: ({ source }) =>
      source.security().ports.map((one) => ({ labels: { listener: one.port }, value: one[field] })),
  };
}

function perCode(name: string, help: string, field: 'refused' | 'wouldRefuse'): ScrapedMetric {
  return {
    name,
    type: 'counter',
    help,
    labels: ['reason'],
    read: ({ source }) =>
      source.security().refusals.map((one) => ({ labels: { reason: one.code }, value: one[field] })),
  };
}

/** Metrics of TLS and access control. */
export const SECURITY_METRICS: readonly ScrapedMetric[] = [
  perPort(
    'gearmesh_plain_connections',
    'gauge',
    'Open connections that this node accepted without TLS. At the HTTP port, probes are among them.',
    'plain',
  ),
  perPort(
    'gearmesh_tls_handshakes_total',
    'counter',
    'Completed TLS handshakes of accepted connections.',
    'handshakes',
  ),
  perPort(
    'gearmesh_tls_handshakes_failed_total',
    'counter',
    'Connections that were closed before their TLS handshake was complete, including rejected plain text.',
    'failedHandshakes',
  ),
  perPort(
    'gearmesh_tls_handshakes_waiting',
    'gauge',
    'Connections that wait for the start of their TLS handshake.',
    'waiting',
  ),
  {
    name: 'gearmesh_tls_certificate_expiry_timestamp_seconds',
    type: 'gauge',
    help: 'End of the validity of the certificates in use, by the name of their setting. Absent without TLS.',
    labels: ['setting'],
    read: ({ source }) =>
      source.security().expiries.map(({ setting, wall }) => ({ labels: { setting }, value: wall / 1_000 })),
  },
  {
    name: 'gearmesh_access_mode',
    type: 'gauge',
    help: 'Access mode of this node: 1 for the present mode, 0 for the others.',
    labels: ['mode'],
    read: ({ source }) => oneOf('mode', MODES, source.security().mode),
  },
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
