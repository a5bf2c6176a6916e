/** Goal: an upgrade needs no change of the outbox table, and the rows that wait in it become the same jobs as before. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import * as sdk from '../../../src/sdk/client/index.js';
import { NO_POSTGRES, Postgres } from '../../support/postgres.js';
import { differences } from '../../support/releases/contents.js';
import {
  insertRows,
  JOBS,
  nodeAt,
  type RecordedOutbox,
  relayRows,
  TABLE,
} from '../../support/releases/outbox-rows.js';
import { LEVELS, RELEASES, releasesWith } from '../../support/releases/recorded.js';

it.skipIf(NO_POSTGRES).each(releasesWith('outbox'))(
  'the present relay moves the rows of release %s, and those that the present SDK inserts into its table',
  async (version) => {
    const read = (file: string): string => readFileSync(join(RELEASES, version, 'outbox', file), 'utf8');
    const { recordedAt, jobs } = JSON.parse(read(JOBS)) as RecordedOutbox;
    const postgres = await Postgres.start();
    onTestFinished(() => postgres.remove());
    const db = await postgres.connect();
    onTestFinished(() => db.end());
    await db.query(read(TABLE));
    const errors = async () => (await db.query('SELECT function, error FROM gearmesh_outbox')).rows;
    const rejected = (await errors()).filter(({ error }) => error !== null);
    expect(rejected).toHaveLength(1);
    const cluster = await nodeAt(recordedAt);
    onTestFinished(() => cluster.remove());
    const database = { url: postgres.url, db };

    // The ids are equal too, so a row that a relay of the release has already submitted creates no second job.
    expect(differences(jobs, await relayRows(database, cluster, 'recorded', recordedAt))).toEqual([]);
    expect(await errors()).toEqual(rejected);

    await insertRows(sdk, db, recordedAt, LEVELS[version]!);
    // The clock of PostgreSQL is that of today.
    await db.query('UPDATE gearmesh_outbox SET created_at = $1', [recordedAt]);
    const withoutIds = jobs.map(({ id: _, ...job }) => job);
    expect(differences(withoutIds, await relayRows(database, cluster, 'present', recordedAt))).toEqual([]);
    expect(await errors()).toEqual(rejected);
  },
);
