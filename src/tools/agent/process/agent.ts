import { setTimeout as sleep } from 'node:timers/promises';
import { timerMs } from '../../../sdk/client/connection/timers.js';
import {
  type Handler,
  type JobReport,
  ReleaseJob,
  type SessionReport,
  Worker,
} from '../../../sdk/worker/index.js';
import { log } from '../launcher/log.js';
import type { FunctionPlan, Plans, ProgramPlan, Refused, Setup } from '../launcher/messages.js';
import { Attempt } from './attempt.js';
import type { ControlAnswer } from './control-socket.js';
import { GearmanPort } from './gearman/port.js';
import { HostedFunction } from './hosted-function.js';
import type { LauncherLink } from './launcher-link.js';
import { AgentMetrics } from './metrics.js';
import { Pool } from './pool.js';
import { Programs } from './programs/programs.js';
import { Scaler } from './scaler.js';
import type { AgentStatus } from './status.js';

/** No job blocks the event loop of the agent, so the cluster may notice a silent host sooner than it does by default. */
const SILENCE_MS_MAX = 15_000;
/** Time for the last outcomes, after the last command must have ended. */
const LAST_OUTCOMES_MS = 5_000;
/** Time between the stop signal and SIGKILL for programs, when the agent gets a second signal. */
const URGENT_KILL_MS = 5_000;
const STOPS = 'the agent stops';

type Reloaded = Omit<ControlAnswer, 'status'>;

/** Runs the functions of the host in one session, and its programs. */
export class Agent {
  readonly metrics: AgentMetrics | undefined;
  readonly programs: Programs;
  readonly gearman: GearmanPort | undefined;
  readonly #scaler: Scaler;
  readonly #link: LauncherLink;
  readonly #setup: Setup;
  readonly #worker: Worker;
  /** Also contains functions that a reload has removed, whose jobs may still run. */
  readonly #functions = new Map<string, HostedFunction>();
  /** By lease token, until the cluster has answered the outcome. */
  readonly #attempts = new Map<number, Attempt>();
  /** Copies that a reload has started and that are not in use yet. */
  readonly #newPools = new Map<string, Pool>();
  #plans: readonly FunctionPlan[];
  #refused: readonly Refused[];
  #reloading: Promise<unknown> = Promise.resolve();
  #reloadProblems: readonly string[] = [];
  #node = '';
  #error = '';
  #hasSession = false;
  #isStopping = false;

