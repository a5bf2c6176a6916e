/** Goal: durable handlers that wait during an upgrade of the server and the SDKs continue, and repeat no step and no child. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../../src/sdk/client/index.js';
import { hasGo } from '../../support/go.js';
import { HAS_PYTHONS } from '../../support/python.js';
import { DAY_MS } from '../../support/releases/features.js';
import { CHATS, DESK, LANGUAGES, TIME, withWorker } from '../../support/releases/handlers.js';
import {
  DATA,
  LEVELS,
  openRecorded,
  RELEASES,
  releasesWith,
  sampled,
} from '../../support/releases/recorded.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';

const INSTALLED = { ts: true, py: HAS_PYTHONS, go: hasGo() };

/** Each value names the SDK that has computed it. */
const resultWith = (approval: string): string[] => [
  ...['charged released', 'SOLD_OUT', 'pen 19 released'],
  ...['pen 19 released', 'book 7 released', 'größe 19 released'],
  approval,
  ...['pen 19 present', 'book 7 present', 'größe 19 present'],
];

async function continueChats(client: Client): Promise<void> {
  const [continues, cancelled] = CHATS.map((uniqueKey) => ({ function: 'chat', uniqueKey }));
  expect((await client.send(continues!, 'said', 'read', { id: 'first' })).duplicate).toBe(true);
  const { jobId } = await client.signal(continues!, 'go');
  expect(await (await client.watch(jobId).result).json()).toEqual([
    'read',
    'released 400000',
    'unread 6',
    'longlong 400000',
    'true false',
  ]);
  const other = await client.signal(cancelled!, 'unused');
  await client.cancel(other.jobId);
  await expect.poll(async () => (await client.get(other.jobId)).state).toBe('cancelled');
  expect((await client.get(other.jobId)).journal).toContainEqual(
    expect.objectContaining({ name: 'farewell', state: 'ended' }),
  );
}

/** The first job keeps the winner of its first race, and passes its unread message on to a second job. */
async function continueDesk(client: Client): Promise<void> {
  const repeated = await client.sendOrStart({ ...DESK, payload: 'next' }, 'asked', 'read', { id: 'read' });
  expect(repeated).toMatchObject({ duplicate: true, started: false });
  await client.signal(repeated.jobId, 'stop');
  await client.watch(repeated.jobId).result;
  const results = [];
  for await (const { id } of client.list({ function: 'desk', order: 'oldest-first' }))
    results.push(await (await client.watch(id).result).json());
  expect(results).toEqual([['question', 'read', 'stop'], ['unread']]);
}

describe.each(sampled(releasesWith('handlers')))('the waiting handlers of release %s', (version) => {
  for (const language of LANGUAGES)
    it.runIf(INSTALLED[language] || REQUIRED)(`continue in worker.${language}`, async () => {
      const folder = join(RELEASES, version, 'handlers');
      // The step `rest` sleeps for one day.
      const recordedAt = new Date(
        Date.parse(readFileSync(join(folder, TIME), 'utf8')) + 2 * DAY_MS,
      ).toISOString();
      const cluster = await openRecorded(readFileSync(join(folder, DATA)), { nodes: 1, recordedAt });
      onTestFinished(() => cluster.remove());
      const client = cluster.client({ namespace: language });
      onTestFinished(() => client.close());
      await client.cluster.raiseFeatureLevel();
      await client.signal({ function: 'order', uniqueKey: 'approval' }, 'approval', 'late');
      await client.limits.set('packers', { pauseMs: 0 });
      const hasChats = LEVELS[version]! >= LEVELS['0.5.0']!;
      const hasDesk = LEVELS[version]! >= LEVELS['0.6.0']!;
      const results: Record<string, unknown> = {};
      await withWorker(folder, language, ROOT, cluster.endpoints[0]!, async () => {
        for await (const { id, uniqueKey } of client.list({ function: 'order' }))
          results[uniqueKey] = await (await client.watch(id).result).json();
        if (hasChats) await continueChats(client);
        if (hasDesk) await continueDesk(client);
      });
      expect(results).toEqual({
        approval: resultWith('late'),
        rest: resultWith('early'),
        parcels: resultWith('early'),
      });
      const queues = await client.queues.list();
      expect(Object.fromEntries(queues.map((one) => [one.function, one.totals.submitted]))).toEqual({
        order: 3,
        price: 12,
        pack: 9,
        ...(hasChats && { chat: CHATS.length }),
        ...(hasDesk && { desk: 2, search: 1 }),
      });
    });
});
