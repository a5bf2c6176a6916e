import { once } from 'node:events';
import { type AddressInfo, connect, createServer, isIP, type ListenOptions, type Server } from 'node:net';

/** The part of a listening server that belongs to libuv. There is no public API for it. */
interface Handle {
  onconnection(...accepted: unknown[]): void;
  close(...callback: unknown[]): void;
}

/**
 * Opens the port of a server, and resolves with its number. Rejects if the port is in use.
 *
 * libuv accepts one connection from each listening socket in a turn of the event loop. At a busy node, the last of many new
 * connections would wait for hundreds of turns. So the port gets up to `sockets` listening sockets, which close with the server.
 * That needs `reusePort` of Node.js 22.12 on Linux.
 */
export async function listen(server: Server, host: string, port: number, sockets = 1): Promise<number> {
  // `reusePort` would share the port with another node in silence. A socket without it finds that node, and this lock keeps a node
  // from passing the same check before the port is open. Like a port, its name belongs to the network namespace.
  const lock = createServer();
  const mayShare = sockets > 1 && port !== 0 && process.platform === 'linux';
  try {
    const reusePort = mayShare && (await tryBind(lock, { path: `\0gearmesh-port-${port}` }));
    if (reusePort && !(await canBind(host, port))) await checkFree(host, port);
    await bind(server, { host, port, reusePort });
    const bound = server.address() as AddressInfo;
    if (reusePort) await addSockets(server, bound, sockets - 1);
    return bound.port;
  } finally {
    lock.close();
  }
}

/** Rejects if this process cannot listen on the address. */
export async function checkFree(host: string, port: number): Promise<void> {
  const probe = createServer((socket) => socket.destroy());
  await bind(probe, { host, port });
  await once(probe.close(), 'close');
}

/**
 * True if no socket listens on the address; false also if that is unknown. Unlike `checkFree`, it does not listen, which would accept a
 * waiting client and then drop it. Node.js binds without listening only for an outgoing connection.
 */
async function canBind(host: string, port: number): Promise<boolean> {
  if (isIP(host) === 0) return false;
  const socket = connect({ host, port, localAddress: host, localPort: port }).on('error', () => {});
  // The socket is bound in the next tick.
  await new Promise((resolve) => process.nextTick(resolve));
  const isBound = socket.localPort === port;
  socket.destroy();
  return isBound;
}

/** The connections of the further sockets go directly to the server, which applies its options and counts them. */
async function addSockets(server: Server, { address, port }: AddressInfo, count: number): Promise<void> {
  const main = handleOf(server);
  const others: Server[] = [];
  const close = main.close.bind(main);
  main.close = (...callback) => {
    for (const other of others) other.close();
    close(...callback);
  };
  while (others.length < count && server.listening) {
    const other = createServer();
    if (!(await tryBind(other, { host: address, port, reusePort: true }))) return;
    handleOf(other).onconnection = (...accepted) => main.onconnection(...accepted);
    others.push(other);
    if (!server.listening) other.close();
  }
}

async function bind(
  server: Server,
  options: ListenOptions & { readonly reusePort?: boolean },
): Promise<void> {
  await once(server.listen(options), 'listening');
}

function tryBind(...args: Parameters<typeof bind>): Promise<boolean> {
  return bind(...args).then(
    () => true,
    () => false,
  );
}

function handleOf(server: Server): Handle {
  return Reflect.get(server, '_handle') as Handle;
}
