import { randomUUID } from 'node:crypto';
import type { Client, JobInput } from '../../sdk/client/client.js';
import { isRetryable } from '../../sdk/client/connection/status.js';
import { INLINE_BYTES } from '../../sdk/client/submission/large.js';
import { CLOSE_GROUP } from '../../sdk/client/submission/outbox.js';
import { answersOf, GearmeshError } from '../../shared/model/errors.js';
import { jobIdOf, parseOptions, type Row, toJob } from './row.js';
import { DUPLICATE_MEMBER, type Refusal, type Table } from './table.js';

/** Limits of an all-or-nothing list, which must fit into one log entry. A larger row goes alone, so that it can be uploaded. */
const LIST_JOBS_MAX = 1_000;
const LIST_BYTES_MAX = INLINE_BYTES;
const JOB_BYTES = 100;
/** Wait of a deferred function, milliseconds. It is short if the cluster still accepts some of its rows. */
const RETRY_MS = 1_000;
const RETRY_SOON_MS = 100;

/** Reasons that a later try cannot avoid. */
const FINAL = new Set(['INVALID_FIELD', 'PAYLOAD_TOO_LARGE', 'NOT_FOUND', 'WRONG_STATE', 'ID_REUSED']);
const NO_PREDECESSOR = /^NOT_FOUND: after\[\d+\]: job (\w{26}) /;
/** Reasons that concern all rows. */
const OUTAGE = new Set(['TIMED_OUT', 'CONNECTION_FAILED', 'CREDENTIALS_FAILED', 'UNAUTHENTICATED']);

/** What became of a batch. Rows in neither list stay in the table unchanged. */
export interface Delivered {
  readonly accepted: Row[];
  readonly refusals: Refusal[];
  /** Failure of the cluster or the database that has ended the delivery early. */
  failure: Error | null;
}

interface Host {
  readonly client: Pick<Client, 'submitMany' | 'groups'>;
  readonly table: Pick<Table, 'renew' | 'firstMembers' | 'followPredecessors'>;
}

interface Item {
  readonly row: Row;
  job: JobInput;
  isRenewed: boolean;
}

/** Submits a batch of rows, which are in ascending order. Never rejects. */
export async function deliver(host: Host, rows: readonly Row[]): Promise<Delivered> {
  const delivered: Delivered = { accepted: [], refusals: [], failure: null };
  const byFunction = new Map<string, Row[]>();
  const closings: Row[] = [];
  for (const row of rows) {
    const others = row.options === CLOSE_GROUP ? closings : byFunction.get(row.function);
    if (others === undefined) byFunction.set(row.function, [row]);
    else others.push(row);
  }
  await Promise.all([...byFunction.values()].map((own) => new FunctionDelivery(host, delivered).run(own)));
  await deferSuccessors(host, delivered);
  if (closings.length > 0 && delivered.failure === null)
    await closeGroups(host, closings, delivered).catch((error: Error) => {
      delivered.failure = error;
    });
  return delivered;
}

/** Defers the rejected rows that wait for the job of an earlier row, because functions are submitted independently. */
async function deferSuccessors({ table }: Host, delivered: Delivered): Promise<void> {
  const missing = new Map<Row, string>();
  for (const { row, error } of delivered.refusals) {
    const jobId = NO_PREDECESSOR.exec(error)?.[1];
    if (jobId !== undefined) missing.set(row, jobId);
  }
  if (missing.size === 0) return;
  const waiting = await table.followPredecessors(missing).catch((error: Error) => {
    delivered.failure ??= error;
    return missing;
  });
  for (const [i, refusal] of delivered.refusals.entries())
    if (waiting.has(refusal.row))
      delivered.refusals[i] = {
        row: refusal.row,
        error: 'a predecessor is still in the outbox',
        retryMs: RETRY_SOON_MS,
      };
}

/** Closes the group of each row, unless the table still has an earlier row of a member. */
async function closeGroups(
  { client, table }: Host,
  rows: readonly Row[],
  delivered: Delivered,
): Promise<void> {
  const { accepted, refusals } = delivered;
  const members = await table.firstMembers(
    rows.map((row) => row.function),
    rows.at(-1)!,
    accepted,
  );
  const close = async (row: Row): Promise<unknown> => {
    const member = members.get(row.function);
    if (member !== undefined)
      return refusals.push({
        row,
        error: `the group stays open until row ${member} is accepted`,
        retryMs: RETRY_MS,
      });
    try {
      await client.groups.close(row.function, { ignoreRejected: true });
      return accepted.push(row);
    } catch (error) {
      if (!(error instanceof GearmeshError) || isOutage(error)) throw error;
      return refusals.push({ row, error: textOf(error), retryMs: isFinal(error) ? null : RETRY_MS });
    }
  };
  for (const result of await Promise.allSettled(rows.map(close)))
    if (result.status === 'rejected') throw result.reason;
}

