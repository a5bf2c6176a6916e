import type { ServerHttp2Session } from 'node:http2';
import { DEFAULT_API_LIMITS } from '../../../../src/server/api/common/limits.js';
import type { ServedMethod } from '../../../../src/server/api/grpc/transport/call.js';
import type { AnyCall } from '../../../../src/server/api/grpc/transport/stream.js';
import type { StreamLimit } from '../../../../src/server/api/grpc/transport/stream-limit.js';
import { type Begin, inTurns } from '../../../../src/server/api/grpc/transport/turns.js';
import type { CallKind } from '../../../../src/shared/base/intake/intake.js';
import type { Call, Transport } from './call.js';
import { Connection } from './connection.js';
import { COST, REQUEST_BYTES } from './costs.js';
import type { Events } from './events.js';
import type { Node } from './node.js';

const IS_UNARY = {};
const USUAL = DEFAULT_API_LIMITS.streamsPerConnectionMax;
/** Time in which grpc-go wakes a queued call, milliseconds. */
const WAKE_MS = 0.02;

/** The headers of each kind of gRPC client. `proxy` dials at the stream limit, and the others queue. */
export const LIBRARIES = {
  usual: { 'user-agent': 'grpc-go/1.86.0' },
  core: { 'user-agent': 'grpc-python/1.86.1 grpc-c/56.0.0 (linux; chttp2)' },
  proxy: { 'user-agent': 'grpc-go/1.86.0', 'x-forwarded-for': '10.0.0.1' },
} as const;
export type Library = keyof typeof LIBRARIES;

interface Stream {
  readonly call: Call;
  isOpen: boolean;
  onCancelled(): void;
}

/** The node's end of an HTTP/2 connection. */
class Session {
  readonly #wire: Wire;
  readonly #node: Node;
  readonly #limit: StreamLimit;
  readonly #flow = { calls: 0 };
  readonly #serve: Record<CallKind, Begin>;
  readonly #metadata: unknown;
  #sent = USUAL;
  #confirmed = USUAL;
  /** Streams that Node.js still counts, because they were reset in this turn. */
  #resets = 0;
  /** The frames of one turn are written together. */
  #frames: (() => void)[] = [];

  constructor(wire: Wire) {
    const { node, socket } = wire.connection;
    const { process, intake, limits } = node;
    this.#wire = wire;
    this.#node = node;
    process.spend(COST.session);
    const settings = ({ maxConcurrentStreams: limit = 0 }, confirmed: () => void): void => {
      process.spend(COST.settings);
      this.#sent = limit;
      this.#write(() =>
        wire.limited(limit, () => {
          this.#confirmed = limit;
          confirmed();
        }),
      );
    };
    const session = { destroyed: false, once() {}, settings } as unknown as ServerHttp2Session;
    this.#limit = limits.watch(session, socket, this.#flow);
    const link = { socket, inflow: null, claimStatus: () => false };
    const deps = { intake, clock: process, caller: { describe: () => ({ principal: '' }) } };
    const serve = (permission: string): Begin =>
      inTurns(
        { permission, depsOf: () => deps } as unknown as ServedMethod<unknown>,
        limits,
        (call, _, refusal) =>
          refusal ? this.#answer(call as unknown as Stream, false) : this.#begin(call as unknown as Stream),
      );
    this.#metadata = { getOpaque: () => link };
    this.#serve = { starting: serve('submit'), finishing: serve('work') };
  }

  open(stream: Stream, timeoutMs: number, library: Library): void {
    const { process } = this.#node;
    if (this.#flow.calls >= this.#sent) {
      process.spend(COST.refusal);
      this.#write(() => this.#wire.refused(stream.call));
      return;
    }
    if (this.#flow.calls + this.#resets >= this.#confirmed) this.#wire.channel.tooLarge++;
    process.spend(COST.request.grpc);
    stream.isOpen = true;
    this.#flow.calls++;
    this.#limit.opened(LIBRARIES[library]);
    const deadline = process.wallMs() + timeoutMs;
    const call = Object.assign(stream, {
      metadata: this.#metadata,
      requestBytes: REQUEST_BYTES,
      getDeadline: () => deadline,
      once: (_: string, fn: () => void) => Object.assign(stream, { onCancelled: fn }),
    });
    this.#serve[stream.call.kind](call as unknown as AnyCall, IS_UNARY);
  }

  reset(stream: Stream): void {
    if (!this.#close(stream, true)) return;
    this.#node.process.spend(COST.reset);
    if (this.#resets++ === 0)
      this.#node.process.defer(() => {
        this.#resets = 0;
      });
    stream.onCancelled();
  }

  #begin(stream: Stream): void {
    this.#node.process.spend(COST.begin);
    this.#node.replica.propose({ ...stream.call.command, answer: () => this.#answer(stream, true) });
  }

  #answer(stream: Stream, isOk: boolean): void {
    if (!this.#close(stream, false)) return;
    this.#node.process.spend(COST.answer.grpc);
    this.#write(() => this.#wire.ended(stream.call, isOk));
  }

  #close(stream: Stream, isReset: boolean): boolean {
    if (!stream.isOpen) return false;
    stream.isOpen = false;
    this.#flow.calls--;
    this.#limit.streamsChanged(isReset);
    return true;
  }

  #write(frame: () => void): void {
    if (this.#frames.push(frame) > 1) return;
    this.#node.process.defer(() => {
      const frames = this.#frames;
      this.#frames = [];
      this.#wire.connection.toClient(() => {
        for (const read of frames) read();
      });
    });
  }
}

