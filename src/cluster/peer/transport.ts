import { MalformedBytesError } from '../../shared/base/bytes.js';
import { invariant } from '../../shared/base/invariant.js';
import type { Log } from '../../shared/base/log.js';
import type { Clock, Timer } from '../../shared/base/time/clock.js';
import { showAddress } from '../../shared/base/wire/address.js';
import { doubledMs } from '../../shared/common/doubling.js';
import { type Random, systemRandom } from '../../shared/common/random.js';
import type { PeerTerminator } from '../../shared/tls/types.js';
import { Acceptor } from './acceptor.js';
import { checkAlive, portProblem } from './alive.js';
import { sendAnnouncement } from './announcement.js';
import { CLOSE } from './channel-socket.js';
import type { PeerContext } from './context.js';
import { Dial, type DialResult } from './dialer.js';
import { DEFAULT_PEER_LIMITS, type PeerLimits } from './limits.js';
import { Link, type Sockets, type Tally } from './link.js';
import { LinkRenewal } from './link-renewal.js';
import { Names } from './names.js';
import type { NetworkTransport, PeerCheck, PeerTraffic, TransportOptions } from './options.js';
import {
  type Announcement,
  CHANNELS,
  type Channel,
  type Hello,
  type LostReason,
  type PeerAddress,
  type PeerFrame,
  type PeerHandler,
} from './types.js';

/** Configured peer. Of two nodes, the one whose name sorts first dials the other. */
interface Peer {
  /** The address that is dialled next, one of `addresses`. */
  address: PeerAddress;
  addresses: readonly PeerAddress[];
  /** True if this node dials the peer. */
  readonly dials: boolean;
  dial: Dial | null;
  /** Timer for the next dial. */
  backoff: Timer | null;
  failures: number;
  /** For each address, the text of the last failure that was logged as a warning. A repetition is logged at debug level. */
  readonly loggedTexts: Map<string, string>;
  probes: ((isAlive: boolean) => void)[];
}

/** Minimum interval between two log lines about dropped connections, in milliseconds. */
const DROP_LOG_MS = 1_000;

/** `Transport` over WebSockets. See `types.ts` for the interface and `dialer.ts` for the handshake. */
export class PeerTransport implements NetworkTransport {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #log: Log;
  readonly #limits: PeerLimits;
  readonly #name: string;
  readonly #listen: { readonly host: string; readonly port: number };
  readonly #terminator: PeerTerminator;
  readonly #renewal: LinkRenewal;
  readonly #peers = new Map<string, Peer>();
  readonly #links = new Map<string, Link>();
  readonly #tallies = new Map<string, Record<Channel, Tally>>();
  #context: PeerContext | null = null;
  #acceptor: Acceptor | null = null;
  #hello: Hello | null = null;
  #closed = false;
  #dropped = 0;
  #droppedLogged = 0;
  #dropLoggedMs = Number.NEGATIVE_INFINITY;
  #refused = 0;

