import { hostname } from 'node:os';
import { originOf } from '../../agent/importers/agent-file.js';
import { importSupervisord } from '../../agent/importers/supervisord.js';
import { differencesOf } from '../../agent/importers/supervisord-program.js';
import { Findings } from '../../agent/importers/types.js';
import type { CliContext } from '../context.js';
import { counted } from '../output/plural.js';
import { readTextFile } from '../text-file.js';
import {
  FILE_MIB_MAX,
  type HostImportFlags,
  isPrivate,
  openAgentFile,
  ownUser,
  runImport,
} from './import-run.js';

export async function importPrograms(
  context: CliContext,
  paths: readonly string[],
  flags: HostImportFlags,
): Promise<void> {
  const file = openAgentFile(flags);
  const findings = new Findings();
  let hasPrivateText = false;
  const read = (path: string): string => {
    const text = readTextFile('file', path, FILE_MIB_MAX);
    // A value is taken from the environment to keep it out of files.
    hasPrivateText ||= isPrivate(path) || text.includes('%(ENV_');
    return text;
  };
  const host = { name: hostname(), user: ownUser(), environment: context.environment, read };
  const { entries, files, names } = importSupervisord(paths, host, findings);
  const origins = files.map(originOf);
  const orphans = file.orphans.filter(({ name }) => !name.startsWith('cron/'));
  const own = file.present.filter(
    (one) => origins.includes(one.origin ?? '') || (flags.prune && orphans.includes(one)),
  );
  for (const entry of entries) findings.note(entry.place, differencesOf(entry));
  await runImport(context, flags, {
    file,
    findings,
    orphans,
    isPrivate: hasPrivateText,
    entries: entries.filter(({ name, place }) => {
      const other = file.present.find((present) => present.name === name && !own.includes(present));
      if (other !== undefined)
        findings.reject(
          place,
          `${file.path} already has "${name}" from ${other.origin ?? 'another source'}: remove or rename one`,
        );
      return other === undefined;
    }),
    // A program whose section has become invalid keeps its entry.
    removedFor: () => own.filter(({ name }) => !names.includes(name)),
    describe: ({ values }) => `${counted(Number(values.copies ?? 1), 'copy', 'copies')} as ${values.as}`,
    nextStep:
      'When "gearmesh agent check" passes, stop these programs in supervisord.\nThen run "gearmesh agent update", or start the agent.',
  });
}
