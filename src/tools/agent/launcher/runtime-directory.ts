import { spawnSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import {
  accessSync,
  chownSync,
  closeSync,
  constants,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { asUser, type Identity, IS_ROOT, OWN_UID } from './accounts.js';
import { killLeftovers } from './leftovers.js';
import { log, messageOf } from './log.js';
import type { AgentSettings, SavedSession } from './messages.js';
import { controlSocketIn } from './places.js';
import { ifPossible, outputOf, tool } from './tools.js';
import { requireProtected } from './trusted-files.js';

/** Name of the folder of a run, and its marker: the instance of the launcher, and a counter. */
const MARKER = /^run-[0-9a-f]{16}-\d+$/;
/** Size of `sun_path`, without the final zero. */
const SOCKET_PATH_BYTES_MAX = 107;
/** Time for the agent process of a dead launcher to release its jobs. */
const LOCK_WAIT_SECONDS = '3';
/** Has the `TMPDIR` of the runs if the runtime directory is mounted with `noexec`, as /run is on Debian. */
const EXECUTABLE_PLACE = '/var/lib/gearmesh-agent';
/** A command may have made its folders read-only. Neither step follows links. */
const EMPTY =
  'chmod u+rwx "$1"; find "$1" -xdev -type d ! -perm -700 -exec chmod u+rwx {} \\; ; exec find "$1" -xdev -mindepth 1 -delete';

/** The folder of one agent: its lock, its saved session, and the `TMPDIR` of each run. Only the launcher can add entries. */
export class RuntimeDirectory {
  readonly path: string;
  /** Identifies one start of the launcher. */
  readonly instance = randomBytes(8).toString('hex');
  /** The agent process shares the lock, so that no other launcher resumes its session while it runs. */
  lockDescriptor: number | undefined;
  /** Replaces `path` as the parent of each `TMPDIR` if programs cannot be executed there. */
  readonly #spare: string;
  #usesSpare = false;
  #runs = 0;

  constructor(path: string) {
    this.path = path;
    this.#spare = join(
      EXECUTABLE_PLACE,
      `tmp-${createHash('sha256').update(path).digest('hex').slice(0, 8)}`,
    );
  }

  /** Creates the folder and locks it until this process ends. Returns false if another launcher has it. Throws if it is unsafe. */
  lock(): boolean {
    if (Buffer.byteLength(controlSocketIn(this.path)) > SOCKET_PATH_BYTES_MAX) {
      throw new Error(`${this.path} is too long for a socket: choose a shorter --runtime-dir`);
    }
    mkdirSync(this.path, { recursive: true, mode: 0o711 });
    const { mode } = requireProtected(this.path, OWN_UID);
    if (IS_ROOT && (mode & 0o001) === 0)
      throw new Error(`commands cannot enter ${this.path}: name a new folder with --runtime-dir`);
    // The lock belongs to the open file, so it outlasts the program flock.
    const descriptor = openSync(join(this.path, 'lock'), constants.O_RDONLY | constants.O_CREAT, 0o600);
    const { status, error } = spawnSync(tool('flock'), ['-w', LOCK_WAIT_SECONDS, '0'], {
      stdio: [descriptor, 'ignore', 'inherit'],
      env: {},
    });
    if (error !== undefined) throw error;
    if (status === 0) this.lockDescriptor = descriptor;
    else closeSync(descriptor);
    if (status === 0 && !allowsPrograms(this.path)) this.#useSpare();
    return status === 0;
  }

  #useSpare(): void {
    try {
      if (!IS_ROOT) throw new Error('the agent is not root');
      mkdirSync(this.#spare, { recursive: true, mode: 0o711 });
      requireProtected(this.#spare, OWN_UID);
      if (!allowsPrograms(this.#spare)) throw new Error('it has this option too');
      this.#usesSpare = true;
    } catch (error) {
      log(
        `warning: commands cannot execute programs in TMPDIR: ${this.path} is mounted with noexec, and ${EXECUTABLE_PLACE} ` +
          `cannot be used (${messageOf(error)}): choose another --runtime-dir`,
      );
    }
  }

  get #parent(): string {
    return this.#usesSpare ? this.#spare : this.path;
  }

  nextMarker(): string {
    return `run-${this.instance}-${++this.#runs}`;
  }

  /** Creates the `TMPDIR` of a run and returns its path. */
  create(marker: string, { uid, gid }: Identity): string {
    const folder = join(this.#parent, marker);
    mkdirSync(folder, 0o700);
    if (IS_ROOT) chownSync(folder, uid, gid);
    return folder;
  }

  /** Records the first process of a run for the guard. A link needs one system call and no space for data. */
  recordProcess(marker: string, pid: number): void {
    symlinkSync(String(pid), join(this.path, `${marker}.pid`));
  }

  /** Empties the folder of a run with the rights of its user, and removes it. */
  async remove(marker: string, parent = this.#parent): Promise<void> {
    const folder = join(parent, marker);
    ifPossible(() => unlinkSync(join(this.path, `${marker}.pid`)));
    ifPossible(() => rmdirSync(folder));
    try {
      const owner = lstatSync(folder, { throwIfNoEntry: false });
      if (owner === undefined) return;
      await outputOf(
        [...asUser({ uid: owner.uid, gid: owner.gid, groups: [] }), '/bin/sh', '-c', EMPTY, 'sh', folder],
        {},
        0,
      );
      rmdirSync(folder);
    } catch (error) {
      log(`warning: cannot remove ${folder}: ${messageOf(error).split('\n')[0]}`);
    }
  }

  /**
   * Kills the processes of dead launchers and removes their folders. `justEnded` limits this to one instance. Only then are the
   * recorded process ids used: later, they may belong to other programs.
   */
  async cleanUp(justEnded?: string): Promise<void> {
    for (const parent of IS_ROOT ? [this.path, this.#spare] : [this.path])
      await this.#cleanUpIn(parent, justEnded);
  }

  async #cleanUpIn(parent: string, justEnded: string | undefined): Promise<void> {
    const names = ifPossible(() => readdirSync(parent)) ?? [];
    const markers = names.filter((name) => MARKER.test(name) && name.startsWith(`run-${justEnded ?? ''}`));
    if (markers.length === 0) return;
    const ofEach = (read: (marker: string) => number): number[] =>
      markers.flatMap((marker) => ifPossible(() => read(marker)) ?? []);
    await killLeftovers({
      markers,
      uids: ofEach((marker) => lstatSync(join(parent, marker)).uid),
      sessions:
        justEnded === undefined
          ? []
          : ofEach((marker) => Number(readlinkSync(join(this.path, `${marker}.pid`)))),
    });
    for (const marker of markers) await this.remove(marker, parent);
  }

  /** Saves the session for the next launcher. If that fails, jobs return to their queues only after the grace period. */
  saveSession(settings: AgentSettings, session: SavedSession): void {
    const text = JSON.stringify({ worker: workerOf(settings), session });
    ifPossible(() => writeFileSync(join(this.path, 'session'), text, { mode: 0o600 }));
  }

  savedSession(settings: AgentSettings): SavedSession | undefined {
    try {
      const saved = JSON.parse(readFileSync(join(this.path, 'session'), 'utf8')) as {
        worker: string;
        session?: SavedSession;
      };
      return saved.worker === workerOf(settings) ? saved.session : undefined;
    } catch {
      // The file is missing, or the launcher was killed while it wrote the file.
      return undefined;
    }
  }
}

/** Returns false for a folder that is mounted with `noexec`. */
function allowsPrograms(folder: string): boolean {
  const probe = join(folder, 'probe');
  writeFileSync(probe, '', { mode: 0o700 });
  try {
    accessSync(probe, constants.X_OK);
    return true;
  } catch {
    return false;
  } finally {
    unlinkSync(probe);
  }
}

/** A session is resumed only at the same cluster, and with the same namespace and name. */
function workerOf({ endpoints, namespace, name }: AgentSettings): string {
  return JSON.stringify([endpoints, namespace, name]);
}
