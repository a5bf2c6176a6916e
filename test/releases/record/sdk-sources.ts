import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { packTree } from '../../support/releases/packed-tree.js';
import { RELEASES } from '../../support/releases/recorded.js';
import { extractCommit, type Language, SDK_SOURCES } from '../../support/releases/sdk-sources.js';

const ENTRY = `export * as client from './client/index.ts';
export * as worker from './worker/index.ts';`;
const FOLDERS: Record<Language, string> = {
  typescript: 'bundled',
  python: 'sdk/python/src',
  go: 'sdk/go',
  php: 'sdk/php',
  java: 'sdk/java/src/main/java',
};

/** Packs the SDKs of a release in the form that `unpackSdk` describes. */
export function recordSdkSources(version: string, commit: string): void {
  const folder = join(RELEASES, version, SDK_SOURCES);
  mkdirSync(folder, { recursive: true });
  const sources = mkdtempSync(join(tmpdir(), 'gearmesh-sdks-'));
  try {
    extractCommit(commit, ['.', ':!test', ':!*_test.go', ':!sdk/go/conformance'], sources);
    buildSync({
      stdin: { contents: ENTRY, resolveDir: join(sources, 'src/sdk') },
      absWorkingDir: sources,
      outfile: join(FOLDERS.typescript, 'sdk.mjs'),
      bundle: true,
      packages: 'external',
      platform: 'node',
      format: 'esm',
      keepNames: true,
    });
    for (const [language, path] of Object.entries(FOLDERS))
      writeFileSync(join(folder, language), packTree(join(sources, path)));
  } finally {
    rmSync(sources, { recursive: true, force: true });
  }
}
