import type { CliContext } from '../context.js';
import { printNotice } from '../context.js';
import { leaderlessStatus } from './cluster-status.js';
import type { Connection } from './connection.js';

/** A command that is still running after this time checks the cluster and reports any problem. */
const REPORT_AFTER_MS = 1_000;
const STATUS_TIMEOUT_MS = 1_000;

/**
 * Returns why a cluster does not answer, e.g. "no leader: 1 of 3 nodes reachable"; null if it has a leader or the reason is
 * unknown. Takes at most two seconds. Does not reject if the cluster returns an error.
 */
export async function clusterTrouble(connection: Connection): Promise<string | null> {
  const { Client, GearmeshError } = await import('../../../sdk/client/index.js');
  const client = new Client({
    ...connection,
    namespace: 'default',
    order: 'listed',
    timeoutMs: STATUS_TIMEOUT_MS,
    refusedMs: 1,
  });
  try {
    const status = await leaderlessStatus(client);
    return status === null ? null : `no leader: ${status}`;
  } catch (error) {
    if (!(error instanceof GearmeshError)) throw error;
    const { reason, message, cause } = error;
    // The command itself reports a TLS problem, with its cure.
    if (error.metadata.tls !== undefined) return null;
    if (reason === 'CONNECTION_FAILED' || reason === 'NO_LEADER') return message;
    return cause instanceof GearmeshError && cause.reason === 'CONNECTION_FAILED' ? cause.message : null;
  } finally {
    await client.close();
  }
}

/**
 * Checks the cluster once, a second after this call, and prints a message on standard error if the cluster is unreachable or has
 * no leader. Returns a function that cancels the check and the message.
 */
export function reportTrouble(context: CliContext, connection: Connection): () => void {
  let isStopped = false;
  const timer = setTimeout(async () => {
    const trouble = await clusterTrouble(connection);
    if (trouble !== null && !isStopped)
      printNotice(context, `trying ${connection.endpoints.join(', ')} … ${trouble}`);
  }, REPORT_AFTER_MS);
  return () => {
    isStopped = true;
    clearTimeout(timer);
  };
}
