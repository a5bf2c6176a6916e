import type { Mutant } from '../mutant.js';
import { shownBy } from './shown-by.js';

const STATE = 'test/unit/cluster/state/restored.test.ts';
const NODE = 'test/unit/cluster/node/archive.test.ts';

/** Bugs in restores, and in what a node serves and keeps for backups. */
export const BACKUPS: readonly Mutant[] = [
  ...shownBy(STATE, [
    [
      'restore counts from its backup',
      'restored numbers - continues',
      'numberAt(Math.max(wall, state.wall + 1))',
      'numberAt(state.wall + 1)',
    ],
    [
      'restore pauses no queue',
      'restored pause - ',
      'fn.paused = true; fn.pausedByRestore = true;',
      'fn.pausedByRestore = true;',
    ],
    ['restore takes over a pause', 'restored pause - ', 'if (fn.paused) continue;', ''],
    [
      'pause keeps the mark of a restore',
      'restored pause - ',
      'fn.paused === paused && !fn.pausedByRestore',
      'fn.paused === paused',
    ],
    [
      'schedules catch up after a restore',
      'restored schedules - ',
      'else if (nextWall <= state.restoredWall) skipUntilRestore(state, schedule);',
      '',
    ],
    [
      'restore revives a revoked token',
      'restored access - comes from a state with 0',
      'this.#deleteTokensAndGrants(); for (const token of tokens)',
      'for (const token of tokens)',
    ],
    [
      'dropped tokens open the cluster',
      'restored access - stays enforced',
      'this.grants.delete(grant); this.setEnforced(true); }',
      'this.grants.delete(grant); }',
    ],
  ]),
  ...shownBy(NODE, [
    [
      'backup from a stale node',
      'backup reads - is refused',
      'await engine.reads.linearizable(late.signal);',
      '',
    ],
    [
      'backup gets entries without their blobs',
      'backup reads - gets no entries',
      'Math.max(this.#notes.first, this.#firstOnDisk())',
      'this.#firstOnDisk()',
    ],
    ['log released under a backup', 'backup holds - the log', 'this.#parts.keepLogFrom(needed)', 'needed'],
    ['blob deleted under a backup', 'backup holds - the blobs', 'this.#parts.backupKeeps(id)', 'false'],
    [
      'backup fills the disk',
      'backup holds - nothing',
      'whyNotKept(from, cluster.isDiskLow)',
      'whyNotKept(from, false)',
    ],
  ]),
  {
    name: 'reader deletes a new snapshot',
    rule: 'the removal of old packs spares a snapshot that is being written',
    edits: [{ text: 'while (this.#removing !== null) await this.#removing;', replacement: '' }],
    test: {
      file: 'test/unit/cluster/storage/snapshots.test.ts',
      title: 'while the last reader removes old files',
    },
  },
];
