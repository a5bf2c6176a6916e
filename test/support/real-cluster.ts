import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  Client,
  type ClusterInfo,
  type EndpointOrder,
  type SecurityOptions,
} from '../../src/sdk/client/index.js';
import { engineFlags } from '../../src/server/process/engine-flags.js';
import { containerLimit } from '../../src/server/process/memory/container-limit.js';
import { planMemory } from '../../src/server/process/memory/memory-plan.js';
import { httpGet, type TestCredentials } from './http-get.js';
import { freePorts } from './ports.js';
import { ENTRY } from './root.js';

/** Time limit of a wait for something that must happen. It only ends a test that hangs, so it allows for a very busy machine. */
export const WAIT_MS = 120_000;
/** Time after which a search for the leader leaves a node, which may be frozen. */
const SEARCH_MS = 2_000;
/** Pause between two checks of `until`. It grows with the wait, because a check often costs a call of each node. */
const POLL_MIN_MS = 10;
const POLL_MAX_MS = 50;

/** Addresses of one node, `host:port`. */
export interface NodeAddresses {
  readonly grpc: string;
  readonly peer: string;
  readonly http: string;
  readonly gearman: string;
  /**
   * Peer address that the other nodes use, for example that of a proxy. Default: the address at which the node listens.
   */
  readonly advertisedPeer?: string;
}

export interface RealClusterOptions {
  /** Number of nodes. Default: 3. */
  readonly nodes?: number;
  /** Default: free ports on loopback. */
  readonly addresses?: readonly NodeAddresses[];
  /** Gearman port of the first node. Default: any free port. */
  readonly gearmanPort?: number;
  /** Additional flags of `gearmesh server` for every node. */
  readonly flags?: readonly string[];
  /**
   * Entry file of the program that the nodes run at first, for example that of a release. Default: `ENTRY`.
   */
  readonly program?: string;
  /** Returns a prefix for the command line of a node, for example a tracer. `directory` is the folder of the whole cluster. */
  readonly wrap?: (name: string, directory: string) => readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** Additional environment of one node. `directory` is the folder of the whole cluster. */
  readonly environmentOf?: (name: string, directory: string) => Readonly<Record<string, string>>;
  /** Flags of Node.js. */
  readonly nodeFlags?: readonly string[];
}

/** One node in its own process, on loopback, with its data on the real disk. */
export class RealNode {
  readonly name: string;
  readonly grpc: string;
  readonly peer: string;
  readonly http: string;
  readonly gearman: string;
  /** Peer address that the other nodes use. */
  readonly advertisedPeer: string;
  readonly directory: string;
  readonly logFile: string;
  /** Entry file of the program that the next `start` runs. */
  program: string;
  /** Additional flags for the next `start`. At first, the option `flags` of the cluster. */
  flags: readonly string[];
  /** Credentials for `text`, and for the calls of the cluster to this node alone. */
  credentials: TestCredentials = {};
  readonly #command: (program: string) => readonly string[];
  readonly #environment: Readonly<Record<string, string>>;
  #process: ChildProcess | null = null;

  constructor(o: {
    name: string;
    grpc: string;
    peer: string;
    http: string;
    gearman: string;
    advertisedPeer?: string;
    directory: string;
    logFile: string;
    program: string;
    flags?: readonly string[];
    command: (program: string) => readonly string[];
    environment: Readonly<Record<string, string>>;
  }) {
    this.name = o.name;
    this.grpc = o.grpc;
    this.peer = o.peer;
    this.http = o.http;
    this.gearman = o.gearman;
    this.advertisedPeer = o.advertisedPeer ?? o.peer;
    this.directory = o.directory;
    this.logFile = o.logFile;
    this.program = o.program;
    this.flags = o.flags ?? [];
    this.#command = o.command;
    this.#environment = o.environment;
  }

  /** Id of the process that was started last; 0 before the first start. */
  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  get running(): boolean {
    return this.#process !== null && this.#process.exitCode === null && this.#process.signalCode === null;
  }

  start(): void {
    if (this.running) throw new Error(`${this.name} is already running`);
    const log = openSync(this.logFile, 'a');
    const { words, env } = asRestarted([...this.#command(this.program), ...this.flags], {
      ...process.env,
      ...this.#environment,
    });
    this.#process = spawn(words[0]!, words.slice(1), { stdio: ['ignore', log, log], env });
    closeSync(log);
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.kill(signal);
  }

