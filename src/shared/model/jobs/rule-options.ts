/** The rules of a job as options of the command line and of the HTTP API, which use the same names. */
import { isUlid } from '../../common/ulid.js';
import type { After, JobRules, On } from '../rule-types.js';

/** Each name stands for an option: `debounceMax` for `debounce-max`. Durations are milliseconds. */
export interface RuleOptions {
  readonly unique?: string;
  readonly debounce?: number;
  readonly debounceMax?: number;
  readonly throttle?: number;
  readonly idempotencyKey?: string;
  readonly uniqueScope?: 'live' | 'waiting';
  readonly uniqueReplace?: boolean;
  readonly uniqueMaxDelay?: number;
  readonly uniqueWindow?: number;
  readonly uniqueFromEnd?: boolean;
  readonly group?: string;
  readonly after?: readonly After[];
  /** These two are only checked. */
  readonly delay?: number;
  readonly at?: unknown;
}

type Name = keyof RuleOptions;

const EXPERT: readonly Name[] = [
  'uniqueScope',
  'uniqueReplace',
  'uniqueMaxDelay',
  'uniqueWindow',
  'uniqueFromEnd',
];
const EXCLUDES: readonly (readonly [Name, readonly Name[]])[] = [
  ['idempotencyKey', ['unique', 'debounce', 'throttle', ...EXPERT]],
  ['debounce', ['throttle', 'delay', 'at', 'after', ...EXPERT]],
  ['throttle', EXPERT],
  ['uniqueWindow', ['uniqueReplace']],
];
const REQUIRES: readonly (readonly [Name, Name])[] = [
  ['debounceMax', 'debounce'],
  ['uniqueMaxDelay', 'uniqueReplace'],
  ['uniqueFromEnd', 'uniqueWindow'],
  ...(['debounce', 'throttle', ...EXPERT] as const).map((name) => [name, 'unique'] as const),
];

export const AFTER_FORMS =
  'the id of a job, or group:ID; each can have the prefix succeeded:, ended:, failed:, undo: or each:';

/** Parses one of `AFTER_FORMS`. The id of a group is the rest of the text, so it can contain colons. */
export function parseAfter(text: string): After | undefined {
  const [, prefix, group, id = ''] = /^(?:(succeeded|ended|failed|undo|each):)?(group:)?(.*)$/s.exec(text)!;
  const on = prefix as On | undefined;
  if (group === undefined) return isUlid(id) ? { jobId: id, on } : undefined;
  return id === '' ? undefined : { groupId: id, on };
}

/** Returns the first problem of the combination, or null. `spell` gets a name such as `debounce-max`, and returns it as users write it. */
export function ruleProblem(
  options: RuleOptions,
  spell: (name: string) => string,
): readonly [option: string, problem: string] | null {
  const has = (name: Name): boolean => ![undefined, false, ''].includes(options[name] as string);
  const shown = (name: Name): string => spell(name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`));
  for (const [name, others] of EXCLUDES) {
    const other = others.find(has);
    if (has(name) && other !== undefined) return [shown(name), `cannot be combined with ${shown(other)}`];
  }
  for (const [name, other] of REQUIRES)
    if (has(name) && !has(other)) return [shown(name), `requires ${shown(other)}`];
  const excluded = options.uniqueScope === 'waiting' && (['after', 'uniqueWindow'] as const).find(has);
  if (excluded) return [shown(excluded), `cannot be combined with ${shown('uniqueScope')} waiting`];
  for (const [max, min] of [
    ['debounceMax', 'debounce'],
    ['uniqueMaxDelay', 'delay'],
  ] as const)
    if ((options[max] ?? Infinity) < (options[min] ?? 0))
      return [shown(max), `is shorter than ${shown(min)}`];
  return null;
}

/** The options must have no problem. */
export function rulesOf(options: RuleOptions): JobRules & { readonly uniqueKey?: string } {
  const { group, after } = options;
  return {
    ...uniquenessOf(options),
    ...(group !== undefined && { groupId: group }),
    ...(after && { after }),
  };
}

function uniquenessOf(o: RuleOptions): ReturnType<typeof rulesOf> {
  const { unique: key, idempotencyKey } = o;
  if (idempotencyKey !== undefined) return { idempotencyKey };
  if (o.debounce !== undefined) return { debounce: { key: key!, ms: o.debounce, maxMs: o.debounceMax } };
  if (o.throttle !== undefined) return { throttle: { key: key!, ms: o.throttle } };
  const rules = Object.entries({
    scope: o.uniqueScope,
    replace: o.uniqueReplace,
    maxDelayMs: o.uniqueMaxDelay,
    windowMs: o.uniqueWindow,
    fromEnd: o.uniqueFromEnd,
  }).filter(([, value]) => value);
  return { uniqueKey: key, ...(rules.length > 0 && { unique: Object.fromEntries(rules) }) };
}
