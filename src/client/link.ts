import type { EventEmitter } from 'node:events';
import { type ChannelCredentials, type ChannelOptions, Client, connectivityState } from '@grpc/grpc-js';
import { ConnectError, connectFailureOf } from './connect-error.js';
import { timerMs } from './timers.js';

export interface PoolOptions {
  /** `host:port` of the endpoints, in the order in which they are tried. */
  readonly endpoints: readonly string[];
  readonly credentials: ChannelCredentials;
  /** Channel options that override those of the SDK. */
  readonly channelOptions: ChannelOptions;
  /** Time limit for connecting to an endpoint, milliseconds. */
  readonly connectTimeoutMs: number;
  /** Time for which every endpoint may refuse connections before a call fails, milliseconds. Default: no limit. */
  readonly refusedMs?: number | undefined;
  /** Maximum number of long-running calls per connection, see `Link.hasRoom`. Default 900. */
  readonly callsPerConnection?: number | undefined;
}

/**
 * Default limit of long-running calls per connection. A connection supports 1,000 concurrent calls; further ones wait without an
 * error. The remaining 100 are reserved for short calls.
 */
const LONG_CALLS_MAX = 900;

/** Options of all connections. */
const CHANNEL_OPTIONS: ChannelOptions = {
  // Gives each link its own connection. Otherwise grpc-js shares one HTTP/2 connection between channels.
  'grpc.use_local_subchannel_pool': 1,
  // The server limits the size of messages.
  'grpc.max_receive_message_length': -1,
  'grpc.max_send_message_length': -1,
  // Detects a frozen or disconnected node within about 4 s while calls are open.
  'grpc.keepalive_time_ms': 2_000,
  'grpc.keepalive_timeout_ms': 2_000,
  // The SDK must know which calls were sent twice, so the SDK itself retries calls.
  'grpc.enable_retries': 0,
  'grpc.service_config_disable_resolution': 1,
};

const LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])(:\d+)?$/;

/**
 * Returns 1 if the connection may use a proxy. Only `grpc_proxy` is respected: `http_proxy` and `https_proxy` are meant for web
 * traffic, and would send the connections to the cluster through the web proxy too.
 */
function usesProxy(address: string): 0 | 1 {
  return (process.env.grpc_proxy ?? '') === '' || LOOPBACK.test(address) ? 0 : 1;
}

/** Number of open long-running calls on each connection. */
const longCalls = new WeakMap<Client, number>();

/** Counts a long-running call until it ends. Call this in the same turn of the event loop as `hasRoom`. */
export function countLongCall(client: Client, call: EventEmitter): void {
  longCalls.set(client, (longCalls.get(client) ?? 0) + 1);
  call.once('status', () => longCalls.set(client, longCalls.get(client)! - 1));
}

/**
 * HTTP/2 connections to one endpoint. A further connection is opened when all others have reached their limit of
 * long-running calls.
 */
export class Link {
  readonly address: string;
  readonly #options: PoolOptions;
  readonly #longCallsMax: number;
  readonly #clients: Client[] = [];
  #opening: Promise<Client> | null = null;

  constructor(address: string, options: PoolOptions) {
    this.address = address;
    this.#options = options;
    this.#longCallsMax = options.callsPerConnection ?? LONG_CALLS_MAX;
  }

  /** A connected client that has room for a long-running call, or null. */
  get connected(): Client | null {
    for (const client of this.#clients) {
      const isReady = client.getChannel().getConnectivityState(false) === connectivityState.READY;
      if (isReady && this.hasRoom(client)) return client;
    }
    return null;
  }

  /**
   * True if another long-running call can start on this connection. Check it again right before the call, because
   * other callers share the connection.
   */
  hasRoom(client: Client): boolean {
    return (longCalls.get(client) ?? 0) < this.#longCallsMax;
  }

  /** Returns a connected client. Rejects with CONNECTION_FAILED; then nothing was sent. */
  open(): Promise<Client> {
    const client = this.connected;
    if (client !== null) return Promise.resolve(client);
    this.#opening ??= this.#dial().finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  close(): void {
    for (const client of this.#clients.splice(0)) client.close();
  }

  #make(): Client {
    const client = new Client(this.address, this.#options.credentials, {
      ...CHANNEL_OPTIONS,
      'grpc.enable_http_proxy': usesProxy(this.address),
      ...this.#options.channelOptions,
    });
    this.#clients.push(client);
    return client;
  }

  async #dial(): Promise<Client> {
    const client = this.#clients.find((one) => this.hasRoom(one)) ?? this.#make();
    const channel = client.getChannel();
    const { connectTimeoutMs } = this.#options;
    const until = Date.now() + timerMs(connectTimeoutMs);
    let refusal: string | null = null;
    for (;;) {
      const state = channel.getConnectivityState(true);
      if (state === connectivityState.READY) return client;
      if (state === connectivityState.SHUTDOWN) break;
      if (state === connectivityState.TRANSIENT_FAILURE) {
        refusal = await connectFailureOf(client);
        break;
      }
      const changed = await new Promise<boolean>((resolve) => {
        channel.watchConnectivityState(state, until, (error) => resolve(error === undefined));
      });
      if (!changed) break;
    }
    // The next attempt needs a new channel, because a failed one waits for its own backoff.
    const at = this.#clients.indexOf(client);
    if (at >= 0) this.#clients.splice(at, 1);
    client.close();
    const why = refusal ?? `no answer within ${connectTimeoutMs} ms`;
    throw new ConnectError(`cannot connect to ${this.address}: ${why}`, refusal !== null);
  }
}
