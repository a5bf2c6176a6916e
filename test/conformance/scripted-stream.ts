import { hostname } from 'node:os';
import { type ServerDuplexStream, status } from '@grpc/grpc-js';
import {
  type Assignment,
  type DeepPartial,
  type JobOutcome,
  ServeFrame,
  type WorkerHello,
  WorkFrame,
} from '../../proto/gen/gearmesh/v1/worker.js';
import type { Status } from '../../proto/gen/google/rpc/status.js';
import { JobIdGenerator } from '../../src/sdk/client/submission/ulid.js';
import { toServiceError } from '../unit/sdk/client/scripted-node.js';
import { Omission, type Trial } from './trial.js';

export type RawCall = ServerDuplexStream<Buffer, Buffer>;

/** Ends a call with an error of a node. Without `error`, it ends as a gRPC library reports a lost connection. */
export function failCall(call: RawCall, error?: Status): void {
  call.emit(
    'error',
    error ? toServiceError(error) : { code: status.UNAVAILABLE, details: 'connection lost' },
  );
}

/** Returns the token of a call, or '' if it has none. */
export function tokenOf(call: RawCall): string {
  return String(call.metadata.get('authorization')[0] ?? '').replace(/^Bearer /, '');
}

const ids = new JobIdGenerator();
/** Lease tokens need more than 32 bits. */
let lastToken = 2 ** 40;

/** The node's side of a `Work` stream. It reports frames that no rule permits. */
export class ScriptedStream {
  /** Index of the node. */
  readonly node: number;
  readonly token: string;
  /** Time at which the stream arrived, monotonic milliseconds. */
  readonly openedAt = performance.now();
  readonly frames: WorkFrame[] = [];
  /** Secret in the welcome of this stream. */
  secret: Uint8Array = Buffer.alloc(0);
  /** True: the node sends no heartbeats. */
  isSilent = false;
  isEnded = false;
  credit = 0;
  readonly #trial: Trial;
  readonly #call: RawCall;

  constructor(trial: Trial, node: number, call: RawCall, onFrame: (frame: WorkFrame) => void) {
    this.#trial = trial;
    this.#call = call;
    this.node = node;
    this.token = tokenOf(call);
    call.on('data', (bytes: Buffer) => {
      if (this.isEnded) return;
      const frame = WorkFrame.decode(bytes);
      trial.note(`node ${node} receives`, frame);
      const problem = this.#problemOf(frame);
      if (problem !== null) return trial.violate(problem);
      this.frames.push(frame);
      this.credit = frame.credit || this.credit;
      onFrame(frame);
      if (frame.goodbye !== undefined) this.#end();
    });
    const left = (): void => {
      if (this.isEnded) return;
      trial.note(`the worker leaves node ${node}`);
      this.#end();
    };
    call.on('end', left).on('cancelled', left);
  }

  get hello(): WorkerHello {
    return this.frames[0]!.hello!;
  }

  /** The lease tokens of `hello`, in ascending order. */
  get held(): number[] {
    return (this.hello.resume?.heldTokens ?? []).toSorted((a, b) => a - b);
  }

  /** Returns a repeated field of all frames as one list. */
  all<Field extends 'acks' | 'outcomes' | 'progress' | 'logs'>(field: Field): WorkFrame[Field] {
    return this.frames.flatMap((frame) => frame[field] as unknown[]) as WorkFrame[Field];
  }

  /** `unknown` is appended to the encoded frame. */
  send(frame: DeepPartial<ServeFrame>, unknown: Buffer = Buffer.alloc(0)): void {
    if (this.isEnded) return;
    if (Object.keys(frame).length > 0) this.#trial.note(`node ${this.node} sends`, frame);
    this.#call.write(Buffer.concat([ServeFrame.encode(ServeFrame.fromPartial(frame)).finish(), unknown]));
  }

  /** Sends a job of the function `f`, and returns its lease token. */
  assign(fields: DeepPartial<Assignment> = {}, unknown?: Buffer): number {
    const leaseToken = ++lastToken;
    const { namespace } = this.#trial;
    const job = { leaseToken, jobId: ids.next(), namespace, function: 'f', attempt: 1, maxAttempts: 5 };
    this.send({ assignments: [{ ...job, ...fields }] }, unknown);
    return leaseToken;
  }

  fail(error?: Status): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.#trial.note(`node ${this.node} fails the stream`, error?.message);
    failCall(this.#call, error);
  }

  /** As `Trial.until`, but fails at once if the stream ends first. */
  until<T>(what: string, check: () => T): Promise<Exclude<T, undefined | null | false>> {
    return this.#trial.until(what, () => {
      const found = check();
      if (!found && this.isEnded) throw new Omission(`the stream has ended before ${what}`);
      return found;
    });
  }

  /** Resolves with an outcome of a lease on this stream. `skip` is the number of earlier ones to ignore. */
  outcome(token: number, skip = 0): Promise<JobOutcome> {
    const sent = (): JobOutcome[] => this.all('outcomes').filter(({ leaseToken }) => leaseToken === token);
    return this.until(`outcome ${skip + 1} of lease ${token}`, () => sent()[skip]);
  }

  /** Resolves when the worker has acknowledged a lease, by its token or by a later one. */
  async acknowledged(token: number): Promise<void> {
    await this.until(`the acknowledgement of ${token}`, () => this.all('acks').some((ack) => ack >= token));
  }

  #end(): void {
    this.isEnded = true;
    this.#call.end();
  }

  #problemOf({ hello, credit, outcomes }: WorkFrame): string | null {
    if ((hello === undefined) === (this.frames.length === 0))
      return 'the first frame of a stream, and no other, must have a hello';
    if (hello !== undefined && hello.resume === undefined && hello.workerName === '')
      return 'the hello of a new session has no name';
    if (hello !== undefined && hello.resume === undefined && hello.host !== hostname())
      return 'the hello of a new session lacks the name of this host, so a drain of the host could miss it';
    if (credit !== 0 && credit < this.credit) return `the credit has fallen from ${this.credit} to ${credit}`;
    return outcomes.some(({ jobId }) => jobId === '') ? 'an outcome has no job id' : null;
  }
}
