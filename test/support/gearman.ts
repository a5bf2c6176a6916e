import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import {
  argumentsOf,
  HEADER_BYTES,
  PACKET_TYPE,
  packet,
  packetTypeName,
  REQUEST_MAGIC,
} from '../../src/server/api/gearman/packets.js';

const WAIT_MS = 60_000;

type Name = keyof typeof PACKET_TYPE;

export interface ReceivedPacket {
  /** Name of the packet type, such as `JOB_CREATED`. */
  readonly name: string;
  readonly body: Buffer;
}

/** Returns the arguments of a received packet as text. */
export function argsOf(received: ReceivedPacket, count: number): string[] {
  const args = argumentsOf(received.body, count);
  if (args === null) throw new Error(`${received.name} has fewer than ${count} arguments: ${received.body}`);
  return args.map(String);
}

/** A connection that sends and receives single packets of Gearman's protocol. */
export class RawGearman {
  readonly socket: Socket;
  /** Longest time to wait for an answer, milliseconds. */
  waitMs = WAIT_MS;
  /** Received bytes that were not read yet. Bytes in `#parts` follow those in `#buffer`. */
  #buffer = Buffer.alloc(0);
  #parts: Buffer[] = [];
  /** Number of bytes in `#parts`. */
  #length = 0;
  /** Buffered bytes needed before the next packet can be complete. */
  #wanted = 0;
  #wake: (() => void)[] = [];
  #ended = false;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.setNoDelay(true);
    socket.on('data', (bytes: Buffer) => {
      this.#parts.push(bytes);
      this.#length += bytes.length;
      if (this.#buffer.length + this.#length >= this.#wanted) this.#notify();
    });
    const ended = (): void => {
      this.#ended = true;
      this.#notify();
    };
    socket.on('end', ended);
    socket.on('close', ended);
    socket.on('error', ended);
  }

  /** Opens a connection, in plain text unless `tls` is given. */
  static async open(address: string, tls?: ConnectionOptions): Promise<RawGearman> {
    const [host, port] = address.split(':') as [string, string];
    const socket = tls === undefined ? connect(Number(port), host) : connectTls(Number(port), host, tls);
    await once(socket, tls === undefined ? 'connect' : 'secureConnect');
    return new RawGearman(socket);
  }

  #notify(): void {
    for (const wake of this.#wake.splice(0)) wake();
  }

  async #until<T>(look: () => T | undefined): Promise<T> {
    const { waitMs } = this;
    const end = Date.now() + waitMs;
    for (;;) {
      if (this.#length > 0) this.#buffer = Buffer.concat([this.#buffer, ...this.#parts.splice(0)]);
      this.#length = 0;
      this.#wanted = 0;
      const found = look();
      if (found !== undefined) return found;
      const left = end - Date.now();
      if (this.#ended || left <= 0) {
        const why = this.#ended ? 'the connection ended' : `nothing arrived for ${waitMs} ms`;
        throw new Error(`${why}; unread: ${JSON.stringify(this.#buffer.toString('latin1', 0, 1_000))}`);
      }
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, left);
        this.#wake.push(() => {
          clearTimeout(timer);
          resolve();
        });
      });
    }
  }

  send(name: Name, ...args: (string | Uint8Array)[]): this {
    this.socket.write(packet(REQUEST_MAGIC, PACKET_TYPE[name], args));
    return this;
  }

  /** Sends several packets in one write, so that the server reads them together. */
  sendTogether(...packets: readonly (readonly [Name, ...(string | Uint8Array)[]])[]): this {
    const all = packets.map(([name, ...args]) => packet(REQUEST_MAGIC, PACKET_TYPE[name], args));
    return this.bytes(Buffer.concat(all));
  }

  bytes(bytes: Uint8Array | string): this {
    this.socket.write(bytes);
    return this;
  }

  /** Resolves with the next packet. */
  next(): Promise<ReceivedPacket> {
    return this.#until(() => {
      if (this.#buffer.length < HEADER_BYTES) return undefined;
      const size = this.#buffer.readUInt32BE(8);
      if (this.#buffer.length < HEADER_BYTES + size) {
        this.#wanted = HEADER_BYTES + size;
        return undefined;
      }
      const name = packetTypeName(this.#buffer.readUInt32BE(4));
      const body = this.#buffer.subarray(HEADER_BYTES, HEADER_BYTES + size);
      this.#buffer = this.#buffer.subarray(HEADER_BYTES + size);
      return { name, body };
    });
  }

  /** Resolves with the body of the next packet as text. Rejects if the packet has another type. */
  async expect(name: Name): Promise<string> {
    const received = await this.next();
    if (received.name !== name)
      throw new Error(`received ${received.name} (${received.body.toString()}), expected ${name}`);
    return received.body.toString();
  }

  /** Sends a text command. Resolves with its answer: one line, or a list that ends with a line `.`. */
  text(command: string, lines: 'one' | 'list' = 'one'): Promise<string> {
    this.bytes(`${command}\n`);
    return this.textAnswer(lines);
  }

  textAnswer(lines: 'one' | 'list' = 'one'): Promise<string> {
    return this.#until(() => {
      const all = this.#buffer.toString();
      const end = lines === 'one' ? all.indexOf('\n') + 1 : /(^|\n)\.\n/.exec(all);
      const length = typeof end === 'number' ? end : end === null ? 0 : end.index + end[0].length;
      if (length === 0) return undefined;
      this.#buffer = this.#buffer.subarray(Buffer.byteLength(all.slice(0, length)));
      return all.slice(0, length);
    });
  }

  /**
   * Resolves with all packets that arrive before the answer to an ECHO_REQ, that is, all that the server had to send so
   * far.
   */
  async packetsSoFar(): Promise<ReceivedPacket[]> {
    this.send('ECHO_REQ', 'barrier');
    const found: ReceivedPacket[] = [];
    for (;;) {
      const received = await this.next();
      if (received.name === 'ECHO_RES') return found;
      found.push(received);
    }
  }

  /** Submits a job and resolves with its handle. */
  submit(
    name: Name,
    fn: string,
    unique: string | Uint8Array,
    ...rest: (string | Uint8Array)[]
  ): Promise<string> {
    return this.send(name, fn, unique, ...rest).expect('JOB_CREATED');
  }

  /** Requests a job. After each NO_JOB, sends PRE_SLEEP, waits for NOOP and asks again. Resolves with the assignment. */
  async grab(kind: 'GRAB_JOB' | 'GRAB_JOB_UNIQ' | 'GRAB_JOB_ALL' = 'GRAB_JOB'): Promise<ReceivedPacket> {
    for (;;) {
      this.send(kind);
      let received = await this.next();
      while (received.name === 'NOOP') received = await this.next();
      if (received.name !== 'NO_JOB') return received;
      this.send('PRE_SLEEP');
      await this.expect('NOOP');
    }
  }

  /** Grabs a job and resolves with its handle, function and payload. */
  async work(): Promise<{ handle: string; fn: string; payload: string }> {
    const [handle, fn, payload] = argsOf(await this.grab(), 3) as [string, string, string];
    return { handle, fn, payload };
  }

  /** Resolves once there is something to read or the connection has ended. */
  untilReadable(): Promise<void> {
    if (this.#ended || this.#buffer.length + this.#length > 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#wake.push(resolve);
    });
  }

  /** Resolves once the server has closed the connection. */
  async closed(): Promise<void> {
    await this.#until(() => (this.#ended ? true : undefined)).catch((error: unknown) => {
      if (!this.#ended) throw error;
    });
  }

  end(): void {
    this.socket.destroy();
  }
}
