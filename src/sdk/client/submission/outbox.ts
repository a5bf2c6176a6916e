/** Writes a job into the table of the outbox. `src/tools/outbox` creates and reads that table. */
import type { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import { converted, invalidValue } from '../../../shared/model/jobs/convert.js';
import { JOB_OPTIONS, type Known } from '../../../shared/model/known-options.js';
import { decodeText, JSON_TYPE } from '../../../shared/model/payload.js';
import type { JobOptions } from '../../../shared/model/types.js';
import { checkLimits, checkName, ROW_BYTES_MAX } from './row-limits.js';

export const OUTBOX_TABLE = 'gearmesh_outbox';
/** The options, as `jsonb` prints them, of a row that is no job. It closes the group whose id is in the column `function`. */
export const CLOSE_GROUP = '{"closeGroup": true}';
const NO_TRANSACTION =
  'connection: has no open transaction; pass the connection that has run BEGIN, not a pool';
/** SQLSTATE of a failed cast. */
const INVALID_TEXT = '22P02';

/** Connection to PostgreSQL with an open transaction, such as a client of `pg` after `BEGIN`. All values are strings or null. */
export interface SqlConnection {
  query(text: string, values: (string | null)[]): PromiseLike<unknown>;
}

/** Options of `client.submitInTransaction`. */
export interface OutboxOptions extends Omit<JobOptions, 'id'> {
  /** Name of the table, optionally with its schema. Default `gearmesh_outbox`. */
  readonly table?: string;
}

const { id: _id, ...ROW_OPTIONS } = JOB_OPTIONS;
export const OUTBOX_OPTIONS: Known<OutboxOptions> = { ...ROW_OPTIONS, table: true };

/** Returns the name of an outbox, which needs no quotes in SQL and leaves room for the name of its index. Throws TypeError. */
export function tableName(name: unknown): string {
  if (typeof name === 'string' && /^([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,49}$/.test(name)) return name;
  throw new TypeError(
    'table: expected NAME or SCHEMA.NAME of a-z, 0-9 and "_", with a NAME of up to 50 characters',
  );
}

/** What a row needs beyond the converted job. */
export interface RowDraft {
  readonly table: string;
  /** True if the payload was written as JSON. */
  readonly isJson: boolean;
  /** Options of the job, with the defaults of its definition. */
  readonly options: JobOptions & { readonly longRetry?: true };
}

/** Inserts the row of a job. `spec` has passed the middleware. Rejects with INVALID_FIELD, or the error of the connection. */
export async function insertRow(connection: SqlConnection, spec: JobSpec, draft: RowDraft): Promise<void> {
  const { table, isJson } = draft;
  const { payload, contentType, metadata, traceparent } = spec;
  const hasJson = isJson && payload.length > 0;
  const options = JSON.stringify({
    ...draft.options,
    key: undefined,
    cost: undefined,
    contentType: contentType === (hasJson ? JSON_TYPE : '') ? undefined : contentType,
    metadata: Object.keys(metadata).length === 0 ? undefined : metadata,
    traceparent: traceparent || undefined,
  });
  converted(() => {
    checkLimits(spec);
    if (payload.length + Buffer.byteLength(options) > ROW_BYTES_MAX)
      throw new RangeError(
        `payload: expected at most ${ROW_BYTES_MAX} bytes in a row of the outbox; use submit`,
      );
  });
  await insert(connection, table, [
    spec.function,
    spec.key ?? null,
    hasJson ? decodeText(payload) : null,
    hasJson || payload.length === 0 ? null : Buffer.from(payload).toString('base64'),
    options === '{}' ? null : options,
  ]);
}

/** Inserts the row that closes a group. */
export async function insertClosing(
  connection: SqlConnection,
  groupId: string,
  table = OUTBOX_TABLE,
): Promise<void> {
  converted(() => {
    checkConnection(connection);
    checkName('groupId', groupId);
    tableName(table);
  });
  await insert(connection, table, [groupId, null, null, null, CLOSE_GROUP]);
}

export function checkConnection(connection: SqlConnection): void {
  if (typeof connection?.query !== 'function')
    throw new TypeError('connection: expected an object with the method query(text, values)');
}

/**
 * The first statement sets a variable that ends with its transaction. Without that variable, the insertion fails by casting
 * `NO_TRANSACTION`. PostgreSQL thus refuses a pool of any library, and a transaction that has ended between the two statements.
 */
async function insert(connection: SqlConnection, table: string, values: (string | null)[]): Promise<void> {
  await connection.query("SELECT set_config('gearmesh.in_transaction', 'on', true)", []);
  try {
    // The values are declared as text, because some drivers would encode a parameter of the type json once more.
    await connection.query(
      `INSERT INTO ${table} (function, key, payload, payload_bytes, options) ` +
        "SELECT $1::text, $2::text, $3::text::json, decode($4::text, 'base64'), $5::text::jsonb " +
        `WHERE coalesce(nullif(current_setting('gearmesh.in_transaction', true), ''), '${NO_TRANSACTION}')::boolean`,
      values,
    );
  } catch (error) {
    const { code, message } = Object(error);
    const isOutside = code === INVALID_TEXT && String(message).includes(NO_TRANSACTION);
    throw isOutside ? invalidValue(new TypeError(NO_TRANSACTION)) : error;
  }
}
