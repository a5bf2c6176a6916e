import {
  EntryKind,
  EntryState,
  type JournalEntry,
  type JournalRoom,
} from '../../../../proto/gen/gearmesh/v1/common.js';
import type { StepRecord, StepResult } from '../../../../proto/gen/gearmesh/v1/worker.js';
import type { Running } from '../running.js';
import type { Order, Place } from './order.js';
import { ANNOUNCED, NEW_CODE, OLD_CODE, Patches } from './patches.js';
import type { StepStore } from './types.js';

const NO_BYTES = new Uint8Array(0);

/** The journal as one attempt reads and extends it. */
export class AttemptJournal {
  /** The steps of earlier attempts. */
  readonly stored = new Map<string, JournalEntry>();
  readonly signals = new Map<string, Uint8Array>();
  /** Of the stored and the new steps. */
  readonly positions = new Map<string, number>();
  readonly round: number;
  readonly patches: Patches;
  /** Number of steps before the cancellation; null: there is none. */
  readonly cancelledAt: number | null = null;
  /** Records that wait for `flush`. A failure is stored only if the handler continues, so a retry by hand repeats an uncaught one. */
  readonly queued: Partial<StepRecord>[] = [];
  readonly #ctx: Running;
  readonly #order: Order<Place>;
  readonly #onEnded: (entry: JournalEntry) => void;
  /** Undefined before the first record of a job. */
  #room: JournalRoom | undefined;
  /** Number of steps that the journal can have, and that it has with those that have begun. */
  #capacity = Infinity;
  #count: number;
  #flushed: Promise<unknown> | undefined;
  /** True if the latest step is a marker of new code. */
  #mustAnnounce = false;
  /** The latest `StepResult.may_wait`. */
  #nodeAllowsWait = false;

  /** `onEnded` gets the entry of a waiting step that has ended. */
  constructor(
    ctx: Running,
    readonly store: StepStore,
    order: Order<Place>,
    onEnded: (entry: JournalEntry) => void,
  ) {
    const { entries, replay } = store.journal;
    for (const entry of entries) {
      if (entry.kind === EntryKind.SIGNAL) this.signals.set(entry.name, entry.value);
      else if (entry.kind === EntryKind.CANCEL) this.cancelledAt = this.stored.size;
      else this.stored.set(entry.name, entry);
    }
    for (const name of this.stored.keys()) this.positions.set(name, this.positions.size);
    this.round = replay?.round ?? 0;
    this.patches = new Patches(this.stored.values(), order.events);
    this.#ctx = ctx;
    this.#order = order;
    this.#onEnded = onEnded;
    this.#count = this.stored.size;
    this.#noteRoom(replay?.room, this.#count);
  }

  /** True if neither the cluster nor the worker needs this attempt to end while it waits. */
  get mayWait(): boolean {
    return this.#nodeAllowsWait && this.store.hasFreeSlot();
  }

  hasEndedBeforeCancel(name: string): boolean {
    return this.stored.get(name)?.state === EntryState.ENDED && this.positions.get(name)! < this.cancelledAt!;
  }

  /** Counts a new step. Throws if it could not be recorded. */
  reserve(): void {
    if (++this.#count > this.#capacity || this.#room?.steps === 0)
      throw new RangeError(
        `the job has reached ${this.#room!.limit}: raise it and retry the job, or call step.restart earlier`,
      );
  }

  /** The job has passed this point if a step after `latest`, the stored step that the handler has got last, is still to be replayed. */
  patched(name: string, latest: string, called: ReadonlySet<string>): boolean {
    const known = this.stored.get(name);
    if (known !== undefined) {
      const isNew = NEW_CODE.equals(known.value);
      this.#mustAnnounce ||= isNew && this.positions.get(name) === this.positions.size - 1;
      return isNew;
    }
    const later = [...this.stored.values()].slice((this.positions.get(latest) ?? -1) + 1);
    const isNew = later.every((step) => called.has(step.name) || OLD_CODE.equals(step.value));
    this.decide({ name, value: isNew ? NEW_CODE : OLD_CODE });
    this.#mustAnnounce ||= isNew;
    return isNew;
  }

  /** Queues a step whose value the worker has determined. */
  decide(step: Partial<StepRecord>): void {
    this.#count++;
    this.queued.push({ kind: EntryKind.RUN, ...step });
  }

  /** Stores what must precede the effects of a new step. */
  prepare({ kind, name }: Place): Promise<unknown> | undefined {
    const announces = this.#mustAnnounce && kind === EntryKind.RUN && !this.patches.announced.has(name);
    this.#mustAnnounce = false;
    if (!announces) return this.flush();
    const order = Buffer.from(JSON.stringify([ANNOUNCED + name]));
    return Promise.resolve(this.flush()).then(() => this.record({ order }));
  }

  /** Stores the queued records, and the order with the first of them. */
  flush(): Promise<unknown> | undefined {
    const records = this.queued.splice(0);
    if (this.#order.mustSave && this.#room !== undefined)
      records[0] = { ...records[0], order: this.#order.take() };
    const send = () => Promise.all(records.map((one) => this.record(one)));
    if (records.length > 0) this.#flushed = this.#flushed?.then(send) ?? send();
    return this.#flushed;
  }

  /** As `record`, and asks for the ends of the waiting steps. */
  async recordAndAsk(step: Partial<StepRecord>): Promise<void> {
    const steps = this.#order.in('waiting').map(({ name }) => name);
    const { ended } = await this.record(steps.length === 0 ? step : { ...step, awaited: { steps } });
    if (ended === undefined) return;
    await this.store.load(ended.entries);
    for (const entry of ended.entries) this.#onEnded(entry);
  }

  async record(step: Partial<StepRecord>): Promise<StepResult> {
    const {
      kind = EntryKind.UNSPECIFIED,
      name = '',
      duration,
      value = NO_BYTES,
      signals = [],
      errorCode = '',
      errorMessage = '',
    } = step;
    const { timeout, order, cleansUp, awaited, restart, lost } = step;
    const record = {
      kind,
      name,
      duration,
      value,
      signals,
      errorCode,
      errorMessage,
      round: this.round,
      timeout,
      order,
      cleansUp,
      awaited,
      restart,
      lost,
    };
    const result = await this.store.record(record);
    const { room, position = this.positions.size, entry } = result;
    if (name !== '') this.#ctx.attempt = 1;
    this.#nodeAllowsWait = result.mayWait ?? this.#nodeAllowsWait;
    if (name !== '' && !this.positions.has(name)) {
      this.#order.isShuffled ||= position !== this.positions.size;
      this.positions.set(name, position);
    }
    this.#noteRoom(room, position + Number(name !== ''));
    if (entry?.valueId !== undefined) await this.store.load([entry]);
    return result;
  }

  #noteRoom(room: JournalRoom | undefined, used: number): void {
    if (room === undefined) return;
    if (this.#room === undefined) this.#capacity = Math.max(used, this.positions.size) + room.steps;
    this.#room = room;
  }
}
