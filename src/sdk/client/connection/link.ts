import type { EventEmitter } from 'node:events';
import { type ChannelOptions, Client, connectivityState, Metadata } from '@grpc/grpc-js';
import { FitnessServiceService } from '../../../../proto/gen/gearmesh/v1/fitness.js';
import { closedError } from '../../../shared/model/errors.js';
import { closeChannel, isClosed, isReady, tryToConnect, whenReady } from './channel.js';
import { CHANNEL_OPTIONS, usesProxy } from './channel-options.js';
import { ConnectError, type ConnectFailure, connectFailureOf } from './connect-error.js';
import type { Credentials } from './credentials.js';
import { Handshakes, type Twin } from './handshakes.js';
import { Keepalive } from './keepalive.js';
import { withLateCancel } from './late-cancel.js';
import { type Fitness, Monitor, PATIENCE_MS, type Reports, TICK_MS, type Waiting } from './monitor.js';
import { type Goal, HANDSHAKE_MS } from './search.js';
import { type SharedCall, SharedCalls } from './shared-calls.js';
import { SlowName } from './slow-name.js';
import type { Method, Stream, Transfer } from './stream.js';
import { timerMs } from './timers.js';
import { TlsSettings } from './tls.js';
import { TransferLines } from './websocket-lines.js';
import { type StreamHost, WebSocketStream } from './websocket-stream.js';

export interface PoolOptions {
  /** `host:port` of the endpoints. */
  readonly endpoints: readonly string[];
  /** True: each pool tries the endpoints in a random order of its own. Otherwise it keeps the given order. */
  readonly isShuffled?: boolean;
  readonly credentials: Credentials;
  /** Channel options that override those of the SDK. */
  readonly channelOptions: ChannelOptions;
  /** Time limit for connecting to an endpoint, milliseconds. */
  readonly connectTimeoutMs: number;
  /** Time for which every endpoint may refuse connections before a call fails, milliseconds. Default: no limit. */
  readonly refusedMs?: number | undefined;
  /** Maximum number of long-running calls per connection, see `Link.hasRoom`. Default 900. */
  readonly callsPerConnection?: number | undefined;
  /** True if calls leave a silent node as soon as another node is fit. */
  readonly seeksFitNode?: boolean;
  /** True if streams use WebSockets at nodes that offer them. */
  readonly allowsWebSockets?: boolean;
}

/**
 * Default limit of long-running calls per connection. A connection supports 1,000 concurrent calls; further ones wait without an
 * error. The remaining 100 are reserved for short calls.
 */
const LONG_CALLS_MAX = 900;

/** Time without an answer to a TLS handshake at a single address, after which a calm search begins, milliseconds. */
const HEDGE_MS = 1_000;
/** Time for which a look-up of a name continues after `connectTimeoutMs`, milliseconds. The resolver of the system gives up earlier. */
const LOOK_UP_MS = 120_000;
/** Time without an answer after which attempts in plain text continue too, because the node or the line may be slow, milliseconds. */
const SLOW_MS = 3_000;
/** Time without a call after which the connection beside a WebSocket closes, so that a node has room for as many clients, milliseconds. */
const UNUSED_MS = 5_000;

/** State of one connection of a link. */
interface Usage {
  readonly credentials: Credentials;
  /** Certificates with which the connection was opened. */
  readonly tls: TlsSettings | null;
  readonly handshakes: Handshakes;
  readonly keepalive: Keepalive;
  readonly monitor: Monitor;
  /** Null if each call must be one of gRPC. */
  readonly shared: SharedCalls | null;
  readonly lines: TransferLines;
  /** Number of open long-running calls. */
  longCalls: number;
  /** True if the link no longer offers the connection. */
  isRetired: boolean;
  unusedTimer?: NodeJS.Timeout;
}

const usages = new WeakMap<Client, Usage>();

/**
 * Returns the headers for a call on this connection. Throws a temporary error if the connection was closed while the caller
 * waited, for example between an upload and its submission. grpc-js would throw a plain Error.
 */
export function metadataFor(client: Client): Metadata {
  if (isClosed(client)) throw new ConnectError('the connection was closed before the call', false);
  return usages.get(client)?.credentials.metadata() ?? new Metadata();
}

