import { counted } from '../../shared/base/text/phrases.js';
import { conditionText, type NodeFacts } from './rules.js';

interface NodeInfo extends NodeFacts {
  readonly role: string;
  readonly condition: string;
  readonly appliedIndex: number;
  readonly commitIndex: number;
}

interface ClusterInfo {
  readonly leader: string;
  readonly hashDisagreement: string;
  readonly nodes: readonly NodeInfo[];
}

/** Largest lag of a voter that counts as up to date, log entries. A follower under load is always slightly behind. */
const LAG_MAX = 10_000;

export interface RestartCheck {
  readonly ok: boolean;
  /** Explanation, one sentence. */
  readonly reason: string;
}

/**
 * Checks whether the other nodes can accept jobs while the node `name` is down. Works with the cluster status of all releases.
 */
export function checkRestart(cluster: ClusterInfo, name: string): RestartCheck {
  const refuse = (reason: string): RestartCheck => ({ ok: false, reason });
  if (cluster.leader === '') return refuse('the cluster has no leader');
  if (cluster.hashDisagreement !== '') return refuse(`the replicas differ: ${cluster.hashDisagreement}`);
  const voters = cluster.nodes.filter((node) => node.role !== 'learner');
  const commit = Math.max(...voters.map((node) => node.commitIndex));
  const others = voters.filter((node) => node.name !== name);
  const missing = others.flatMap((node) => {
    const why = unavailableReason(node, commit);
    return why === null ? [] : [`${node.name} (${why})`];
  });
  const left = others.length - missing.length;
  const needed = Math.floor(voters.length / 2) + 1;
  if (left >= needed) {
    return {
      ok: true,
      reason: `${left} of ${counted(voters.length, 'voter remains', 'voters remain')}, ${counted(needed, 'is', 'are')} needed`,
    };
  }
  if (others.length < needed) return refuse(`without ${name} there is no majority, and no jobs are accepted`);
  return refuse(
    `${needed} of ${counted(voters.length, 'voter')} must remain: waiting for ${missing.join(', ')}`,
  );
}

/** Number of further voters that can fail before the cluster stops accepting jobs. */
export function canLose(nodes: readonly NodeInfo[]): number {
  const voters = nodes.filter((node) => node.role !== 'learner');
  const commit = Math.max(...voters.map((node) => node.commitIndex));
  const available = voters.filter((node) => unavailableReason(node, commit) === null);
  return Math.max(0, available.length - Math.floor(voters.length / 2) - 1);
}

function unavailableReason(node: NodeInfo, commit: number): string | null {
  // A node that is low on disk space still votes.
  const condition = conditionText({ ...node, diskLow: false });
  if (condition !== 'serving') return condition;
  const lag = commit - node.appliedIndex;
  return lag > LAG_MAX ? `${lag} log entries behind` : null;
}
