import { Checker } from '../../../server/api/common/checks/validate.js';
import { isPadded, type Path, type Report } from '../../../server/schedule-file/declaration.js';
import type { Schema } from './keys.js';

/** The reader takes a number as it was typed. */
export const NAME_SCHEMA: Schema = { type: ['string', 'number'], minLength: 1 };

/** Checks the name of a namespace, function, key or limit. Returns false after a mistake. */
export function checkName(name: unknown, path: Path, report: Report): name is string {
  const checker = new Checker();
  if (typeof name !== 'string' || name === '') checker.add('', 'expected a name');
  else if (isPadded(name)) checker.add('', 'expected a name without spaces at its ends');
  else checker.name('', name);
  const error = checker.takeError();
  if (error !== null) report(path, error.violations[0]!.description);
  return error === null;
}

export function readNames(list: readonly unknown[], path: Path, report: Report): string[] {
  return list.filter((name, at): name is string => checkName(name, [...path, at], report));
}
