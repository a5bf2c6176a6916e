import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';

/** `drop`: the request is neither passed on nor answered. Undefined: the node answers it. */
type Verdict = 'drop' | { status: number; body: string } | undefined;

/** A proxy in front of the HTTP port of a node, until the end of the test. */
export class NodeProxy {
  /** The URL of each request. */
  readonly requests: string[] = [];
  rule: (url: string, incoming: IncomingMessage) => Verdict = () => undefined;
  address = '';

  static async of(node: string): Promise<NodeProxy> {
    const proxy = new NodeProxy();
    const server = createServer((incoming, outgoing) => {
      const { url = '', method, headers } = incoming;
      proxy.requests.push(url);
      const verdict = proxy.rule(url, incoming);
      if (verdict === 'drop') return;
      if (verdict !== undefined) return void outgoing.writeHead(verdict.status).end(verdict.body);
      const passed = request(`http://${node}${url}`, { method, headers }, (answer) =>
        answer.pipe(outgoing.writeHead(answer.statusCode!, answer.headers)),
      );
      incoming.pipe(passed.on('error', () => outgoing.destroy()));
      outgoing.on('close', () => outgoing.writableFinished || passed.destroy());
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    proxy.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    return proxy;
  }
}