  /** Sends `signal` and waits until the process has ended. Returns its exit code, null if the signal ended it. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    const child = this.#process;
    if (child === null || !this.running) return child?.exitCode ?? null;
    const gone = once(child, 'exit');
    child.kill(signal);
    await gone;
    return child.exitCode;
  }

  /** Waits until the process ends by itself. Resolves with its exit code. */
  async exited(): Promise<number | null> {
    await until(WAIT_MS, () => !this.running).catch(() => {
      throw new Error(`${this.name} is still running; its log ends with\n${this.log().slice(-3_000)}`);
    });
    return this.#process?.exitCode ?? null;
  }

  log(): string {
    return readFileSync(this.logFile, 'utf8');
  }

  /** Resolves once the log contains all texts. `from` is the position in characters at which the search begins. */
  async logged(texts: readonly string[], from = 0): Promise<void> {
    await until(WAIT_MS, () => texts.every((text) => this.log().slice(from).includes(text))).catch(() => {
      throw new Error(
        `${this.name} did not log ${texts.join(' … ')}; its log ends with\n${this.log().slice(-3_000)}`,
      );
    });
  }

  /** Returns the number of files and sockets that the process has open. */
  openFiles(): number {
    return readdirSync(`/proc/${this.pid}/fd`).length;
  }

  /** Returns the resident memory of the process, bytes. */
  residentBytes(): number {
    const line = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${this.pid}/status`, 'utf8'));
    return Number(line![1]) * 1024;
  }

  /** Resolves once the node reports that it is ready. */
  async ready(): Promise<void> {
    await until(WAIT_MS, async () => (await this.probe('/readyz')) === 200).catch((error: unknown) => {
      throw new Error(`${this.name} is not ready: ${String(error)}\n${this.log().slice(-3_000)}`);
    });
  }

  /** Returns the HTTP status of a plain-text request, 0 if the node does not answer. */
  async probe(path: string): Promise<number> {
    try {
      return (await fetch(`http://${this.http}${path}`, { signal: AbortSignal.timeout(20_000) })).status;
    } catch {
      return 0;
    }
  }

  async text(path: string): Promise<string> {
    return (await httpGet(this.http, path, this.credentials)).body;
  }
}

/**
 * A node restarts itself with flags of Node.js, which takes a fifth of the CPU time of its start. Under Vitest, this function adds
 * these flags in advance, unless the node has a prefix, a memory limit or a heap size of its own.
 */
function asRestarted(words: readonly string[], env: NodeJS.ProcessEnv) {
  const isPlain =
    words[0] === process.execPath &&
    words.includes(ENTRY) &&
    !/memory.limit|space.size|--config|GEARMESH_CONFIG/i.test(JSON.stringify([words, env]));
  if (!isPlain || env.VITEST === undefined || !('execve' in process)) return { words, env };
  const limit = containerLimit('/');
  const plan = limit === null ? null : planMemory(limit.bytes);
  return { words: words.toSpliced(1, 0, ...engineFlags(plan)), env: { ...plan?.allocator, ...env } };
}

/** A cluster of real processes with real sockets and real disks. */
export class RealCluster {
  readonly nodes: readonly RealNode[];
  readonly directory: string;
  #credentials: TestCredentials = {};
  readonly #cleanups: (() => unknown)[] = [];

  private constructor(nodes: readonly RealNode[], directory: string) {
    this.nodes = nodes;
    this.directory = directory;
  }

  static async start(options: RealClusterOptions = {}): Promise<RealCluster> {
    const cluster = await RealCluster.prepare(options);
    await cluster.launch();
    return cluster;
  }

