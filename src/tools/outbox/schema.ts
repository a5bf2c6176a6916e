import { ROW_BYTES_MAX } from '../../sdk/client/submission/row-limits.js';

/** Version of the table's layout. The comment of the table holds it. */
export const LAYOUT = 1;
export const LAYOUT_COMMENT = /^gearmesh outbox, layout (\d+)/;
/** Channel on which the trigger announces new rows. All tables of a database share it. */
export const CHANNEL = 'gearmesh_outbox';

/** SQL for the size of a row's large columns, bytes. They are stored uncompressed, so this does not read them. */
export const ROW_BYTES = ['payload', 'payload_bytes', 'options']
  .map((column) => `coalesce(pg_column_size(${column}), 0)`)
  .join(' + ');

/** Returns the SQL that creates the table. It changes nothing if the table exists. `table` must have passed `tableName`. */
export function schemaSql(table: string): string {
  const name = table.split('.').at(-1)!;
  return `CREATE TABLE IF NOT EXISTS ${table} (
  -- Set by the application. Only the function is required.
  function      text NOT NULL,
  payload       json,
  payload_bytes bytea,
  key           text,
  options       jsonb,
  -- Set by PostgreSQL and the relay.
  id            bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  nonce         uuid NOT NULL DEFAULT gen_random_uuid(),
  created_at    timestamptz NOT NULL DEFAULT clock_timestamp(),
  renewed_at    timestamptz,
  error         text,
  retry_at      timestamptz,
  CONSTRAINT function_has_1_to_255_bytes CHECK (octet_length(function) BETWEEN 1 AND 255),
  CONSTRAINT key_has_at_most_255_bytes CHECK (octet_length(key) <= 255),
  CONSTRAINT payload_or_payload_bytes CHECK (payload IS NULL OR payload_bytes IS NULL),
  CONSTRAINT options_is_an_object CHECK (jsonb_typeof(options) = 'object'),
  CONSTRAINT row_has_at_most_16_mib CHECK (
    ${ROW_BYTES} <= ${ROW_BYTES_MAX})
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000, vacuum_truncate = false);

COMMENT ON TABLE ${table} IS 'gearmesh outbox, layout ${LAYOUT}';

ALTER TABLE ${table}
  ALTER payload SET STORAGE EXTERNAL, ALTER payload_bytes SET STORAGE EXTERNAL, ALTER options SET STORAGE EXTERNAL;

CREATE INDEX IF NOT EXISTS ${name}_errors ON ${table} (function, key, id) WHERE error IS NOT NULL;

CREATE OR REPLACE FUNCTION ${table}_notify() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN NOTIFY ${CHANNEL}; RETURN NULL; END';

CREATE OR REPLACE TRIGGER wake_relay AFTER INSERT ON ${table}
  FOR EACH STATEMENT EXECUTE FUNCTION ${table}_notify();`;
}
