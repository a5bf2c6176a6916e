import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chownSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { freePorts } from './ports.js';
import { until } from './real-cluster.js';
import { REQUIRED } from './required.js';

const DEBIAN = '/usr/lib/postgresql';
const BIN = [
  ...(process.env.PATH ?? '').split(delimiter),
  ...(existsSync(DEBIAN) ? readdirSync(DEBIAN).map((version) => join(DEBIAN, version, 'bin')) : []).reverse(),
].find((folder) => existsSync(join(folder, 'initdb')) && existsSync(join(folder, 'postgres')));
const PGBOUNCER = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin']
  .map((folder) => join(folder, 'pgbouncer'))
  .find(existsSync);

/** True if tests that need PostgreSQL are skipped. */
export const NO_POSTGRES = BIN === undefined && !REQUIRED;
export const NO_PGBOUNCER = NO_POSTGRES || (PGBOUNCER === undefined && !REQUIRED);
export const POSTGRES_PASSWORD = 'password-of-the-test';
const START_MS = 60_000;

/** A server of PostgreSQL on a free port of loopback, with its data in a temporary folder. */
export class Postgres {
  readonly #folder = mkdtempSync(join(tmpdir(), 'gearmesh-postgres-'));
  /** PostgreSQL refuses to run as root. */
  readonly #user = process.getuid?.() === 0 ? { uid: idOfNobody('-u'), gid: idOfNobody('-g') } : null;
  readonly #port: number;
  readonly #flags: string[] = [];
  #child: ChildProcess | null = null;
  readonly #poolers: ChildProcess[] = [];

  private constructor(port: number) {
    this.#port = port;
    if (this.#user !== null) chownSync(this.#folder, this.#user.uid, this.#user.gid);
  }

  /** With `tls`, the server also offers TLS with this certificate and key in PEM. */
  static async start(tls?: { readonly cert: string; readonly key: string }): Promise<Postgres> {
    if (BIN === undefined) throw new Error('PostgreSQL is not installed');
    const server = new Postgres((await freePorts(1))[0]!);
    const folder = server.#folder;
    const password = server.#write('password', POSTGRES_PASSWORD);
    const flags = [
      '-U',
      'app',
      '--pwfile',
      password,
      '-A',
      'scram-sha-256',
      '-E',
      'UTF8',
      '--locale=C',
      '--no-sync',
    ];
    await promisify(execFile)(join(BIN, 'initdb'), ['-D', 'data', ...flags], {
      cwd: folder,
      ...server.#user,
    });
    if (tls !== undefined) {
      server.#flags.push('-l', `--ssl_cert_file=${server.#write('cert', tls.cert)}`);
      server.#flags.push(`--ssl_key_file=${server.#write('key', tls.key)}`);
    }
    await server.launch();
    return server;
  }

  /** URL of the database `postgres`, for a superuser. */
  get url(): string {
    return `postgres://app:${POSTGRES_PASSWORD}@127.0.0.1:${this.#port}/postgres`;
  }

  /** Opens a session. Its queries reject once the server has ended. */
  async connect(url = this.url): Promise<pg.Client> {
    const client = new pg.Client(url).on('error', () => {});
    await client.connect();
    return client;
  }

  /** Returns the SQL that creates all tables with their rows, without the comments and settings of `pg_dump`. */
  async dump(): Promise<string> {
    const { stdout } = await promisify(execFile)(tool('pg_dump'), ['--no-owner', '--inserts', this.url]);
    return stdout.replace(/^(--.*|\\.*|SET .*|SELECT pg_catalog\.set_config.*|)\n/gm, '');
  }

  /** Starts a standby of this server, without TLS. */
  async replica(): Promise<Postgres> {
    const server = new Postgres((await freePorts(1))[0]!);
    const flags = ['-D', 'data', '--write-recovery-conf', '--no-sync', '--checkpoint=fast', '-d', this.url];
    const env = { ...process.env, HOME: server.#folder };
    await promisify(execFile)(tool('pg_basebackup'), flags, { cwd: server.#folder, env, ...server.#user });
    await server.launch();
    return server;
  }

  /** Starts PgBouncer in transaction mode with `size` sessions, and without TLS and authentication. Returns its URL. */
  async pooler(size: number): Promise<string> {
    const [port] = await freePorts(1);
    const lines = [
      '[databases]',
      `postgres = host=127.0.0.1 port=${this.#port} user=app password=${POSTGRES_PASSWORD} pool_size=${size}`,
      '[pgbouncer]',
      `listen_addr=127.0.0.1\nlisten_port=${port}\nunix_socket_dir=\nauth_type=any\npool_mode=transaction\n`,
    ];
    const file = this.#write(`${port}.ini`, lines.join('\n'));
    this.#poolers.push(spawn(PGBOUNCER ?? 'pgbouncer', [file], { stdio: 'ignore', ...this.#user }));
    const url = `postgres://app@127.0.0.1:${port}/postgres`;
    await until(START_MS, async () => (await this.connect(url)).end().then(() => true));
    return url;
  }

  /** Starts the server, also after `crash`. Resolves when it accepts sessions. */
  async launch(): Promise<void> {
    const flags = ['-D', 'data', '-h', '127.0.0.1', '-p', String(this.#port), '-k', '', ...this.#flags];
    const child = spawn(join(BIN!, 'postgres'), flags, {
      cwd: this.#folder,
      stdio: ['ignore', 'ignore', 'pipe'],
      ...this.#user,
    });
    this.#child = child;
    let log = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      log = (log + text).slice(-4_000);
    });
    const hasEnded = (): boolean => child.exitCode !== null;
    await until(START_MS, async () => hasEnded() || (await this.connect()).end().then(() => true));
    if (hasEnded()) throw new Error(`PostgreSQL did not start:\n${log}`);
  }

  /** Ends all processes of the server at once and without a checkpoint. The next start recovers from its log. */
  async crash(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child?.kill('SIGQUIT')) await once(child, 'exit');
  }

  async remove(): Promise<void> {
    for (const pooler of this.#poolers) pooler.kill('SIGKILL');
    await this.crash();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #write(name: string, text: string): string {
    const path = join(this.#folder, name);
    writeFileSync(path, text, { mode: 0o600 });
    if (this.#user !== null) chownSync(path, this.#user.uid, this.#user.gid);
    return path;
  }
}

function tool(name: string): string {
  return join(realpathSync(join(BIN!, 'postgres')), '..', name);
}

function idOfNobody(flag: string): number {
  return Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }));
}
