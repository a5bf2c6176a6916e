import fc from 'fast-check';
import { expect } from 'vitest';
import {
  type BlobRef,
  COPY_COUNT_VALID_MS,
  type Core,
  createCore,
  ENDLESS_RETRY,
  encodeEntry,
  encodeNodeUp,
  type JobSpec,
  NO_FLOW,
  type Outcome,
  type SnapshotCursor,
} from '../../src/cluster/state/index.js';
import { JOBS_PER_PAGE } from '../../src/cluster/state/jobs/fields.js';
import { FIRST_LEVEL } from '../../src/cluster/state/levels.js';
import { parseCalendar } from '../../src/shared/base/time/calendar.js';
import { accessContent, randomAccessChange } from '../unit/cluster/state/access-fixture.js';
import { CoreChecker } from '../unit/cluster/state/core-checker.js';
import {
  asFunction,
  blob,
  CoreFixture,
  complete,
  fail,
  MapPayloads,
  MapSpill,
  RecordedEffects,
  release,
  SECRET,
} from '../unit/cluster/state/fixture.js';
import { WaitingModel } from '../unit/cluster/state/waiting-model.js';

/*
 * Random histories: a core applies random commands, and a second one follows it through snapshots, which are read while more
 * entries are applied. Both must have the same effects and hashes, and a checker tests the guarantees of the core.
 */

const SETTINGS = {
  sweepSteps: 3,
  sessionGraceMs: 300,
  ackTimeoutMs: 200,
  cancelGraceMs: 150,
  retentionMs: 400,
  failedRetentionMs: 900,
  dedupeWindowMs: 2_000,
  dedupeWindowMinMs: 500,
  dedupeEntriesMax: 60,
  retainedJobsMax: 12,
  maxAttempts: 3,
  initialBackoffMs: 50,
  maxBackoffMs: 200,
  jobsMax: 60,
  jobsPerFunctionMax: 40,
  sessionsMax: 8,
  functionsMax: 6,
  schedulesMax: 5,
  blobBytesMax: 1_000,
  blobsTotalBytesMax: 4_000,
};

export const FUNCTIONS = ['f', 'g', 'h'];
const KEYS = ['a', 'b', 'c', 'a', ''];
const STATES = ['scheduled', 'queued', 'succeeded', 'failed', 'cancelled', 'expired'] as const;

/** One random command. `kind` selects its type; `a`, `b` and `c` select its arguments, for example one of the existing jobs. */
export interface Step {
  readonly kind: number;
  readonly a: number;
  readonly b: number;
  readonly c: number;
}

export const step: fc.Arbitrary<Step> = fc.record({
  kind: fc.nat(54),
  a: fc.nat(1000),
  b: fc.nat(1000),
  c: fc.nat(1000),
});

/** No log has keys below this level. */
export const KEYS_LEVEL = 4;

/** Begins at the first level, because replicas must also agree while they replay an old log. */
export class History {
  readonly fixture = new CoreFixture(SETTINGS, undefined, FIRST_LEVEL);
  readonly checker = new CoreChecker(this.fixture.core);
  readonly followerPayloads = new MapPayloads();
  readonly followerSpill = new MapSpill();
  /** Keeps as many jobs on disk as possible. */
  follower = createCore({
    payloads: this.followerPayloads,
    spill: { store: this.followerSpill, memoryBytes: 0 },
    settings: SETTINGS,
    clusterName: 'test',
  });
  cursor: SnapshotCursor | null = null;
  pages: { key: string; bytes: Uint8Array }[] = [];
  /** Entries applied since the running snapshot began. */
  behind: { index: number; entry: Uint8Array; lines: readonly string[] }[] = [];
  restores = 0;
  /** Counts the applied entries after which the follower had jobs on disk. */
  spills = 0;
  readonly ids: string[] = [];
  readonly scheduleIds: string[] = [];
  readonly outcomes: { session: number; outcome: Outcome }[] = [];
  readonly incarnations: number[] = [];
  nonce = 100;
  readonly waiting = new WaitingModel(this.fixture.core, SETTINGS.sessionGraceMs);
  /** For each submission of the next entry: whether its client waits. */
  waits: boolean[] = [];
  /** For the next entry: seq of a job -> change in its number of waiters. */
  changes = new Map<number, number>();
  blobs = 0;

