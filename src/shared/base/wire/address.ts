export interface Address {
  readonly host: string;
  readonly port: number;
}

const HOST = /^[A-Za-z0-9_]([A-Za-z0-9._-]*[A-Za-z0-9])?$/;
const HOST_V6 = /^[0-9A-Fa-f:.]+(%[A-Za-z0-9]+)?$/;

/** Parses `host:port`, with IPv6 addresses in brackets. Returns undefined for other text. */
export function parseAddress(value: string): Address | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(value);
  if (match === null) return undefined;
  const [, v6, host = '', digits] = match;
  const port = Number(digits);
  if (port < 1 || port > 65_535) return undefined;
  if (v6 !== undefined) return HOST_V6.test(v6) && v6.includes(':') ? { host: v6, port } : undefined;
  return HOST.test(host) && host.length <= 253 ? { host, port } : undefined;
}

export function showAddress(address: Address): string {
  return address.host.includes(':') ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`;
}
