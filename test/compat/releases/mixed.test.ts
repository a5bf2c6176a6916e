import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { defineJob } from '../../../src/sdk/client/index.js';
import { RandomWork } from '../../releases/record/random-work.js';
import { SeededRandom } from '../../simulator/random.js';
import { expectOrderOfSubmissions } from '../../support/order.js';
import { type Contents, differences, readContents } from '../../support/releases/contents.js';
import { type Administrator, useAccess, useKeys, useTimings } from '../../support/releases/features.js';
import { useJournals } from '../../support/releases/journals.js';
import { useRefunds, useTurns } from '../../support/releases/level-9.js';
import { useDeclarations, useMoves, usePauseAll } from '../../support/releases/level-10.js';
import { useRaces } from '../../support/releases/races.js';
import {
  administrator,
  LEVELS,
  prepareAdministered,
  readRecorded,
  releases,
  toRun,
  unpackProgram,
} from '../../support/releases/recorded.js';
import { useRelations } from '../../support/releases/relations.js';
import { attemptAt, useRepairs } from '../../support/releases/repairs.js';

const CALLERS = 4;
const CALLS = 100;

/** Calls that use features, each with the feature level that it needs. */
const FEATURES: readonly (readonly [number, (admin: Administrator) => Promise<unknown>])[] = [
  [1, failOneJob],
  [3, useAccess],
  [4, useKeys],
  [4, async (admin) => admin.client.schedules.pause(await useTimings(admin))],
  [5, useRepairs],
  [5, useRelations],
  [6, useJournals],
  [8, useRaces],
  [9, useRefunds],
  [9, useTurns],
  [10, useDeclarations],
  [10, (admin) => admin.client.queues.pause('origin').then(() => useMoves(admin))],
  [10, usePauseAll],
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
it.each(toRun(releases()))(
  'a node of release %s and a present node reach the same state from the calls at both',
  async (version) => {
    const level = LEVELS[version]!;
    const cluster = await prepareAdministered({});
    onTestFinished(() => cluster.remove());
    cluster.node('n2').program = unpackProgram(version, join(cluster.directory, 'program'));
    // Release 0.1.0 has no administrator token.
    if (level === 1) cluster.node('n2').flags = ['--insecure'];
    await cluster.launch();
    const useFeatures = async (node: string): Promise<void> => {
      const admin = administrator(cluster, node, node);
      for (const [needed, use] of FEATURES) if (level >= needed) await use(admin);
      await admin.client.close();
    };
    await Promise.all(['n1', 'n2'].map(useFeatures));
    expect((await cluster.info()).featureLevel).toBe(level);
    await cluster.agreedHash();
    const [present, released] = await Promise.all(cluster.endpoints.slice(0, 2).map(readContents));
    expect(differences(knownTo(version, released!), present)).toEqual([]);

    for (const node of ['n1', 'n2']) {
      const { client: defined } = administrator(cluster, 'defined', node);
      const { jobId } = await defined.submit(defineJob('patient'));
      const { retry } = await defined.get(jobId).finally(() => defined.close());
      expect(retry, node).toMatchObject({ maxAttempts: 36, maxBackoffMs: 3_600_000 });
    }

    // The SDK uses RunJob at a node of a release before 0.3.0.
    const { client } = administrator(cluster, 'order', 'n2');
    await expectOrderOfSubmissions(client, 'in-order', level >= 4 ? 'k' : undefined).finally(() =>
      client.close(),
    );

    const work = new RandomWork(cluster, new SeededRandom(1));
    work.level = level;
    const call = async (): Promise<void> => {
      for (let i = 0; i < CALLS; i++) await work.step();
    };
    await Promise.all(Array.from({ length: CALLERS }, call));
    await work.close();
    expect(work.answers.get('')).toBeGreaterThan((CALLERS * CALLS) / 2);
    await cluster.agreedHash();
  },
);
