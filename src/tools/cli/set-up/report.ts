/** Describes a plan as text and as JSON. */
import { printable } from '../../../shared/common/printable.js';
import type { Values } from './keys.js';
import { type Change, exists, labelOf, type Thing } from './kind.js';
import type { SetUpPlan } from './plan.js';

const ACTIONS = ['created', 'changed', 'removed'] as const;

function actionOf({ before, after }: Change): (typeof ACTIONS)[number] {
  return !exists(before) ? 'created' : exists(after) ? 'changed' : 'removed';
}

/** The value of a grant has no key, and is not shown. */
const keysIn = (values: Values): string[] => Object.keys(values).filter((key) => key !== '');

function differingKeys({ before, after }: Change): string[] {
  return keysIn({ ...before, ...after }).filter((key) => before[key] !== after[key]);
}

function line(action: string, thing: Pick<Thing, 'kind' | 'names'>, parts: readonly string[]): string {
  return `${action.padEnd(7)}  ${labelOf(thing)}${parts.length > 0 ? `: ${parts.join(', ')}` : ''}`;
}

const valueTexts = (values: Values): string[] => keysIn(values).map((key) => `${key} ${values[key]}`);

function changeLine(change: Change): string {
  const { before, after } = change;
  const action = actionOf(change);
  if (action !== 'changed') return line(action, change, valueTexts({ ...before, ...after }));
  const textOf = (key: string): string =>
    `${key} ${before[key] ?? '(not set)'} -> ${after[key] ?? '(not set)'}`;
  return line(action, change, differingKeys(change).map(textOf));
}

export function reportText({ needed, undeclared, cluster }: SetUpPlan, dryRun: boolean): string {
  const kept = undeclared.map((one) => {
    const reason = one.isOwned ? 'no longer declared: --prune removes it' : 'not made by the set';
    return `${line('kept', one, valueTexts(one.values))} (${reason})`;
  });
  const counts = ACTIONS.map(
    (action) => `${needed.filter((one) => actionOf(one) === action).length} ${action}`,
  );
  const summary =
    needed.length === 0
      ? 'no differences'
      : `${counts.join(', ')}${dryRun ? ' (dry run: nothing was applied)' : ''}`;
  return [...needed.map(changeLine), ...kept, `${cluster.set}: ${summary}`].map(printable).join('\n');
}

export function reportJson({ needed, undeclared, cluster }: SetUpPlan, dryRun: boolean): object {
  const named = ({ kind, names: [namespace, ...names] }: Pick<Thing, 'kind' | 'names'>) => ({
    kind: kind.name,
    namespace,
    names,
  });
  return {
    set: cluster.set,
    dry_run: dryRun,
    changes: needed.map((one) => ({
      action: actionOf(one),
      ...named(one),
      values: differingKeys(one).map((key) => ({
        key,
        old: one.before[key] ?? null,
        new: one.after[key] ?? null,
      })),
    })),
    kept: undeclared.map((one) => ({ ...named(one), keys: keysIn(one.values), owned: one.isOwned })),
  };
}
