import type { ExitName } from '../../shared/base/exit-codes.js';

/** Ends a command with a message for people and an exit code for scripts. */
export class CliError extends Error {
  readonly exit: ExitName;
  /** What the user can do about the error; '' if the message is sufficient. */
  readonly hint: string;

  constructor(exit: ExitName, message: string, hint = '') {
    super(message);
    this.name = 'CliError';
    this.exit = exit;
    this.hint = hint;
  }
}

const PROBLEMS_SHOWN = 20;

/** Returns one error for all mistakes in a file. */
export function mistakes(exit: ExitName, [first = '', ...others]: readonly string[]): CliError {
  const more = others.length > PROBLEMS_SHOWN ? [`and ${others.length - PROBLEMS_SHOWN} more`] : [];
  return new CliError(exit, first, [...others.slice(0, PROBLEMS_SHOWN), ...more].join('\n'));
}
