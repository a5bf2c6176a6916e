import { connect, type Server, type Socket } from 'node:net';
import type { Remote } from '../base/wire/remote.js';
import type { PeerTerminator, PortCounts } from './types.js';

export interface Counted {
  counts(): Omit<PortCounts, 'port'>;
}

/** Returns the remote `host:port`. A socket remembers its address from the first call on, also after it has closed. */
export function addressOf({ remoteAddress: host = 'unknown', remotePort = 0 }: Socket): string {
  return host.includes(':') ? `[${host}]:${remotePort}` : `${host}:${remotePort}`;
}

export function plainRemote(socket: Socket): Remote {
  return { address: addressOf(socket), isEncrypted: false, certificate: null };
}

/** Returns the TLS terminator of a port without TLS. It only counts the connections. */
export function plainPort(): PeerTerminator & Counted {
  let plain = 0;
  const closed = (): void => {
    plain -= 1;
  };
  return {
    requiresTls: false,
    hasTls: false,
    attach(server: Server): void {
      server.prependListener('connection', (socket) => {
        plain += 1;
        socket.on('close', closed);
      });
    },
    remoteOf: plainRemote,
    dropPending: () => {},
    connect: (host, port, lookup) => connect({ host, port, lookup, noDelay: true }),
    checkHost: () => 'the connection does not use TLS',
    explain: (error) => error.message,
    onCaRemoved: () => {},
    counts: () => ({ plain, handshakes: 0, failedHandshakes: 0, waiting: 0 }),
  };
}
