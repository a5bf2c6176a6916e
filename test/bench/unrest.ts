import type { RealCluster } from '../support/real-cluster.js';

export interface Unrest {
  /** Number of new terms with a leader. */
  readonly leaderChanges: number;
  /** The log line of each event `node.sick`. */
  readonly sickLines: readonly string[];
}

/** Returns a function that reads from the logs of the nodes what has happened since this call. */
export function watchUnrest(cluster: RealCluster): () => Unrest {
  const lines = (event: string): string[] =>
    cluster.nodes.flatMap((node) => node.log().split('\n')).filter((line) => line.includes(`"${event}"`));
  const terms = (): number => new Set(lines('leader.changed').map((line) => JSON.parse(line).term)).size;
  const termsBefore = terms();
  if (termsBefore === 0) throw new Error('the logs of the nodes do not show the first election');
  const sickBefore = new Set(lines('node.sick'));
  return () => ({
    leaderChanges: terms() - termsBefore,
    sickLines: lines('node.sick').filter((line) => !sickBefore.has(line)),
  });
}
