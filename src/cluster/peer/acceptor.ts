import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { WebSocketServer } from 'ws';
import { showAddress } from '../../shared/base/wire/address.js';
import { readAnnouncement } from './announcement.js';
import { ChannelSocket, CLOSE } from './channel-socket.js';
import { encodeFrame, type WireFrame } from './codec.js';
import { ALIVE_PATH, ANNOUNCE_PATH, CHANNEL_PATH, type PeerContext } from './context.js';
import { guardBytes } from './guard.js';
import type { Sockets } from './link.js';
import { CHANNELS, type Channel, type Hello } from './types.js';

/** First byte of a TLS connection. */
const TLS_HANDSHAKE = 0x16;

/** Peer whose hello was accepted and whose other channels are not all connected yet. */
interface PendingPeer {
  readonly token: string;
  readonly hello: Hello;
  readonly sockets: Partial<Record<Channel, ChannelSocket>>;
}

/** Returns null to accept the peer, or the reason for the rejection. */
export type Admit = (hello: Hello) => string | null;

/**
 * Listener of the transport. A connection stays in `#waiting` until all three channels of its peer are connected. Until then it
 * may send only a limited number of bytes, and it is closed after a timeout. When too many connections wait, the oldest one is
 * closed, because a real peer completes its handshake quickly.
 */
export class Acceptor {
  readonly #context: PeerContext;
  readonly #admit: Admit;
  readonly #onPeerConnected: (hello: Hello, sockets: Sockets) => void;
  readonly #http: Server;
  readonly #websockets: Readonly<Record<Channel, WebSocketServer>>;
  /**
   * Connections without a completed handshake, oldest first. The value is a function that removes the limits from the
   * connection.
   */
  readonly #waiting = new Map<Socket, () => void>();
  readonly #pendingPeers = new Map<string, PendingPeer>();

