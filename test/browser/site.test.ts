// @module-tag long
/**
 * Goal: the site shows the manual as GitHub does, has no dead link, and fits a phone. Its commands can be copied, and its search
 * answers the questions of users and explains each name.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../support/ports.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { codeBlocks } from '../support/shell-examples.js';
import { launch, NO_CHROMIUM } from './chromium.js';
import { buildSite, serveSite, VITEPRESS } from './site.js';
import { documentedNames } from './site-names.js';
import { copyAll, faults, firstHits, follow, resize } from './site-page.js';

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

/** The first hit must begin with this address. */
const FIRST_HITS = [
  ['WRONG_STATE', 'reference/errors.html#errors:wrong_state'],
  ['--run-timeout', 'reference/cli.html#gearmesh-submit:--run-timeout'],
  ['gearmesh_job_run_seconds', 'reference/metrics.html#'],
  ['ctx.job_id', 'reference/sdk-python.html#context:job_id'],
  ['lease_token', 'reference/sdk-python.html#'],
  ['pytest', 'using/testing.html#use-pytest'],
  ['fastapi', 'using/python.html#fastapi'],
  ['sizing', 'operating/sizes.html#'],
  ['retry', 'using/failures.html#'],
] as const;

const PAGES = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.md'))
  .map((file) => ({
    path: file.replace('README', 'contents').slice(0, -'.md'.length),
    text: readFileSync(join(ROOT, 'docs', file), 'utf8'),
  }));

/** Returns the commands of a `console` block. */
function commandsOf(block: string): string {
  const lines: string[] = [];
  for (const line of block.split('\n')) {
    if (lines.at(-1)?.endsWith('\\')) lines.push(line);
    else if (line.startsWith('$ ')) lines.push(line.slice(2));
  }
  return lines.join('\n');
}

const SESSION = '$ echo one \\\n    two\none two\n\n<b> $ ⋮\n$ echo "$& three"\n$& three';

const code = (...languages: string[]): string =>
  languages.map((language) => `\`\`\`${language}\nin_${language}\n\`\`\`\n`).join('\n');

