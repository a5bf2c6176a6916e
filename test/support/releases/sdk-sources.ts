import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../root.js';
import { unpackTree } from './packed-tree.js';
import { RELEASES, releasesWith } from './recorded.js';

export type Language = 'typescript' | 'python' | 'go' | 'php' | 'java';

/** Folder of a recording with one packed SDK for each language. */
export const SDK_SOURCES = 'sdk-sources';

/** Returns the versions that have an SDK in this language, oldest first. */
export function releasesWithSdk(language: Language): string[] {
  return releasesWith(join(SDK_SOURCES, language));
}

/**
 * Unpacks the SDK of a release, without its tests, and returns `directory`.
 *
 * - TypeScript: `sdk.mjs` exports the namespaces `client` and `worker`. It uses the packages of this checkout.
 * - Python: the content of `sdk/python/src`, for `PYTHONPATH`.
 * - Go: the module, for a `replace` directive.
 * - PHP: the package, with the application of its tests in `tests`.
 * - Java: the package `gearmesh`, without the code that Maven generates from the protos.
 */
export function unpackSdk(version: string, language: Language, directory: string): string {
  unpackTree(readFileSync(join(RELEASES, version, SDK_SOURCES, language)), directory);
  if (language === 'typescript')
    symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'), 'dir');
  return directory;
}

/**
 * Writes files of a commit below `directory`. `paths` are pathspecs of git, and none selects all files. Unlike `git archive`, this
 * includes the files that .gitattributes omits. The index of the checkout is not changed.
 */
export function extractCommit(commit: string, paths: readonly string[], directory: string): void {
  mkdirSync(directory, { recursive: true });
  const env = { ...process.env, GIT_INDEX_FILE: join(directory, '.index'), GIT_WORK_TREE: directory };
  execFileSync('git', ['restore', '--source', commit, '--', ...(paths.length > 0 ? paths : ['.'])], {
    cwd: ROOT,
    env,
  });
  rmSync(env.GIT_INDEX_FILE, { force: true });
}