  constructor(context: PeerContext, admit: Admit, onPeerConnected: (hello: Hello, sockets: Sockets) => void) {
    this.#context = context;
    this.#admit = admit;
    this.#onPeerConnected = onPeerConnected;
    const websocket = (channel: Channel) =>
      new WebSocketServer({
        noServer: true,
        clientTracking: false,
        perMessageDeflate: false,
        skipUTF8Validation: true,
        autoPong: false,
        maxPayload: context.limits.frameBytesMax[channel],
      });
    this.#websockets = {
      control: websocket('control'),
      data: websocket('data'),
      bulk: websocket('bulk'),
    };
    // `#waiting` limits the time of the whole handshake, so the server's own timeouts are off.
    this.#http = createServer({ maxHeaderSize: 8_192, noDelay: true, requestTimeout: 0, headersTimeout: 0 });
    this.#http.on('connection', (socket: Socket) => this.#onConnection(socket));
    this.#http.on('request', (request, response) => this.#onRequest(request, response));
    this.#http.on('upgrade', (request, socket, head) => this.#onUpgrade(request, socket as Socket, head));
    this.#http.on('clientError', (error, socket) => {
      if (socket.writable) this.#badRequest(socket as Socket, this.#describeInvalid(error));
      else socket.destroy();
    });
    context.terminator.attach(this.#http);
  }

  get port(): number {
    const address = this.#http.address();
    return address === null ? 0 : (address as AddressInfo).port;
  }

  listen(host: string, port: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#http.once('error', reject);
      this.#http.listen(port, host, () => {
        this.#http.off('error', reject);
        this.#http.on('error', (error) => this.#context.log.error('peer.listener_failed', { err: error }));
        resolve();
      });
    });
  }

  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#http.close(() => resolve());
      this.dropWaiting();
    });
  }

  /** Closes all connections that do not belong to an established link. */
  dropWaiting(): void {
    this.#context.terminator.dropPending();
    this.#pendingPeers.clear();
    for (const socket of this.#waiting.keys()) socket.destroy();
  }

  /** Closes the connections of peers whose hello was accepted and whose channels are not all connected yet. */
  endPendingPeers(reason: string): void {
    for (const pending of [...this.#pendingPeers.values()]) this.#abandon(pending, CLOSE.goingAway, reason);
  }

  #onConnection(socket: Socket): void {
    const { clock, limits } = this.#context;
    if (this.#waiting.size >= limits.unauthenticatedMax) {
      const oldest = this.#waiting.keys().next().value;
      if (oldest !== undefined)
        this.#drop(
          oldest,
          `more than ${limits.unauthenticatedMax} connections without a completed handshake`,
        );
    }
    const timer = clock.setTimer(limits.handshakeTimeoutMs, () =>
      this.#drop(socket, `the handshake was not completed within ${limits.handshakeTimeoutMs} ms`),
    );
    const removeGuard = guardBytes(socket, limits.helloBytesMax, () =>
      this.#drop(socket, `more than ${limits.helloBytesMax} bytes before the handshake was completed`),
    );
    this.#waiting.set(socket, () => {
      timer.cancel();
      removeGuard();
    });
    socket.on('error', () => {}); // 'close' follows
    socket.once('close', () => this.#release(socket));
  }

  #release(socket: Socket): void {
    const release = this.#waiting.get(socket);
    if (release === undefined) return;
    this.#waiting.delete(socket);
    release();
  }

  #drop(socket: Socket, reason: string): void {
    if (!this.#waiting.has(socket)) return;
    this.#release(socket);
    this.#context.reportDropped(remoteOf(socket), reason);
    socket.destroy();
  }

  #describeInvalid({ rawPacket }: Error & { rawPacket?: Buffer }): string {
    // The second byte is the major version of all TLS records.
    return !this.#context.terminator.hasTls && rawPacket?.[0] === TLS_HANDSHAKE && rawPacket[1] === 3
      ? 'the other side uses TLS, but this node has no --tls-peer-ca; a node with --insecure retries in plain text'
      : 'the request is not valid HTTP';
  }

  /**
   * Responds with status 400. If the client does not read the response, the handshake timeout closes the connection. A node that
   * dials with TLS recognises a node without TLS by this response.
   */
  #badRequest(socket: Socket, reason: string): void {
    this.#context.reportDropped(remoteOf(socket), reason);
    socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 0\r\n\r\n', () =>
      socket.destroy(),
    );
  }

  /** A web page can reach a port on loopback. Its browser adds `Origin` to each POST and WebSocket, and no node does. */
  #refusesPage({ headers, socket }: IncomingMessage): boolean {
    if (headers.origin !== undefined) this.#badRequest(socket, 'the request comes from a web page');
    return headers.origin !== undefined;
  }

  #onRequest(request: IncomingMessage, response: ServerResponse): void {
    response.setHeader('connection', 'close');
    if (this.#refusesPage(request)) return;
    if (request.url === ALIVE_PATH && request.method === 'GET') {
      response.end();
      return;
    }
    if (request.url === ANNOUNCE_PATH && request.method === 'POST') {
      void this.#onAnnouncement(request, response);
      return;
    }
    response.writeHead(426, { 'content-type': 'text/plain', upgrade: 'websocket' });
    response.end('This port is for nodes of a Gearmesh cluster only.\n');
  }

  async #onAnnouncement(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { terminator, handler, limits } = this.#context;
    const { socket } = request;
    const read = await readAnnouncement(request, limits.helloBytesMax);
    let refusal = read === null ? 'the announcement is invalid' : null;
    if (read !== null && ('encrypted' in socket || terminator.requiresTls))
      refusal = terminator.checkHost(socket, read.host);
    if (read !== null && refusal === null) {
      response.end(JSON.stringify(handler.announced(read.theirs)));
      return;
    }
    this.#context.reportDropped(remoteOf(socket), refusal!);
    response.writeHead(400).end();
  }

  #onUpgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    if (this.#refusesPage(request)) return;
    const channel = CHANNELS.find((name) => request.url === CHANNEL_PATH + name);
    if (channel === undefined) {
      this.#badRequest(socket, 'the request has an unknown path');
      return;
    }
    this.#websockets[channel].handleUpgrade(request, socket, head, (ws) => {
      const { clock, limits } = this.#context;
      const channelSocket = new ChannelSocket(ws, socket, channel, clock, limits);
      channelSocket.onFrame = (frame) => this.#onFirstFrame(channelSocket, frame);
      channelSocket.onEnd = (end) => {
        if (end.code !== 1006) this.#context.reportDropped(remoteOf(socket), end.text || `code ${end.code}`);
      };
    });
  }

  #onFirstFrame(socket: ChannelSocket, frame: WireFrame): void {
    if (frame.type === 'hello' && socket.channel === 'control' && frame.channel === 'control') {
      this.#onHello(socket, frame.hello);
    } else if (frame.type === 'join' && socket.channel !== 'control' && frame.channel === socket.channel) {
      this.#onJoin(socket, frame.token);
    } else {
      this.#refuse(
        socket,
        CLOSE.malformed,
        `unexpected first frame on channel ${socket.channel}: ${frame.type}`,
      );
    }
  }

  /**
   * Returns true if the connection may act as the node `name`, and closes it otherwise. Rule: the host for the check of the
   * certificate comes from this node's own list, because the other side can write any host into its hello.
   */
  #authenticate(channel: ChannelSocket, name: string): boolean {
    const { terminator, log } = this.#context;
    if (!channel.isEncrypted && !terminator.requiresTls) return true;
    const problems = this.#context.hostsOf(name).map((host) => terminator.checkHost(channel.socket, host));
    if (problems.includes(null)) return true;
    const refusal = problems[0] ?? "the name is not in this node's list of peers";
    log.warn('peer.refused', { peer: name, remote: remoteOf(channel.socket), refusal });
    // One text for all reasons, so that a stranger learns neither names nor hosts.
    channel.close(
      CLOSE.refused,
      "the certificate of this node is not accepted for its name and host; the peer's log has the reason",
    );
    return false;
  }

  #onHello(control: ChannelSocket, hello: Hello): void {
    if (!this.#authenticate(control, hello.name)) return;
    const refusal = this.#admit(hello);
    if (refusal !== null) {
      this.#context.log.warn('peer.refused', { peer: hello.name, remote: remoteOf(control.socket), refusal });
      control.close(CLOSE.refused, refusal);
      return;
    }
    const token = Buffer.from(this.#context.random.bytes(16)).toString('hex');
    const pending: PendingPeer = { token, hello, sockets: { control } };
    this.#pendingPeers.set(token, pending);
    control.onFrame = (frame) => this.#rejectEarlyFrame(pending, 'control', frame);
    control.onEnd = (end) => this.#abandon(pending, end.code, end.text);
    control.send(encodeFrame({ type: 'hello', channel: 'control', token, hello: this.#context.ownHello() }));
  }

  #onJoin(socket: ChannelSocket, token: string): void {
    const pending = this.#pendingPeers.get(token);
    if (pending === undefined || pending.sockets[socket.channel] !== undefined) {
      this.#refuse(socket, CLOSE.malformed, 'the join token matches no pending connection');
      return;
    }
    if (socket.isEncrypted !== pending.sockets.control?.isEncrypted) {
      this.#refuse(socket, CLOSE.malformed, 'the channels of a link must all use TLS or all use plain text');
      return;
    }
    if (!this.#authenticate(socket, pending.hello.name)) return;
    pending.sockets[socket.channel] = socket;
    socket.onFrame = (frame) => this.#rejectEarlyFrame(pending, socket.channel, frame);
    socket.onEnd = (end) => this.#abandon(pending, end.code, end.text);
    const { control, data, bulk } = pending.sockets;
    if (control === undefined || data === undefined || bulk === undefined) return;
    this.#pendingPeers.delete(token);
    for (const connected of [control, data, bulk]) {
      this.#release(connected.socket);
      connected.send(encodeFrame({ type: 'ready', channel: connected.channel }));
    }
    this.#onPeerConnected(pending.hello, { control, data, bulk });
  }

  #rejectEarlyFrame(pending: PendingPeer, channel: Channel, frame: WireFrame): void {
    this.#abandon(pending, CLOSE.malformed, `${channel}: ${frame.type} before all channels were connected`);
  }

  /** Closes all channels of a peer, because one of them ended before all were connected. */
  #abandon(pending: PendingPeer, code: number, text: string): void {
    if (!this.#pendingPeers.delete(pending.token)) return;
    for (const channel of CHANNELS)
      pending.sockets[channel]?.close(CLOSE.goingAway, 'another channel ended during the handshake');
    const fields = { peer: pending.hello.name, code, text };
    if (code === CLOSE.refused) this.#context.log.warn('peer.refused_by', fields);
    else if (code === CLOSE.malformed) this.#context.reportDropped(pending.hello.name, text);
    else this.#context.log.debug('peer.incomplete', fields);
  }

  #refuse(socket: ChannelSocket, code: number, text: string): void {
    this.#context.reportDropped(remoteOf(socket.socket), text);
    socket.close(code, text);
  }
}

function remoteOf(socket: Socket): string {
  return showAddress({ host: socket.remoteAddress ?? 'unknown', port: socket.remotePort ?? 0 });
}
