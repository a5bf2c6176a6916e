/** The proxy for requests to the issuer, by the environment variables `https_proxy` and `no_proxy`. */
import { once } from 'node:events';
import { type IncomingMessage, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { BlockList, isIP, type Socket } from 'node:net';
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

export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}

/** Opens a tunnel to the server of `url` (RFC 9110, 9.3.6). No error contains `proxy`, which can have a password. */
export async function openTunnel(proxy: string, url: URL, signal: AbortSignal): Promise<Socket> {
  const text = proxy.includes('://') ? proxy : `http://${proxy}`;
  if (!/^https?:/i.test(text) || !URL.canParse(text)) throw new Error('expected an http or https URL');
  const { protocol, hostname, port, username, password } = new URL(text);
  const host = withoutBrackets(hostname);
  const target = `${url.hostname}:${url.port || 443}`;
  const basic = Buffer.from(percentDecode(`${username}:${password}`)).toString('base64');
  const request = (protocol === 'https:' ? requestHttps : requestHttp)({
    host,
    port,
    // The default would be the name in the header Host.
    servername: isIP(host) === 0 ? host : '',
    method: 'CONNECT',
    path: target,
    headers: { host: target, ...(username === '' ? {} : { 'proxy-authorization': `Basic ${basic}` }) },
    agent: false,
    rejectUnauthorized: true,
    signal,
  });
  const [{ statusCode = 0 }, socket] = (await once(request.end(), 'connect')) as [IncomingMessage, Socket];
  if (statusCode >= 200 && statusCode < 300) return socket;
  socket.destroy();
  throw new Error(`the proxy answered CONNECT with status ${statusCode}`);
}
