/** Goal: the backups of a release stay usable. The present program finds in them what the release itself has listed and restored. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { backupJson } from '../../support/backups.js';
import { differences, readContents } from '../../support/releases/contents.js';
import { unpackTree } from '../../support/releases/packed-tree.js';
import {
  callerOf,
  prepareRecorded,
  RELEASES,
  readRecorded,
  releasesWith,
} from '../../support/releases/recorded.js';
import { REPORTS, restoreAt, STORE_KINDS, STORES, storeFlags } from '../../support/releases/stores.js';
import { everyNth } from '../../support/tier.js';

const VERSIONS = releasesWith('backup');

describe.each(VERSIONS)('the backups of release %s', (version) => {
  const kinds =
    version === VERSIONS.at(-1) ? STORE_KINDS : everyNth(STORE_KINDS, 2, VERSIONS.indexOf(version));
  it.each(kinds)('are listed, verified and restored from the %s store', async (kind) => {
    const read = (file: string): Buffer => readFileSync(join(RELEASES, version, 'backup', file));
    const directory = mkdtempSync(join(tmpdir(), 'gearmesh-backups-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    unpackTree(read(STORES), directory);
    const store = storeFlags(directory, kind);
    const reports = {
      list: await backupJson(['list', ...store]),
      verify: await backupJson(['verify', ...store]),
    };
    expect(reports).toMatchObject(JSON.parse(read(REPORTS).toString())[kind]);

    const recorded = readRecorded(version, 'backup');
    const cluster = await prepareRecorded(recorded);
    onTestFinished(() => cluster.remove());
    await restoreAt(recorded.recordedAt, store, cluster.directory);
    await cluster.launch();
    expect(differences(recorded.contents, await readContents(cluster.endpoints[0]!))).toEqual([]);
    for (const [secret, principal] of Object.entries(recorded.secrets!))
      expect(await callerOf(cluster, secret)).toBe(principal);
  });
});