  constructor() {
    const { core } = this.fixture;
    const notes = new RecordedEffects();
    // The fixture has started its node; the follower must do the same.
    this.follower.apply(
      1,
      encodeEntry(this.fixture.elapsedUs, this.fixture.wall, [
        encodeNodeUp({ name: 'n1', nonce: 1, grpc: 'n1:1', http: 'n1:2', version: '1' }),
      ]),
      notes,
    );
    expect(this.follower.stateHash()).toBe(core.stateHash());
    this.incarnations.push(this.fixture.incarnation);
    // For some blobs, the copies were counted too long ago or under another membership.
    this.fixture.proofOf = (id) => ({
      configuration: core.configuration + (id.endsWith('7') ? 1 : 0),
      wall: id.endsWith('8') ? this.fixture.wall - COPY_COUNT_VALID_MS - 1 : this.fixture.wall,
    });
    const apply = this.fixture.apply.bind(this.fixture);
    this.fixture.apply = (batches) => {
      const entry = encodeEntry(this.fixture.elapsedUs, this.fixture.wall, batches);
      const effects = apply(batches);
      const index = core.appliedIndex;
      const there = new RecordedEffects();
      this.follower.apply(index, entry, there);
      expect(there.lines).toEqual(effects.lines);
      this.#spill();
      if (this.cursor !== null) this.behind.push({ index, entry, lines: effects.lines });
      this.checker.check(effects.lines);
      this.waiting.entry(effects.lines, this.waits, this.fixture.incarnation, this.changes);
      this.waits = [];
      this.changes = new Map();
      return effects;
    };
    this.#fillPage();
  }

