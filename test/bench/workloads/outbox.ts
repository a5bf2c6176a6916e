import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { Worker } from '../../../src/sdk/worker/index.js';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { schemaSql } from '../../../src/tools/outbox/schema.js';
import { NO_POSTGRES, Postgres } from '../../support/postgres.js';
import { startRelay } from '../../support/relay.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { percentile, sorted } from '../gauge.js';

/** Rows of one statement, which is one transaction. */
const BATCH = 1_000;
const KEYS = 100;
const PAYLOAD = JSON.stringify({ text: 'x'.repeat(89) });
/** Pause before each single row, so that it finds an idle relay, milliseconds. */
const PAUSE_MS = 5;
const POLL_MS = 10;

/** Compares the rate of a relay with that of batched inserts into its table, and measures the time from commit to start (W23). */
export async function outbox({ report, options }: Context): Promise<void> {
  if (NO_POSTGRES) {
    process.stderr.write('W23 is skipped: PostgreSQL is not installed\n');
    return;
  }
  const cluster = await startCluster({ nodeFlags: ENGINE_FLAGS });
  const postgres = await Postgres.start();
  const db = await postgres.connect();
  await db.query(schemaSql('gearmesh_outbox'));
  const relay = startRelay(postgres.url, cluster.endpoints);
  const kill = (): void => {
    relay.child.kill('SIGKILL');
    void postgres.crash();
  };
  process.once('exit', kill);
  const client = cluster.client();
  try {
    await relay.printed('active');
    const batches = Math.ceil(options.scale / 4 / BATCH);
    const measure = async (fn: string, count: number, keys: number) => {
      const found = await rates(db, fn, count, keys);
      const queued = (await client.queues.get(fn)).waiting.normal;
      if (queued !== count * BATCH) throw new Error(`${count * BATCH} rows became ${queued} jobs`);
      await client.queues.purge(fn);
      return found;
    };
    await measure('warmup', Math.ceil(batches / 5), 0);
    const times = sorted(await startTimes(db, cluster.endpoints, options.seconds));
    const plain = await measure('plain', batches, 0);
    const keyed = await measure('keyed', batches, KEYS);
    const [p50, p99] = [percentile(times, 50), percentile(times, 99)];
    const text = ({ relayed, inserted }: typeof plain): string =>
      `${relayed.toFixed(0)} rows/s, ${(relayed / inserted).toFixed(2)} × the ${inserted.toFixed(0)}/s of inserts`;
    report.add(
      'W23',
      `the relay moves ${text(plain)}; with ${KEYS} keys ${text(keyed)}; ` +
        `commit to start: p50 ${p50.toFixed(1)} ms, p99 ${p99.toFixed(1)} ms`,
      {
        perSecond: plain.relayed,
        insertsPerSecond: plain.inserted,
        ratio: plain.relayed / plain.inserted,
        keyedRatio: keyed.relayed / keyed.inserted,
        p50,
        p99,
      },
    );
  } finally {
    process.off('exit', kill);
    await relay.stop();
    await Promise.all([client.close(), db.end()]);
    await Promise.all([cluster.remove(), postgres.remove()]);
  }
}

/** Returns rows per second. The rows go into a second table, which then replaces the first, so that each side runs alone. */
async function rates(db: pg.Client, fn: string, batches: number, keys: number) {
  const table = `next_${fn}`;
  await db.query(schemaSql(table));
  const rows = Array.from(
    { length: BATCH },
    (_, i) => `($1, ${keys === 0 ? 'NULL' : `'k${i % keys}'`}, $${i + 2})`,
  );
  const insert = {
    name: table,
    text: `INSERT INTO ${table} (function, key, payload) VALUES ${rows.join(',')}`,
    values: [fn, ...rows.map(() => PAYLOAD)],
  };
  const perSecond = (since: number): number => (batches * BATCH * 1_000) / (performance.now() - since);
  const began = performance.now();
  for (let i = 0; i < batches; i++) await db.query(insert);
  const inserted = perSecond(began);
  await db.query(
    `DROP TABLE gearmesh_outbox; ALTER TABLE ${table} RENAME TO gearmesh_outbox; NOTIFY gearmesh_outbox`,
  );
  const swapped = performance.now();
  while ((await db.query('SELECT FROM gearmesh_outbox ORDER BY id DESC LIMIT 1')).rowCount !== 0)
    await sleep(POLL_MS);
  return { inserted, relayed: perSecond(swapped) };
}

/** Returns the times from the sending of COMMIT to the start of the handler, one row at a time, in milliseconds. */
async function startTimes(db: pg.Client, endpoints: readonly string[], seconds: number): Promise<number[]> {
  let onStart = (_time: number): void => {};
  const worker = new Worker({ endpoints, order: 'leader' }).handle('single', () =>
    onStart(performance.now()),
  );
  await worker.start();
  const times: number[] = [];
  try {
    for (const end = performance.now() + seconds * 1_000; performance.now() < end; ) {
      await db.query('BEGIN');
      await db.query("INSERT INTO gearmesh_outbox (function, payload) VALUES ('single', $1)", [PAYLOAD]);
      await sleep(PAUSE_MS);
      const started = new Promise<number>((resolve) => {
        onStart = resolve;
      });
      const sent = performance.now();
      await db.query('COMMIT');
      times.push((await started) - sent);
    }
  } finally {
    await worker.stop();
  }
  return times;
}
