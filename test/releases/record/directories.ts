import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Client } from '../../../src/sdk/client/index.js';
import { RealCluster, until } from '../../support/real-cluster.js';
import {
  ADMIN,
  type Contents,
  differences,
  inCommon,
  readContents,
} from '../../support/releases/contents.js';
import { packTree } from '../../support/releases/packed-tree.js';
import {
  CONTENTS,
  DATA,
  openRecorded,
  prepareAdministered,
  type Recorded,
  SMALL_FILES,
  type StateHash,
  TOKEN_FILE,
} from '../../support/releases/recorded.js';
import { fill, lengthenLog } from './fill.js';

const WAIT_MS = 30_000;
const TORN_PAYLOAD_BYTES = 100_000;

/**
 * Records a cluster with all kinds of data. Each node has a snapshot, and a log that continues after it. A cluster of several
 * nodes enforces access control.
 */
export async function recordCluster(program: string, nodes: number, folder: string): Promise<void> {
  const cluster = await prepareAdministered({ nodes, program, flags: SMALL_FILES });
  await cluster.launch();
  try {
    await erase(cluster);
    const { worker, admin, backfilling, secrets } = await fill(cluster);
    cluster.useCredentials(ADMIN);
    if (nodes > 1) await enforce(admin.client);
    const client = cluster.client();
    const before = cluster.nodes.map(snapshotsOf);
    // Nodes take their snapshots in turns, so one of them may need a longer log than the others.
    await until(WAIT_MS, async () => {
      await lengthenLog(client);
      return cluster.nodes.every((node, i) => snapshotsOf(node) !== before[i]);
    });
    const { jobId } = await client.submit('waiting', 'behind the snapshot', { priority: 'low' });
    await client.submit('waiting', 'also behind the snapshot', { uniqueKey: 'late' });
    await client.cancel(jobId, { reason: 'behind the snapshot' });
    await client.close();
    await admin.client.schedules.pause(backfilling);
    await admin.client.close();
    const state = await stateOf(cluster);
    await Promise.all(cluster.nodes.map((node) => node.end('SIGKILL')));
    const recordedAt = new Date().toISOString();
    await worker.stop({ timeoutMs: 0 });
    const data = packNodes(cluster.directory);
    await writeRecorded(folder, data, { nodes, recordedAt, state, secrets }, program);
  } finally {
    await cluster.remove();
  }
}

/** Completes an erasure, and sets a deadline that causes no further one. */
async function erase(cluster: RealCluster): Promise<void> {
  const client = cluster.client();
  const { index } = await client.cluster.requestErasure();
  await until(WAIT_MS, async () =>
    (await client.cluster.get()).nodes.every((node) => node.erasure?.index === index),
  );
  await client.cluster.changeSettings({ erasureDeadlineMs: 300 * 86_400_000 });
  await client.close();
}

/** Enforces access control. The worker of `fill` has no token, and keeps its session through a grant. */
async function enforce(admin: Client): Promise<void> {
  await admin.access.grant({ principal: 'anonymous', role: 'worker', namespace: 'default', function: 'run' });
  await admin.access.setEnforced(true);
}

/**
 * Records a node that lost power during a write: its log contains only the first half of the last write. The job of this write
 * does not belong to the recorded state.
 */
export async function recordTorn(program: string, folder: string): Promise<void> {
  const cluster = await RealCluster.start({ nodes: 1, program, flags: SMALL_FILES });
  const copies = mkdtempSync(join(tmpdir(), 'gearmesh-torn-'));
  try {
    const node = cluster.nodes[0]!;
    const client = cluster.client();
    for (const priority of ['high', 'normal', 'low'] as const) {
      await client.submit('whole', `${priority} priority`, { priority });
    }
    const state = await stateOf(cluster);
    const before = join(copies, 'before');
    const after = join(copies, 'after');
    copyFiles(node.directory, join(before, node.name));
    const recordedAt = new Date().toISOString();
    await client.submit('torn', 'z'.repeat(TORN_PAYLOAD_BYTES));
    copyFiles(node.directory, join(after, node.name));
    await client.close();
    tear(before, after);
    const log = await writeRecorded(folder, packTree(before), { nodes: 1, recordedAt, state }, program);
    if (!log.includes('torn')) throw new Error(`the release found no torn tail:\n${log}`);
  } finally {
    await cluster.remove();
    rmSync(copies, { recursive: true, force: true });
  }
}