/** Undefined for a connection that belongs to no link. */
export function monitorOf(client: Client): Monitor | undefined {
  return usages.get(client)?.monitor;
}

/** See `SharedCalls.begin`. */
export function shareCall<Q, R>(
  client: Client,
  method: Method<Q, R>,
  request: Buffer,
  timeoutMs = 0,
): SharedCall<R> | null {
  return usages.get(client)?.shared?.begin(method, request, metadataFor(client), timeoutMs) ?? null;
}

/** Null if the channel is not ready, because a call would make it connect. */
function watchFitness(client: Client): Reports | null {
  if (!isReady(client)) return null;
  const { path, requestSerialize, responseDeserialize } = FitnessServiceService.watchFitness;
  return client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, {}, metadataFor(client));
}

function grpcStream<Q, R>(
  client: Client,
  method: Method<Q, R>,
  metadata: Metadata,
  isWaiting?: Waiting | null,
): Transfer<Q> {
  const { monitor, keepalive } = usages.get(client)!;
  const { path, requestSerialize, responseDeserialize } = method;
  const call = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadata);
  call.on('error', () => {}); // the 'status' event always follows, with the same error
  // The status would overtake the messages that wait in a paused call.
  call.on('status', () => {
    while (call.isPaused() && call.read() !== null);
  });
  if (isWaiting !== null) monitor.add(call, isWaiting);
  return Object.assign(call, { monitor, liveBytes: () => keepalive.liveBytes });
}

/** A connection of a search. */
export interface Probe {
  readonly fitness: Fitness;
  close(): void;
  /** Offers the connection for the next calls of its link, unless the link already has one to this node. */
  adopt(patienceMs: number): void;
}

/** Advances the search for a fit node, and returns true once the connection group has a connection to one. */
type Replace = (goal: Goal, patienceMs: number) => boolean;

function closeClient(client: Client): void {
  clearTimeout(usages.get(client)!.unusedTimer);
  usages.get(client)!.lines.close();
  monitorOf(client)!.stop();
  usages.get(client)!.shared?.retire();
  closeChannel(client);
}

/** True if the certificates have changed since the connection was opened. */
export function hasOldCertificates(client: Client): boolean {
  const { tls, credentials } = usages.get(client)!;
  return tls !== credentials.tls;
}

/** Counts a long-running call until it ends. Call this in the same turn of the event loop as `hasRoom`. */
export function countLongCall(client: Client, call: EventEmitter): void {
  const usage = usages.get(client);
  if (usage === undefined) return;
  usage.longCalls++;
  call.once('status', () => {
    usage.longCalls--;
    if (usage.isRetired) closeIfUnused(client, usage);
  });
}

/** Waits for the end of the turn, because the call that uses an upload follows it on the same connection. Open calls continue. */
function closeIfUnused(client: Client, usage: Usage): void {
  setImmediate(() => {
    if (usage.longCalls === 0) closeClient(client);
  });
}

/**
 * HTTP/2 connections to one endpoint. A further connection is opened when all others have reached their limit of
 * long-running calls.
 */
export class Link {
  readonly address: string;
  readonly #options: PoolOptions;
  readonly #replace: Replace;
  readonly #longCallsMax: number;
  readonly #clients: Client[] = [];
  readonly #name: SlowName;
  #dialing: Promise<Client> | null = null;
  /** Result for the present callers of `open`. It settles like `#dialing`, unless `#endWait` rejects it earlier. */
  #opening: Promise<Client> | null = null;
  #endWait: ((error: Error) => void) | null = null;
  /** Connection that is being opened. It is not in `#clients`. */
  #connecting: Client | null = null;
  /** Time for which attempts to connect have had no answer, milliseconds. */
  #silentMs = 0;
  #closed = false;

  constructor(address: string, options: PoolOptions, replace: Replace = () => false) {
    this.#replace = replace;
    this.address = address;
    this.#name = new SlowName(address);
    this.#options = options;
    this.#longCallsMax = options.callsPerConnection ?? LONG_CALLS_MAX;
  }

