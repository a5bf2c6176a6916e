import type { CliContext } from './context.js';
import { printNotice } from './context.js';
import { counted } from './plural.js';

/** A command that is still running after this time checks the cluster and reports any problem. */
const REPORT_AFTER_MS = 1_000;
const STATUS_TIMEOUT_MS = 1_000;

/**
 * Returns why a cluster does not answer, e.g. "no leader: 1 of 3 nodes reachable"; null if it has a leader or the reason is
 * unknown. Takes at most a second. Does not reject if the cluster returns an error.
 */
export async function clusterTrouble(endpoints: readonly string[]): Promise<string | null> {
  const { Client, GearmeshError } = await import('../client/index.js');
  const client = new Client({ endpoints, order: 'listed', timeoutMs: STATUS_TIMEOUT_MS, refusedMs: 1 });
  try {
    const { leader, nodes, answeredBy } = await client.cluster.get({ consistency: 'eventual' });
    if (leader !== '') return null;
    const reachable = nodes.filter((node) => node.reachable || node.name === answeredBy);
    return `no leader: ${reachable.length} of ${counted(nodes.length, 'node')} reachable`;
  } catch (error) {
    if (!(error instanceof GearmeshError)) throw error;
    const { reason, message, cause } = error;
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
export function reportTrouble(context: CliContext, endpoints: readonly string[]): () => void {
  let isStopped = false;
  const timer = setTimeout(async () => {
    const trouble = await clusterTrouble(endpoints);
    if (trouble !== null && !isStopped) printNotice(context, `trying ${endpoints.join(', ')} … ${trouble}`);
  }, REPORT_AFTER_MS);
  return () => {
    isStopped = true;
    clearTimeout(timer);
  };
}
