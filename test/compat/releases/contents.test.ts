import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { findDivergence, type RealCluster } from '../../support/real-cluster.js';
import { differences, readContents } from '../../support/releases/contents.js';
import {
  callerOf,
  DATA,
  directoriesOf,
  openRecorded,
  RELEASES,
  readRecorded,
  releases,
  sampled,
} from '../../support/releases/recorded.js';

/**
 * Goal: an upgrade loses no data. The current program opens each recorded data directory. Its API returns the same
 * jobs, queues, keys, schedules, groups, settings, payloads, results, tokens, grants and audit records as the API of the
 * release.
 */
describe.concurrent.each(releases())('the data of release %s', (version) => {
  const parts = directoriesOf(version).filter(
    (part) => part !== 'three' || sampled(releases()).includes(version),
  );
  let cluster: RealCluster;
  afterEach(async () => {
    await cluster.remove();
  });

  it.sequential.each(parts)('is complete after an upgrade (recording "%s")', async (part) => {
    const folder = join(RELEASES, version, part);
    const recorded = readRecorded(version, part);
    expect(recorded.contents.jobs.length).toBeGreaterThan(0);
    cluster = await openRecorded(readFileSync(join(folder, DATA)), recorded);
    for (const node of cluster.nodes) {
      expect(differences(recorded.contents, await readContents(node.grpc))).toEqual([]);
    }
    for (const [secret, principal] of Object.entries(recorded.secrets ?? {}))
      expect(await callerOf(cluster, secret)).toBe(principal);
    const client = cluster.client();
    const { jobId } = await client.submit('new', 'after the upgrade');
    expect((await client.get(jobId)).state).toBe('queued');
    await client.close();
    await cluster.agreedHash();
    expect(cluster.nodes.map((node) => findDivergence(node))).toEqual(cluster.nodes.map(() => null));
  });
});
