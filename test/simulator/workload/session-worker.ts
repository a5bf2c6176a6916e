import type {
  Assignment,
  SessionOutcome,
  SessionPort,
  WorkerSession,
} from '../../../src/cluster/node/index.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { FunctionSpec, QueueDefaults } from '../../../src/cluster/state/types.js';
import type { SimNode } from '../cluster.js';
import type { SeededRandom } from '../random.js';
import {
  type LeasedJob,
  outcomeOf,
  recordLease,
  recordLostLease,
  recordOutcome,
  settleByCall,
} from './attempts.js';
import { type ConnectionEnd, WorkerConnection } from './connection.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { actionInSpell, hostOfWorker } from './drain-user.js';
import { Reporter, withStack } from './reporter.js';
import { ALL_FUNCTIONS, NAMESPACE, RESERVED_FUNCTIONS } from './specs.js';
import { upload } from './upload.js';

const POLICIES: readonly QueueDefaults[] = [
  { maxAttempts: 1, atMostOnce: true },
  { maxAttempts: 1, runTimeoutMs: 900 },
  { maxAttempts: 7, initialBackoffMs: 30, maxBackoffMs: 500, runTimeoutMs: 1_200 },
];

/** A few jobs take this many times as long as ordinary jobs. */
const LONG_FACTOR = 25;
const QUICK_MS = 3;
/** Probability that a quick worker leaves its node during a job, in permille. */
const QUICK_LEAVE_PERMILLE = 10;
const RETRY_MS = [10, 250] as const;
/** Longest time after which a node notices that a worker has died, in milliseconds. */
const DETECTION_MAX_MS = 5_000;
const LATE_DETACH_MS = 2_500;
const LATE_OUTCOME_MS = 6_000;
/** Probability that an outcome is also reported by a separate call, in permille. */
const SEPARATE_CALL_PERMILLE = 15;

export interface WorkerOptions {
  /**
   * True if the worker behaves like a Gearman worker: jobs are reserved until the worker starts them, and the session ends with
   * its connection.
   */
  readonly reserves: boolean;
  /** True if the worker always offers all functions. */
  readonly offersAll: boolean;
  /** If set, the worker offers these functions only, has one or two slots, and takes up to `QUICK_MS` for an ordinary job. */
  readonly quickFunctions?: readonly string[];
}

interface HeldJob extends LeasedJob {
  isCancelled: boolean;
}

/** A worker with a session that it resumes on other nodes. It sometimes hangs, reports outcomes too late, or dies. */
export class SessionWorker {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #name: string;
  readonly #options: WorkerOptions;
  /** Null without the load `repair`, and for a Gearman worker. */
  readonly #reporter: Reporter | null;
  readonly #held = new Map<number, HeldJob>();
  readonly #unanswered = new Map<number, SessionOutcome>();
  #session: Pick<WorkerSession, 'id' | 'secret'> | null = null;
  #connection: WorkerConnection | null = null;
  /** Number of times that the worker died or was stopped. Work on a job ends when this number changes. */
  #deaths = 0;

