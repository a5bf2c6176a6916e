import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { environmentNameOf, OPTIONS } from '../../../server/config/index.js';
import { engineFlags } from '../../../server/process/engine-flags.js';
import { type MemoryPlan, planMemory } from '../../../server/process/memory/memory-plan.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { CliError } from '../cli-error.js';
import { rejectWindows } from '../reject-windows.js';
import { portError } from './dev-ports.js';
import { onSuddenEnd } from './sudden-end.js';

export interface DevClusterOptions {
  readonly nodes: number;
  /** gRPC port of n1. The next three ports are for peers, HTTP and Gearman. The ports of each further node are 10 higher. */
  readonly basePort: number;
  /** Contains the data directory (n1) and the log file (n1.log) of each node. */
  readonly directory: string;
  /** True if `directory` was made for this cluster. It is then deleted with the cluster, also if this process ends suddenly. */
  readonly isTemporary: boolean;
  readonly clusterName: string;
  /** Path of the script of this program. */
  readonly entry: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Additional flags of `gearmesh server` for all nodes. */
  readonly serverFlags: readonly string[];
  /** Memory for each node, bytes; null without a limit. */
  readonly memoryBytes: number | null;
  /** Restart nodes that end unexpectedly. */
  readonly restart: boolean;
  /** Called with messages for people. */
  readonly report: (line: string) => void;
  /** Aborts the start. */
  readonly signal: AbortSignal;
}

/** A node, as printed by `dev --json`. Addresses are `host:port`. */
export interface DevNode {
  readonly id: string;
  pid: number;
  readonly grpc: string;
  readonly peer: string;
  readonly http: string;
  readonly gearman: string;
  readonly data_dir: string;
  /** Complete command line that restarts this node, beginning with the path of Node.js. */
  readonly args: readonly string[];
}

interface Running {
  readonly node: DevNode;
  readonly logFile: string;
  /** Size of the log file before the first start by this cluster, bytes. */
  readonly logStart: number;
  wasReady: boolean;
  process: ChildProcess;
  /** Resolves when the process ends. */
  ended: Promise<void>;
}

const READY_TIMEOUT_MS = 60_000;
const LEADER_TIMEOUT_MS = 10_000;
const STOP_TIMEOUT_MS = 30_000;
const RESTART_DELAY_MS = 500;
/** The longest interval that the default election timeout allows. Heartbeats are the largest part of the work of an idle cluster. */
const HEARTBEAT_MS = OPTIONS['election-timeout-ms'].default / 4;
const HOST = '127.0.0.1';

/** Cluster on the loopback interface. Each node is a separate process, which stops when this process ends. */
export class DevCluster {
  readonly #options: DevClusterOptions;
  readonly #running: Running[] = [];
  /** Division of the memory of each node; null without a limit. */
  readonly #plan: MemoryPlan | null;
  readonly #removeListeners: (() => void) | null;
  #stopping = false;

  private constructor(options: DevClusterOptions) {
    this.#options = options;
    this.#plan = options.memoryBytes === null ? null : planMemory(options.memoryBytes);
    this.#removeListeners = options.isTemporary ? onSuddenEnd(() => this.#discard()) : null;
  }

