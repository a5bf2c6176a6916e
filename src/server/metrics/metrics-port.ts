/** The port for metrics of the processes that are not nodes: the agent and the relay. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { Registry } from 'prom-client';
import type { Address } from '../../shared/base/wire/address.js';
import { isFromBrowser } from '../../shared/base/wire/from-browser.js';

/** Hosts that a foreign web page cannot have, whereas its own name can be made to resolve to this machine. */
const LITERAL_HOST = /^(localhost|[\d.]+|\[[\da-f:.]+\])(:\d+)?$/i;
const CONNECTIONS_MAX = 32;
const IDLE_MS = 30_000;

/** Serves `/metrics`. `read` must not reject. Rejects if the address cannot be used. */
export async function serveRegistry(address: Address, read: () => Promise<Registry>): Promise<Server> {
  const server = createServer(async (request, response) => {
    if (request.url?.split('?')[0] !== '/metrics') {
      response.writeHead(404).end('not found: use /metrics\n');
      return;
    }
    if (isFromBrowser(request) && !LITERAL_HOST.test(request.headers.host ?? '')) {
      response.writeHead(403).end('in a browser, use an IP address or localhost\n');
      return;
    }
    const registry = await read();
    response.setHeader('content-type', registry.contentType).end(await registry.metrics());
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.setTimeout(IDLE_MS).listen(address), 'listening');
  return server;
}
