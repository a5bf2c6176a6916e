import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** Interval at which a slow link forwards bytes, milliseconds. */
const STEP_MS = 50;

/** A proxy on loopback between clients and one server. It counts the bytes that clients send. */
export interface Link {
  readonly address: string;
  /** Bytes received from all clients. */
  readonly sent: number;
  /** True once the first client has sent a byte, even if the link has not opened yet. */
  readonly isReached: boolean;
  /** Resolves once the clients have sent this number of bytes. */
  carried(bytes: number): Promise<void>;
  /** Stops forwarding on the existing connections until `release`. They stay open. */
  hold(): void;
  release(): void;
  /** Breaks the existing connections. Bytes that wait in the proxy are lost. */
  cut(): void;
  /** Speed of each connection towards the client and towards the server, bytes per second. Further bytes wait in the proxy. */
  readonly speed: { down: number; up: number };
  close(): void;
}

/**
 * Starts a proxy for `target`: `host:port`, or a function that returns it for each connection. The proxy accepts connections at
 * once, but forwards them only after `opened` resolves.
 */
export async function startLink(
  target: string | (() => string),
  opened: Promise<void> = Promise.resolve(),
): Promise<Link> {
  const sockets = new Set<Socket>();
  let first: Socket | undefined;
  let sent = 0;
  let waiters: (() => void)[] = [];
  const speed = { down: Infinity, up: Infinity };
  const pass = (from: Socket, to: Socket, way: 'down' | 'up', carried: (bytes: Buffer) => void): void => {
    let waiting: Buffer | null = null;
    const forward = (bytes: Buffer, ms = STEP_MS): void => {
      const at = performance.now();
      const size = Math.ceil((speed[way] * ms) / 1_000);
      to.write(bytes.subarray(0, size));
      waiting = size === Infinity || bytes.length === 0 || to.destroyed ? null : bytes.subarray(size);
      if (waiting !== null) setTimeout(() => forward(waiting!, performance.now() - at), STEP_MS);
    };
    from.on('data', (bytes: Buffer) => {
      carried(bytes);
      if (waiting === null) forward(bytes);
      else waiting = Buffer.concat([waiting, bytes]);
    });
    from.on('error', () => {});
    from.on('close', () => {
      sockets.delete(from);
      to.destroy();
    });
    sockets.add(from);
  };
  const server = createServer({ noDelay: true }, (near) => {
    first ??= near;
    near.on('error', () => {});
    void opened.then(() => {
      const [host, port] = (typeof target === 'string' ? target : target()).split(':') as [string, string];
      const far = connect({ host, port: Number(port), noDelay: true });
      pass(near, far, 'up', (bytes) => {
        sent += bytes.length;
        for (const wake of waiters.splice(0)) wake();
      });
      pass(far, near, 'down', () => {});
    });
  });
  const cut = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    speed,
    get sent() {
      return sent;
    },
    get isReached() {
      return first !== undefined && first.bytesRead > 0;
    },
    async carried(bytes) {
      while (sent < bytes) await new Promise<void>((resolve) => waiters.push(resolve));
    },
    hold() {
      for (const socket of sockets) socket.pause();
    },
    release() {
      for (const socket of sockets) socket.resume();
    },
    cut,
    close() {
      waiters = [];
      cut();
      server.close();
    },
  };
}
