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

  constructor(original: ChannelCredentials) {
    this.credentials = Object.create(original);
    this.credentials._createSecureConnector = (...args) =>
      this.#watch(original._createSecureConnector(...args));
  }

  /** grpc-js creates a connector for each address, and destroys it when the channel no longer needs that address. */
  #watch(connector: experimental.SecureConnector): experimental.SecureConnector {
    const pending = new Set<Socket>();
    let isDestroyed = false;
    return {
      connect: (socket) => {
        // grpc-js closes the socket after a rejection.
        if (isDestroyed) return Promise.reject(new Error('the channel is closed'));
        this.hasBegun = true;
        pending.add(socket);
        return connector.connect(socket).finally(() => pending.delete(socket));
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
