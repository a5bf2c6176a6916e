import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { isLoopback } from '../../../sdk/client/connection/addresses.js';
import { type Account, accountOf, asUser, forgetAccounts, IS_ROOT, OWN_UID } from './accounts.js';
import {
  checkField,
  define,
  type FunctionDefinition,
  permittedAccount,
  type Reading,
} from './definitions.js';
import { AGENT_FILE, type AgentFile } from './file-format.js';
import { gearmanPlan, gearmanSettings } from './gearman-port.js';
import { messageOf } from './log.js';
import type { AgentSettings, Plans, Refused, Secrets } from './messages.js';
import { defineProgram, type ProgramDefinition } from './programs.js';
import { requireTools } from './requirements.js';
import { readSecrets } from './secrets.js';
import { YamlFile } from './shapes.js';
import { outputOf, tool } from './tools.js';
import { readProtected } from './trusted-files.js';

/** The settings of a file, and its entries that have passed all checks. */
export interface Configuration extends Omit<Reading, 'file'> {
  readonly settings: AgentSettings;
  readonly definitions: ReadonlyMap<string, FunctionDefinition>;
  readonly programs: ReadonlyMap<string, ProgramDefinition>;
  readonly plans: Plans;
  readonly secrets: Secrets;
}

export interface Loaded {
  /** Absent if a problem concerns the whole file, or if nothing is left to run. */
  readonly configuration?: Configuration;
  readonly problems: readonly string[];
}

/** The keys of the file from which each setting comes. */
const KEYS: Readonly<Record<keyof AgentSettings, keyof AgentFile>> = {
  endpoints: 'endpoints',
  namespace: 'namespace',
  name: 'name',
  metrics: 'listen-metrics',
  gearman: 'gearman',
  user: 'user',
  hasToken: 'token-file',
  hasTls: 'tls-ca',
};

let generations = 0;

/** Reads and checks the file at an absolute path. In a reload, `running` has the current settings, which must not change. */
export async function loadConfiguration(
  path: string,
  controllers: readonly string[],
  running?: AgentSettings,
): Promise<Loaded> {
  if (process.platform !== 'linux')
    return { problems: ['the agent runs only on Linux: use "gearmesh work"'] };
  const missing = await requireTools().catch(messageOf);
  if (missing !== undefined) return { problems: [missing] };
  try {
    forgetAccounts();
    const { text, owner: uid } = readProtected(path, 'the file');
    if (!IS_ROOT && uid !== 0 && uid !== OWN_UID)
      throw new Error('the file must belong to root or to the user of the agent');
    const file = new YamlFile(path, text);
    const content = file.read(AGENT_FILE);
    if (content === undefined) return { problems: file.problems };
    const owner = await accountOf(String(IS_ROOT ? uid : OWN_UID));
    const reading = {
      file,
      content,
      owner,
      controllers,
      generation: ++generations,
      warnings: [],
      obstacles: [],
    };
    const refused: Refused[] = [];
    const configuration = await configure(reading, running, refused);
    return { configuration, problems: [...file.problems, ...refused.flatMap(({ problems }) => problems)] };
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT';
    return {
      problems: [
        `${path}: ${isMissing ? 'no such file: create it, or name another with --config' : messageOf(error)}`,
      ],
    };
  }
}

/** Adds the entries with problems to `refused`. */
async function configure(
  reading: Reading,
  running: AgentSettings | undefined,
  refused: Refused[],
): Promise<Configuration | undefined> {
  const { file, ...kept } = reading;
  const { content, owner } = reading;
  const user = await checkField(file, ['user'], () => agentAccount(reading));
  const secrets = await readSecrets(content, owner, (key, problem) => file.report([key], problem));
  const definitions = new Map<string, FunctionDefinition>();
  const programs = new Map<string, ProgramDefinition>();
  if (
    Object.keys({ ...content.functions, ...content.programs }).length === 0 &&
    content.gearman === undefined
  )
    file.report(['functions'], 'expected at least one function or program');
  const add = async <T>(
    to: Map<string, T>,
    name: string,
    check: () => Promise<T | undefined>,
  ): Promise<void> => {
    const before = file.problems.length;
    const definition = await check();
    const problems = file.problems.splice(before);
    if (definition === undefined || problems.length > 0) refused.push({ name, problems });
    else to.set(name, definition);
  };
  for (const [name, entry] of Object.entries(content.functions ?? {}))
    await add(definitions, name, () => define(reading, name, entry));
  for (const [name, entry] of Object.entries(content.programs ?? {}))
    await add(programs, name, () => defineProgram(reading, name, entry, user));
  for (const [name, { uid }] of [...definitions, ...programs]) {
    if (owner.uid !== 0 || uid !== user?.uid) continue;
    const text =
      'the command could kill the agent process, which has the same user: set "user" to another one';
    reading.warnings.push(file.describe([programs.has(name) ? 'programs' : 'functions', name, 'as'], text));
  }
  const plans = {
    functions: Array.from(definitions.values(), ({ plan }) => plan),
    programs: Array.from(programs.values(), ({ plan }) => plan),
    refused,
    gearman: await gearmanPlan(
      reading,
      Array.from(programs.values(), ({ uid }) => uid),
    ),
  };
  if (user === undefined || secrets === undefined) return undefined;
  const settings = settingsOf(reading, user);
  const remote = settings.endpoints.find((endpoint) => !isLoopback(endpoint));
  if (settings.hasToken && !settings.hasTls && remote !== undefined) {
    file.report(['token-file'], `a token is not sent to ${remote} without TLS: add tls-ca`);
  }
  for (const setting of Object.keys(KEYS) as (keyof AgentSettings)[]) {
    if (running === undefined || isDeepStrictEqual(running[setting], settings[setting])) continue;
    file.report([KEYS[setting]], 'a reload cannot change this setting: restart the agent');
  }
  if (definitions.size + programs.size === 0 && plans.gearman === undefined) return undefined;
  return file.problems.length > 0 ? undefined : { ...kept, settings, definitions, programs, plans, secrets };
}

async function agentAccount({ owner, content }: Reading): Promise<Account> {
  const account = await permittedAccount(owner, content.user ?? (owner.uid === 0 ? 'nobody' : owner.name));
  if (account.uid === 0) throw new Error('the agent process must not run as root: name an ordinary user');
  await outputOf([...asUser(account), tool('true')]).catch((error: Error) => {
    const needs = error.message.includes('libcap-ng is too old')
      ? 'with this kernel, the agent needs util-linux 2.37 or newer'
      : 'as root, the agent needs the capabilities SETUID, SETGID, CHOWN and KILL';
    throw new Error(`cannot start a process as ${account.name} (${error.message}): ${needs}`);
  });
  return account;
}

function settingsOf(reading: Reading, { uid, gid }: Account): AgentSettings {
  const { content } = reading;
  const endpoints = content.endpoints?.flat() ?? ['127.0.0.1:7730'];
  const hasTls = content['tls-ca'] !== undefined || content['tls-cert'] !== undefined;
  return {
    endpoints,
    gearman: gearmanSettings(reading, endpoints, hasTls),
    namespace: content.namespace ?? (process.env.GEARMESH_NAMESPACE || 'default'),
    name: content.name ?? hostname(),
    metrics: content['listen-metrics'],
    user: { uid, gid },
    hasToken: content['token-file'] !== undefined,
    hasTls,
  };
}