const SAMPLE = `# Sample

## 2. \`max_attempts\`, a.b & c

{{ text }} and \`{{ code }}\` {.braces}

${code('ts', 'python', 'sh', 'go', 'go')}
[Anchor](#2-max_attempts-ab--c) [Index](../README.md#part) [Outside](../../LICENSE#top)

\`\`\`console
${SESSION}
\`\`\`

    indented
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
  async function publish(root: string, out = mkdtempSync(join(folder, 'out-'))): Promise<string> {
    await buildSite(root, out);
    const server = await serveSite(out);
    servers.push(server);
    return server.url;
  }

  /** Returns a checkout whose manual has one page. */
  function checkoutWith(page: string): string {
    const root = mkdtempSync(join(folder, 'checkout-'));
    const index = '# Manual\n\n## Part\n\n### Group\n\n| page |\n|---|\n| [A `page`](part/page.md) |\n';
    const files = {
      LICENSE: '',
      './docs/index.md': '# Start',
      './docs/README.md': index,
      './docs/part/page.md': page,
    };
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
    const page = await browser.newPage({
      viewport: { width, height: 800 },
      reducedMotion: 'reduce',
      permissions: ['clipboard-read', 'clipboard-write'],
    });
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
    expect(await target('Index')).toBe('/name/contents.html#part');
    expect(await target('Outside')).toBe('https://github.example.com/owner/name/blob/abc/LICENSE#top');
    expect(await page.locator('aside .text').allInnerTexts()).toEqual(['Part', 'Group', 'A page']);

    const shown = () => page.locator('pre:visible').allInnerTexts();
    expect(await page.locator('.tabs label').allInnerTexts()).toEqual(['TypeScript', 'Python']);
    expect(await shown()).toEqual(['in_ts', 'in_sh', 'in_go', 'in_go', `${SESSION}\n`, 'indented']);
    await page.locator('.tabs label', { hasText: 'Python' }).click();
    expect((await shown()).slice(0, 2)).toEqual(['in_python', 'in_sh']);
    expect(await copyAll(page, 'sh')).toEqual(['in_sh', 'echo one \\\n    two\necho "$& three"']);
    expect(await copyAll(page, 'text')).toEqual(['indented']);
  });

  test('is not built if a page, an anchor or a file is missing', async () => {
    const links = '[a](gone.md) [b](#gone) [c](../README.md#gone) [d](../../gone.ts)';
    await expect(publish(checkoutWith(links))).rejects.toThrow(
      /dead links:\n.*gone\.html\n.*: #gone\n.*: \/name\/contents\.html#gone\n.*gone\.ts\n/,
    );
  });

  describe('of this manual', () => {
    let out: string;
    let url: string;
    let search: Page;
    beforeAll(async () => {
      out = join(folder, 'manual');
      url = await publish(ROOT, out);
      search = await open(url);
      await search.getByRole('button', { name: 'Search' }).click();
    });

    /** Returns the addresses of the first three hits in the search box. */
    async function hitsOf(query: string): Promise<string[]> {
      const hits = search.locator('a.result');
      await search.locator('#localsearch-input').fill('');
      await hits.first().waitFor({ state: 'detached' });
      await search.locator('#localsearch-input').fill(query);
      await hits.first().waitFor();
      return Promise.all(
        (await hits.all()).slice(0, 3).map(async (hit) => (await hit.getAttribute('href'))!),
      );
    }

    test.each(QUESTIONS)('answers "%s" with %s', async (question, answer) => {
      expect((await hitsOf(question)).map((link) => link.split('#')[0])).toContain(`/name/${answer}.html`);
    });

    test.each(FIRST_HITS)('finds for "%s" first %s', async (query, address) => {
      expect((await hitsOf(query))[0]).toContain(`/name/${address}`);
    });

    test('finds for each documented name first its explanation', async () => {
      const names = [...documentedNames()];
      const hits = await firstHits(
        search,
        out,
        names.map(([name]) => name),
      );
      const wrong = names.flatMap(([name, pages], at) => {
        const { id, title } = hits[at]!;
        const isNamed = title.includes(`<code>${name}</code>`) || title.includes(`.${name}</code>`);
        const isRight = isNamed && pages.some((page) => id.startsWith(`/name/reference/${page}.html#`));
        return isRight ? [] : [`${name}: ${id}`];
      });
      expect(wrong).toEqual([]);
    });

    test('begins with a description, a picture and a program', async () => {
      const page = await open(url);
      expect(await page.locator('h1').textContent()).toContain('job server');
      expect(await page.evaluate('document.querySelector(".VPHero img").naturalWidth')).toBeGreaterThan(0);
      expect(await page.locator('pre:visible').last().textContent()).toContain('new Worker(');
    });

    test('keeps the chosen language in all blocks, on the next page and after a reload', async () => {
      const page = await open(`${url}using/jobs.html`);
      const expectPython = async () => {
        const blocks = await page.locator('.vp-code-group .language-python').count();
        expect(blocks).toBeGreaterThan(1);
        await expect.poll(() => page.locator('.vp-code-group .language-python:visible').count()).toBe(blocks);
        expect(await page.locator('input:checked + [data-title=Python]').count()).toBe(blocks);
      };
      await page.locator('[data-title=Python]').last().click();
      await expectPython();
      await follow(page, 'using/testing');
      await expectPython();
      await page.reload();
      await expectPython();
    });

    test('scrolls to the row of a link or a hit, on a phone', async () => {
      const page = await open(`${url}reference/errors.html#errors:wrong_state`, 390);
      const topOf = (name: string) => async () =>
        (await page.locator(`.list tr[id$=":${name}"]`).boundingBox())!.y;
      // VitePress leaves 134 px for its menus.
      await expect.poll(topOf('wrong_state')).toBeCloseTo(134, -2);
      await page.keyboard.press('/');
      await page.locator('#localsearch-input').fill('gearmesh_job_run_seconds');
      await page.locator('a.result').first().click();
      await expect.poll(topOf('gearmesh_job_run_seconds')).toBeCloseTo(134, -2);
    });

    // One visit checks all of this, because the visits take most of the time.
    test('has pages that fit 390 and 1,280 px, stay below the base path, and copy only commands', async () => {
      const widths = [390, 1280];
      const page = await open(url, widths[0]);
      const found: string[] = [];
      page.on('response', (response) => response.ok() || found.push(`missing: ${response.url()}`));
      page.on('pageerror', (error) => found.push(error.message));
      for (const { path, text } of PAGES) {
        await follow(page, path);
        for (const [at, width] of widths.entries()) {
          if (at > 0) await resize(page, width);
          found.push(...(await faults(page)).map((fault) => `${path} at ${width} px: ${fault}`));
        }
        widths.reverse();
        const commands = codeBlocks(text, 'console').map(commandsOf);
        const copied = commands.length > 0 ? await copyAll(page, 'sh') : [];
        found.push(
          ...commands.filter((one) => !copied.includes(one)).map((one) => `${path}: not copied: ${one}`),
        );
      }
      expect(found).toEqual([]);
    });

    test.skipIf(process.platform !== 'linux')('is previewed only on loopback', async () => {
      const [port] = (await freePorts(1)) as [number];
      const preview = spawn('npm', ['run', 'preview', '--', '--outDir', out, '--port', `${port}`], {
        cwd: join(ROOT, 'site'),
        env: { ...process.env, SITE_BASE: 'name' },
        stdio: 'ignore',
        detached: true,
      });
      onTestFinished(async () => {
        process.kill(-preview.pid!);
        await once(preview, 'exit');
      });
      const start = () => fetch(`http://127.0.0.1:${port}/name/`).then((response) => response.text());
      await expect.poll(start).toContain('A first program');
      // The tables have addresses and ports in hexadecimal digits. The state 0A is "listening".
      const sockets = ['/proc/net/tcp', '/proc/net/tcp6']
        .filter(existsSync)
        .map((file) => readFileSync(file, 'utf8'));
      const listener = new RegExp(`\\w+(?=:${port.toString(16).toUpperCase()} \\S+ 0A )`, 'g');
      expect(sockets.join('').match(listener)).toEqual(['0100007F']);
    });
  });
});
