import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FILES, ROOT } from './places.js';

const ORIGIN = 'http://site.invalid';

const values = (html: string, pattern: RegExp): string[] =>
  [...html.matchAll(pattern)].map((match) => match[1]!);

/** Returns the links of the built site whose page, anchor or file of the repository is missing. Links to other sites are not checked. */
export function deadLinks(folder: string, base: string): string[] {
  const pages = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.html'))
    .map((file) => ({ file, html: readFileSync(join(folder, file), 'utf8') }));
  const anchors = new Map(pages.map(({ file, html }) => [base + file, values(html, / id="([^"]+)"/g)]));

  const isAlive = (link: string, file: string): boolean => {
    if (link.startsWith(FILES))
      return existsSync(join(ROOT, decodeURI(link.slice(FILES.length).split('#')[0]!)));
    const { origin, pathname, hash } = new URL(link, ORIGIN + base + file);
    if (origin !== ORIGIN) return true;
    const known = anchors.get(pathname.replace(/\/$/, '/index.html'));
    return known !== undefined && (hash === '' || known.includes(decodeURIComponent(hash.slice(1))));
  };
  return pages.flatMap(({ file, html }) =>
    values(html, /<a\b[^>]* href="([^"]+)"/g)
      .filter((link) => !isAlive(link, file))
      .map((link) => `${file}: ${link}`),
  );
}
