import { Command } from 'commander';

export interface Example {
  /** Command line. test/examples runs it. */
  readonly line: string;
  readonly description: string;
}

/** Command with examples, which are shown at the end of `--help` and in docs/reference/cli.md. */
export class CliCommand extends Command {
  readonly examples: Example[] = [];
  /** Longer description for `--help` and docs/reference/cli.md. */
  notes = '';
  /** If set, a later flag overrides an earlier one, and this list gets a warning. Otherwise the repetition is an error. */
  overrides: string[] | undefined;
  /** Names of the flags and arguments for which '' has a meaning. */
  readonly mayBeEmpty = new Set<string>();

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

  allowEmpty(...names: readonly string[]): this {
    for (const name of names) this.mayBeEmpty.add(name);
    return this;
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
