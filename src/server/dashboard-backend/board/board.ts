import type { ClusterView } from '../../../cluster/node/contract/interface.js';
import { nextTurn, type Timer } from '../../../shared/base/time/clock.js';
import { failureOf } from '../failure.js';
import type { LiveSource } from '../source.js';
import { type BoardFacts, type Finding, verdict } from '../verdict.js';
import { CLUSTER_SERIES, type ClusterDetail, type Overview } from '../view-types.js';
import { FunctionErrors } from './function-errors.js';
import { FunctionTable } from './function-table.js';
import { LastMinute } from './last-minute.js';
import { LastRuns } from './last-runs.js';
import { NodeReports } from './node-reports.js';
import { Series } from './series.js';
import { BUCKETS, quantileMs, type StartTimes } from './start-times.js';

const INTERVAL_MS = 1_000;
/** The cost of a reading grows with the functions. For each of these numbers of them, the interval grows by a second. */
const FUNCTIONS_PER_SECOND = { viewed: 3_000, unviewed: 1_000 };
const INTERVAL_MS_MAX = 10_000;
/** A longer time between two readings is a gap in the history. */
const GAP_MS = 15_000;
/** Number of committed entries that a node may not have applied yet, and still count as current. */
const LAG_MAX = 16;
/** The column of `Board.#minute` after the histogram of the starts: seconds in which the counters grew. */
const SECONDS = BUCKETS;

export interface Viewers {
  exist(): boolean;
  /** Called every second. `hasRead`: the board has tried to read the counters. */
  refresh(hasRead: boolean): void;
}

/** Reads the counters of the node for all viewers, and derives rates, history and problems from them. */
export class Board {
  readonly functions = new FunctionTable();
  readonly errors = new FunctionErrors();
  readonly lastRuns = new LastRuns();
  readonly reports: NodeReports;
  /** `CLUSTER_SERIES` for five minutes, and for a day. */
  readonly seconds = new Series(1_000, 300, CLUSTER_SERIES.length);
  readonly minutes = new Series(60_000, 1_440, CLUSTER_SERIES.length);
  /** Null before the first reading. */
  cluster: ClusterView | null = null;
  limits: ClusterDetail['limits'] = [];
  clusterProblems: readonly Finding[] = [];
  /** Time of the last reading, wall ms. */
  now = 0;
  readonly #source: LiveSource;
  readonly #viewers: Viewers;
  readonly #minute = new LastMinute(BUCKETS + 1);
  /** Nodes that were asked for their history. */
  readonly #asked = new Set<string>();
  /** Time up to which the counters were complete at the last reading; 0: the node was not up to date. */
  #stateWall = 0;
  #hadLeader = false;
  /** Monotonic ms at which the last successful reading began. */
  #readMs = Number.NEGATIVE_INFINITY;
  #reading: Promise<void> | null = null;
  #timer: Timer | null = null;
  #isHurried = false;
  #isClosed = false;

  constructor(source: LiveSource, starts: StartTimes, viewers: Viewers) {
    this.#source = source;
    this.#viewers = viewers;
    this.reports = new NodeReports(source, starts);
    this.#schedule(INTERVAL_MS);
  }

