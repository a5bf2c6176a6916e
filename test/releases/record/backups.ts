import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Listed } from '../../support/backups.js';
import { CliProcess } from '../../support/cli.js';
import { until } from '../../support/real-cluster.js';
import { ADMIN } from '../../support/releases/contents.js';
import { packTree } from '../../support/releases/packed-tree.js';
import { openRecorded, prepareAdministered, SMALL_FILES } from '../../support/releases/recorded.js';
import { keyOf, REPORTS, restoreAt, STORE_KINDS, STORES, storeFlags } from '../../support/releases/stores.js';
import { packNodes, stateOf, writeRecorded } from './directories.js';
import { fill } from './fill.js';
import { outputOf } from './program.js';

const WAIT_MS = 120_000;
/** The second restore happens this much later, so that the contents leave out all that depends on the time of the restore. */
const LATER_MS = 601_500;

/**
 * Records a plain and an encrypted store of one cluster. Also records the data directory that the release restores from them, with its
 * contents.
 */
export async function recordBackups(program: string, folder: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-backups-'));
  try {
    const stores = join(directory, STORES);
    const secrets = await writeStores(program, stores);
    const reports: Record<string, unknown> = {};
    for (const kind of STORE_KINDS) {
      const store = storeFlags(stores, kind);
      reports[kind] = {
        list: await report(program, 'list', store),
        verify: await report(program, 'verify', store),
      };
    }
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, STORES), packTree(stores));
    writeFileSync(join(folder, REPORTS), `${JSON.stringify(reports)}\n`);

    const restored = [];
    for (const [i, kind] of STORE_KINDS.entries()) {
      const recordedAt = new Date(Date.now() + i * LATER_MS).toISOString();
      await restoreAt(recordedAt, storeFlags(stores, kind), join(directory, kind), program);
      restored.push({ recordedAt, data: packTree(join(directory, kind)) });
    }
    const [first, second] = restored;
    const cluster = await openRecorded(first!.data, { nodes: 1, ...first! }, program);
    try {
      const state = await stateOf(cluster);
      await cluster.nodes[0]!.end('SIGKILL');
      const head = { nodes: 1, recordedAt: new Date().toISOString(), state, secrets };
      await writeRecorded(folder, packNodes(cluster.directory), head, program, second);
    } finally {
      await cluster.remove();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

async function report(program: string, command: string, store: readonly string[]): Promise<Listed> {
  return JSON.parse(await outputOf(program, ['backup', command, ...store, '--json']));
}

/**
 * Each store gets a base of the empty cluster, a log with all kinds of changes, a base with all kinds of data, and a log with more
 * jobs. Returns the secrets of the API tokens.
 */
async function writeStores(program: string, directory: string): Promise<Readonly<Record<string, string>>> {
  mkdirSync(directory);
  writeFileSync(keyOf(directory), randomBytes(32).toString('hex'), { mode: 0o600 });
  const cluster = await prepareAdministered({ nodes: 1, program, flags: SMALL_FILES });
  await cluster.launch();
  const environment = { GEARMESH_ENDPOINT: cluster.endpoints.join(), GEARMESH_TOKEN: ADMIN.token };
  const stores = STORE_KINDS.map((kind) => storeFlags(directory, kind));
  const followers = stores.map(
    (store) => new CliProcess(['backup', 'follow', '--to', ...store], { program, environment }),
  );
  const untilStored = async (): Promise<void> => {
    const time = Date.now();
    for (const store of stores)
      await until(
        WAIT_MS,
        async () => Date.parse((await report(program, 'list', store)).windows.at(-1)!.until) > time,
      );
  };
  try {
    await untilStored();
    const { worker, admin, backfilling, secrets } = await fill(cluster);
    const { client } = admin;
    await client.schedules.pause(backfilling);
    for (const store of stores) await outputOf(program, ['backup', 'create', '--to', ...store], environment);
    await client.submit('late', 'behind the last base', { debounce: { key: 'k', ms: 86_400_000 } });
    await client.submit('late', 'l'.repeat(3_000));
    await client.close();
    await untilStored();
    await Promise.all(followers.map((one) => one.stop()));
    await worker.stop({ timeoutMs: 0 });
    return secrets;
  } finally {
    await Promise.all(followers.map((one) => one.stop()));
    await cluster.remove();
  }
}