  /** Prepares the nodes without starting their processes. */
  static async prepare(options: RealClusterOptions = {}): Promise<RealCluster> {
    const count = options.nodes ?? 3;
    const directory = mkdtempSync(join(tmpdir(), 'gearmesh-test-'));
    const places = options.addresses ?? (await freePlaces(count, options.gearmanPort));
    const peers = places.map(({ peer, advertisedPeer = peer }, i) => `n${i + 1}=${advertisedPeer}`).join(',');
    const nodes = places.map(({ grpc, peer, http, gearman, advertisedPeer }, i) => {
      const name = `n${i + 1}`;
      const data = join(directory, name);
      const flags = ['--id', name, '--data-dir', data, '--cluster-name', 'test'];
      flags.push(
        '--listen-grpc',
        grpc,
        '--listen-peer',
        peer,
        '--listen-http',
        http,
        '--listen-gearman',
        gearman,
      );
      flags.push('--peers', peers);
      const before = [
        ...(options.wrap?.(name, directory) ?? []),
        process.execPath,
        ...(options.nodeFlags ?? []),
      ];
      return new RealNode({
        name,
        grpc,
        peer,
        http,
        gearman,
        advertisedPeer,
        directory: data,
        logFile: join(directory, `${name}.log`),
        program: options.program ?? ENTRY,
        flags: options.flags,
        command: (program) => [...before, program, 'server', ...flags],
        environment: { ...options.environment, ...options.environmentOf?.(name, directory) },
      });
    });
    return new RealCluster(nodes, directory);
  }

  /** Starts all nodes and waits until they are ready. Removes the cluster if that fails. */
  async launch(): Promise<void> {
    for (const node of this.nodes) node.start();
    try {
      await this.ready();
    } catch (error) {
      await this.remove();
      throw error;
    }
  }

  /** Default credentials of `client`. They can be added to the options of a worker. */
  get credentials(): TestCredentials {
    return this.#credentials;
  }

  /** Sets the credentials for later clients, and those of every node. */
  useCredentials(credentials: TestCredentials): void {
    this.#credentials = credentials;
    for (const node of this.nodes) node.credentials = credentials;
  }

