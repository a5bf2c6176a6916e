import type { LookupFunction, Socket } from 'node:net';
import WebSocket from 'ws';
import type { Timer } from '../../shared/base/time/clock.js';
import { showAddress } from '../../shared/base/wire/address.js';
import { type ChannelEnd, ChannelSocket, CLOSE } from './channel-socket.js';
import { encodeFrame, type WireFrame } from './codec.js';
import { CHANNEL_PATH, type PeerContext } from './context.js';
import { guardBytes } from './guard.js';
import type { Sockets } from './link.js';
import { codeOf, connectTls, isPlainAnswer, isTlsFailure, reasonOf } from './outgoing.js';
import { CHANNELS, type Channel, type Hello, type LostReason, type PeerAddress } from './types.js';

export type DialResult =
  | { readonly ok: true; readonly hello: Hello; readonly sockets: Sockets }
  | { readonly ok: false; readonly reason: LostReason; readonly text: string };

/**
 * One attempt to connect to a peer. It opens the control channel and exchanges hellos, then opens the other two channels with the
 * token from the listener. A `ready` frame on any channel means that all channels are connected. Until then, both nodes send only
 * frames of the handshake.
 *
 * The time limit begins after the look-up of the host. With TLS, no frame is sent on a channel before the peer's certificate was checked against the host of `address`.
 *
 * `done` is called once, not before the constructor has returned, and not after `abort`. `onAlive` is called whenever the peer has
 * answered a TLS handshake.
 */
export class Dial {
  readonly #context: PeerContext;
  readonly #address: PeerAddress;
  readonly #done: (result: DialResult) => void;
  readonly #onAlive: () => void;
  readonly #websockets: WebSocket[] = [];
  readonly #sockets: Partial<Record<Channel, ChannelSocket>> = {};
  readonly #removeGuards: (() => void)[] = [];
  #timer: Timer | null = null;
  #lookup: LookupFunction | undefined;
  #hello: Hello | null = null;
  #token = '';
  #usesTls: boolean;
  #isEnded = false;