  constructor(link: LauncherLink, setup: Setup) {
    const { settings, session, plans } = setup;
    this.#link = link;
    this.#setup = setup;
    this.#plans = plans.functions;
    this.#refused = plans.refused;
    this.metrics = settings.metrics && new AgentMetrics(() => this.status());
    this.programs = new Programs(link, plans.programs, (name) => void this.reload(name));
    this.gearman =
      settings.gearman &&
      new GearmanPort(settings.gearman, plans.gearman!, {
        secrets: () => link.secrets(),
        assign: (worker, inode) => this.programs.assign(worker, inode),
      });
    const connection = {
      endpoints: settings.endpoints,
      namespace: settings.namespace,
      token: settings.hasToken ? async () => (await link.secrets()).token! : undefined,
      tls: settings.hasTls ? async () => (await link.secrets()).tls! : undefined,
    };
    this.#scaler = new Scaler(connection);
    this.#worker = new Worker({
      ...connection,
      name: settings.name,
      concurrency: capacityOf(this.#plans),
      // Every payload that is too large for a message is streamed to its command.
      payloadBytesMax: 1,
      blockedMsMax: SILENCE_MS_MAX,
      resume: session && { id: session.id, secret: Buffer.from(session.secret, 'base64') },
    });
    this.#worker.on('job', (report) => this.#jobChanged(report));
    this.#worker.on('session', (report) => this.#sessionChanged(report));
    this.#worker.on('error', ({ message }) => {
      if (message !== this.#error) log(`warning: ${message}`);
      this.#error = message;
    });
  }

  /** Resolves when the session is open, if there are functions. Rejects if the cluster refuses the agent. */
  async start(): Promise<void> {
    this.programs.start(new Map(this.#setup.wanted));
    void this.#scaler.run(() => [
      ...this.programs.all,
      ...[...this.#functions.values()].flatMap(({ pool }) => pool ?? []),
    ]);
    for (const plan of this.#plans) this.#hosted(plan).use(plan, plan.keep && new Pool(this.#link, plan));
    if (this.#plans.length === 0) log('programs started');
    else await this.#openSession();
  }

  async #openSession(): Promise<void> {
    this.#hasSession = true;
    // The first message offers all functions, so that a missing permission for any of them is an error of the start.
    for (const plan of this.#plans) this.#offer(plan.name, plan.atOnce);
    try {
      await this.#worker.start();
    } catch (error) {
      if (!this.#isStopping) throw error;
    }
    for (const hosted of this.#functions.values()) hosted.offerAgain();
  }

  /** Lets jobs finish for `stop-after`, unless `isUrgent`. The others are released after their processes have ended. */
  async stop(isUrgent: boolean): Promise<void> {
    log(
      isUrgent ? 'stopping; running jobs return to their queues' : 'stopping; running jobs may finish first',
    );
    this.#isStopping = true;
    for (const pool of this.#newPools.values()) pool.retire();
    for (const hosted of this.#functions.values()) hosted.close();
    const waitMs = (plan: FunctionPlan): number => (isUrgent ? 0 : plan.stopAfterMs);
    for (const attempt of this.#attempts.values()) {
      const interrupt = (): void => attempt.interrupt(new ReleaseJob(STOPS));
      if (isUrgent) interrupt();
      else setTimeout(interrupt, waitMs(this.#functions.get(attempt.job.function)!.plan));
    }
    const times = Array.from(this.#functions.values(), ({ plan }) => waitMs(plan) + plan.killAfterMs);
    const stopped = Promise.all([this.#worker.stop({ timeoutMs: Infinity }), this.#link.idle()]);
    const programs = this.programs.stop(isUrgent ? URGENT_KILL_MS : undefined);
    const { gearman } = this;
    await Promise.all([
      within(stopped, Math.max(0, ...times) + LAST_OUTCOMES_MS),
      within(programs, isUrgent ? URGENT_KILL_MS + LAST_OUTCOMES_MS : Infinity),
      gearman && within(gearman.drain(), isUrgent ? 0 : gearman.plans[0]!.stopAfterMs),
    ]);
  }

  /** Reads the file again, or only replaces the copies of `name`. `isUpdate`: unchanged entries keep their copies. */
  reload(name?: string, isUpdate = false): Promise<Reloaded> {
    const reloading = this.#reloading.then(async () => {
      const named = this.#plans.filter((plan) => plan.name === name);
      const programs = this.programs.all.flatMap(({ plan }) => (plan.name === name ? plan : []));
      if (name !== undefined && named.length + programs.length === 0)
        return {
          problems: this.#refused.find((one) => one.name === name)?.problems ?? [
            `this agent has no function or program "${name}"`,
          ],
        };
      const { problems, effects }: Reloaded =
        name === undefined
          ? await this.#reloadFile(isUpdate)
          : { problems: await this.#replace(named, programs) };
      for (const effect of effects ?? []) log(effect);
      for (const problem of problems) log(`warning: reload failed: ${problem}`);
      if (problems.length === 0) log(`reloaded ${name ?? 'the file'}`);
      const others =
        name === undefined ? [] : this.#reloadProblems.filter((one) => !one.startsWith(`${name}: `));
      this.#reloadProblems = [...others, ...problems];
      return { problems, effects };
    });
    this.#reloading = reloading;
    return reloading;
  }

  status(): AgentStatus {
    const functions = Array.from(this.#functions.values(), (hosted) => hosted.status());
    return {
      name: this.#worker.name,
      state: this.#isStopping
        ? 'stopping'
        : !this.#hasSession
          ? 'running'
          : this.#node === ''
            ? 'connecting'
            : 'connected',
      node: this.#node,
      error: this.#error,
      launcher_pid: process.ppid,
      agent_pid: process.pid,
      restarts: this.#setup.restarts,
      reload_problems: this.#reloadProblems,
      functions: functions.filter(({ state, running }) => state !== 'draining' || running > 0),
      programs: this.programs.status(),
      refused: this.#refused,
      gearman: this.gearman?.status() ?? null,
    };
  }

  async #reloadFile(isUpdate: boolean): Promise<Reloaded> {
    const { plans, problems, unchanged = [] } = await this.#link.load(isUpdate);
    if (plans === undefined) return { problems, effects: [] };
    const { functions, programs, gearman } = plans;
    // The user of a new program must be able to connect before the reload is decided.
    this.gearman?.plans.push(gearman!);
    let effects: string[] = [];
    const commit = (): void => {
      effects = this.#effectsOf(plans, unchanged, isUpdate);
      this.#refused = plans.refused;
      this.gearman?.plans.shift();
      this.#link.send({ type: 'commit' });
      this.#plans = functions;
      for (const [name, hosted] of this.#functions)
        if (!functions.some((plan) => plan.name === name)) hosted.close();
      // Running jobs of removed functions must not use up the credit of the others.
      this.#worker.setConcurrency(capacityOf(functions) + this.#worker.active);
    };
    const isDue = ({ name }: { name: string }): boolean => !isUpdate || !unchanged.includes(name);
    const failures = await this.#replace(functions.filter(isDue), programs.filter(isDue), {
      programs,
      commit,
    });
    this.gearman?.plans.splice(1);
    const unfinished = programs
      .filter(({ name }) => failures.some((one) => one.startsWith(`${name}: `)))
      .map(({ name }) => `replaced the copies of ${name}`);
    return { problems: failures, effects: effects.filter((one) => !unfinished.includes(one)) };
  }

  /** Describes what the commit of a file is about to do. */
  #effectsOf(
    { functions, programs, refused }: Plans,
    unchanged: readonly string[],
    isUpdate: boolean,
  ): string[] {
    const before = [...this.#plans, ...this.programs.all.map(({ plan }) => plan)].map(({ name }) => name);
    const after = [...functions, ...programs, ...refused].map(({ name }) => name);
    const effectOf = (name: string, isReplaced: boolean, remark = ''): string[] => {
      if (!before.includes(name)) return [`added ${name}`];
      if (!unchanged.includes(name)) return [`changed ${name}${isReplaced ? '' : remark}`];
      return isReplaced && !isUpdate ? [`replaced the copies of ${name}`] : [];
    };
    return [
      ...functions.flatMap(({ name, keep }) => effectOf(name, keep !== undefined)),
      ...programs.flatMap((plan) =>
        effectOf(
          plan.name,
          this.programs.all.some((one) => one.plan.name === plan.name && one.isReplacedBy(plan)),
          ', from its next start on',
        ),
      ),
      ...before.filter((name) => !after.includes(name)).map((name) => `removed ${name}`),
      ...refused.map(({ name, problems }) => `refused ${name}: ${problems.join('; ')}`),
    ];
  }

  /**
   * Starts new copies. Only when all are ready does it retire the old ones. Returns the problems. `file` is given for a
   * reload of the whole file.
   */
  async #replace(
    plans: readonly FunctionPlan[],
    programs: readonly ProgramPlan[],
    file?: { readonly programs: readonly ProgramPlan[]; commit(): void },
  ): Promise<string[]> {
    if (this.#isStopping) return [STOPS];
    const pools = this.#newPools;
    for (const plan of plans)
      if (plan.keep)
        pools.set(plan.name, new Pool(this.#link, plan, this.#functions.get(plan.name)?.pool?.size));
    const reload = this.programs.prepare(programs, file?.programs);
    const [ends] = await Promise.all([
      Promise.all(Array.from(pools.values(), (pool) => pool.started)),
      reload.settled,
    ]);
    const problems = [...pools].flatMap(([name, pool], index) => {
      const problem = ends[index] ?? pool.crash;
      return problem === null ? [] : `${name}: the new program did not become ready: ${problem}`;
    });
    problems.push(...(this.#isStopping ? [STOPS] : reload.problems()));
    if (problems.length > 0) {
      for (const pool of pools.values()) pool.retire();
      pools.clear();
      reload.abort();
      return problems;
    }
    file?.commit();
    for (const plan of plans) this.#hosted(plan).use(plan, pools.get(plan.name));
    pools.clear();
    if (!this.#hasSession && plans.length > 0) {
      this.#openSession().catch(({ message }: Error) => {
        this.#error = `${message}; restart the agent`;
        log(`warning: ${this.#error}`);
      });
    }
    return reload.commit();
  }

  #hosted(plan: FunctionPlan): HostedFunction {
    const { name } = plan;
    const hosted =
      this.#functions.get(name) ?? new HostedFunction(this.#link, plan, (jobs) => this.#offer(name, jobs));
    this.#functions.set(name, hosted);
    return hosted;
  }

  #offer(name: string, concurrency: number): void {
    if (concurrency === 0) this.#worker.unhandle(name);
    else this.#worker.handle(name, this.#handler, { concurrency });
  }

  readonly #handler: Handler = async (job, context) => {
    const attempt = new Attempt(job, context, this.#worker.resultBytesMax);
    this.#attempts.set(context.leaseToken, attempt);
    const error = await this.#functions.get(job.function)!.run(attempt);
    const { assignedAt, begunAt } = attempt;
    if (begunAt !== undefined)
      this.metrics?.observe(
        job.function,
        (begunAt - assignedAt) / 1_000,
        (performance.now() - begunAt) / 1_000,
      );
    attempt.lines.flush();
    // The frames of the agent do not explain the failure of a command.
    if (error !== undefined) throw Object.assign(error, { stack: '' });
    return attempt.result.content();
  };

  #jobChanged({ type, leaseToken, error, ...job }: JobReport): void {
    if (type === 'started') return;
    const attempt = this.#attempts.get(leaseToken);
    this.#attempts.delete(leaseToken);
    if (type === 'lost') attempt?.lose();
    attempt?.result.close();
    const hosted = this.#functions.get(job.function);
    if (hosted !== undefined) hosted.counts[type === 'snoozed' ? 'released' : type]++;
    if (type === 'failed' || type === 'lost') {
      log(
        `${job.function} ${job.jobId}: attempt ${job.attempt} ${type}: ${error?.message.split('\n').at(-1)}`,
      );
    }
  }

  #sessionChanged({ type, node, error }: SessionReport): void {
    const { session } = this.#worker;
    this.#node = node;
    if (node !== '' && session !== null) {
      this.#error = '';
      this.#link.send({
        type: 'session',
        session: { id: session.id, secret: Buffer.from(session.secret).toString('base64') },
      });
    }
    log(`session ${type}${node && ` at ${node}`}${error === undefined ? '' : `: ${error.message}`}`);
  }
}

function capacityOf(plans: readonly FunctionPlan[]): number {
  return plans.reduce((sum, plan) => sum + plan.atOnce, 0) || 1;
}

function within(work: Promise<unknown>, ms: number): Promise<unknown> {
  return Promise.race([work, sleep(timerMs(ms))]);
}