  #spill(): void {
    while (this.follower.spillPages());
    if (this.follower.counts().spilledJobs > 0) this.spills++;
  }

  /** Creates and removes enough jobs for the history to cross the boundary of a page. */
  #fillPage(): void {
    const { fixture } = this;
    for (let left = JOBS_PER_PAGE - 20; left > 0; left -= 40) {
      fixture.do((b) => {
        for (let i = 0; i < Math.min(40, left); i++) b.submit('default', fixture.spec());
      });
      fixture.do((b) => b.purge('default', 'f', ['queued']));
      fixture.advance(5_000);
    }
  }

  spec(s: Step): Partial<JobSpec> {
    const { fixture } = this;
    return {
      id:
        s.c % 10 === 0 && this.ids.length > 0
          ? this.ids[s.b % this.ids.length]!
          : fixture.id(fixture.wall - (s.c % 7)),
      function: FUNCTIONS[s.a % 3]!,
      payload: Buffer.alloc(s.b % 5 === 0 ? [600, 9000][s.a % 2]! : s.b % 40, s.b),
      payloadBlob: s.a % 5 === 3 ? this.#blob(s) : null,
      contentType: s.a % 2 === 0 ? '' : 'text/plain',
      priority: (s.b % 3) as 0 | 1 | 2,
      uniqueKey: s.a % 4 === 0 ? `k${s.b % 3}` : '',
      delayMs: s.c % 5 === 1 ? (s.b % 100) + 1 : 0,
      startDeadlineWall: s.c % 6 === 2 ? fixture.wall + (s.b % 200) : 0,
      runTimeoutMs: s.c % 4 === 3 ? 120 : 0,
      waits: s.a % 3 === 2,
      retentionMs: s.c % 8 === 4 ? 0 : s.c % 8 === 5 ? 250 : -1,
      retry:
        s.a % 5 === 1
          ? {
              maxAttempts: 2,
              initialBackoffMs: s.b % 30,
              maxBackoffMs: 100,
              multiplierPermille: 1500,
              jitterPermille: 300,
            }
          : s.a % 5 === 2
            ? ENDLESS_RETRY
            : null,
      traceparent: s.a % 3 === 0 ? `span ${s.c}` : '',
      seed: s.b,
      key: fixture.core.level < KEYS_LEVEL ? '' : KEYS[(s.a + s.c * 2) % KEYS.length],
    };
  }

  /** A new blob, or one that was used before. */
  #blob(s: Step): BlobRef {
    const n = s.c % 6 === 0 ? Math.max(1, this.blobs - (s.b % 3)) : ++this.blobs;
    return blob(n, 100 + ((n * 97) % 950));
  }

  #session(a: number): { id: number; epoch: number } | null {
    const ids = this.checker.sessions();
    if (ids.length === 0) return null;
    const id = ids[a % ids.length]!;
    return { id, epoch: this.fixture.core.session(id)!.epoch };
  }

  #functions(s: Step) {
    const names = FUNCTIONS.filter((_, i) => ((s.a + 1) & (1 << i)) !== 0);
    return (names.length === 0 ? ['f'] : names).map((name) =>
      asFunction({
        name,
        concurrency: s.c % 3 === 0 ? (s.b % 2) + 1 : 0,
        runTimeoutMs: s.c % 5 === 0 ? 90 : 0,
      }),
    );
  }

  #settle(s: Step): void {
    const { fixture } = this;
    const session = this.#session(s.a);
    if (session === null) return;
    const tokens = fixture.core.heldTokens(session.id);
    if (tokens.length === 0) return;
    const token = tokens[s.b % tokens.length]!;
    const seq = fixture.core.seqOfToken(token);
    const outcome =
      s.c % 4 === 0
        ? fail(seq, token, { retryable: s.b % 3 !== 0, retryAfterMs: s.b % 2 === 0 ? 0 : 20 })
        : s.c % 9 === 1
          ? release(seq, token)
          : {
              ...complete(seq, token, 'r'.repeat(s.c % 7 === 0 ? 700 : s.c % 5)),
              resultBlob: s.b % 4 === 0 ? this.#blob(s) : null,
            };
    const pauseKeyMs = fixture.core.level >= KEYS_LEVEL && s.a % 7 === 0 ? s.b % 90 : 0;
    this.outcomes.push({ session: session.id, outcome });
    fixture.do((b) =>
      b.outcomes(session.id, session.epoch, s.c % 12, [{ ...outcome, pauseKeyMs }], s.b % 2 === 0),
    );
  }

  #job(a: number): string {
    return this.ids[a % Math.max(1, this.ids.length)] ?? this.fixture.id();
  }

  run(s: Step): void {
    const { fixture } = this;
    if (fixture.core.lastBatch(fixture.incarnation) < 0) this.#newNode(0);
    switch (s.kind) {
      case 0:
      case 1:
      case 2:
      case 3:
      case 4:
      case 5:
      case 6:
      case 7: {
        const specs = Array.from({ length: (s.a % 4) + 1 }, (_, i) =>
          fixture.spec(this.spec({ ...s, a: s.a + i, b: s.b + i, c: s.c + i })),
        );
        this.ids.push(...specs.map(({ id }) => id));
        this.waits = specs.map(({ waits }) => waits === true);
        if (s.kind === 7) fixture.do((b) => b.submitAll('default', specs));
        else
          fixture.do((b) => {
            for (const spec of specs) b.submit(s.b % 7 === 0 ? 'other' : 'default', spec);
          });
        return;
      }
      case 8:
      case 9: {
        fixture.do((b) =>
          b.sessionOpen({
            namespace: 'default',
            name: `w${s.b % 2}`,
            secretDigest: SECRET,
            functions: this.#functions(s),
            resumable: s.b % 2 === 0,
            reserves: s.b % 3 !== 0,
            credit: s.c % 6,
          }),
        );
        return;
      }
      case 10:
      case 11:
      case 12:
      case 13:
      case 14:
      case 15:
      case 16:
      case 17:
        this.#settle(s);
        return;
      case 18: {
        const earlier = this.outcomes[s.a % Math.max(1, this.outcomes.length)];
        if (earlier !== undefined) fixture.outcome(earlier.session, earlier.outcome);
        return;
      }
      case 19:
      case 20: {
        const session = this.#session(s.a);
        if (session !== null)
          fixture.do((b) => b.credit(session.id, session.epoch - (s.b % 5 === 0 ? 1 : 0), s.c % 20));
        return;
      }
      case 21:
      case 22: {
        const session = this.#session(s.a);
        if (session !== null)
          fixture.do((b) => b.acks(session.id, session.epoch, fixture.core.heldTokens(session.id)));
        return;
      }
      case 23: {
        const session = this.#session(s.a);
        const token = session === null ? undefined : fixture.core.heldTokens(session.id)[0];
        if (session !== null && token !== undefined) {
          fixture.do((b) => b.progress(session.id, session.epoch, token, s.b, s.c, 'half'));
        }
        return;
      }
      case 24: {
        const session = this.#session(s.a);
        if (session !== null) fixture.do((b) => b.sessionDetach(session.id, session.epoch));
        return;
      }
      case 25: {
        const session = this.#session(s.a);
        if (session === null) return;
        const held = fixture.core.heldTokens(session.id).filter((_, i) => (s.b >> i) % 2 === 0);
        fixture.do((b) => b.sessionAttach(session.id, SECRET, held));
        return;
      }
      case 26: {
        const session = this.#session(s.a);
        if (session !== null) fixture.do((b) => b.sessionClose(session.id, session.epoch));
        return;
      }
      case 27: {
        const session = this.#session(s.a);
        if (session !== null) {
          fixture.do((b) => b.sessionFunctions(session.id, session.epoch, this.#functions(s)));
        }
        return;
      }
      case 28:
        fixture.do((b) =>
          b.leaseRequest({
            namespace: 'default',
            name: 'poller',
            requestId: `q${s.a % 4}`,
            functions: this.#functions(s),
            max: (s.b % 3) + 1,
            durationMs: 100 + (s.c % 100),
            bytesMax: s.c % 2 === 0 ? 0 : 600,
          }),
        );
        return;
      case 29: {
        const session = this.#session(s.a);
        if (session === null) return;
        if (s.b % 2 === 0) fixture.do((b) => b.leaseStop(session.id));
        else fixture.do((b) => b.leaseExtend(fixture.core.heldTokens(session.id), 200));
        return;
      }
      case 30:
        fixture.do((b) => b.cancel('default', this.#job(s.a), 'because', s.b % 200));
        return;
      case 31:
        fixture.do((b) =>
          s.b % 2 === 0 ? b.retry('default', this.#job(s.a)) : b.delete('default', this.#job(s.a)),
        );
        return;
      case 32:
        fixture.do((b) => b.pause('default', FUNCTIONS[s.a % 3]!, s.b % 2 === 0));
        return;
      case 33:
        fixture.do((b) => b.purge('default', FUNCTIONS[s.a % 3]!, [STATES[s.b % 6]!, STATES[s.c % 6]!]));
        return;
      case 34:
        if (s.b % 4 === 0)
          fixture.do((b) => {
            const more = fixture.core.level < 2 ? {} : { retainedBytesMax: ((s.b / 4) % 4) * 100 };
            b.settings({ sweepSteps: (s.a % 5) + 1, retainedJobsMax: s.c % 20, ...more });
          });
        else this.#newNode(s.a % 3);
        return;
      case 35: {
        const other = this.incarnations[s.a % this.incarnations.length]!;
        if (s.b % 3 === 0) fixture.do((b) => b.nodeDown(other));
        else fixture.do((b) => b.nodeStalled(other, s.b % 3 === 1));
        return;
      }
      case 36:
      case 37:
      case 38:
        fixture.elapsedUs += (s.a % 120) * 1000;
        fixture.wall += s.b % 120;
        fixture.apply([]);
        return;
      case 39:
      case 40: {
        const fields = { minute: '*', hour: '*', dayOfMonth: '*', month: '*', dayOfWeek: '*' };
        if (s.a % 3 === 0) fields.minute = String(s.b % 60);
        const calendar = parseCalendar(fields, () => {})!;
        const job = { ...fixture.spec(this.spec(s)), payloadBlob: null };
        this.scheduleIds.push(job.id);
        fixture.do((b) => b.scheduleCreate(s.b % 7 === 0 ? 'other' : 'default', { job, calendar }));
        if (s.c % 4 === 0) {
          const id = this.scheduleIds[s.a % this.scheduleIds.length]!;
          fixture.do((b) => b.scheduleDelete('default', id));
        }
        return;
      }
      case 41: {
        // Advances to the minute of a schedule, or past several of them.
        const { schedules } = fixture.core.listSchedules({
          namespace: null,
          pageSize: 9,
          after: 0,
          budget: 99,
        });
        const [next] = schedules.map(({ nextWall }) => nextWall).sort((a, b) => a - b);
        if (next === undefined) return;
        fixture.wall = Math.max(fixture.wall, next + (s.b % 4 === 0 ? s.c * 200 : 0));
        fixture.apply([]);
        return;
      }
      case 42: {
        if (s.a % 4 === 0) fixture.do((b) => b.level(2));
        const [fn, jobsMax] = [FUNCTIONS[s.a % 3]!, [s.a % 4, s.b % 12, s.c % 12] as const];
        fixture.do((b) => {
          if (s.b % 4 === 0) b.queueDrop('default', fn);
          else if (s.b % 12 === 1) b.dropUnused(s.a % 3);
          else if (s.b % 4 === 1) b.queueCreate(s.c % 2 === 0 ? 'other' : 'default', fn);
          else b.queueLimits('default', fn, s.b % 4 === 2 ? [0, 0, 0] : jobsMax);
        });
        return;
      }
      case 43:
      case 44: {
        const { seqs } = this.waiting;
        for (let i = 0; i < 4 && seqs.length > 0; i++) {
          this.changes.set(seqs[(s.a + i * s.b) % seqs.length]!, [-1, -2, -1, 1][(s.c + i) % 4]!);
        }
        const { changes } = this;
        fixture.do((b) => b.waiters(changes));
        return;
      }
      case 45:
      case 46: {
        const session = this.#session(s.a);
        if (session === null) return;
        const tokens = fixture.core.heldTokens(session.id).filter((_, i) => (s.b >> i) % 2 === 0);
        fixture.do((b) => b.start([...tokens, s.c]));
        return;
      }
      default:
        if (s.kind >= 53) this.#snapshot(s);
        else if (fixture.core.level >= 3) randomAccessChange(fixture, s.a, s.b, s.c);
        else if (s.a % 2 === 0) fixture.do((b) => b.level(fixture.core.level + 1));
    }
  }

  /** Changes the limits of a function or of a key. */
  changeFlow({ a, b, c }: Step): void {
    const { fixture } = this;
    if (fixture.core.lastBatch(fixture.incarnation) < 0) return;
    const limit = (n: number) => ({
      runningMax: n % 4,
      startsMax: n % 5 < 3 ? 0 : (n % 3) + 1,
      perMs: 10 + (n % 200),
    });
    const fn = FUNCTIONS[a % 3]!;
    const ordered = b % 7 < 3;
    const flow = { all: limit(b), perKey: limit(c), ordered, stopAfterFailure: ordered && c % 7 < 4 };
    const change = [
      { limit: limit(c) },
      { limit: null, weight: 1 },
      { weight: (c % 3) + 1 },
      { pauseMs: c % 90 },
    ][b % 4]!;
    fixture.do((batch) => {
      if (a % 2 === 0) batch.queueFlow('default', fn, c % 11 === 0 ? NO_FLOW : flow);
      else batch.keyFlow('default', fn, KEYS[b % 3]!, change);
    });
  }

  #newNode(which: number): void {
    this.fixture.startNode(`n${which + 1}`, ++this.nonce);
    this.incarnations.push(this.fixture.incarnation);
  }

  /** Begins a snapshot if none is running, and reads up to six pages. Once all pages are read, the follower restores them. */
  #snapshot(s: Step): void {
    const { core } = this.fixture;
    if (this.cursor === null) {
      this.cursor = core.beginSnapshot();
      this.pages = [];
      this.behind = [];
    }
    // If no page is read now, entries are applied between the start and the first page.
    for (let i = 0; i < s.a % 7; i++) {
      const page = this.cursor.next(() => false);
      if (page !== null) {
        this.pages.push({ key: page.key, bytes: page.bytes! });
        continue;
      }
      this.#restore(s);
      return;
    }
  }

  #restore(s: Step): void {
    const { index } = this.cursor!;
    this.cursor = null;
    this.restores++;
    const restorer = this.follower.beginRestore();
    const pages = s.b % 2 === 0 ? this.pages : this.pages.reverse();
    for (const { key, bytes } of pages) restorer.page(key, bytes);
    restorer.finish();
    expect(this.follower.appliedIndex).toBe(index);
    for (const { index: at, entry, lines } of this.behind) {
      const notes = new RecordedEffects();
      this.follower.apply(at, entry, notes);
      expect(notes.lines).toEqual(lines);
      this.#spill();
    }
    this.compare();
  }

  compare(): void {
    expect(this.follower.pageHashes()).toEqual(this.fixture.core.pageHashes());
    expect(this.follower.stateHash()).toBe(this.fixture.core.stateHash());
    expect(this.follower.queues(null)).toEqual(this.fixture.core.queues(null));
    expect(accessContent(this.follower)).toEqual(accessContent(this.fixture.core));
    const ids = (core: Core): string[] => Array.from(core.blobs(), ({ id }) => id).sort();
    expect(ids(this.follower)).toEqual(ids(this.fixture.core));
    expect(this.follower.counts().blobBytes).toBe(this.fixture.core.counts().blobBytes);
  }

  /** Completes the running snapshot, and compares both cores before and after two more minutes. */
  finish(): void {
    while (this.cursor !== null) this.#snapshot({ kind: 0, a: 5, b: 0, c: 0 });
    this.compare();
    // Reading all jobs loads their records into memory.
    const all = { function: '', states: [], uniqueKey: '', pageSize: 1_000, after: 0, budget: 10_000 };
    for (const namespace of ['default', 'other']) {
      expect(this.follower.listJobs({ ...all, namespace })).toEqual(
        this.fixture.core.listJobs({ ...all, namespace }),
      );
    }
    expect(this.follower.counts().spilledJobs).toBe(0);
    // Each body is either in memory or on disk, where each page may also have an image.
    const pages = [...this.follower.pageHashes().keys()].filter((key) => key.startsWith('jobs/'));
    const images = this.followerPayloads.count + this.followerSpill.count - this.fixture.payloads.count;
    expect(images).toBeGreaterThanOrEqual(0);
    expect(images).toBeLessThanOrEqual(pages.length);
    this.fixture.advance(60_000);
    this.fixture.advance(60_000);
    expect(this.fixture.core.nextDue().hasWork).toBe(false);
    this.compare();
  }
}
