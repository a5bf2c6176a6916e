import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Account, accountOf } from './accounts.js';
import { type CgroupTree, RunCgroup } from './cgroups.js';
import { type JobFacts, jobVariables } from './job-facts.js';
import {
  addNames,
  findLeftovers,
  killLeftovers,
  MARKER_VARIABLE,
  sessionOf,
  type Traces,
  untilGone,
} from './leftovers.js';
import { log, messageOf } from './log.js';
import type { AgentSettings, PipeName, RunEnd } from './messages.js';
import { ParameterError, withParameters } from './parameters.js';
import { withPipes } from './pipes.js';
import { observedExit } from './real-time-signals.js';
import type { RuntimeDirectory } from './runtime-directory.js';
import {
  type Definition,
  environmentText,
  STARTING,
  startLine,
  startProblem,
  WAITING,
} from './start-sequence.js';
import { ifPossible, SYSTEM_PATH } from './tools.js';

export interface RunOptions {
  readonly definition: Definition;
  readonly settings: AgentSettings;
  readonly job: JobFacts | undefined;
  readonly directory: RuntimeDirectory;
  readonly cgroups: CgroupTree | null;
  /** Passes the pipes to the agent process, and calls `done` when the launcher has closed its own copies. */
  handOver(pipes: Readonly<Record<PipeName, Socket>>, done: () => void): void;
  /** Called when the program has replaced the start script. */
  started?(pid: number): void;
}

/** Process ids cannot wrap around within this time, so the processes of a shorter run have higher ids than its first one. */
const SHORT_RUN_MS = 1_000;
/** The next agent process waits for the end of all runs. */
const ABANDONED_MS_MAX = 5_000;
const GROUP_CHECK_MS = 25;
const BACKGROUND_CHECK_MS = 200;
const REPORT_CHARS_MAX = 4_096;
const NAMED_LEFTOVERS_MAX = 10;
/** Exit codes of `sh` for a program that it could not execute. */
const EXEC_FAILURES: readonly (number | null)[] = [126, 127];

/** First processes of the runs, until they exit. Each leads a session and a process group. */
const leaders = new Set<number>();

/** One start of a program, with all processes that descend from it. */
export class Run {
  /** Resolves when no process is left and `TMPDIR` is removed. Never rejects. */
  readonly ended: Promise<RunEnd>;
  readonly #options: RunOptions;
  readonly #marker: string;
  readonly #cgroup: RunCgroup | null;
  /** Process group; undefined before the start, and once the kernel may reuse the number. */
  #group: number | undefined;
  /** Time of SIGKILL by `performance.now()`. Infinite until `end` is called. */
  #killAt = Infinity;
  #killTimer: NodeJS.Timeout | undefined;

  constructor(options: RunOptions) {
    this.#options = options;
    this.#marker = options.directory.nextMarker();
    this.#cgroup = options.cgroups && new RunCgroup(options.cgroups, this.#marker);
    this.ended = this.#run();
  }

  /** Id of the first process of a copy, until it exits. Undefined for the run of a function. */
  get copyPid(): number | undefined {
    const pid = this.#group;
    return this.#options.definition.program && pid !== undefined && leaders.has(pid) ? pid : undefined;
  }

  /** Ends the run after the agent process has ended. A program may still finish its work; a job of a command is lost anyway. */
  abandon(): void {
    const { program, plan } = this.#options.definition;
    this.end(program === undefined ? 0 : Math.min(plan.killAfterMs, ABANDONED_MS_MAX));
  }