  get timeToStart(): Overview['timeToStart'] {
    const counts = Array.from({ length: BUCKETS }, (_, bucket) => this.#minute.sum(bucket));
    const medianMs = quantileMs(counts, 0.5);
    return Number.isNaN(medianMs) ? null : { medianMs, p95Ms: quantileMs(counts, 0.95) };
  }

  /** Reads the counters now, unless the last reading is recent. */
  async freshen(): Promise<void> {
    if (this.#source.clock.monotonicMs() - this.#readMs > 2 * INTERVAL_MS) await this.#tick();
  }

  /** Reads the counters within a second, however many functions there are. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** Answers the board of another node. */
  answer(question: unknown): unknown {
    if (question === 'report') return this.reports.own();
    return question === 'history' ? [this.seconds.encode(), this.minutes.encode()] : null;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(delayMs: number): void {
    const { clock } = this.#source;
    this.#timer?.cancel();
    if (this.#isClosed) return;
    this.#timer = clock.setTimer(delayMs, () => {
      const perSecond = FUNCTIONS_PER_SECOND[this.#viewers.exist() ? 'viewed' : 'unviewed'];
      const intervalMs = Math.min(
        Math.ceil(this.functions.all.length / perSecond) * INTERVAL_MS,
        INTERVAL_MS_MAX,
      );
      if (this.#isHurried || clock.monotonicMs() - this.#readMs > intervalMs - INTERVAL_MS / 2) {
        this.#isHurried = false;
        void this.#tick();
        return;
      }
      this.#schedule(INTERVAL_MS);
      this.#viewers.refresh(false);
    });
  }

  #tick(): Promise<void> {
    const { clock, log } = this.#source;
    const beganMs = clock.monotonicMs();
    this.#reading ??= this.#read()
      .then(
        () => {
          this.#readMs = beganMs;
        },
        (error: unknown) => void failureOf(error, log),
      )
      .finally(() => {
        this.#reading = null;
        this.#schedule(Math.max(0, beganMs + INTERVAL_MS - clock.monotonicMs()));
        this.#viewers.refresh(true);
      });
    return this.#reading;
  }

  async #read(): Promise<void> {
    const source = this.#source;
    const reading = await source.readQueues();
    const cluster = await source.node.cluster({ consistency: 'eventual', minRevision: 0 });
    const core = source.core();
    const now = source.node.wallMs();
    const hasLeader = cluster.leader !== '';
    const isMeasured = this.#stateWall !== 0;
    const elapsedMs = this.#advance(cluster, now, core.wall);
    // Of a long interval, only its last minute counts.
    const share = isMeasured ? Math.min(1, 60_000 / elapsedMs) : 0;
    const seconds = (share * elapsedMs) / 1_000;
    const starts = this.reports.collect(cluster.members);
    this.#minute.advance(now);
    for (const [column, amount] of [...starts, seconds].entries()) this.#minute.add(column, amount);
    for (const failure of core.inspector.takeFailures()) this.errors.add(failure);
    this.lastRuns.examineNext(core, Math.min(Math.max(now - this.now, INTERVAL_MS), INTERVAL_MS_MAX) / 1_000);

    const interval = { now, share, recentSeconds: this.#minute.recent(SECONDS) };
    const steps = this.functions.update(reading, interval, seconds, {
      lastRunMs: (namespace, fn) => core.inspector.lastRunMs(namespace, fn),
      outageOf: (namespace, fn) => core.inspector.outageOf(namespace, fn),
    });
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) await nextTurn(source.clock);
    if (seconds > 0) {
      const values = [...step.value, quantileMs(starts, 0.5), quantileMs(starts, 0.95)];
      const from = this.#hadLeader && now - this.now < GAP_MS ? this.now : now;
      this.seconds.add(from, now, values);
      this.minutes.add(from, now, values);
    }
    this.#fetchHistory(cluster);
    this.#hadLeader = hasLeader;
    this.now = now;
    this.cluster = cluster;
    const facts = boardFacts(source, this.reports, cluster);
    this.limits = facts.limits ?? [];
    this.clusterProblems = verdict({ now, cluster: facts, functions: [] }, this.clusterProblems);
  }

  /** Returns the time by which the state has advanced. An idle cluster writes no entries, so a current state is that of `now`. */
  #advance({ leader, members }: ClusterView, now: number, lastEntryWall: number): number {
    const { name, phase } = this.#source.node;
    const applied = members.find((member) => member.name === name)?.appliedIndex ?? 0;
    const isCurrent = leader !== '' && members.every(({ commitIndex }) => commitIndex <= applied + LAG_MAX);
    const before = this.#stateWall;
    if (phase !== 'ready') this.#stateWall = 0;
    else this.#stateWall = isCurrent ? now : Math.max(before, lastEntryWall);
    return before === 0 ? 0 : Math.max(0, this.#stateWall - before);
  }

  /** Asks each node once, because any of them may have been restarted recently too. */
  #fetchHistory({ members }: ClusterView): void {
    const { node } = this.#source;
    for (const { name, reachable } of members) {
      if (!reachable || name === node.name || this.#asked.has(name)) continue;
      this.#asked.add(name);
      this.#source.ask(name, 'history').then(
        (answer) => {
          if (!Array.isArray(answer)) return;
          this.seconds.fillGaps(answer[0], node.wallMs());
          this.minutes.fillGaps(answer[1], node.wallMs());
        },
        () => this.#asked.delete(name),
      );
    }
  }
}

export function boardFacts(
  source: LiveSource,
  reports: NodeReports,
  { leader, members, hashDisagreement }: ClusterView,
): BoardFacts {
  return {
    answeredBy: source.node.name,
    leader,
    nodes: members.map((member) => ({
      ...reports.of(member.name),
      ...member,
      diskLow: source.isDiskLow(member.name),
    })),
    hashDisagreement: hashDisagreement ?? '',
    limits: source.limits(),
    quotas: source.core().inspector.quotas(),
  };
}