/** The client's end of an HTTP/2 connection. */
class Wire {
  readonly connection: Connection;
  readonly channel: Channel;
  #session: Session | undefined;
  #limit = 0;
  #streams = 0;

  constructor(channel: Channel, ready: (isOk: boolean) => void) {
    this.channel = channel;
    this.connection = new Connection(channel.node, channel.host, false, (isOk) => {
      this.#limit = USUAL;
      this.connection.toNode(() => {
        this.#session = new Session(this);
      });
      ready(isOk);
    });
  }

  get hasRoom(): boolean {
    return this.#streams < this.#limit;
  }

  /** grpc-go computes the header with the time limit before a call waits for its stream. */
  send(call: Call): void {
    const stream: Stream = { call, isOpen: false, onCancelled() {} };
    this.#streams++;
    this.connection.toNode(() => this.#session!.open(stream, call.timeoutMs, this.channel.library));
    call.abort = () => {
      this.connection.toNode(() => this.#session!.reset(stream));
      this.#free();
    };
  }

  ended(call: Call, isOk: boolean): void {
    if (call.isEnded) return;
    call.end(isOk);
    this.#free();
  }

  refused(call: Call): void {
    if (call.isEnded) return;
    call.abort = () => {};
    if (this.channel.library === 'proxy') call.end(false);
    else this.channel.call(call);
    this.#free();
  }

  limited(limit: number, confirmed: () => void): void {
    if (limit < this.#limit && this.channel.library === 'core') this.channel.tooLarge++;
    this.#limit = limit;
    this.connection.toNode(confirmed);
    this.channel.wake();
  }

  #free(): void {
    this.#streams--;
    this.channel.wake();
  }
}

/** A gRPC channel to one node. */
export class Channel implements Transport {
  /** Number of times that calls would fail as too large: at a lower limit in the C core, and at ENHANCE_YOUR_CALM. */
  tooLarge = 0;
  readonly #wires: Wire[] = [];
  readonly #queue: Call[] = [];
  #isDialing = false;
  #isWaking = false;

  constructor(
    readonly events: Events,
    readonly node: Node,
    readonly host: string,
    readonly library: Library,
  ) {}

  get connections(): number {
    return this.#wires.length;
  }

  call(call: Call): void {
    const wire = this.#wires.find(({ hasRoom }) => hasRoom);
    if (wire !== undefined && this.#queue.length === 0) wire.send(call);
    else {
      this.#queue.push(call);
      // The proxy dials for each call without a stream, once it has had a connection.
      if (this.#wires.length === 0 ? !this.#isDialing : this.library === 'proxy' && wire === undefined)
        this.#dial();
      this.wake();
    }
  }

  wake(): void {
    if (this.#isWaking || this.#queue.length === 0) return;
    const wire = this.#wires.find(({ hasRoom }) => hasRoom);
    if (wire === undefined) return;
    while (this.#queue[0]?.isEnded) this.#queue.shift();
    if (this.#queue.length === 0) return;
    wire.send(this.#queue.shift()!);
    this.#isWaking = true;
    this.events.after(WAKE_MS, () => {
      this.#isWaking = false;
      this.wake();
    });
  }

  #dial(): void {
    this.#isDialing = true;
    const wire = new Wire(this, (isOk) => {
      this.#isDialing = false;
      if (isOk) this.#wires.push(wire);
      this.wake();
    });
  }
}
