/** Clients without a library, which can stop in the middle of a request or an answer. */
import { once } from 'node:events';
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { PassThrough } from 'node:stream';
import { connect, type SecureContext, type TLSSocket } from 'node:tls';
import { STREAM_HEADER } from '../../../src/shared/common/stream-protocol.js';
import { writeMessage } from '../../../src/shared/common/websocket-message.js';

/** What a client sends at once. The parts of gRPC and WebSockets are messages. */
export type Request =
  | {
      readonly via: 'grpc' | 'websocket';
      readonly path: string;
      readonly parts: readonly Buffer[];
      readonly staysOpen?: boolean;
    }
  | { readonly via: 'http' | 'gearman'; readonly parts: readonly Buffer[] };

/** `sending`: the client withholds the last byte of its request. `reading`: it reads nothing. */
export type Stall = 'sending' | 'reading' | null;

export interface Target {
  readonly grpc: string;
  readonly http: string;
  readonly gearman: string;
  readonly secureContext: SecureContext;
  readonly token: string;
}

const PONG = Buffer.from([0x8a, 0x80, 0, 0, 0, 0]);
/** The text message `end`. */
const END = Buffer.from([0x81, 0x83, 0, 0, 0, 0, ...Buffer.from('end')]);

/** One request and its answer so far. */
export class Exchange {
  receivedBytes = 0;
  /** The first bytes of the answer, or all if they were asked for. */
  readonly received: Buffer[] = [];
  /** Null while the call or connection is open. '' for an end without an error. */
  end: string | null = null;
  keepsAll = false;
  onChange = (): void => {};

  readonly receive = (bytes: Buffer): void => {
    if (this.keepsAll || this.receivedBytes === 0) this.received.push(bytes);
    this.receivedBytes += bytes.length;
    this.onChange();
  };

  ended(error: string): void {
    this.end ??= error;
    this.onChange();
  }

  /** Resolves when this many bytes have arrived, or the call has ended. */
  reached(bytes: number): Promise<void> {
    return new Promise((resolve) => {
      this.onChange = () => (this.receivedBytes >= bytes || this.end !== null) && resolve();
      this.onChange();
    });
  }
}

/** One client with its own connection. */
export class WireClient {
  readonly #socket: TLSSocket;
  /** Passes parts on as the socket takes them. Encrypting all at once would block this process, and so stall its fast clients. */
  readonly #parts = new PassThrough({ objectMode: true });
  readonly #token: string;
  #session: ClientHttp2Session | null = null;
  #latest: Exchange | null = null;
  #isStalled = false;

  private constructor(socket: TLSSocket, token: string) {
    this.#socket = socket;
    this.#parts.pipe(socket);
    this.#token = token;
  }

  static async connect(target: Target, request: Request): Promise<WireClient> {
    const { via } = request;
    const address = target[via === 'websocket' ? 'grpc' : via];
    const [host, port] = address.split(':');
    const ALPNProtocols = address === target.grpc ? ['h2'] : undefined;
    const socket = connect({ host, port: Number(port), secureContext: target.secureContext, ALPNProtocols });
    await once(socket, 'secureConnect');
    const client = new WireClient(
      socket.on('error', () => {}),
      target.token,
    );
    if (request.via === 'grpc') {
      client.#session = connectHttp2(`https://${address}`, {
        createConnection: () => socket,
        maxSessionMemory: 1_000,
      });
      await once(
        client.#session.on('error', () => {}),
        'remoteSettings',
      );
    } else if (request.via === 'http') {
      // A connection without any request may be closed before all clients are connected.
      socket.write(`HEAD /livez HTTP/1.1\r\nHost: ${address}\r\n\r\n`);
      await once(socket, 'data');
    } else if (request.via === 'websocket') {
      const key = Buffer.alloc(16).toString('base64');
      const upgrade = `Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${key}`;
      socket.write(
        `GET ${request.path} HTTP/1.1\r\nHost: ${address}\r\n${upgrade}\r\n${STREAM_HEADER}: 1\r\nAuthorization: Bearer ${target.token}\r\n\r\n`,
      );
      await once(socket, 'data');
      // The node closes a WebSocket that answers no ping.
      const pongs = setInterval(() => client.#isStalled || socket.write(PONG), 5_000);
      socket.once('close', () => clearInterval(pongs));
    }
    return client;
  }

  send(request: Request, stall: Stall): Exchange {
    const exchange = new Exchange();
    const socket = this.#socket;
    this.#isStalled = stall === 'sending';
    const last = request.parts.length - 1;
    const shortened = (part: Buffer, i: number): Buffer =>
      stall === 'sending' && i === last ? part.subarray(0, -1) : part;
    if (request.via === 'grpc') {
      const stream = this.#session!.request({
        ':method': 'POST',
        ':path': request.path,
        'content-type': 'application/grpc',
        authorization: `Bearer ${this.#token}`,
      });
      const readStatus = ({ 'grpc-status': code, 'grpc-message': text }: Record<string, unknown>): void => {
        if (code !== undefined && code !== '0') exchange.ended(`status ${code}: ${decodeURI(String(text))}`);
      };
      stream
        .on('response', readStatus)
        .on('trailers', readStatus)
        .on('error', () => {});
      stream.on('close', () => exchange.ended(stream.rstCode === 0 ? '' : 'the stream was reset'));
      if (stall !== 'reading') stream.on('data', exchange.receive);
      for (const [i, part] of request.parts.entries()) {
        const prefix = Buffer.alloc(5);
        prefix.writeUInt32BE(part.length, 1);
        stream.write(prefix);
        stream.write(shortened(part, i));
      }
      if (stall !== 'sending' && request.staysOpen !== true) stream.end();
      return exchange;
    }
    if (this.#latest === null) {
      socket.on('close', () => this.#latest!.ended('the connection was closed'));
      if (stall === 'reading') socket.pause();
      else socket.on('data', (bytes: Buffer) => this.#latest!.receive(bytes));
    }
    this.#latest = exchange;
    for (const [i, part] of request.parts.entries()) {
      if (request.via !== 'websocket') this.#parts.write(shortened(part, i));
      else if (shortened(part, i) === part) writeMessage(socket, [part], true);
      else socket.write(Buffer.concat([longFrameHead(part.length), shortened(part, i)]));
    }
    if (request.via === 'websocket' && stall !== 'sending' && request.staysOpen !== true) socket.write(END);
    return exchange;
  }

  close(): void {
    this.#session?.destroy();
    this.#socket.destroy();
  }
}

/** The head of a binary WebSocket message above 64 KiB, with a mask of zero. */
function longFrameHead(length: number): Buffer {
  const head = Buffer.from([0x82, 0xff, ...Buffer.alloc(12)]);
  head.writeUInt32BE(length, 6);
  return head;
}
