import type { Socket } from 'node:net';
import type { ChannelCredentials, experimental } from '@grpc/grpc-js';

/**
 * TLS handshakes of one channel. If a channel is closed during a handshake, grpc-js completes the handshake and then leaves the
 * socket open. A busy node would spend its time and its connections on these sockets, so this class closes them.
 */
export class Handshakes {
  /** Credentials with which the channel must be created. */
  readonly credentials: ChannelCredentials;
  /** True once a server has accepted a TCP connection. */
  hasBegun = false;
  readonly #connected: (socket: Socket, tcp: Socket) => void;

  /** @param connected called after each handshake; without TLS at once, with the same socket twice */
  constructor(original: ChannelCredentials, connected: (socket: Socket, tcp: Socket) => void) {
    this.#connected = connected;
    this.credentials = Object.create(original);
    this.credentials._createSecureConnector = (...args) =>
      this.#watch(original._createSecureConnector(...args));
  }

  /** grpc-js creates a connector for each address, and destroys it when the channel no longer needs that address. */
  #watch(connector: experimental.SecureConnector): experimental.SecureConnector {
    const pending = new Set<Socket>();
    let isDestroyed = false;
    return {
      connect: async (socket) => {
        // grpc-js closes the socket after a rejection.
        if (isDestroyed) throw new Error('the channel is closed');
        this.hasBegun = true;
        pending.add(socket);
        const result = await connector.connect(socket).finally(() => pending.delete(socket));
        this.#connected(result.socket, socket);
        return result;
      },
      destroy: () => {
        isDestroyed = true;
        for (const socket of pending) socket.destroy();
        connector.destroy();
      },
      waitForReady: () => connector.waitForReady(),
      getCallCredentials: () => connector.getCallCredentials(),
    };
  }
}
