import type { Command } from '../../../shared/base/text/command-line.js';
import { type ClusterFlags, nextCommand } from '../cluster/cluster-client.js';
import type { CliContext } from '../context.js';
import { isTerminal, timeText } from './terminal.js';

/** How a text about jobs shows times and commands. */
export interface Formats {
  /** The result can follow "at", "by" or "since". */
  time(moment: Date | undefined): string;
  /** Returns the line for a shell. It must end its sentence, so that users can copy it. */
  command(command: Command): string;
}

/** On a terminal, a time is followed by the relative time in parentheses. */
export function formatsOf(context: CliContext, flags: ClusterFlags): Formats {
  return {
    time(moment) {
      const text = timeText(context, moment);
      return moment !== undefined && isTerminal(context.stdout) ? `${moment.toISOString()} (${text})` : text;
    },
    command: (next) => nextCommand(context, flags, next),
  };
}
