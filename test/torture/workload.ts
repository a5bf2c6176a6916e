/** Workload of a node on its disk, generated from a seed. Each step records its allowed results before it starts. */

import type { HardState, LogEntry, SnapshotMark } from '../../src/cluster/consensus/types.js';
import type { Disk } from '../../src/cluster/storage/index.js';
import type { SnapshotWriter } from '../../src/cluster/storage/types.js';
import type { Random } from '../../src/shared/common/random.js';
import { closeAll, compare, openAll, type Setting } from './examine.js';
import {
  type Expected,
  type LogModel,
  lastIndex,
  type Models,
  NOTE_NAMES,
  NOTHING,
  type Opened,
  type PageModel,
  type PartName,
} from './models.js';

/** Sizes of log entries. A size that is listed twice is picked twice as often. */
const ENTRY_BYTES = [0, 10, 10, 500, 4_000, 9_000, 20_000];
/** Size of the pages that a snapshot shares with the spill files. */
const SHARED_PAGE_BYTES = 8_500;
/** Sizes of snapshot pages. */
const PAGE_BYTES = [0, 40, SHARED_PAGE_BYTES, 700, 3_000, 9_000];
/** Size of a page that does not fit into the write buffer of snapshots. */
const LARGE_PAGE_BYTES = 270_000;
const MEMBERSHIP = { voters: [1], outgoing: [], learners: [], learnersNext: [], autoLeave: false };

/** The steps of a workload. `take` runs the method with the same name. */
export const STEPS = [
  'append',
  'snapshot',
  'both',
  'release',
  'install',
  'note',
  'join',
  'raise',
  'reopen',
] as const;
export type Step = (typeof STEPS)[number];
/** Relative frequency of each step. */
const WEIGHTS: Readonly<Record<Step, number>> = {
  append: 9,
  snapshot: 2,
  both: 2,
  release: 3,
  install: 1,
  note: 1,
  join: 1,
  raise: 1,
  reopen: 2,
};

export function drawSteps(random: Random, count: number): Step[] {
  const bag = STEPS.flatMap((step) => Array.from({ length: WEIGHTS[step] }, () => step));
  return Array.from({ length: count }, () => bag[random.below(bag.length)]!);
}

function pick<T>(random: Random, list: readonly T[]): T {
  return list[random.below(list.length)]!;
}

/** Returns the log after an append. The append replaces all old entries at or after the index of the first new entry. */
function written(log: LogModel, entries: readonly LogEntry[], hardState: HardState | null): LogModel {
  const acknowledged = [...log.entries];
  for (const entry of entries) {
    while (acknowledged.length > 0 && acknowledged.at(-1)!.index >= entry.index) acknowledged.pop();
    acknowledged.push(entry);
  }
  return { ...log, entries: acknowledged, hardState: hardState ?? log.hardState, torn: false };
}

/**
 * A batch that spans segments may be written only in part. Returns the states that are then allowed: one for each prefix of
 * `entries`. The commit index of a state is never above its last entry.
 */
function partialWrites(log: LogModel, entries: readonly LogEntry[], hardState: HardState | null): LogModel[] {
  return entries.map((entry, at) => {
    const state = hardState ?? log.hardState;
    const whole = at === entries.length - 1;
    const shown = whole || state === null ? state : { ...state, commit: Math.min(state.commit, entry.index) };
    return written(log, entries.slice(0, at + 1), shown);
  });
}

export class Workload {
  readonly #disk: () => Disk;
  readonly #random: Random;
  readonly #setting: Setting;
  #opened: Opened | null = null;
  #messages: string[] = [];
  /** Never modified in place, so that references to it stay valid. */
  expected: Expected;

  /** `disk` returns the disk as seen by a new process. */
  constructor(disk: () => Disk, random: Random, setting: Setting, expected: Expected = NOTHING) {
    this.#disk = disk;
    this.#random = random;
    this.#setting = setting;
    this.expected = expected;
  }

  get opened(): Opened {
    if (this.#opened === null) throw new Error('the data directory is not open');
    return this.#opened;
  }

  /** Messages logged since the last start. */
  get messages(): readonly string[] {
    return this.#messages;
  }

  async start(): Promise<void> {
    this.#opened = null;
    this.#messages = [];
    const opened = await openAll(this.#disk(), this.#setting, this.#messages);
    this.expected = await compare(opened, this.expected);
    this.#opened = opened;
    await this.#finishInstall();
  }

  /**
   * Completes an interrupted installation of a snapshot, as `src/cluster/node/engine/boot.ts` does. If the process was killed after it
   * had stored the snapshot, the log may still have to be reset.
   */
  async #finishInstall(): Promise<void> {
    const { index, term } = this.acknowledged('snapshot');
    const log = this.acknowledged('log');
    const atMark = log.entries.find((entry) => entry.index === index);
    const conflicts = atMark !== undefined && atMark.term !== term;
    if (log.mark.index >= index || (lastIndex(log) > index && !conflicts)) return;
    if (atMark !== undefined && !conflicts) return;
    const before = log.hardState ?? { term: 0, vote: 0, commit: 0 };
    const hardState = before.term < term ? { ...before, term, vote: 0 } : before;
    const mark = { index, term };
    await this.#perform('log', [], { hardState, mark, entries: [], torn: false }, () =>
      this.opened.wal.reset(mark, hardState),
    );
  }

