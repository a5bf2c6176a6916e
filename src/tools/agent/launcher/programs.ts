/** Checks the entry of a program, and derives the definition of each copy. */
import { dirname } from 'node:path';
import { type Account, asUser } from './accounts.js';
import { checkField, defineCommand, type Reading, requireRootsFiles, STOP_AFTER_MS } from './definitions.js';
import { type ProgramEntry, rangeOf } from './file-format.js';
import type { ProgramPlan } from './messages.js';
import { type Definition, startProblem } from './start-sequence.js';
import { outputOf, tool } from './tools.js';
import { requireProtected } from './trusted-files.js';

export type ProgramDefinition = Definition<ProgramPlan, ProgramEntry>;

/** A worker with an SDK waits 30 s for its jobs and 5 s for their aborted handlers, and then releases the jobs. */
const KILL_AFTER_MS = 45_000;
/** Matches `{{copy}}`, which is the text `{copy}`, and `{copy}` or `{copy:DIGITS}` unless they follow a dollar sign. */
const PLACEHOLDER = /\{(\{copy(?::[1-9])?\})\}|(?<!\$)\{copy(?::([1-9]))?\}/g;

/** The result is valid only if the file has no problems. `agent`: the user of the agent process. */
export async function defineProgram(
  reading: Reading,
  name: string,
  entry: ProgramEntry,
  agent: Account | undefined,
): Promise<ProgramDefinition | undefined> {
  const { file, content } = reading;
  const at = (key: string): string[] => ['programs', name, key];
  const problemsBefore = file.problems.length;
  if (content.functions?.[name] !== undefined)
    file.report(['programs', name], 'is also the name of a function: rename one of them');
  if (entry.run[0]!.match(PLACEHOLDER)) file.report(at('run'), '{copy} cannot be part of the program');
  if (typeof entry.copies === 'object') {
    if (entry.backlog === undefined && content.gearman === undefined)
      file.report(at('copies'), 'a range needs a backlog: name the functions in "backlog", or add "gearman"');
    if ((entry.restart ?? 'always') !== 'always')
      file.report(at('copies'), 'a range needs "restart: always"');
  } else if (entry.backlog !== undefined)
    file.report(at('backlog'), 'has no effect without a range: write e.g. "copies: 2..8"');
  if (entry.restart === 'never' && (entry.recycle ?? entry['reload-on']) !== undefined)
    file.report(at('restart'), '"never" cannot be used with "recycle" or "reload-on"');
  const command = await defineCommand(reading, ['programs', name], entry);
  if (command === undefined) return undefined;
  const { account, ...checked } = command;
  const definition = { ...checked, entry, plan: planOf(reading, name, entry, account) };
  const { firstCopy, range, reloadOn } = definition.plan;
  for (
    let count = 0;
    account.uid === 0 && count < range.max && file.problems.length === problemsBefore;
    count++
  ) {
    const { entry: own, program } = copyDefinition(definition, firstCopy + count);
    await checkField(file, at('run'), () => requireRootsFiles(own.run));
    await checkField(file, at('log'), () => [program!.log, program!.errorLog].forEach(requireRootsFolder));
  }
  if (file.problems.length > problemsBefore) return definition;
  const obstacle = await startProblem(copyDefinition(definition, firstCopy), account);
  if (obstacle !== null) reading.obstacles.push(file.describe(at('run'), obstacle));
  if (reloadOn !== undefined && agent !== undefined) {
    await outputOf([...asUser({ ...agent, groups: [] }), tool('stat'), '--', reloadOn]).catch(() => {
      const text = `is missing, or ${agent.name}, the user of the agent process, cannot enter its folder`;
      reading.warnings.push(file.describe(at('reload-on'), text));
    });
  }
  return definition;
}

/** Throws unless the program may have a copy with this number. */
export function copyDefinition(definition: ProgramDefinition, number: number): Definition {
  const { entry, plan } = definition;
  if (!Number.isInteger(number) || number < plan.firstCopy || number >= plan.firstCopy + plan.range.max)
    throw new Error('invalid number of a copy');
  const filled = (text = ''): string =>
    text.replace(
      PLACEHOLDER,
      (_, literal?: string, digits = '1') => literal ?? String(number).padStart(Number(digits), '0'),
    );
  const variables = Object.entries(entry.environment ?? {}).map(([name, value]) => [name, filled(value)]);
  return {
    ...definition,
    entry: { ...entry, run: entry.run.map((word) => filled(word)) },
    environment: {
      ...definition.environment,
      ...Object.fromEntries(variables),
      GEARMESH_PROGRAM: plan.name,
      GEARMESH_COPY: String(number),
    },
    program: {
      log: filled(entry.log),
      errorLog: filled(entry['error-log'] ?? entry.log),
      stopSignal: entry['stop-signal'] ?? 'SIGTERM',
      stopsGroup: entry['stop-group'] ?? false,
    },
  };
}

/** Another user could replace the file by a link, and root would append to any file. */
function requireRootsFolder(log: string): void {
  if (log !== '' && log !== '/dev/null') requireProtected(dirname(log), 0);
}

function planOf(
  { content, generation }: Reading,
  name: string,
  entry: ProgramEntry,
  account: Account,
): ProgramPlan {
  return {
    name,
    generation,
    user: account.name,
    range: rangeOf(entry.copies, entry['scale-down-after']),
    firstCopy: entry['first-copy'] ?? 0,
    backlog: entry.backlog,
    autostart: entry.autostart ?? true,
    restart: entry.restart ?? 'always',
    startRetries: entry['start-retries'] ?? 0,
    normalExits: entry['normal-exits'] ?? [0],
    readyAfterMs: entry['ready-after'],
    overlap: entry.overlap ?? true,
    stopAfterMs: entry['stop-after'] ?? content['stop-after'] ?? STOP_AFTER_MS,
    killAfterMs: entry['kill-after'] ?? content['kill-after'] ?? KILL_AFTER_MS,
    recycle: { bytes: entry.recycle?.memory, ageMs: entry.recycle?.age },
    reloadOn: entry['reload-on'],
    hasLogFile: (entry.log ?? entry['error-log']) !== undefined,
  };
}
