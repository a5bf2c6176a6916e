/*
 * A job has up to three sets of defaults. The first that has a value applies: those that an operator has set by hand, for example
 * during an outage, the policy of the job's worker, and those that were declared for its function.
 */
import { DEFAULT_NAMES, type DefaultName, type QueueDefaults } from './failure-types.js';

/** True if the defaults set this value. `maxAttempts` stands for `retryForMs` and `atMostOnce` too. */
export function isSet(defaults: QueueDefaults | null, name: DefaultName): boolean {
  return defaults?.[name] !== undefined || (name === 'maxAttempts' && defaults?.retryForMs !== undefined);
}

/** Takes each value from the defaults that `sourceOf` returns for it. */
export function combined(sourceOf: (name: DefaultName) => QueueDefaults | null): QueueDefaults {
  const { retryForMs, atMostOnce } = sourceOf('maxAttempts') ?? {};
  return {
    ...Object.fromEntries(DEFAULT_NAMES.map((name) => [name, sourceOf(name)?.[name]])),
    ...(retryForMs !== undefined && { retryForMs }),
    ...(atMostOnce && { atMostOnce }),
  };
}

/** A declared `atMostOnce` stays in force, because only the author of the handler knows what a second start does. */
export function defaultsInForce(
  byHand: QueueDefaults | null,
  declared: QueueDefaults | null,
): QueueDefaults | null {
  if (declared === null) return byHand;
  const isByHand = (name: DefaultName): boolean =>
    isSet(byHand, name) && !(name === 'maxAttempts' && declared.atMostOnce);
  return { ...combined((name) => (isByHand(name) ? byHand : declared)), isDeclared: true };
}

/** The defaults of a job whose worker has this policy. */
export function withPolicy(
  { defaults, defaultsByHand }: { defaults: QueueDefaults | null; defaultsByHand: QueueDefaults | null },
  policy: QueueDefaults,
): QueueDefaults {
  if (defaults === null) return policy;
  return combined((name) => (isSet(policy, name) && !isSet(defaultsByHand, name) ? policy : defaults));
}

/** The names of the declared values that differ from those in force. */
export function overridden(declared: QueueDefaults, inForce: QueueDefaults): DefaultName[] {
  const differ = (name: keyof QueueDefaults): boolean => declared[name] !== inForce[name];
  return DEFAULT_NAMES.filter(
    (name) =>
      isSet(declared, name) &&
      isSet(inForce, name) &&
      (differ(name) || (name === 'maxAttempts' && differ('retryForMs'))),
  );
}

export function hasOrderedBackoffs({ initialBackoffMs, maxBackoffMs }: QueueDefaults): boolean {
  return (initialBackoffMs ?? 0) <= (maxBackoffMs ?? Number.POSITIVE_INFINITY);
}
