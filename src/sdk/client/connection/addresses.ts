import { isIP, isIPv4 } from 'node:net';

/** Address forms of gRPC, e.g. `dns:///n1:7730` or `unix:/run/gearmesh.sock`. */
const GRPC_TARGET = /^(dns|ipv4|ipv6|unix):(?!\d+$)./i;
const HOST_AND_PORT = /^(\[[0-9a-f:.%]+\]|[^\s:/@[\]]+):(\d{1,5})$/i;

/** Returns the endpoints as a new list. Throws TypeError if it is empty or has an invalid address. */
export function endpointList(endpoints: string | readonly string[]): string[] {
  const list = (typeof endpoints === 'string' ? endpoints.split(',') : [...endpoints])
    .map((endpoint) => endpoint.trim())
    .filter((endpoint) => endpoint !== '');
  if (list.length === 0) throw new TypeError('endpoints: at least one host:port is needed');
  for (const endpoint of list) {
    const problem = addressProblem(endpoint);
    if (problem !== null) throw new TypeError(`endpoints: ${problem}`);
  }
  return list;
}

/** Returns why an address is invalid and how to correct it, or null if it is valid. */
export function addressProblem(endpoint: string): string | null {
  if (GRPC_TARGET.test(endpoint)) return null;
  const port = Number(HOST_AND_PORT.exec(endpoint)?.[2] ?? 0);
  if (port >= 1 && port <= 65_535) return null;
  return `'${endpoint}' is not host:port${advice(endpoint)}`;
}

/** Returns the hosts of a valid endpoint, without brackets. Only the forms `ipv4:` and `ipv6:` can have several. */
export function hostsOf(endpoint: string): string[] {
  const scheme = GRPC_TARGET.exec(endpoint)?.[1];
  if (scheme === 'unix') return ['localhost'];
  const list = scheme === undefined ? endpoint : endpoint.replace(/^\w+:(\/\/[^/]*\/)?/, '');
  return list
    .split(',')
    .map((one) => (isIP(one) === 0 ? one.replace(/:\d+$/, '').replace(/^\[|\]$/g, '') : one));
}

/** True if connections to a valid endpoint stay on this machine. */
export function isLoopback(endpoint: string): boolean {
  return hostsOf(endpoint).every(
    (host) => host === 'localhost' || host === '::1' || (isIPv4(host) && host.startsWith('127.')),
  );
}

function advice(endpoint: string): string {
  const url = /^[a-z][a-z0-9+.-]*:\/\/([^/]+)\/*$/i.exec(endpoint)?.[1];
  if (url !== undefined)
    return `: write ${HOST_AND_PORT.test(url) ? url : `${url}:7730`}, without a protocol`;
  if (/^[0-9a-f]*:[0-9a-f:.]*:[0-9a-f.]*$/i.test(endpoint)) {
    return ': write an IPv6 address in brackets, e.g. [::1]:7730';
  }
  if (/^[^\s:/]+:?$/.test(endpoint)) return `: the port is missing, e.g. ${endpoint.replace(':', '')}:7730`;
  return ', with a port from 1 to 65535';
}
