/** What a reader does on a page of the site. The scripts are text, because the tests are compiled without the types of a browser. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { ROOT } from '../support/root.js';

/** Follows a link to the page, such as `using/jobs`. That is several times as fast as loading the site again. */
export async function follow(page: Page, path: string): Promise<void> {
  const href = path === 'index' ? '/name/' : `/name/${path}.html`;
  await page.evaluate(`{
    const link = document.body.appendChild(Object.assign(document.createElement('a'), { href: '${href}' }));
    link.click();
    link.remove();
  }`);
  const content = path === 'index' ? '.VPHome' : `.vp-doc._name_${path.replaceAll('/', '_')}`;
  await page.waitForFunction(`document.querySelector('${content}') && document.fonts.status === 'loaded'`);
}

/** Clicks the button of each block of code in this language, and returns the contents of the clipboard. */
export function copyAll(page: Page, language: string): Promise<string[]> {
  return page.evaluate(`(async () => {
    const texts = [];
    for (const button of document.querySelectorAll('.language-${language} button.copy')) {
      await new Promise((copied) => {
        new MutationObserver(copied).observe(button, { attributes: true });
        button.click();
      });
      texts.push(await navigator.clipboard.readText());
    }
    return texts;
  })()`);
}

/** Changes the width of the window, and waits until the page has handled that. */
export async function resize(page: Page, width: number): Promise<void> {
  await page.setViewportSize({ width, height: 800 });
  await page.evaluate('new Promise(requestAnimationFrame)');
}

/** Returns the faults in the layout and the addresses of the page. */
export function faults(page: Page): Promise<string[]> {
  return page.evaluate(`(() => {
    const all = (selector) => [...document.querySelectorAll(selector)];
    const name = (element) => element.textContent.trim().slice(0, 40);
    const { scrollWidth, clientWidth } = document.documentElement;
    const isSqueezed = (cell) => cell.textContent.length > 80 && cell.offsetWidth < 150;
    const addresses = all('a[href], img').map((element) => new URL(element.href ?? element.src));
    return [
      ...(scrollWidth > clientWidth ? ['width: ' + scrollWidth] : []),
      ...all('table').filter((table) => table.scrollWidth > table.clientWidth).map((table) => 'hidden columns: ' + name(table)),
      ...all('td').filter(isSqueezed).map((cell) => 'narrow cell: ' + name(cell)),
      ...all('.vp-doc pre:not(button.copy ~ pre)').map((block) => 'code without a button: ' + name(block)),
      ...addresses.filter((url) => url.origin === origin && !url.pathname.startsWith('/name/')).map((url) => 'outside the base: ' + url),
    ];
  })()`);
}

/**
 * Returns the first hit of each query, from the index and the options that the site has published. The search box would wait 200 ms
 * for each.
 */
export async function firstHits(page: Page, out: string, queries: string[]) {
  const index = readdirSync(join(out, 'assets/chunks')).find((file) => file.startsWith('@localSearchIndex'));
  await page.addScriptTag({ path: join(ROOT, 'site/node_modules/minisearch/dist/umd/index.js') });
  return page.evaluate<{ id: string; title: string }[]>(`(async () => {
    const { options, searchOptions } = __VP_SITE_DATA__.themeConfig.search.options.miniSearch;
    const index = MiniSearch.loadJSON((await import('/name/assets/chunks/${index}')).default, { fields: ['title', 'titles', 'text'], ...options, searchOptions });
    return ${JSON.stringify(queries)}.map((query) => {
      const { id = '', title = '' } = index.search(query)[0] ?? {};
      return { id, title };
    });
  })()`);
}
