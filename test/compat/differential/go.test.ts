/** Goal: what a released Go SDK accepted is accepted and arrives equal, also between an old and a new process. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe } from 'vitest';
import { GO_ENVIRONMENT, go, hasGo } from '../../support/go.js';
import { RealCluster } from '../../support/real-cluster.js';
import { unpackSdk } from '../../support/releases/sdk-sources.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';
import { PROPERTY_SEED } from '../../support/tier.js';
import { compareReleases, LAST_RELEASE, type Observed, PRESENT } from './compare.js';

const SOURCE = join(ROOT, 'test/compat/differential/program.go');
let cluster: RealCluster;

const programOf = (version: string): string => join(cluster.directory, `program-${version}`);

async function observe(producer: string, consumer: string): Promise<Observed> {
  const env = { ...GO_ENVIRONMENT, GEARMESH_ENDPOINT: cluster.endpoints[0] };
  const start = (version: string, mode: string) =>
    promisify(execFile)(programOf(version), [mode, `${PROPERTY_SEED}`], { env });
  const worker = start(consumer, 'work');
  const [{ stdout }] = await Promise.all([
    start(producer, 'run').finally(() => worker.child.stdin!.end()),
    worker,
  ]);
  return JSON.parse(stdout);
}

describe.runIf(hasGo() || REQUIRED)('the Go SDK', { tags: 'long' }, () => {
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1 });
    for (const version of [LAST_RELEASE, PRESENT]) {
      const sdk =
        version === PRESENT
          ? join(ROOT, 'sdk/go')
          : unpackSdk(version, 'go', join(cluster.directory, version));
      await go(sdk, ['build', '-gcflags=-N -l', '-ldflags=-s', '-o', programOf(version), SOURCE]);
    }
  });
  afterAll(() => cluster.remove());

  compareReleases('go', observe);
});
