import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SUPPORTED_LEVEL } from '../../../src/cluster/state/levels.js';
import { RealCluster, type RealNode } from '../../support/real-cluster.js';
import { digestOfTree, unpackTree } from '../../support/releases/packed-tree.js';
import { DATA, LAST_RELEASE, LEVELS, RELEASES, unpackProgram } from '../../support/releases/recorded.js';
import { ENTRY } from '../../support/root.js';

/** The message with which a release refuses newer data. */
const ADVICE = /was written by a newer version of gearmesh: start that version/;

/**
 * Goal: a rollback to an older program never damages newer data. The older program must recognise a newer format by the
 * file `identity`, exit with a message that tells the operator what to do, and change no file.
 */
describe.concurrent.each([LAST_RELEASE])('release %s', (version) => {
  let cluster: RealCluster;
  beforeEach(async () => {
    cluster = await RealCluster.prepare({ nodes: 1, flags: ['--insecure'] });
  });
  afterEach(async () => {
    await cluster.remove();
  });

  /** Opens the recording with the present program, raises the feature level as far as possible, and submits a job. */
  async function upgrade(): Promise<{ node: RealNode; jobId: string }> {
    unpackTree(readFileSync(join(RELEASES, version, 'one', DATA)), cluster.directory);
    const node = cluster.nodes[0]!;
    node.start();
    await node.ready();
    const client = cluster.client();
    expect((await client.cluster.get()).featureLevel).toBe(LEVELS[version]);
    expect((await client.cluster.raiseFeatureLevel()).featureLevel).toBe(SUPPORTED_LEVEL);
    const { jobId } = await client.submit('new', 'after the upgrade');
    await client.close();
    await node.end('SIGTERM');
    node.program = unpackProgram(version, join(cluster.directory, 'program'));
    return { node, jobId };
  }

  if (LEVELS[version]! < SUPPORTED_LEVEL) {
    it.sequential('refuses to start with data whose feature level was raised, and changes no file', async () => {
      const { node } = await upgrade();
      const before = digestOfTree(node.directory);
      node.start();
      expect(await node.exited()).toBeGreaterThan(0);
      expect(node.log()).toMatch(ADVICE);
      expect(digestOfTree(node.directory)).toBe(before);
      // The newer version can still use the data.
      node.program = ENTRY;
      node.start();
      await node.ready();
    });
  } else {
    it.sequential('continues with data that the present program has changed, because the level is the same', async () => {
      const { node, jobId } = await upgrade();
      node.start();
      await node.ready();
      const client = cluster.client();
      expect((await client.get(jobId).finally(() => client.close())).state).toBe('queued');
    });
  }

  it.sequential('refuses to start with a data directory in a newer format, and changes no file', async () => {
    unpackTree(readFileSync(join(RELEASES, version, 'one', DATA)), cluster.directory);
    const node = cluster.nodes[0]!;
    node.program = unpackProgram(version, join(cluster.directory, 'program'));
    setFormat(join(node.directory, 'identity'), 99);
    const before = digestOfTree(node.directory);
    node.start();
    expect(await node.exited()).toBeGreaterThan(0);
    expect(node.log()).toMatch(ADVICE);
    expect(digestOfTree(node.directory)).toBe(before);
  });
});

/** Changes the format number in an `identity` file, and updates the checksum. */
function setFormat(path: string, formatVersion: number): void {
  const line = readFileSync(path, 'utf8').split('\n')[1]!;
  const changed = JSON.stringify({ ...JSON.parse(line), formatVersion });
  const checksum = crc32(changed).toString(16).padStart(8, '0');
  writeFileSync(path, `gearmesh crc32 ${checksum}\n${changed}\n`);
}
