import type { Client } from '../../sdk/client/client.js';
import { delay } from '../../sdk/client/connection/backoff.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { Database } from './database.js';
import { type Delivered, deliver } from './delivery.js';
import { Lock } from './lock.js';
import type { Row } from './row.js';
import { CHANNEL } from './schema.js';
import { BATCH_ROWS, Table } from './table.js';
import type { Parameters } from './url.js';

/** Time between two tries to become the active relay, milliseconds. */
const STANDBY_MS = 500;
/** Wait after a failure, milliseconds. It is longer than `STANDBY_MS`, so that another relay gets the table first. */
const RECONNECT_MS = 1_000;
/** Longest time between two reads behind a pooler, which passes on no notifications, milliseconds. */
const POOLED_POLL_MS = 100;
/** Time after which row-level security is checked again, milliseconds. */
const RECHECK_MS = 10_000;
/** Number of rejected rows of a batch that are logged one by one. */
const LOGGED_MAX = 10;

export interface RelayOptions {
  readonly client: Pick<Client, 'submitMany' | 'groups'>;
  /** Returns the URL of the database. It is called for each connection, so that a password can change. */
  readonly url: () => Parameters;
  readonly table: string;
  /** Longest time between two reads of the table, milliseconds. */
  readonly pollMs: number;
  /** True: row-level security is not checked. */
  readonly visibleRows?: boolean | undefined;
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

/**
 * Moves the rows of a table into the cluster. A row is deleted only after the cluster has accepted its job, and the job's id derives
 * from the row, so a second submission finds the first. The lock only saves work: two active relays would also be correct.
 */
export class Relay {
  /** Number of rows that the cluster has accepted. */
  submitted = 0;
  /** Number of sessions that have ended with a failure of the database or the cluster. */
  failures = 0;
  isActive = false;
  readonly #options: RelayOptions;
  /** Functions with a deferred row: the time of the next try by `performance.now()`, and the logged error. */
  readonly #held = new Map<string, { readonly until: number; readonly error: string }>();
  /** Aborted if rows may have been added since the last read. */
  #wake = new AbortController();
  #state = '';
  /** The latest failure, until the relay works again. */
  #failure = '';
  /** The latest report of row-level security. */
  #hidden: string | undefined;

  constructor(options: RelayOptions) {
    this.#options = options;
  }