  /** Starts all nodes and waits until they are ready. If one fails to start, stops all of them and rejects. */
  static async start(options: DevClusterOptions): Promise<DevCluster> {
    const cluster = new DevCluster(options);
    try {
      await cluster.#start();
      return cluster;
    } catch (error) {
      cluster.kill();
      await Promise.all(cluster.#running.map((r) => r.ended));
      cluster.#discard();
      throw error;
    }
  }

  get nodes(): readonly DevNode[] {
    return this.#running.map((r) => r.node);
  }

  get endpoints(): string[] {
    return this.nodes.map((n) => n.grpc);
  }

  /**
   * Waits for a leader and returns its name. Reads the readiness probes, which need neither TLS nor a credential. Returns null if
   * the nodes check their callers: their probes then omit the leader.
   */
  async leader(): Promise<string | null> {
    const deadline = performance.now() + LEADER_TIMEOUT_MS;
    while (performance.now() < deadline) {
      for (const { http } of this.nodes) {
        const verdict = await fetch(`http://${http}/readyz?format=json`, {
          signal: AbortSignal.timeout(2_000),
        })
          .then((answer) => answer.json() as Promise<{ readonly ok: boolean; readonly leader?: string }>)
          .catch(() => null);
        if (verdict?.leader) return verdict.leader;
        if (verdict?.ok && verdict.leader === undefined) return null;
      }
      await sleep(25, undefined, { signal: this.#options.signal });
    }
    throw new CliError('UNAVAILABLE', 'the cluster elected no leader in time');
  }

  /** Stops the nodes one after the other with SIGTERM. Kills a node that takes longer than `STOP_TIMEOUT_MS`. */
  async stop(): Promise<void> {
    this.#stopping = true;
    for (const running of this.#running) {
      if (!isAlive(running.process)) continue;
      running.process.kill('SIGTERM');
      const killTimer = new AbortController();
      const killed = sleep(STOP_TIMEOUT_MS, undefined, { signal: killTimer.signal }).then(
        () => {
          this.#options.report(`${running.node.id} did not stop within ${STOP_TIMEOUT_MS / 1_000} s: killed`);
          running.process.kill('SIGKILL');
        },
        () => {},
      );
      await running.ended;
      killTimer.abort();
      await killed;
    }
    this.#discard();
  }

  /** Kills all nodes immediately. */
  kill(): void {
    this.#stopping = true;
    for (const running of this.#running) running.process.kill('SIGKILL');
  }

  /** Deletes a temporary cluster, without waiting for its nodes. */
  #discard(): void {
    if (!this.#options.isTemporary) return;
    this.kill();
    // A node may still create a file before the signal ends it.
    rmSync(this.#options.directory, { recursive: true, force: true, maxRetries: 3 });
    this.#removeListeners?.();
  }

  async #start(): Promise<void> {
    rejectWindows();
    const { nodes, basePort, directory, report } = this.#options;
    for (let i = 0; i < nodes; i++) {
      for (const port of [0, 1, 2, 3]) await assertFree(basePort + 10 * i + port);
    }
    mkdirSync(directory, { recursive: true });
    let stored = nodes;
    while (existsSync(join(directory, `n${stored + 1}`))) stored++;
    if (stored > nodes)
      report(`${directory} has the data of ${stored} nodes; if no majority starts, use --nodes ${stored}`);
    for (let i = 0; i < nodes; i++) this.#running.push(this.#launch(this.#describe(i)));
    await Promise.all(this.#running.map((running) => this.#untilReady(running)));
  }

  #describe(i: number): DevNode {
    const { nodes, basePort, clusterName, entry, serverFlags, memoryBytes } = this.#options;
    const at = (index: number, offset: number): string => `${HOST}:${basePort + 10 * index + offset}`;
    const id = `n${i + 1}`;
    const dataDirectory = resolve(this.#options.directory, id);
    const peers = Array.from({ length: nodes }, (_, index) => `n${index + 1}=${at(index, 1)}`).join(',');
    const flags: string[] = [];
    flags.push('--id', id, '--data-dir', dataDirectory, '--cluster-name', clusterName);
    flags.push('--listen-grpc', at(i, 0), '--listen-peer', at(i, 1), '--listen-http', at(i, 2));
    flags.push('--listen-gearman', at(i, 3));
    flags.push('--peers', peers);
    if (memoryBytes !== null) flags.push('--memory-limit-bytes', String(memoryBytes));
    flags.push(...serverFlags);
    return {
      id,
      pid: 0,
      grpc: at(i, 0),
      peer: at(i, 1),
      http: at(i, 2),
      gearman: at(i, 3),
      data_dir: dataDirectory,
      args: [process.execPath, ...engineFlags(this.#plan), ...process.execArgv, entry, 'server', ...flags],
    };
  }

  #launch(node: DevNode): Running {
    const logFile = join(this.#options.directory, `${node.id}.log`);
    const logStart = statSync(logFile, { throwIfNoEntry: false })?.size ?? 0;
    const child = this.#spawn(node, logFile);
    const ended = Promise.resolve();
    const running: Running = { node, logFile, logStart, wasReady: false, process: child, ended };
    this.#watch(running);
    return running;
  }

  #spawn(node: DevNode, logFile: string): ChildProcess {
    const log = openSync(logFile, 'a');
    try {
      const [program, ...args] = node.args;
      // In a separate process group, a node does not receive Ctrl-C from the terminal: this process stops the nodes in order. The
      // IPC channel closes when this process ends for any reason, and the node then stops.
      const child = spawn(program!, args, {
        stdio: ['ignore', log, log, 'ipc'],
        detached: true,
        env: { ...this.#plan?.allocator, ...nodeEnvironment(this.#options) },
      });
      node.pid = child.pid ?? 0;
      return child;
    } finally {
      closeSync(log);
    }
  }

  #watch(running: Running): void {
    const child = running.process;
    child.on('error', (error) => this.#options.report(`${running.node.id}: ${error.message}`));
    running.ended = once(child, 'exit').then(
      () => this.#onEnd(running, child),
      () => {},
    );
  }

  /** A node with wrong settings would end again. */
  #restarts({ exitCode }: ChildProcess): boolean {
    return this.#options.restart && exitCode !== EXIT_CODES.USAGE.code;
  }

  #onEnd(running: Running, child: ChildProcess): void {
    if (this.#stopping) return;
    const { node } = running;
    const how = child.signalCode ?? `exit code ${child.exitCode}`;
    if (!this.#restarts(child)) {
      this.#options.report(`${node.id} (pid ${child.pid}) ended: ${how}${this.#logOf(running)}`);
      return;
    }
    this.#options.report(`${node.id} (pid ${child.pid}) ended: ${how}; restarting it`);
    setTimeout(() => {
      if (this.#stopping) return;
      running.process = this.#spawn(node, running.logFile);
      this.#watch(running);
    }, RESTART_DELAY_MS);
  }

  async #untilReady(running: Running): Promise<void> {
    const { node } = running;
    const deadline = Date.now() + READY_TIMEOUT_MS;
    let reason = 'no answer yet';
    while (Date.now() < deadline) {
      this.#options.signal.throwIfAborted();
      if (!isAlive(running.process) && !this.#restarts(running.process)) {
        throw new CliError('FAILED', `node ${node.id} failed to start`, this.#lastLines(running));
      }
      const answer = await fetch(`http://${node.http}/readyz`, { signal: AbortSignal.timeout(2_000) }).catch(
        () => null,
      );
      if (answer !== null) {
        reason = (await answer.text()).trim();
        running.wasReady = answer.ok;
        if (answer.ok) return;
      }
      await sleep(25);
    }
    throw new CliError(
      'TIMEOUT',
      `node ${node.id} is not ready after ${READY_TIMEOUT_MS / 1_000} s: ${reason}`,
      this.#lastLines(running),
    );
  }

  /** A failed start deletes a temporary directory, so its messages name no file there. */
  #logOf({ logFile, wasReady }: Running): string {
    return wasReady || !this.#options.isTemporary ? `; log: ${logFile}` : '';
  }

  #lastLines({ logFile, logStart }: Running): string {
    if (!existsSync(logFile)) return '';
    const lines = readFileSync(logFile).toString('utf8', logStart).trimEnd().split('\n');
    const place = this.#options.isTemporary ? '' : ` (${logFile})`;
    return `last lines of its log${place}:\n${lines.slice(-10).join('\n')}`;
  }
}

function isAlive(child: ChildProcess): boolean {
  return child.exitCode === null && child.signalCode === null && child.pid !== undefined;
}

/** Returns the environment of a node, without the variables for the configuration file, names, directories and addresses. */
function nodeEnvironment({ environment, serverFlags }: DevClusterOptions): NodeJS.ProcessEnv {
  const result: NodeJS.ProcessEnv = { ...environment, GEARMESH_STOP_WITH_PARENT: 'true' };
  const hasFlag = (name: string): boolean => serverFlags.some((flag) => flag.split('=')[0] === name);
  // A variable would override the configuration file.
  if (!hasFlag('--config')) {
    result.GEARMESH_GROW_SEGMENTS ||= 'true';
    // A shorter election timeout would not allow this interval.
    if (!hasFlag('--election-timeout-ms') && !environment.GEARMESH_ELECTION_TIMEOUT_MS)
      result.GEARMESH_HEARTBEAT_MS ||= String(HEARTBEAT_MS);
  }
  delete result.GEARMESH_CONFIG;
  for (const [key, option] of Object.entries(OPTIONS)) {
    const isPerNode = option.section === 'Node' || option.section === 'Addresses' || key === 'peers';
    if (isPerNode || key === 'peers-template' || key === 'replicas') delete result[environmentNameOf(key)];
  }
  return result;
}

async function assertFree(port: number): Promise<void> {
  const why = await portError(port);
  if (why === null) return;
  throw new CliError(
    'FAILED',
    `port ${port} cannot be used: ${why}`,
    'choose other ports with --base-port, or stop the program that uses this port',
  );
}
