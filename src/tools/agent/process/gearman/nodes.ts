import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { connect, isIP, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { PATIENCE_MS, TICK_MS } from '../../../../sdk/client/connection/monitor.js';
import { Search } from '../../../../sdk/client/connection/search.js';
import { TlsSettings } from '../../../../sdk/client/connection/tls.js';
import { PACKET_TYPE, packet, REQUEST_MAGIC } from '../../../../server/api/gearman/packets.js';
import { log, messageOf } from '../../launcher/log.js';
import type { Address, GearmanSettings, Secrets } from '../../launcher/messages.js';
import { Candidate } from './fitness.js';

interface Node extends Address {
  /** Connections of relays, each with the number of bytes that it had read when the probes fell silent. */
  readonly sockets: Map<Socket, number>;
  probe?: Socket;
  /** Number of probes since the last answer. They are counted, not timed, so that a stall of this process blames no node. */
  unanswered: number;
}

const CONNECT_MS_MAX = 5_000;
const PROBE_MS = 1_000;
const UNANSWERED_MAX = 10;
const REPEAT_MS = 60_000;
/** Time after a move for which a balancer may still pass new connections to the node that was left. */
const SUSPECT_MS = 10_000;
/** Longest time for which a new connection then waits for a fit node, and the interval of its checks. */
const SEEK_MS_MAX = 700;
const SEEK_MS = 10;
const TLS_CACHE_MS = 10_000;
/** The only request that needs no permission. */
const PROBE = packet(REQUEST_MAGIC, PACKET_TYPE.OPTION_REQ, ['exceptions']);

/** The Gearman ports of the cluster. New connections go to one node until it fails. */
export class Nodes {
  /** Latest error; '' once a node has answered after it. */
  error = '';
  readonly #nodes: readonly Node[];
  readonly #secrets: (() => Promise<Secrets>) | undefined;
  #preferred: number;
  /** Time of the last move, by `performance.now()`. */
  #movedAt = -Infinity;
  #logged = { error: '', until: 0 };
  #tls: { readonly until: number; readonly settings: Promise<TlsSettings> } | undefined;

  constructor({ nodes, hasTls }: GearmanSettings, secrets: () => Promise<Secrets>) {
    this.#nodes = nodes.map((address) => ({ ...address, sockets: new Map(), unanswered: 0 }));
    this.#secrets = hasTls ? secrets : undefined;
    this.#preferred = randomInt(nodes.length);
    setInterval(() => {
      for (const node of this.#nodes) void this.#probe(node);
    }, PROBE_MS).unref();
  }

  /** Tries each node once. Returns undefined if none accepts the connection. */
  async connect(): Promise<Socket | undefined> {
    if (this.#nodes.length === 1 && performance.now() < this.#movedAt + SUSPECT_MS) {
      const search = this.#search(0);
      for (let waitedMs = 0; waitedMs < SEEK_MS_MAX; waitedMs += SEEK_MS) {
        const socket = search();
        if (socket !== undefined) return socket;
        await sleep(SEEK_MS);
      }
    }
    const first = this.#preferred;
    const errors: string[] = [];
    for (const node of [...this.#nodes.slice(first), ...this.#nodes.slice(0, first)]) {
      try {
        return await this.#connectOrReplace(node);
      } catch (error) {
        errors.push(`${nameOf(node)}: ${messageOf(error) || (error as NodeJS.ErrnoException).code}`);
        this.#leave(node);
      }
    }
    this.report(`no node is reachable (${errors.sort().join('; ')})`);
    return undefined;
  }

  /** Returns a function that advances a search, and returns a connection to a fit node that can replace this one. */
  replacementFor(socket: Socket): () => Socket | undefined {
    const search = this.#search(this.#nodes.findIndex(({ sockets }) => sockets.has(socket)));
    return () => {
      const found = search();
      if (found !== undefined) this.#movedAt = performance.now();
      return found;
    };
  }

  /** Logs a repeated error once a minute. */
  report(error: string): void {
    this.error = error;
    if (error === this.#logged.error && performance.now() < this.#logged.until) return;
    this.#logged = { error, until: performance.now() + REPEAT_MS };
    log(`warning: Gearman port: ${error}`);
  }

  #search(from: number): () => Socket | undefined {
    const search = new Search({
      endpoints: this.#nodes.length,
      isListed: false,
      isEncrypted: this.#secrets !== undefined,
      connect: (at) => new Candidate(this.#open(this.#nodes[at]!)),
    });
    return () => {
      const found = search.poll(from, { isUrgent: true });
      if (found === null) return undefined;
      this.#preferred = found.endpoint;
      return this.#adopt(this.#nodes[found.endpoint]!, found.candidate.release());
    };
  }

  /** Connects to the node, or to a fit one while this node is silent. */
  async #connectOrReplace(node: Node): Promise<Socket> {
    const socket = await this.#open(node);
    const search = this.#search(this.#nodes.indexOf(node));
    let replacement: Socket | undefined;
    let silentMs = 0;
    // The resolver of the system has its own time limit.
    let endMs = isIP(node.host) === 0 ? Infinity : CONNECT_MS_MAX;
    socket.once('lookup', () => {
      endMs = silentMs + CONNECT_MS_MAX;
    });
    const timer = setInterval(() => {
      silentMs += TICK_MS;
      // A busy node queues TLS handshakes, and a search would add more of them.
      if (silentMs >= PATIENCE_MS && this.#secrets === undefined) replacement ??= search();
      if (replacement !== undefined || silentMs >= endMs) socket.destroy(new Error('no answer'));
    }, TICK_MS);
    try {
      await once(socket, this.#secrets === undefined ? 'connect' : 'secureConnect');
      return this.#adopt(node, socket);
    } catch (error) {
      if (replacement === undefined) throw error;
      return replacement;
    } finally {
      clearInterval(timer);
    }
  }

  #adopt(node: Node, socket: Socket): Socket {
    node.sockets.set(socket, socket.bytesRead);
    socket.on('error', (error) => this.report(`${nameOf(node)}: ${error.message}`));
    // This listener runs before Node.js ends the other direction.
    socket.prependOnceListener('end', () => {
      if (socket.writableEnded) return;
      this.#leave(node);
      if (socket.bytesRead === 0)
        this.report(`${nameOf(node)} closed a connection without an answer: see the log of the node`);
    });
    return socket.once('close', (hadError) => {
      node.sockets.delete(socket);
      if (hadError) this.#leave(node);
    });
  }

  #leave(node: Node): void {
    if (this.#nodes[this.#preferred] === node) this.#preferred = (this.#preferred + 1) % this.#nodes.length;
  }

  async #open({ host, port }: Address): Promise<Socket> {
    if (this.#secrets === undefined) return connect({ host, port, noDelay: true });
    // A client of a web server may connect for each request, and root reads the files.
    if (this.#tls === undefined || this.#tls.until < performance.now()) {
      const settings = this.#secrets().then(({ tls }) => TlsSettings.of(tls ?? {}));
      this.#tls = { until: performance.now() + TLS_CACHE_MS, settings };
    }
    const options = (await this.#tls.settings).socketOptions(host);
    const servername = isIP(host) === 0 ? host : undefined;
    return connectTls({ ...options, host, port, servername }).setNoDelay();
  }

  /** Ends the connections that `FitnessCheck` has not moved, for example those of running jobs, once their node is silent. */
  async #probe(node: Node): Promise<void> {
    if (node.unanswered === 1)
      for (const socket of node.sockets.keys()) node.sockets.set(socket, socket.bytesRead);
    if (node.unanswered++ === UNANSWERED_MAX) {
      // Behind a balancer, other connections may lead to other nodes than the probe.
      for (const [socket, bytesRead] of node.sockets)
        if (socket.bytesRead === bytesRead) socket.destroy(new Error('no answer'));
    } else if (node.sockets.size > 0) {
      if (node.probe?.destroyed !== false) node.probe = await this.#openProbe(node);
      node.probe?.write(PROBE);
      return;
    }
    node.probe?.destroy();
    node.unanswered = 0;
  }

  async #openProbe(node: Node): Promise<Socket | undefined> {
    const socket = await this.#open(node).catch(() => undefined);
    // A node that rejects the probe, for example at its limit of connections, still serves the others.
    const answered = (): void => {
      node.unanswered = 0;
    };
    return socket
      ?.on('data', answered)
      .on('end', answered)
      .on('error', ({ code = '' }: NodeJS.ErrnoException) => {
        if (!/UNREACH|TIMEDOUT/.test(code)) answered();
      });
  }
}

function nameOf({ host, port }: Address): string {
  return `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;
}
