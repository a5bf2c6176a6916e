/** Checks the entries of the file against the host and against the rights of the file's owner. */
import { statSync } from 'node:fs';
import { type Account, accountOf, groupIdOf, IS_ROOT } from './accounts.js';
import { variablesIn } from './environment-file.js';
import {
  type AgentFile,
  type CommandEntry,
  type FunctionEntry,
  type Limits,
  rangeOf,
} from './file-format.js';
import { shellCodePositions } from './interpreters.js';
import { messageOf } from './log.js';
import type { FunctionPlan } from './messages.js';
import { placeholdersIn } from './parameters.js';
import type { FieldPath, YamlFile } from './shapes.js';
import { shellSyntaxPosition } from './shell-syntax.js';
import { type Definition, startProblem } from './start-sequence.js';
import { ifPossible } from './tools.js';
import { readAs, requireProtected } from './trusted-files.js';

/** One reading of a file. */
export interface Reading {
  readonly file: YamlFile;
  readonly content: AgentFile;
  /** The user whose rights the file has: its owner, or the user of a launcher that is not root. */
  readonly owner: Account;
  readonly generation: number;
  /** Controllers of cgroup v2 that the launcher can use. */
  readonly controllers: readonly string[];
  readonly warnings: string[];
  /** Reasons why commands cannot start at present. They do not affect other functions. */
  readonly obstacles: string[];
}

export type FunctionDefinition = Definition<FunctionPlan, FunctionEntry>;

export const STOP_AFTER_MS = 30_000;
const KILL_AFTER_MS = 5_000;
const READY_AFTER_MS = 1_000;
/** For each limit: its controller, and what happens without it. */
const CGROUP_LIMITS = [
  ['memory', 'memory', 'applies to each process separately'],
  ['processes', 'pids', 'counts all processes of the user'],
  ['cpu', 'cpu', 'has no effect'],
] as const;

/** Returns the result of `action`. Reports its error as a problem of the field. */
export async function checkField<T>(
  file: YamlFile,
  path: FieldPath,
  action: () => T | Promise<T>,
): Promise<T | undefined> {
  try {
    return await action();
  } catch (error) {
    return file.report(path, messageOf(error));
  }
}

/** Returns the account of a user that the file names. Rejects if the file may not use it. */
export async function permittedAccount(owner: Account, user: string): Promise<Account> {
  const account = await accountOf(user);
  if (owner.uid !== 0 && account.uid !== owner.uid) {
    throw new Error(
      IS_ROOT
        ? `the file belongs to ${owner.name} and can name only this user: remove the key, or make root the owner`
        : `the agent runs as ${owner.name} and cannot become ${user}: remove the key, or start the agent as root`,
    );
  }
  if (account.uid === 0 && user !== 'root')
    throw new Error(`"${user}" is root: write "root" if that is intended`);
  return account;
}

/** The result is valid only if the file has no problems. */
export async function define(
  reading: Reading,
  name: string,
  entry: FunctionEntry,
): Promise<FunctionDefinition | undefined> {
  const { file } = reading;
  const at = (...keys: string[]): FieldPath => ['functions', name, ...keys];
  const problemsBefore = file.problems.length;
  checkFunction(entry, (text, ...keys) => file.report(at(...keys), text));
  const command = await defineCommand(reading, at(), entry);
  if (command === undefined) return undefined;
  const { account, ...checked } = command;
  if (account.uid === 0) await checkField(file, at('run'), () => requireRootsFiles(entry.run));
  const definition = {
    ...checked,
    entry,
    plan: planOf(reading, name, entry, account),
    ...(!entry.keep && { successCodes: successCodesOf(entry) }),
  };
  const obstacle = file.problems.length > problemsBefore ? null : await startProblem(definition, account);
  if (obstacle !== null) reading.obstacles.push(file.describe(at('run'), obstacle));
  return definition;
}

function successCodesOf({ exits = {} }: FunctionEntry): number[] {
  return [
    0,
    ...Object.keys(exits)
      .filter((code) => exits[code]!.action === 'succeed')
      .map(Number),
  ];
}

