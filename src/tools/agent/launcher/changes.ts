/** Compares two readings of the file. */
import { isDeepStrictEqual } from 'node:util';
import type { Configuration } from './configuration.js';
import type { Definition } from './start-sequence.js';

/** Returns the names of the entries with the same keys, user and variables in both readings. */
export function unchangedNames(current: Configuration, next: Configuration): string[] {
  const comparable = (one: Definition | undefined): unknown =>
    one && { ...one, plan: { ...one.plan, generation: 0 } };
  return [...next.definitions, ...next.programs]
    .filter(([name, one]) =>
      isDeepStrictEqual(
        comparable(one),
        comparable(current.definitions.get(name) ?? current.programs.get(name)),
      ),
    )
    .map(([name]) => name);
}

/** The named entries keep their generation, under which the agent process continues to start them. */
export function keeping(
  names: readonly string[],
  current: Configuration,
  next: Configuration,
): Configuration {
  const merge = <T>(old: ReadonlyMap<string, T>, fresh: ReadonlyMap<string, T>): Map<string, T> =>
    new Map(Array.from(fresh, ([name, one]) => [name, names.includes(name) ? old.get(name)! : one]));
  const definitions = merge(current.definitions, next.definitions);
  const programs = merge(current.programs, next.programs);
  const plans = {
    ...next.plans,
    functions: Array.from(definitions.values(), ({ plan }) => plan),
    programs: Array.from(programs.values(), ({ plan }) => plan),
  };
  return { ...next, definitions, programs, plans };
}

/**
 * Returns the problems that prevent a reload: an entry that works must not be replaced by one that cannot start. An update is not
 * prevented by an entry that nobody has edited, unless it would have to end the copies of that entry.
 */
export function newProblems(current: Configuration, next: Configuration, isUpdate: boolean): string[] {
  const refused = next.plans.refused.filter(({ name }) => {
    if (current.plans.refused.some((one) => one.name === name)) return false;
    const entry = current.definitions.get(name)?.entry;
    return !(isUpdate && entry && !entry.keep && isDeepStrictEqual(entry, next.content.functions?.[name]));
  });
  const known = current.obstacles.map(withoutLine);
  const fields = (isUpdate ? unchangedNames(current, next) : []).map(
    (name) => `: ${next.programs.has(name) ? 'programs' : 'functions'}.${name}.run: `,
  );
  return [
    ...refused.flatMap(({ problems }) => problems),
    ...next.obstacles.filter(
      (one) => !known.includes(withoutLine(one)) && !fields.some((field) => one.includes(field)),
    ),
  ];
}

function withoutLine(problem: string): string {
  return problem.replace(/:\d+: /, ': ');
}
