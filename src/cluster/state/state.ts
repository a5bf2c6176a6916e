import { ByteReader, type ByteWriter, MalformedBytesError } from '../../shared/base/bytes.js';
import { AccessState } from './access/access-state.js';
import type { AuditedCall } from './access/audited-call.js';
import { PagedMap } from './access/paged-map.js';
import { BlobTable } from './blobs/blob-table.js';
import { ForeignStateError, NewerStateError } from './encoding/codec.js';
import { bytes, f64, list, text, u8 } from './encoding/format.js';
import { record } from './encoding/record-format.js';
import { EndIndex } from './feed/end-index.js';
import { DROPPED_ENDS } from './feed/types.js';
import { CohortTable } from './flow/cohorts.js';
import { KeyTable } from './flow/keys.js';
import { Lanes } from './flow/lanes.js';
import { SharedTable } from './flow/shared-table.js';
import { type FunctionState, FunctionTable } from './functions.js';
import { GuestTable } from './groups/guest-table.js';
import { PredecessorTable } from './groups/predecessors.js';
import { GroupTable } from './groups/table.js';
import { RecentFailures } from './inspect/failures.js';
import { Outages } from './inspect/outages.js';
import { EVICTIONS, noEvictions } from './jobs/evictions.js';
import { FailureGroups } from './jobs/failure-groups.js';
import { U_FIELDS, U_ID } from './jobs/fields.js';
import { RetainedJobs } from './jobs/retained.js';
import { SleepingPages } from './jobs/sleeping-pages.js';
import { SpillPolicy } from './jobs/spill-policy.js';
import { SpilledBodies } from './jobs/spilled-bodies.js';
import { JobList, JobTable } from './jobs/table.js';
import { FIRST_LEVEL, SINCE, SUPPORTED_LEVEL } from './levels.js';
import type { Session, SessionClass } from './matching/class.js';
import { type NodeState, NodeTable } from './nodes.js';
import { AckRing } from './old/ack-ring.js';
import { NamespaceTable } from './quotas/table.js';
import { Dedupe } from './repeats/dedupe.js';
import { ScheduleTable } from './schedules/table.js';
import { settingKeys } from './settings/settings.js';
import { Pages, PlainPage } from './snapshot/page.js';
import type { BodyStore, SpillOptions } from './stores.js';
import type { Sweep } from './sweeps/sweep.js';
import type { JobId } from './tables/hash.js';
import { HashIndex } from './tables/hash-index.js';
import { TimerHeap } from './tables/timer-heap.js';
import { TokenTable } from './tables/token-table.js';
import type { Effects, ErasureRequest, LostData, Settings } from './types.js';
import { WindowTable } from './unique/windows.js';
import { DrainTable } from './workers/drains.js';
import { WorkerFailures } from './workers/failures.js';
import { Pollers } from './workers/pollers.js';
import { RunnerTable } from './workers/runners.js';
import { SessionTable } from './workers/sessions.js';

/** Version of the snapshot format. */
const FORMAT = 2;
const META = 'meta';

/**
 * The seqs of jobs and the lease tokens are counted up from this number. From the highest bit down, a seq or token has 5 bits for
 * the partition (always 0 so far), 8 for the restore epoch and 40 for the counter. A recovery raises the restore epoch, so the
 * numbers after it are higher than all earlier ones. A cluster that comes from a backup uses all 53 bits as one counter: see
 * `numberAt`.
 */
export function numberBase(partition: number, restoreEpoch: number): number {
  return (partition * 256 + restoreEpoch) * 2 ** 40;
}

/** A job for a handler of failures, before its creation. */
export interface FailureNotice {
  readonly namespace: string;
  /** Of the handler. */
  readonly name: string;
  readonly failedId: JobId;
  readonly body: Uint8Array;
}

/** Everything that apply reads and changes. Replicated unless marked as node-local or derived. */
export class State {
  readonly pages = new Pages();
  readonly meta: MetaPage;

