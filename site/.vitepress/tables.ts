/** Plugins of markdown-it for tables. */
import { slug } from 'github-slugger';
import type { MarkdownEnv, MarkdownRenderer } from 'vitepress';
import type { Token } from './markdown.js';

/** From this number of columns, a table needs the room of the outline beside the page. */
const MANY_COLUMNS = 5;
/** Number of characters from which a cell counts as prose. */
const PROSE = 60;

const textOf = (inline: Token): string => inline.children!.map(({ content }) => content).join('');

/** Marks cells for the style sheet, which shows a table without room as a list: each cell gets the title of its column. */
export function labelledCells(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('labelled-cells', ({ tokens, env }) => {
    let titles: string[] = [];
    let column = 0;
    for (const [at, token] of tokens.entries()) {
      if (token.type === 'table_open') titles = [];
      else if (token.type === 'tr_open') column = 0;
      else if (token.type === 'th_open') titles.push(textOf(tokens[at + 1]!));
      else if (token.type === 'td_open') {
        const title = titles[column++];
        if (title) token.attrSet('data-label', title);
        if (textOf(tokens[at + 1]!).length > PROSE) token.attrJoin('class', 'prose');
      } else if (token.type === 'table_close' && titles.length >= MANY_COLUMNS)
        (env as MarkdownEnv).frontmatter!.aside = false;
    }
  });
}

/** Lets long names wrap after their separators, so that they leave room for the explanations beside them. */
export function wrappingNames(markdown: MarkdownRenderer): void {
  markdown.renderer.rules.code_inline = (tokens, at) => {
    const parts = tokens[at]!.content.split(/(?<=\w{3}[_./])(?=\w{3})/);
    return `<code>${parts.map(markdown.utils.escapeHtml).join('<wbr>')}</code>`;
  };
}

/** Gives each row whose first cell has only names the anchor `SECTION:NAME`, so that the search can lead to it. */
export function namedRows(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('named-rows', ({ tokens }) => {
    const used = new Set<string>();
    let section = '';
    for (const [at, token] of tokens.entries()) {
      if (token.type === 'heading_open') section = token.attrGet('id')!;
      if (token.type !== 'tr_open' || tokens[at + 1]!.type !== 'td_open') continue;
      const cell = tokens[at + 2]!.content;
      if (!/^`[^`]+`(, `[^`]+`)*$/.test(cell)) continue;
      const anchor = `${section}:${slug(cell.replaceAll('.', '-'))}`;
      if (!used.has(anchor)) token.attrSet('id', anchor);
      used.add(anchor);
    }
  });
}
