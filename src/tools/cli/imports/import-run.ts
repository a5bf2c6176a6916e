/** The steps that `import crontab` and `import supervisord` share. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { userInfo } from 'node:os';
import { dirname, resolve } from 'node:path';
import { printable } from '../../../shared/common/printable.js';
import {
  AgentFile,
  AgentFileError,
  entriesText,
  type Present,
  STANDARD_INPUT,
} from '../../agent/importers/agent-file.js';
import type { Entry, Findings } from '../../agent/importers/types.js';
import { IS_ROOT } from '../../agent/launcher/accounts.js';
import { DEFAULT_FILE } from '../../agent/launcher/places.js';
import { ifPossible } from '../../agent/launcher/tools.js';
import { CliError } from '../cli-error.js';
import { type CliContext, print, printNotice } from '../context.js';
import { counted } from '../output/plural.js';
import { readTextFile } from '../text-file.js';

export interface HostImportFlags {
  readonly config?: string;
  readonly dryRun?: boolean;
  readonly prune?: boolean;
}

export interface HostImport<E extends Entry> {
  readonly file: AgentFile;
  readonly entries: readonly E[];
  readonly findings: Findings;
  /** True if the entries contain text that not every user of the host can read. */
  readonly isPrivate: boolean;
  /** Entries of deleted or emptied files. They stay without `--prune`, because deleting a file is also the last step of a move. */
  readonly orphans: readonly Present[];
  /** Returns the entries of earlier imports that these entries make obsolete. */
  removedFor(entries: readonly E[]): readonly Present[];
  /** Returns the text after the name of an entry in the report. */
  describe(entry: E): string;
  /**
   * Makes the changes outside the file, and calls `write` once they are known to be possible. Returns the names of the entries that
   * have changed there.
   */
  apply?(entries: readonly E[], write: () => void): Promise<readonly string[]>;
  /** What the user does after the reload of the agent. */
  readonly nextStep: string;
}

export const FILE_MIB_MAX = 1;

export function openAgentFile(flags: HostImportFlags): AgentFile {
  const path = resolve(flags.config ?? DEFAULT_FILE);
  try {
    return new AgentFile(path, existsSync(path) ? readTextFile('--config', path, FILE_MIB_MAX) : undefined);
  } catch (error) {
    throw usageError(error);
  }
}

export function ownUser(): string {
  try {
    return userInfo().username;
  } catch {
    // A container may run under a number that has no name.
    return String(process.getuid?.());
  }
}

export async function runImport<E extends Entry>(
  context: CliContext,
  flags: HostImportFlags,
  job: HostImport<E>,
): Promise<void> {
  const { file, findings, orphans } = job;
  const pruned = flags.prune ? orphans : [];
  const removedFor = (entries: readonly E[]): Present[] => [
    ...new Set([
      ...job.removedFor(entries),
      ...pruned.filter(({ name }) => !entries.some((one) => one.name === name)),
    ]),
  ];
  const isCheckable = !flags.dryRun || IS_ROOT || job.entries.every(({ values }) => values.as === ownUser());
  const entries = !isCheckable
    ? job.entries
    : await file.check(job.entries, removedFor, findings).catch((error: unknown) => {
        throw usageError(error);
      });
  for (const line of findings.lines) printNotice(context, line);
  for (const { name, origin } of flags.prune ? [] : orphans)
    printNotice(
      context,
      `${name} stays, although ${origin} ${existsSync(origin!) ? 'has no commands' : 'no longer exists'}: --prune removes it`,
    );
  if (entries.length + pruned.length === 0)
    throw new CliError('FAILED', 'found nothing that can be imported; nothing was changed');
  const { text, changes } = file.merge(entries, removedFor(entries));
  const write = (): void => {
    try {
      if (file.write(text, job.isPrivate))
        printNotice(
          context,
          `only its owner can read ${file.path} now, because the imported values are private`,
        );
    } catch (error) {
      throw new CliError(
        'FAILED',
        `cannot write ${file.path}: ${(error as Error).message}`,
        'run this command as root, or name another file with --config',
      );
    }
  };
  let changed: readonly string[] = [];
  if (flags.dryRun) print(context, entriesText(entries));
  else if (job.apply === undefined) write();
  else changed = await job.apply(entries, write);
  for (const [at, { name, kind, keys = [] }] of changes.entries()) {
    const shown = kind === 'unchanged' && changed.includes(name) ? 'changed' : kind;
    if (keys.length > 0) printNotice(context, `${name} has other values than before for ${keys.join(', ')}`);
    print(
      context,
      `${shown.padEnd(9)}  ${printable(name)}${at < entries.length ? `  ${job.describe(entries[at]!)}` : ''}`,
    );
  }
  if (!isCheckable) printNotice(context, 'users, programs and files were not checked: that needs root');
  print(context, flags.dryRun ? 'dry run: nothing was changed' : `wrote ${file.path}\n${job.nextStep}`);
  if (findings.rejected > 0)
    throw new CliError('FAILED', `${counted(findings.rejected, 'line')} cannot be imported: see above`);
}

/** True unless every user can read the file. Commands and variables often contain passwords. */
export function isPrivate(file: string): boolean {
  const path = file === STANDARD_INPUT ? undefined : ifPossible(() => realpathSync(file));
  if (path === undefined || (statSync(path).mode & 0o004) === 0) return true;
  for (let folder = dirname(path); folder !== '/'; folder = dirname(folder))
    if ((statSync(folder).mode & 0o001) === 0) return true;
  return false;
}

function usageError(error: unknown): unknown {
  return error instanceof AgentFileError
    ? new CliError('USAGE', error.message, 'nothing was changed')
    : error;
}
