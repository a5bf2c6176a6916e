import { PassThrough } from 'node:stream';
import type { Argument, Option } from 'commander';
import { EXIT_CODES } from '../../shared/base/exit-codes.js';
import { addClusterFlags } from './cluster/cluster-client.js';
import { type CliCommand, command } from './command.js';
import type { CliContext } from './context.js';
import { program } from './program.js';

/** Rows of the flags that the page describes only once. */
const COMMON_ROWS = addClusterFlags(command('', '')).options.map(optionRow);

const HEAD = `# The command \`gearmesh\`

<!-- Generated from src/tools/cli by scripts/docs-cli.mjs. Edit src/tools/cli instead. -->

In a checkout, run \`npm ci\` and then \`npx gearmesh\`. Every command lists its flags and examples with \`--help\`.

Scripts can rely on the exit codes below and on the JSON of \`--json\`, to which later versions may add fields. Standard output
contains only the result of a command. Messages for people go to standard error. In text, characters that control a terminal or
the direction of writing appear as escape sequences such as \`\\u202e\`. So does a line feed in a field; in a message, each further line
begins with \`|\`.

A command exits with code 2, and changes nothing, if:

- a flag or argument is empty, or the value of a flag is another flag. Both usually come from a shell variable that is not set. A
  payload may be empty, and an empty environment variable counts as unset;
- a flag that takes one value is repeated with another. Only for \`gearmesh server\` does the last value apply;
- an argument is not UTF-8, or contains U+FFFD, by which Node.js replaces invalid bytes. Pass such a payload with \`--file\`.

A command that changes a queue, or the jobs of a function, exits with code 3 if the function has no queue. To configure a queue
before its first job, pass \`--create\`.

Commands find the cluster with \`--endpoint\` or \`GEARMESH_ENDPOINT\`; the default is \`127.0.0.1:7730\`. With the addresses of
several nodes, separated by commas, a command still works when one of them is down. Commands use a proxy only if the environment
variable \`grpc_proxy\` names one ([connecting.md](../using/connecting.md#connect-through-a-proxy)). The settings of \`gearmesh server\` are
described in [configuration.md](configuration.md).

If the cluster is unreachable or has no leader, a command prints that on standard error after a second and keeps trying. Without
\`--timeout\` the command fails after 2 s if every node refuses connections, and after 30 s if the cluster does not answer for another
reason. With \`--timeout 60s\` it waits up to 60 s, for example for a cluster that is starting. Once the cluster has answered, a
command that waits for a job keeps waiting until the job ends, unless \`--timeout\` is given. If a command has other time limits,
the description of its \`--timeout\` names them.

In the tables below, \`<DURATION>\` is a number with a unit, for example \`500ms\`, \`30s\`, \`10min\`, \`2h\` or \`7d\`. \`<DATE-TIME>\` is a
day or a time, for example \`2030-01-31\` or \`2030-01-31T12:00:00Z\`. Without a zone, it is read in the zone of this machine. A day whose
month is ambiguous, such as \`04/03/2030\`, is rejected. [glossary.md](glossary.md) explains
terms such as lease, learner and feature level.

## Common flags

The section of each command names the common flags that it accepts. Every command with \`--endpoint\` also accepts the last four.

| flag | meaning |
|---|---|
${COMMON_ROWS.join('\n')}

No flag accepts a token itself. A command uses the first of these credentials: \`--token-file\`, \`--tls-cert\`, \`GEARMESH_TOKEN\`,
\`GEARMESH_TOKEN_FILE\`, \`GEARMESH_CLIENT_CERT\`. Without TLS, it sends a token only to loopback addresses. It reads the files again
for each connection and after a rejected credential, so they can be renewed while it runs. An unusable file causes exit code 2, a
TLS problem exit code 4, and a rejected credential or a missing role exit code 6. See [security.md](../operating/security.md).

## Exit codes

| code | meaning |
|---|---|
`;

/** Returns the page docs/reference/cli.md. */
export async function cliPage(): Promise<string> {
  const nowhere: CliContext = {
    stdin: new PassThrough(),
    stdout: new PassThrough(),
    stderr: new PassThrough(),
    environment: {},
    entry: '',
    signal: new AbortController().signal,
    exitCode: 0,
  };
  const codes = Object.values(EXIT_CODES).map(({ code, meaning }) => `| ${code} | ${meaning} |`);
  const root = await program(nowhere);
  const parts = (root.commands as readonly CliCommand[]).flatMap((c) => sections(c, 'gearmesh'));
  return `${HEAD}${codes.join('\n')}\n\n${parts.join('\n\n')}\n`;
}

function sections(each: CliCommand, parent: string): string[] {
  const name = `${parent} ${each.name()}`;
  const children = each.commands as readonly CliCommand[];
  const below = children.flatMap((c) => sections(c, name));
  // A command with subcommands and without flags is only a group.
  if (children.length > 0 && each.options.length === 0) return below;
  const parts = [`## \`${name}\``, each.description()];
  parts.push(`\`\`\`\n${name} ${each.usage()}\n\`\`\``);
  if (each.notes !== '') parts.push(each.notes);
  const common = options(each).filter((option) => COMMON_ROWS.includes(optionRow(option)));
  const own = options(each).filter((option) => !common.includes(option));
  const rows = [...each.registeredArguments.map(argumentRow), ...own.map(optionRow)];
  if (rows.length > 0) parts.push(`| argument or flag | meaning |\n|---|---|\n${rows.join('\n')}`);
  if (common.length > 0) {
    parts.push(`[Common flags](#common-flags): ${common.map(({ long }) => `\`${long}\``).join(', ')}.`);
  }
  if (each.name() === 'server')
    parts.push('All settings are also flags: see [configuration.md](configuration.md).');
  const examples = each.examples.map((e) => `# ${e.description}\n${e.line}`);
  parts.push(`\`\`\`sh\n${examples.join('\n')}\n\`\`\``);
  return [parts.join('\n\n'), ...below];
}

/** Returns the options without a help group. Settings of the server and credentials have one, and are described elsewhere. */
function options(each: CliCommand): readonly Option[] {
  return each.options.filter((o) => o.helpGroupHeading === undefined);
}

function argumentRow(argument: Argument): string {
  const dots = argument.variadic ? '…' : '';
  const shown = argument.required ? `${argument.name()}${dots}` : `[${argument.name()}${dots}]`;
  return `| \`${shown}\` | ${cell(argument.description)} |`;
}

function optionRow(option: Option): string {
  const fallback: unknown = option.defaultValueDescription ?? option.defaultValue;
  const shown =
    typeof fallback === 'string' || typeof fallback === 'number' ? ` Default: \`${fallback}\`.` : '';
  const choices = option.argChoices === undefined ? '' : ` One of ${option.argChoices.join(', ')}.`;
  return `| \`${cell(option.flags)}\` | ${cell(option.description)}${choices}${shown} |`;
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|');
}
