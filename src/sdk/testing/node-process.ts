import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { GearmeshError } from '../../shared/model/errors.js';
import { Client } from '../client/client.js';
import { isAccessError } from '../client/connection/status.js';

const PROGRAM = fileURLToPath(new URL('../../../gearmesh.mjs', import.meta.url));
const HOST = '127.0.0.1';
const READY_MS = 60_000;
const POLL_MS = 10;
/** Shortens the start. A single node has no rival that could depose it. */
const QUICK_ELECTION = ['--election-timeout-ms', '100', '--heartbeat-ms', '25'];
/** Number of starts. Another program can take a free port before the node opens it. */
const TRIES_MAX = 5;
/** Length of the end of the log that an error shows, UTF-16 code units. */
const LOG_CHARS_MAX = 4_000;

/** Nodes that are removed when this process exits. */
const running = new Set<NodeProcess>();

function removeAll(): void {
  for (const node of running) node.remove();
}

/** A cluster of one node in a child process. The node also stops if this process is killed. */
export class NodeProcess {
  readonly grpc: string;
  readonly http: string;
  readonly #directory = mkdtempSync(join(tmpdir(), 'gearmesh-test-'));
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  #log = '';
  #hasLeader = false;
  #hasEnded = false;

  private constructor([grpc, peer, http]: readonly string[], flags: readonly string[]) {
    this.grpc = flagValue(flags, '--listen-grpc') ?? grpc!;
    this.http = flagValue(flags, '--listen-http') ?? http!;
    const listen = [
      '--listen-grpc',
      grpc!,
      '--listen-peer',
      peer!,
      '--listen-http',
      http!,
      '--listen-gearman=',
    ];
    const args = [
      PROGRAM,
      'server',
      '--id',
      'n1',
      '--data-dir',
      this.#directory,
      ...listen,
      '--log-format',
      'json',
      ...QUICK_ELECTION,
      ...flags,
    ];
    // The variables of the application, and what NODE_OPTIONS loads for its tests, must not configure the node.
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(GEARMESH_|NODE_OPTIONS$)/.test(name),
    );
    const env = {
      ...Object.fromEntries(inherited),
      GEARMESH_STOP_WITH_PARENT: 'true',
      GEARMESH_GROW_SEGMENTS: 'true',
    };
    this.#child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'pipe', 'ipc'] });
    for (const output of [this.#child.stdout, this.#child.stderr])
      output?.setEncoding('utf8').on('data', (text: string) => this.#read(text));
    this.#ended = once(this.#child, 'close')
      .catch((error: Error) => this.#read(error.message))
      .then(() => (this.#hasEnded = true));
    if (running.size === 0) process.on('exit', removeAll);
    running.add(this);
  }

  /** Resolves when the node is ready. Rejects with the end of its log. */
  static async start(flags: readonly string[]): Promise<NodeProcess> {
    for (let tries = 1; ; tries++) {
      const node = new NodeProcess(await freeAddresses(3), flags);
      if (await node.#becomesReady()) return node;
      await node.stop();
      if (tries === TRIES_MAX || !/EADDRINUSE|in use/.test(node.#log))
        throw new Error(`the test node did not start:\n${node.#log.trimEnd()}`);
    }
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
    this.remove();
  }

  /** Kills the node and deletes its data, without waiting. */
  remove(): void {
    this.#child.kill('SIGKILL');
    running.delete(this);
    if (running.size === 0) process.off('exit', removeAll);
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  }

  /** An answer counts only after the log shows a leader, because another node may have taken the port. */
  async #becomesReady(): Promise<boolean> {
    const signal = AbortSignal.timeout(READY_MS);
    for (; !this.#hasEnded && !signal.aborted; await sleep(POLL_MS)) {
      if (this.#hasLeader && (await isReady(this.grpc, signal))) return true;
    }
    return false;
  }

  #read(text: string): void {
    const log = this.#log + text;
    this.#hasLeader ||= log.includes('"leader.changed"');
    this.#log = log.slice(-LOG_CHARS_MAX);
  }
}

function flagValue(flags: readonly string[], name: string): string | undefined {
  const words = flags.flatMap((flag) =>
    flag.startsWith(`${name}=`) ? [name, flag.slice(name.length + 1)] : flag,
  );
  return words.includes(name) ? words[words.lastIndexOf(name) + 1] : undefined;
}

/** Uses gRPC, because tests often replace `fetch` or intercept HTTP. */
async function isReady(endpoints: string, signal: AbortSignal): Promise<boolean> {
  const client = new Client({ endpoints, namespace: 'default', refusedMs: 1 });
  try {
    await client.queues.list({ signal });
    return true;
  } catch (error) {
    // Flags can enable access control.
    return isAccessError(error as GearmeshError);
  } finally {
    await client.close();
  }
}

async function freeAddresses(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, HOST));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const addresses = servers.map((server) => `${HOST}:${(server.address() as AddressInfo).port}`);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return addresses;
}
