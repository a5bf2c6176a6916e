import type { Database } from './database.js';

/** First key of the advisory lock of the active relay: "gear" in ASCII. The second key is a hash of the table's name. */
export const LOCK_CLASS = 0x67656172;
/** Silence after which PostgreSQL frees the lock of a relay, and the relay leaves a server, milliseconds. */
const IDLE_MS = 10_000;
const HEARTBEAT_MS = 2_000;
const LIMIT_IDLE = `SET LOCAL idle_in_transaction_session_timeout = ${IDLE_MS}`;

/**
 * The lock of the active relay. It belongs to a transaction, so a pooler cannot pass it to another program. The transaction has no
 * snapshot, and delays no vacuum. Its connection should do nothing else, because no idle timeout ends a session that is sending rows.
 */
export class Lock {
  readonly #database: Database;
  readonly #keys: string;
  #heartbeat: NodeJS.Timeout | undefined;

  constructor(database: Database, key: number) {
    this.#database = database;
    this.#keys = `${LOCK_CLASS}, ${key}`;
  }

  /** Returns true if this relay now has the lock, until its connection is closed or `onLost` is called. */
  async tryTake(onLost: (error: unknown) => void): Promise<boolean> {
    const keys = this.#keys;
    const send = (sql: string) => this.#database.send<[boolean]>(sql, IDLE_MS);
    const [row] = await send(
      `BEGIN ISOLATION LEVEL READ COMMITTED; ${LIMIT_IDLE}; SELECT pg_try_advisory_xact_lock(${keys})`,
    );
    if (!row![0]) {
      await send('COMMIT');
      return false;
    }
    // Hosts limit the age of transactions.
    this.#heartbeat = setInterval(() => send(this.#renewal('')).catch(onLost), HEARTBEAT_MS);
    return true;
  }

  /** Returns the connection of the taken lock for other queries. It is always in a transaction, so it gets no notifications. */
  share(): Database {
    this.#database.transaction = (statements) => this.#renewal(statements);
    return this.#database;
  }

  /** Commits statements. A lock of the session bridges the change to the next transaction, within one message. */
  #renewal(statements: string): string {
    const keys = this.#keys;
    return `SELECT pg_advisory_lock(${keys}); ${statements}; COMMIT AND CHAIN; ${LIMIT_IDLE};
      SELECT pg_advisory_xact_lock(${keys}); SELECT pg_advisory_unlock(${keys})`;
  }

  close(): Promise<void> {
    clearInterval(this.#heartbeat);
    return this.#database.close();
  }
}
