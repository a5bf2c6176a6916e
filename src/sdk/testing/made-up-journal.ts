import {
  EntryKind,
  EntryState,
  JobState,
  type Journal,
  JournalEntry,
} from '../../../proto/gen/gearmesh/v1/common.js';
import {
  type Restart,
  type StepRecord,
  type StepResult,
  Input as WireInput,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { fromDuration, toSpec, toTimestamp } from '../../shared/model/jobs/convert.js';
import type { JobDefinition } from '../../shared/model/jobs/definition.js';
import { writeJson } from '../../shared/model/jobs/schema.js';
import { rejectUnknown } from '../../shared/model/known-options.js';
import { decodePayload, type PayloadInput } from '../../shared/model/payload.js';
import type { ResultHost } from '../client/results/result.js';
import type { JobInput } from '../client/submission/pipeline.js';
import { handlerOf } from '../worker/defined-handler.js';
import { Input } from '../worker/inputs.js';
import type { Job } from '../worker/job.js';
import type { StepStore } from '../worker/steps/types.js';
import { attempt } from './attempt.js';

/** What happens around a durable handler in `runSteps`. Each `afterMs` counts from the start of the job; default 0. */
export interface Surroundings {
  /** Signals by their names. */
  readonly signals?: Readonly<Record<string, { readonly value?: unknown; readonly afterMs?: number }>>;
  /** Messages for `step.receive`. */
  readonly messages?: readonly {
    readonly name: string;
    readonly value?: unknown;
    readonly afterMs?: number;
  }[];
  /** For the function of each `call` and `map`: returns the result of a child for its input, or throws its final error. */
  readonly children?: Readonly<Record<string, (input: never) => unknown>>;
  /** Time that the children of a function take. Default 0. */
  readonly childMs?: Readonly<Record<string, number>>;
  /** Time at which the job is cancelled, if it then waits. */
  readonly cancelAfterMs?: number;
}

/** Default limits of the cluster, so that a test finds a journal that outgrows them. */
const STEPS_MAX = 1_000;
const BYTES_MAX = 32 << 20;

/** A signal or a message. `kind`: that of the steps that it ends. */
interface Sent {
  readonly kind: EntryKind;
  readonly name: string;
  readonly value: Uint8Array;
  readonly afterMs: number;
}

/** A step with its end, which may lie ahead. */
interface Planned {
  readonly entry: JournalEntry;
  endMs: number;
  cause: Sent | undefined;
  members?: Input[];
}

const timeOf = (ms: number) => toTimestamp('time', new Date(ms));

/** Takes the place of the cluster for the steps of one job, with a clock that starts at 0. */
export class MadeUpJournal implements StepStore {
  /** Of the steps of all rounds. */
  readonly names: string[] = [];
  nowMs = 0;
  /** Number of the current attempt, as the cluster counts. */
  attempt = 1;
  /** The latest one. */
  restart: Restart | undefined;
  cleansUp = false;
  isCancelled = false;
  readonly #around: Surroundings;
  readonly #steps = new Map<string, Planned>();
  /** By time. */
  #sent: Sent[];
  #order: Uint8Array[] = [];
  #round = 0;
  #bytes = 0;

  constructor(around: Surroundings) {
    const sent = (
      kind: EntryKind,
      name: string,
      { value, afterMs = 0 }: { value?: unknown; afterMs?: number },
    ): Sent => ({
      kind,
      name,
      afterMs,
      value: Buffer.from(writeJson(`signal "${name}"`, 'input', value) ?? ''),
    });
    const signals = Object.entries(around.signals ?? {}).map(([name, signal]) => {
      if (typeof signal !== 'object' || signal === null)
        throw new TypeError(`signals.${name}: expected { value, afterMs }`);
      rejectUnknown(`signals.${name}`, signal, { value: true, afterMs: true });
      return sent(EntryKind.WAIT, name, signal);
    });
    const { messages = [] } = around;
    if (!Array.isArray(messages) || messages.some((message) => typeof message?.name !== 'string'))
      throw new TypeError('messages: expected a list of { name, value, afterMs }');
    for (const message of messages)
      rejectUnknown('messages', message, { name: true, value: true, afterMs: true });
    this.#sent = [...signals, ...messages.map((one) => sent(EntryKind.RECEIVE, one.name, one))].sort(
      (a, b) => a.afterMs - b.afterMs,
    );
    this.#around = around;
  }

  get journal(): Journal {
    const entries = [...this.#steps.values()].map((step) => this.#view(step));
    return {
      entries,
      replay: { round: this.#round, order: this.#order, cleansUp: this.cleansUp, room: this.#room() },
    };
  }

  /** All values are in the entries. */
  async load(): Promise<void> {}

  hasFreeSlot(): boolean {
    return false;
  }

  async record(record: Omit<StepRecord, 'leaseToken'>): Promise<StepResult> {
    const { name, errorCode, errorMessage, order, restart, awaited = { steps: [] } } = record;
    if (order !== undefined) this.#order.push(order);
    this.cleansUp ||= record.cleansUp === true;
    if (restart !== undefined) this.#restart(restart, awaited.steps);
    const position = this.#steps.size - Number(this.isCancelled);
    const step = name === '' ? undefined : (this.#steps.get(name) ?? this.#add(record));
    if (step !== undefined) Object.assign(step.entry, { errorCode, errorMessage });
    for (const loser of record.lost?.steps ?? []) this.#withdraw(this.#steps.get(loser));
    if (step !== undefined || restart !== undefined) this.attempt = 1;
    return {
      entry: step && this.#view(step),
      error: undefined,
      room: this.#room(),
      position,
      withdrawn: true,
    };
  }

  async fill(name: string, jobs: readonly JobInput[], fn: string | JobDefinition): Promise<void> {
    const step = this.#steps.get(name)!;
    const endMs = this.nowMs + (this.#around.childMs?.[jobs[0]?.function ?? ''] ?? 0);
    const { cancelAfterMs = Infinity } = this.#around;
    step.endMs = Math.min(endMs, step.endMs, this.isCancelled ? Infinity : cancelAfterMs);
    const members: Input[] = [];
    for (const { id: jobId, function: childName, payload, groupId: _, ...options } of jobs) {
      const spec = toSpec('', childName, payload as PayloadInput, options);
      const child = this.#around.children?.[childName];
      if (child === undefined) throw new TypeError(`options.children has no function ${childName}`);
      const handler = (job: Job) =>
        child(
          ('input' in job ? job.input : decodePayload(job.payload, job.contentType)) as never,
        ) as PayloadInput;
      const run = step.endMs < endMs ? null : await attempt(spec, 'default', handlerOf(fn, handler), {});
      const state = run?.report.outcome === 'succeeded' ? JobState.SUCCEEDED : JobState.FAILED;
      const end = run?.sent ?? { error: { code: 'CANCELLED' } };
      members.push(
        new Input(WireInput.fromPartial({ ...end, jobId, state, metadata: spec.metadata }), {} as ResultHost),
      );
    }
    step.members = members;
  }

  async *children({ name }: JournalEntry): AsyncIterable<Input> {
    yield* this.#steps.get(name)!.members!;
  }

  /** Advances the clock by the delay, or to the first end of one of these steps. Stops at the cancellation. */
  wake(names: readonly string[], delayMs: number): void {
    const ends = names.map((name) => this.#steps.get(name)?.endMs ?? 0);
    const dueMs = Math.max(this.nowMs + delayMs, ends.length === 0 ? 0 : Math.min(...ends));
    const cancelMs = this.isCancelled ? Infinity : (this.#around.cancelAfterMs ?? Infinity);
    this.nowMs = Math.min(dueMs, cancelMs);
    if (dueMs < cancelMs) return;
    for (const step of this.#steps.values())
      if (step.endMs > cancelMs) Object.assign(step, { endMs: Infinity, cause: undefined });
    this.#steps.set('', {
      entry: JournalEntry.create({ kind: EntryKind.CANCEL }),
      endMs: cancelMs,
      cause: undefined,
    });
    this.isCancelled = true;
    this.attempt = 1;
  }

  #add({ kind, name, value, signals: given, duration, timeout }: Omit<StepRecord, 'leaseToken'>): Planned {
    if (this.#steps.size >= STEPS_MAX && !this.isCancelled)
      throw new RangeError('the job has reached limits.journal-steps-max');
    const signals = given.length === 0 ? [name] : given;
    const receivers =
      kind === EntryKind.RECEIVE ? [...this.#steps.values()].filter(({ entry }) => entry.kind === kind) : [];
    if (
      receivers.some(
        ({ entry, endMs }) =>
          endMs > this.nowMs && endMs < Infinity && entry.signals.some((one) => signals.includes(one)),
      )
    )
      throw new TypeError(
        'an earlier step still waits for these messages: await that step, and use its timeout instead of a race',
      );
    const dueMs = this.nowMs + (kind === EntryKind.RUN ? 0 : (fromDuration(duration ?? timeout) ?? Infinity));
    const taken = new Set(receivers.map(({ cause }) => cause));
    const cause = this.#sent.find(
      (one) =>
        one.kind === kind &&
        signals.includes(one.name) &&
        !taken.has(one) &&
        (one.afterMs < dueMs || one.afterMs <= this.nowMs),
    );
    const entry = JournalEntry.create({
      kind,
      name,
      value: cause?.value ?? value,
      signals,
      signal: cause?.name,
      groupId: name,
      startedAt: timeOf(this.nowMs),
      dueAt: timeout && timeOf(dueMs),
    });
    const step = { entry, cause, endMs: Math.max(this.nowMs, cause?.afterMs ?? dueMs) };
    this.#steps.set(name, step);
    this.names.push(name);
    this.#bytes += entry.value.length;
    return step;
  }

  #withdraw(step: Planned | undefined): void {
    if (step?.entry.kind !== EntryKind.RECEIVE) return;
    Object.assign(step, { endMs: Math.min(step.endMs, this.nowMs), cause: undefined });
    step.entry.signal = '';
  }

  #restart(restart: Restart, awaited: readonly string[]): void {
    if (this.isCancelled) throw new TypeError('a clean-up cannot restart its job');
    const read = [...this.#steps.values()].filter(({ entry }) => !awaited.includes(entry.name));
    this.#sent = this.#sent.filter(
      (sent) => sent.afterMs > this.nowMs || !read.some(({ cause }) => cause === sent),
    );
    this.#steps.clear();
    this.#order = [];
    this.#bytes = 0;
    this.#round++;
    this.restart = restart;
  }

  #view({ entry, endMs, members }: Planned): JournalEntry {
    if (entry.kind === EntryKind.CALL && members === undefined) return { ...entry, state: EntryState.OPEN };
    return endMs > this.nowMs
      ? { ...entry, state: EntryState.WAITING }
      : { ...entry, state: EntryState.ENDED, endedAt: timeOf(endMs) };
  }

  #room() {
    if (this.#bytes >= BYTES_MAX && !this.isCancelled) return { steps: 0, limit: 'limits.journal-bytes-max' };
    return {
      steps: STEPS_MAX + (this.isCancelled ? 100 : 0) - this.#steps.size,
      limit: 'limits.journal-steps-max',
    };
  }
}
