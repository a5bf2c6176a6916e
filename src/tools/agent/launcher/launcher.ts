import type { ChildProcess } from 'node:child_process';
import { rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import { IS_ROOT } from './accounts.js';
import type { CgroupTree } from './cgroups.js';
import { keeping, newProblems, unchangedNames } from './changes.js';
import { type Configuration, loadConfiguration } from './configuration.js';
import { log, messageOf } from './log.js';
import type {
  LoadResult,
  PipeName,
  SavedSession,
  Secrets,
  StartRequest,
  ToAgent,
  ToLauncher,
} from './messages.js';
import { Guard, startAgentProcess } from './own-processes.js';
import { controlSocketIn } from './places.js';
import { copyDefinition } from './programs.js';
import { Run } from './run.js';
import type { RuntimeDirectory } from './runtime-directory.js';
import { readSecrets } from './secrets.js';
import { holderOf } from './socket-holders.js';
import { outputOf, tool } from './tools.js';

export interface LauncherOptions {
  /** Path of the script of this program. */
  readonly entry: string;
  readonly file: string;
  readonly directory: RuntimeDirectory;
  readonly cgroups: CgroupTree | null;
}

/** An agent process that has run for this time is replaced without a delay. */
const STABLE_MS = 10_000;
const RESTART_MS_MIN = 250;
/** Time for the last messages of a stopping agent process, after its commands must have ended. */
const GOODBYE_MS = 10_000;
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Exit codes of an agent process whose settings or credentials were rejected. */
const REFUSALS: readonly unknown[] = [EXIT_CODES.USAGE.code, EXIT_CODES.PERMISSION.code];

/** Keeps one agent process running, and executes those of its requests that the configuration allows. */
export class Launcher {
  readonly #options: LauncherOptions;
  readonly #runs = new Map<number, Run>();
  readonly #stopping = new AbortController();
  /** Programs that were started or stopped by a command, or have done their work. The next agent process continues with that. */
  readonly #wanted = new Map<string, boolean>();
  #current: Configuration;
  /** Result of the latest reading, until the agent process commits it. */
  #candidate: Configuration | undefined;
  #secrets: Secrets;
  #session: SavedSession | undefined;
  #agent: ChildProcess | undefined;
  #isAgentReady = false;
  #wantsReload = false;
  #hasConnected = false;
  #restarts = 0;

  constructor(options: LauncherOptions, configuration: Configuration) {
    this.#options = options;
    this.#current = configuration;
    this.#secrets = configuration.secrets;
    this.#session = options.directory.savedSession(configuration.settings);
    logWarnings(configuration);
  }

  /** Returns the exit code when the agent has stopped and no command is left. */
  async run(): Promise<number> {
    const guard = new Guard(this.#options.entry, this.#options.directory);
    guard.onReplaced = () => {
      // The launcher keeps the socket for the next agent process.
      if (this.#agent?.connected)
        this.#agent.send({ type: 'guard' } satisfies ToAgent, guard.output, { keepOpen: true }, () => {});
    };
    const code = await this.#supervise(guard);
    await guard.dismiss();
    return code;
  }

  get isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** The first call lets running jobs finish. A further call ends them. */
  stop(): void {
    const isUrgent = this.isStopping;
    this.#stopping.abort();
    const { functions, programs, gearman } = this.#current.plans;
    const plans = [...functions, ...programs, { stopAfterMs: gearman?.stopAfterMs ?? 0, killAfterMs: 0 }];
    const times = plans.map((plan) => (isUrgent ? 0 : plan.stopAfterMs) + plan.killAfterMs);
    const limitMs = this.#isAgentReady ? Math.min(Math.max(...times) + GOODBYE_MS, TIMER_MS_MAX) : 0;
    void notifySystemd('STOPPING=1', `EXTEND_TIMEOUT_USEC=${(limitMs + GOODBYE_MS) * 1_000}`);
    send(this.#agent, { type: 'stop', isUrgent });
    setTimeout(() => this.#agent?.kill('SIGKILL'), limitMs).unref();
  }

  reload(): void {
    this.#wantsReload = !this.#isAgentReady;
    if (this.#isAgentReady) send(this.#agent, { type: 'reload' });
  }

  async #supervise(guard: Guard): Promise<number> {
    const { signal } = this.#stopping;
    for (let delayMs = 0; !signal.aborted; this.#restarts++) {
      const began = performance.now();
      const end = await this.#serve(guard);
      if (signal.aborted) break;
      if (!this.#hasConnected && REFUSALS.includes(end)) return end as number;
      if (performance.now() - began >= STABLE_MS) delayMs = 0;
      log(`warning: the agent process ended (${end}); its commands were killed, and it starts again`);
      await sleep(delayMs, undefined, { signal }).catch(() => {});
      delayMs = Math.max(RESTART_MS_MIN, doubledMs(delayMs, 1, STABLE_MS));
    }
    return EXIT_CODES.OK.code;
  }

  /** Runs one agent process. Returns its exit code or signal after all its commands have ended. */
  async #serve(guard: Guard): Promise<number | string> {
    const socket = controlSocketIn(this.#options.directory.path);
    rmSync(socket, { force: true });
    const agent = startAgentProcess(this.#options.entry, this.#options.directory, guard);
    this.#agent = agent;
    agent.on('message', (message: ToLauncher) => {
      if (this.#agent !== agent) return;
      this.#handle(agent, message).catch((error: unknown) => {
        log(`warning: invalid request of the agent process: ${messageOf(error)}`);
        agent.kill('SIGKILL');
      });
    });
    const end = await new Promise<number | string>((resolve) => {
      agent.once('exit', (code, signal) => resolve(signal ?? code!));
      agent.on('error', (error) => agent.pid === undefined && resolve(error.message));
    });
    this.#agent = undefined;
    this.#isAgentReady = false;
    rmSync(socket, { force: true });
    const runs = [...this.#runs.values()];
    for (const run of runs) run.abandon();
    await Promise.all(runs.map((run) => run.ended));
    return end;
  }

  async #handle(agent: ChildProcess, message: ToLauncher): Promise<void> {
    const { directory } = this.#options;
    const { settings } = this.#current;
    switch (message.type) {
      case 'start':
        return this.#start(agent, message);
      case 'end':
        return this.#runs.get(message.run)?.end(Number(message.graceMs));
      case 'loaded':
        return send(agent, {
          type: 'setup',
          settings,
          plans: this.#current.plans,
          wanted: [...this.#wanted],
          controlSocket: controlSocketIn(directory.path),
          session: this.#session,
          restarts: this.#restarts,
        });
      case 'ready':
        this.#isAgentReady = true;
        if (this.#wantsReload) this.reload();
        // Commands must not change the state of the service. Only as root can systemd-notify send as the main process.
        return notifySystemd('READY=1', ...(IS_ROOT ? ['NOTIFYACCESS=main'] : []));
      case 'session':
        this.#hasConnected = true;
        this.#session = { id: Number(message.session.id), secret: String(message.session.secret) };
        return directory.saveSession(settings, this.#session);
      case 'secrets':
        return send(agent, { type: 'answer', request: message.request, value: await this.#readSecrets() });
      case 'load':
      case 'update':
        return send(agent, {
          type: 'answer',
          request: message.request,
          value: await this.#load(agent, message.type === 'update'),
        });
      case 'holder':
        return send(agent, {
          type: 'answer',
          request: message.request,
          value: this.#holderOf(message.inode),
        });
      case 'wanted':
        if (this.#current.programs.has(message.program))
          this.#wanted.set(message.program, message.isWanted === true);
        return;
      case 'commit':
        this.#current = this.#candidate ?? this.#current;
        for (const name of this.#wanted.keys())
          if (!this.#current.programs.has(name)) this.#wanted.delete(name);
        return;
      default:
        throw new Error('unknown type');
    }
  }

  async #start(agent: ChildProcess, request: StartRequest): Promise<void> {
    const { run: id, name, copy } = request;
    const configuration = [this.#current, this.#candidate].find(
      (one) =>
        (one?.programs.get(name) ?? one?.definitions.get(name))?.plan.generation === request.generation,
    );
    const program = configuration?.programs.get(name);
    const definition = program ? copyDefinition(program, copy!) : configuration?.definitions.get(name);
    if (definition === undefined || this.#runs.has(id))
      throw new Error('unknown name, or repeated number of a run');
    const { directory, cgroups } = this.#options;
    const run = new Run({
      definition,
      job: program ? undefined : request.job,
      directory,
      cgroups,
      settings: this.#current.settings,
      started: program && ((pid) => send(agent, { type: 'started', run: id, pid })),
      handOver(pipes, done) {
        for (const [name, socket] of Object.entries(pipes))
          send(agent, { type: 'pipe', run: id, name: name as PipeName }, socket);
        // Node.js sends this message after the receipt of the last socket was confirmed.
        agent.send({ type: 'piped', run: id } satisfies ToAgent, (error) => error === null && done());
      },
    });
    this.#runs.set(id, run);
    const end = await run.ended;
    this.#runs.delete(id);
    send(agent, { type: 'ended', run: id, end });
  }

  /** Returns the number of a run, or 0. The newest copies come first, because a worker connects soon after its start. */
  #holderOf(inode: unknown): number {
    const copies = [...this.#runs].filter(([, run]) => run.copyPid !== undefined).reverse();
    const pid = holderOf(
      Number(inode),
      copies.map(([, run]) => run.copyPid!),
    );
    return copies.find(([, run]) => run.copyPid === pid)?.[0] ?? 0;
  }

  async #load(agent: ChildProcess, isUpdate: boolean): Promise<LoadResult> {
    const { controllers, settings } = this.#current;
    const { configuration, problems } = await loadConfiguration(this.#options.file, controllers, settings);
    if (configuration === undefined) return { problems };
    const added = newProblems(this.#current, configuration, isUpdate);
    if (added.length > 0) return { problems: added };
    const unchanged = unchangedNames(this.#current, configuration);
    const candidate = isUpdate ? keeping(unchanged, this.#current, configuration) : configuration;
    if (this.#agent === agent) this.#candidate = candidate;
    logWarnings(candidate);
    return { plans: candidate.plans, unchanged, problems: [] };
  }

  /** Returns the last valid credentials if a renewal has written only a part of the files. */
  async #readSecrets(): Promise<Secrets> {
    const { content, owner } = this.#current;
    this.#secrets =
      (await readSecrets(content, owner, (key, problem) => log(`warning: ${key}: ${problem}`))) ??
      this.#secrets;
    return this.#secrets;
  }
}

/** A message is lost only if the agent process has ended, which its exit reports. */
function send(agent: ChildProcess | undefined, message: ToAgent, socket?: Socket): void {
  if (agent?.connected) agent.send(message, socket, () => {});
}

function logWarnings({ warnings, obstacles, plans }: Configuration): void {
  for (const { name, problems } of plans.refused) log(`warning: ${name} is refused: ${problems.join('; ')}`);
  for (const text of [...warnings, ...obstacles]) log(`warning: ${text}`);
}

/** Uses a program, because Node.js has no datagram sockets of the Unix domain. */
async function notifySystemd(...states: string[]): Promise<void> {
  const { NOTIFY_SOCKET } = process.env;
  try {
    if (NOTIFY_SOCKET) await outputOf([tool('systemd-notify'), ...states], { NOTIFY_SOCKET });
  } catch (error) {
    log(`warning: cannot notify systemd: ${messageOf(error)}`);
  }
}
