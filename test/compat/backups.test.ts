/**
 * Goal: every format of backups stays readable. The stores in backups/FORMAT were written by `gearmesh backup follow` at feature
 * level 4, and must never change. Both have a base with two jobs and a schedule, and a log with two more jobs and then a purge.
 */
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { backupJson, payloadsOf, sha256, startRestored } from '../support/backups.js';
import { ROOT } from '../support/root.js';

const FOLDER = join(ROOT, 'test/fixtures/backups/1');
const BEFORE_PURGE = '2025-01-01T12:00:53.000Z';
const PAYLOADS = ['in the base', 'b'.repeat(9_000_000), 'in the log', 'l'.repeat(600_000)];

it.each([
  ['plain', []],
  ['encrypted', ['--key-file', join(FOLDER, 'key.txt')]],
])('format 1, %s', async (name, flags) => {
  const store = [join(FOLDER, name), ...flags];
  expect(await backupJson(['verify', ...store])).toMatchObject({ bases: 1, blobs: 2 });
  const cluster = await startRestored([...store, '--to-time', BEFORE_PURGE]);
  const client = cluster.client();
  onTestFinished(() => client.close().then(() => cluster.remove()));
  expect([...(await payloadsOf(client)).values()]).toEqual(PAYLOADS.map(sha256));
  expect((await client.schedules.list().next()).value).toMatchObject({ function: 'report' });
});
