import { connect, type Server } from 'node:net';
import type { LimitConnections } from '../../src/shared/base/wire/port-limit.js';

/** Resolves with true if a server accepts connections at this port of 127.0.0.1. */
export function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    const finish = (isListening: boolean): void => {
      socket.destroy();
      resolve(isListening);
    };
    socket.on('connect', () => finish(true));
    socket.on('error', () => finish(false));
  });
}

/** A value for the option `limitConnections` of an edge that sets no limit, and passes the server of the edge to the test. */
export function seeServer(see: (server: Server) => unknown): LimitConnections {
  return (server) => {
    see(server);
    return { ceiling: server.maxConnections, sockets: 1, isSpare: () => false, tryPromote: () => true };
  };
}