  constructor(
    context: PeerContext,
    address: PeerAddress,
    onAlive: () => void,
    done: (result: DialResult) => void,
  ) {
    this.#context = context;
    this.#address = address;
    this.#done = done;
    this.#onAlive = onAlive;
    this.#usesTls = context.terminator.hasTls;
    void context.names.resolve(address.host).then((lookup) => {
      if (this.#isEnded) return;
      this.#lookup = lookup;
      const ms = context.limits.handshakeTimeoutMs;
      this.#timer = context.clock.setTimer(ms, () => this.#fail('timeout', `no response within ${ms} ms`));
      this.#open('control');
    });
  }

  abort(): void {
    if (this.#isEnded) return;
    this.#finish();
    this.#destroy();
  }

  #open(channel: Channel): void {
    const { clock, limits, terminator } = this.#context;
    let tls: Socket | null = null;
    const createConnection = (): Socket => {
      tls = connectTls(terminator, this.#address, this.#lookup, this.#onAlive);
      return tls;
    };
    let ws: WebSocket;
    try {
      ws = new WebSocket(`ws://${showAddress(this.#address)}${CHANNEL_PATH}${channel}`, {
        createConnection: this.#usesTls ? createConnection : undefined,
        lookup: this.#lookup,
        perMessageDeflate: false,
        maxPayload: limits.frameBytesMax[channel],
        skipUTF8Validation: true,
        autoPong: false,
      });
    } catch (error) {
      // The address is not valid.
      clock.defer(() => this.#fail('closed', error instanceof Error ? error.message : String(error)));
      return;
    }
    this.#websockets.push(ws);
    const onEarlyError = (error: Error) => this.#onOpenFailed(channel, tls, error);
    ws.on('error', onEarlyError);
    ws.once('upgrade', (response) => {
      ws.off('error', onEarlyError);
      const socket = new ChannelSocket(ws, response.socket, channel, clock, limits);
      this.#sockets[channel] = socket;
      this.#removeGuards.push(
        guardBytes(response.socket, limits.helloBytesMax, () =>
          this.#fail(
            'closed',
            `${channel}: more than ${limits.helloBytesMax} bytes before the channel was ready`,
          ),
        ),
      );
      socket.onFrame = (frame) => this.#onFrame(channel, frame);
      socket.onEnd = (end) => this.#onEnd(channel, end);
      ws.once('open', () => socket.send(encodeFrame(this.#firstFrame(channel))));
    });
  }

  /** Handles an error before the WebSocket of a channel is open. `tls`: its socket; null in plain text. */
  #onOpenFailed(channel: Channel, tls: Socket | null, error: Error): void {
    if (this.#isEnded) return;
    const { terminator } = this.#context;
    if (tls === null || !isTlsFailure(tls, error)) {
      this.#fail(reasonOf(error), `${channel}: ${error.message || codeOf(error)}${hintFor(tls, error)}`);
    } else if (channel !== 'control' || !isPlainAnswer(error)) {
      this.#fail('rejected', `${channel}: ${terminator.explain(error)}`);
    } else if (terminator.requiresTls) {
      this.#fail(
        'rejected',
        'the peer does not use TLS; give it certificates and --tls-peer-ca, or start this node with --insecure',
      );
    } else {
      // Rule: only an answer that is not TLS leads to plain text. A certificate error or a closed connection never does.
      this.#usesTls = false;
      this.#open('control');
    }
  }

  #firstFrame(channel: Channel): WireFrame {
    return channel === 'control'
      ? { type: 'hello', channel, token: '', hello: this.#context.ownHello() }
      : { type: 'join', channel, token: this.#token };
  }

  #onFrame(channel: Channel, frame: WireFrame): void {
    if (this.#isEnded) return;
    if (frame.type === 'hello' && channel === 'control' && this.#hello === null) this.#onHello(frame);
    else if (frame.type === 'ready' && frame.channel === channel) this.#onReady(channel);
    else this.#fail('closed', `${channel}: unexpected ${frame.type} during the handshake`);
  }

  #onHello(frame: { readonly token: string; readonly hello: Hello }): void {
    const { name } = frame.hello;
    const refusal =
      name === this.#address.name
        ? this.#context.handler.hello(frame.hello)
        : `expected node ${this.#address.name} at ${showAddress(this.#address)}, found ${name}`;
    if (refusal !== null) {
      this.#sockets.control?.close(CLOSE.refused, refusal);
      this.#fail('rejected', `rejected by this node: ${refusal}`);
      return;
    }
    this.#hello = frame.hello;
    this.#token = frame.token;
    this.#open('data');
    this.#open('bulk');
  }

  #onReady(channel: Channel): void {
    const { control, data, bulk } = this.#sockets;
    if (this.#hello === null || control === undefined || data === undefined || bulk === undefined) {
      this.#fail('closed', `${channel}: ready before all channels were open`);
      return;
    }
    this.#finish();
    this.#done({ ok: true, hello: this.#hello, sockets: { control, data, bulk } });
  }

  #onEnd(channel: Channel, end: ChannelEnd): void {
    if (end.code === CLOSE.refused) this.#fail('rejected', `rejected by the peer: ${end.text}`);
    else this.#fail('closed', `${channel}: ${end.text || `closed with code ${end.code}`}`);
  }

  #fail(reason: LostReason, text: string): void {
    if (this.#isEnded) return;
    this.#finish();
    this.#destroy();
    this.#done({ ok: false, reason, text });
  }

  #finish(): void {
    this.#isEnded = true;
    this.#timer?.cancel();
    for (const removeGuard of this.#removeGuards) removeGuard();
  }

  /**
   * Closes all channels, except those that this node has already closed with a reason. Connections that are not open yet are
   * terminated.
   */
  #destroy(): void {
    for (const channel of CHANNELS)
      this.#sockets[channel]?.close(CLOSE.goingAway, 'the connection attempt was aborted');
    for (const ws of this.#websockets) {
      ws.on('error', () => {}); // error of the terminated attempt
      if (ws.readyState === ws.CONNECTING) ws.terminate();
    }
  }
}

/** Returns an addition to the message of an error that TLS can have caused indirectly; otherwise ''. */
function hintFor(tls: Socket | null, error: Error): string {
  // `ws` reports the HTTP status only in its message.
  if (tls === null && error.message.endsWith('response: 426')) {
    return '; the peer requires TLS: give this node certificates and --tls-peer-ca';
  }
  if (tls !== null && ['ECONNRESET', 'EPIPE'].includes(codeOf(error))) {
    return "; if the peer is running, it may have rejected the certificate of this node: see the peer's log";
  }
  return '';
}
