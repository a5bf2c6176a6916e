import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { type Client, decodeText, defineJob, type JobInfo } from '../../src/sdk/client/index.js';
import { RecordingClient } from '../../src/sdk/testing/index.js';
import { jobIdOf } from '../../src/tools/outbox/row.js';
import { schemaSql } from '../../src/tools/outbox/schema.js';
import { type TestCa, TestCertificates } from '../support/certificates.js';
import { CliProcess, gearmesh } from '../support/cli.js';
import { freePorts } from '../support/ports.js';
import { NO_POSTGRES, POSTGRES_PASSWORD, Postgres } from '../support/postgres.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { startRelay } from '../support/relay.js';
import { SecureCluster } from '../support/secure-cluster.js';

const TABLE = 'gearmesh_outbox';

let certificates: TestCertificates;
let ca: TestCa;
let cluster: RealCluster;
let postgres: Postgres;
let client: Client;
let db: pg.Client;

const query = async (sql: string, values?: unknown[]) => (await db.query(sql, values)).rows;
const left = (table: string) => query(`SELECT payload, error FROM ${table} ORDER BY id`);
const holds = (count: number, table = TABLE) =>
  until(WAIT_MS, async () => (await left(table)).length === count);
const outbox = (url: string, ...args: string[]) =>
  new CliProcess(['outbox', ...args], { environment: { GEARMESH_OUTBOX_URL: url } }).ended;

async function jobsOf(fn: string): Promise<JobInfo[]> {
  const jobs: JobInfo[] = [];
  for await (const job of client.list({ function: fn, view: 'full', pageSize: 1_000 })) jobs.push(job);
  return jobs;
}
const payloadsOf = async (fn: string) =>
  (await jobsOf(fn)).map(({ payload }) => JSON.parse(decodeText(payload)));
const range = (count: number) => Array.from({ length: count }, (_, i) => i + 1);

/** Starts a relay that ends with the test. */
function relayOf(table: string, ...flags: string[]): CliProcess {
  const relay = startRelay(postgres.url, cluster.endpoints, '--table', table, ...flags);
  onTestFinished(() => void relay.child.kill('SIGKILL'));
  return relay;
}

/** Runs `action` while the rows of a table cannot be deleted or changed. */
async function whileLocked(table: string, action: () => Promise<void>): Promise<void> {
  const session = await postgres.connect();
  await session.query(`BEGIN; SELECT FROM ${table} FOR UPDATE`);
  await action().finally(() => session.end());
}

const WAITING = "FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
const relayWaits = () => until(WAIT_MS, async () => (await query(`SELECT ${WAITING}`)).length > 0);

