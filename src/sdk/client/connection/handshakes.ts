import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { type ChannelCredentials, credentials, type experimental } from '@grpc/grpc-js';
import { offersWebSockets } from './websocket-offer.js';

/** A further connection to the address of an HTTP/2 connection, with the same certificates and checks. */
export interface Twin {
  readonly tcp: Socket;
  /** Resolves after the TLS handshake, if there is one. May stay pending if `tcp` closes. */
  readonly socket: Promise<Socket>;
  /** Ignores the offer of that HTTP/2 connection from now on. */
  giveUp(): void;
}

type Connect = experimental.SecureConnector['connect'];

/** grpc-js shows its sockets only to a private method of the credentials, which any of its versions may change. */
function hasConnectors(): boolean {
  try {
    const connector = credentials.createInsecure()._createSecureConnector({ path: '' }, {});
    return typeof connector.connect === 'function' && typeof connector.destroy === 'function';
  } catch {
    return false;
  }
}

/** False: the SDK uses plain gRPC, with the keepalive of grpc-js and without WebSockets. */
export const SEES_SOCKETS = hasConnectors();

/**
 * TLS handshakes of one channel. If a channel is closed during a handshake, grpc-js completes the handshake and then leaves the
 * socket open. A busy node would spend its time and its connections on these sockets, so this class closes them.
 */
export class Handshakes {
  /** Credentials with which the channel must be created. */
  readonly credentials: ChannelCredentials;
  /** True once a server has accepted a TCP connection. */
  hasBegun = !SEES_SOCKETS;
  /** Time for which the channel has waited for the look-up of its name, milliseconds. Null until it has an address. */
  lookUpMs: number | null = SEES_SOCKETS ? null : 0;
  readonly #createdAt = performance.now();
  readonly #connected: (socket: Socket, tcp: Socket) => void;
  /** Open connections that may offer WebSockets, oldest first. */
  readonly #open = new Map<Socket, Connect>();

  /** @param connected called after each handshake; without TLS at once, with the same socket twice */
  constructor(original: ChannelCredentials, connected: (socket: Socket, tcp: Socket) => void) {
    this.#connected = connected;
    this.credentials = Object.create(original);
    if (!SEES_SOCKETS) return;
    this.credentials._createSecureConnector = (...args) =>
      this.#watch(original._createSecureConnector(...args));
  }

  /** Opens a connection for a WebSocket. Null unless the server of the channel offers them. */
  twin(): Twin | null {
    const [original, shake] = [...this.#open].findLast(([socket]) => offersWebSockets(socket)) ?? [];
    if (original?.remotePort === undefined) return null;
    const tcp = connect({ host: original.remoteAddress, port: original.remotePort, noDelay: true });
    tcp.on('error', () => {}); // 'close' follows
    const socket = once(tcp, 'connect').then(async () => (await shake!(tcp)).socket);
    return { tcp, socket, giveUp: () => void this.#open.delete(original) };
  }

  /** grpc-js creates a connector for each address, and destroys it when the channel no longer needs that address. */
  #watch(connector: experimental.SecureConnector): experimental.SecureConnector {
    this.lookUpMs ??= performance.now() - this.#createdAt;
    const pending = new Set<Socket>();
    let isDestroyed = false;
    const [shake, destroy] = [connector.connect.bind(connector), connector.destroy.bind(connector)];
    connector.connect = async (tcp, ...more) => {
      if (!(tcp instanceof Socket)) return shake(tcp, ...more);
      // grpc-js closes the socket after a rejection.
      if (isDestroyed) throw new Error('the channel is closed');
      this.hasBegun = true;
      pending.add(tcp);
      const result = await shake(tcp, ...more).finally(() => pending.delete(tcp));
      const socket = result?.socket instanceof Socket ? result.socket : null;
      this.#connected(socket ?? tcp, tcp);
      if (socket !== null) this.#open.set(socket, shake);
      socket?.once('close', () => this.#open.delete(socket));
      return result;
    };
    connector.destroy = () => {
      isDestroyed = true;
      for (const socket of pending) socket.destroy();
      destroy();
    };
    return connector;
  }
}
