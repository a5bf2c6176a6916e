/** Plugins of markdown-it for pages that are written for GitHub. */
import { dirname, relative, resolve, sep } from 'node:path';
import type { MarkdownEnv, MarkdownRenderer } from 'vitepress';
import { DOCS, FILES, ROOT } from './places.js';

type Token = ReturnType<MarkdownRenderer['parse']>[number];

/** Keeps Vue from evaluating `{{ … }}`, which GitHub shows as text. */
export function literalText(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('literal-text', (state) => {
    if (state.inlineMode) return;
    const html = (content: string): Token => Object.assign(new state.Token('html_block', '', 0), { content });
    state.tokens = [html('<div v-pre>'), ...state.tokens, html('</div>')];
  });
}

/** Leads links to files that are not pages to the repository, and links to the index to the first page of the site. */
export function repositoryLinks(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('repository-links', ({ tokens, env }) => {
    const links = tokens.flatMap((token) => token.children ?? []).filter(({ type }) => type === 'link_open');
    for (const link of links) {
      const [, path, anchor] = /^([^#]*)(.*)/.exec(link.attrGet('href')!)!;
      if (!path || /^[a-z]+:/.test(path)) continue;
      const file = resolve(dirname((env as MarkdownEnv).path), path);
      const isPage = file.startsWith(DOCS + sep) && file.endsWith('.md');
      if (!isPage) link.attrSet('href', FILES + relative(ROOT, file) + anchor);
      else if (file === resolve(DOCS, 'README.md')) link.attrSet('href', `/${anchor}`);
    }
  });
}

/** Marks long cells for the style sheet. A browser would give their width to the names in other columns, which cannot be broken. */
export function wideCells(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('wide-cells', ({ tokens }) => {
    for (const [at, token] of tokens.entries())
      if (token.type === 'td_open' && tokens[at + 1]!.content.length > 140)
        token.attrJoin('class', 'sentences');
  });
}

const LANGUAGES = new Map([
  ['ts', 'TypeScript'],
  ['python', 'Python'],
  ['go', 'Go'],
  ['java', 'Java'],
  ['kotlin', 'Kotlin'],
  ['php', 'PHP'],
]);

const languageOf = (token: Token | undefined): string | undefined =>
  token?.type === 'fence' ? LANGUAGES.get(token.info.trim().split(' ')[0]!) : undefined;

/** Joins adjacent blocks of code in different languages into a code group, which VitePress shows as tabs. */
export function languageTabs(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('language-tabs', ({ tokens, Token }) => {
    for (let at = 0; at < tokens.length; at++) {
      const languages: string[] = [];
      for (;;) {
        const next = languageOf(tokens[at + languages.length]);
        if (next === undefined || languages.includes(next)) break;
        languages.push(next);
      }
      if (languages.length < 2) continue;
      for (const [offset, language] of languages.entries()) tokens[at + offset]!.info += ` [${language}]`;
      tokens.splice(at, 0, new Token('container_code-group_open', 'div', 1));
      at += languages.length + 1;
      tokens.splice(at, 0, new Token('container_code-group_close', 'div', -1));
    }
  });
}
