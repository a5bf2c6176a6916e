import { SINCE } from '../../state/levels.js';
import type { JobSpec } from '../../state/types.js';
import type { SubmitOptions, SubmitResult } from '../contract/interface.js';
import { type CallParts, submit, submitUnlessRefused } from './job-calls.js';
import { needsLevel } from './needs-level.js';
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
  const send = (): Promise<SubmitResult[]> =>
    memory.isLow
      ? submitUnlessRefused(parts, namespace, specs, options, memory.refusalOfJobs(namespace))
      : submit(parts, namespace, specs, options);
  // With a refusal, `send` rejects only the jobs of new functions, not the whole call.
  return memory.refusal(namespace) === null
    ? memory.forFunctions(namespace, specs, functionOf, send)
    : send();
}