  /** A connected client that has room for a long-running call, or null. */
  get connected(): Client | null {
    for (const client of this.#clients) if (isReady(client) && this.hasRoom(client)) return client;
    return null;
  }

  /**
   * True if another long-running call can start on this connection. Check it again right before the call, because
   * other callers share the connection.
   */
  hasRoom(client: Client): boolean {
    return usages.get(client)!.longCalls < this.#longCallsMax;
  }

  /** Returns a connected client. Rejects with CONNECTION_FAILED, CREDENTIALS_FAILED or CLOSED; then nothing was sent. */
  open(): Promise<Client> {
    const client = this.connected;
    if (client !== null) return Promise.resolve(client);
    this.#opening ??= new Promise<Client>((resolve, reject) => {
      this.#endWait = reject;
      this.#dialing ??= this.#dial().finally(() => {
        this.#dialing = null;
      });
      this.#dialing.then(resolve, reject);
    }).finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  /** Opens a stream at the node of `client`. It can move to another node (see `callOnce`) while `isWaiting` returns true. Default: always. */
  duplex<Q, R>(client: Client, method: Method<Q, R>, isWaiting?: Waiting): Stream<Q> {
    const metadata = metadataFor(client);
    const twin = this.#twin(client);
    if (twin === null) return grpcStream(client, method, metadata, isWaiting);
    const opened = (): void => this.#retireWhenUnused(client);
    return this.#webSocket(client, method, metadata, twin.giveUp, { twin, isWaiting, opened });
  }

  /**
   * Opens an upload or download, as a long-running call. Unless it `isRepeatable`, it never moves, and gets a new WebSocket, because
   * the node may just be closing a used one.
   */
  transfer<Q, R>(client: Client, method: Method<Q, R>, isRepeatable: boolean): Transfer<Q> {
    const { lines } = usages.get(client)!;
    const metadata = metadataFor(client);
    const key = `${method.path} ${metadata.get('authorization')}`;
    const isWaiting = isRepeatable ? undefined : null;
    const twin = (isRepeatable && lines.take(key)) || (lines.hasRoom ? lines.add(this.#twin(client)) : null);
    const keep: StreamHost['keep'] = (line) => lines.keep(key, line);
    const call =
      twin === null
        ? grpcStream(client, method, metadata, isWaiting)
        : this.#webSocket(client, method, metadata, () => lines.declined(), { twin, isWaiting, keep });
    countLongCall(client, call);
    return call;
  }

  #twin(client: Client): Twin | null {
    const isAllowed = this.#options.allowsWebSockets && !usesProxy(this.address);
    return isAllowed ? usages.get(client)!.handshakes.twin() : null;
  }

  #webSocket<Q, R>(
    client: Client,
    method: Method<Q, R>,
    metadata: Metadata,
    declined: () => void,
    host: Pick<StreamHost, 'twin' | 'isWaiting' | 'opened' | 'keep'>,
  ): Transfer<Q> {
    return new WebSocketStream(method, {
      ...host,
      monitor: monitorOf(client)!,
      authorization: metadata.get('authorization')[0] as string | undefined,
      keepalive: new Keepalive({ ...CHANNEL_OPTIONS, ...this.#options.channelOptions }),
      isBalanced: this.#options.endpoints.length === 1,
      overdue: (own, isUrgent) => this.#leaveIfReplaced(client, own, isUrgent),
      fallBack: () => {
        declined();
        const encoded = { ...method, requestParts: undefined, requestSerialize: (bytes: Buffer) => bytes };
        return isReady(client) ? grpcStream(client, encoded, metadata, host.isWaiting) : null;
      },
    });
  }

  /** Stops offering the connections that were opened with other certificates. Each closes when its calls have ended. */
  retireOutdated(): void {
    for (const client of this.#clients.filter(hasOldCertificates)) this.#retire(client);
  }

  probe(): Probe {
    // Behind a single name, a search needs the other addresses.
    const client = this.#make(this.#options.credentials, this.#options.endpoints.length > 1);
    const monitor = monitorOf(client)!;
    whenReady(client, () => monitor.open());
    return {
      get fitness() {
        const state = client.getChannel().getConnectivityState(false);
        return state === connectivityState.TRANSIENT_FAILURE ? 'ended' : monitor.fitness;
      },
      close: () => closeClient(client),
      adopt: (patienceMs) => {
        // Behind a single address, the other connections may lead to the node that is being left.
        const kept = (this.#options.endpoints.length > 1 && this.connected) || client;
        if (kept === client) this.#clients.unshift(client);
        else closeClient(client);
        monitorOf(kept)!.patienceMs = patienceMs;
        monitorOf(kept)!.wake();
      },
    };
  }

  close(): void {
    this.#closed = true;
    if (this.#connecting !== null) closeChannel(this.#connecting);
    for (const client of this.#clients.splice(0)) closeClient(client);
  }

  #retire(client: Client): void {
    const at = this.#clients.indexOf(client);
    if (at >= 0) this.#clients.splice(at, 1);
    const usage = usages.get(client)!;
    usage.isRetired = true;
    closeIfUnused(client, usage);
  }

  #retireWhenUnused(client: Client): void {
    const usage = usages.get(client)!;
    const { begunCalls } = usage.keepalive;
    clearTimeout(usage.unusedTimer);
    if (!this.#clients.includes(client)) return;
    usage.unusedTimer = setTimeout(() => {
      const isUnused = usage.keepalive.begunCalls === begunCalls && !usage.monitor.hasCalls;
      if (isUnused && this.#clients.includes(client)) this.#retire(client);
      else this.#retireWhenUnused(client);
    }, UNUSED_MS).unref();
  }

  #leaveIfReplaced(client: Client, monitor: Monitor, isUrgent: boolean): void {
    if (!this.#replace({ isUrgent }, 2 * monitor.patienceMs)) return;
    this.#retire(client);
    monitor.abandon(`${this.address} is silent or has no leader, and another node is fit`);
  }

  /** Lets the callers of `open` continue at a fit node while the attempt to connect has no answer. */
  #checkConnecting(): void {
    // A busy node queues TLS handshakes, and an urgent search would add many more. With a list, the callers try the other endpoints.
    const { isEncrypted } = this.#options.credentials;
    if (isEncrypted && this.#options.endpoints.length > 1) return;
    this.#silentMs += TICK_MS;
    if (this.#silentMs < (isEncrypted ? HEDGE_MS : PATIENCE_MS) || this.#opening === null) return;
    if (!this.#replace({ isUrgent: !isEncrypted, isDecided: isEncrypted }, PATIENCE_MS)) return;
    this.#endWait?.(this.#errorOf({ kind: 'silent', why: 'no answer, and another node is fit' }));
    if (!isEncrypted) return;
    this.#silentMs = 0;
    closeChannel(this.#connecting!);
  }

  async #dial(): Promise<Client> {
    const { credentials } = this.#options;
    if (credentials.isRenewable) {
      await credentials.update();
      this.retireOutdated();
    }
    const unused = this.#clients.findIndex((one) => this.hasRoom(one));
    let client = unused < 0 ? this.#make(credentials) : this.#clients.splice(unused, 1)[0]!;
    monitorOf(client)!.stop();
    const checks = setInterval(() => this.#checkConnecting(), TICK_MS);
    let failure = await this.#connect(client).finally(() => clearInterval(checks));
    if (failure?.kind !== 'silent') this.#silentMs = 0;
    // A proxy drops connections too while its node is down, and a port may accept both TLS and plain text. TLS is therefore the
    // cause only if plain text fails before and after an answer in TLS.
    if (failure?.kind === 'dropped' && !credentials.isEncrypted && (await this.#offersTls())) {
      client = this.#make(credentials);
      failure = await this.#connect(client);
      if (failure?.kind === 'dropped')
        failure = { kind: 'refused', why: 'the port requires TLS', tls: 'required' };
    }
    if (this.#closed) throw closedError('NOT_APPLIED');
    this.#connecting = null;
    if (failure !== null) this.#name.forget();
    if (failure !== null) throw this.#errorOf(failure);
    this.#clients.push(client);
    return client;
  }

  #errorOf({ why, kind, tls }: ConnectFailure): ConnectError {
    return new ConnectError(`cannot connect to ${this.address}: ${why}`, kind !== 'silent', tls);
  }

  /** True if the endpoint answers a TLS handshake. Sends no call and no credential. */
  async #offersTls(): Promise<boolean> {
    const client = this.#make(TlsSettings.of({}));
    const failure = await this.#connect(client);
    closeChannel(client);
    return failure === null || (failure.tls !== undefined && failure.tls !== 'not-offered');
  }

  #make(source: Credentials | TlsSettings, mayRemember = true): Client {
    if (this.#closed) throw closedError('NOT_APPLIED');
    const { credentials, channelOptions } = this.#options;
    const remembered = mayRemember && !usesProxy(this.address) ? this.#name.take() : null;
    const transport = source.transport(this.address, {
      ...CHANNEL_OPTIONS,
      ...(remembered !== null && { 'grpc.default_authority': this.address.replace(/^dns:(.*\/)?/, '') }),
      'grpc.enable_http_proxy': usesProxy(this.address),
      ...channelOptions,
    });
    const keepalive = new Keepalive(transport.options);
    const handshakes: Handshakes = new Handshakes(transport.credentials, (socket, tcp) => {
      keepalive.addSocket(socket, tcp);
      usages.get(client)!.shared?.retire();
      this.#name.connected(tcp, handshakes.lookUpMs!);
    });
    const client: Client = new Client(remembered ?? this.address, handshakes.credentials, {
      ...keepalive.options,
      callInvocationTransformer: (given) => {
        const properties = channelOptions.callInvocationTransformer?.(given) ?? given;
        keepalive.addCall(properties.call);
        return withLateCancel(properties);
      },
    });
    const monitor: Monitor = new Monitor({
      reports: () => watchFitness(client),
      liveBytes: () => keepalive.liveBytes,
      overdue: (isUrgent) => this.#leaveIfReplaced(client, monitor, isUrgent),
    });
    usages.set(client, {
      credentials,
      tls: credentials.tls,
      handshakes,
      keepalive,
      monitor,
      shared: this.#options.allowsWebSockets
        ? new SharedCalls(client, (stream) => countLongCall(client, stream))
        : null,
      lines: new TransferLines(),
      longCalls: 0,
      isRetired: false,
    });
    return client;
  }

  /** Returns null when the client is connected. Otherwise closes the client. */
  async #connect(client: Client): Promise<ConnectFailure | null> {
    this.#connecting = client;
    const channel = client.getChannel();
    const { connectTimeoutMs, credentials } = this.#options;
    const { handshakes } = usages.get(client)!;
    let until = Date.now() + timerMs(connectTimeoutMs);
    const lookUpUntil = until + LOOK_UP_MS;
    let handshakeUntil = until + HANDSHAKE_MS;
    let wasLookingUp = false;
    let failure: ConnectFailure = { kind: 'silent', why: `no answer within ${connectTimeoutMs} ms` };
    for (;;) {
      const state = tryToConnect(client);
      if (state === connectivityState.READY) return null;
      if (state === connectivityState.SHUTDOWN) break;
      if (state === connectivityState.TRANSIENT_FAILURE) {
        failure = await connectFailureOf(client);
        break;
      }
      const changed = await new Promise<boolean>((resolve) => {
        channel.watchConnectivityState(state, until, (error) => resolve(error === undefined));
      });
      if (changed) continue;
      // The time limit begins again after a slow look-up.
      const isLookingUp = handshakes.lookUpMs === null && Date.now() < lookUpUntil;
      if (isLookingUp || wasLookingUp) {
        wasLookingUp = isLookingUp;
        const why = `the look-up of the name takes more than ${connectTimeoutMs} ms: check the name servers`;
        this.#endWait?.(this.#errorOf({ kind: 'silent', why }));
        until = Date.now() + timerMs(connectTimeoutMs);
        handshakeUntil = until + HANDSHAKE_MS;
        continue;
      }
      const isSlow = credentials.isEncrypted || this.#silentMs >= SLOW_MS;
      const mayBeQueued = usesProxy(this.address) || (isSlow && handshakes.hasBegun);
      if (!mayBeQueued || Date.now() >= handshakeUntil) break;
      // The callers continue with the next endpoint. If they return, they wait for the same connection.
      this.#endWait?.(this.#errorOf(failure));
      until = Math.min(handshakeUntil, Date.now() + timerMs(connectTimeoutMs));
    }
    // The next attempt needs a new channel, because a failed one waits for its own backoff.
    closeChannel(client);
    return failure;
  }
}
