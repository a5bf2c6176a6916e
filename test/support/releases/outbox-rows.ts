import type pg from 'pg';
import type * as Sdk from '../../../src/sdk/client/index.js';
import { CliProcess } from '../cli.js';
import { RealCluster, until } from '../real-cluster.js';
import { CLOCK } from './recorded.js';

/** File with the dump of the table. */
export const TABLE = 'table.sql';
/** File with a `RecordedOutbox` as JSON. */
export const JOBS = 'jobs.json';

export interface RecordedOutbox {
  /** Time at which the rows were inserted, ISO 8601. */
  readonly recordedAt: string;
  /** The jobs that the relay of the release has made of the rows. */
  readonly jobs: readonly Record<string, unknown>[];
}

const WAIT_MS = 120_000;
const HOUR_MS = 3_600_000;
const GROUP = 'order-17';

/** Inserts rows with each option. `sdk` is that of a release, or the present one. `level` is the feature level of the release. */
export async function insertRows(
  sdk: typeof Sdk,
  db: pg.Client,
  recordedAt: string,
  level: number,
): Promise<void> {
  const inHours = (hours: number): Date => new Date(Date.parse(recordedAt) + hours * HOUR_MS);
  const client = new sdk.Client({ endpoints: '127.0.0.1:7730' });
  await db.query('BEGIN');
  await client.submitInTransaction(db, 'empty');
  await client.submitInTransaction(db, 'json', { größe: [1.5, null, "it's"] }, { runAt: inHours(5) });
  await client.submitInTransaction(db, 'text', 'text', { delayMs: 9 * HOUR_MS, groupId: GROUP });
  await client.submitInTransaction(db, 'bytes', Uint8Array.of(0, 39, 92, 255), {
    contentType: 'image/png',
    key: 'tenant',
    metadata: { origin: 'outbox' },
    priority: 'high',
    uniqueKey: 'unique',
    unique: { windowMs: HOUR_MS, fromEnd: true },
    retry: { maxAttempts: 7, initialBackoffMs: 1_500, maxBackoffMs: 90_000, multiplier: 1.5, jitter: 0.25 },
    runTimeoutMs: 45_000,
    startDeadline: inHours(50),
    resultRetentionMs: 2 * HOUR_MS,
    traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
  });
  await client.submitInTransaction(db, sdk.defineJob<{ n: number }>('defined', { key: ({ n }) => n }), {
    n: 3,
  });
  await client.submitInTransaction(db, 'callback', 'x', { after: { groupId: GROUP, on: 'ended' } });
  for (const turn of ['first', 'second']) {
    await client.submitInTransaction(db, 'debounced', turn, { debounce: { key: 'k', ms: 3 * HOUR_MS } });
    await client.submitInTransaction(db, 'throttled', turn, { throttle: { key: 'k', ms: HOUR_MS } });
    await client.submitInTransaction(db, 'once', turn, { idempotencyKey: 'k' });
  }
  if (level >= 6) {
    await client.submitInTransaction(db, 'costly', 'x', { cost: 40, retry: { atMostOnce: true } });
    await client.groups.closeInTransaction(db, GROUP);
  }
  await db.query('COMMIT');
  await client.close();
}

/** Starts a node whose clock begins at the time of the rows. The ids of their jobs contain that time. */
export function nodeAt(recordedAt: string, program?: string): Promise<RealCluster> {
  return RealCluster.start({
    nodes: 1,
    program,
    nodeFlags: ['--import', CLOCK],
    environment: { RECORDED_AT: recordedAt },
  });
}

/**
 * Runs the relay of the node's program until only rows with an error remain. Returns the jobs of the namespace, without the fields
 * that differ between two runs.
 */
export async function relayRows(
  { url, db }: { readonly url: string; readonly db: pg.Client },
  cluster: RealCluster,
  namespace: string,
  recordedAt: string,
): Promise<RecordedOutbox['jobs']> {
  const client = cluster.client({ namespace });
  await client.groups.create({ id: GROUP });
  const { program, grpc } = cluster.nodes[0]!;
  const environment = { GEARMESH_OUTBOX_URL: url };
  const relay = new CliProcess(['outbox', 'relay', '-e', grpc, '-n', namespace], { program, environment });
  try {
    const isDone = async () =>
      (await db.query('SELECT FROM gearmesh_outbox WHERE error IS NULL')).rowCount === 0;
    await until(WAIT_MS, isDone).catch(() => {
      throw new Error(`the relay has left rows:\n${relay.stderr}`);
    });
    const jobs = [];
    for await (const job of client.list({ view: 'full' })) {
      const {
        namespace: _,
        createdAt,
        dueAt,
        revision,
        gearmanHandle,
        place,
        runTimeout,
        resultRetention,
        ...stable
      } = job as typeof job & Record<string, unknown>;
      const dueInHours = Math.round((Number(dueAt ?? createdAt) - Date.parse(recordedAt)) / HOUR_MS);
      jobs.push({ ...stable, dueInHours, payload: Buffer.from(job.payload).toString('latin1') });
    }
    return JSON.parse(JSON.stringify(jobs.sort((a, b) => (a.function < b.function ? -1 : 1))));
  } finally {
    await relay.stop();
    await client.close();
  }
}
