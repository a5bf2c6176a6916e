/** The site of the manual. Its pages and its navigation come from docs/, which needs no markup for VitePress. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { slug } from 'github-slugger';
import { defineConfig } from 'vitepress';
import { deadLinks } from './dead-links.js';
import { languageTabs, literalText, repositoryLinks, wideCells } from './markdown.js';
import { navigation } from './navigation.js';
import { DOCS, REPOSITORY, ROOT, SITE } from './places.js';
import { SEARCH } from './search.js';

/** The path of the site on its host, with a slash at each end. */
const base = `/${process.env.SITE_BASE ?? ''}/`.replace(/\/+/g, '/');

const icon = `data:image/svg+xml;base64,${readFileSync(join(ROOT, 'src/dashboard/icon.svg'), 'base64')}`;

export default defineConfig({
  title: 'Gearmesh',
  description: 'The manual of Gearmesh, a highly available job server',
  base,
  head: [['link', { rel: 'icon', href: icon }]],
  srcDir: DOCS,
  outDir: join(SITE, 'dist'),
  cacheDir: join(SITE, 'node_modules/.cache'),
  rewrites: { 'README.md': 'index.md' },
  // `buildEnd` checks the links instead, because VitePress ignores their anchors.
  ignoreDeadLinks: true,
  buildEnd({ outDir }) {
    const dead = deadLinks(outDir, base);
    if (dead.length > 0) throw new Error(`dead links:\n${dead.join('\n')}`);
  },
  // Without this, each page contains the whole navigation a second time.
  metaChunk: true,
  markdown: {
    anchor: { slugify: (heading) => slug(heading) },
    // GitHub shows braces as text.
    attrs: { disable: true },
    config: (markdown) => markdown.use(literalText).use(repositoryLinks).use(wideCells).use(languageTabs),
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
