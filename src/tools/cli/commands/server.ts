import { existsSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { isAbsolute, resolve } from 'node:path';
import { Option } from 'commander';
import {
  ConfigError,
  flagOf,
  isReplicated,
  loadServerConfig,
  OPTIONS,
  type ServerConfig,
} from '../../../server/config/index.js';
import type { Option as ConfigOption } from '../../../server/config/option.js';
import { engineFlags, missingFlags } from '../../../server/process/engine-flags.js';
import type { MemoryPlan } from '../../../server/process/memory/memory-plan.js';
import { serverMemory } from '../../../server/process/memory/server-memory.js';
import { type Log, SILENT_LOG } from '../../../shared/base/log.js';
import { logMessage } from '../../../shared/base/log-events.js';
import { systemClock } from '../../../shared/base/time/system-clock.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printNotice } from '../context.js';
import { rejectWindows } from '../reject-windows.js';

const NOTES = `Settings come from flags, GEARMESH_… environment variables and the YAML file, in this order of precedence.
docs/reference/configuration.md describes them. Settings marked "replicated" belong to the whole cluster: a value that has
changed since the previous start applies to all nodes, as with "gearmesh cluster settings set".
SIGTERM or SIGINT starts an orderly stop, with exit code 0. A second signal stops the node immediately.`;

export function serverCommand(context: CliContext): CliCommand {
  const server = command('server', 'Run a node.')
    .option('--config <FILE>', 'Path of a YAML file with settings.')
    .option('--check', 'Check the settings, certificates, keys and token files without starting the node.')
    .note(NOTES)
    .example('gearmesh server --data-dir .gearmesh/n1', 'Run a single node on the loopback interface')
    .example(
      'gearmesh server --id n1 --data-dir /var/lib/gearmesh --insecure \\\n' +
        '    --listen-grpc 10.0.0.1:7730 --listen-peer 10.0.0.1:7731 --listen-http 10.0.0.1:7732 \\\n' +
        '    --peers n1=10.0.0.1:7731,n2=10.0.0.2:7731,n3=10.0.0.3:7731',
      'Run one of three nodes on a trusted network',
    )
    .example('gearmesh server --data-dir .gearmesh/n1 --log-level debug --check', 'Check the settings');
  // The chart, "gearmesh dev" and the test nodes of the SDKs append the flags of the user to their own.
  server.overrides = [];
  const keys = new Map<string, string>();
  for (const [key, setting] of Object.entries(OPTIONS)) {
    const option = optionFor(key, setting);
    server.addOption(option);
    server.allowEmpty(option.name());
    keys.set(option.attributeName(), key);
  }
  return server.action(async (given: Record<string, string | boolean | undefined>) => {
    const flags: Record<string, string | boolean | undefined> = {};
    for (const [attribute, key] of keys) flags[key] = given[attribute];
    const file = typeof given.config === 'string' ? given.config : undefined;
    const config = loadServerConfig({ flags, environment: context.environment, file }, hostname());
    const memory = serverMemory({ ...config, warnings: [...server.overrides!, ...config.warnings] });
    if (given.check === true) return check(context, memory.config);
    rejectWindows();
    checkDataDirectory(config);
    if (canReadAgain(file ?? context.environment.GEARMESH_CONFIG)) restartIfNeeded(context, memory.plan);
    context.catchSignals?.();
    // Loaded only here, so that the other commands start faster.
    const { runServer } = await import('../../../server/process/server-main.js');
    context.exitCode = await runServer(memory, context);
  });
}

/** Prints the warnings of a start. Throws ConfigError if a file with certificates or credentials cannot be used. */
async function check(context: CliContext, config: ServerConfig): Promise<void> {
  for (const warning of config.warnings) printNotice(context, `warning: ${warning}`);
  const warn: Log['warn'] = (event, _, detail) =>
    printNotice(context, `warning: ${logMessage(event, detail)}`);
  const { openSecurity } = await import('../../../server/process/security.js');
  try {
    (await openSecurity(config, systemClock, { ...SILENT_LOG, warn, error: warn }, true)).close();
  } catch (error) {
    throw new ConfigError([(error as Error).message]);
  }
  print(context, 'the settings are valid');
}

/** Only a flag or an absolute path creates the directory. Otherwise a start in another folder would serve as an empty cluster. */
function checkDataDirectory({ values, origins }: ServerConfig): void {
  const path = values['data-dir'];
  if (origins['data-dir'] === 'flag' || isAbsolute(path) || existsSync(path)) return;
  throw new ConfigError([
    `data-dir: ${resolve(path)} does not exist. Start the node in the folder of its earlier runs. For a new node, use --data-dir or an absolute path`,
  ]);
}

/** Returns false if the restarted program could not read the configuration file again, because it is a pipe, for example. */
function canReadAgain(file: string | undefined): boolean {
  return file === undefined || file === '' || statSync(file).isFile();
}

/**
 * The server needs certain flags of Node.js, and the memory plan can require environment variables for the allocator. If any of
 * them is missing, restarts the program with them. Values that the user has set take precedence.
 */
function restartIfNeeded(context: CliContext, plan: MemoryPlan | null): void {
  const flags = missingFlags(engineFlags(plan), process.execArgv, context.environment.NODE_OPTIONS);
  const variables = Object.entries(plan?.allocator ?? {});
  const environment = variables.filter(([name]) => context.environment[name] === undefined);
  if (flags.length + environment.length === 0) return;
  context.replaceProcess?.({ flags, environment: Object.fromEntries(environment) });
}

function optionFor(key: string, setting: ConfigOption<unknown>): Option {
  const value = setting.type === 'switch' ? '[true|false]' : `<${setting.placeholder}>`;
  const fallback = setting.show(setting.default);
  const more = [
    ...(fallback === '' || setting.type === 'switch' ? [] : [`default ${fallback}`]),
    ...(isReplicated(key) ? ['replicated'] : []),
  ];
  const help = more.length === 0 ? setting.help : `${setting.help} (${more.join('; ')})`;
  return new Option(`${flagOf(key)} ${value}`, help).helpGroup(`${setting.section}:`);
}
