import { type Database, DatabaseError } from './database.js';
import { LOCK_CLASS } from './lock.js';
import { jobIdOf, nonceDigitsOf, type Row } from './row.js';
import { hiddenRows } from './row-security.js';
import { LAYOUT, LAYOUT_COMMENT, ROW_BYTES } from './schema.js';

export const BATCH_ROWS = 2_000;
/** A batch ends with the row that exceeds this size. */
const BATCH_BYTES = 8 << 20;
const ERROR_CHARS_MAX = 1_000;
const ERRORS_SHOWN_MAX = 20;
const RENEWALS_KEPT = 10 * BATCH_ROWS;
const SECONDS = "date_part('epoch', coalesce(renewed_at, created_at))";

/**
 * Start of the error of a member whose unique key belongs to another job. That earlier job does its work, so the later rows of its
 * key need not wait. Another try after the end of that job would repeat the work.
 */
export const DUPLICATE_MEMBER = 'WRONG_STATE: group_id: the unique key belongs to a job outside';
/** SQL condition for a row behind which the later rows of its function and key wait. */
const BLOCKS = `error IS NOT NULL AND retry_at IS NULL AND NOT starts_with(error, '${DUPLICATE_MEMBER}')`;

/** A row that the cluster has not accepted. */
export interface Refusal {
  readonly row: Row;
  readonly error: string;
  /** Time until the next try, milliseconds. Null: the row is rejected for good. */
  readonly retryMs: number | null;
}

/** The output of `gearmesh outbox status --json`. */
export interface TableStatus {
  readonly table: string;
  /** True if a relay holds the lock of the table. */
  readonly relayActive: boolean;
  /** Number of all rows, rejected ones included. */
  readonly rows: number;
  readonly rejected: number;
  /** Age of the oldest row that is not rejected, milliseconds; 0 if there is none. */
  readonly oldestWaitingMs: number;
  /** The first rows with an error. */
  readonly errors: readonly RowError[];
}

interface RowError {
  readonly id: string;
  readonly function: string;
  readonly key: string;
  /** False: the relay tries the row again. */
  readonly rejected: boolean;
  readonly error: string;
}

/** The queries of the outbox. They identify a row by id and nonce, because a new table uses the same ids again. */
export class Table {
  readonly #database: Database;
  readonly #name: string;
  readonly lockKey: number;
  /** New job ids of the latest renewed rows, by the digits of their nonces. */
  readonly #renewals = new Map<string, string>();

  private constructor(database: Database, name: string, lockKey: number) {
    this.#database = database;
    this.#name = name;
    this.lockKey = lockKey;
  }

  /** Rejects with DatabaseError if the table is missing or has another layout. `name` must have passed `tableName`. */
  static async open(database: Database, name: string): Promise<Table> {
    const [found] = await database.query<[string | null, number]>(
      `SELECT obj_description(oid, 'pg_class'), hashtext(relnamespace || '.' || relname) & 2147483647
       FROM pg_class WHERE oid = to_regclass($1)`,
      [name],
    );
    if (found === undefined)
      throw new DatabaseError(`the table ${name} does not exist: create it with "gearmesh outbox schema"`);
    // Some migration tools drop comments.
    const layout = Number(LAYOUT_COMMENT.exec(found[0] ?? '')?.[1] ?? LAYOUT);
    if (layout !== LAYOUT)
      throw new DatabaseError(
        `the table ${name} has layout ${layout}, this release knows ${LAYOUT}: upgrade it`,
      );
    return new Table(database, name, found[1]);
  }

  hiddenRows(): Promise<string | undefined> {
    return hiddenRows(this.#database, this.#name, ['SELECT', 'UPDATE', 'DELETE']);
  }

  /** Rejects if the session cannot change rows, for example on a replica. */
  async requireWritable(): Promise<void> {
    await this.#database.query(`UPDATE ${this.#name} SET error = error WHERE false`);
    await this.#database.query(`DELETE FROM ${this.#name} WHERE false`);
  }

  /** Returns the id of the first row of each of these groups, if it is before the row `before`. */
  async firstMembers(
    groups: readonly string[],
    before: Row,
    skipped: readonly Row[],
  ): Promise<Map<string, string>> {
    return new Map(
      await this.#database.query<[string, string]>(
        `SELECT options->>'groupId', min(id) FROM ${this.#name}
         WHERE id < $2 AND options->>'groupId' = ANY ($1::text[]) AND nonce <> ALL ($3::uuid[]) GROUP BY 1`,
        [groups, before.id, column(skipped, 'nonce')],
      ),
    );
  }

