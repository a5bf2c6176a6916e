import { delay } from '../../../sdk/client/connection/backoff.js';
import type { Client, ClusterInfo, ReadOptions } from '../../../sdk/client/index.js';
import { hasHangingDisk } from '../../../server/health/rules.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { type CliContext, printNotice } from '../context.js';

/** Interval at which a waiting read checks for an obstacle. It is longer than an election or a change to another node. */
const CHECK_MS = 1_500;

export const UNCONFIRMED_NOTE = `Without --timeout, the command does not wait for a node that is sick or has a hanging disk. It prints the view of that
node, and exits with 4.`;

interface ReadFlags {
  readonly eventual?: boolean;
  readonly timeout?: number;
  readonly watch?: unknown;
}

/** Runs `read` as the flags request. Changes to an eventual read as `UNCONFIRMED_NOTE` describes. */
export async function readStatus<T>(
  context: CliContext,
  client: Client,
  flags: ReadFlags,
  read: (options: ReadOptions) => Promise<T>,
): Promise<T> {
  const eventual = { consistency: 'eventual', signal: context.signal } as const;
  if (flags.eventual) return read(eventual);
  if (flags.timeout !== undefined) return read({ ...eventual, consistency: 'linearizable' });
  const done = new AbortController();
  const signal = AbortSignal.any([context.signal, done.signal]);
  const confirmed = read({ consistency: 'linearizable', signal });
  const obstacle = await Promise.race([confirmed.then(() => null), waitForObstacle(client, signal)]).finally(
    () => done.abort(),
  );
  if (obstacle === null) return confirmed;
  const known = await read(eventual);
  printNotice(context, `${obstacle}, so this status may be out of date`);
  if (flags.watch === undefined) context.exitCode = EXIT_CODES.UNAVAILABLE.code;
  return known;
}

/** Resolves with the reason why the answering node cannot confirm a read, or with null when `signal` aborts. */
async function waitForObstacle(client: Client, signal: AbortSignal): Promise<string | null> {
  for (;;) {
    await delay(CHECK_MS, signal);
    if (signal.aborted) return null;
    // The waiting read reports errors.
    const cluster = await client.cluster.get({ consistency: 'eventual', signal }).catch(() => null);
    const obstacle = cluster && obstacleOf(cluster);
    if (obstacle !== null) return obstacle;
  }
}

function obstacleOf({ nodes, answeredBy }: ClusterInfo): string | null {
  const own = nodes.find(({ name }) => name === answeredBy);
  if (own?.sickness) return `${answeredBy} is sick`;
  return own !== undefined && hasHangingDisk(own) ? `the disk of ${answeredBy} hangs` : null;
}
