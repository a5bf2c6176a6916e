import { GearmeshError } from '../../state/errors.js';
import type { Running } from './running.js';

/**
 * Throws if the cluster's feature level is too low for this feature. The error names the members that prevent a raise. It is retryable
 * while this node catches up, because the node may have missed a raise.
 */
export function needsLevel({ booted, engine }: Running, needed: number, feature: string): void {
  if (booted.core.level >= needed) return;
  const need = `${feature} needs feature level ${needed}`;
  if (engine.proposals.incarnation === 0)
    throw new GearmeshError('NO_LEADER', {
      message: `${need}, and this node has not caught up with its cluster`,
    });
  const { level, next, waitsFor } = engine.duties.levels.view();
  let why = waitsFor.length === 0 ? 'run gearmesh cluster upgrade' : `waiting for ${waitsFor.join(', ')}`;
  if (next === level) why = 'no node supports a higher level, check feature-level-max';
  throw new GearmeshError('WRONG_STATE', { message: `${need}, the cluster uses level ${level}: ${why}` });
}
