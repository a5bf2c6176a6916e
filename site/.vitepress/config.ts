/** The site of the manual. Its pages and its navigation come from docs/, which needs no markup for VitePress. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { deadLinks } from './dead-links.js';
import { consoleBlocks, indentedCode, languageTabs, literalText, repositoryLinks } from './markdown.js';
import { navigation } from './navigation.js';
import { BASE, DOCS, REPOSITORY, ROOT, SITE } from './places.js';
import { SEARCH } from './search.js';
import { labelledCells, namedRows, wrappingNames } from './tables.js';

const PLUGINS = [
  literalText,
  repositoryLinks,
  indentedCode,
  consoleBlocks,
  languageTabs,
  labelledCells,
  wrappingNames,
  namedRows,
];

const dataUrl = (svg: string): string => `data:image/svg+xml;base64,${readFileSync(svg, 'base64')}`;
const icon = dataUrl(join(ROOT, 'src/dashboard/icon.svg'));

export default defineConfig({
  title: 'Gearmesh',
  description: 'The manual of Gearmesh, a highly available job server',
  base: BASE,
  head: [['link', { rel: 'icon', href: icon }]],
  srcDir: DOCS,
  outDir: join(SITE, 'dist'),
  cacheDir: join(SITE, 'node_modules/.cache'),
  rewrites: { 'README.md': 'contents.md' },
  // VitePress publishes the images of the text, but not that of the front matter.
  transformPageData({ frontmatter: { hero } }) {
    if (hero?.image) hero.image.src = dataUrl(join(DOCS, hero.image.src));
  },
  // `buildEnd` checks the links instead, because VitePress ignores their anchors.
  ignoreDeadLinks: true,
  buildEnd({ outDir }) {
    const dead = deadLinks(outDir, BASE);
    if (dead.length > 0) throw new Error(`dead links:\n${dead.join('\n')}`);
  },
  // Without this, each page contains the whole navigation a second time.
  metaChunk: true,
  markdown: {
    anchor: { slugify: (heading) => slug(heading) },
    // GitHub shows braces as text.
    attrs: { disable: true },
    config(markdown) {
      for (const plugin of PLUGINS) markdown.use(plugin);
    },
  },
  themeConfig: {
    ...navigation(readFileSync(join(DOCS, 'README.md'), 'utf8')),
    logo: icon,
    outline: [2, 3],
    search: { provider: 'local', options: SEARCH },
    socialLinks: REPOSITORY === undefined ? [] : [{ icon: 'github', link: REPOSITORY }],
  },
  vite: {
    plugins: [
      {
        // The pages are outside this package, so their imports would not find its modules.
        name: 'vue-of-the-site',
        enforce: 'pre',
        resolveId(id, _, { ssr }) {
          if (!/^vue($|\/)/.test(id)) return null;
          return ssr ? { id, external: true } : this.resolve(id, join(SITE, 'package.json'));
        },
      },
    ],
    // The index of the search is one large file, which a browser loads at the first search.
    build: { chunkSizeWarningLimit: 4000 },
  },
});