  // Stored in the page `meta`.
  /** Feature level, see `levels.ts`. */
  level: number;
  partition = 0;
  /** Number of recoveries of this state before its first restore from a backup: see `startNewCluster`. */
  restoreEpoch = 0;
  elapsedUs = 0;
  wall = 0;
  lastJob = numberBase(0, 0);
  lastToken = numberBase(0, 0);
  /** Last assigned `JobRecord.order`, the position of a job in its queue or among the ended jobs. */
  lastOrder = 0;
  /** Last assigned `Session.stamp` or `Key.turn`. */
  lastStamp = 0;
  lastSession = 0;
  lastIncarnation = 0;
  lastRunner = 0;
  /** Firings of schedules that created a job, joined one, or were refused. */
  firingsCreated = 0;
  firingsCoalesced = 0;
  firingsSkipped = 0;
  /** Jobs that ended with the code SKIPPED, NOT_NEEDED or SUPERSEDED, and submissions that replaced the content of a job. */
  jobsSkipped = 0;
  jobsNotNeeded = 0;
  jobsSuperseded = 0;
  jobsReplaced = 0;
  evictions = noEvictions();
  /** Elapsed µs of the latest change of any queue's, key's or shared limit. A gate may not have counted the starts until then. */
  limitsChangedUs = 0;
  /** Wall ms up to which the newest backup contains all changes; 0: no backup is recorded. */
  lastBackupWall = 0;
  /** As `lastBackupWall`, but only for copies of the log. */
  lastFollowWall = 0;
  /** Wall ms of the first entry after the latest restore from a backup. Infinity until that entry; 0: never restored. */
  restoredWall = 0;
  /** The latest request. */
  erasure: ErasureRequest = { index: 0, wall: 0 };
  members: Buffer = Buffer.alloc(0);
  /** Log index of the last membership change. */
  configuration = 0;
  sweeps: Sweep[] = [];
  /** Incarnations that ended, with the end of the grace period for their waiting clients, elapsed µs. */
  waiterGraces: { readonly incarnation: number; readonly dueUs: number }[] = [];

  // Tables with their own pages.
  readonly jobs: JobTable;
  readonly payloads: SpilledBodies;
  /** Node-local: moves pages of `jobs` to disk. */
  readonly spillPolicy: SpillPolicy;
  readonly sleepingPages = new SleepingPages();
  readonly schedules: ScheduleTable;
  readonly namespaces = new NamespaceTable(this.pages);
  /** Derived. */
  readonly lanes = new Lanes();
  readonly functions = new FunctionTable(this.pages, this.namespaces, this.lanes);
  readonly keys = new KeyTable(this.pages);
  readonly limits = new SharedTable(this.pages);
  readonly cohorts = new CohortTable(this.pages);
  readonly groups = new GroupTable(this.pages);
  readonly predecessors = new PredecessorTable(this.pages);
  readonly guests = new GuestTable(this.pages);
  readonly windows = new WindowTable(this.pages);
  readonly sessions = new SessionTable(this.pages);
  readonly drains = new DrainTable(this.pages);
  readonly pollers = new Pollers(this.drains);
  readonly nodes = new NodeTable(this.pages);
  readonly runners = new RunnerTable(this.pages);
  readonly dedupe = new Dedupe(this.pages);
  readonly access = new AccessState(this.pages);
  readonly droppedEnds = new PagedMap(this.pages, {
    kind: 'dropped-ends',
    keyOf: ({ namespace }) => namespace,
    row: DROPPED_ENDS,
  });

