/** The proxy for requests to the issuer, by the environment variables `https_proxy` and `no_proxy`. */
import type { Agent } from 'node:http';
import { BlockList, isIP } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import type { Environment } from './oidc-options.js';

export function isLoopback({ hostname }: URL): boolean {
  return /^(localhost|\[::1\]|127(\.\d+){3})$/.test(hostname);
}

/** Returns the value of `https_proxy` if it applies to the URL; otherwise ''. Names in lower case take precedence. */
export function proxyFor(url: URL, environment: Environment): string {
  const exceptions = (environment.no_proxy || environment.NO_PROXY || '').toLowerCase().split(/[\s,]+/);
  if (isLoopback(url) || exceptions.some((entry) => covers(entry, url))) return '';
  return environment.https_proxy || environment.HTTPS_PROXY || '';
}

/** An entry of `no_proxy` is `*`, a network such as `10.0.0.0/8`, an address, or a domain. The last two can have a port. */
function covers(entry: string, url: URL): boolean {
  if (entry === '*') return true;
  const [, withoutPort = entry, port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (port !== undefined && port !== (url.port || '443')) return false;
  const [name = '', bits] = withoutBrackets(withoutPort).split('/');
  const host = withoutBrackets(url.hostname);
  const version = isIP(host);
  if (version === 0) return name !== '' && `.${host}`.endsWith(`.${name.replace(/^\*?\./, '')}`);
  const [family, bitsMax] = version === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  const prefix = bits ?? String(bitsMax);
  if (isIP(name) !== version || !/^\d+$/.test(prefix) || Number(prefix) > bitsMax) return false;
  const network = new BlockList();
  network.addSubnet(name, Number(prefix), family);
  return network.check(host, family);
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}

/** Returns an agent whose requests use a tunnel. `signal` closes it. No error contains `proxy`, which can have a password. */
export async function tunnelAgent(proxy: string, signal: AbortSignal): Promise<Agent> {
  const text = proxy.includes('://') ? proxy : `http://${proxy}`;
  if (!/^https?:/i.test(text) || !URL.canParse(text)) throw new Error('expected an http or https URL');
  const { origin, username, password } = new URL(text);
  // The library gets no URL with a password: it prints that with DEBUG=*, and rejects a single "%".
  const basic = Buffer.from(percentDecode(`${username}:${password}`)).toString('base64');
  const headers = username === '' ? {} : { 'proxy-authorization': `Basic ${basic}` };
  const { HttpsProxyAgent } = await import('https-proxy-agent');
  const agent = new HttpsProxyAgent(origin, { headers, rejectUnauthorized: true, signal });
  // The library would guess the protocol from a stack trace, which `--stack-trace-limit` can shorten.
  agent.protocol = 'https:';
  return agent;
}
