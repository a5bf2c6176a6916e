import type { Role } from '../../../src/cluster/state/access/types.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { SettingsRequest } from '../../checker/journal/journal.js';
import type { JobRequest } from '../../checker/journal/schedule-events.js';
import type { Recorder } from '../../checker/recorder.js';
import { ADMIN_RIGHT, type Right } from '../access/administrator.js';
import { AccessControl } from '../access/control.js';
import type { SimCluster } from '../cluster.js';
import type { EndScribe } from '../journal/end-scribe.js';
import type { RelationScribe } from '../journal/relation-scribe.js';
import type { ScheduleScribe } from '../journal/schedule-scribe.js';
import type { SetScribe } from '../journal/set-scribe.js';
import type { Load } from '../plan.js';
import { BulkOperator } from './bulk-operator.js';
import { BurstClient } from './burst-client.js';
import { ChatUser } from './chat-user.js';
import { SimClient } from './client.js';
import { QUICK_FUNCTIONS, WorkloadContext } from './context.js';
import { CronClient } from './cron-client.js';
import { DeskUser } from './desk-user.js';
import { DrainUser } from './drain-user.js';
import { ErasingUser } from './erasing-user.js';
import { FeedUser } from './feed-user.js';
import { checkReports, describeUnfinished, recordFinalStates } from './final-states.js';
import { FlowOperator } from './flow-operator.js';
import { ImportUser } from './import-user.js';
import { MoveUser } from './move-user.js';
import { Operator } from './operator.js';
import { OrderUser } from './order-user.js';
import { Poller } from './poller.js';
import { drawProfile } from './profile.js';
import { QuotaUser } from './quota-user.js';
import { RelationClient } from './relation-client.js';
import { RelationWorker } from './relation-worker.js';
import { RepairOperator } from './repair-operator.js';
import { ScheduleClient } from './schedule-client.js';
import { SessionWorker, type WorkerOptions } from './session-worker.js';
import { SetClient } from './set-client.js';
import { FUNCTIONS, PURGED_FUNCTION, SCHEDULED_FUNCTION } from './specs.js';
import { StepUser } from './step-user.js';

/** The workers of the load `ahead`. */
const QUICK_WORKERS: readonly WorkerOptions[] = [
  { reserves: false, offersAll: false, quickFunctions: QUICK_FUNCTIONS },
  { reserves: true, offersAll: false, quickFunctions: QUICK_FUNCTIONS.slice(-1) },
];

export interface WorkloadOptions {
  readonly clients: number;
  readonly workers: number;
  /** Default: none. */
  readonly loads?: readonly Load[];
  /** Set for the load `cron`. */
  readonly scheduleScribe?: ScheduleScribe | undefined;
  /** Set for the load `sets`. */
  readonly setScribe?: SetScribe | undefined;
  /** Set for the load `relations`. */
  readonly relationScribe?: RelationScribe | undefined;
  /** Set for the load `repair`. */
  readonly endScribe?: EndScribe | undefined;
}

/**
 * All users of a simulated cluster: clients, workers of each kind, an operator, and a client that manages schedules. They use all
 * nodes through the interface that the edges use. The seed determines their actions, and the recorder collects their
 * observations.
 */
export class Workload {
  feeds: FeedUser | undefined;
  readonly #endScribe: EndScribe | undefined;
  readonly #context: WorkloadContext;
  readonly #clients: readonly SimClient[];
  readonly #workers: (SessionWorker | Poller)[];
  readonly #bursts: BurstClient | undefined;
  #desk: DeskUser | undefined;
  #erasing: ErasingUser | undefined;
  #importing: ImportUser | undefined;
  readonly #operator: Operator;
  readonly #scheduler: ScheduleClient;
  readonly #flowOperator: FlowOperator | null;
  readonly #bulkOperator: BulkOperator | null;
  readonly #repairOperator: RepairOperator | null;
  readonly #cron: CronClient | null;
  readonly #scheduleScribe: ScheduleScribe | undefined;
  readonly #sets: SetClient | null;
  readonly #setScribe: SetScribe | undefined;
  readonly #related: { readonly client: RelationClient; readonly worker: RelationWorker } | undefined;

