import { version } from '../../../server/process/version.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson } from '../context.js';

export function versionCommand(context: CliContext): CliCommand {
  return command('version', 'Show the version of this program and of Node.js.')
    .option('--json', 'Print JSON.')
    .example('gearmesh version', 'Print the versions')
    .example('gearmesh version --json', 'Print JSON: {"version":"…","node":"…"}')
    .action((options: { json?: boolean }) => {
      if (options.json) printJson(context, { version: version(), node: process.versions.node });
      else print(context, `gearmesh ${version()} on Node.js ${process.versions.node}`);
    });
}
