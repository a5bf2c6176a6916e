import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { COMMANDS } from '../../../src/cluster/state/apply.js';
import { unpackTree } from '../../support/releases/packed-tree.js';
import {
  DATA,
  directoriesOf,
  HASHES,
  LEVELS,
  RELEASES,
  readRecorded,
  releases,
  type StateHash,
} from '../../support/releases/recorded.js';
import { replay, rewriteSnapshot } from '../../support/releases/replay.js';
import { FORMATS } from './formats.js';

/** First level whose snapshots can link spill files. */
const LINKED_SPILL_LEVEL = 7;

/** Collects the numbers of the commands that are applied until the end of the test. */
function watchCommands(): Set<number> {
  const found = new Set<number>();
  const original = COMMANDS.slice();
  const watched = original.map((apply, number): typeof apply => (state, reader) => {
    found.add(number);
    apply!(state, reader);
  });
  Object.assign(COMMANDS, watched);
  onTestFinished(() => void Object.assign(COMMANDS, original));
  return found;
}

/**
 * Goal: the present version computes the same state from the same log as each release. The tests apply
 * recorded logs with the present state machine and compare the hashes with those of the release.
 */
describe.each(releases())('the present state machine and that of release %s', (version) => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'gearmesh-replay-'));
  });
  afterEach(() => {
    rmSync(directory, { recursive: true, force: true });
  });

  const read = (part: string, file: string): Buffer => readFileSync(join(RELEASES, version, part, file));

  it('compute the same hash at every recorded index of a log that contains every command', async () => {
    const recorded = JSON.parse(read('log', HASHES).toString()) as StateHash[];
    unpackTree(read('log', DATA), directory);
    const indexes = recorded.map(({ index }) => index);
    expect(indexes.length).toBeGreaterThan(50);
    const found = watchCommands();
    expect(await replay(directory, 'n1', indexes)).toEqual(recorded);
    expect([...found].sort((a, b) => a - b)).toEqual(FORMATS[version]!.commands);
  });

  it.runIf(LEVELS[version]! >= LINKED_SPILL_LEVEL)(
    'are compared on a snapshot that links spill files',
    () => {
      unpackTree(read('one', DATA), directory);
      const snapshots = join(directory, 'n1/snapshots');
      expect(readdirSync(snapshots).map((name) => statSync(join(snapshots, name)).nlink)).toContain(2);
    },
  );

  it('write the same bytes for every kind of snapshot page', async () => {
    const kinds = new Set<string>();
    for (const part of directoriesOf(version).filter((one) => one !== 'torn')) {
      unpackTree(read(part, DATA), join(directory, part));
      const { stored, rewritten } = await rewriteSnapshot(join(directory, part, 'n1'), 'n1');
      expect(rewritten).toEqual(stored);
      for (const key of Object.keys(stored)) kinds.add(key.split('/')[0]!);
    }
    expect(kinds).toEqual(new Set(FORMATS[version]!.pages));
  });

  it.each(directoriesOf(version))(
    'compute the same hash from the snapshots and logs of the recording "%s"',
    async (part) => {
      const { nodes, state } = readRecorded(version, part);
      unpackTree(read(part, DATA), directory);
      for (let i = 1; i <= nodes; i++) {
        expect(await replay(join(directory, `n${i}`), `n${i}`, [state.index])).toEqual([state]);
      }
    },
  );
});