  constructor(context: WorkloadContext, name: string, options: WorkerOptions) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#name = name;
    this.#options = options;
    this.#reporter = context.repairs && !options.reserves ? new Reporter(context, name) : null;
  }

  async run(): Promise<void> {
    while (this.#context.phase !== 'ended') {
      const target = this.#context.pickNode(this.#random);
      if (target !== null) {
        const connection = await this.#connect(target);
        if (connection !== null) {
          const reason = await connection.ended;
          this.#recordInterruption(connection);
          this.#disconnect(connection, reason);
        }
      }
      this.#connection = null;
      await this.#context.world.sleep(this.#random.between(...RETRY_MS));
    }
  }

  /** All functions that the worker ever offers. */
  get functions(): readonly string[] {
    const { quickFunctions, reserves } = this.#options;
    return quickFunctions ?? (reserves ? RESERVED_FUNCTIONS : ALL_FUNCTIONS);
  }

  get #isQuick(): boolean {
    return this.#options.quickFunctions !== undefined;
  }

  /** Stops the worker and all its jobs. */
  stop(): void {
    this.#deaths += 1;
    this.#connection?.close('worker-left');
  }

  async #connect(target: SimNode): Promise<WorkerConnection | null> {
    const context = this.#context;
    const random = this.#random;
    const connection = new WorkerConnection(target);
    // Jobs that arrive before the reply that opens or attaches the session.
    const early: HeldJob[] = [];
    const port = this.#port(connection, early);
    const before = this.#session;
    const heldTokens = [...this.#held.keys()];
    const { value, error } = await context.call(
      this.#name,
      target,
      async (node) => {
        const session =
          before === null
            ? await node.openSession(this.#sessionOptions(), port)
            : await node.attachSession({ session: before.id, secret: before.secret, heldTokens }, port);
        // The worker has closed its connection in the meantime.
        if (!connection.isOpen) session.detach();
        return session;
      },
      (reply) => {
        if (reply.value === null) connection.close('refused');
      },
    );
    if (value === null) {
      if (error === 'SESSION_UNKNOWN') this.#endSession();
      return null;
    }
    this.#session = { id: value.id, secret: value.secret };
    this.#connection = connection;
    connection.session = value;
    for (const token of value.lostTokens) this.#dropLease(token);
    const slots = 1 + random.below(this.#isQuick ? 2 : context.profile.concurrency);
    connection.grantCredit(Math.max(0, slots - this.#held.size));
    for (const one of early) context.runInBackground(this.#name, this.#work(connection, one));
    // Outcomes without a reply are sent again, even if their leases have ended: the first report may have been applied.
    for (const outcome of [...this.#unanswered.values()])
      context.runInBackground(this.#name, this.#settle(this.#repetitionOf(outcome)));
    const { connectionMs } = context.profile;
    context.world.after(random.between(connectionMs / 8, connectionMs), () =>
      connection.close('worker-left'),
    );
    if (random.chance(300))
      context.world.after(random.between(0, connectionMs), () => connection.grantCredit(2));
    if (!this.#options.offersAll && random.chance(200)) this.#changeFunctions(connection, value);
    target.attached(() => connection.ended).catch(() => connection.close('lost'));
    return connection;
  }

  /** Records the loss of a connection. Assignments sent at about that time may never arrive. */
  #recordInterruption({ target }: WorkerConnection): void {
    const { world } = this.#context;
    this.#context.record({ type: 'interrupted', at: world.now, worker: this.#name, node: target.name });
  }

  #sessionOptions() {
    const { reserves } = this.#options;
    const functions = this.#functions();
    const host = this.#context.loads.includes('drains') ? hostOfWorker(this.#name) : '';
    return {
      namespace: NAMESPACE,
      name: this.#name,
      host,
      functions,
      resumable: !reserves,
      reserves,
      credit: 0,
    };
  }

  #functions(): FunctionSpec[] {
    const random = this.#random;
    if (this.#isQuick || this.#options.reserves)
      return this.functions.map((name) => ({ name, concurrency: 0, runTimeoutMs: 0 }));
    const names = this.#options.offersAll ? ALL_FUNCTIONS : ALL_FUNCTIONS.filter(() => random.chance(700));
    return (names.length === 0 ? ALL_FUNCTIONS : names).map((name) => ({
      name,
      concurrency: random.chance(200) ? 2 : 0,
      runTimeoutMs: random.chance(100) ? 1_000 : 0,
      ...(name === RESERVED_FUNCTIONS[0] && this.#definitionOf(name)),
    }));
  }

  /** Rare, because the checker then knows less about the attempts of the function. */
  #definitionOf(fn: string): Pick<FunctionSpec, 'atMostOnce' | 'policy'> {
    const context = this.#context;
    if (!context.repairs || !this.#random.chance(50)) return {};
    const policy = context.hasLevel(SINCE.workerPolicies) ? this.#random.pick(POLICIES) : undefined;
    const atMostOnce = policy === undefined || policy.atMostOnce === true;
    const call = { by: `${this.#name} ${context.world.now}`, node: '', begin: context.world.now, end: null };
    context.record({
      type: 'defaults',
      ...call,
      fate: 'unknown',
      error: '',
      function: fn,
      source: 'worker',
      ...policy,
      atMostOnce,
    });
    return { ...(atMostOnce && { atMostOnce }), ...(policy && { policy }) };
  }

  #changeFunctions(connection: WorkerConnection, session: WorkerSession): void {
    this.#context.world.after(this.#random.between(0, 3_000), () => {
      if (!connection.isOpen) return;
      const change = () => session.changeFunctions(this.#functions());
      this.#context.runInBackground(
        this.#name,
        this.#context.call(null, connection.target, change, ignoreReply),
      );
    });
  }

  #port(connection: WorkerConnection, early: HeldJob[]): SessionPort {
    const context = this.#context;
    const room = context.roomAt(connection.target, this.#random);
    return {
      reserve: room.take,
      get isHeld() {
        return room.isWaiting;
      },
      assigned: (jobs: readonly Assignment[]) => {
        if (!connection.isOpen) return;
        for (const one of jobs) {
          const leased = recordLease(
            context,
            this.#name,
            connection.target.name,
            one,
            !this.#options.reserves,
          );
          const held = { ...leased, isCancelled: false };
          this.#held.set(held.token, held);
          if (connection.session === null) early.push(held);
          else context.runInBackground(this.#name, this.#work(connection, held));
        }
      },
      leasesLost: (lost) => {
        if (!connection.isOpen) return;
        for (const { token } of lost) this.#dropLease(token);
        connection.grantCredit(lost.length);
      },
      cancelRequested: (token) => {
        const held = this.#held.get(token);
        if (connection.isOpen && held !== undefined) held.isCancelled = true;
      },
      redirect: () => connection.close('redirect'),
      drain: () => connection.close('drain'),
      closed: () => connection.close('closed'),
    };
  }

  #dropLease(token: number): void {
    recordLostLease(this.#context, this.#name, token);
    this.#held.delete(token);
  }

  /**
   * Handles a job from its assignment to its outcome. The outcome goes over the connection that is open when the job
   * ends.
   */
  async #work(connection: WorkerConnection, one: HeldJob): Promise<void> {
    const { world } = this.#context;
    const random = this.#random;
    const deaths = this.#deaths;
    if (this.#options.reserves) {
      await world.sleep(random.between(0, this.#isQuick ? 1 : random.chance(100) ? 600 : 10));
      if (this.#deaths !== deaths) return;
      // The worker returns the job without starting it, like a Gearman worker that has taken another job or gone to
      // sleep.
      if (random.chance(80) && this.#held.has(one.token)) {
        await this.#settle(outcomeOf('release', this.#name, one, null));
        return;
      }
      if (connection.isOpen)
        connection.send((session) => (one.isStarted ? session.ack([one.token]) : session.start(one.token)));
    } else if (connection.isOpen) {
      connection.send((session) => session.ack([one.token]));
    }
    if (this.#isQuick && random.chance(QUICK_LEAVE_PERMILLE)) connection.close('worker-left');
    const ms =
      random.between(0, this.#isQuick ? QUICK_MS : this.#context.workMs) *
      (random.chance(30) ? LONG_FACTOR : 1);
    const chunks = random.chance(60) ? 1 + random.below(3) : 0;
    for (let i = 0; i < chunks; i++) {
      await world.sleep(ms / (chunks + 1));
      if (!connection.isOpen || this.#deaths !== deaths) break;
      connection.send((session) => {
        session.progress(one.token, i + 1, chunks, '');
        session.data(one.token, i, [Buffer.from(`${i}`)]);
      });
    }
    await world.sleep(ms / (chunks + 1));
    if (this.#reporter !== null && this.#deaths === deaths) await this.#reporter.work(one, this.#connection);
    if (this.#deaths === deaths) await this.#finish(one, chunks);
  }

  async #finish(one: HeldJob, dataCount: number): Promise<void> {
    const context = this.#context;
    const random = this.#random;
    const inSpell = context.loads.includes('drains')
      ? actionInSpell(this.#name, context.world.now)
      : undefined;
    const planned =
      context.phase === 'active' ? (inSpell ?? context.profile.worker.pick(random)) : 'complete';
    const action = this.#reporter?.action(one, planned) ?? planned;
    if (!this.#held.has(one.token)) {
      if (random.chance(250)) await this.#settleByCall(outcomeOf('complete', this.#name, one, null));
      return;
    }
    if (one.isCancelled && random.chance(500)) {
      await this.#settle(outcomeOf('fail-for-good', this.#name, one, null));
      return;
    }
    switch (action) {
      case 'hang':
        // The worker forgets the job. At its next attach it does not list the token, so the cluster releases the job.
        this.#held.delete(one.token);
        return;
      case 'late':
        this.#held.delete(one.token);
        await context.world.sleep(random.between(100, LATE_OUTCOME_MS));
        await this.#settleByCall(outcomeOf('complete', this.#name, one, null));
        return;
      case 'large': {
        const target = this.#connection?.target ?? null;
        const blob = target?.up === true ? await upload(context, this.#name, random, target) : null;
        await this.#settle(outcomeOf('complete', this.#name, one, blob));
        return;
      }
      default: {
        const outcome = outcomeOf(action, this.#name, one, null);
        await this.#settle('dataCount' in outcome ? { ...outcome, dataCount } : outcome);
        await this.#reporter?.afterOutcome(outcome);
      }
    }
  }

  /** Returns the outcome to repeat. Sometimes it is a different one, as from a worker that lost its state. */
  #repetitionOf(outcome: SessionOutcome): SessionOutcome {
    const { token, jobId: job, pauseKeyMs = 0 } = outcome;
    if (!this.#random.chance(60)) return outcome;
    return outcomeOf(
      outcome.kind === 'fail' ? 'complete' : 'fail',
      this.#name,
      { token, job, pauseKeyMs },
      null,
    );
  }

  async #settle(outcome: SessionOutcome): Promise<void> {
    const connection = this.#connection;
    const { token } = outcome;
    // Gearman workers have no lease token by which a repeated outcome could be recognised.
    if (!this.#options.reserves) this.#unanswered.set(token, outcome);
    const session = connection?.session ?? null;
    if (connection === null || session === null || !connection.isOpen) return;
    if (this.#held.has(token)) connection.granted += 1;
    const credit = connection.granted;
    // The reply may get lost, so some workers also report the outcome by a separate call at the same time.
    if (!this.#options.reserves && outcome.kind !== 'release' && this.#random.chance(SEPARATE_CALL_PERMILLE))
      this.#context.runInBackground(this.#name, this.#settleByCall(outcome));
    // Some workers request the next job together with the outcome, as PHP workers do.
    const startsNext = this.#options.reserves && this.#random.chance(500);
    await this.#context.call(
      null,
      connection.target,
      () => session.settle([this.#context.repairs ? withStack(outcome) : outcome], credit, startsNext),
      (reply) => {
        const result = reply.value?.[0] ?? null;
        const { fate } = recordOutcome(
          this.#context,
          this.#name,
          outcome,
          reply,
          result,
          !this.#options.reserves,
        );
        if (result === null || fate === 'unknown') return;
        this.#held.delete(token);
        this.#unanswered.delete(token);
      },
    );
  }

  #settleByCall(outcome: SessionOutcome) {
    return settleByCall(this.#context, this.#name, outcome, !this.#options.reserves);
  }

  #disconnect(connection: WorkerConnection, reason: ConnectionEnd): void {
    const random = this.#random;
    const { profile, phase, world } = this.#context;
    const { session } = connection;
    if (reason === 'worker-left' && phase === 'active' && random.chance(profile.deathPermille)) {
      this.#die();
      connection.detachAfter(world, random.chance(500) ? 0 : random.between(100, DETECTION_MAX_MS));
      return;
    }
    if (
      (reason === 'worker-left' || reason === 'drain') &&
      random.chance(200) &&
      session !== null &&
      connection.isNodeRunning
    ) {
      this.#context.runInBackground(
        this.#name,
        this.#context.call(null, connection.target, () => session.close(), ignoreReply),
      );
      this.#endSession();
      return;
    }
    // Sometimes the node notices the end of the old connection only after the new one is open.
    if (reason !== 'lost')
      connection.detachAfter(world, random.chance(700) ? 0 : random.between(0, LATE_DETACH_MS));
    if (this.#options.reserves) this.#endSession();
  }

  /** Ends the use of the session. The next connection opens a new session. The worker drops the jobs of the old one. */
  #endSession(): void {
    this.#session = null;
    this.#held.clear();
    const left = [...this.#unanswered.values()];
    this.#unanswered.clear();
    for (const outcome of left) {
      if (this.#random.chance(500)) this.#context.runInBackground(this.#name, this.#settleByCall(outcome));
    }
  }

  #die(): void {
    this.#deaths += 1;
    this.#session = null;
    this.#held.clear();
    this.#unanswered.clear();
  }
}
