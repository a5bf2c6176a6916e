import { createHash } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Client } from '../../src/sdk/client/index.js';
import { type CommandOutcome, gearmesh } from '../unit/tools/cli/context.js';
import { RealCluster, type RealClusterOptions, until } from './real-cluster.js';

type Environment = Readonly<Record<string, string>>;

/** Runs `gearmesh backup …` within the test process. */
export function backup(args: readonly string[], environment: Environment = {}): Promise<CommandOutcome> {
  return gearmesh(['backup', ...args], { environment });
}

/** As `backup`, for a command that must succeed. Returns its JSON. */
export async function backupJson<T = Record<string, unknown>>(
  args: readonly string[],
  environment: Environment = {},
): Promise<T> {
  const { code, out, err } = await backup([...args, '--json'], environment);
  if (code !== 0) throw new Error(`gearmesh backup ${args.join(' ')} exited with ${code}: ${err}`);
  return JSON.parse(out) as T;
}

export interface Listed {
  readonly bases: readonly { readonly name: string; readonly time: string; readonly jobs: number }[];
  readonly windows: readonly { readonly from: string; readonly until: string }[];
}

/** Resolves when the store, given with its flags, can restore `time` (wall ms). */
export function untilStored(
  store: readonly string[],
  time = Date.now(),
  environment: Environment = {},
): Promise<void> {
  return until(120_000, async () => {
    const { windows } = await backupJson<Listed>(['list', ...store], environment);
    return Date.parse(windows.at(-1)!.until) > time;
  });
}

/** Restores a store, given with its flags, and starts the node. The caller removes the cluster. */
export async function startRestored(
  store: readonly string[],
  options: RealClusterOptions = {},
  environment: Environment = {},
): Promise<RealCluster> {
  const cluster = await RealCluster.prepare({ ...options, nodes: 1 });
  try {
    await backupJson(
      ['restore', ...store, '--data-dir', cluster.node('n1').directory, '--id', 'n1'],
      environment,
    );
  } catch (error) {
    await cluster.remove();
    throw error;
  }
  await cluster.launch();
  return cluster;
}

export const sha256 = (content: Uint8Array | string): string =>
  createHash('sha256').update(content).digest('hex');

/** Returns the SHA-256 of the payload of each job, by the id of the job. Large payloads are downloaded. */
export async function payloadsOf(client: Client): Promise<Map<string, string>> {
  const payloads = new Map<string, string>();
  for await (const job of client.list({ view: 'full', pageSize: 1_000 })) {
    const hash = createHash('sha256');
    if (job.payloadBlob === undefined) hash.update(job.payload);
    else for await (const chunk of client.download(job.id, 'payload')) hash.update(chunk);
    payloads.set(job.id, hash.digest('hex'));
  }
  return payloads;
}

/** Returns the paths of all files below a folder, relative to it and sorted. */
export function filesIn(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => statSync(join(folder, name)).isFile()).sort();
}