  async stop(): Promise<void> {
    const opened = this.#opened;
    this.#opened = null;
    // Closing the log writes a last batch without new data.
    if (opened !== null) await this.#perform('log', [], this.acknowledged('log'), () => closeAll(opened));
  }

  async run(steps: readonly Step[]): Promise<void> {
    for (const step of steps) await this.take(step);
  }

  async take(step: Step): Promise<void> {
    if (step === 'append') await this.append();
    else if (step === 'snapshot') await this.snapshot();
    else if (step === 'both') await this.both();
    else if (step === 'release') await this.release();
    else if (step === 'install') await this.install();
    else if (step === 'note') await this.note();
    else if (step === 'join') await this.join();
    else if (step === 'raise') await this.raise();
    else await this.reopen();
  }

  /** Returns the acknowledged state of a part. */
  acknowledged<K extends PartName>(part: K): Models[K] {
    return this.expected[part][0] as Models[K];
  }

  /**
   * Runs `work`. Until it succeeds, the part may be in its previous state, in a state of `between`, or in the state `after`. Once
   * it has succeeded, only `after` is allowed.
   */
  async #perform<K extends PartName>(
    part: K,
    between: Models[K][],
    after: Models[K],
    work: () => Promise<void>,
  ) {
    // Results of an earlier failed attempt are still possible.
    this.#allow(part, [...(this.expected[part] as readonly Models[K][]), ...between, after]);
    await work();
    this.#allow(part, [after]);
  }

  #allow<K extends PartName>(part: K, models: Models[K][]): void {
    this.expected = { ...this.expected, [part]: models };
  }

  /**
   * Appends the data of one to three turns with a single sync: entries, a vote, replaced entries, or only the hard state.
   */
  async append(): Promise<void> {
    const random = this.#random;
    const { wal } = this.opened;
    const before = this.acknowledged('log');
    const all: LogEntry[] = [];
    let state: HardState | null = null;
    let log = before;
    const turns: [HardState | null, LogEntry[]][] = [];
    for (let turn = 1 + random.below(3); turn > 0; turn--) {
      const entries = random.below(6) === 0 ? [] : this.#entries(log);
      log = written(log, entries, null);
      const next: HardState | null = entries.length > 0 && random.below(3) === 0 ? null : this.#state(log);
      log = written(log, [], next);
      all.push(...entries);
      state = next ?? state;
      turns.push([next, entries]);
    }
    await this.#perform('log', partialWrites(before, all, state).slice(0, -1), log, () => {
      for (const [hardState, entries] of turns) wal.append(hardState, entries);
      return wal.sync();
    });
  }

  #entries(log: LogModel): LogEntry[] {
    const random = this.#random;
    const last = lastIndex(log);
    const committed = Math.max(log.mark.index, log.hardState?.commit ?? 0);
    const from = random.below(3) === 0 ? committed + 1 + random.below(last - committed + 1) : last + 1;
    const term = Math.max(1, (log.hardState?.term ?? 1) + (from <= last ? 1 : 0));
    const bytes = pick(random, ENTRY_BYTES);
    const count = bytes > 5_000 ? 1 + random.below(2) : 1 + random.below(4);
    return Array.from({ length: count }, (_, at) => ({
      index: from + at,
      term,
      kind: random.below(9) === 0 ? ('membership' as const) : ('command' as const),
      data: this.#bytes(bytes),
    }));
  }

  /** Returns unique data that contains a number from `#draw`. */
  #bytes(length: number): Buffer {
    const draw = this.#draw();
    const bytes = Buffer.alloc(length, draw & 0xff);
    if (length >= 8) bytes.writeDoubleLE(draw, 0);
    return bytes;
  }

  /** Returns a number that is unique in the whole run. */
  #draw(): number {
    this.#setting.draws.count += 1;
    return this.#setting.draws.count;
  }

  #state(log: LogModel): HardState {
    const random = this.#random;
    const before = log.hardState ?? { term: 1, vote: 0, commit: 0 };
    const term = Math.max(before.term + (random.below(3) === 0 ? 1 : 0), log.entries.at(-1)?.term ?? 0);
    const vote = term === before.term ? before.vote : random.below(4);
    const from = Math.max(before.commit, log.mark.index);
    return { term, vote, commit: from + random.below(lastIndex(log) - from + 1) };
  }

  /** Writes a snapshot at a committed index. Most pages are unchanged and reused. */
  async snapshot(): Promise<void> {
    const { index: before } = this.acknowledged('snapshot');
    const log = this.acknowledged('log');
    const commit = log.hardState?.commit ?? 0;
    if (commit <= before) return;
    const index = commit - this.#random.below(Math.min(3, commit - before));
    const term = log.entries.find((entry) => entry.index === index)?.term ?? log.mark.term;
    await this.#write(
      { index, term, membership: MEMBERSHIP },
      this.#changed(this.acknowledged('snapshot').pages),
    );
  }

  #changed(before: readonly PageModel[]): PageModel[] {
    const random = this.#random;
    const pages = new Map(before.map((page) => [page.key, page]));
    for (let changes = random.below(5); changes > 0; changes--) {
      const number = random.below(9);
      // Large bodies have packs of their own.
      const key = number < 7 ? `page-${number}` : `blob/${number}`;
      const version = this.#draw();
      const bytes = this.#bytes(random.below(25) === 0 ? LARGE_PAGE_BYTES : pick(random, PAGE_BYTES));
      if (random.below(5) === 0) pages.delete(key);
      else pages.set(key, { key, version, bytes });
    }
    return [...pages.values()];
  }

  async #write(mark: SnapshotMark, pages: readonly PageModel[]): Promise<void> {
    const after = { index: mark.index, term: mark.term, pages };
    await this.#perform('snapshot', [], after, async () => {
      const writer = await this.opened.store.begin(mark);
      try {
        for (const page of pages) {
          if (writer.has(page.key, page.version)) writer.reuse(page.key, page.version);
          else if (page.bytes.length === SHARED_PAGE_BYTES) this.#share(writer, page);
          else await writer.reuseOrWrite(page);
        }
        await writer.finish();
      } finally {
        await writer.abort();
      }
    });
  }

  /** The job of every second page is deleted before the snapshot is finished. */
  #share(writer: SnapshotWriter, { key, version, bytes }: PageModel): void {
    const { spill } = this.opened;
    const handle = spill.put(bytes, 'page');
    writer.share(key, version, spill.pageOf({ handle, length: bytes.length }));
    if (version % 2 === 0) spill.release(handle, bytes.length);
  }

  /** Writes a snapshot and appends to the log at the same time. Both have ended when the promise resolves. */
  async both(): Promise<void> {
    const [first, second] = await Promise.allSettled([this.snapshot(), this.append()]);
    if (first.status === 'rejected') throw first.reason;
    if (second.status === 'rejected') throw second.reason;
  }

  /** Releases the log up to the newest snapshot, so that its segments can be deleted. Sometimes the disk then needs the files in advance. */
  async release(): Promise<void> {
    const { index, term } = this.acknowledged('snapshot');
    const log = this.acknowledged('log');
    if (index === 0) return;
    const after = index > log.mark.index ? { ...log, mark: { index, term }, torn: false } : log;
    const { wal } = this.opened;
    await this.#perform('log', [], after, () => wal.release({ index, term }));
    const space = (['enough', 'enough', 'low', 'none'] as const)[index % 4]!;
    await this.#perform('log', [], after, () => wal.setSpace(space));
  }

  /**
   * Installs a snapshot from another node, which replaces log and state. The snapshot is ahead of the log or conflicts with the
   * last entries of the log.
   */
  async install(): Promise<void> {
    const log = this.acknowledged('log');
    const { index: before, pages } = this.acknowledged('snapshot');
    const from = Math.max(before, log.hardState?.commit ?? 0, log.mark.index);
    const index = from + 1 + this.#random.below(lastIndex(log) - from + 4);
    const term = Math.max(log.hardState?.term ?? 0, log.entries.at(-1)?.term ?? 0) + 1;
    await this.#write({ index, term, membership: MEMBERSHIP }, this.#changed(pages));
    const hardState = { term, vote: 0, commit: index };
    const mark = { index, term };
    await this.#perform('log', [], { hardState, mark, entries: [], torn: false }, () =>
      this.opened.wal.reset(mark, hardState),
    );
  }

  async note(): Promise<void> {
    const random = this.#random;
    const name = pick(random, NOTE_NAMES);
    const notes: Record<string, unknown> = { ...this.acknowledged('notes') };
    const value = random.below(3) === 0 ? null : { of: name, number: this.#draw() };
    if (value === null) delete notes[name];
    else notes[name] = value;
    await this.#perform('notes', [], notes, () => this.opened.directory.writeNote(name, value));
  }

  async join(): Promise<void> {
    const identity = this.acknowledged('identity');
    const clusterId = identity.clusterId ?? `cluster-${this.#draw()}`;
    await this.#perform('identity', [], { ...identity, clusterId }, () =>
      this.opened.directory.join({ id: clusterId, name: 'blue' }),
    );
  }

  /** Raises the format version of the directory, as a node does before it writes the first page of feature level 2. */
  async raise(): Promise<void> {
    const identity = this.acknowledged('identity');
    if (identity.clusterId === null) return;
    await this.#perform('identity', [], { ...identity, formatVersion: 2 }, () =>
      this.opened.directory.raiseFormat(2),
    );
  }

  /** Closes the directory, or kills the process while no call is pending. In both cases a new process opens the disk. */
  async reopen(): Promise<void> {
    if (this.#random.below(2) === 0) await this.stop();
    await this.start();
  }
}
