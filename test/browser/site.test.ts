/** Goal: the site shows the manual as GitHub does, has no dead link, fits a phone, and its search answers questions of users. */
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { launch, NO_CHROMIUM } from './chromium.js';
import { buildSite, serveSite, VITEPRESS } from './site.js';

/** Users search in the words of other systems. One of the first three hits must be on the page that has the answer. */
const QUESTIONS = [
  ['getting started', 'using/tutorial'],
  ['pecl extension', 'using/gearman'],
  ['PHP worker fatal error', 'using/pecl'],
  ['GearmanWorker SIGTERM', 'using/pecl'],
  ['roll back to gearmand', 'using/from-gearmand'],
  ['prevent duplicate jobs', 'using/unique'],
  ['enable TLS authentication', 'operating/credentials'],
  ['max queue length', 'using/limits'],
  ['queue depth', 'operating/monitoring'],
  ['poison job', 'using/failed-jobs'],
  ['dead letter queue', 'using/failed-jobs'],
  ['export failed jobs', 'using/files'],
  ['JSON Lines', 'using/files'],
  ['move jobs', 'using/changes'],
  ['rename a function', 'using/changes'],
  ['staging beside production', 'using/connecting'],
  ["delete a customer's data", 'operating/personal-data'],
  ['encryption', 'operating/personal-data'],
  ['disk full', 'operating/troubleshooting-resources'],
  ['GearmeshNoLeader', 'operating/troubleshooting-nodes'],
  ['rotate a token', 'operating/credentials'],
  ['health checks', 'operating/monitoring'],
  ['secrets in logs', 'using/failed-jobs'],
] as const;

const code = (...languages: string[]): string =>
  languages.map((language) => `\`\`\`${language}\nin_${language}\n\`\`\`\n`).join('\n');

const SAMPLE = `# Sample

## 2. \`max_attempts\`, a.b & c

{{ text }} and \`{{ code }}\` {.braces}

${code('ts', 'python', 'sh', 'go', 'go')}
[Anchor](#2-max_attempts-ab--c) [Index](../README.md#part) [Outside](../../LICENSE#top)
`;

describe.skipIf(NO_CHROMIUM || (!REQUIRED && !existsSync(VITEPRESS)))('the site', () => {
  let folder: string;
  let browser: Browser;
  const servers: { close(): void }[] = [];

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'gearmesh-site-'));
    browser = await launch();
  });
  afterAll(async () => {
    await browser?.close();
    for (const server of servers) server.close();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Builds and serves the site of a checkout, and returns its address. */
  async function publish(root: string): Promise<string> {
    const out = mkdtempSync(join(folder, 'out-'));
    await buildSite(root, out);
    const server = await serveSite(out);
    servers.push(server);
    return server.url;
  }

  /** Returns a checkout whose manual has one page. */
  function checkoutWith(page: string): string {
    const root = mkdtempSync(join(folder, 'checkout-'));
    const index = '# Manual\n\n## Part\n\n### Group\n\n| page |\n|---|\n| [A `page`](part/page.md) |\n';
    const files = { LICENSE: '', './docs/README.md': index, './docs/part/page.md': page };
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true });
      writeFileSync(join(root, path), text);
    }
    for (const path of ['site/.vitepress', 'site/package.json', 'src/dashboard/icon.svg', 'tsconfig.json'])
      cpSync(join(ROOT, path), join(root, path), { recursive: true });
    symlinkSync(join(ROOT, 'site/node_modules'), join(root, 'site/node_modules'));
    return root;
  }

  async function open(url: string, width = 1280): Promise<Page> {
    const page = await browser.newPage({ viewport: { width, height: 800 } });
    page.setDefaultTimeout(120_000);
    await page.goto(url);
    // Buttons work only after Vue has taken over the page.
    await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
    return page;
  }

  test('has the text, anchors and links of GitHub, tabs for languages, and the menu of the index', async () => {
    const page = await open(`${await publish(checkoutWith(SAMPLE))}part/page.html`);
    const target = (name: string) => page.getByRole('link', { name, exact: true }).getAttribute('href');
    expect(await page.locator('main h2').getAttribute('id')).toBe('2-max_attempts-ab--c');
    expect(await page.locator('main p').first().textContent()).toBe('{{ text }} and {{ code }} {.braces}');
    expect(await target('Index')).toBe('/name/#part');
    expect(await target('Outside')).toBe('https://github.example.com/owner/name/blob/abc/LICENSE#top');
    expect(await page.locator('aside .text').allInnerTexts()).toEqual(['Part', 'Group', 'A page']);

    const shown = () => page.locator('pre:visible').allInnerTexts();
    expect(await page.locator('.tabs label').allInnerTexts()).toEqual(['TypeScript', 'Python']);
    expect(await shown()).toEqual(['in_ts', 'in_sh', 'in_go', 'in_go']);
    await page.locator('.tabs label', { hasText: 'Python' }).click();
    expect(await shown()).toEqual(['in_python', 'in_sh', 'in_go', 'in_go']);
  });

  test('is not built if a page, an anchor or a file is missing', async () => {
    const links = '[a](gone.md) [b](#gone) [c](../README.md#gone) [d](../../gone.ts)';
    await expect(publish(checkoutWith(links))).rejects.toThrow(
      /dead links:\n.*gone\.html\n.*: #gone\n.*: \/name\/#gone\n.*gone\.ts\n/,
    );
  });

  describe('of this manual', () => {
    let url: string;
    let search: Page;
    beforeAll(async () => {
      url = await publish(ROOT);
      search = await open(url);
      await search.getByRole('button', { name: 'Search' }).click();
    });

    test.each(QUESTIONS)('answers "%s" with %s', async (question, answer) => {
      const hits = search.locator('a.result');
      await search.locator('#localsearch-input').fill('');
      await hits.first().waitFor({ state: 'detached' });
      await search.locator('#localsearch-input').fill(question);
      await hits.first().waitFor();
      const links = await Promise.all((await hits.all()).slice(0, 3).map((hit) => hit.getAttribute('href')));
      expect(links.map((link) => link!.split('#')[0])).toContain(`/name/${answer}.html`);
    });

    test.each(['', 'using/tutorial.html', 'reference/configuration.html'])(
      'fits the page /%s on a phone',
      async (path) => {
        const page = await open(url + path, 360);
        expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360);
        await page.close();
      },
    );
  });
});