/**
 * Submits the rows of one function. Rows whose order matters go in all-or-nothing lists, one after the other, so that no row is
 * accepted after an earlier one was refused.
 */
class FunctionDelivery {
  readonly #host: Host;
  readonly #delivered: Delivered;
  /** Id of the first rejected row of each key. */
  readonly #blocked = new Map<string, bigint>();
  /** The first row that must be tried again later. */
  #deferred: { readonly row: Row; readonly error: GearmeshError } | null = null;
  #hasAccepted = false;

  constructor(host: Host, delivered: Delivered) {
    this.#host = host;
    this.#delivered = delivered;
  }

  async run(rows: readonly Row[]): Promise<void> {
    const fail = (error: Error): void => {
      this.#delivered.failure ??= error;
    };
    const items = this.#convert(rows);
    // A refused submission also takes room in the log, so one row finds out whether a limit still holds.
    if (items[0]?.row.isRetry) await this.#submitEach(items.splice(0, 1)).catch(fail);
    if (this.#deferred === null && this.#delivered.failure === null) {
      await Promise.all([
        this.#submitEach(items.filter((item) => !needsOrder(item))).catch(fail),
        this.#submitInOrder(items.filter(needsOrder)).catch(fail),
      ]);
    }
    if (this.#deferred === null) return;
    const { row, error } = this.#deferred;
    const retryMs = this.#hasAccepted ? RETRY_SOON_MS : RETRY_MS;
    this.#delivered.refusals.push({ row, error: textOf(error), retryMs });
  }

  #convert(rows: readonly Row[]): Item[] {
    const items: Item[] = [];
    let text: string | null = null;
    let options: ReturnType<typeof parseOptions> | undefined;
    for (const row of rows) {
      try {
        if (row.options !== text) options = row.options === null ? undefined : parseOptions(row.options);
        text = row.options;
        items.push({ row, job: toJob(row, options), isRenewed: false });
      } catch (error) {
        this.#reject(row, `INVALID_FIELD: ${(error as Error).message}`);
      }
    }
    return items;
  }

  /** Submits jobs that are independent of each other. */
  async #submitEach(items: readonly Item[]): Promise<void> {
    if (items.length === 0) return;
    const results = await answersOf(this.#host.client.submitMany(items.map(({ job }) => job)));
    const stale: Item[] = [];
    let outage: GearmeshError | null = null;
    for (const [i, item] of items.entries()) {
      const result = results[i]!;
      if (!(result instanceof GearmeshError)) this.#accept(item);
      else if (isStale(item, result)) stale.push(item);
      else if (isOutage(result)) outage = result;
      else if (isFinal(result)) this.#reject(item.row, textOf(result));
      else this.#defer(item, result);
    }
    if (outage !== null) throw outage;
    if (stale.length === 0) return;
    await this.#renew(stale);
    await this.#submitEach(stale);
  }

  async #submitInOrder(items: readonly Item[]): Promise<void> {
    for (const list of listsOf(items)) if (!(await this.#submitList(list))) return;
  }

  /** Returns false if a row was deferred, so that the later rows must wait. */
  async #submitList(all: readonly Item[]): Promise<boolean> {
    const items = this.#blocked.size === 0 ? all : all.filter(({ row }) => !this.#isBlocked(row));
    if (items.length <= 1) {
      // Only a job outside a list can upload its payload.
      await this.#submitEach(items);
      return this.#deferred === null;
    }
    const error = await this.#errorOfList(items.map(({ job }) => job));
    if (error === null) {
      for (const item of items) this.#accept(item);
      return true;
    }
    const renewed = error.reason === 'ID_TOO_OLD' ? await this.#renewList(items) : null;
    if (renewed !== null) return this.#submitList(renewed);
    // The error does not name its job, so halving finds the row.
    const half = items.length >> 1;
    return (await this.#submitList(items.slice(0, half))) && this.#submitList(items.slice(half));
  }

  /** Submits an all-or-nothing list. Returns null if it is accepted, otherwise the error of its first refused job. */
  async #errorOfList(jobs: readonly JobInput[]): Promise<GearmeshError | null> {
    try {
      await this.#host.client.submitMany(jobs, { allOrNothing: true });
      return null;
    } catch (error) {
      if (error instanceof GearmeshError && !isOutage(error)) return error;
      throw error;
    }
  }

