import type { Finding, Source } from './source.js';
import { codeOf, lineAt } from './source.js';

function inModules(source: Source): boolean {
  return /^(src|cmd|test\/(simulator|checker))\/.*\.tsx?$/.test(source.path);
}

function matches(source: Source, text: string, pattern: RegExp, message: (m: string) => string): Finding[] {
  return [...text.matchAll(pattern)].map((m) => ({
    path: source.path,
    line: lineAt(text, m.index),
    message: message(m[0].trim()),
  }));
}

/** Files that may use clocks, timers and randomness: the adapters in `shared`, and modules that run in a user's process. */
const MAY_READ_CLOCKS =
  /^src\/(shared\/(base\/time\/system-clock|common\/random)\.ts|sdk\/|tools\/|dashboard\/)/;
const BANNED =
  /\b(Date\.now|Math\.random|performance\.now|process\.hrtime|(?<![.\w])(setTimeout|setInterval|setImmediate)(?=\s*\()|randomBytes|randomInt|randomUUID|randomFillSync|getRandomValues)\b|\bnew Date\(\s*\)/g;
const TIMER_MODULES = /\bfrom\s*['"](node:)?timers\b/g;

/** Finds direct uses of clocks, timers and randomness. With such uses, a seed would not reproduce its simulated run. */
export function bannedCalls(sources: readonly Source[]): Finding[] {
  return sources
    .filter((s) => inModules(s) && !MAY_READ_CLOCKS.test(s.path))
    .flatMap((s) => {
      const message = (m: string): string => `${m}: take a Clock or Random as an argument`;
      return [...matches(s, codeOf(s.text), BANNED, message), ...matches(s, s.text, TIMER_MODULES, message)];
    });
}

/** Finds files with more than `most` lines in src, cmd, the simulator and the checker. */
export function longFiles(sources: readonly Source[], most = 500): Finding[] {
  return sources
    .filter((s) => inModules(s) && s.text.split('\n').length - 1 > most)
    .map((s) => ({
      path: s.path,
      line: most + 1,
      message: `longer than ${most} lines: move a second subject to its own file`,
    }));
}

const NOT_OURS = /^(package-lock\.json|LICENSE|NOTICE|vendor\/)/;
/** Built from parts, so that this file does not match itself. */
const UNFINISHED = new RegExp(
  `\\b(${['TO', 'FIX'].map((w, i) => w + ['DO', 'ME'][i]).join('|')}|X{3})\\b`,
  'g',
);

/** Finds markers of unfinished work. */
export function unfinished(sources: readonly Source[]): Finding[] {
  return sources
    .filter((s) => !NOT_OURS.test(s.path))
    .flatMap((s) => matches(s, s.text, UNFINISHED, (m) => `${m}: finish the work or remove the marker`));
}

const MACHINE = new RegExp(
  [
    `(?<![\\w.~-])/${'work'}/[\\w.]`,
    '\\bhttps?://[^\\s/"\']*\\b(registry|artifactory|nexus|verdaccio|mirror)\\b',
    '"resolved":\\s*"http',
  ].join('|'),
  'g',
);

/** Finds text that belongs to a developer's machine: paths of its disk, and hosts of its package registry. */
export function machineTraces(sources: readonly Source[]): Finding[] {
  return sources
    .filter((s) => !s.path.startsWith('LICENSE'))
    .flatMap((s) => matches(s, s.text, MACHINE, (m) => `"${m}" belongs to a single machine: remove it`));
}

const KINDS = new Set(['Upgrade steps', 'Added', 'Changed', 'Deprecated', 'Removed', 'Fixed', 'Security']);

/**
 * Checks the form of https://keepachangelog.com: Unreleased first, then dated releases, newest first, with the known kinds
 * of changes. Each release begins with a summary of three items, which Unreleased may still lack.
 */
export function changelogForm(changelog: Source): Finding[] {
  const findings: Finding[] = [];
  const add = (line: number, message: string): void => {
    findings.push({ path: changelog.path, line, message });
  };
  const lines = changelog.text.split('\n');
  if (lines[0] !== '# Changelog') add(1, 'the first line must be "# Changelog"');
  const releases: string[] = [];
  lines.forEach((line, i) => {
    if (line.startsWith('## ')) {
      const release = /^## \[(Unreleased|\d+\.\d+\.\d+)\](?: - (\d{4}-\d{2}-\d{2}))?$/.exec(line);
      if (release === null || (release[1] === 'Unreleased') === (release[2] !== undefined)) {
        add(i + 1, 'a heading must be "## [1.2.3] - 2026-01-31" for a release, or "## [Unreleased]"');
        return;
      }
      releases.push(release[1]!);
      const summary = lines
        .slice(i + 1)
        .join('\n')
        .split(/^#/m)[0]!;
      const items = summary.match(/^- /gm)?.length ?? 0;
      if (items !== 3 && (items > 0 || release[1] !== 'Unreleased'))
        add(i + 1, 'expected a summary of three items, and the changes below their kind, e.g. "### Added"');
    } else if (line.startsWith('### ')) {
      const kind = line.slice(4);
      if (!KINDS.has(kind)) add(i + 1, `unknown kind "${kind}"; use any of ${[...KINDS].join(', ')}`);
    }
  });
  if (releases[0] !== 'Unreleased') add(1, 'the first section must be "## [Unreleased]"');
  const numbers = releases.slice(1).map((r) => r.split('.').map(Number));
  for (let i = 1; i < numbers.length; i++) {
    const [a, b] = [numbers[i - 1]!, numbers[i]!];
    const newer = a[0]! - b[0]! || a[1]! - b[1]! || a[2]! - b[2]!;
    if (!(newer > 0))
      add(1, `release ${releases[i + 1]} must be above older releases and must not be repeated`);
  }
  return findings;
}
