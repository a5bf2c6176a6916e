/** Tests with flipped bits: changed data is never accepted. */
import { mkdir, writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { openDataDirectory, realDisk } from '../../src/cluster/storage/index.js';
import { ONLY_SEED } from '../support/tier.js';
import { inTemporaryDirectory, seeded } from '../unit/cluster/storage/support.js';
import { OWNER } from './examine.js';
import { type FlipFigures, tortureByFlips } from './flips.js';
import { LIMIT_MS, report, seeds } from './seeds.js';

/** Each kind of place in a data directory, with the result of a flipped bit there. The seeds must cover all of them. */
const PLACES = [
  'identity: damage',
  'note: damage',
  'segment header: damage',
  'header of a preallocated segment: harmless',
  'rest of a segment header: harmless',
  'batch header: damage',
  'table of entries: damage',
  'bytes of entries: damage',
  'padding of a batch: harmless',
  'batch header of the newest batch: cut',
  'table of entries of the newest batch: cut',
  'bytes of entries of the newest batch: cut',
  'unwritten rest of a segment: harmless',
  'spare segment: harmless',
  'manifest: damage',
  'page in a pack: damage',
  'page that is no longer used: harmless',
];

it(
  'rule: damage - every flipped bit in data that is in use is detected, and flipped bits elsewhere have no effect',
  async () => {
    const figures: FlipFigures = new Map();
    for (const seed of seeds(60, 0.1)) await tortureByFlips(seed, 8, figures);
    let flips = 0;
    for (const count of figures.values()) flips += count;
    report(`flipped bits by place and result (${flips} in total)`, Object.fromEntries([...figures].sort()));
    if (ONLY_SEED === undefined) expect([...figures.keys()].sort()).toEqual([...PLACES].sort());
  },
  LIMIT_MS,
);

it('a lock file may have any content, because the operating system manages the lock', () =>
  inTemporaryDirectory(async (path) => {
    await mkdir(path, { recursive: true });
    const random = seeded(1);
    for (let round = 0; round < 20; round++) {
      await writeFile(`${path}/lock`, random.bytes(random.below(100)));
      const directory = await openDataDirectory(realDisk(), path, { ...OWNER, random });
      await expect(openDataDirectory(realDisk(), path, { ...OWNER, random })).rejects.toMatchObject({
        code: 'LOCKED',
      });
      await directory.close();
    }
  }));
