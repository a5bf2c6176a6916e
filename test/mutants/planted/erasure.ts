import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

const FILES = 'erasure - replaces each kind of file';
const BACKUP = 'erasure - leaves a backup what it needs';

/** Bugs by which an erasure leaves a deleted job or harms a backup, and those of imports, which have the same load. */
export const ERASURE: readonly Mutant[] = [
  {
    name: 'an erasure keeps the newest log',
    rule: 'no file has a deleted job after an erasure',
    plan: { loads: ['erasure'] },
    foundBy: 'seen',
    edits: [{ text: '      this.#cutAt = next.number;\n', replacement: '' }],
  },
  {
    name: 'a child has no keys of its ancestors',
    rule: 'no file has a deleted job after an erasure',
    plan: { loads: ['erasure'] },
    foundBy: 'seen',
    edits: [{ text: 'return hasParent ? ', replacement: 'return hasParent && false ? ' }],
  },
  {
    name: 'an import accepts a line out of turn',
    rule: 'an import creates each job once, in its order',
    plan: { loads: ['erasure'] },
    foundBy: 'seen',
    edits: [{ text: 'next !== turn.position', replacement: 'next > turn.position' }],
  },
  {
    name: 'an import counts a line that has joined another job',
    rule: 'an import creates each job once, in its order',
    plan: { loads: ['erasure'] },
    foundBy: 'seen',
    edits: [{ text: "into.refusal === null && into.disposition !== 'created'", replacement: 'false' }],
  },
  ...shownBy('test/unit/cluster/node/erasure.test.ts', [
    ['an erasure does not wait for a backup', BACKUP, 'if (this.awaitsBackup)', 'if (false)'],
    ['a snapshot cuts the log of a backup', BACKUP, '!this.#erasure.awaitsBackup', 'true'],
    ['a start forgets the notes of entries', BACKUP, 'stored !== null && stored.first <= applied', 'false'],
    ['an erasure keeps the files for recycling', FILES, 'await pool.dropSpares();', ''],
    ['an erasure recycles old segments', FILES, ' && number >= this.recyclesFrom', ''],
    [
      'an erasure keeps a recycled segment',
      FILES,
      'await this.#fill(segment.file, BLOCK, await segment.file.size(), true);',
      '',
    ],
    ['an erasure keeps mostly used packs', FILES, 'pack > expiredUpTo ? used : 0', 'used'],
    ['an erasure keeps spill files with bodies', FILES, ' || file.live < file.length)', ')'],
    [
      'an erasure keeps files that snapshots share',
      FILES,
      'file.live < file.length)',
      '(file.live < file.length && file.pack === 0))',
    ],
    [
      'an erasure keeps images of pages',
      'erasure - replaces the images',
      "file.kind === 'image' || file.live < file.length",
      "file.kind !== 'image' && file.live < file.length",
    ],
    [
      'an erasure ignores payload files',
      'erasure - waits for a payload file',
      'waiting[0]?.blobs.length === 0',
      'waiting.length > 0',
    ],
    ['an erasure ignores a purge', 'erasure - waits for the jobs', 'if (core.isPurging) return PURGE;', ''],
  ]),
];