  constructor(cluster: SimCluster, recorder: Recorder, options: WorkloadOptions) {
    const { loads = [], scheduleScribe, setScribe, relationScribe } = options;
    const random = cluster.world.random.fork();
    const context = new WorkloadContext(cluster, recorder, random, drawProfile(random, loads), loads);
    this.#context = context;
    this.#endScribe = options.endScribe;
    this.#clients = Array.from({ length: options.clients }, (_, i) => new SimClient(context, `c${i}`));
    this.#workers = Array.from({ length: options.workers }, (_, i) => {
      const name = `w${i}`;
      if (i % 4 === 3) return new Poller(context, name);
      return new SessionWorker(context, name, { reserves: i % 4 === 2, offersAll: i === 0 });
    });
    this.#operator = new Operator(context);
    this.#scheduler = new ScheduleClient(context);
    // Without loads, nothing further draws random numbers, so that recorded seeds repeat their runs.
    this.#flowOperator = loads.length > 0 ? new FlowOperator(context) : null;
    this.#cron = scheduleScribe === undefined ? null : new CronClient(context, scheduleScribe);
    this.#bulkOperator = loads.length > 0 ? new BulkOperator(context) : null;
    this.#repairOperator = context.repairs ? new RepairOperator(context) : null;
    this.#scheduleScribe = scheduleScribe;
    this.#sets = setScribe === undefined ? null : new SetClient(context, setScribe);
    this.#setScribe = setScribe;
    if (loads.includes('ahead')) {
      this.#bursts = new BurstClient(context, this.#flowOperator!);
      for (const worker of QUICK_WORKERS)
        this.#workers.push(new SessionWorker(context, `w${this.#workers.length}`, worker));
    }
    if (relationScribe === undefined) return;
    const worker = new RelationWorker(context);
    this.#related = { worker, client: new RelationClient(context, relationScribe, worker) };
  }

  /** Undefined in a run without clients. */
  get firstClient(): SimClient | undefined {
    return this.#clients[0];
  }

  /** See `checkRelations`. */
  get lastEdits(): ReadonlyMap<string, string> {
    return this.#related?.client.lastEdits ?? new Map();
  }

  /** Requests that changed limits. */
  get settingsRequests(): readonly SettingsRequest[] {
    return this.#flowOperator?.requests ?? [];
  }

  /** Triggers and backfills of schedules. */
  get jobRequests(): readonly JobRequest[] {
    return this.#cron?.requests ?? [];
  }

  /** Name of the workload style of this run. */
  get style(): string {
    return this.#context.profile.style;
  }

  /** Number of calls made so far. */
  get operations(): number {
    return this.#context.operations;
  }

  /** Number of jobs that completed bulk changes have changed. */
  get changedInBulk(): number {
    return this.#bulkOperator?.changed ?? 0;
  }

  /** Number of failures that operators have acknowledged, singly or in bulk. */
  get failuresAcknowledged(): number {
    return (this.#repairOperator?.acknowledged ?? 0) + (this.#bulkOperator?.acknowledged ?? 0);
  }

  get erasuresChecked(): number {
    return this.#erasing?.checked ?? 0;
  }

  get importsChecked(): number {
    return this.#importing?.checked ?? 0;
  }

  /** Number of jobs whose submission was acknowledged. */
  get acknowledged(): number {
    return this.#context.ledger.accepted.length;
  }

  /** Errors of the workload itself, which are defects of the simulator. */
  get errors(): readonly string[] {
    return this.#context.errors;
  }

  /** Violated guarantees that a history does not show. */
  get violations(): readonly string[] {
    return this.#context.violations;
  }

  /**
   * Turns access control on and gives each user a token for its functions. Call it before `start`. A second role keeps the jobs
   * visible after the fault `ungrant`: a node reports invisible jobs as missing, which the checker would take for a loss.
   */
  async enableAccess(): Promise<AccessControl> {
    const users = new Map<string, readonly Right[]>([['operator', [ADMIN_RIGHT]]]);
    const add = (user: string, roles: readonly Role[], functions: readonly string[]): void => {
      users.set(
        user,
        roles.flatMap((role) => functions.map((fn) => ({ role, fn }))),
      );
    };
    add('scheduler', ['submitter', 'viewer'], [SCHEDULED_FUNCTION]);
    for (const i of this.#clients.keys())
      add(
        `c${i}`,
        ['submitter', 'operator'],
        [...FUNCTIONS, PURGED_FUNCTION, ...this.#context.quickFunctions],
      );
    for (const [i, worker] of this.#workers.entries()) add(`w${i}`, ['worker', 'viewer'], worker.functions);
    // Only the probe uses this token.
    add('monitor', ['monitor'], FUNCTIONS);
    const access = new AccessControl(this.#context, users);
    await access.start();
    return access;
  }

  start(): void {
    const context = this.#context;
    context.world.note(`workload ${context.profile.style}`);
    this.#clients.forEach((client, i) => {
      context.runInBackground(`c${i}`, client.run());
    });
    this.#workers.forEach((worker, i) => {
      context.runInBackground(`w${i}`, worker.run());
    });
    context.runInBackground('operator', this.#operator.run());
    context.runInBackground('scheduler', this.#scheduler.run());
    if (this.#flowOperator !== null) context.runInBackground('operator', this.#flowOperator.run());
    if (this.#bulkOperator !== null) context.runInBackground('operator', this.#bulkOperator.run());
    if (this.#repairOperator !== null) context.runInBackground('operator', this.#repairOperator.run());
    if (this.#cron !== null) context.runInBackground('scheduler', this.#cron.run());
    if (this.#sets !== null) context.runInBackground('scheduler', this.#sets.run());
    if (this.#bursts !== undefined) context.runInBackground('operator', this.#bursts.run());
    if (context.loads.includes('steps')) {
      this.#desk = new DeskUser(context);
      for (const user of [new StepUser(context), new ChatUser(context), this.#desk, new MoveUser(context)])
        context.runInBackground('operator', user.run());
      // A run that was recorded at a lower level must keep its random numbers.
      if ((context.cluster.options.newestLevel || SINCE.overtakenJobs) >= SINCE.overtakenJobs)
        context.runInBackground('operator', new OrderUser(context).run());
    }
    if (context.loads.includes('erasure')) {
      this.#erasing = new ErasingUser(context);
      context.runInBackground('operator', this.#erasing.run());
      if ((context.cluster.options.newestLevel || SINCE.importTurns) >= SINCE.importTurns) {
        this.#importing = new ImportUser(context);
        context.runInBackground('operator', this.#importing.run());
      }
    }
    if (this.#endScribe && (context.cluster.options.newestLevel || SINCE.endFeed) >= SINCE.endFeed) {
      this.feeds = new FeedUser(context, this.#endScribe);
      context.runInBackground('operator', this.feeds.run());
    }
    if (
      context.loads.includes('quotas') &&
      (context.cluster.options.newestLevel || SINCE.quotas) >= SINCE.quotas
    )
      context.runInBackground('operator', new QuotaUser(context).run());
    if (
      context.loads.includes('drains') &&
      (context.cluster.options.newestLevel || SINCE.workerDrains) >= SINCE.workerDrains
    )
      context.runInBackground('operator', new DrainUser(context, this.#workers.length).run());
    for (const user of Object.values(this.#related ?? {})) context.runInBackground('operator', user.run());
  }

  /** Stops the submission of new jobs. Workers continue, and clients finish their pending calls. */
  quiesce(): void {
    if (this.#context.phase === 'active') this.#context.phase = 'finishing';
  }

  /** Stops all users and abandons their pending calls. */
  stop(): void {
    this.#context.phase = 'ended';
    for (const worker of this.#workers) worker.stop();
    this.#context.abandonCalls();
  }

  /** Returns the reason why the work has not ended on every node of `SimCluster.expected`; null if it has. */
  unfinished(): string | null {
    if (this.#cron?.isDone === false) return 'some schedules with timings are not deleted yet';
    if (this.#sets?.isDone === false) return 'the set of schedules is not empty yet';
    if (this.#related?.client.isDone === false) return 'a scenario with groups or unique keys has not ended';
    return (
      describeUnfinished(this.#context.cluster, this.#context, this.#scheduler) ??
      this.#erasing?.unfinished() ??
      null
    );
  }

  /** Checks messages, stacks and logs, and counts the jobs that have a stack or a log. Call it once the cluster is at rest. */
  checkReports(): { withStacks: number; withLogs: number } {
    this.#desk?.check();
    return checkReports(this.#context);
  }

  /** Records the final state of every job on every node. Call it once the cluster is at rest. */
  observe(): void {
    this.#operator.recordLatePurges();
    const creators = new Map([
      ...(this.#scheduleScribe?.creators() ?? []),
      ...(this.#setScribe?.creators ?? []),
    ]);
    recordFinalStates(this.#context.cluster, this.#context, this.#scheduler, creators);
  }
}
