import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RandomWork } from '../../releases/record/random-work.js';
import { SeededRandom } from '../../simulator/random.js';
import { differences, readContents } from '../../support/releases/contents.js';
import { useAccess, useKeys, useTimings } from '../../support/releases/features.js';
import {
  administrator,
  LEVELS,
  prepareAdministered,
  releasedPrograms,
  unpackProgram,
} from '../../support/releases/recorded.js';

const CALLERS = 4;
const CALLS = 100;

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
      expect(differences(released, present)).toEqual([]);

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
