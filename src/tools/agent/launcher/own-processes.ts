/** The two processes that the launcher starts for itself. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { IS_ROOT } from './accounts.js';
import { log, messageOf } from './log.js';
import type { RuntimeDirectory } from './runtime-directory.js';
import { tool } from './tools.js';

/** Variables of the launcher that the agent process needs: for large results, CAs, the transport, proxies and the diagnosis of gRPC. */
const INHERITED = /^(TMPDIR|NODE_EXTRA_CA_CERTS|GEARMESH_TRANSPORT|GRPC_\w+|(grpc|https?|no|no_grpc)_proxy)$/;

/** Shortest time between two starts of the guard. */
const GUARD_INTERVAL_MS = 1_000;

/**
 * A shell that waits for a line from the launcher. If the launcher ends without that line, the guard kills the processes of its
 * runs. The kernel itself kills only the direct children of the launcher.
 */
export class Guard {
  /** Called after a guard has ended and the next one has started. */
  onReplaced: (() => void) | undefined;
  readonly #cleanUp: readonly string[];
  readonly #dismissal = new AbortController();
  readonly #kept: Promise<void>;
  #shell: ChildProcess | undefined;

  constructor(entry: string, directory: RuntimeDirectory) {
    this.#cleanUp = [process.execPath, entry, 'agent', '--clean-up', directory.path, directory.instance];
    this.#kept = this.#keep();
  }

  /** Reaches its end when the guard has ended. Undefined while there is no guard. */
  get output(): Socket | undefined {
    const socket = this.#shell?.stdout as Socket | undefined;
    return socket?.destroyed === false ? socket : undefined;
  }

  /** Ends the guard without a clean-up. */
  dismiss(): Promise<void> {
    this.#dismissal.abort();
    this.#shell?.stdin?.end('\n');
    return this.#kept;
  }

  async #keep(): Promise<void> {
    const { signal } = this.#dismissal;
    while (!signal.aborted) {
      const interval = sleep(GUARD_INTERVAL_MS, undefined, { signal }).catch(() => {});
      const end = await this.#run().catch(messageOf);
      this.#shell = undefined;
      if (!signal.aborted) log(`warning: the guard ended (${end}); it starts again`);
      await interval;
    }
  }

  async #run(): Promise<string> {
    const shell = spawn('/bin/sh', ['-c', 'read -r line || exec "$@"', 'gearmesh-guard', ...this.#cleanUp], {
      cwd: '/',
      env: { UV_USE_IO_URING: '0' },
      detached: true,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    shell.stdin?.on('error', () => {}); // the guard was killed
    this.#shell = shell;
    if (shell.pid !== undefined) this.onReplaced?.();
    const [code, signal] = await once(shell, 'exit');
    return signal ?? `exit code ${code}`;
  }
}

/**
 * Starts the agent process. It loads its code as root, because its user may be unable to read Node.js or the package, and changes
 * its user before it uses the network.
 */
export function startAgentProcess(entry: string, directory: RuntimeDirectory, guard: Guard): ChildProcess {
  const restrictions = ['--no-new-privs', '--inh-caps=-all'];
  if (IS_ROOT) restrictions.push('--bounding-set=-all,+setuid,+setgid,+dac_override');
  const inherited = Object.entries(process.env).filter(([name]) => INHERITED.test(name));
  return spawn(tool('setpriv'), [...restrictions, '--', process.execPath, entry, 'agent', '--process'], {
    cwd: '/',
    // A ring of io_uring would keep the rights of root after the change of user.
    env: { ...Object.fromEntries(inherited), UV_USE_IO_URING: '0' },
    detached: true,
    stdio: ['ignore', 'ignore', 'inherit', 'ipc', guard.output ?? 'pipe', directory.lockDescriptor],
  });
}
