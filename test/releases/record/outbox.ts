import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Postgres } from '../../support/postgres.js';
import { insertRows, JOBS, nodeAt, relayRows, TABLE } from '../../support/releases/outbox-rows.js';
import { importReleased, outputOf } from './program.js';

/** Records the table as the release creates it, with rows of its SDK and a row that its relay has rejected, and the jobs of these rows. */
export async function recordOutbox(program: string, level: number, folder: string): Promise<void> {
  const recordedAt = new Date().toISOString();
  const [postgres, cluster] = await Promise.all([Postgres.start(), nodeAt(recordedAt, program)]);
  const db = await postgres.connect();
  try {
    const database = { url: postgres.url, db };
    await db.query(await outputOf(program, ['outbox', 'schema']));
    await db.query(`INSERT INTO gearmesh_outbox (function, options) VALUES ('rejected', '{"priority": 5}')`);
    await relayRows(database, cluster, 'rejected', recordedAt);
    await insertRows(await importReleased('src/sdk/client/index.ts'), db, recordedAt, level);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, TABLE), await postgres.dump());
    const jobs = await relayRows(database, cluster, 'recorded', recordedAt);
    const lines = jobs.map((job) => JSON.stringify(job)).join(',\n');
    writeFileSync(join(folder, JOBS), `{"recordedAt":"${recordedAt}","jobs":[\n${lines}\n]}\n`);
  } finally {
    await db.end();
    await Promise.all([postgres.remove(), cluster.remove()]);
  }
}
