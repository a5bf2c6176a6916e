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
import { replay } from '../../support/releases/replay.js';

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

  it('compute the same hash at every recorded index of a random workload', async () => {
    const recorded = JSON.parse(read('log', HASHES).toString()) as StateHash[];
    unpackTree(read('log', DATA), directory);
    const indexes = recorded.map(({ index }) => index);
    expect(indexes.length).toBeGreaterThan(50);
    expect(await replay(directory, 'n1', indexes)).toEqual(recorded);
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
