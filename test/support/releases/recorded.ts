import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { RealCluster, type RealClusterOptions } from '../real-cluster.js';
import { ROOT } from '../root.js';
import { byTier } from '../tier.js';
import { ADMIN, type Contents } from './contents.js';
import type { Administrator } from './features.js';
import { unpackTree } from './packed-tree.js';

/** Directory with one folder for each recorded release, named by its version. */
export const RELEASES = join(ROOT, 'test/fixtures/releases');
/** Highest feature level of each release. */
export const LEVELS: Readonly<Record<string, number>> = {
  '0.1.0': 1,
  '0.2.0': 4,
  '0.3.0': 5,
  '0.4.0': 6,
  '0.5.0': 7,
  '0.6.0': 8,
  '0.7.0': 9,
  '0.8.0': 10,
};
/** The only release whose program, SDKs and interfaces are recorded. The others have only data. */
export const LAST_RELEASE = Object.keys(LEVELS).at(-1)!;
/** File with the packed program of a release. */
export const PROGRAM = 'program';
/** File with the packed data directories of a cluster. Each directory has the name of its node. */
export const DATA = 'data';
/** File with a `Recorded` as JSON. */
export const CONTENTS = 'contents.json';
/** File with the state hashes of a recorded log. */
export const HASHES = 'hashes.json';
/** File with the OpenAPI document of a release. */
export const OPENAPI = 'openapi/document.json';
/** File in the directory of a cluster with the administrator token. */
export const TOKEN_FILE = 'admin.token';

/** Module for `node --import`: the wall clock begins at the time in the variable `RECORDED_AT`. */
export const CLOCK = pathToFileURL(join(ROOT, 'test/support/releases/clock.mjs')).href;
/** Flags with the smallest allowed file sizes, so that a node writes little when it opens a recording. */
export const SMALL_FILES = [
  '--segment-bytes',
  '4MiB',
  '--snapshot-log-bytes',
  '1MiB',
  '--keep-log-bytes',
  '0',
];

/** State hash that the release computed after it had applied the entry `index`. */
export interface StateHash {
  readonly index: number;
  readonly hash: string;
}

/** The contents that a release returned for its own data directories. */
export interface Recorded {
  readonly nodes: number;
  /** Time at which the data directories were recorded, ISO 8601. */
  readonly recordedAt: string;
  /** State hash shortly before that time. */
  readonly state: StateHash;
  /** Valid secrets of API tokens, each with its principal. Missing for releases without access control. */
  readonly secrets?: Readonly<Record<string, string>>;
  readonly contents: Contents;
}

/** Returns the versions of all recorded releases, sorted as text. */
export function releases(): string[] {
  return readdirSync(RELEASES, { withFileTypes: true })
    .filter((item) => item.isDirectory())
    .map((item) => item.name)
    .sort();
}

/** Returns the versions whose recording has this file or folder. */
export function releasesWith(part: string): string[] {
  return releases().filter((version) => existsSync(join(RELEASES, version, part)));
}

/** Returns the paths of the programs that use the SDK of the last release, and whose names have this ending. */
export function sdkPrograms(ending: string): string[] {
  const folder = join(RELEASES, LAST_RELEASE, 'sdk');
  const names = readdirSync(folder).filter((name) => name.endsWith(ending));
  if (names.length === 0) throw new Error(`${folder} has no program that ends with ${ending}`);
  return names.map((name) => join(folder, name));
}

/** Returns the `versions` whose data a costly test opens: the oldest and the newest, and in the long tier all. */
export function sampled(versions: readonly string[]): readonly string[] {
  return byTier(
    versions.filter((version) => version === versions[0] || version === versions.at(-1)),
    versions,
  );
}

/** Returns the names of the recordings of data directories of a release. */
export function directoriesOf(version: string): string[] {
  return ['one', 'three', 'torn', 'backup'].filter((part) => releasesWith(part).includes(version));
}

export function readRecorded(version: string, part: string): Recorded {
  return JSON.parse(readFileSync(join(RELEASES, version, part, CONTENTS), 'utf8'));
}

/** Unpacks the program of a release into `directory`. Returns its entry file. */
export function unpackProgram(version: string, directory: string): string {
  unpackTree(readFileSync(join(RELEASES, version, PROGRAM)), directory);
  return join(directory, 'gearmesh.mjs');
}

/** Prepares a cluster that accepts the token of `ADMIN`, and callers without a token unless access control is enforced. */
export async function prepareAdministered(options: RealClusterOptions): Promise<RealCluster> {
  const cluster = await RealCluster.prepare(options);
  const file = join(cluster.directory, TOKEN_FILE);
  writeFileSync(file, ADMIN.token);
  for (const node of cluster.nodes) node.flags = [...node.flags, '--insecure', '--admin-token-file', file];
  return cluster;
}

/** Connects to a cluster of `prepareAdministered`, through its first node or through the node `only`. */
export function administrator(cluster: RealCluster, namespace: string, only = 'n1'): Administrator {
  const client = cluster.client({ only, namespace, as: ADMIN });
  return { client, namespace, endpoint: cluster.node(only).grpc };
}

/** Returns the principal that the cluster derives from a token. */
export async function callerOf(cluster: RealCluster, token: string): Promise<string> {
  const client = cluster.client({ as: { token } });
  return (await client.access.whoAmI().finally(() => client.close())).principal;
}

/**
 * Prepares a cluster whose clocks begin at the time of a recording. `program` is the entry file of a release; without it the compiled
 * sources run.
 */
export async function prepareRecorded(
  { nodes, recordedAt }: Pick<Recorded, 'nodes' | 'recordedAt'>,
  program?: string,
): Promise<RealCluster> {
  const cluster = await prepareAdministered({
    nodes,
    program,
    flags: SMALL_FILES,
    nodeFlags: ['--import', CLOCK],
    environment: { RECORDED_AT: recordedAt },
  });
  cluster.useCredentials(ADMIN);
  return cluster;
}

/** Starts a cluster of `prepareRecorded` on packed data directories, and resolves when it is ready. */
export async function openRecorded(
  packed: Uint8Array,
  recorded: Pick<Recorded, 'nodes' | 'recordedAt'>,
  program?: string,
): Promise<RealCluster> {
  const cluster = await prepareRecorded(recorded, program);
  unpackTree(packed, cluster.directory);
  await cluster.launch();
  return cluster;
}
