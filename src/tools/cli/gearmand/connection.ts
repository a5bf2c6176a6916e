import { connect, isIP, type Socket } from 'node:net';
import {
  HEADER_BYTES,
  type PacketType,
  packet,
  packetTypeName,
  REQUEST_MAGIC,
  RESPONSE_MAGIC,
} from '../../../server/api/gearman/packets.js';
import { CliError } from '../cli-error.js';
import { splitAddress } from '../flags/values.js';

const CONNECT_MS = 5_000;
/** Largest packet that gearmand sends. A larger length means that the peer is not a Gearman server. */
const BODY_BYTES_MAX = 2 ** 31;

/** Reads packets from the byte stream of a Gearman server. Throws CliError if the bytes are not a Gearman response. */
export class ResponseReader {
  readonly #packet: (type: number, body: Buffer) => void;
  #parts: Buffer[] = [];
  #bytes = 0;
  /** Number of bytes needed for the next packet or its header. */
  #wanted = HEADER_BYTES;

  constructor(packet: (type: number, body: Buffer) => void) {
    this.#packet = packet;
  }

  push(chunk: Buffer): void {
    this.#parts.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#wanted) return;
    const bytes = this.#parts.length === 1 ? chunk : Buffer.concat(this.#parts, this.#bytes);
    let at = 0;
    this.#wanted = HEADER_BYTES;
    while (bytes.length - at >= HEADER_BYTES) {
      const size = bytes.readUInt32BE(at + 8);
      if (bytes.readUInt32BE(at) !== RESPONSE_MAGIC || size > BODY_BYTES_MAX) {
        throw new CliError('UNAVAILABLE', 'the response is not from a Gearman server');
      }
      const end = at + HEADER_BYTES + size;
      if (end > bytes.length) {
        this.#wanted = HEADER_BYTES + size;
        break;
      }
      this.#packet(bytes.readUInt32BE(at + 4), bytes.subarray(at + HEADER_BYTES, end));
      at = end;
    }
    // Copied, because a view of a few bytes would keep the whole buffer in memory.
    this.#parts = at === bytes.length ? [] : [Buffer.from(bytes.subarray(at))];
    this.#bytes = bytes.length - at;
  }
}

export interface ConnectionEvents {
  packet(type: number, body: Buffer): void;
  /** Called when the connection is lost, except after `end`. */
  lost(error: CliError): void;
}

/** Connection of a worker to a gearmand. */
export class GearmandConnection {
  readonly #address: string;
  readonly #socket: Socket;
  #ended = false;

  private constructor(address: string, socket: Socket, events: ConnectionEvents) {
    this.#address = address;
    this.#socket = socket;
    const lose = (why: string): void => {
      if (this.#ended) return;
      this.#ended = true;
      socket.destroy();
      events.lost(
        new CliError('FAILED', `gearmand at ${this.#address}: ${why}`, 'run the command again to continue'),
      );
    };
    const reader = new ResponseReader((type, body) => events.packet(type, body));
    socket.on('data', (bytes: Buffer) => {
      if (this.#ended) return;
      try {
        reader.push(bytes);
      } catch (error) {
        lose(error instanceof CliError ? error.message : `invalid response: ${String(error)}`);
      }
    });
    socket.on('error', (error) => lose(error.message));
    socket.on('close', () => lose('the connection was closed'));
  }

  /** Rejects with a CliError if the connection cannot be established. */
  static async open(address: string, events: ConnectionEvents): Promise<GearmandConnection> {
    return new GearmandConnection(address, await dial(address), events);
  }

  /** Sends a packet. Packets of one turn of the event loop are written together. */
  send(type: PacketType, args: readonly (string | Uint8Array)[] = []): void {
    if (this.#ended) return;
    if (this.#socket.writableCorked === 0) {
      this.#socket.cork();
      setImmediate(() => this.#socket.uncork());
    }
    this.#socket.write(packet(REQUEST_MAGIC, type, args));
  }

  /** Closes the connection. The gearmand returns jobs that were not completed to their queues. */
  end(): void {
    this.#ended = true;
    this.#socket.destroy();
  }
}

/**
 * Sends a text command on a new connection. Resolves with the response: a line, or for a list all lines before the line `.`.
 * Rejects with a CliError if there is no complete response.
 */
export async function sendTextCommand(address: string, line: string, kind: 'line' | 'list'): Promise<string> {
  const socket = await dial(address);
  return new Promise<string>((resolve, reject) => {
    const parts: Buffer[] = [];
    socket.on('data', (bytes: Buffer) => {
      parts.push(bytes);
      if (bytes.at(-1) !== 10) return;
      // The response is complete after the last line of a list, or after an error.
      const last = Buffer.concat(parts.slice(-2)).toString('latin1');
      const all = kind === 'line' || last.endsWith('\n.\n') || last === '.\n' || isError(parts);
      if (!all) return;
      socket.destroy();
      const text = Buffer.concat(parts).toString('utf8');
      resolve(kind === 'list' && text.endsWith('.\n') ? text.slice(0, -2) : text.trimEnd());
    });
    const fail = (why: string): void =>
      reject(new CliError('UNAVAILABLE', `gearmand at ${address} did not answer "${line}": ${why}`));
    socket.on('error', (error) => fail(error.message));
    socket.on('close', () => fail('the connection was closed'));
    socket.setTimeout(60_000, () => {
      fail('timed out');
      socket.destroy();
    });
    socket.write(`${line}\n`);
  });
}

function isError(parts: readonly Buffer[]): boolean {
  return parts[0]!.subarray(0, 4).toString('latin1') === 'ERR ';
}

function dial(address: string): Promise<Socket> {
  const socket = connect(splitAddress(address));
  socket.setNoDelay(true);
  return new Promise((resolve, reject) => {
    const failed = (why: string): void => {
      socket.destroy();
      reject(
        new CliError(
          'UNAVAILABLE',
          `cannot connect to gearmand at ${address}: ${why}`,
          'check that it is running',
        ),
      );
    };
    const onError = (error: Error): void => failed(error.message);
    let timer: NodeJS.Timeout | undefined;
    const limit = (): void => {
      timer = setTimeout(() => failed('timed out'), CONNECT_MS);
    };
    // The resolver of the system has its own time limit.
    if (isIP(splitAddress(address).host) === 0) socket.once('lookup', limit);
    else limit();
    socket.once('error', onError);
    socket.once('connect', () => {
      clearTimeout(timer);
      socket.off('error', onError);
      resolve(socket);
    });
  });
}

/** Returns the error for a packet of an unexpected type. */
export function unexpectedPacket(type: number, body: Buffer): CliError {
  return new CliError(
    'FAILED',
    `unexpected response of gearmand: ${packetTypeName(type)} ${body.toString('utf8').replaceAll('\0', ' ').slice(0, 200)}`,
  );
}
