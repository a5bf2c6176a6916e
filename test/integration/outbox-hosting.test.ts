// @module-tag long
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type pg from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { Database } from '../../src/tools/outbox/database.js';
import { readStatus } from '../../src/tools/outbox/monitoring.js';
import { schemaSql } from '../../src/tools/outbox/schema.js';
import { parseUrl } from '../../src/tools/outbox/url.js';
import { type TestCa, TestCertificates } from '../support/certificates.js';
import { NO_PGBOUNCER, POSTGRES_PASSWORD, Postgres } from '../support/postgres.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { startRelay } from '../support/relay.js';

const { signal } = new AbortController();
let certificates: TestCertificates;
let ca: TestCa;
let cluster: RealCluster;
let postgres: Postgres;
let replica: Postgres;
let client: Client;
let db: pg.Client;

const hasRows = (sql: string, count: number, at = db) =>
  until(WAIT_MS, async () => (await at.query(`SELECT FROM ${sql}`)).rowCount === count);
const status = (url: string, table: string) => readStatus(parseUrl(url, {}), table, signal);
const both = () => postgres.url.replace('@', `@${new URL(replica.url).host},`);

function relayOf(url: string, table: string, ...flags: string[]) {
  const relay = startRelay(url, cluster.endpoints, '--table', table, '--poll', '1h', ...flags);
  onTestFinished(() => void relay.child.kill('SIGKILL'));
  return relay;
}

async function jobsOf(fn: string): Promise<number> {
  let count = 0;
  for await (const _ of client.list({ function: fn })) count++;
  return count;
}