  // Derived from the records, rebuilt on restore.
  readonly ids = new HashIndex(10);
  readonly tokens = new TokenTable();
  readonly uniqueKeys = new HashIndex(10);
  /** The ended jobs with the standing `newest`, by their unique keys. */
  readonly newestUnsuccessful = new HashIndex(6);
  readonly elapsedTimers = new TimerHeap();
  readonly wallTimers = new TimerHeap();
  /** Reviews of gates by elapsed time. The key of a timer is the id of a key, the negated id of a function, or above `SHARED_TIMERS`. */
  readonly gateTimers = new TimerHeap();
  readonly acks = new AckRing();
  readonly blobs = new BlobTable();
  readonly byState = new Float64Array(8);
  /**
   * Ended jobs in the order of their end, in three lists: `endedFailed` has the failed and skipped jobs with the default retention for failed
   * jobs, `endedCustom` the jobs with a retention of their own, `endedDefault` all others.
   */
  readonly endedDefault = new JobList();
  readonly endedFailed = new JobList();
  readonly endedCustom = new JobList();
  readonly ends = new EndIndex();
  readonly retained = new RetainedJobs();
  readonly failureGroups = new FailureGroups();
  /** Node-local. */
  readonly failures = new RecentFailures();
  readonly workerFailures = new WorkerFailures();
  readonly outages = new Outages();
  readonly classes = new Map<string, SessionClass>();

  /**
   * A restore with damaged pages sets this field, and `startNewCluster` clears it. Node-local. While it is set, the log is
   * applied without assigning jobs, because the seqs and tokens in the entries may now belong to other jobs and leases.
   */
  lostData: LostData | null = null;

  // Used during one apply; node-local.
  effects!: Effects;
  /** True if this node needs the answers of the batch being applied. */
  wantsAnswers = false;
  /** Position of the next answer within the batch. */
  position = 0;
  /** Node whose batch is being applied. The batch itself may retire it. */
  origin!: NodeState;
  /** Caller of the command being applied; null if no `actor` precedes the command. */
  auditedCall: AuditedCall | null = null;
  /** Work that the current entry may still do for sweeps and due timers. A step is about one job, session or timer. */
  stepsLeft = 0;
  /** Number of waiting jobs that the current entry may still take from queues and assign. */
  assignmentsLeft = 0;
  readonly toMatch: Session[] = [];
  /** Functions with keys or limits in which the current command has made a job startable. */
  readonly opened: FunctionState[] = [];
  /** For each job that has ended with messages for the next one: its entry `start`, then these messages. See `passOnMessages`. */
  readonly passedOn: { namespace: string; name: string; entries: Uint8Array }[] = [];
  /** The failures whose handlers have no job yet. See `followUp`. */
  readonly failureNotices: FailureNotice[] = [];

  constructor(
    payloads: BodyStore,
    public settings: Settings,
    readonly clusterName: string,
    spill: SpillOptions | null = null,
    level = FIRST_LEVEL,
  ) {
    this.level = level;
    this.payloads = new SpilledBodies(payloads, spill?.store ?? null);
    this.jobs = new JobTable(this.pages, this.payloads, spill?.store ?? null);
    this.spillPolicy = new SpillPolicy(this.jobs, spill?.memoryBytes ?? Infinity, spill?.bodyShare);
    this.schedules = new ScheduleTable(this.pages, payloads, this.namespaces);
    this.meta = new MetaPage(this);
  }

  get index(): number {
    return this.pages.index;
  }

  /** Adds the pages that always exist. */
  start(): void {
    this.pages.add(this.meta);
    this.pages.add(this.nodes);
    this.pages.add(this.dedupe);
  }

  readonly nextRunner = (): number => ++this.lastRunner;

  readonly idMatches = (id: JobId, seq: number): boolean => {
    const page = this.jobs.pageOf(seq);
    const at = page.row(seq) * U_FIELDS + U_ID;
    return (
      page.u[at + 3] === id.d && page.u[at + 2] === id.c && page.u[at + 1] === id.b && page.u[at] === id.a
    );
  };
}

/** Reads the feature level of a snapshot from its page `meta`. Null for any other page. */
export function levelOfPage(key: string, page: Uint8Array): number | null {
  if (key !== META) return null;
  const reader = new ByteReader(page);
  reader.f64(); // version of the page
  return readLevel(reader);
}

