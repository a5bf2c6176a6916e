/** Calls that use the declarations, moves and pauses of level 10. The resulting state does not change within the next hour. */
import { IMPORT_KEY_PREFIX } from '../../../src/shared/base/text/import-key.js';
import { declareDefaults } from '../declare-defaults.js';
import { type Administrator, DAY, DAY_MS } from './features.js';
import { attemptAt } from './repairs.js';

/** Declares defaults, and makes a function at most once while one of its jobs is in backoff. */
export async function useDeclarations(admin: Administrator): Promise<void> {
  const { client, endpoint, namespace } = admin;
  const backoff = { initialBackoffMs: DAY_MS, maxBackoffMs: 2 * DAY_MS };
  const retention = { retentionMs: 3 * DAY_MS, failedRetentionMs: 3 * DAY_MS };
  await declareDefaults(endpoint, 'declared', { maxAttempts: 7, ...backoff, ...retention }, namespace);
  await declareDefaults(endpoint, 'undeclared', { runTimeoutMs: DAY_MS }, namespace);
  await client.queues.undeclareDefaults('undeclared');
  await client.queues.setDefaults('undeclared', { retryForMs: DAY_MS });
  await client.submit('undeclared', 'repeatable', { retry: { atMostOnce: false } });
  for (const retryable of [true, false]) {
    await client.submit('declared', 'by name');
    await (await attemptAt(admin, 'declared')).fail({ retryable });
  }
  await client.submit('becomes-once', 'in backoff');
  await (await attemptAt(admin, 'becomes-once')).fail({ retryable: true, retryAfter: DAY });
  await client.queues.setDefaults('becomes-once', { atMostOnce: true });
}

/** Moves jobs behind a newer one of their ordered key. One has the window of an import, one stays for its unique key. */
export async function useMoves({ client }: Administrator): Promise<void> {
  for (const fn of ['origin', 'target']) await client.queues.limit(fn, { ordered: true });
  await client.submit('origin', 'stays', { key: 'k', uniqueKey: 'taken' });
  await client.submit('origin', 'older', { key: 'k' });
  await client.submit('origin', 'delayed', { delayMs: DAY_MS });
  const imported = { uniqueKey: `${IMPORT_KEY_PREFIX}1`, unique: { windowMs: DAY_MS } };
  await client.submit('origin', 'imported', imported);
  await client.submit('target', 'newer', { key: 'k', uniqueKey: 'taken' });
  await client.moveMany({ function: 'origin' }, 'target');
}

/** Pauses a namespace with an earlier pause, a schedule that has not fired, and a function that appears later. */
export async function usePauseAll({ client }: Administrator): Promise<void> {
  await client.queues.pause('paused-before');
  await client.submit('paused-with-all');
  await client.schedules.create({ everyMs: 300 * DAY_MS, overlap: 'replace' }, 'not-fired');
  await client.queues.pauseAll();
  await client.submit('appears-later');
}
