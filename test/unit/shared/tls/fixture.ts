import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls';
import { afterAll, expect, onTestFinished } from 'vitest';
import type { LogEvent } from '../../../../src/shared/base/log-events.js';
import type {
  PortCounts,
  PortName,
  TerminatorOptions,
  TlsFiles,
  TlsTerminator,
} from '../../../../src/shared/tls/types.js';
import { openTestTerminator, TestCertificates } from '../../../support/certificates.js';
import { type LogLine, logTo } from '../../../support/log.js';
import { ManualClock } from '../../server/api/grpc/manual-clock.js';

export const HOST = '127.0.0.1';
export const folder = new TestCertificates();
export const ca = await folder.ca();
export const foreignCa = await folder.ca('foreign');
export const n1 = await ca.node('n1');
afterAll(() => folder.remove());

interface Served {
  readonly port: number;
  /** Sockets that the TLS terminator has passed on. */
  readonly sockets: Socket[];
  /** TCP sockets. */
  readonly accepted: Socket[];
}

interface Fixture {
  readonly terminator: TlsTerminator;
  readonly clock: ManualClock;
  readonly lines: LogLine[];
  logged(event: LogEvent): string[];
  counts(port: PortName): PortCounts;
  /** Opens a port. The default server returns the bytes that it receives. */
  listen(port: PortName, server?: Server): Promise<Served>;
}

/** Opens a TLS terminator until the end of the test. `contents` are the contents of its files in `folder`, which have the same names. */
export async function open(
  contents: Partial<Record<keyof TlsFiles, string | Uint8Array>> = {},
  options: Partial<Omit<TerminatorOptions, 'files'>> = {},
): Promise<Fixture> {
  const clock = new ManualClock();
  clock.wallMs = Date.now;
  const lines: LogLine[] = [];
  const all = Object.entries({ cert: n1.cert, key: n1.key, clientCa: ca.cert, peerCa: ca.cert, ...contents });
  const files = Object.fromEntries(
    all.map(([name, text]) => [name, text === '' ? '' : folder.write(name, text)]),
  );
  const terminator = await openTestTerminator(files, {
    clock,
    log: logTo((line) => lines.push(line)),
    ...options,
  });
  onTestFinished(() => terminator.close());
  return {
    terminator,
    clock,
    lines,
    logged: (event) => lines.filter((line) => line.event === event).map((line) => line.message),
    counts: (port) => terminator.counts().find((one) => one.port === port)!,
    async listen(port, server = createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket))) {
      const sockets: Socket[] = [];
      const accepted: Socket[] = [];
      server.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
      terminator[port].attach(server);
      server.on('connection', (socket) => accepted.push(socket));
      onTestFinished(() => void server.close());
      await once(server.listen(0, HOST), 'listening');
      return { port: (server.address() as AddressInfo).port, sockets, accepted };
    },
  };
}

/** Closes the socket at the end of the test. */
export function owned<S extends Socket>(socket: S): S {
  onTestFinished(() => void socket.destroy());
  return socket.on('error', () => {}).resume();
}

export function plain(port: number, bytes: string | Uint8Array = '', localAddress = HOST): Socket {
  const socket = owned(connect({ host: HOST, port, localAddress }));
  socket.write(bytes);
  return socket;
}

export function secure(port: number, options: ConnectionOptions = {}): TLSSocket {
  return owned(connectTls({ host: HOST, port, ca: ca.cert, ...options }));
}

/** Rejects unless the server returns what the socket sends. */
export async function echoes(socket: Socket): Promise<void> {
  socket.write('ping');
  expect(String(await Promise.race([once(socket, 'data'), closed(socket)]))).toBe('ping');
}

export async function closed(socket: Socket): Promise<void> {
  if (!socket.closed) await new Promise((resolve) => socket.once('close', resolve));
}

export function eventually<T>(read: () => T): ReturnType<typeof expect.poll<T>> {
  return expect.poll(read, { interval: 5, timeout: 20_000 });
}

/** Returns the first message of a TLS client. */
export function clientHello(): Promise<Buffer> {
  return new Promise((resolve) => {
    owned(connectTls({ socket: new Duplex({ read: () => {}, write: resolve }) }));
  });
}
