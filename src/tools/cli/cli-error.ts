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