  /** Registers an action for `remove`. */
  onRemove(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  get endpoints(): string[] {
    return this.nodes.map((node) => node.grpc);
  }

  node(name: string): RealNode {
    const node = this.nodes.find((one) => one.name === name);
    if (node === undefined) throw new Error(`unknown node: ${name}`);
    return node;
  }

  /** Creates a client for the node `only`, for all nodes starting with `first`, or for all nodes in any order. */
  client(
    options: {
      only?: string;
      first?: string;
      connections?: number;
      timeoutMs?: number;
      order?: EndpointOrder;
      namespace?: string;
      /** Replaces the credentials of the cluster. */
      as?: SecurityOptions;
    } = {},
  ): Client {
    const { only, first, connections = 1, timeoutMs } = options;
    const endpoints = only === undefined ? this.endpointsFrom(first) : [this.node(only).grpc];
    return new Client({
      ...(options.as ?? (only === undefined ? this : this.node(only)).credentials),
      endpoints,
      connections,
      order: options.order ?? (first === undefined ? 'random' : 'listed'),
      ...(options.namespace === undefined ? {} : { namespace: options.namespace }),
      ...(timeoutMs === undefined ? {} : { timeoutMs }),
    });
  }

  /** Returns the gRPC addresses of all nodes, starting with that of `first`. */
  endpointsFrom(first: string | undefined): string[] {
    if (first === undefined) return this.endpoints;
    const at = this.node(first).grpc;
    return [at, ...this.endpoints.filter((endpoint) => endpoint !== at)];
  }

  /** Returns all nodes except the leader. */
  async followers(): Promise<RealNode[]> {
    const leader = await this.leader();
    return this.nodes.filter((node) => node !== leader);
  }

  /** Resolves once every running node reports that it is ready. */
  async ready(): Promise<void> {
    if (!this.nodes.some((node) => node.running)) throw new Error(`no node is running\n${this.logs()}`);
    await until(WAIT_MS, async () => {
      for (const node of this.nodes) {
        if (node.running && (await node.probe('/readyz')) !== 200) return false;
      }
      return true;
    }).catch((error: unknown) => {
      throw new Error(`the cluster is not ready: ${String(error)}\n${this.logs()}`);
    });
  }

  /** Returns one node's view of the cluster. Default: that of the first running node. */
  async info(name?: string, timeoutMs = 30_000): Promise<ClusterInfo> {
    const asked = name === undefined ? this.nodes.find((node) => node.running)! : this.node(name);
    const client = this.client({ only: asked.name });
    try {
      return await client.cluster.get({ consistency: 'eventual', timeoutMs });
    } finally {
      await client.close();
    }
  }

  async leader(): Promise<RealNode> {
    let name = '';
    await until(WAIT_MS, async () => {
      for (const node of this.nodes.filter((one) => one.running)) {
        const info = await this.info(node.name, SEARCH_MS).catch(() => null);
        name = info?.leader ?? '';
        if (name !== '' && this.node(name).running) return true;
      }
      return false;
    });
    return this.node(name);
  }

  /**
   * Resolves with `<index> <state hash>` once all running nodes report the same hash at the same index. Rejects if a node has
   * ever logged that its state diverged, or has set its data aside (moved it to a folder `damaged-…`). Such a node may have
   * repaired itself, so equal hashes would hide the defect. Only the nodes in `damaged`, whose disks the test damaged on purpose,
   * may have set data aside.
   */
  async agreedHash(options: { damaged?: RealNode | readonly RealNode[] } = {}): Promise<string> {
    const damaged = [options.damaged ?? []].flat();
    let hash = '';
    await until(WAIT_MS, async () => {
      const seen = new Set<string>();
      for (const node of this.nodes.filter((one) => one.running)) {
        const info = await this.info(node.name);
        const own = info.nodes.find((one) => one.name === node.name)!;
        if (own.stateHashIndex !== own.appliedIndex) return false;
        seen.add(`${own.stateHashIndex} ${own.stateHash}`);
      }
      hash = [...seen][0] ?? '';
      return seen.size === 1;
    });
    for (const node of this.nodes) {
      const wrong = findDivergence(node, damaged.includes(node));
      if (wrong !== null) throw new Error(`${wrong}\n${node.log().slice(-3_000)}`);
    }
    return hash;
  }

  logs(): string {
    return this.nodes
      .filter((node) => node.pid !== 0)
      .map((node) => `--- ${node.name}\n${node.log().slice(-4_000)}`)
      .join('\n');
  }

  /** Kills the running nodes and removes the data. */
  async remove(): Promise<void> {
    for (const node of this.nodes) {
      node.signal('SIGCONT');
      await node.end('SIGKILL');
    }
    rmSync(this.directory, { recursive: true, force: true });
    for (const cleanup of this.#cleanups.splice(0)) await cleanup();
  }
}

/**
 * Returns a message if the node has ever logged that its state diverged, or has set its data aside although the test did not
 * damage it (`isDamaged`). Otherwise returns null.
 */
export function findDivergence(
  node: Pick<RealNode, 'name' | 'directory' | 'log'>,
  isDamaged = false,
): string | null {
  if (node.log().includes('state.diverged')) return `${node.name} had another state than the others`;
  const aside = readdirSync(node.directory).find((name) => name.startsWith('damaged-'));
  return aside === undefined || isDamaged ? null : `${node.name} set its data aside: ${aside}`;
}

/** Repeats the check every few milliseconds until it returns true. An exception counts as false. Rejects after `ms`. */
export async function until(ms: number, condition: () => Promise<boolean> | boolean): Promise<void> {
  const begin = Date.now();
  let last: unknown = null;
  for (;;) {
    try {
      if (await condition()) return;
      last = null;
    } catch (error) {
      last = error;
    }
    const waitedMs = Date.now() - begin;
    if (waitedMs > ms)
      throw new Error(`the condition was not met within ${ms} ms${last === null ? '' : `: ${String(last)}`}`);
    const pauseMs = Math.min(POLL_MAX_MS, Math.max(POLL_MIN_MS, waitedMs / 10));
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

async function freePlaces(count: number, gearmanPort: number | undefined): Promise<NodeAddresses[]> {
  const ports = await freePorts(count * 4);
  const at = (i: number): string => `127.0.0.1:${ports[i]}`;
  return Array.from({ length: count }, (_, i) => {
    const gearman = i === 0 && gearmanPort !== undefined ? `127.0.0.1:${gearmanPort}` : at(i * 4 + 3);
    return { grpc: at(i * 4), peer: at(i * 4 + 1), http: at(i * 4 + 2), gearman };
  });
}