  /**
   * Returns the first rows that may be submitted, without the functions `held` and the rows `skipped`. Each call starts at the
   * beginning of the table, because a row with a low id can commit late, and must precede the later rows of its key.
   */
  async read(held: readonly string[], skipped: readonly Row[]): Promise<Row[]> {
    type Columns = [
      string,
      string,
      number,
      string,
      string,
      string | null,
      Buffer | null,
      string | null,
      boolean,
    ];
    const rows = await this.#database.query<Columns>(
      `SELECT id, nonce, ${SECONDS}, function, coalesce(key, ''), payload::text, payload_bytes, options::text,
         error IS NOT NULL
       FROM (
         SELECT *, sum(${ROW_BYTES}) OVER (ORDER BY id ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS ahead
         FROM (
           SELECT * FROM ${this.#name} r
           WHERE (error IS NULL OR retry_at IS NOT NULL) AND function <> ALL ($1::text[]) AND nonce <> ALL ($2::uuid[])
             AND (coalesce(key, '') = '' OR NOT EXISTS (
               SELECT FROM ${this.#name}
               WHERE ${BLOCKS} AND function = r.function AND key = r.key AND id < r.id))
           ORDER BY id LIMIT ${BATCH_ROWS}) r) r
       WHERE coalesce(ahead, 0) < ${BATCH_BYTES} ORDER BY id`,
      [held, column(skipped, 'nonce')],
    );
    return rows.map(([id, nonce, seconds, fn, key, json, bytes, options, isRetry]) => ({
      id,
      nonce,
      seconds,
      function: fn,
      key,
      payload: json ?? bytes,
      options,
      isRetry,
    }));
  }

  async delete(rows: readonly Row[]): Promise<void> {
    if (rows.length === 0) return;
    await this.#database.query(
      `DELETE FROM ${this.#name} WHERE id = ANY ($1::bigint[]) AND nonce = ANY ($2::uuid[])`,
      [column(rows, 'id'), column(rows, 'nonce')],
    );
  }

  async record(refusals: readonly Refusal[]): Promise<void> {
    if (refusals.length === 0) return;
    const rows = refusals.map(({ row }) => row);
    await this.#database.query(
      `UPDATE ${this.#name} r SET error = u.error, retry_at = now() + u.ms * interval '1 ms'
       FROM unnest($1::bigint[], $2::uuid[], $3::text[], $4::int[]) u (id, nonce, error, ms)
       WHERE r.id = ANY ($1) AND r.id = u.id AND r.nonce = u.nonce`,
      [
        column(rows, 'id'),
        column(rows, 'nonce'),
        refusals.map(({ error }) => error.slice(0, ERROR_CHARS_MAX).replaceAll('\0', ' ')),
        refusals.map(({ retryMs }) => retryMs),
      ],
    );
  }

  /**
   * Gives the rows the current time, and thereby new job ids. Returns false if one of them was renewed or deleted since it was
   * read: its other id may have been accepted.
   */
  async renew(rows: readonly Row[]): Promise<boolean> {
    const renewed = await this.#database.query<[string, number]>(
      `UPDATE ${this.#name} r SET renewed_at = clock_timestamp()
       FROM unnest($1::bigint[], $2::uuid[], $3::float8[]) u (id, nonce, seconds)
       WHERE r.id = ANY ($1) AND r.id = u.id AND r.nonce = u.nonce AND ${SECONDS} = u.seconds
       RETURNING r.id, ${SECONDS}`,
      [column(rows, 'id'), column(rows, 'nonce'), column(rows, 'seconds')],
    );
    const times = new Map(renewed);
    for (const row of rows) row.seconds = times.get(row.id) ?? row.seconds;
    for (const jobId of rows.map(jobIdOf)) this.#renewals.set(nonceDigitsOf(jobId), jobId);
    for (const oldest of this.#renewals.keys()) {
      if (this.#renewals.size <= RENEWALS_KEPT) break;
      this.#renewals.delete(oldest);
    }
    return times.size === rows.length;
  }

  /**
   * `missing` has the id of a predecessor that the cluster does not know, for each row. Returns the rows for which another try can
   * succeed: the predecessor is an earlier row that may be submitted, or it has a new id, which is written into the row.
   */
  async followPredecessors(missing: ReadonlyMap<Row, string>): Promise<Set<Row>> {
    const rows = [...missing.keys()];
    const jobIds = [...missing.values()];
    const digits = jobIds.map(nonceDigitsOf);
    const found = await this.#database.query<[string]>(
      `UPDATE ${this.#name} r
       SET options = jsonb_set(options, '{after}', replace((options->'after')::text, u.given, u.latest)::jsonb)
       FROM unnest($1::bigint[], $2::uuid[], $3::text[], $4::text[], $5::text[]) u (id, nonce, given, latest, digits)
       WHERE r.id = ANY ($1) AND r.id = u.id AND r.nonce = u.nonce AND strpos(options->>'after', u.given) > 0
         AND (u.given <> u.latest OR u.digits IN (
           SELECT left(nonce::text, 8) || right(nonce::text, 12) FROM ${this.#name} p
           WHERE id < (SELECT max(id) FROM unnest($1::bigint[]) id) AND (error IS NULL OR retry_at IS NOT NULL) AND NOT EXISTS (
             SELECT FROM ${this.#name}
             WHERE ${BLOCKS} AND function = p.function AND key = p.key AND id < p.id)))
       RETURNING r.id`,
      [
        column(rows, 'id'),
        column(rows, 'nonce'),
        jobIds,
        digits.map((one, i) => this.#renewals.get(one) ?? jobIds[i]!),
        digits,
      ],
    );
    const ids = new Set(found.flat());
    return new Set(rows.filter(({ id }) => ids.has(id)));
  }

  async status(visibleRows: boolean): Promise<TableStatus> {
    const hidden = visibleRows ? undefined : await hiddenRows(this.#database, this.#name, ['SELECT']);
    if (hidden !== undefined) throw new DatabaseError(hidden);
    const [counts] = await this.#database.query<[number, number, number, boolean]>(
      `SET LOCAL enable_seqscan = on;
       SELECT count(*)::float8, count(*) FILTER (WHERE error IS NOT NULL AND retry_at IS NULL)::float8,
         greatest(0, date_part('epoch', clock_timestamp()) -
           date_part('epoch', min(created_at) FILTER (WHERE error IS NULL OR retry_at IS NOT NULL))),
         EXISTS (SELECT FROM pg_locks l JOIN pg_database d ON d.oid = l.database AND datname = current_database()
           WHERE locktype = 'advisory' AND granted AND classid = ${LOCK_CLASS} AND objid = $1 AND objsubid = 2)
       FROM ${this.#name}`,
      [this.lockKey],
    );
    const errors = await this.#database.query<[string, string, string, boolean, string]>(
      `SELECT id, function, coalesce(key, ''), retry_at IS NULL, error FROM ${this.#name}
       WHERE error IS NOT NULL ORDER BY retry_at IS NULL, id LIMIT ${ERRORS_SHOWN_MAX}`,
    );
    const [rows, rejected, oldestSeconds, relayActive] = counts!;
    return {
      table: this.#name,
      relayActive,
      rows,
      rejected,
      oldestWaitingMs: Math.round(oldestSeconds * 1_000),
      errors: errors.map(([id, fn, key, rejected, error]) => ({ id, function: fn, key, rejected, error })),
    };
  }
}

/** Returns an array literal of PostgreSQL. These values need no quotes. */
function column(rows: readonly Row[], name: 'id' | 'nonce' | 'seconds'): string {
  return `{${rows.map((row) => row[name]).join(',')}}`;
}
