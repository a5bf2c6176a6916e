import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { unpackTree } from '../../support/releases/packed-tree.js';
import {
  CONTENTS,
  DATA,
  HASHES,
  RELEASES,
  type Recorded,
  releases,
  type StateHash,
} from '../../support/releases/recorded.js';
import { replay, rewriteSnapshot } from '../../support/releases/replay.js';
import { FORMATS, leadingCommands } from './formats.js';

/**
 * Goal: nodes of two versions can run in one cluster, because they compute the same state from the same log. The tests apply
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
    const found = new Set<number>();
    const hashes = await replay(directory, 'n1', indexes, (entry) => {
      for (const command of leadingCommands(entry)) found.add(command);
    });
    expect(hashes).toEqual(recorded);
    expect([...found].sort((a, b) => a - b)).toEqual(FORMATS[version]!.commands);
  });

  it('write the same bytes for every kind of snapshot page', async () => {
    const kinds = new Set<string>();
    for (const part of ['one', 'three']) {
      unpackTree(read(part, DATA), join(directory, part));
      const { stored, rewritten } = await rewriteSnapshot(join(directory, part, 'n1'), 'n1');
      expect(rewritten).toEqual(stored);
      for (const key of Object.keys(stored)) kinds.add(key.split('/')[0]!);
    }
    expect(kinds).toEqual(new Set(FORMATS[version]!.pages));
  });

  it.each(['one', 'three', 'torn'])(
    'compute the same hash from the snapshots and logs of the recording "%s"',
    async (part) => {
      const { nodes, state } = JSON.parse(read(part, CONTENTS).toString()) as Recorded;
      unpackTree(read(part, DATA), directory);
      for (let i = 1; i <= nodes; i++) {
        expect(await replay(join(directory, `n${i}`), `n${i}`, [state.index])).toEqual([state]);
      }
    },
  );
});
