/** Divides a page into the entries of the search: its sections, and the rows of its tables that explain a name. */

type Entry = { anchor: string; titles: string[]; text: string };

const SECTION = /<h(\d) id="([^"]+)"[^>]*>(.*?)<a class="header-anchor".*?<\/h\1>(.*?)(?=<h\d id=|$)/gs;
const ROW = /<tr id="([^"]+)">(.*?)<\/tr>/gs;
/** A heading that is a name: code as a whole, or one word with a dot or a capital letter. */
const NAME = /^(<code>[^<]+<\/code>|\w*[.A-Z][\w.]*)$/;

const plain = (html: string): string => html.replace(/<[^>]*>/g, '').trim();
const asName = (name: string): string => `<code>${name}</code>`;

/** Returns the names in a cell or heading, without arguments: `-k, --key <KEY>` has `-k` and `--key`. */
const namesIn = (html: string): string[] =>
  plain(html)
    .split(', ')
    .map((name) => name.replace(/ (&lt;|\[).*|\?$/, ''));

/** Returns the entry of a row. Its title includes the explanation, because VitePress shows excerpts only for whole sections. */
function rowEntry(anchor: string, html: string, titles: string[], owner: string | undefined): Entry {
  const [first = '', ...others] = html.match(/<td.*?<\/td>/gs)!;
  const explanation = others.find((cell) => /^<td[^>]*"(what it means|meaning|description)"/.test(cell));
  const names = namesIn(first).map((name) => asName(owner === undefined ? name : `${owner}.${name}`));
  const title = `${names.join(' ')} ${plain(explanation ?? others.at(-1) ?? '')}`;
  return { anchor, titles: [...titles, title], text: '' };
}

/** Returns the entries of a rendered page. The title of an entry begins with the names that it explains, each as `<code>`. */
export function sections(file: string, page: string): Entry[] {
  const html = page.replaceAll('<wbr>', '');
  const isReference = /\/reference\/[^/]+$/.test(file);
  const path: string[] = [];
  return [...html.matchAll(SECTION)].flatMap(([, level, anchor = '', heading = '', body = '']) => {
    const title = plain(heading);
    const isName = isReference && Number(level) > 1 && NAME.test(heading.trim());
    // The headings at the second level, such as "Limits", are names only as code.
    const names = isName && (Number(level) > 2 || heading.startsWith('<code>')) ? [title] : [];
    // A setting also has the names of its flag and its variable.
    if (file.endsWith('/configuration.md') && names.length > 0)
      names.push(...(plain(body).match(/(?<=Flag )--[\w-]+|(?<=environment )GEARMESH_\w+/g) ?? []));
    path.length = Number(level) - 1;
    const parents = path.filter(Boolean);
    path.push(title);
    const owner = names.length > 0 && /^[A-Z]\w*$/.test(title) ? title : undefined;
    const rows = [...body.matchAll(ROW)].filter(
      ([row]) => isReference || row.includes('data-label="metric"'),
    );
    return [
      { anchor, titles: [...parents, names.map(asName).join(' ') || title], text: plain(body) },
      ...rows.map(([, id, row]) => rowEntry(id!, row!, [...parents, title], owner)),
    ];
  });
}
