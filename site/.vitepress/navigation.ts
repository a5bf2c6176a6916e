import type { DefaultTheme } from 'vitepress';

type Group = { text: string; collapsed: boolean; items: DefaultTheme.SidebarItem[] };

/** A row of a table or an item of a list that begins with a link to a page. */
const ENTRY = /^(?:\||-|\d+\.) \[(.+?)\]\((\w[\w/-]*)\.md\)/;

/** The theme inserts titles as HTML. */
const html = (title: string): string =>
  title.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('`', '');

const firstLink = ({ link, items }: DefaultTheme.SidebarItem): string | undefined =>
  link ?? items?.map(firstLink).find((found) => found !== undefined);

/** Derives the menus from the index of the manual: a part for each `##`, and a group within it for each `###`. */
export function navigation(index: string): Pick<DefaultTheme.Config, 'nav' | 'sidebar'> {
  const parts: Group[] = [];
  let current: Group | undefined;
  for (const line of index.split('\n')) {
    const heading = /^(###?) (.+)/.exec(line);
    const entry = ENTRY.exec(line);
    if (heading !== null) {
      current = { text: html(heading[2]!), collapsed: parts.length > 0, items: [] };
      (heading[1] === '##' ? parts : parts.at(-1)?.items)?.push(current);
    } else if (entry !== null) current?.items.push({ text: html(entry[1]!), link: `/${entry[2]}` });
  }
  const sidebar = parts.filter((part) => firstLink(part) !== undefined);
  const nav = sidebar.map((part) => ({ text: part.text, link: firstLink(part)! }));
  return { sidebar, nav: [...nav, { text: 'Contents', link: '/contents' }] };
}
