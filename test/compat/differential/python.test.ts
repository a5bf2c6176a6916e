/**
 * Goal: whatever a released Python SDK accepted, with or without Django, is accepted and arrives equal, also from its producer to a
 * present worker and the reverse. `TEST_PRESENT_SDK=VERSION` puts a release in the place of the present SDK.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { HAS_PYTHONS, KEEP_BYTECODE, PYTHONS } from '../../support/python.js';
import { RealCluster } from '../../support/real-cluster.js';
import { unpackSdk } from '../../support/releases/sdk-sources.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';
import { seeds } from '../../support/tier.js';
import { LAST_RELEASE } from './compare.js';
import { exceptionsOf } from './exceptions.js';

/** By worker, kind and seed: what has arrived. Null: rejected or failed. */
type Observed = Record<string, Record<string, (string | null)[]>>;

const PROGRAM = join(ROOT, 'test/compat/differential/python/program.py');
const SEEDS = seeds(1, 20);

describe.runIf(HAS_PYTHONS || REQUIRED)('the Python SDK', () => {
  const programs: ChildProcess[] = [];
  const byProducer: Record<string, Observed> = {};
  let cluster: RealCluster;
  let folder: string;

  async function observe(name: string, release: string | undefined, workers: string[]): Promise<void> {
    const sdk = release ? unpackSdk(release, 'python', join(folder, name)) : join(ROOT, 'sdk/python/src');
    const env = {
      ...process.env,
      ...KEEP_BYTECODE,
      PYTHONPATH: sdk,
      GEARMESH_ENDPOINT: cluster.endpoints.join(),
    };
    const program = spawn(PYTHONS.newest, [PROGRAM, name, workers.join(), SEEDS.join()], { env });
    programs.push(program);
    let log = '';
    program.stderr.on('data', (chunk) => {
      log = (log + chunk).slice(-4_000);
    });
    for await (const line of createInterface(program.stdout)) {
      byProducer[name] = JSON.parse(line);
      return;
    }
    throw new Error(`the program of ${name} has ended: ${log}`);
  }

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'gearmesh-python-'));
    // A busy machine must not cost a worker its jobs.
    const flags = ['--workers-ack-timeout-ms', '60000', '--workers-session-grace-ms', '120000'];
    cluster = await RealCluster.start({ nodes: 1, flags });
    await Promise.all([
      observe('present', process.env.TEST_PRESENT_SDK, ['present', LAST_RELEASE]),
      observe(LAST_RELEASE, LAST_RELEASE, [LAST_RELEASE, 'present']),
    ]);
  });

  afterAll(async () => {
    for (const program of programs) program.kill('SIGKILL');
    await cluster?.remove();
    rmSync(folder, { recursive: true, force: true });
  });

  it('carries values as the last release did', () => {
    const released = byProducer[LAST_RELEASE]![LAST_RELEASE]!;
    const pairs = [
      ['present', 'present', ''],
      [LAST_RELEASE, 'present', ', from the old producer'],
      ['present', LAST_RELEASE, ', to the old worker'],
    ] as const;
    const differences: Record<string, string> = {};
    for (const [kind, wanted] of Object.entries(released)) {
      // A case that fails for a mistake of the program would otherwise count as rejected.
      if (!kind.includes(':') || kind.endsWith(': plain')) expect(wanted, kind).not.toContain(null);
      for (const [producer, worker, direction] of pairs) {
        const got = byProducer[producer]![worker]![kind]!;
        const at = wanted.findIndex((value, index) => value !== null && value !== got[index]);
        if (at >= 0 && !(kind in differences))
          differences[kind + direction] = `seed ${SEEDS[at]}: ${wanted[at]} became ${got[at]}`;
      }
    }
    expect(Object.keys(differences).sort(), JSON.stringify(differences, null, 1)).toEqual(
      exceptionsOf('python'),
    );
  });
});
