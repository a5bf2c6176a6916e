import type { ClusterView, NodeApi } from '../../cluster/node/contract/interface.js';
import { type HealthProblem, problemsOfNode } from './rules.js';

/**
 * Returns the problem of this node that diverts the most calls to other nodes, if any. `view` is null before the first reading.
 *
 * A nearly full disk counts only if a majority of the voters has space. Without such a majority, all nodes stay ready: workers
 * must reach them, because only finished jobs free space.
 */
export function divertingProblem(
  { name, diskSpace, sickness }: Pick<NodeApi, 'name' | 'diskSpace' | 'sickness'>,
  view: ClusterView | null,
): HealthProblem | undefined {
  const own = {
    ...view?.members.find((one) => one.name === name),
    name,
    sickness,
    diskLow: diskSpace === 'elsewhere',
  };
  const problems = problemsOfNode(own, { answeredBy: name, leader: view?.leader ?? '' });
  return problems.find(({ diverts }) => diverts === 'all') ?? problems.find(({ diverts }) => diverts);
}
