import { EntryKind, EntryState, JobState, JournalEntry } from '../../proto/gen/gearmesh/v1/common.js';
import { type StepRecord, Input as WireInput } from '../../proto/gen/gearmesh/v1/worker.js';
import { rejectUnknown } from '../client/common/known-options.js';
import { decodePayload, type PayloadInput } from '../client/common/payload.js';
import { fromDuration, timestampMs, toTimestamp } from '../client/jobs/convert.js';
import type { JobDefinition } from '../client/jobs/definition.js';
import { templateOf } from '../client/jobs/prepare.js';
import { writeJson } from '../client/jobs/schema.js';
import type { ResultHost } from '../client/results/result.js';
import type { JobInput } from '../client/submission/intake.js';
import { handlerOf } from '../worker/defined-handler.js';
import { Input } from '../worker/inputs.js';
import type { Job } from '../worker/job.js';
import type { StepStore } from '../worker/steps/types.js';
import { attempt } from './attempt.js';

/** What happens around a durable handler in `runSteps`. */
export interface Surroundings {
  /** Signals by their names. `afterMs` counts from the start of the job; default 0. */
  readonly signals?: Readonly<Record<string, { readonly value?: unknown; readonly afterMs?: number }>>;
  /** For the function of each `call` and `map`: returns the result of a child for its input, or throws its final error. */
  readonly children?: Readonly<Record<string, (input: never) => unknown>>;
}

/** Limits of the cluster, so that a test finds a journal that outgrows them. */
const STEPS_MAX = 1_000;
const BYTES_MAX = 256 << 10;
const ENTRY_BYTES = 26;

/** Takes the place of the cluster for the steps of one job, with a clock that starts at 0. */
export class MadeUpJournal implements StepStore {
  readonly entries: JournalEntry[] = [];
  nowMs = 0;
  /** Number of the current attempt, as the cluster counts. */
  attempt = 1;
  readonly #around: Surroundings;
  readonly #members = new Map<string, Input[]>();
  #bytes = 0;

  constructor(around: Surroundings) {
    for (const [name, signal] of Object.entries(around.signals ?? {})) {
      if (typeof signal !== 'object' || signal === null)
        throw new TypeError(`signals.${name}: expected { value, afterMs }`);
      rejectUnknown(`signals.${name}`, signal, { value: true, afterMs: true });
    }
    this.#around = around;
  }

  async record(step: Omit<StepRecord, 'leaseToken'>): Promise<JournalEntry> {
    const { kind, name, signals, duration, errorCode, errorMessage } = step;
    this.attempt = 1;
    const known = this.entries.find((entry) => entry.name === name);
    if (known !== undefined) return Object.assign(known, { errorCode, errorMessage });
    this.#bytes += ENTRY_BYTES + Buffer.byteLength(name + errorCode + errorMessage) + step.value.length;
    if (this.entries.length === STEPS_MAX || this.#bytes > BYTES_MAX)
      throw new RangeError(`a job can have ${STEPS_MAX} steps, with ${BYTES_MAX} bytes together`);
    const isTimed = kind === EntryKind.SLEEP || kind === EntryKind.WAIT;
    const entry = JournalEntry.fromPartial({
      ...step,
      state: isTimed ? EntryState.WAITING : kind === EntryKind.CALL ? EntryState.OPEN : EntryState.ENDED,
      signals: kind === EntryKind.WAIT && signals.length === 0 ? [name] : signals,
      groupId: name,
      startedAt: toTimestamp('startedAt', new Date(this.nowMs)),
      dueAt: toTimestamp('dueAt', new Date(this.nowMs + (fromDuration(duration) ?? 0))),
    });
    this.entries.push(entry);
    return entry;
  }

  async fill(step: string, jobs: readonly JobInput<string | JobDefinition>[]): Promise<void> {
    const members: Input[] = [];
    for (const { id: jobId, function: fn, payload, groupId: _, ...options } of jobs) {
      const spec = await templateOf(fn, payload, options, 'step');
      const child = this.#around.children?.[spec.function];
      if (child === undefined) throw new TypeError(`options.children has no function ${spec.function}`);
      const handler = (job: Job) =>
        child(
          ('input' in job ? job.input : decodePayload(job.payload, job.contentType)) as never,
        ) as PayloadInput;
      const { sent, report } = await attempt(spec, 'default', handlerOf(fn, handler), {});
      const state = report.outcome === 'succeeded' ? JobState.SUCCEEDED : JobState.FAILED;
      members.push(
        new Input(
          WireInput.fromPartial({ ...sent, jobId, state, metadata: spec.metadata }),
          {} as ResultHost,
        ),
      );
    }
    this.#members.set(step, members);
  }

  async *children(step: string): AsyncIterable<Input> {
    yield* this.#members.get(step)!;
  }

  /** Advances the clock to the first end of one of these steps, and ends those that are due. */
  wake(names: readonly string[]): void {
    const signals = Object.entries(this.#around.signals ?? {})
      .map(([name, { value, afterMs = 0 }]) => ({ name, value, afterMs }))
      .sort((a, b) => a.afterMs - b.afterMs);
    const ends = this.entries
      .filter(({ name }) => names.includes(name))
      .map((entry) => {
        const dueMs = timestampMs(entry.dueAt!);
        const latestMs = Math.max(dueMs - 1, timestampMs(entry.startedAt!));
        const signal = signals.find(
          ({ name, afterMs }) => entry.signals.includes(name) && afterMs <= latestMs,
        );
        return { entry, signal, ms: signal?.afterMs ?? dueMs };
      });
    this.nowMs = Math.max(this.nowMs, Math.min(...ends.map(({ ms }) => ms)));
    for (const { entry, signal } of ends.filter(({ ms }) => ms <= this.nowMs)) {
      entry.state = EntryState.ENDED;
      entry.endedAt = toTimestamp('endedAt', new Date(this.nowMs));
      if (signal === undefined) continue;
      entry.signal = signal.name;
      entry.value = Buffer.from(writeJson(`signal "${signal.name}"`, 'input', signal.value) ?? '');
    }
  }
}