/** Checks the keys that functions and programs share. */
export async function defineCommand(
  reading: Reading,
  place: FieldPath,
  entry: CommandEntry,
): Promise<(Omit<Definition, 'plan' | 'entry'> & { readonly account: Account }) | undefined> {
  const { file, owner } = reading;
  const at = (...keys: string[]): FieldPath => [...place, ...keys];
  if (!entry.run[0]!.startsWith('/'))
    file.report(at('run'), `expected the absolute path of the program, not "${entry.run[0]}"`);
  const position = shellSyntaxPosition(entry.run);
  if (position >= 0) {
    const text = `the program would get ${JSON.stringify(entry.run[position])} as an argument, because no shell reads "run"`;
    const advice = 'write [/bin/sh, -c, "COMMAND LINE"]';
    file.report(at('run', String(position)), `${text}: ${advice}`);
  }
  const account = await checkField(file, at('as'), () => {
    if (entry.as === undefined && owner.uid === 0) {
      throw new Error(
        'is required in a file that root owns: name the user of the command, e.g. "as: www-data"',
      );
    }
    return permittedAccount(owner, entry.as ?? owner.name);
  });
  if (account === undefined) return undefined;
  const groups = await checkField(file, at('groups'), () => permittedGroups(owner, entry.groups ?? []));
  const variables = await checkField(file, at('environment-file'), async () => {
    const path = entry['environment-file'];
    if (path === undefined) return {};
    if (account.uid === 0) requireProtected(path, 0);
    return variablesIn(await readAs(owner, path), path);
  });
  return {
    account,
    uid: account.uid,
    groups: groups ?? [],
    environment: { ...variables, ...entry.environment },
    isByRoot: owner.uid === 0,
    processLimits: processLimits(reading, entry.limits ?? {}, at('limits')),
  };
}

function checkFunction(entry: FunctionEntry, report: (text: string, ...keys: string[]) => void): void {
  const { run, parameters = {}, keep } = entry;
  if (!keep && typeof entry['at-once'] === 'object')
    report('a range needs "keep": a command starts only for a job, so write the largest number', 'at-once');
  if (keep && entry.emulate) report('cannot be used with "keep": remove one of them', 'emulate');
  const shellCode = shellCodePositions(run);
  for (const [index, word] of run.entries()) {
    for (const name of placeholdersIn(word)) {
      const refuse = (text: string): void => report(`{${name}} ${text}`, 'run', String(index));
      if (index === 0) refuse('cannot be part of the program: define one function for each program');
      else if (!Object.hasOwn(parameters, name))
        refuse(`has no pattern: add it to "parameters", or write {{${name}}} for the text`);
      else if (keep) refuse('cannot be used with "keep": read the metadata from the line of each job');
      else if (shellCode.includes(index))
        refuse('would be run by the shell: pass it as an argument after the script');
    }
  }
  const used = run.flatMap(placeholdersIn);
  for (const name of Object.keys(parameters)) {
    if (!used.includes(name)) report(`is not used: add {${name}} to "run", or remove it`, 'parameters', name);
  }
  if (keep && Object.values(entry.exits ?? {}).some(({ action }) => action === 'succeed')) {
    report('"succeed" cannot be used with "keep": answer with "done"', 'exits');
  }
}

/** Arguments that are files count too, because the program may be an interpreter. */
export function requireRootsFiles([program, ...args]: readonly string[]): void {
  const files = args.filter((word) => word.startsWith('/') && ifPossible(() => statSync(word).isFile()));
  for (const path of [program!, ...files]) requireProtected(path, 0);
}

function permittedGroups(owner: Account, names: readonly string[]): Promise<number[]> {
  return Promise.all(
    names.map(async (name) => {
      const id = await groupIdOf(name);
      if (owner.uid === 0 || owner.groups.includes(id)) return id;
      throw new Error(`${owner.name} is not a member of "${name}": only root can add groups`);
    }),
  );
}

function processLimits(
  { file, content, controllers, warnings }: Reading,
  limits: Limits,
  at: FieldPath,
): Limits {
  const rest = { ...limits };
  for (const [key, controller, effect] of CGROUP_LIMITS) {
    if (controllers.includes(controller)) rest[key] = undefined;
    if (rest[key] === undefined) continue;
    const text = `without a delegated cgroup v2, this limit ${effect}: use the systemd unit on a host with cgroup v2`;
    if (content['require-limits']) file.report([...at, key], text);
    else warnings.push(file.describe([...at, key], text));
  }
  return rest;
}

function planOf(
  { content, generation }: Reading,
  name: string,
  entry: FunctionEntry,
  account: Account,
): FunctionPlan {
  const keep = typeof entry.keep === 'object' ? entry.keep : undefined;
  const range = rangeOf(entry['at-once'], keep?.['scale-down-after']);
  return {
    name,
    generation,
    user: account.name,
    atOnce: range.max,
    range,
    timeoutMs: entry.timeout,
    startWithinMs: entry['start-within'],
    stopAfterMs: entry['stop-after'] ?? content['stop-after'] ?? STOP_AFTER_MS,
    killAfterMs: entry['kill-after'] ?? content['kill-after'] ?? KILL_AFTER_MS,
    contentType: entry['content-type'] ?? 'application/octet-stream',
    exits: entry.exits ?? {},
    keep: entry.keep
      ? { jobs: keep?.jobs, ageMs: keep?.age, readyAfterMs: keep?.['ready-after'] ?? READY_AFTER_MS }
      : undefined,
  };
}