  constructor(options: TransportOptions) {
    this.#clock = options.clock;
    this.#random = options.random ?? systemRandom;
    this.#log = options.log;
    this.#name = options.name;
    this.#listen = options.listen;
    this.#terminator = options.terminator;
    this.#renewal = new LinkRenewal({
      clock: this.#clock,
      ownName: this.#name,
      peers: this.#peers,
      links: this.#links,
    });
    this.#limits = { ...DEFAULT_PEER_LIMITS, ...options.limits };
    for (const channel of CHANNELS) {
      const frame = this.#limits.frameBytesMax[channel];
      const queue = this.#limits.queueBytesMax[channel];
      invariant(frame <= queue, 'a queue has room for a frame of the maximum size', {
        channel,
        frame,
        queue,
      });
    }
  }

  get port(): number {
    return this.#acceptor?.port ?? 0;
  }

  get droppedConnections(): number {
    return this.#dropped;
  }

  get refusedFrames(): number {
    return this.#refused;
  }

  async listen(handler: PeerHandler): Promise<void> {
    invariant(this.#context === null, 'listen is called once');
    const context: PeerContext = {
      name: this.#name,
      clock: this.#clock,
      random: this.#random,
      limits: this.#limits,
      log: this.#log,
      terminator: this.#terminator,
      names: new Names(this.#clock),
      handler,
      hostsOf: (name) => this.#peers.get(name)?.addresses.map(({ host }) => host) ?? [],
      ownHello: () => {
        invariant(this.#hello !== null, 'setHello is called before the first connection');
        return this.#hello;
      },
      reportDropped: (remote, reason) => this.#countDrop(remote, reason),
    };
    this.#acceptor = new Acceptor(
      context,
      (hello) => this.#admit(handler, hello),
      (hello, sockets) => this.#onConnected(context, hello, sockets),
    );
    await this.#acceptor.listen(this.#listen.host, this.#listen.port);
    this.#context = context;
    this.#terminator.onCaRemoved(() => this.#onCaRemoved());
    for (const [name, peer] of this.#peers) this.#dial(name, peer);
  }

  setHello(hello: Hello): void {
    const diskChanged = this.#hello !== null && this.#hello.diskId !== hello.diskId;
    this.#hello = hello;
    if (diskChanged) this.#closeAllConnections();
    for (const [name, peer] of this.#peers) if (peer.backoff === null) this.#dial(name, peer);
  }

  /**
   * Closes all connections after a change of the disk id, because peers identify this node by the hello of their
   * connection.
   */
  #closeAllConnections(): void {
    const reason = 'this node changed its disk id';
    this.#acceptor?.endPendingPeers(reason);
    for (const peer of this.#peers.values()) this.#stopDialing(peer);
    for (const link of [...this.#links.values()]) link.end(CLOSE.goingAway, 'closed', reason);
  }

  /** Connection attempts start again at once, because their certificates may have been checked against the removed CA. */
  #onCaRemoved(): void {
    if (this.#closed) return;
    this.#acceptor?.dropWaiting();
    for (const [name, peer] of this.#peers) {
      peer.dial?.abort();
      peer.dial = null;
      this.#dial(name, peer);
    }
    this.#renewal.start();
  }

  setPeers(peers: readonly PeerAddress[]): void {
    const wanted = new Map<string, PeerAddress[]>();
    for (const one of peers) wanted.set(one.name, [...(wanted.get(one.name) ?? []), one]);
    wanted.delete(this.#name);
    for (const [name, peer] of [...this.#peers]) {
      if (wanted.has(name)) continue;
      this.#peers.delete(name);
      this.#stopDialing(peer);
      this.#links.get(name)?.end(CLOSE.goingAway, 'closed', 'the peer was removed from the list of peers');
      this.#tallies.delete(name);
    }
    for (const [name, addresses] of wanted) {
      const address = addresses[0]!;
      const known = this.#peers.get(name);
      if (known !== undefined) {
        if (known.addresses.map(showAddress).join() === addresses.map(showAddress).join()) continue;
        Object.assign(known, { address, addresses });
        known.dial?.abort();
        known.dial = null;
        this.#dial(name, known);
        continue;
      }
      const peer: Peer = {
        address,
        addresses,
        dials: this.#name < name,
        dial: null,
        backoff: null,
        failures: 0,
        loggedTexts: new Map(),
        probes: [],
      };
      this.#peers.set(name, peer);
      this.#dial(name, peer);
    }
  }

  send(to: string, channel: Channel, frame: PeerFrame): boolean {
    const link = this.#links.get(to);
    if (link === undefined) return false;
    const taken = link.send(channel, frame);
    if (!taken) this.#refused++;
    return taken;
  }

  flush(): void {
    for (const link of this.#links.values()) link.flush();
  }

  queued(to: string, channel: Channel): number {
    return this.#links.get(to)?.queued(channel) ?? 0;
  }

  isConnected(name: string): boolean {
    return this.#links.has(name);
  }

  hello(name: string): Hello | null {
    return this.#links.get(name)?.hello ?? null;
  }

  async probe(name: string, timeoutMs: number): Promise<boolean> {
    const link = this.#links.get(name);
    if (link !== undefined) return link.ping(timeoutMs);
    const peer = this.#peers.get(name);
    const context = this.#context;
    if (peer === undefined || context === null || this.#closed) return false;
    if (peer.dials) return this.#probeByDial(name, peer, timeoutMs);
    // The peer dials this node, so this node can only check if the peer's process responds.
    const answers = await Promise.all(peer.addresses.map((one) => checkAlive(context, one, timeoutMs)));
    const answer = answers.includes('alive') ? 'alive' : answers[0]!;
    if (answer === 'alive') return true;
    if (!this.#closed && this.#peers.get(name) === peer && !this.#links.has(name)) {
      context.handler.lost(name, answer);
    }
    return false;
  }

  async refuses(name: string, timeoutMs: number): Promise<boolean> {
    const context = this.#context;
    const peer = this.#peers.get(name);
    if (peer === undefined || context === null || this.#closed) return false;
    const answers = await Promise.all(peer.addresses.map((one) => checkAlive(context, one, timeoutMs)));
    return answers.every((answer) => answer === 'refused');
  }

  get connectedNames(): readonly string[] {
    return [...this.#links.keys()];
  }

  checkPeers(names: readonly string[], timeoutMs: number): Promise<PeerCheck[]> {
    const context = this.#context;
    invariant(context !== null, 'listen is called before a check');
    const check = async ([name, { addresses, loggedTexts }]: [string, Peer]): Promise<PeerCheck> => {
      const problems = await Promise.all(addresses.map((one) => portProblem(context, one, timeoutMs)));
      // A peer that has moved has several addresses, and one that responds is enough.
      const at = Math.max(0, problems.indexOf(null));
      const address = showAddress(addresses[at]!);
      const dialProblem = loggedTexts.get(address) ?? null;
      return {
        name,
        address,
        isConnected: this.isConnected(name),
        portProblem: problems[at] ?? null,
        dialProblem,
      };
    };
    return Promise.all([...this.#peers].filter(([name]) => names.includes(name)).map(check));
  }

  async announce(to: PeerAddress, own: Announcement): Promise<unknown> {
    return this.#context === null || this.#closed ? null : sendAnnouncement(this.#context, to, own);
  }

  traffic(): readonly PeerTraffic[] {
    return [...this.#tallies].flatMap(([peer, tallies]) =>
      CHANNELS.map((channel) => ({ peer, channel, ...tallies[channel] })),
    );
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#renewal.stop();
    for (const peer of this.#peers.values()) this.#stopDialing(peer);
    for (const link of [...this.#links.values()])
      link.end(CLOSE.goingAway, 'closed', 'the node is shutting down');
    await this.#acceptor?.close();
  }

  /** Checks a hello by the rules of the transport, then by those of the node. */
  #admit(handler: PeerHandler, hello: Hello): string | null {
    if (this.#closed) return 'the node is shutting down';
    if (this.#hello === null) return 'the node is starting';
    if (hello.name === this.#name) return `the peer has the same name as this node: ${hello.name}`;
    if (hello.name > this.#name) return `${this.#name} dials ${hello.name}, not the other way round`;
    if (this.#links.size >= this.#limits.linksMax && !this.#links.has(hello.name)) {
      return `the limit of ${this.#limits.linksMax} connected peers is reached (linksMax)`;
    }
    return handler.hello(hello);
  }

  #onConnected(context: PeerContext, hello: Hello, sockets: Sockets): void {
    // A new connection means that the peer has given up the old one, even if its end was not detected here.
    this.#links.get(hello.name)?.end(CLOSE.goingAway, 'closed', 'the peer reconnected');
    let tallies = this.#tallies.get(hello.name);
    if (tallies === undefined) {
      tallies = { control: newTally(), data: newTally(), bulk: newTally() };
      this.#tallies.set(hello.name, tallies);
    }
    const link = new Link(context, hello, sockets, tallies, {
      frame: (from, frame) => this.#onFrame(context, from, frame),
      down: (ended, reason, text) => this.#onLinkDown(context, ended, reason, text),
    });
    this.#links.set(link.name, link);
    const peer = this.#peers.get(link.name);
    peer?.loggedTexts.clear();
    this.#log.info('peer.connected', { peer: link.name, address: hello.peer, version: hello.version });
    if (this.#terminator.hasTls && !link.isEncrypted) this.#log.warn('tls.peer_plain', { peer: link.name });
    context.handler.connected(link.name, hello);
    if (peer !== undefined) settleProbes(peer, link.up);
  }

  /** Passes a frame to the node. A peer that sends invalid content is disconnected and may connect again. */
  #onFrame(context: PeerContext, link: Link, frame: PeerFrame): void {
    try {
      context.handler.frame(link.name, frame);
    } catch (error) {
      if (!(error instanceof MalformedBytesError)) throw error;
      const text = `malformed ${frame.type} frame: ${error.message}`;
      this.#countDrop(link.name, text);
      link.end(CLOSE.malformed, 'closed', text);
    }
  }

  #onLinkDown(context: PeerContext, link: Link, reason: LostReason, text: string): void {
    const { name } = link;
    this.#links.delete(name);
    const peer = this.#peers.get(name);
    if (peer === undefined) this.#tallies.delete(name);
    if (this.#closed) return;
    this.#log.warn('peer.lost', { peer: name, reason, text });
    // A link that ended soon after it was established does not reset the backoff. Otherwise two incompatible nodes would
    // reconnect again and again without a delay.
    const connectedMs = this.#clock.monotonicMs() - link.sinceMs;
    if (peer !== undefined && connectedMs >= this.#limits.backoffMaxMs) peer.failures = 0;
    if (peer !== undefined) this.#scheduleDial(name, peer);
    context.handler.lost(name, reason);
  }

  #dial(name: string, peer: Peer): void {
    const context = this.#context;
    if (context === null || this.#closed || !peer.dials || peer.dial !== null || this.#links.has(name))
      return;
    peer.backoff?.cancel();
    peer.backoff = null;
    const onAlive = (): void => settleProbes(peer, true);
    peer.dial = new Dial(context, peer.address, onAlive, (result) => {
      peer.dial = null;
      this.#onDialEnd(context, name, peer, result);
    });
  }

  #onDialEnd(context: PeerContext, name: string, peer: Peer, result: DialResult): void {
    if (result.ok) {
      this.#onConnected(context, result.hello, result.sockets);
      return;
    }
    peer.failures++;
    const { reason, text } = result;
    const fields = { peer: name, address: showAddress(peer.address), reason, text };
    if (peer.loggedTexts.get(fields.address) === text) this.#log.debug('peer.unreachable', fields);
    else this.#log.warn('peer.unreachable', fields);
    peer.loggedTexts.set(fields.address, text);
    peer.address = peer.addresses[(peer.addresses.indexOf(peer.address) + 1) % peer.addresses.length]!;
    this.#scheduleDial(name, peer);
    settleProbes(peer, false);
    context.handler.lost(name, reason);
  }

  #scheduleDial(name: string, peer: Peer): void {
    if (!peer.dials || this.#closed) return;
    const { backoffMinMs, backoffMaxMs } = this.#limits;
    const delay = doubledMs(backoffMinMs, Math.max(0, peer.failures - 1), backoffMaxMs);
    const half = Math.ceil(delay / 2);
    peer.backoff?.cancel();
    peer.backoff = this.#clock.setTimer(half + this.#random.below(half + 1), () => {
      peer.backoff = null;
      this.#dial(name, peer);
    });
  }

  #stopDialing(peer: Peer): void {
    peer.backoff?.cancel();
    peer.backoff = null;
    peer.dial?.abort();
    peer.dial = null;
    settleProbes(peer, false);
  }

  #probeByDial(name: string, peer: Peer, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(timeoutMs, () => answer(false));
      const answer = (isAlive: boolean) => {
        timer.cancel();
        peer.probes = peer.probes.filter((probe) => probe !== answer);
        resolve(isAlive);
      };
      peer.probes.push(answer);
      this.#dial(name, peer);
    });
  }

  /** Logs at most one line per second, because invalid connections often come in large numbers. */
  #countDrop(remote: string, reason: string): void {
    this.#dropped++;
    const now = this.#clock.monotonicMs();
    if (now - this.#dropLoggedMs < DROP_LOG_MS) return;
    const others = this.#dropped - this.#droppedLogged - 1;
    this.#dropLoggedMs = now;
    this.#droppedLogged = this.#dropped;
    this.#log.warn('peer.dropped', { remote, why: reason, others });
  }
}

function settleProbes(peer: Peer, isAlive: boolean): void {
  for (const answer of peer.probes.splice(0)) answer(isAlive);
}

function newTally(): Tally {
  return { sentBytes: 0, receivedBytes: 0, sentFrames: 0, receivedFrames: 0 };
}