/** Returns the state hash on which all nodes agree, with its log index. */
export async function stateOf(cluster: RealCluster): Promise<StateHash> {
  const [index, hash] = (await cluster.agreedHash()).split(' ');
  return { index: Number(index), hash: hash! };
}

/** Packs the data directories of stopped nodes, without their log output and the token file. */
export function packNodes(directory: string): Buffer {
  for (const name of readdirSync(directory)) if (name.endsWith('.log')) rmSync(join(directory, name));
  rmSync(join(directory, TOKEN_FILE));
  return packTree(directory);
}

/** Returns the names of a node's snapshot files as one string, which changes with each new snapshot. */
export function snapshotsOf(node: { readonly directory: string }): string {
  return readdirSync(join(node.directory, 'snapshots')).sort().join();
}

/**
 * Opens the packed directories with the program of the release, reads the whole state, and writes directories and
 * contents to `folder`. Reads the contents twice, and leaves out fields that depend on the time of reading. The second
 * reading is from `other`. Returns the log output of the first node.
 */
export async function writeRecorded(
  folder: string,
  data: Buffer,
  recorded: Omit<Recorded, 'contents'>,
  program: string,
  other = { data, recordedAt: recorded.recordedAt },
): Promise<string> {
  const readings: Contents[] = [];
  let log = '';
  for (const one of [{ data }, other]) {
    const cluster = await openRecorded(one.data, { ...recorded, ...one }, program);
    try {
      readings.push(await readContents(cluster.endpoints[0]!));
      log = cluster.nodes[0]!.log();
    } finally {
      await cluster.remove();
    }
  }
  const [first, second] = readings as [Contents, Contents];
  const contents = inCommon({ ...first }, { ...second }) as unknown as Contents;
  const unstable = differences(contents, second);
  if (unstable.length > 0) throw new Error(`two readings differ:\n${unstable.join('\n')}`);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, DATA), data);
  writeFileSync(join(folder, CONTENTS), jsonText({ ...recorded, contents }));
  return log;
}

/** Returns JSON with one line for each element of a list. */
function jsonText({ contents, ...head }: Recorded): string {
  const lists = Object.entries(contents).map(([name, value]) => {
    const text = Array.isArray(value)
      ? `[\n${value.map((one) => JSON.stringify(one)).join(',\n')}\n]`
      : JSON.stringify(value);
    return `${JSON.stringify(name)}:${text}`;
  });
  return `${JSON.stringify(head).slice(0, -1)},"contents":{\n${lists.join(',\n')}\n}}\n`;
}

/** Copies the files of a running node, except its lock. */
function copyFiles(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => !path.endsWith('lock') });
}

/**
 * Simulates an incomplete write: copies the first half of the changed bytes from `after` to `before`. Throws unless exactly one
 * file differs.
 */
function tear(before: string, after: string): void {
  const names = readdirSync(after, { recursive: true, withFileTypes: true })
    .filter((item) => item.isFile())
    .map((item) => join(item.parentPath, item.name).slice(after.length));
  const changed = names.filter(
    (name) => !readFileSync(join(before, name)).equals(readFileSync(join(after, name))),
  );
  if (changed.length !== 1) throw new Error(`one write changed ${changed.join(', ') || 'nothing'}`);
  const old = readFileSync(join(before, changed[0]!));
  const written = readFileSync(join(after, changed[0]!));
  let first = 0;
  while (old[first] === written[first]) first++;
  let last = written.length - 1;
  while (old[last] === written[last]) last--;
  written.copy(old, first, first, first + ((last - first) >> 1));
  writeFileSync(join(before, changed[0]!), old);
}