  /** Sends the stop signal, and SIGKILL after `graceMs`. A further call can only shorten the time. */
  end(graceMs: number): void {
    const killAt = performance.now() + graceMs;
    if (!(killAt < this.#killAt)) return;
    if (graceMs === 0) this.#signal('SIGKILL');
    else if (this.#killAt === Infinity) this.#askToStop();
    this.#killAt = killAt;
    clearTimeout(this.#killTimer);
    this.#killTimer = setTimeout(() => this.#signal('SIGKILL'), graceMs);
  }

  /** A program such as Celery stops its own children. They would lose their jobs if they got the signal too. */
  #askToStop(): void {
    const { stopSignal = 'SIGTERM', stopsGroup = true } = this.#options.definition.program ?? {};
    const pid = this.copyPid;
    if (stopsGroup) this.#signal(stopSignal);
    else if (pid !== undefined) ifPossible(() => process.kill(pid, stopSignal));
  }

  #signal(signal: NodeJS.Signals | 0): boolean {
    const group = this.#group;
    return group !== undefined && ifPossible(() => process.kill(-group, signal)) === true;
  }

  async #run(): Promise<RunEnd> {
    const { definition, job, directory } = this.#options;
    try {
      const { run, parameters = {} } = definition.entry;
      const command = definition.program ? run : withParameters(run, parameters, job?.metadata ?? {});
      const account = await accountOf(definition.plan.user);
      if (account.uid !== definition.uid)
        throw new Error(`the number of the user ${account.name} has changed: reload the agent`);
      if (this.#killAt !== Infinity) throw new Error('stopped before the start');
      return await this.#execute(account, command);
    } catch (error) {
      if (error instanceof ParameterError)
        return { kind: 'bad-parameter', reason: error.message, isFinal: error.isFinal };
      return { kind: 'not-started', reason: messageOf(error) };
    } finally {
      clearTimeout(this.#killTimer);
      this.#cgroup?.remove();
      await directory.remove(this.#marker);
    }
  }

  async #execute(account: Account, command: readonly string[]): Promise<RunEnd> {
    const { definition, directory } = this.#options;
    const environment = environmentText(this.#variables(account, directory.create(this.#marker, account)));
    const [program, ...args] = startLine(definition, account, command);
    const began = performance.now();
    // This must be the main thread: the kernel sends the signal of --pdeathsig when the forking thread ends.
    const start = (output: number | 'pipe', errors: number | 'pipe'): ChildProcess =>
      spawn(program!, args, {
        cwd: '/',
        env: { PATH: SYSTEM_PATH, [MARKER_VARIABLE]: this.#marker },
        detached: true,
        stdio: ['pipe', output, 'pipe', 'pipe', errors],
      });
    const { emulate } = definition.entry;
    const [child, ...pipes] =
      emulate === undefined
        ? [start('pipe', 'pipe')]
        : withPipes(`${directory.path}/${this.#marker}`, account, start);
    const { pid } = child;
    if (pid === undefined) throw (await once(child, 'error'))[0];
    this.#group = pid;
    leaders.add(pid);
    const starting = this.#start(child, pipes, environment);
    void starting.then((failure) => failure === null && this.#options.started?.(pid));
    await once(child, 'exit');
    leaders.delete(pid);
    const { successCodes } = definition;
    const exit = { code: child.exitCode, signal: child.signalCode };
    let { code, signal } = successCodes === undefined ? exit : observedExit(exit);
    let traces: Traces = {
      markers: [this.#marker],
      uids: [account.uid],
      sessions: [pid],
      isForeign: (session) => leaders.has(session),
    };
    const succeeds = code !== null && successCodes?.includes(code) === true;
    if (succeeds || emulate === 'cron') traces = await this.#awaitOthers(traces, searchStart(pid, began));
    const isByItself = this.#killAt === Infinity;
    // The stop may have ended a part of the work.
    if (succeeds && !isByItself) [code, signal] = [null, 'SIGTERM'];
    const others = await this.#endOthers(pid, traces, began);
    const failure = await starting;
    if (failure !== null)
      throw new Error(`as ${account.name}: ${failure || `the start failed (${signal ?? code})`}`);
    const problem = EXEC_FAILURES.includes(code) ? await startProblem(definition, account) : null;
    if (problem !== null) throw new Error(problem);
    return {
      kind: 'exited',
      code,
      signal,
      isOutOfMemory: code !== 0 && this.#cgroup?.wasOutOfMemory === true,
      leftovers: isByItself && others.size > 0 ? describeProcesses(others) : undefined,
      runsOnce: emulate === 'cron',
    };
  }

  /**
   * The start script waits for its environment. The launcher sends it only after it has set the cgroup and closed the pipes, so
   * root never receives output of a command. Resolves with null if the command was started, otherwise with the error output.
   */
  async #start(child: ChildProcess, pipes: readonly Socket[], environment: string): Promise<string | null> {
    const { definition, directory, handOver } = this.#options;
    const sockets = child.stdio.map((socket, descriptor) => socket ?? pipes[descriptor === 1 ? 0 : 1]) as [
      Socket,
      Socket,
      Socket,
      Socket,
      Socket,
    ];
    const [input, output, script, control, log] = sockets;
    // A socket fails if the process ends early, which its exit reports.
    for (const socket of sockets) socket.on('error', () => {});
    try {
      directory.recordProcess(this.#marker, child.pid!);
      const { limits = {} } = definition.entry;
      // The shell that waits for the command does not count.
      const processes = limits.processes && limits.processes + Number(definition.successCodes !== undefined);
      this.#cgroup?.enter(child.pid!, { ...limits, processes });
    } catch (error) {
      this.#signal('SIGKILL');
      return messageOf(error);
    }
    const handedOver = new Promise<void>((resolve) => handOver({ input, output, log, control }, resolve));
    let report = '';
    script.setEncoding('utf8').on('data', (text: string) => {
      if (text.includes(WAITING)) void handedOver.then(() => script.write(environment));
      report = (report + text).slice(-REPORT_CHARS_MAX);
    });
    await new Promise((resolve) => script.once('close', resolve));
    return report.includes(STARTING) ? null : report.replace(WAITING, '').trim();
  }

  /** Waits until the background processes have ended, or the run is stopped. Returns the traces that are still valid. */
  async #awaitOthers(first: Traces, after: number | undefined): Promise<Traces> {
    const { definition, job } = this.#options;
    let traces = first;
    for (let round = 0; this.#killAt === Infinity; round++) {
      const pids = this.#cgroup?.pids ?? (await findLeftovers(round === 0 ? { ...traces, after } : traces));
      if (pids.length === 0) break;
      if (round === 0 && job !== undefined) {
        const names = new Map<number, string>();
        addNames(names, pids);
        log(`${definition.plan.name} ${job.id} waits for background processes: ${describeProcesses(names)}`);
      }
      const sessions = pids.map(sessionOf);
      // The kernel may reuse the number of an empty session or group.
      if (!sessions.includes(undefined))
        traces = { ...traces, sessions: traces.sessions.filter((one) => sessions.includes(one)) };
      // A search reads all processes of the host, so it is repeated only after a change.
      do {
        if (!this.#signal(0)) this.#group = undefined;
        await sleep(BACKGROUND_CHECK_MS);
      } while (
        this.#killAt === Infinity &&
        pids.every((pid, at) => sessions[at] !== undefined && sessionOf(pid) === sessions[at])
      );
    }
    return traces;
  }

  /** Returns the names of the killed processes, by id. */
  async #endOthers(pid: number, traces: Traces, began: number): Promise<Map<number, string>> {
    // After the stop signal, a shell exits at once. Its children get the signal too, and keep the rest of their time.
    const { program } = this.#options.definition;
    if (this.#killAt !== Infinity && program?.stopsGroup === false) this.#signal(program.stopSignal);
    while (this.#killAt !== Infinity && performance.now() < this.#killAt && this.#signal(0))
      await sleep(GROUP_CHECK_MS);
    // The group is stopped, not yet killed: its processes cannot fork, and their children can still be found through them.
    const cgroup = this.#cgroup;
    const hasOthers = cgroup === null && this.#signal('SIGSTOP');
    const names = new Map<number, string>();
    addNames(names, cgroup?.pids ?? []);
    const gone =
      cgroup !== null
        ? untilGone(() => cgroup.kill())
        : killLeftovers({ ...traces, after: searchStart(pid, began) }, names);
    if (hasOthers) this.#signal('SIGKILL');
    this.#group = undefined;
    await gone;
    return names;
  }

  #variables(account: Account, temporary: string): Record<string, string> {
    const { definition, job, settings } = this.#options;
    return {
      HOME: account.home,
      USER: account.name,
      LOGNAME: account.name,
      SHELL: account.shell,
      LANG: 'C.UTF-8',
      TMPDIR: temporary,
      ...(definition.program && {
        GEARMESH_ENDPOINT: settings.endpoints.join(),
        GEARMESH_NAMESPACE: settings.namespace,
      }),
      ...definition.environment,
      ...(job && jobVariables(job)),
      ...(!definition.program && {
        GEARMESH_FUNCTION: definition.plan.name,
        GEARMESH_NAMESPACE: settings.namespace,
      }),
      [MARKER_VARIABLE]: this.#marker,
    };
  }
}

/** Returns `Traces.after` for a run with this first process and start time. */
function searchStart(pid: number, began: number): number | undefined {
  return performance.now() - began < SHORT_RUN_MS ? pid : undefined;
}

function describeProcesses(names: ReadonlyMap<number, string>): string {
  const named = [...names].slice(0, NAMED_LEFTOVERS_MAX).map(([pid, name]) => `${name} (${pid})`);
  return named.join(', ') + (names.size > named.length ? ` and ${names.size - named.length} more` : '');
}
