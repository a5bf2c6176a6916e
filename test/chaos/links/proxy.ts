import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import type { SeededRandom } from '../../simulator/random.js';
import type { Conditions } from './conditions.js';
import { Pipe } from './pipe.js';

/** Addresses of one proxy and of its node. */
export interface ProxyAddresses {
  /** Name of the node behind the proxy. */
  readonly name: string;
  /** Address on which the proxy listens for peers of the node. Port 0: any free port. */
  readonly host: string;
  readonly port: number;
  /** Address on which the node listens. */
  readonly target: { readonly host: string; readonly port: number };
}

export interface ProxyHost {
  readonly conditions: Conditions;
  readonly random: SeededRandom;
  /** Returns the node that connects from this address; null if there is none. */
  readonly nameOf: (address: string) => string | null;
  /** Returns the address from which proxies forward the connections of this node. Packet filters identify the node by it. */
  readonly sourceOf: (name: string) => string;
  /** True if the proxies simulate packet loss; false if a packet filter drops real packets. */
  readonly losesByItself: boolean;
}

/**
 * TCP proxies in front of the nodes' peer ports. Nodes know only the proxies' addresses, so all connections between nodes pass
 * through the proxies.
 */
export class PeerProxies {
  readonly counts = { held: 0, delayed: 0 };
  readonly #host: ProxyHost;
  readonly #servers: Server[] = [];
  readonly #pipes = new Set<Pipe>();
  /** Connections that arrived while a direction between the two nodes was cut. They are forwarded once both directions work. */
  readonly #unanswered = new Set<() => void>();

  constructor(host: ProxyHost) {
    this.#host = host;
    host.conditions.onChange(() => {
      for (const tryForward of [...this.#unanswered]) tryForward();
      for (const pipe of this.#pipes) pipe.flush();
    });
  }

  /** Starts a proxy. Returns its port. */
  async open(addresses: ProxyAddresses): Promise<number> {
    const server = createServer({ allowHalfOpen: false, noDelay: true }, (socket) =>
      this.#accept(addresses, socket),
    );
    server.listen(addresses.port, addresses.host);
    await once(server, 'listening');
    this.#servers.push(server);
    return (server.address() as AddressInfo).port;
  }

  #accept(addresses: ProxyAddresses, socket: Socket): void {
    socket.on('error', () => {}); // 'close' follows
    const from = this.#host.nameOf(socket.remoteAddress ?? '');
    if (from === null) {
      socket.destroy();
      return;
    }
    socket.pause();
    const tryForward = (): void => {
      const { conditions } = this.#host;
      if (conditions.of(from, addresses.name).cut || conditions.of(addresses.name, from).cut) {
        this.counts.held++;
        return;
      }
      this.#unanswered.delete(tryForward);
      if (!socket.destroyed) this.#join(addresses, from, socket);
    };
    this.#unanswered.add(tryForward);
    socket.once('close', () => this.#unanswered.delete(tryForward));
    tryForward();
  }

  #join(addresses: ProxyAddresses, from: string, socket: Socket): void {
    const target = connect({ ...addresses.target, localAddress: this.#host.sourceOf(from), noDelay: true });
    target.on('error', () => {});
    const pipes = [
      this.#pipe(from, addresses.name, socket, target),
      this.#pipe(addresses.name, from, target, socket),
    ];
    let open = 2;
    for (const one of [socket, target]) {
      one.once('close', () => {
        open--;
        if (open === 0) for (const pipe of pipes) this.#pipes.delete(pipe);
      });
    }
    socket.resume();
  }

  #pipe(from: string, to: string, source: Socket, sink: Socket): Pipe {
    const { conditions, random, losesByItself } = this.#host;
    const pipe = new Pipe(source, sink, {
      condition: () => conditions.of(from, to),
      draw: () => random.below(1_000),
      losesByItself,
      counts: this.counts,
    });
    this.#pipes.add(pipe);
    return pipe;
  }

  async close(): Promise<void> {
    for (const server of this.#servers) server.close();
    for (const pipe of this.#pipes) pipe.close();
    this.#pipes.clear();
  }
}