  /** Resolves after the signal was aborted and the current batch is finished. Failures are logged and retried. */
  async run(): Promise<void> {
    const { signal, log } = this.#options;
    signal.addEventListener('abort', () => this.#wake.abort(), { once: true });
    while (!signal.aborted) {
      try {
        await this.#session();
      } catch (error) {
        if (signal.aborted) return;
        this.failures++;
        const text = `${error instanceof GearmeshError ? 'cluster: ' : ''}${(error as Error).message}`;
        if (text !== this.#failure) log(`error: ${text}; trying again`);
        this.#failure = text;
        this.#state = '';
        await delay(RECONNECT_MS, signal);
      }
    }
  }

  async #session(): Promise<void> {
    const { signal, url, log, table: name } = this.#options;
    const first = await Database.open(url(), signal);
    let lock: Lock | undefined;
    let database: Database | undefined;
    try {
      const table = await Table.open(first, name);
      await this.#checkRows(table);
      await table.requireWritable();
      lock = new Lock(first, table.lockKey);
      while (!(await lock.tryTake((error) => database?.fail(error)))) {
        this.#report(`standby: another relay has the table ${name}`);
        await delay(STANDBY_MS, signal);
        if (signal.aborted) return;
      }
      database = await first.twin(signal).catch((error: Error) => {
        signal.throwIfAborted();
        log(`warning: polling on one connection, because a second one failed: ${error.message}`);
        return lock!.share();
      });
      this.isActive = true;
      await this.#move(database, database !== first && database.ownsSession);
    } finally {
      this.isActive = false;
      await Promise.all([(lock ?? first).close(), database?.close()]);
    }
  }

  async #checkRows(table: Table): Promise<void> {
    const hidden = this.#options.visibleRows ? undefined : await table.hiddenRows();
    if (hidden !== undefined && hidden !== this.#hidden) this.#options.log(`error: ${hidden}`);
    this.#hidden = hidden;
  }

  async #move(database: Database, canListen: boolean): Promise<void> {
    const { signal, pollMs } = this.#options;
    const table = await Table.open(database, this.#options.table);
    database.onEvent = () => this.#wake.abort();
    if (canListen) await database.send(`SET idle_session_timeout = 0; LISTEN ${CHANNEL}`);
    const recheck = setInterval(
      () => this.#checkRows(table).catch((error) => database.fail(error)),
      RECHECK_MS,
    );
    try {
      while (!signal.aborted) {
        const readAt = await this.#drain(table);
        let until = performance.now() + (canListen ? pollMs : Math.min(pollMs, POOLED_POLL_MS));
        for (const [fn, hold] of this.#held) {
          if (hold.until > readAt) until = Math.min(until, hold.until);
          else this.#held.delete(fn);
        }
        if (!signal.aborted) await delay(until - performance.now(), this.#wake.signal);
      }
    } finally {
      clearInterval(recheck);
    }
  }

  /**
   * Moves batches until no row is left that may be submitted. The database deletes the previous batch and reads the next one while
   * the cluster accepts the current one. Returns the time of the last read.
   */
  async #drain(table: Table): Promise<number> {
    const { client, signal } = this.#options;
    let readAt = 0;
    const read = (skipped: readonly Row[]): Promise<Row[]> => {
      if (this.#wake.signal.aborted) this.#wake = new AbortController();
      readAt = performance.now();
      const held = [...this.#held].filter(([, { until }]) => until > readAt).map(([fn]) => fn);
      return inBackground(table.read(held, skipped));
    };
    let deleted: Promise<void> = Promise.resolve();
    for (let rows = await read([]); rows.length > 0 && !signal.aborted; ) {
      const ahead = rows.length === BATCH_ROWS ? read(rows) : null;
      const delivered = await deliver({ client, table }, rows);
      const { accepted, refusals, failure } = delivered;
      this.submitted += accepted.length;
      // After a refusal, the rows that were read ahead may have to wait.
      const next = accepted.length === rows.length ? (ahead ?? read(rows)) : null;
      deleted = inBackground(table.delete(accepted));
      if (next === null) {
        await deleted;
        await table.record(refusals);
      }
      this.#note(delivered);
      if (failure !== null) throw failure;
      rows = await (next ?? read([]));
    }
    await deleted;
    if (!signal.aborted) this.#reportActive();
    return readAt;
  }

  /** Holds deferred functions back, and logs what an operator must know. */
  #note({ accepted, refusals, failure }: Delivered): void {
    const { log } = this.#options;
    if (failure === null && accepted.length > 0) this.#reportActive();
    let rejected = 0;
    for (const { row, error, retryMs } of refusals) {
      if (retryMs === null) {
        if (++rejected <= LOGGED_MAX) log(`row ${row.id} of ${row.function} is rejected: ${error}`);
        continue;
      }
      if (this.#held.get(row.function)?.error !== error) log(`the rows of ${row.function} wait: ${error}`);
      this.#held.set(row.function, { until: performance.now() + retryMs, error });
    }
    if (rejected > LOGGED_MAX) log(`further rejected rows: ${rejected - LOGGED_MAX}`);
  }

  #reportActive(): void {
    this.#report(`active: moving the rows of ${this.#options.table}`);
  }

  #report(state: string): void {
    if (state !== this.#state) this.#options.log(state);
    this.#state = state;
    this.#failure = '';
  }
}

/** For a query that may never be awaited. If it fails, all later queries of its session fail too. */
function inBackground<T>(query: Promise<T>): Promise<T> {
  query.catch(() => {});
  return query;
}
