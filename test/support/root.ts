import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

function find(): string {
  const here = dirname(fileURLToPath(import.meta.url));
  for (let folder = here; ; folder = dirname(folder)) {
    if (existsSync(join(folder, 'package-lock.json'))) return folder;
    if (dirname(folder) === folder)
      throw new Error(`${here} is not in a checkout: no package-lock.json found above it`);
  }
}

/** Root of the checkout. The same for the sources and the compiled tests. */
export const ROOT = find();

/** Entry file of the bundled program, which the package and the image contain. It starts twice as fast as `UNBUNDLED_ENTRY`. */
export const ENTRY = join(ROOT, 'dist/gearmesh.mjs');

/** Entry file of the program with one module for each source file, whose profiles name the files. */
export const UNBUNDLED_ENTRY = join(ROOT, 'dist/cmd/gearmesh.js');
