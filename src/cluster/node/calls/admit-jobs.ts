import type { GearmeshError } from '../../state/errors.js';
import { SINCE } from '../../state/levels.js';
import { AT_MOST_ONCE, endOf, type JobSpec } from '../../state/types.js';
import type { SubmitOptions, SubmitResult } from '../contract/interface.js';
import { type CallParts, submit, submitUnlessRefused } from './job-calls.js';
import { levelError, needsLevel } from './needs-level.js';
import type { Running } from './running.js';

const functionOf = (spec: JobSpec): string => spec.function;

/** Submits the jobs that the feature level and the memory of the nodes allow. */
export function admitJobs(
  running: Running,
  parts: CallParts,
  namespace: string,
  specs: readonly JobSpec[],
  options: SubmitOptions,
): Promise<SubmitResult[]> {
  const { memory } = running.engine;
  if (specs[0]?.turn !== undefined) needsLevel(running, SINCE.importTurns, 'an import');
  const send = (): Promise<SubmitResult[]> => {
    if (parts.core.level >= SINCE.atMostOnce && !memory.isLow)
      return submit(parts, namespace, specs, options);
    const memoryError = memory.refusalOfJobs(namespace);
    return submitUnlessRefused(
      parts,
      namespace,
      specs,
      options,
      (spec) => levelErrorOf(running, spec) ?? memoryError(spec),
    );
  };
  // With a refusal, `send` rejects only the jobs of new functions, not the whole call.
  return memory.refusal(namespace) === null
    ? memory.forFunctions(namespace, specs, functionOf, send)
    : send();
}

function levelErrorOf(running: Running, spec: JobSpec): GearmeshError | null {
  const { level } = running.booted.core;
  if (level >= SINCE.atMostOnce) return null;
  if (spec.retry?.maxAttempts === AT_MOST_ONCE) return levelError(running, SINCE.atMostOnce, 'at-most-once');
  if (spec.relations?.after.some(({ on }) => on !== endOf(on)))
    return levelError(running, SINCE.workflowRoles, 'a fan-out or an undo step');
  if (spec.relations !== undefined && level < SINCE.relations)
    return levelError(running, SINCE.relations, 'a group, a condition or a rule for a unique key');
  return spec.key && level < SINCE.keysAndLimits ? levelError(running, SINCE.keysAndLimits, 'a key') : null;
}
