import { Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import pg from 'pg';
import { settledWithin } from '../../sdk/client/connection/backoff.js';
import { allowsPlainText, guardAuthentication, tlsOptions } from './security.js';
import { type Parameters, type Server, serversOf } from './url.js';

const CONNECT_MS = 10_000;
/** Time without an answer after which the connection counts as lost, milliseconds. */
const QUERY_MS = 60_000;
const CLOSE_MS = 1_000;
/** Parameters that the driver reads under the same name. */
const PASSED = ['user', 'password', 'options', 'application_name', 'statement_timeout', 'lock_timeout'];

/**
 * A pooler passes the session to other programs after each transaction, so every setting is local. The statistics usually describe
 * an empty table, for which the planner would read and sort all rows for each batch. A change must be on disk before the relay acts
 * on it.
 */
const SETTINGS = `SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off;
  SET LOCAL enable_sort = off; SET LOCAL jit = off; SET LOCAL max_parallel_workers_per_gather = 0;
  SET LOCAL extra_float_digits = 3; SET LOCAL tcp_user_timeout = ${QUERY_MS};
  SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'`;

/** Failure of the database or of the connection to it. The message never contains the URL. */
export class DatabaseError extends Error {
  override name = 'DatabaseError';
}

type Scalar = string | number | null;

/** One connection to PostgreSQL. Queries run one after the other, in the order of the calls, and reject with DatabaseError. */
export class Database {
  /** False behind a pooler, where the session outlives the connection. */
  ownsSession = false;
  /** Called for each notification, and when the connection is lost. */
  onEvent = (): void => {};
  /** Returns the message that runs statements and commits them. */
  transaction = (statements: string): string => `BEGIN ISOLATION LEVEL READ COMMITTED; ${statements}; COMMIT`;
  /** Opens another connection to the same server. */
  readonly twin: (signal: AbortSignal) => Promise<Database>;
  /** The values of `target_session_attrs` that the server meets. */
  #attributes: readonly string[] = [];
  readonly #socket = new Socket();
  readonly #client: pg.Client;
  #last: Promise<unknown> = Promise.resolve();
  #lost: DatabaseError | null = null;

  private constructor(parameters: Parameters, server: Server, ssl: ConnectionOptions | false) {
    const { host, address, port } = server;
    const socket = this.#socket;
    if (address !== '')
      socket.connect = Socket.prototype.connect.bind(socket, { host: address, port } as never, undefined);
    this.twin = (signal) => new Database(parameters, server, ssl).#connect(parameters, signal);
    this.#client = new pg.Client({
      ...Object.fromEntries(PASSED.map((name) => [name, parameters[name]])),
      host,
      port,
      ssl,
      database: parameters.dbname,
      sslnegotiation: ssl ? parameters.sslnegotiation : 'postgres',
      stream: () => socket,
      fallback_application_name: parameters.fallback_application_name ?? 'gearmesh outbox',
      enableChannelBinding: parameters.channel_binding !== 'disable',
    } as pg.ClientConfig);
    guardAuthentication(this.#client, parameters);
    this.#client.on('notification', () => this.onEvent()).on('error', (error) => this.fail(error));
  }

  /** Connects to the first server that meets `target_session_attrs`. By default, it prefers one that can write. */
  static async open(parameters: Parameters, signal: AbortSignal): Promise<Database> {
    const { target_session_attrs: target = 'any' } = parameters;
    const wanted = target === 'any' ? 'read-write' : target.replace('prefer-', '');
    const servers = serversOf(parameters);
    const problems: string[] = [];
    let spare: Database | null = null;
    for (const server of servers) {
      try {
        const database = await Database.#at(parameters, server, signal);
        if (database.#attributes.includes(wanted)) {
          await spare?.close();
          return database;
        }
        if (wanted !== target && spare === null) spare = database;
        else await database.close();
        throw new Error(`the server is not ${wanted}`);
      } catch (error) {
        problems.push((servers.length > 1 ? `${server.host}:${server.port}: ` : '') + messageOf(error));
      }
    }
    if (spare !== null) return spare;
    throw new DatabaseError(`cannot connect to the database: ${problems.join('; ')}`);
  }

  static async #at(parameters: Parameters, server: Server, signal: AbortSignal): Promise<Database> {
    const ssl = server.host.startsWith('/') && server.address === '' ? false : tlsOptions(parameters);
    try {
      return await new Database(parameters, server, ssl).#connect(parameters, signal);
    } catch (error) {
      if (
        ssl !== false &&
        ssl.ca &&
        parameters.sslrootcert === undefined &&
        messageOf(error).includes('certificate')
      )
        throw new Error(
          `${messageOf(error)}: the CA is ~/.postgresql/root.crt; set sslrootcert, or remove that file`,
        );
      if (ssl === false || !allowsPlainText(parameters, error)) throw error;
      return new Database(parameters, server, false).#connect(parameters, signal);
    }
  }

  async #connect(parameters: Parameters, signal: AbortSignal): Promise<this> {
    const givenMs = Number(parameters.connect_timeout) * 1_000;
    const ms = givenMs > 0 ? givenMs : CONNECT_MS;
    const sql =
      "SELECT pg_backend_pid(), pg_is_in_recovery(), current_setting('transaction_read_only')::bool";
    try {
      signal.throwIfAborted();
      const asked = this.#client.connect().then(() => this.send<[number, boolean, boolean]>(sql));
      const rows = await settledWithin(asked, ms, signal);
      if (rows === null) throw new DatabaseError(`no answer within ${ms / 1_000} s`);
      const [pid, isStandby, isReadOnly] = rows[0]!;
      // A pooler invents the process id that it reports when a client connects.
      this.ownsSession = pid === (this.#client as pg.Client & { processID: number }).processID;
      this.#attributes = [isStandby ? 'standby' : 'primary', isReadOnly ? 'read-only' : 'read-write'];
      return this;
    } catch (error) {
      this.#socket.destroy();
      throw error;
    }
  }

  /**
   * Runs a statement in a transaction of its own, and returns the rows as arrays. The values become literals, so that the transaction
   * is one message: a relay that freezes cannot keep its row locks.
   */
  query<Row extends unknown[]>(
    text: string,
    values?: readonly (Scalar | readonly Scalar[])[],
  ): Promise<Row[]> {
    const statement = values
      ? text.replace(/\$(\d)/g, (_, number) => literal(values[number - 1] ?? null))
      : text;
    return this.send(this.transaction(`${SETTINGS}; ${statement}`));
  }

  /** Sends statements as they are. Returns the rows of the last one before the end of a transaction. */
  send<Row extends unknown[]>(text: string, timeoutMs = QUERY_MS): Promise<Row[]> {
    const run = async (): Promise<Row[]> => {
      try {
        if (this.#lost !== null) throw this.#lost;
        const query = { text, rowMode: 'array', query_timeout: timeoutMs } as const;
        const results = [await this.#client.query<Row>(query)].flat();
        const end = results.findIndex(({ command }) => command === 'COMMIT');
        return results[(end < 0 ? results.length : end) - 1]?.rows ?? [];
      } catch (error) {
        // A later query could rely on this one.
        this.fail(error);
        throw this.#lost;
      }
    };
    const result = this.#last.then(run);
    this.#last = result.catch(() => {});
    return result;
  }

  /** Drops the connection. Pending and later queries reject with the first such error. */
  fail(error: unknown): void {
    this.#lost ??=
      error instanceof DatabaseError ? error : new DatabaseError(`database: ${messageOf(error)}`);
    this.#socket.destroy();
    this.onEvent();
  }

  /** Never rejects. */
  async close(): Promise<void> {
    await settledWithin(
      this.#client.end().catch(() => {}),
      CLOSE_MS,
    );
    this.#socket.destroy();
  }
}

function literal(value: Scalar | readonly Scalar[]): string {
  if (value === null) return 'NULL';
  if (typeof value === 'object') return `ARRAY[${value.map(literal).join(',')}]`;
  // The driver copies a text character by character, which is slow for the ids of a batch.
  return /^[\w{},.-]*$/.test(`${value}`) ? `'${value}'` : pg.escapeLiteral(`${value}`);
}

/** A host with several addresses fails with an AggregateError, which has no message of its own. */
function messageOf(error: unknown): string {
  const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
  return first instanceof Error ? first.message : String(first);
}
