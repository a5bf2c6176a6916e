import { onTestFinished } from 'vitest';
import type { AuditRecord } from '../../../../src/cluster/state/access/types.js';
import {
  type BlobCount,
  type BlobRef,
  type BodyStore,
  type CommandResult,
  type Core,
  createCore,
  type Disposition,
  type Effects,
  encodeEntry,
  encodeNodeUp,
  type FunctionSpec,
  type JobSpec,
  type Outcome,
  type Refusal,
  type ScheduleSpec,
  type Settings,
  type SpillOptions,
  type SpillStore,
} from '../../../../src/cluster/state/index.js';
import { FIRST_LEVEL, SERVED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { type CalendarFields, parseCalendar } from '../../../../src/shared/base/time/calendar.js';
import { ulidFromBytes } from '../../../../src/shared/common/ulid.js';
import { createTestBuilder, type TestBuilder } from './test-builder.js';

/** Body store in a Map. Throws for unknown handles. */
export class MapPayloads implements BodyStore {
  readonly #bodies = new Map<number, Uint8Array>();
  #last = 0;
  bytes = 0;

  get count(): number {
    return this.#bodies.size;
  }

  put(bytes: Uint8Array): number {
    this.#bodies.set(++this.#last, Uint8Array.from(bytes));
    this.bytes += bytes.length;
    return this.#last;
  }

  get(handle: number): Uint8Array {
    const body = this.#bodies.get(handle);
    if (body === undefined) throw new Error(`no body ${handle}`);
    return body;
  }

  length(handle: number): number {
    return this.get(handle).length;
  }

  release(handle: number): void {
    this.bytes -= this.get(handle).length;
    this.#bodies.delete(handle);
  }
}

/** Spill store in a Map. It keeps images: encoded pages of jobs that were moved out of memory. Handles are never reused. */
export class MapSpill implements SpillStore {
  readonly #images = new Map<number, Uint8Array>();
  #last = 0;
  accepts = true;
  #scattered = 0;
  puts = 0;

  get count(): number {
    return this.#images.size;
  }

  put(bytes: Uint8Array, _kind?: string, head: Uint8Array = new Uint8Array(0)): number {
    this.puts++;
    this.#images.set(++this.#last, Buffer.concat([head, bytes]));
    if (this.#last % 3 === 0) this.#scattered++;
    return this.#last;
  }

  get(handle: number, length: number): Uint8Array {
    const image = this.#images.get(handle);
    if (image?.length !== length) throw new Error(`no image ${handle} of ${length} bytes`);
    return new Uint8Array(image);
  }

  release(handle: number, length: number): void {
    if (this.#images.get(handle)?.length !== length) throw new Error(`no image ${handle} of ${length} bytes`);
    if (handle % 3 === 0) this.#scattered--;
    this.#images.delete(handle);
  }

  get isWasteful(): boolean {
    return this.#scattered > 0 && this.accepts;
  }

  /** True for every third image, so that the core moves some of them. */
  isScattered(handle: number): boolean {
    return handle % 3 === 0 && this.accepts;
  }
}

export interface Submitted {
  readonly disposition: Disposition;
  readonly seq: number;
  readonly refusal: Refusal | null;
  readonly limit: string;
}

/** Records the effects of a log entry as lines of text. The maps hold the answers; their keys are positions in the batch. */
export class RecordedEffects implements Effects {
  readonly lines: string[] = [];
  readonly submissions = new Map<number, Submitted>();
  readonly results = new Map<number, CommandResult>();
  readonly outcomes = new Map<number, { readonly refusal: Refusal | null; readonly revision: number }>();

  batchStart(incarnation: number, number: number): boolean {
    this.lines.push(`batch ${incarnation}/${number}`);
    return true;
  }
  batchEnd(incarnation: number, number: number): void {
    this.lines.push(`batch end ${incarnation}/${number}`);
  }
  batchSkipped(incarnation: number, number: number, expected: number): void {
    this.lines.push(`skipped ${incarnation}/${number} expected ${expected}`);
  }
  submitted(
    position: number,
    disposition: Disposition,
    seq: number,
    refusal: Refusal | null,
    limit: string,
    limitValue: number,
  ): void {
    this.submissions.set(position, { disposition, seq, refusal, limit });
    this.lines.push(`submitted ${position} ${disposition} ${seq} ${refusal} ${limit} ${limitValue}`);
  }
  outcome(position: number, token: number, refusal: Refusal | null, revision: number): void {
    this.outcomes.set(position, { refusal, revision });
    this.lines.push(`outcome ${position} ${token} ${refusal} ${revision}`);
  }
  command(position: number, result: CommandResult): void {
    this.results.set(position, result);
    this.lines.push(`command ${position} ${JSON.stringify(result)}`);
  }
  assigned(session: number, epoch: number, seq: number, token: number): void {
    this.lines.push(`assigned ${session}/${epoch} job ${seq} token ${token}`);
  }
  leaseLost(session: number, epoch: number, seq: number, token: number, reason: string): void {
    this.lines.push(`lease lost ${session}/${epoch} job ${seq} token ${token} ${reason}`);
  }
  cancelRequested(
    session: number,
    epoch: number,
    seq: number,
    token: number,
    reason: string,
    grace: number,
  ): void {
    this.lines.push(`cancel ${session}/${epoch} job ${seq} token ${token} ${reason} ${grace}`);
  }
  job(seq: number, kind: string): void {
    this.lines.push(`job ${seq} ${kind}`);
  }
  sessionDetached(session: number, epoch: number, incarnation: number): void {
    this.lines.push(`detached ${session}/${epoch} at ${incarnation}`);
  }
  sessionClosed(session: number, incarnation: number): void {
    this.lines.push(`closed ${session} at ${incarnation}`);
  }
  nodeUp(name: string, nonce: number, incarnation: number): void {
    this.lines.push(`up ${name} ${nonce} ${incarnation}`);
  }
  nodeRetired(incarnation: number): void {
    this.lines.push(`retired ${incarnation}`);
  }
  blobTaken(ref: BlobRef): void {
    this.lines.push(`blob taken ${ref.id} ${ref.size}`);
  }
  blobReleased(id: string): void {
    this.lines.push(`blob released ${id}`);
  }
  audited(record: AuditRecord): void {
    this.lines.push(`audited ${record.number} ${record.hash}`);
  }

  /** Returns the lines that start with this text. */
  of(start: string): string[] {
    return this.lines.filter((line) => line.startsWith(start));
  }
}

export const START_WALL = 1_700_000_000_000;

let firstLevel = SERVED_LEVEL;

/** For a test of an old rule: its fixtures begin at the first feature level, so that it can raise them to any other. */
export function withOldLevels(): void {
  firstLevel = FIRST_LEVEL;
  onTestFinished(() => {
    firstLevel = SERVED_LEVEL;
  });
}

/** A core with one node, driven by commands. Time stands still until `advance` is called. */
export class CoreFixture {
  readonly payloads = new MapPayloads();
  readonly core: Core;
  /**
   * Returns when and under which membership the copies of a blob were counted on a majority; null: never. The builder writes this
   * into each command that refers to the blob. Default: now, under the current membership.
   */
  proofOf: (id: string) => BlobCount | null = () => ({
    configuration: this.core.configuration,
    wall: this.wall,
  });
  readonly builder: TestBuilder = createTestBuilder((ref) => this.proofOf(ref.id));
  elapsedUs = 1_000_000;
  wall = START_WALL;
  incarnation = 1;
  #batchNumber = 0;
  #ids = 0;

  constructor(settings: Partial<Settings> = {}, spill?: SpillOptions, level = firstLevel) {
    this.core = createCore({
      payloads: this.payloads,
      settings,
      clusterName: 'test',
      spill,
      level,
    });
    this.startNode('n1', 1);
  }

  /** Starts an incarnation of a node. Later commands come from it. */
  startNode(name: string, nonce: number): RecordedEffects {
    const effects = this.apply([
      encodeNodeUp({ name, nonce, grpc: `${name}:1`, http: `${name}:2`, version: '1' }),
    ]);
    this.incarnation = Number(effects.of('up ')[0]!.split(' ')[3]);
    this.#batchNumber = Math.max(0, this.core.lastBatch(this.incarnation));
    return effects;
  }

  /** Creates another replica from a snapshot of this one, without the pages whose keys match `damaged`. */
  replica(damaged?: RegExp): CoreFixture {
    const other = new CoreFixture();
    const restorer = other.core.beginRestore();
    const cursor = this.core.beginSnapshot();
    for (let page = cursor.next(() => false); page !== null; page = cursor.next(() => false)) {
      if (damaged?.test(page.key)) restorer.skipDamagedPage(page.key);
      else restorer.page(page.key, page.bytes!);
    }
    restorer.finish();
    other.elapsedUs = this.elapsedUs;
    other.wall = this.wall;
    other.#ids = this.#ids;
    other.useNode(this.incarnation);
    return other;
  }

  /** Sends later commands from this incarnation. */
  useNode(incarnation: number): void {
    this.incarnation = incarnation;
    this.#batchNumber = this.core.lastBatch(incarnation);
  }

  apply(batches: readonly Uint8Array[]): RecordedEffects {
    const effects = new RecordedEffects();
    this.core.apply(this.core.appliedIndex + 1, encodeEntry(this.elapsedUs, this.wall, batches), effects);
    return effects;
  }

  /** Applies an entry with one batch, which `fill` fills. */
  do(fill: (builder: TestBuilder) => void): RecordedEffects {
    fill(this.builder);
    return this.apply([this.builder.finish(this.incarnation, ++this.#batchNumber)]);
  }

  /** Advances both clocks and applies Ticks until no work is left. */
  advance(ms: number): RecordedEffects {
    this.elapsedUs += ms * 1000;
    this.wall += ms;
    return this.ticks();
  }

  advanceElapsed(ms: number): RecordedEffects {
    this.elapsedUs += ms * 1000;
    return this.ticks();
  }

  /** Applies Ticks (entries without batches) until no work is left. */
  ticks(): RecordedEffects {
    const all = new RecordedEffects();
    for (let i = 0; i < 10_000; i++) {
      all.lines.push(...this.apply([]).lines);
      if (!this.core.nextDue().hasWork) return all;
    }
    throw new Error('sweeps do not end');
  }

  /** Returns a new job id with this timestamp. */
  id(wall = this.wall): string {
    const bytes = new Uint8Array(16);
    let time = wall;
    for (let i = 5; i >= 0; i--) {
      bytes[i] = time % 256;
      time = Math.floor(time / 256);
    }
    const view = new DataView(bytes.buffer);
    view.setUint32(12, ++this.#ids);
    return ulidFromBytes(bytes);
  }

  spec(changes: Partial<JobSpec> = {}): JobSpec {
    return {
      id: this.id(),
      function: 'f',
      payload: Buffer.from('payload'),
      payloadBlob: null,
      contentType: '',
      metadata: [],
      priority: 1,
      runAtWall: 0,
      delayMs: 0,
      uniqueKey: '',
      retry: null,
      runTimeoutMs: 0,
      startDeadlineWall: 0,
      retentionMs: -1,
      traceparent: '',
      foreground: false,
      seed: 1,
      ...changes,
    };
  }

  /** Submits one job and returns its seq; 0 if it is refused. */
  submit(changes: Partial<JobSpec> = {}): number {
    return this.trySubmit(changes).seq;
  }

  trySubmit(changes: Partial<JobSpec> = {}, namespace = 'default'): Submitted {
    return this.do((b) => b.submit(namespace, this.spec(changes))).submissions.get(0)!;
  }

  /** Creates a schedule and returns the answer. `calendar` has the text form of the fields. */
  trySchedule(
    calendar: Partial<CalendarFields> = {},
    changes: Partial<JobSpec> = {},
    namespace = 'default',
  ): CommandResult {
    const fields = { minute: '*', hour: '*', dayOfMonth: '*', month: '*', dayOfWeek: '*', ...calendar };
    const spec: ScheduleSpec = { job: this.spec(changes), calendar: parseCalendar(fields, () => {})! };
    return this.do((b) => b.scheduleCreate(namespace, spec)).results.get(0)!;
  }

  /** Creates a schedule and returns its seq. */
  schedule(calendar: Partial<CalendarFields> = {}, changes: Partial<JobSpec> = {}): number {
    return this.trySchedule(calendar, changes).seq;
  }

  /** Opens a session and returns its id. */
  open(
    credit: number,
    functions: readonly (string | FunctionSpec)[] = ['f'],
    resumable = true,
    namespace = 'default',
  ): number {
    const effects = this.do((b) =>
      b.sessionOpen({
        namespace,
        name: 'worker',
        secretDigest: SECRET,
        functions: functions.map(asFunction),
        resumable,
        credit,
      }),
    );
    return effects.results.get(0)!.value;
  }

  /** Starts a long poll for up to `max` jobs of `f`, and returns the id of its session. `bytesMax` 0: no limit. */
  lease(requestId: string, max: number, durationMs = 10_000, bytesMax = 0): number {
    const effects = this.do((b) =>
      b.leaseRequest({
        namespace: 'default',
        name: 'poller',
        requestId,
        functions: [asFunction('f')],
        max,
        durationMs,
        bytesMax,
      }),
    );
    return effects.results.get(0)!.value;
  }

  outcome(session: number, outcome: Outcome, credit = 0): RecordedEffects {
    const epoch = this.core.session(session)?.epoch ?? 1;
    return this.do((b) => b.outcomes(session, epoch, credit, [outcome]));
  }

  state(seq: number): string {
    return this.core.job(seq)?.state ?? 'gone';
  }

  token(seq: number): number {
    return this.core.job(seq)!.token;
  }
}

/** Returns a reference to a blob whose id and digest are derived from `n`. */
export function blob(n: number, size = 1_000_000): BlobRef {
  return { id: n.toString(16).padStart(32, '0'), size, digest: Buffer.alloc(32, n) };
}

export const SECRET = Buffer.alloc(16, 7);

export function asFunction(fn: string | FunctionSpec): FunctionSpec {
  return typeof fn === 'string' ? { name: fn, concurrency: 0, runTimeoutMs: 0 } : fn;
}

export function complete(seq: number, token: number, result = 'done'): Outcome {
  return {
    kind: 'complete',
    seq,
    token,
    result: Buffer.from(result),
    resultBlob: null,
    resultContentType: 'text/plain',
    dataCount: 0,
  };
}

export function fail(
  seq: number,
  token: number,
  more: Partial<Pick<Extract<Outcome, { kind: 'fail' }>, 'retryable' | 'retryAfterMs' | 'error'>> = {},
): Outcome {
  return {
    kind: 'fail',
    seq,
    token,
    error: { code: 'BROKEN', message: 'it broke', details: Buffer.alloc(0) },
    retryable: true,
    retryAfterMs: 0,
    dataCount: 0,
    ...more,
  };
}

export function release(seq: number, token: number): Outcome {
  return { kind: 'release', seq, token, reason: 'stopping' };
}
