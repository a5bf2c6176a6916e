/** The node's side of a worker's stream, controlled by the test. */
import {
  Assignment,
  type OutcomeResult,
  ServeFrame,
  type Welcome,
  type WorkFrame,
} from '../../../../proto/gen/gearmesh/v1/worker.js';
import type { ScriptedNode, ScriptedStream } from '../client/scripted-node.js';

export function serve(frame: Partial<ServeFrame>): ServeFrame {
  return ServeFrame.fromPartial(frame);
}

/** Welcome to session 77. The clock of the node shows 1,000 s after 1970-01-01. */
export function welcome(more: Partial<Welcome> = {}): ServeFrame {
  return serve({
    welcome: {
      sessionId: 77,
      secret: Buffer.from('secret-1'),
      node: 'n1',
      cluster: 'c',
      heartbeatInterval: { seconds: 5, nanos: 0 },
      sessionGrace: { seconds: 10, nanos: 0 },
      limits: {
        payloadBytesMax: 262_144,
        creditsMax: 10_000,
        functionsMax: 10_000,
        frameBytesMax: 4 << 20,
        blobBytesMax: 64 << 20,
      },
      serverTime: { seconds: 1_000, nanos: 0 },
      ...more,
    },
  });
}

export function assignment(token: number, more: Partial<Assignment> = {}): Assignment {
  return Assignment.fromPartial({
    leaseToken: token,
    jobId: `job-${token}`,
    namespace: 'default',
    function: 'f',
    attempt: 1,
    maxAttempts: 5,
    ...more,
  });
}

export function result(token: number): OutcomeResult {
  return { leaseToken: token, revision: 'r9', error: undefined };
}

/** The stream of one worker at a scripted node. */
export class WorkSession {
  readonly #stream: ScriptedStream<WorkFrame, ServeFrame>;

  constructor(stream: ScriptedStream<WorkFrame, ServeFrame>) {
    this.#stream = stream;
  }

  /** Accepts the next stream and answers its hello. */
  static async welcome(node: ScriptedNode, more: Partial<Welcome> = {}): Promise<WorkSession> {
    const stream = await node.works.next();
    await stream.frames.next();
    stream.send(welcome(more));
    return new WorkSession(stream);
  }

  get ended(): Promise<void> {
    return this.#stream.ended;
  }

  send(frame: Partial<ServeFrame>): void {
    this.#stream.send(serve(frame));
  }

  next(): Promise<WorkFrame> {
    return this.#stream.frames.next();
  }

  end(): void {
    this.#stream.end();
  }
}
