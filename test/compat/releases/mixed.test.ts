import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { defineJob } from '../../../src/sdk/client/index.js';
import { RandomWork } from '../../releases/record/random-work.js';
import { SeededRandom } from '../../simulator/random.js';
import { expectOrderOfSubmissions } from '../../support/order.js';
import { WAIT_MS } from '../../support/real-cluster.js';
import { type Contents, differences, readContents } from '../../support/releases/contents.js';
import { type Administrator, useAccess, useKeys, useTimings } from '../../support/releases/features.js';
import { useJournals } from '../../support/releases/journals.js';
import { useRefunds, useTurns } from '../../support/releases/level-9.js';
import { useDeclarations, useMoves, usePauseAll } from '../../support/releases/level-10.js';
import { useRaces } from '../../support/releases/races.js';
import {
  administrator,
  LAST_RELEASE,
  LEVELS,
  prepareAdministered,
  readRecorded,
  unpackProgram,
} from '../../support/releases/recorded.js';
import { useRelations } from '../../support/releases/relations.js';
import { attemptAt, useRepairs } from '../../support/releases/repairs.js';

const CALLERS = 4;
const CALLS = 100;

const FEATURES: readonly ((admin: Administrator) => Promise<unknown>)[] = [
  failOneJob,
  useAccess,
  useKeys,
  async (admin) => admin.client.schedules.pause(await useTimings(admin)),
  useRepairs,
  useRelations,
  useJournals,
  useRaces,
  useRefunds,
  useTurns,
  useDeclarations,
  (admin) => admin.client.queues.pause('origin').then(() => useMoves(admin)),
  usePauseAll,
];

async function failOneJob(admin: Administrator): Promise<void> {
  for (const priority of ['low', 'high'] as const)
    await admin.client.submit('plain', priority, { priority, uniqueKey: priority, metadata: { k: 'v' } });
  await (await attemptAt(admin, 'plain')).fail();
}

/** Keeps the fields that the recording of a release has. The SDK reads a field that the release does not send as empty. */
function knownTo(version: string, contents: Contents): unknown {
  const known = new Set<string>();
  JSON.stringify(readRecorded(version, 'three').contents, (name, value) => known.add(name) && value);
  const kept = JSON.stringify(contents, (name, value) =>
    /^\d/.test(name) || known.has(name) ? value : undefined,
  );
  return JSON.parse(kept);
}

/**
 * Goal: a release and the present program read each other's log commands alike. Recorded logs cannot show that, because they
 * contain nothing that the present program has written.
 */
it('a node of the last release and a present node reach the same state from the calls at both', async () => {
  const cluster = await prepareAdministered({});
  onTestFinished(() => cluster.remove());
  cluster.node('n2').program = unpackProgram(LAST_RELEASE, join(cluster.directory, 'program'));
  await cluster.launch();
  const useFeatures = async (node: string): Promise<void> => {
    const admin = administrator(cluster, node, node);
    for (const use of FEATURES) await use(admin);
    await admin.client.close();
  };
  // In turn, because a change of any limit ends the refunds that `useRefunds` expects.
  for (const node of ['n1', 'n2']) await useFeatures(node);
  expect((await cluster.info()).featureLevel).toBe(LEVELS[LAST_RELEASE]);
  await cluster.agreedHash();
  const compare = async (): Promise<string[]> => {
    const [present, released] = await Promise.all(cluster.endpoints.slice(0, 2).map(readContents));
    return differences(knownTo(LAST_RELEASE, released!), present);
  };
  // The end of a hold is computed from the clocks of the latest log entry. An entry between the two readings can move it by 1 ms.
  await expect.poll(compare, { timeout: WAIT_MS }).toEqual([]);

  for (const node of ['n1', 'n2']) {
    const { client: defined } = administrator(cluster, 'defined', node);
    const handled = defined.queues.setDefaults('handled', { maxAttempts: 2, onFailure: 'handler' });
    await expect(handled, node).rejects.toMatchObject({ reason: 'WRONG_STATE' });
    const { jobId } = await defined.submit(defineJob('patient'));
    const { retry } = await defined.get(jobId).finally(() => defined.close());
    expect(retry, node).toMatchObject({ maxAttempts: 36, maxBackoffMs: 3_600_000 });
  }

  const { client } = administrator(cluster, 'order', 'n2');
  await expectOrderOfSubmissions(client, 'in-order', 'k').finally(() => client.close());

  const work = new RandomWork(cluster, new SeededRandom(1));
  const call = async (): Promise<void> => {
    for (let i = 0; i < CALLS; i++) await work.step();
  };
  await Promise.all(Array.from({ length: CALLERS }, call));
  await work.close();
  expect(work.answers.get('')).toBeGreaterThan((CALLERS * CALLS) / 2);
  await cluster.agreedHash();
});