describe.skipIf(NO_POSTGRES)('the outbox', () => {
  let shared: CliProcess;

  beforeAll(async () => {
    certificates = new TestCertificates();
    ca = await certificates.ca();
    [cluster, postgres] = await Promise.all([
      RealCluster.start({ nodes: 1 }),
      Postgres.start(await ca.node('database', { hosts: ['127.0.0.1'] })),
    ]);
    client = cluster.client();
    db = await postgres.connect();
    const { stdout } = await gearmesh(['outbox', 'schema']);
    await db.query(stdout + stdout);
    // With this interval, only a notification wakes the relay.
    shared = startRelay(postgres.url, cluster.endpoints, '--poll', '1h');
    await shared.printed('active');
  });

  afterAll(async () => {
    const stopped = await shared.stop();
    await Promise.all([client.close(), db.end()]);
    await Promise.all([cluster.remove(), postgres.remove()]);
    certificates.remove();
    expect(stopped).toMatchObject({ code: 0, stderr: expect.not.stringContaining('error:') });
  });

  it('turns columns and options into the fields of a job', async () => {
    const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
    await query(`INSERT INTO ${TABLE} (function, payload, payload_bytes, key, options) VALUES
      ('fields', '{"big": 12345678901234567890, "text": "ä\\u0000"}', NULL, NULL, NULL),
      ('fields', NULL, NULL, NULL, NULL),
      ('fields', NULL, '\\x00ff', 'acme', jsonb_build_object('priority', 'high', 'traceparent', '${traceparent}',
        'metadata', '{"a": "b"}'::jsonb, 'runAt', '2031-01-01 12:00+01'::timestamptz))`);
    await holds(0);
    const [json, empty, bytes] = await jobsOf('fields');
    expect(decodeText(json!.payload)).toBe('{"big": 12345678901234567890, "text": "ä\\u0000"}');
    expect(json).toMatchObject({ contentType: 'application/json', key: '' });
    expect(empty).toMatchObject({ payloadSize: 0, contentType: '' });
    expect([...bytes!.payload]).toEqual([0, 255]);
    expect(bytes).toMatchObject({ key: 'acme', priority: 'high', traceparent, metadata: { a: 'b' } });
    expect(bytes).toMatchObject({ state: 'scheduled', dueAt: new Date('2031-01-01T11:00Z') });
  });

  it('gives the job of a committed transaction the same fields as a direct submission, and a rollback none', async () => {
    const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
    const traced = cluster.client().use((job, next) => {
      job.traceparent = traceparent;
      job.metadata.request = '7';
      return next();
    });
    onTestFinished(() => traced.close());
    const defined = (name: string) =>
      defineJob(name, {
        input: z.object({ tenant: z.string() }).refine(async () => true),
        key: (input) => input.tenant,
        retry: { multiplier: 3 },
      });
    const payloads = [undefined, null, '', 'text', new Uint8Array([0, 255]), { text: "ä'\0" }];
    const options = { startDeadline: new Date('2040-01-01'), priority: 'low', key: 'acme' } as const;
    await traced.submit(defined('direct'), { tenant: 'acme' });
    for (const payload of payloads) await traced.submit('direct', payload, options);
    for (const end of ['ROLLBACK', 'COMMIT']) {
      await db.query('BEGIN');
      await traced.submitInTransaction(db, defined('relayed'), { tenant: 'acme' });
      for (const payload of payloads) await traced.submitInTransaction(db, 'relayed', payload, options);
      await db.query(end);
    }
    await holds(0);
    const fieldsOf = async (fn: string) =>
      (await jobsOf(fn)).map(
        ({ payload, contentType, key, priority, metadata, traceparent, retry, startDeadline }) => [
          payload,
          contentType,
          key,
          priority,
          metadata,
          traceparent,
          retry,
          startDeadline,
        ],
      );
    expect(await fieldsOf('relayed')).toEqual(await fieldsOf('direct'));
    expect((await jobsOf('relayed'))[0]).toMatchObject({
      traceparent,
      retry: { maxAttempts: 36, multiplier: 3 },
    });
  });

  it('lets a RecordingClient record the job of a transaction', async () => {
    const recording = new RecordingClient();
    await recording.submitInTransaction({ query: async () => {} }, 'mail', { to: 'ada' }, { key: 'acme' });
    expect(recording.submitted('mail')).toMatchObject([{ input: { to: 'ada' }, key: 'acme' }]);
  });

  it('refuses a pool, a connection without a transaction, and a transaction that ends during the call', async () => {
    const table = 'untouched';
    await db.query(schemaSql(table));
    const pool = new pg.Pool({ connectionString: postgres.url });
    onTestFinished(() => pool.end());
    const ending = {
      query: (text: string, values: unknown[]) => db.query(text, values).finally(() => db.query('ROLLBACK')),
    };
    const refused = { reason: 'INVALID_FIELD', message: expect.stringContaining('has no open transaction') };
    for (const connection of [pool, db, ending]) {
      if (connection === ending) await db.query('BEGIN');
      await expect(client.submitInTransaction(connection, 'f', 1, { table })).rejects.toMatchObject(refused);
      await expect(client.groups.closeInTransaction(connection, 'g', { table })).rejects.toMatchObject(
        refused,
      );
    }
    expect(await query(`SELECT FROM ${table}`)).toEqual([]);
  });

  it('rejects an invalid job before its insertion', async () => {
    const never = { query: () => expect.unreachable() };
    const mail = defineJob('mail', { input: z.object({ to: z.string() }) });
    const calls: [() => Promise<void>, string][] = [
      // @ts-expect-error: the input has the wrong type
      [() => client.submitInTransaction(never, mail, { to: 1 }), 'input.to'],
      // @ts-expect-error: the relay sets the id
      [() => client.submitInTransaction(never, 'mail', {}, { id: 'x' }), 'options.id: unknown field'],
      [() => client.submitInTransaction(never, 'mail', {}, { table: 'a; b' }), 'table: expected'],
      [() => client.submitInTransaction(never, 'mail', {}, { groupId: '' }), 'groupId: expected'],
      [
        () => client.submitInTransaction(never, 'mail', {}, { runTimeoutMs: -1 }),
        'runTimeoutMs: expected 0 to',
      ],
      [() => client.submitInTransaction(never, 'mail', {}, { uniqueKey: '\0' }), 'uniqueKey: expected valid'],
      [() => client.submitInTransaction(never, 'mail', Buffer.alloc(16 << 20)), 'payload: expected at most'],
      [() => client.submitInTransaction({} as never, 'mail'), 'connection: expected'],
    ];
    for (const [call, message] of calls)
      await expect(call()).rejects.toMatchObject({
        reason: 'INVALID_FIELD',
        message: expect.stringContaining(message),
      });
    await expect(client.submitInTransaction(db, 'mail', {}, { table: 'none' })).rejects.toMatchObject({
      code: '42P01',
    });
  });

  it('keeps the order of a key over several batches, and around payloads that need an upload', async () => {
    await query(`INSERT INTO ${TABLE} (function, key, payload)
      SELECT 'ordered', 'k', to_json(n) FROM generate_series(1, 4500) n`);
    await query(`INSERT INTO ${TABLE} (function, key, payload_bytes)
      SELECT 'large', 'k', repeat('x', n)::bytea FROM unnest('{1, 5000000, 2, 6000000, 3}'::int[]) n`);
    await holds(0);
    expect(await payloadsOf('ordered')).toEqual(range(4_500));
    expect((await jobsOf('large')).map((job) => job.payloadSize)).toEqual([1, 5e6, 2, 6e6, 3]);
  });

  it('keeps a rejected row with its error, and blocks only the later rows of its key', async () => {
    await db.query(schemaSql('rejected'));
    await query(`INSERT INTO rejected (function, key, payload, options) VALUES
      ('mixed', 'a', '1', NULL), ('mixed', 'a', '2', '{"groupId": "missing"}'), ('mixed', 'a', '3', NULL),
      ('mixed', 'b', '4', NULL), ('mixed', 'b', '5', '{"delay": 5}'), ('mixed', 'b', '6', NULL),
      ('mixed', 'c', '7', '{"runTimeoutMs": -1}'), ('mixed', 'd', '8', NULL),
      ('mixed', NULL, '9', '{"uniqueKey": 9}'), ('mixed', NULL, '10', NULL), ('other', 'a', '11', NULL)`);
    const [port] = await freePorts(1);
    relayOf('rejected', '--poll', '50ms', '--listen-metrics', `127.0.0.1:${port}`);
    await holds(6, 'rejected');
    await query(
      `INSERT INTO rejected (function, key, payload) VALUES ('mixed', 'a', '12'), ('mixed', NULL, '13')`,
    );
    await holds(7, 'rejected');
    expect(await left('rejected')).toEqual([
      { payload: 2, error: expect.stringMatching(/^NOT_FOUND: .*group/) },
      { payload: 3, error: null },
      { payload: 5, error: 'INVALID_FIELD: options.delay: unknown field: did you mean delayMs?' },
      { payload: 6, error: null },
      { payload: 7, error: expect.stringMatching(/^INVALID_FIELD: run_timeout: /) },
      { payload: 9, error: 'INVALID_FIELD: options.uniqueKey: expected a string' },
      { payload: 12, error: null },
    ]);
    expect(await payloadsOf('other')).toEqual([11]);

    const status = JSON.parse((await outbox(postgres.url, 'status', '--table', 'rejected', '--json')).stdout);
    expect(status).toMatchObject({ relayActive: true, rows: 7, rejected: 4 });
    expect(status.errors[0]).toMatchObject({ id: '2', function: 'mixed', key: 'a', rejected: true });
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    for (const line of ['active 1', 'submitted_total 6', 'database_up 1', 'rows 7', 'rejected_rows 4'])
      expect(metrics).toContain(`\ngearmesh_outbox_${line}\n`);

    // One statement, so that the relay finds both keys free at once.
    await query(`WITH repaired AS (UPDATE rejected SET options = NULL, error = NULL WHERE id = 2)
      DELETE FROM rejected WHERE error IS NOT NULL AND id <> 2`);
    await holds(0, 'rejected');
    expect(await payloadsOf('mixed')).toEqual([10, 1, 4, 8, 13].concat(2, 3, 6, 12));
  });

  it('moves the rows of other functions while one has reached a limit', async () => {
    await client.queues.limit('full', { normal: 10 });
    await query(`INSERT INTO ${TABLE} (function, key, payload)
      SELECT 'full', 'k', to_json(n) FROM generate_series(1, 2500) n`);
    await query(`INSERT INTO ${TABLE} (function, payload) VALUES ('free', '1')`);
    await holds(2_490);
    expect(await payloadsOf('free')).toEqual([1]);
    expect((await left(TABLE))[0]).toEqual({ payload: 11, error: expect.stringMatching(/^LIMIT_REACHED/) });
    await client.queues.limit('full', { normal: 0 });
    await holds(0);
    expect(await payloadsOf('full')).toEqual(range(2_500));
  });

  it('repeats no job after a relay has died between submission and deletion', async () => {
    await db.query(schemaSql('twice'));
    const debounce = '{"debounce": {"key": "d", "ms": 3600000}}';
    await query(`INSERT INTO twice (function, payload, options) VALUES ('plain', '1', NULL),
      ('uploaded', to_json(repeat('x', 2000000)), NULL),
      ('unique', '1', '{"uniqueKey": "u"}'), ('unique', '2', '{"uniqueKey": "u"}'),
      ('debounced', '1', '${debounce}'), ('debounced', '2', '${debounce}')`);
    await whileLocked('twice', async () => {
      const first = relayOf('twice');
      await relayWaits();
      first.child.kill('SIGKILL');
      await query(`SELECT pg_terminate_backend(pid, ${WAIT_MS}) ${WAITING}`);
      // The unique keys alone would now let the rows create or change a job.
      await client.cancelMany({ function: 'unique' });
      await client.deleteMany({ function: 'unique' });
      await client.submit('debounced', 3, { debounce: { key: 'd', ms: 3_600_000 } });
    });
    await holds(6, 'twice');
    relayOf('twice');
    await holds(0, 'twice');
    expect(await Promise.all(['plain', 'unique', 'debounced'].map(payloadsOf))).toEqual([[1], [], [3]]);
    expect(await jobsOf('uploaded')).toHaveLength(1);
  });

  it('does not confuse the rows of a table that starts its ids again', async () => {
    await db.query(schemaSql('again'));
    const insert = "INSERT INTO again (function, payload, created_at) VALUES ('again', '1', $1)";
    const now = new Date();
    await query(insert, [now]);
    relayOf('again');
    await holds(0, 'again');
    await query('TRUNCATE again RESTART IDENTITY');
    await query(insert, [now]);
    await holds(0, 'again');
    expect(await payloadsOf('again')).toEqual([1, 1]);
  });

  it('gives rows from before the dedupe window new ids, unless the cluster has their jobs', async () => {
    await db.query(`${schemaSql('aged')} CREATE TABLE renewals ();
      CREATE FUNCTION count_it() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO renewals DEFAULT VALUES; RETURN NULL; END';
      CREATE TRIGGER count_it AFTER UPDATE OF renewed_at ON aged EXECUTE FUNCTION count_it()`);
    const insert = (from: number, to: number, age: string) =>
      query(`INSERT INTO aged (function, key, payload, created_at)
        SELECT f, k, to_json(n), now() - interval '${age}' FROM generate_series(${from}, ${to}) n,
          (VALUES ('aged-keyed', 'k'), ('aged-plain', NULL)) v (f, k) ORDER BY n
        RETURNING function, key, payload, nonce, date_part('epoch', created_at) AS seconds`);
    // A relay has submitted the first rows, and has died.
    for (const row of await insert(1, 2, '2 min'))
      await client.submit(row.function, row.payload, { id: jobIdOf(row), key: row.key ?? '' });
    await insert(3, 500, '90 s');
    await insert(501, 600, '0 s');
    await client.cluster.changeSettings({ dedupeWindowMs: 60_000 });
    relayOf('aged');
    await holds(0, 'aged');
    expect(await payloadsOf('aged-keyed')).toEqual(range(600));
    expect((await payloadsOf('aged-plain')).sort((a, b) => a - b)).toEqual(range(600));
    expect((await query('SELECT FROM renewals')).length).toBeLessThan(20);
  });

  it('waits for its table, and leaves it to another relay if it cannot reach the cluster', async () => {
    const [port] = await freePorts(1);
    const cutOff = startRelay(
      postgres.url,
      [`127.0.0.1:${port}`],
      '--table',
      'shop.late',
      '--timeout',
      '200ms',
    );
    onTestFinished(() => void cutOff.child.kill('SIGKILL'));
    await cutOff.printed('the table shop.late does not exist');
    await db.query(`CREATE SCHEMA shop; ${schemaSql('shop.late')} DROP TRIGGER wake_relay ON shop.late`);
    await cutOff.printed('active');
    await relayOf('shop.late').printed('standby');
    await query("INSERT INTO shop.late (function) VALUES ('late')");
    await holds(0, 'shop.late');
    expect(await cutOff.stop()).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('error: cluster: '),
    });
    expect(await jobsOf('late')).toHaveLength(1);
  });

  it('closes a group only after the members that are in the table', async () => {
    const table = 'members';
    await db.query(schemaSql(table));
    const [direct, relayed] = [
      (await client.groups.create()).id,
      (await client.groups.create({ id: "o'\\$1" })).id,
    ];
    await client.submit('member', 0, { groupId: direct });
    await db.query('BEGIN');
    for (const groupId of [direct, relayed])
      await client.submitInTransaction(db, 'member', 1, { table, groupId });
    await query("INSERT INTO members (function, options) VALUES ('member', $1)", [
      { groupId: relayed, delay: 1 },
    ]);
    await client.groups.closeInTransaction(db, relayed, { table });
    await db.query('COMMIT');
    await expect(client.groups.close(direct, { timeoutMs: 50 })).rejects.toThrow(
      'not arrived from the outbox: 1',
    );

    const relay = relayOf(table);
    expect(await client.groups.close(direct, { timeoutMs: WAIT_MS })).toMatchObject({ counts: { jobs: 2 } });
    await relay.printed('the group stays open until row 3 is accepted');
    expect(await client.groups.get(relayed)).toMatchObject({ state: 'open', counts: { jobs: 1 } });
    await query("UPDATE members SET options = options - 'delay', error = NULL WHERE id = 3");
    await holds(0, table);
    expect(await client.groups.get(relayed)).toMatchObject({ state: 'closed', counts: { jobs: 2 } });
    expect(relay.stderr).not.toContain('error:');
  });

  it('accepts a member whose unique key belongs to another job', async () => {
    const row = { table: 'duplicates', key: 'acme' };
    await db.query(schemaSql(row.table));
    const { id: groupId } = await client.groups.create();
    await db.query('BEGIN');
    await client.submitInTransaction(db, 'invoice', 1, { ...row, uniqueKey: 'u' });
    await client.submitInTransaction(db, 'invoice', 2, { ...row, uniqueKey: 'u', groupId });
    await client.submitInTransaction(db, 'invoice', 3, row);
    await db.query('COMMIT');
    relayOf(row.table);
    await holds(0, row.table);
    expect(await payloadsOf('invoice')).toEqual([1, 3]);
    expect((await client.groups.get(groupId)).counts).toMatchObject({ live: 1, coalesced: 1 });
  });

  it('needs only the documented privileges, and defers a function without permission', async () => {
    const secure = await SecureCluster.start({ nodes: 1 });
    onTestFinished(() => secure.remove());
    const permit = (fn: string) => [{ role: 'submitter', namespace: 'default', function: fn } as const];
    const tokenFile = certificates.write('token', await secure.token('relay', permit('allowed')));
    await db.query(`${schemaSql('guarded')}
      CREATE ROLE writer; GRANT INSERT ON guarded TO writer;
      CREATE USER relay PASSWORD '${POSTGRES_PASSWORD}'; GRANT SELECT, UPDATE, DELETE ON guarded TO relay`);
    await db.query('BEGIN; SET LOCAL ROLE writer');
    for (const fn of ['denied', 'denied', 'allowed', 'allowed'])
      await client.submitInTransaction(db, fn, 1, { table: 'guarded', key: 'k', idempotencyKey: 'i' });
    await db.query('COMMIT');
    const flags = ['--table', 'guarded', '--tls-ca', secure.ca.certFile, '--token-file', tokenFile];
    const relay = startRelay(postgres.url.replace('//app', '//relay'), secure.cluster.endpoints, ...flags);
    onTestFinished(() => void relay.child.kill('SIGKILL'));
    await relay.printed('the rows of denied wait: PERMISSION_DENIED');
    await holds(2, 'guarded');
    await secure.grant('token:relay', permit('denied'));
    await holds(0, 'guarded');
  });

  it('deletes the rows of its current batch before SIGTERM ends it', async () => {
    await db.query(`${schemaSql('stopped')} INSERT INTO stopped (function) VALUES ('stopped')`);
    let ended!: CliProcess['ended'];
    await whileLocked('stopped', async () => {
      const relay = relayOf('stopped');
      await relayWaits();
      ended = relay.stop();
    });
    expect(await ended).toMatchObject({ code: 0, stderr: expect.stringContaining('submitted rows: 1') });
    expect(await left('stopped')).toEqual([]);
  });

  it('checks the certificate of the database', async () => {
    const verified = `${postgres.url}?sslmode=verify-full&sslrootcert=`;
    const other = await certificates.ca('other');
    const [good, untrusted, misnamed] = await Promise.all([
      outbox(verified + ca.certFile, 'status'),
      outbox(verified + other.certFile, 'status'),
      outbox(verified.replace('127.0.0.1', 'localhost') + ca.certFile, 'status'),
    ]);
    expect(good).toEqual({ code: 0, stdout: 'relay     active\nwaiting   0\nrejected  0\n', stderr: '' });
    expect(untrusted).toMatchObject({ code: 1, stderr: expect.stringContaining('certificate') });
    expect(misnamed).toMatchObject({ code: 1, stderr: expect.stringContaining('does not match') });
  });

  it('reports bad input without the URL', async () => {
    await db.query(`${schemaSql('newer')} COMMENT ON TABLE newer IS 'gearmesh outbox, layout 2'`);
    const { url } = postgres;
    const cases: [url: string, args: string[], code: number, message: string][] = [
      ['', ['relay'], 2, 'set GEARMESH_OUTBOX_URL'],
      [url.replace('app:', 'app:1/'), ['relay'], 2, 'GEARMESH_OUTBOX_URL: expected postgres://'],
      ['', ['relay', '--url-file', url], 2, '--url-file: expected the path'],
      [url.replace('@', 'x@'), ['status'], 1, 'password authentication failed'],
      [
        '',
        ['status', '--table', 'newer', '--url-file', certificates.write('url', `${url}\n`)],
        1,
        'has layout 2',
      ],
      ['', ['schema', '--table', 'a;b'], 2, 'Expected NAME or SCHEMA.NAME'],
    ];
    for (const [given, args, code, message] of cases) {
      const result = await outbox(given, ...args);
      expect(result).toMatchObject({ code, stderr: expect.stringContaining(message) });
      expect(result.stderr).not.toContain(POSTGRES_PASSWORD);
    }
  });
});
