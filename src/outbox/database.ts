import { Socket } from 'node:net';
import pg from 'pg';
import { settledWithin } from '../client/connection/backoff.js';

const CONNECT_MS = 10_000;
/** Time without an answer after which the connection counts as lost, milliseconds. */
const QUERY_MS = 60_000;
/** PostgreSQL ends a session that is silent for this time, which frees the lock of a frozen or cut-off relay. */
const IDLE_MS = 10_000;
const HEARTBEAT_MS = 2_000;
const CLOSE_MS = 1_000;

/**
 * The statistics usually describe an empty table, for which the planner would read and sort all rows for each batch. A change must
 * be on disk before the relay acts on it.
 */
const SETTINGS = `SET enable_seqscan = off; SET enable_bitmapscan = off; SET enable_sort = off; SET jit = off;
  SET max_parallel_workers_per_gather = 0; SET extra_float_digits = 3; SET idle_session_timeout = ${IDLE_MS};
  SET default_transaction_isolation = 'read committed';
  SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'`;

/** Failure of the database or of the connection to it. The message never contains the URL. */
export class DatabaseError extends Error {
  override name = 'DatabaseError';
}

/** One session of PostgreSQL. Queries run one after the other, in the order of the calls, and reject with DatabaseError. */
export class Database {
  readonly #socket = new Socket();
  readonly #client: pg.Client;
  #last: Promise<unknown> = Promise.resolve();
  #pending = 0;
  #heartbeat: NodeJS.Timeout | undefined;
  #lost: Error | null = null;

  /** `onEvent` is called for each notification, and when the connection is lost. */
  private constructor(url: string, onEvent: () => void) {
    // This parameter gives `sslmode` the meaning that it has for psql.
    const connectionString = `${url}${url.includes('?') ? '&' : '?'}uselibpqcompat=true`;
    this.#client = new pg.Client({
      connectionString,
      stream: () => this.#socket,
      fallback_application_name: 'gearmesh outbox',
      connectionTimeoutMillis: CONNECT_MS,
      query_timeout: QUERY_MS,
      enableChannelBinding: true,
    } as pg.ClientConfig);
    this.#client.on('notification', onEvent).on('error', (error) => {
      this.#lost ??= error;
      onEvent();
    });
  }

  static async open(url: string, signal: AbortSignal, onEvent = (): void => {}): Promise<Database> {
    let database: Database | undefined;
    try {
      database = new Database(url, onEvent);
      const client = database.#client;
      await settledWithin(client.connect(), 2 * CONNECT_MS, signal);
      signal.throwIfAborted();
      await client.query(SETTINGS);
    } catch (error) {
      if (database !== undefined) database.#socket.destroy();
      throw new DatabaseError(`cannot connect to the database: ${messageOf(error)}`);
    }
    const opened = database;
    opened.#heartbeat = setInterval(() => {
      if (opened.#pending === 0) opened.query('SELECT').catch(onEvent);
    }, HEARTBEAT_MS);
    return opened;
  }

  /** Returns the rows as arrays. */
  query<Row extends unknown[]>(text: string, values: unknown[] = []): Promise<Row[]> {
    const run = async (): Promise<Row[]> => {
      try {
        if (this.#lost !== null) throw this.#lost;
        return (await this.#client.query<Row>({ text, values, rowMode: 'array' })).rows;
      } catch (error) {
        // A later query could rely on this one.
        this.#lost ??= error as Error;
        throw new DatabaseError(`database: ${messageOf(error)}`);
      } finally {
        this.#pending--;
      }
    };
    this.#pending++;
    const result = this.#last.then(run);
    this.#last = result.catch(() => {});
    return result;
  }

  /** Ends the session, which releases its lock. Never rejects. */
  async close(): Promise<void> {
    clearInterval(this.#heartbeat);
    await settledWithin(
      this.#client.end().catch(() => {}),
      CLOSE_MS,
    );
    this.#socket.destroy();
  }
}

/** A host with several addresses fails with an AggregateError, which has no message of its own. */
function messageOf(error: unknown): string {
  const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
  return first instanceof Error ? first.message : String(first);
}
