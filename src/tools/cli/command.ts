import { Command } from 'commander';

export interface Example {
  /** Command line. test/examples runs it. */
  readonly line: string;
  readonly description: string;
}

/**
 * Reaction to an empty flag or argument. Such a value usually comes from an unset shell variable, and selects a default, such as
 * another namespace. `warn` is for released commands with a harmless default, on which scripts may rely.
 */
type OnEmpty = 'reject' | 'warn' | 'allow';

/** Command with examples, which are shown at the end of `--help` and in docs/reference/cli.md. */
export class CliCommand extends Command {
  readonly examples: Example[] = [];
  /** Longer description for `--help` and docs/reference/cli.md. */
  notes = '';
  /** If set, warnings about repeated flags are collected here, and not printed. */
  repetitions: string[] | undefined;
  #onEmpty: OnEmpty = 'reject';
  readonly #onEmptyByName = new Map<string, OnEmpty>();

  override createCommand(name?: string): CliCommand {
    return new CliCommand(name);
  }

  example(line: string, description: string): this {
    this.examples.push({ line, description });
    return this;
  }

  note(text: string): this {
    this.notes = text;
    return this;
  }

  /** Sets the reaction for the named flags and arguments. Without names, sets it for all others; initially it is `reject`. */
  onEmpty(reaction: OnEmpty, ...names: readonly string[]): this {
    if (names.length === 0) this.#onEmpty = reaction;
    for (const name of names) this.#onEmptyByName.set(name, reaction);
    return this;
  }

  reactionToEmpty(name: string): OnEmpty {
    return this.#onEmptyByName.get(name) ?? this.#onEmpty;
  }

  override helpInformation(context?: Parameters<Command['helpInformation']>[0]): string {
    const notes = this.notes === '' ? '' : `\n${this.notes}\n`;
    const lines = this.examples.map((e) => `  # ${e.description}\n  ${e.line}\n`);
    const examples = lines.length === 0 ? '' : `\nExamples:\n${lines.join('')}`;
    return super.helpInformation(context) + notes + examples;
  }
}

export function command(name: string, summary: string): CliCommand {
  return new CliCommand(name).description(summary).helpOption('-h, --help', 'Show this help.');
}