describe.skipIf(NO_PGBOUNCER)('the outbox in a hosted database', () => {
  beforeAll(async () => {
    certificates = new TestCertificates();
    ca = await certificates.ca();
    [cluster, postgres] = await Promise.all([
      RealCluster.start({ nodes: 1 }),
      Postgres.start(await ca.node('database', { hosts: ['127.0.0.1', 'db.test'] })),
    ]);
    client = cluster.client();
    db = await postgres.connect();
    await db.query("ALTER DATABASE postgres SET default_transaction_isolation = 'repeatable read'");
    replica = await postgres.replica();
  });

  afterAll(async () => {
    await Promise.all([client.close(), db.end()]);
    await Promise.all([cluster.remove(), postgres.remove(), replica.remove()]);
    certificates.remove();
  });

  it('works through a pooler, and leaves nothing in its sessions', async () => {
    await db.query(schemaSql('pooled'));
    const url = await postgres.pooler(2);
    const relay = relayOf(url, 'pooled');
    await relay.printed('active');
    await relayOf(url, 'pooled').printed('standby');
    await db.query("INSERT INTO pooled (function) VALUES ('pooled')");
    await hasRows('pooled', 0);
    expect(await status(url, 'pooled')).toMatchObject({ relayActive: true });
    await hasRows(
      "pg_stat_activity WHERE state LIKE 'idle in%' AND query ~ 'AND CHAIN' AND backend_xmin IS NULL",
      1,
    );
    // The lock occupies one session, so the application gets the one in which all other queries ran.
    const application = await postgres.connect(url);
    const { rows } = await application.query(`SELECT name FROM pg_settings
      WHERE source = 'session' AND name !~ '^(application_name|client_encoding|transaction_)'
      UNION SELECT pg_listening_channels() UNION SELECT name FROM pg_prepared_statements
      UNION SELECT locktype FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()`);
    await application.end();
    expect(rows).toEqual([]);
    expect((await relay.stop()).stderr).not.toContain('error');
    await db.query("INSERT INTO pooled (function) VALUES ('pooled')");
    await hasRows('pooled', 0);
    expect(await jobsOf('pooled')).toBe(2);
  });

  it('works, and keeps its lock, with a role that may have one connection', async () => {
    await db.query(`${schemaSql('single')} CREATE USER single PASSWORD '${POSTGRES_PASSWORD}' CONNECTION LIMIT 1;
      GRANT SELECT, UPDATE, DELETE ON single TO single`);
    const relay = relayOf(postgres.url.replace('//app', '//single'), 'single');
    await relay.printed('active');
    await db.query("INSERT INTO single (function) VALUES ('single'), ('single')");
    await hasRows('single', 0);
    await relayOf(postgres.url, 'single').printed('standby');
    const { code, stderr } = await relay.stop();
    expect(stderr).toContain('one connection');
    expect([code, stderr.includes('error'), await jobsOf('single')]).toEqual([0, false, 2]);
  });

  it('moves the rows that a policy shows, and reports the policy unless it is intended', async () => {
    await db.query(`${schemaSql('shown')} CREATE USER acme PASSWORD '${POSTGRES_PASSWORD}'; GRANT SELECT, UPDATE, DELETE ON shown TO acme;
      ALTER TABLE shown ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON shown USING (key = current_user)`);
    const url = postgres.url.replace('//app', '//acme');
    for (const flags of [[], ['--visible-rows']]) {
      await db.query("INSERT INTO shown (function, key) VALUES ('shown', 'acme'), ('shown', 'other')");
      const relay = relayOf(url, 'shown', ...flags);
      await hasRows("shown WHERE key = 'acme'", 0);
      expect((await relay.stop()).stderr.includes('can hide rows')).toBe(flags.length === 0);
    }
    expect(await readStatus(parseUrl(url, {}), 'shown', signal, true)).toMatchObject({ rows: 0 });
    expect(await jobsOf('shown')).toBe(2);
  });

  it('takes over from a relay that freezes while it gets rows', async () => {
    await db.query(schemaSql('frozen'));
    const frozen = relayOf(postgres.url, 'frozen');
    await frozen.printed('active');
    const writer = await postgres.connect();
    await writer.query(`BEGIN; LOCK frozen;
      INSERT INTO frozen (function, payload) SELECT 'thawed', to_json(repeat('x', 200000)) FROM generate_series(1, 42)`);
    await db.query('NOTIFY gearmesh_outbox');
    await hasRows('pg_locks WHERE NOT granted', 1);
    frozen.child.kill('SIGSTOP');
    await writer.query('COMMIT').finally(() => writer.end());
    relayOf(postgres.url, 'frozen');
    await hasRows('frozen', 0);
    frozen.child.kill('SIGCONT');
    await frozen.printed('standby');
    expect(await jobsOf('thawed')).toBe(42);
  });

  it('reports row-level security that can hide rows', async () => {
    await db.query(`${schemaSql('hidden')} INSERT INTO hidden (function, key) VALUES ('hidden', 'acme');
      CREATE USER relay PASSWORD '${POSTGRES_PASSWORD}'; GRANT SELECT, UPDATE, DELETE ON hidden TO relay;
      ALTER TABLE hidden ENABLE ROW LEVEL SECURITY`);
    const url = postgres.url.replace('//app', '//relay');
    for (const [i, policy] of [
      'TO app USING (true)',
      "USING (key IS NULL OR key = current_setting('app.tenant', true))",
      "USING (key = current_setting('app.tenant'))",
    ].entries()) {
      await db.query(`CREATE POLICY p${i} ON hidden ${policy}`);
      await expect(status(url, 'hidden')).rejects.toThrow('row-level security can hide rows');
    }
    await db.query(
      "DROP POLICY p2 ON hidden; CREATE POLICY p2 ON hidden FOR SELECT USING (current_user = 'relay')",
    );
    expect(await status(url, 'hidden')).toMatchObject({ rows: 1 });
    const relay = relayOf(url, 'hidden');
    await relay.printed('from the UPDATE of the role relay');
    await db.query(/run "(.+)"/.exec(relay.stderr)![1]!);
    await hasRows('hidden', 0);
    await db.query("CREATE POLICY p3 ON hidden AS RESTRICTIVE USING (key = 'acme')");
    await expect(status(url, 'hidden')).rejects.toThrow('row-level security can hide rows');
  });

  it('connects to the same server as psql, with the same encryption, or fails as psql does', async () => {
    const sql = `SELECT concat(inet_server_port(), ssl, version, current_setting('search_path'))
      FROM pg_stat_ssl WHERE pid = pg_backend_pid()`;
    const ours = async (url: string) => {
      const database = await Database.open(parseUrl(url, {}), signal);
      return (await database.send<[string]>(sql).finally(() => database.close()))[0]![0];
    };
    const psql = async (url: string) =>
      (await promisify(execFile)('psql', ['-XwAtc', sql, url])).stdout.trim();
    const other = (await certificates.ca('other')).certFile;
    const named = (host: string) => `${postgres.url.replace('127.0.0.1', host)}?hostaddr=127.0.0.1&`;
    const strict = ['require', 'verify-ca', 'verify-full'].map((mode) => `sslmode=${mode}`);
    const urls = [
      ...[postgres.url, replica.url].flatMap((url) =>
        ['', 'sslmode=disable', 'sslmode=prefer', ...strict, 'channel_binding=require'].map(
          (one) => `${url}?${one}`,
        ),
      ),
      ...strict.flatMap((mode) => [
        `${named('db.test')}${mode}&sslrootcert=${ca.certFile}`,
        `${named('wrong.test')}${mode}&sslrootcert=${ca.certFile}`,
        `${named('db.test')}${mode}&sslrootcert=${other}`,
      ]),
      ...['read-write', 'read-only', 'primary', 'standby', 'prefer-standby'].flatMap((target) =>
        [both(), postgres.url].map((url) => `${url}?target_session_attrs=${target}`),
      ),
      `${postgres.url}?sslmode=require&sslcert=${other}&sslkey=${other}.absent`,
      `${replica.url}?sslmode=allow`,
      `${postgres.url}?ssl_max_protocol_version=TLSv1.2&options=-c%20search_path%3Dshop`,
      `${await postgres.pooler(1)}?channel_binding=require`,
    ];
    const failed = () => 'failed';
    for (const url of urls) expect(await ours(url).catch(failed), url).toBe(await psql(url).catch(failed));

    // Stricter than psql, or unknown to its older releases.
    for (const query of [
      'sslmode=allow',
      'ssl=true',
      `sslrootcert=${other}`,
      `sslmode=prefer&sslrootcert=${other}`,
    ])
      await expect(ours(`${postgres.url}?${query}`)).rejects.toThrow('certificate');
    for (const methods of ['md5', '!scram-sha-256'])
      await expect(ours(`${postgres.url}?require_auth=${methods}`)).rejects.toThrow(
        'require_auth does not allow',
      );
    expect(await ours(`${postgres.url}?require_auth=scram-sha-256`)).toContain('TLS');
  });

  it('follows a failover of the database, and repeats no job whose deletion was lost', async () => {
    await db.query(`${schemaSql('moved')} INSERT INTO moved (function) VALUES ('moved')`);
    const standby = await replica.connect();
    onTestFinished(() => standby.end());
    await hasRows('moved', 1, standby);
    await standby.query("ALTER SYSTEM SET primary_conninfo = ''");
    await standby.query('SELECT pg_reload_conf()');
    await hasRows('pg_stat_replication', 0);
    const relay = relayOf(both(), 'moved');
    await hasRows('moved', 0);
    await postgres.crash();
    await relay.printed('read-only');
    await hasRows('moved', 1, standby);
    await standby.query('SELECT pg_promote()');
    await standby.query("INSERT INTO moved (function) VALUES ('moved')");
    await hasRows('moved', 0, standby);
    expect(await jobsOf('moved')).toBe(2);
  });
});
