/** Plugins of markdown-it for pages that are written for GitHub. */
import { dirname, relative, resolve, sep } from 'node:path';
import type { MarkdownEnv, MarkdownRenderer } from 'vitepress';
import { DOCS, FILES, ROOT } from './places.js';

export type Token = ReturnType<MarkdownRenderer['parse']>[number];

/** Keeps Vue from evaluating `{{ … }}`, which GitHub shows as text. */
export function literalText(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('literal-text', (state) => {
    if (state.inlineMode) return;
    const html = (content: string): Token => Object.assign(new state.Token('html_block', '', 0), { content });
    state.tokens = [html('<div v-pre>'), ...state.tokens, html('</div>')];
  });
}

/** Leads links to files that are not pages to the repository, and links to the index to its page on the site. */
export function repositoryLinks(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('repository-links', ({ tokens, env }) => {
    const links = tokens.flatMap((token) => token.children ?? []).filter(({ type }) => type === 'link_open');
    for (const link of links) {
      const [, path, anchor] = /^([^#]*)(.*)/.exec(link.attrGet('href')!)!;
      if (!path || /^[a-z]+:/.test(path)) continue;
      const file = resolve(dirname((env as MarkdownEnv).path), path);
      const isPage = file.startsWith(DOCS + sep) && file.endsWith('.md');
      if (!isPage) link.attrSet('href', FILES + relative(ROOT, file) + anchor);
      else if (file === resolve(DOCS, 'README.md')) link.attrSet('href', `/contents.md${anchor}`);
    }
  });
}

/** Gives indented code the frame and the button of a fenced block. */
export function indentedCode(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('indented-code', ({ tokens }) => {
    for (const token of tokens)
      if (token.type === 'code_block') Object.assign(token, { type: 'fence', info: 'text' });
  });
}

/** Shows a `console` block as a shell script with prompts and outputs, which the button of VitePress leaves out of its copy. */
export function consoleBlocks(markdown: MarkdownRenderer): void {
  const fence = markdown.renderer.rules.fence!;
  markdown.renderer.rules.fence = (tokens, at, ...rest) => {
    const token = tokens[at]!;
    if (token.info !== 'console') return fence(tokens, at, ...rest);
    // Each part is a line of output, or a command with its continuation lines.
    const parts = token.content.match(/^\$ (?:.*\\\n)*.*\n|.*\n/gm) ?? [];
    const commands = parts.filter((part) => part.startsWith('$ ')).map((part) => part.slice(2));
    const script = Object.assign(Object.create(token) as Token, { info: 'sh', content: commands.join('') });
    return fence([script], 0, ...rest).replace(/(?<=<code>).*(?=<\/code>)/s, (highlighted) => {
      const lines = highlighted.split('\n');
      const command = (part: string) => part.replace(/.*(?=\n)/g, (line) => line && lines.shift()!);
      const html = parts.map((part) =>
        part.startsWith('$ ')
          ? `<span class="prompt vp-copy-ignore">$ </span>${command(part)}`
          : `<span class="vp-copy-ignore">${markdown.utils.escapeHtml(part)}</span>`,
      );
      return html.join('');
    });
  };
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
