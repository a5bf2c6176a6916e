import { parseAddress } from '../../shared/base/wire/address.js';
import { choice, count, onOff, text } from './option.js';

/** The entries of `dashboard-hosts`, in lower case. */
export function hostList(value: string): string[] {
  return value === '' ? [] : value.split(',').map((host) => host.trim().toLowerCase());
}

/** The part of `OPTIONS` for the dashboard and the HTTP API. */
export const DASHBOARD_OPTIONS = {
  'http-open': onOff(false, {
    section: 'Access',
    help: 'Let callers without a credential use the dashboard and /v1 from other machines while access control is not enforced. They can then read and change all jobs. By default, they must connect from 127.0.0.1 or ::1. Metrics and probes are not affected.',
  }),
  dashboard: choice('on', ['on', 'read-only', 'off'], {
    section: 'Dashboard',
    help: 'Dashboard on the HTTP port. With "read-only" it offers no actions. With "off" the page and /live answer 404. The HTTP API below /v1 is not affected.',
  }),
  'dashboard-hosts': text('', {
    section: 'Dashboard',
    placeholder: 'HOST,…',
    expected: 'a list like jobs.example.com,gearmesh:8080, without schemes, paths and wildcards',
    valid: (value) =>
      hostList(value).every((host) => (parseAddress(host) ?? parseAddress(`${host}:80`)) !== undefined),
    help: 'Further host names under which the HTTP port is reached, as they appear in URLs. In plain text, a caller without a credential can use the dashboard and /v1 only if its URL contains one of these names, a name in --advertise-http, localhost or an IP address. Also list the public name of a proxy that replaces the Host header.',
  }),
  // Not a switch, because the flag of a switch can only turn it on.
  'dashboard-payloads': choice('true', ['true', 'false'], {
    section: 'Dashboard',
    help: 'Whether the dashboard shows and searches payloads and results. The HTTP API below /v1 is not affected.',
  }),
  'dashboard-sessions-max': count(64, {
    section: 'Dashboard',
    min: 1,
    max: 512,
    help: 'Maximum number of open dashboard pages at this node. Further pages are asked to try another node.',
  }),
} as const;