/** Reads format and feature level from the start of the page `meta`, and returns the level. */
export function readLevel(reader: ByteReader): number {
  const format = reader.u32();
  if (format > FORMAT) throw new NewerStateError(`a snapshot of format ${format}`);
  if (format < FORMAT) throw new MalformedBytesError(`snapshot format ${format} is not known`);
  const level = reader.u32();
  if (level > SUPPORTED_LEVEL) throw new NewerStateError(`a snapshot of feature level ${level}`);
  return level;
}

/** The page `meta` has: format, level, name of the cluster, log index, `COUNTERS`, `SETTING_VALUES`, `UNFINISHED`, and `SECTIONS`. */
const COUNTERS = record({
  partition: f64,
  restoreEpoch: f64,
  elapsedUs: f64,
  wall: f64,
  lastJob: f64,
  lastToken: f64,
  lastOrder: f64,
  lastStamp: f64,
  lastSession: f64,
  lastIncarnation: f64,
  lastRunner: f64,
  firingsCreated: f64,
  firingsCoalesced: f64,
  firingsSkipped: f64,
  configuration: f64,
  members: bytes,
});
const UNFINISHED = record({
  sweeps: list(record({ kind: u8, subject: f64, detail: f64, cursor: f64, tokens: list(f64) })),
  waiterGraces: list(record({ incarnation: f64, dueUs: f64 })),
});
const SETTING_VALUES = list(f64);

interface Section {
  write(writer: ByteWriter, state: State): void;
  readInto(reader: ByteReader, state: State): void;
}

const NAMESPACES = list(text);
/** Each section with the first feature level whose page has it. */
const SECTIONS: readonly (readonly [number, Section])[] = [
  [SINCE.relations, record({ jobsSkipped: f64, jobsNotNeeded: f64, jobsSuperseded: f64, jobsReplaced: f64 })],
  [SINCE.backupTimes, record({ lastBackupWall: f64, restoredWall: f64 })],
  [SINCE.followTime, record({ lastFollowWall: f64 })],
  [SINCE.failedEvictedLast, record({ evictions: EVICTIONS, limitsChangedUs: f64 })],
  [SINCE.erasure, record({ erasure: record({ index: f64, wall: f64 }) })],
  [
    SINCE.pausedNamespaces,
    {
      write: (writer, { functions }) => NAMESPACES.write(writer, [...functions.pausedNamespaces]),
      readInto(reader, { functions }) {
        functions.pausedNamespaces = new Set(NAMESPACES.read(reader));
      },
    },
  ],
];

/** Page with counters, clocks, settings, members and sweeps. */
class MetaPage extends PlainPage {
  readonly #state: State;

  constructor(state: State) {
    super(META);
    this.#state = state;
  }

  override encode(writer: ByteWriter): void {
    const state = this.#state;
    writer.u32(FORMAT);
    writer.u32(state.level);
    writer.string(state.clusterName);
    writer.f64(state.index);
    COUNTERS.write(writer, state);
    SETTING_VALUES.write(
      writer,
      settingKeys(state.level).map((key) => state.settings[key]),
    );
    UNFINISHED.write(writer, state);
    for (const [since, section] of SECTIONS) if (state.level >= since) section.write(writer, state);
  }

  restore(reader: ByteReader): void {
    const state = this.#state;
    state.level = readLevel(reader);
    const cluster = reader.string();
    if (cluster !== state.clusterName) throw new ForeignStateError(cluster, state.clusterName);
    state.pages.index = reader.f64();
    COUNTERS.readInto(reader, state);
    const keys = settingKeys(state.level);
    const values = SETTING_VALUES.read(reader);
    if (values.length > keys.length) throw new NewerStateError(`a snapshot with ${values.length} settings`);
    state.settings = { ...state.settings, ...Object.fromEntries(values.map((value, i) => [keys[i], value])) };
    UNFINISHED.readInto(reader, state);
    for (const [since, section] of SECTIONS) if (state.level >= since) section.readInto(reader, state);
  }
}
