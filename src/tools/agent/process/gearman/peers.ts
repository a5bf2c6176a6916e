/** Finds the other end of a loopback connection in the kernel's tables of TCP sockets. */
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { endianness } from 'node:os';

export interface Peer {
  /** User that created the socket. */
  readonly uid: number;
  readonly inode: number;
}

/** A reading can skip a line while other sockets come and go. */
const READINGS_MAX = 4;
/** An IPv6 socket reaches an IPv4 address through ::ffff:a.b.c.d. */
const TABLES = [
  ['/proc/net/tcp', []],
  ['/proc/net/tcp6', [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255]],
] as const;
/** Positions in a line, counted from the local address. */
const FIELD = { uid: 6, inode: 8 } as const;

/** Latest reading of each table. Connections that arrive before it begins share it. */
const readings = new Map<string, { readonly text: Promise<string>; hasBegun: boolean }>();

/** Returns undefined if the peer has closed its socket. `socket` is an accepted IPv4 connection. */
export async function peerOf(socket: Socket): Promise<Peer | undefined> {
  const { remoteAddress, remotePort, localAddress, localPort } = socket;
  if (remoteAddress === undefined || localAddress === undefined) return undefined;
  for (let round = 0; round < READINGS_MAX; round++) {
    for (const [path, prefix] of TABLES) {
      const table = await read(path);
      const ends = `${hex(prefix, remoteAddress, remotePort!)} ${hex(prefix, localAddress, localPort!)} `;
      const at = table.indexOf(`: ${ends}`);
      if (at < 0) continue;
      const fields = table.slice(at + 2, table.indexOf('\n', at)).split(/ +/);
      const inode = Number(fields[FIELD.inode]);
      // A closed socket has no inode, and may be listed as a socket of root.
      return inode > 0 ? { uid: Number(fields[FIELD.uid]), inode } : undefined;
    }
  }
  return undefined;
}

/** A reading that has already begun may list an earlier connection from the same port, so it is not used. */
function read(path: string): Promise<string> {
  const latest = readings.get(path);
  if (latest?.hasBegun === false) return latest.text;
  const text = Promise.resolve(latest?.text).then(() => {
    reading.hasBegun = true;
    return readFile(path, 'latin1').catch(() => ''); // the host has no IPv6
  });
  const reading = { text, hasBegun: false };
  readings.set(path, reading);
  return text;
}

function hex(prefix: readonly number[], address: string, port: number): string {
  const bytes = Buffer.from([...prefix, ...address.split('.').map(Number)]);
  if (endianness() === 'LE') bytes.swap32();
  return `${bytes.toString('hex')}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}
