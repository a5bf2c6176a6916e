import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import axe from 'axe-core';
import type { Browser, CDPSession, Locator, Page } from 'playwright-core';
import { SILENCE_MS } from '../../src/server/dashboard-backend/protocol.js';
import { type RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';
import { byTier } from '../support/tier.js';

/** Height of the window, px. */
const HEIGHT = 800;
const SCREENSHOTS = join(ROOT, 'build/screenshots');

export interface Look {
  readonly theme: 'light' | 'dark';
  readonly width: number;
}

export const DESKTOP: Look = { theme: 'light', width: 1280 };
/** Each theme, on a phone and a desktop; in the long tier, each combination with each width. Ends with `DESKTOP`, the look of all other tests. */
export const LOOKS: readonly Look[] = [
  { theme: 'dark', width: 375 },
  ...byTier<Look[]>(
    [],
    [
      { theme: 'light', width: 375 },
      { theme: 'light', width: 1920 },
      { theme: 'dark', width: 1920 },
      { theme: 'dark', width: 1280 },
    ],
  ),
  DESKTOP,
];

/** Finds content that is wider than the window, or that a card, a dialog or a row of titles cuts off. Runs in the browser. */
const OVERFLOWS = `[...document.querySelectorAll('html, dialog, .card, .outcome, thead tr')]
  .filter((element) => element.scrollWidth > element.clientWidth)
  .map((element) => 'too wide: ' + element.tagName + ' ' + element.textContent.slice(0, 60))`;

/** Keeps a page from leaving a silent node, which a busy machine can cause. Runs in the browser, before the page. */
const ENDURE_SILENCE = `{
  const setTimer = setTimeout;
  window.setTimeout = (call, ms, ...rest) => setTimer(call, ms === ${SILENCE_MS} && !window.leavesSilentNodes ? 1e9 : ms, ...rest);
}`;

/** Chromium itself logs each failed WebSocket, and requests the icon of the tab again after each navigation. */
const NODE_IS_DOWN =
  /^console: (WebSocket connection to \S+ failed|.*net::ERR_CONNECTION_\w+ \(\S+\/icon\.svg\)$)/;

/** A browser tab with storage of its own. It records what a page must never do. */
export class Tab {
  readonly page: Page;
  /** All WebSocket messages that the page has sent and received. */
  readonly sent: string[] = [];
  readonly received: string[] = [];
  /** Addresses that the page may contact, `host:port`. */
  readonly hosts: Set<string>;
  readonly #faults: string[] = [];
  readonly #devTools: CDPSession;
  #look = DESKTOP;
  #expectsFailures = false;

  private constructor(page: Page, devTools: CDPSession, cluster: RealCluster) {
    this.page = page;
    this.#devTools = devTools;
    this.hosts = new Set(cluster.nodes.map((node) => node.http));
    const check = (url: string): void => {
      if (!this.hosts.has(new URL(url).host)) this.#faults.push(`request to ${url}`);
    };
    page.setDefaultTimeout(WAIT_MS);
    page.on('console', (message) =>
      this.#faults.push(`console: ${message.text()} (${message.location().url})`),
    );
    page.on('pageerror', (error) => this.#faults.push(`exception: ${error.stack}`));
    page.on('request', (request) => check(request.url()));
    page.on('websocket', (socket) => {
      check(socket.url());
      socket.on('framesent', ({ payload }) => this.sent.push(String(payload)));
      socket.on('framereceived', ({ payload }) => this.received.push(String(payload)));
    });
  }

  static async open(browser: Browser, cluster: RealCluster, deviceScaleFactor = 1): Promise<Tab> {
    const page = await browser.newPage({
      viewport: { width: DESKTOP.width, height: HEIGHT },
      deviceScaleFactor,
      locale: 'en-US',
      timezoneId: 'Europe/Berlin',
      permissions: ['clipboard-read', 'clipboard-write'],
      // The certificates of the nodes come from a CA of the test.
      ignoreHTTPSErrors: true,
    });
    await page.addInitScript(ENDURE_SILENCE);
    mkdirSync(SCREENSHOTS, { recursive: true });
    return new Tab(page, await page.context().newCDPSession(page), cluster);
  }

  /** Number of actions and requests for payloads that the page has sent. */
  get asks(): number {
    return this.sent.filter((message) => message.startsWith('{"ask"')).length;
  }

  async look(look: Look): Promise<void> {
    this.#look = look;
    await this.page.setViewportSize({ width: look.width, height: HEIGHT });
    await this.page.emulateMedia({ colorScheme: look.theme });
    await this.page.locator(`html[data-theme=${look.theme}]`).waitFor();
  }

  /** Opens a page of the loaded dashboard. The pointer leaves first, because it would hold the rows of a table. */
  async go(page: string, params: Record<string, string> = {}): Promise<void> {
    await this.page.mouse.move(0, 0);
    await this.page.goto(new URL(`#/${page}?${new URLSearchParams(params)}`, this.page.url()).href);
    await this.#drawn();
  }

  /** Waits until an element that matches the selector `within` contains the text. */
  async shows(text: string | RegExp, within = 'main'): Promise<void> {
    await this.page
      .locator(within)
      .filter({ hasText: text })
      .first()
      .waitFor()
      .catch(async () => {
        throw new Error(`${within} does not show ${text}:\n${await this.page.textContent('body')}`);
      });
  }

  button(name: string, within = 'body'): Locator {
    return this.page.locator(within).getByRole('button', { name, exact: true });
  }

  /** Returns the first cell of each row. */
  rows(): Promise<string[]> {
    return this.page.locator('tbody th a').allTextContents();
  }

  /** Presses a button "Copy" of a command, and returns the command once it is on the clipboard. */
  async copyCommand(within: string, index = 0): Promise<string> {
    const command = this.page.locator(`${within} .command`).nth(index);
    const line = await command.locator('code').textContent();
    await command.locator('button').click();
    await until(WAIT_MS, async () => (await this.page.evaluate('navigator.clipboard.readText()')) === line);
    return line!;
  }

  /** Waits until all views of the page are shown. */
  async loaded(): Promise<void> {
    await this.page.locator('[aria-busy]').first().waitFor({ state: 'detached' });
    await this.#drawn();
  }

  /** Saves a screenshot, and records overflows and the findings of axe. `part`: selector of the only part that axe checks. */
  async inspect(name: string, part?: string): Promise<void> {
    const { page } = this;
    const file = `${name}-${this.#look.width}-${this.#look.theme}`;
    await this.loaded();
    // Screenshots are for people, and no check reads them.
    if (process.env.CI !== 'true') await this.#saveScreenshot(file, part === undefined);
    if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source);
    const violations = await page.evaluate<axe.Result[]>(
      `axe.run(${JSON.stringify(part ?? 'html')}, { preload: false, resultTypes: ['violations'] }).then((all) => all.violations)`,
    );
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html} ${nodes[0]?.failureSummary}`);
    for (const fault of [...found, ...(await page.evaluate<string[]>(OVERFLOWS))])
      this.#faults.push(`${file}: ${fault}`);
  }

  async inspectAllLooks(name: string): Promise<void> {
    for (const look of LOOKS) {
      await this.look(look);
      await this.inspect(name);
    }
  }

  /** Lets the loaded page leave a silent node, as it does for users. Resolves when the page has restarted its timer. */
  async watchSilence(): Promise<void> {
    await this.page.evaluate('window.leavesSilentNodes = true');
    await this.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))");
  }

  /** From now on, a refused connection is no fault. */
  expectFailures(): void {
    this.#expectsFailures = true;
  }

  /** Returns and forgets the faults. */
  takeFaults(): string[] {
    return this.#faults.splice(0).filter((fault) => !(this.#expectsFailures && NODE_IS_DOWN.test(fault)));
  }

  /** Takes half the time of `page.screenshot`, which cannot choose a fast compression. */
  async #saveScreenshot(file: string, isWholePage: boolean): Promise<void> {
    const size = isWholePage ? (await this.#devTools.send('Page.getLayoutMetrics')).cssContentSize : null;
    const { data } = await this.#devTools.send('Page.captureScreenshot', {
      optimizeForSpeed: true,
      ...(size !== null &&
        size.height > HEIGHT && { clip: { ...size, scale: 1 }, captureBeyondViewport: true }),
    });
    writeFileSync(join(SCREENSHOTS, `${file}.png`), data, 'base64');
  }

  #drawn(): Promise<void> {
    return this.page.evaluate('new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))');
  }
}
