import { GearmeshError } from '../../state/errors.js';
import { levelTooLow } from '../operations/answers.js';
import type { Running } from './running.js';

/**
 * Returns the error for a feature above the cluster's level. The error names the members that prevent a raise. Throws a retryable
 * error while this node catches up, because it may have missed a raise.
 */
export function levelError({ engine }: Running, needed: number, feature: string): GearmeshError {
  if (engine.proposals.incarnation === 0) {
    const message = `${feature} needs feature level ${needed}, and this node has not caught up with its cluster`;
    throw new GearmeshError('NO_LEADER', { message });
  }
  const { level, next, waitsFor } = engine.duties.levels.view();
  let why = waitsFor.length === 0 ? 'run gearmesh cluster upgrade' : `waiting for ${waitsFor.join(', ')}`;
  if (next === level) why = 'no node supports a higher level, check feature-level-max';
  return levelTooLow(feature, needed, level, why);
}

/** Throws if the cluster's feature level is too low for this feature. */
export function needsLevel(running: Running, needed: number, feature: string): void {
  if (running.booted.core.level < needed) throw levelError(running, needed, feature);
}
