import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { RealCluster } from '../real-cluster.js';
import { ROOT } from '../root.js';
import type { Contents } from './contents.js';
import { unpackTree } from './packed-tree.js';

/** Directory with one folder for each recorded release, named by its version. */
export const RELEASES = join(ROOT, 'test/compat/releases');
/** File with the packed program of a release. */
export const PROGRAM = 'program';
/** File with the packed data directories of a cluster. Each directory has the name of its node. */
export const DATA = 'data';
/** File with a `Recorded` as JSON. */
export const CONTENTS = 'contents.json';
/** File with the state hashes of a recorded log. */
export const HASHES = 'hashes.json';

const CLOCK = pathToFileURL(join(ROOT, 'test/support/releases/clock.mjs')).href;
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
  readonly contents: Contents;
}

/** Returns the versions of all recorded releases, sorted as text. */
export function releases(): string[] {
  return readdirSync(RELEASES, { withFileTypes: true })
    .filter((item) => item.isDirectory())
    .map((item) => item.name)
    .sort();
}

/** Returns the versions whose program is recorded too, so that tests can start its nodes. */
export function releasedPrograms(): string[] {
  return releases().filter((version) => existsSync(join(RELEASES, version, PROGRAM)));
}

/** Unpacks the program of a release into `directory`. Returns its entry file. */
export function unpackProgram(version: string, directory: string): string {
  unpackTree(readFileSync(join(RELEASES, version, PROGRAM)), directory);
  return join(directory, 'gearmesh.mjs');
}

/**
 * Starts a cluster on recorded data directories and resolves when it is ready. The clocks of its nodes begin at the time
 * of the recording. `program` is the entry file of a release; without it the compiled sources run.
 */
export async function openRecorded(
  packed: Uint8Array,
  { nodes, recordedAt }: Pick<Recorded, 'nodes' | 'recordedAt'>,
  program?: string,
): Promise<RealCluster> {
  const cluster = await RealCluster.prepare({
    nodes,
    program,
    flags: SMALL_FILES,
    nodeFlags: ['--import', CLOCK],
    environment: { RECORDED_AT: recordedAt },
  });
  try {
    unpackTree(packed, cluster.directory);
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    return cluster;
  } catch (error) {
    await cluster.remove();
    throw error;
  }
}
