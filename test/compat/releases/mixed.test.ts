import { join } from 'node:path';
import { expect, it } from 'vitest';
import { defineJob } from '../../../src/client/index.js';
import { SUPPORTED_LEVEL } from '../../../src/state/levels.js';
import { RandomWork } from '../../releases/record/random-work.js';
import { SeededRandom } from '../../simulator/random.js';
import { expectOrderOfSubmissions } from '../../support/order.js';
import { until } from '../../support/real-cluster.js';
import { differences, readContents } from '../../support/releases/contents.js';
import { survivesEviction, useCorrections } from '../../support/releases/corrections.js';
import { useAccess, useKeys, useTimings } from '../../support/releases/features.js';
import {
  administrator,
  LEVELS,
  prepareAdministered,
  releasedPrograms,
  unpackProgram,
} from '../../support/releases/recorded.js';
import { ENTRY } from '../../support/root.js';

const CALLERS = 4;
const CALLS = 100;

const NEW_FIELDS = [
  'errorSignature',
  'unacknowledged',
  'groupsMax',
  'keptJobsMax',
  'cohortsMax',
  'windowsMax',
  'pausedByRestore',
];
const withoutNewFields = (name: string, value: unknown) => (NEW_FIELDS.includes(name) ? undefined : value);
const RAISE_MS = 30_000;

/**
 * Goal: a release and the present program read each other's log commands alike. Recorded logs cannot show that, because they
 * contain nothing that the present program has written.
 */
it.each(releasedPrograms().filter((version) => LEVELS[version]! >= 4))(
  'a node of release %s and a present node reach the same state from the calls at both',
  async (version) => {
    const cluster = await prepareAdministered({ flags: [`--feature-level-max=${LEVELS[version]}`] });
    cluster.node('n2').program = unpackProgram(version, join(cluster.directory, 'program'));
    await cluster.launch();
    try {
      const useFeatures = async (node: string): Promise<void> => {
        const admin = administrator(cluster, node, node);
        await useKeys(admin);
        await admin.client.schedules.pause(await useTimings(admin));
        await useAccess(admin);
        await admin.client.close();
      };
      await Promise.all(['n1', 'n2'].map(useFeatures));
      await cluster.agreedHash();
      const [present, released] = await Promise.all(cluster.endpoints.slice(0, 2).map(readContents));
      // The SDK reads a field that the release does not send as empty.
      expect(differences(JSON.parse(JSON.stringify(released, withoutNewFields)), present)).toEqual([]);

      for (const node of ['n1', 'n2']) {
        const { client: defined } = administrator(cluster, 'defined', node);
        const { jobId } = await defined.submit(defineJob('patient'));
        const { retry } = await defined.get(jobId).finally(() => defined.close());
        expect(retry, node).toMatchObject({ maxAttempts: 36, maxBackoffMs: 3_600_000 });
      }

      // The SDK uses RunJob at a released node.
      const { client } = administrator(cluster, 'order', 'n2');
      await expectOrderOfSubmissions(client, 'in-order', 'k').finally(() => client.close());

      const work = new RandomWork(cluster, new SeededRandom(1));
      work.level = LEVELS[version]!;
      const call = async (): Promise<void> => {
        for (let i = 0; i < CALLS; i++) await work.step();
      };
      await Promise.all(Array.from({ length: CALLERS }, call));
      await work.close();
      expect(work.answers.get('')).toBeGreaterThan((CALLERS * CALLS) / 2);
      await cluster.agreedHash();
    } finally {
      await cluster.remove();
    }
  },
);

/** Goal: the corrections of feature level 5 change nothing while release 0.2.0 is a member, and apply after the raise. */
it('a cluster keeps the faults of level 4 with a node of release 0.2.0, and corrects them after the raise', async () => {
  const cluster = await prepareAdministered({});
  const released = cluster.node('n2');
  released.program = unpackProgram('0.2.0', join(cluster.directory, 'program'));
  await cluster.launch();
  const [first, second, third] = [
    administrator(cluster, 'first', 'n1'),
    administrator(cluster, 'second', 'n2'),
    administrator(cluster, 'third', 'n1'),
  ];
  try {
    const faults = {
      newSpan: 'ID_REUSED',
      otherDelay: 'same-id',
      scheduleWithNewSpan: 'ID_REUSED',
      storedTimesInFold: 2,
      newTimesInFold: 2,
      retryOfStoppingJob: 'WRONG_STATE',
      errorOfCancelledJob: 'DOWN',
    };
    expect(await survivesEviction(first)).toBe(false);
    const before = await Promise.all([first, second].map(useCorrections));
    for (const { answers } of before)
      expect(answers).toEqual({ ...faults, backoffGrows: false, runsNewestTime: false });
    await cluster.agreedHash();

    await released.end('SIGTERM');
    released.program = ENTRY;
    released.start();
    await released.ready();
    await until(
      RAISE_MS,
      async () =>
        (await first.client.cluster.raiseFeatureLevel().catch(() => null))?.featureLevel === SUPPORTED_LEVEL,
    );

    const corrected = {
      newSpan: 'same-id',
      scheduleWithNewSpan: 'same-id',
      newTimesInFold: 4,
      retryOfStoppingJob: 'OK',
    };
    for (const { again } of before) expect(await again()).toEqual({ ...faults, ...corrected });
    expect((await useCorrections(third)).answers).toEqual({
      ...corrected,
      otherDelay: 'ID_REUSED',
      storedTimesInFold: 4,
      backoffGrows: true,
      runsNewestTime: true,
      errorOfCancelledJob: 'CANCELLED',
    });
    expect(await survivesEviction(third)).toBe(true);
    await cluster.agreedHash();
  } finally {
    await Promise.all([first, second, third].map(({ client }) => client.close()));
    await cluster.remove();
  }
});
