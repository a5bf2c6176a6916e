import type { MemoryPlan } from './memory/memory-plan.js';

/**
 * Flags of Node.js for a server without a memory limit. The objects of a job live for some milliseconds in the young generation
 * of the heap. With the default semi-space of 16 MiB, these objects are copied repeatedly and many move to the old generation.
 * With 64 MiB, a server uses about a tenth less CPU per job.
 */
export const ENGINE_FLAGS: readonly string[] = ['--max-semi-space-size=64'];

/** Names of the flags with which users set the size of the young and the old generation. */
const YOUNG = /^--(max|min)-semi-space-size$/;
const OLD = /^--(max-old-space-size|max-old-space-size-percentage|max-heap-size)$/;

/** Returns the flags of Node.js for this plan; null stands for a server without a memory limit. */
export function engineFlags(plan: MemoryPlan | null): readonly string[] {
  if (plan === null) return ENGINE_FLAGS;
  return [`--max-old-space-size=${plan.oldSpaceMiB}`, `--max-semi-space-size=${plan.semiSpaceMiB}`];
}

/** Returns the wanted flags that the user has not set in the arguments of Node.js or in NODE_OPTIONS. */
export function missingFlags(
  wanted: readonly string[],
  execArgv: readonly string[],
  nodeOptions = '',
): string[] {
  const given = heapFlags(execArgv, nodeOptions).map(nameOf);
  return wanted.filter((flag) => {
    const kind = YOUNG.test(nameOf(flag)) ? YOUNG : OLD;
    return !given.some((name) => kind.test(name));
  });
}

/** Returns the flags in `execArgv` and `nodeOptions` that set the size of the heap. */
export function heapFlags(execArgv: readonly string[], nodeOptions = ''): string[] {
  const all = [...nodeOptions.split(/\s+/), ...execArgv];
  return all.filter((flag) => YOUNG.test(nameOf(flag)) || OLD.test(nameOf(flag)));
}

/** Returns the name of a flag. V8 also accepts `_` instead of `-`. */
function nameOf(flag: string): string {
  return flag.split('=')[0]!.replaceAll('_', '-');
}
