/** Where the files are, on the disk and on GitHub. */
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

export const SITE = fileURLToPath(new URL('..', import.meta.url));
export const ROOT = join(SITE, '..');
export const DOCS = join(ROOT, 'docs');

const { GITHUB_SERVER_URL, GITHUB_REPOSITORY, GITHUB_SHA = 'HEAD' } = process.env;

/** The address of the repository. Only a workflow knows it. */
export const REPOSITORY =
  GITHUB_SERVER_URL && GITHUB_REPOSITORY ? `${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}` : undefined;

/** The address below which the files of the repository are. GitHub redirects `blob` to `tree` for a folder. */
export const FILES =
  REPOSITORY === undefined ? `${pathToFileURL(ROOT).href}/` : `${REPOSITORY}/blob/${GITHUB_SHA}/`;

/** The path of the site on its host, with a slash at each end. */
export const BASE = `/${process.env.SITE_BASE ?? ''}/`.replace(/\/+/g, '/');
