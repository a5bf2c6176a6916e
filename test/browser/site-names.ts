/** The names that the reference explains. They are read from its Markdown, so that they do not depend on the code of the site. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../support/root.js';

const FIRST_CELL = /(?<=^\| `)[^`]+(?=` \|)/gm;
const TYPESCRIPT = /(?<=^#{3,4} )\w*[.A-Z][\w.]*$|(?<=^\| `)[a-z]+[A-Z]\w*(?=\??` \|)/gm;

const PATTERNS: Readonly<Record<string, RegExp>> = {
  errors: FIRST_CELL,
  metrics: FIRST_CELL,
  'log-events': FIRST_CELL,
  'agent-file': /(?<=^\| `)\w+[.-][\w.-]+(?=` \|)/gm,
  cli: /(?<=^#+ `)gearmesh [^`]+|(?<=^\| `(?:-\w, )?)--[\w-]+/gm,
  configuration: /(?<=^### `)\w+[.-][^`]+|(?<=Flag `)--[\w-]+|(?<=environment `)GEARMESH_\w+/gm,
  api: /(?<=^### )[A-Z]\w+$/gm,
  'sdk-client': TYPESCRIPT,
  'sdk-worker': TYPESCRIPT,
  'sdk-testing': TYPESCRIPT,
  'sdk-python': /(?<=^#{3,4} `)\w*[._A-Z][^`]*|(?<=^\| `)\w+_\w+/gm,
};

/** Returns each name with the pages that explain it. Plain words are left out, because they should lead to guides. */
export function documentedNames(): Map<string, string[]> {
  const names = new Map<string, string[]>();
  for (const [page, pattern] of Object.entries(PATTERNS)) {
    const found = readFileSync(join(ROOT, `docs/reference/${page}.md`), 'utf8').match(pattern);
    if (found === null) throw new Error(`${page}.md has no names`);
    for (const name of found) names.set(name, [...(names.get(name) ?? []), page]);
  }
  return names;
}
