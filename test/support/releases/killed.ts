import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RealCluster } from '../real-cluster.js';
import { unpackTree } from './packed-tree.js';
import { DATA, prepareRecorded, RELEASES } from './recorded.js';

/** Folder of a recording with three nodes that were killed under load, one after the other. */
export const KILLED = 'killed';
/** File with a `Killed` as JSON. */
export const ACCEPTED = 'accepted.json';

/** The clocks begin this much before the recording, so that no result expires during a slow test. Release 0.1.0 keeps them for 60 s. */
const EARLIER_MS = 10 * 60_000;

/** A job whose submission the cluster has acknowledged. */
export interface AcceptedJob {
  readonly id: string;
  readonly function: string;
  readonly payload: string;
  /** Absent unless the cluster has reported it. */
  result?: string;
}

export interface Killed {
  /** Time at which the last node was killed, ISO 8601. */
  readonly recordedAt: string;
  /** The nodes with the last indexes of their logs, the shortest log first. */
  readonly logs: readonly { readonly node: string; readonly lastIndex: number }[];
  readonly jobs: readonly AcceptedJob[];
}

/** Prepares a cluster of the present program on the killed nodes of a release, without starting it. */
export async function prepareKilled(version: string): Promise<Killed & { cluster: RealCluster }> {
  const read = (file: string): Buffer => readFileSync(join(RELEASES, version, KILLED, file));
  const killed = JSON.parse(read(ACCEPTED).toString()) as Killed;
  const recordedAt = new Date(Date.parse(killed.recordedAt) - EARLIER_MS).toISOString();
  const cluster = await prepareRecorded({ nodes: killed.logs.length, recordedAt });
  unpackTree(read(DATA), cluster.directory);
  return { ...killed, cluster };
}

/** Returns the accepted jobs that a node lacks, or has with another function, payload or result. */
export async function lostAt(
  cluster: RealCluster,
  node: string,
  accepted: readonly AcceptedJob[],
): Promise<AcceptedJob[]> {
  const found = new Map<string, AcceptedJob>();
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
  const client = cluster.client({ only: node });
  try {
    for await (const job of client.list({ view: 'full' })) {
      const ended = job.state === 'succeeded' && { result: text(job.result) };
      found.set(job.id, { id: job.id, function: job.function, payload: text(job.payload), ...ended });
    }
  } finally {
    await client.close();
  }
  return accepted.filter((job) =>
    Object.entries(job).some(([key, value]) => found.get(job.id)?.[key as keyof AcceptedJob] !== value),
  );
}
