import { once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { type Duplex, pipeline } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { onTestFinished } from 'vitest';
import type { RealNode } from '../support/real-cluster.js';
import type { Tab } from './tab.js';

interface ProxyOptions {
  /** For TLS on both sides: the certificate of the proxy, and the CA of the node. */
  readonly tls?: { readonly cert: string; readonly key: string; readonly ca: string };
  /** Returns further headers for a WebSocket, or null to drop it. */
  admit(): Record<string, string> | null;
}

/** Loads the dashboard of a node from the path `/tools/jobs/` of a proxy. Returns the function that cuts its WebSockets. */
export async function openThroughProxy(
  tab: Tab,
  node: RealNode,
  { tls, admit }: ProxyOptions,
): Promise<() => void> {
  const to = { host: '127.0.0.1', port: Number(node.http.split(':')[1]), ca: tls?.ca };
  const inner = (url = ''): string => /^\/tools\/jobs(\/.*)/.exec(url)?.[1] ?? '/outside';
  const sockets: Duplex[] = [];
  const proxy: http.Server = tls ? https.createServer(tls) : http.createServer();
  proxy.on('request', ({ url, headers }, response) => {
    (tls ? https : http).get({ ...to, path: inner(url), headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
  });
  proxy.on('upgrade', ({ url, headers }, socket) => {
    const added = admit();
    if (added === null) return void socket.destroy();
    sockets.push(socket);
    const upstream = tls ? connectTls(to) : connect(to);
    const lines = Object.entries({ ...headers, ...added }).map((pair) => pair.join(': '));
    upstream.write([`GET ${inner(url)} HTTP/1.1`, ...lines, '', ''].join('\r\n'));
    pipeline(socket, upstream, socket, () => {});
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const host = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  tab.hosts.add(host);
  await tab.page.goto(`${tls ? 'https' : 'http'}://${host}/tools/jobs/`);
  return () => {
    for (const socket of sockets) socket.destroy();
  };
}