  /**
   * Renews the rows of a list at once, if all their ids are too old. Such an id cannot create a job, so it can be submitted out of
   * order to find out whether the cluster knows it. Returns the rows that remain to be submitted; null if nothing has changed.
   */
  async #renewList(items: readonly Item[]): Promise<Item[] | null> {
    // The member of a group can have an older id than other jobs.
    const old = items.filter(({ isRenewed, job }) => !isRenewed && job.groupId === undefined);
    if (old.length === 0) return null;
    // The first job has the time of the newest row. The second is always refused, so this list creates nothing.
    const probe = [Math.max(...old.map(({ row }) => row.seconds)), Infinity].map((seconds) => ({
      function: old[0]!.row.function,
      id: jobIdOf({ seconds, nonce: randomUUID() }),
    }));
    if ((await this.#errorOfList(probe))?.reason !== 'ID_TOO_OLD') return null;
    const results = await answersOf(this.#host.client.submitMany(old.map(({ job }) => job)));
    const known = new Set(old.filter((_, i) => !(results[i] instanceof GearmeshError)));
    for (const item of known) this.#accept(item);
    const stale = old.filter((item, i) => isStale(item, results[i] as GearmeshError));
    if (stale.length > 0) await this.#renew(stale);
    return stale.length + known.size === 0 ? null : items.filter((item) => !known.has(item));
  }

  /** Stores new ids for rows whose ids the cluster does not know and will never accept. */
  async #renew(items: readonly Item[]): Promise<void> {
    if (!(await this.#host.table.renew(items.map(({ row }) => row))))
      throw new Error('another session has changed rows during their submission');
    for (const item of items) {
      item.job = { ...item.job, id: jobIdOf(item.row) };
      item.isRenewed = true;
    }
  }

  #isBlocked({ key, id }: Row): boolean {
    const first = this.#blocked.get(key);
    return first !== undefined && first < BigInt(id);
  }

  #accept({ row }: Item): void {
    this.#hasAccepted = true;
    this.#delivered.accepted.push(row);
  }

  #reject(row: Row, error: string): void {
    if (row.key !== '' && !this.#isBlocked(row) && !error.startsWith(DUPLICATE_MEMBER))
      this.#blocked.set(row.key, BigInt(row.id));
    this.#delivered.refusals.push({ row, error, retryMs: null });
  }

  #defer({ row }: Item, error: GearmeshError): void {
    if (this.#deferred === null || BigInt(row.id) < BigInt(this.#deferred.row.id))
      this.#deferred = { row, error };
  }
}

/** A debounced job needs its order because the last payload wins. */
function needsOrder({ job }: Item): boolean {
  return job.key !== '' || job.debounce !== undefined || job.unique?.replace === true;
}

function* listsOf(items: readonly Item[]): Generator<Item[]> {
  let list: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    const { payload, options, key } = item.row;
    const size = JOB_BYTES + key.length + (payload?.length ?? 0) + (options?.length ?? 0);
    if (list.length === LIST_JOBS_MAX || (list.length > 0 && bytes + size > LIST_BYTES_MAX)) {
      yield list;
      list = [];
      bytes = 0;
    }
    list.push(item);
    bytes += size;
  }
  yield list;
}

function isStale({ isRenewed }: Item, { reason }: GearmeshError): boolean {
  return reason === 'ID_TOO_OLD' && !isRenewed;
}

function isOutage(error: GearmeshError): boolean {
  return OUTAGE.has(error.reason) || isRetryable(error);
}

function isFinal({ reason, retryAfterMs, metadata }: GearmeshError): boolean {
  if (reason === 'LIMIT_REACHED') return retryAfterMs === undefined;
  // An upload that a failover has lost can be repeated.
  return FINAL.has(reason) && metadata.reason !== 'BLOB_UNCOUNTED';
}

function textOf({ reason, message, violations }: GearmeshError): string {
  if (reason === 'ID_TOO_OLD' || reason === 'ID_IN_FUTURE')
    return `${reason}: the time of the row differs from the clock of the cluster: check the clock of the database`;
  const fields = violations.map(({ field, description }) => `${field}: ${description}`).join('; ');
  return `${reason}: ${(fields || message).replace(/\bjobs\[\d+\]\./g, '')}`;
}
