// @module-tag long
/** Goal: a list of jobs shows which ones are retrying and what they contain, and acts on exactly the selected rows. */
import { describe, expect, test } from 'vitest';
import { Gate } from '../support/gate.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { NO_CHROMIUM } from './chromium.js';
import { PATIENT, useStage } from './stage.js';
import { DESKTOP } from './tab.js';

const HOUR = 3_600_000;
/** Of a small phone, px. */
const PHONE_HEIGHT = 667;

describe.skipIf(NO_CHROMIUM)('a list of jobs', () => {
  const stage = useStage(() => RealCluster.prepare({ nodes: 1 }));

  const submit = async (fn: string, payload: string, options: object = {}): Promise<string> =>
    (await stage.shop.client.submit(fn, payload, options)).jobId;
  const select = (id: string): Promise<void> =>
    stage.tab.page.getByLabel(`Select job …${id.slice(-8)}`).check();
  const states = (ids: readonly string[]): Promise<string[]> =>
    Promise.all(ids.map(async (id) => (await stage.shop.client.get(id)).state));

  test('selects the retrying jobs, and shows their payloads as text on request', async () => {
    const { tab, shop } = stage;
    await shop.work('web-1', 1, { sync: () => Promise.reject(new Error('the API is down')) });
    await submit('sync', 'delayed', { delayMs: HOUR });
    await submit('sync', 'failed', { retry: { maxAttempts: 1 } });
    const retrying = await submit('sync', '<b>ada</b>', {
      retry: { initialBackoffMs: HOUR, maxBackoffMs: HOUR },
    });
    await until(WAIT_MS, async () => (await shop.client.queues.get('sync')).inBackoff === 1);
    await tab.go('jobs', { function: 'sync' });
    await tab.page.getByLabel('State').selectOption('retrying');
    await expect.poll(() => tab.rows(), PATIENT).toEqual([`…${retrying.slice(-8)}`]);
    expect(await tab.page.textContent('main')).not.toContain('ada<');
    await tab.button('Show payloads').click();
    await tab.shows('<b>ada</b>', 'tbody');
    await select(retrying);
    await tab.inspectAllLooks('selected-jobs');
  });

  test('acts on the selected jobs only, and reports one that has changed', async () => {
    const { tab, shop } = stage;
    const ids: string[] = [];
    for (const payload of 'abcd') ids.push(await submit('export', payload));
    await shop.client.cancel(ids[0]!);
    await tab.go('jobs', { function: 'export' });
    for (const id of ids.slice(0, 3)) await select(id);
    await tab.button('Cancel 2').click();
    await tab.shows('This does not apply to 1 other selected job.', 'dialog');
    await tab.button('Cancel 2', 'dialog').click();
    await tab.shows('2 jobs are cancelled or asked to stop.', '.outcomes');
    expect(await states(ids)).toEqual(['cancelled', 'cancelled', 'cancelled', 'queued']);

    await tab.button('Retry 3').click();
    await shop.client.delete(ids[1]!);
    await tab.button('Retry 3', 'dialog').click();
    await tab.shows(/2 jobs are queued again\. 1 left out: for example, /, '.outcomes');
    expect(await states([ids[0]!, ids[2]!])).toEqual(['queued', 'queued']);
  });

  test('a search reports the large payload that it has not read', async () => {
    const { tab, shop } = stage;
    await shop.client.submit('photo', `${'x'.repeat(3_000_000)} Müller`);
    await tab.go('jobs', { function: 'photo', find: 'Müller' });
    await tab.shows(/1 large payload was not searched.*No match in the part that was searched/);
    await tab.inspect('unread-payload');
  });

  test.each([
    ['NFC', 'NFD'],
    ['NFD', 'NFC'],
  ])('a search finds a text in %s that was typed in %s', async (stored, typed) => {
    const { tab } = stage;
    const name = `Schäfer-${stored}`;
    const id = await submit('customer', name.normalize(stored));
    await submit(`greet-${name}`.normalize(stored), '');
    await tab.go('jobs', { function: 'customer', find: name.normalize(typed) });
    await tab.shows(id.slice(-8), 'tbody');
    await tab.page.keyboard.type(`/${name.normalize(typed)}`);
    await tab.shows('greet-', 'dialog');
    await tab.page.keyboard.press('Escape');
    await tab.page.locator('dialog').waitFor({ state: 'detached' });
  });

  test('a new search shows no row of the last one', async () => {
    const { tab } = stage;
    const [ada, bob, eve] = [
      await submit('bill', 'Ada L'),
      await submit('bill', 'Bob M'),
      await submit('bill', 'Eve N'),
    ];
    await tab.go('jobs', { function: 'bill', find: 'Ada L' });
    await tab.shows(ada.slice(-8), 'tbody');
    const type =
      "const field = document.querySelector('.filter-find input'); field.value = 'Bob M'; field.dispatchEvent(new Event('input'))";
    const followLink =
      "history.pushState(null, '', '#/jobs?find=Eve+N'); dispatchEvent(new Event('hashchange'))";
    for (const [change, id] of [
      [type, bob],
      [followLink, eve],
    ] as const) {
      // The page is rendered in a microtask, so no answer of the node can arrive before the rows are counted.
      const rows = `(async () => { ${change}; await 0; return document.querySelectorAll('tbody tr').length; })()`;
      expect(await tab.page.evaluate(rows)).toBe(0);
      await tab.shows(id.slice(-8), 'tbody');
    }
  });

  test('a phone shows the first job without scrolling, and further filters on request', async () => {
    const { tab } = stage;
    await tab.look({ theme: 'light', width: 375 });
    await tab.go('jobs', { function: 'bill' });
    await tab.shows('3 jobs');
    const row = (await tab.page.locator('tbody tr').first().boundingBox())!;
    expect(row.y + row.height).toBeLessThan(PHONE_HEIGHT);
    await tab.inspect('filters-folded');
    await tab.button('More filters (1 set)').click();
    await tab.page.getByRole('searchbox', { name: 'Function' }).fill('customer');
    await tab.shows('2 jobs');
    await tab.inspect('filters-unfolded');
    await tab.look(DESKTOP);
  });

  test('an open checkpoint follows its job', async () => {
    const { tab, shop } = stage;
    const seen = new Gate();
    await shop.work('batch-1', 1, {
      pages: async (_job, context) => {
        await context.checkpoint('page 1');
        await seen.passed;
        await context.checkpoint('page 2');
        return new Promise(() => {});
      },
    });
    await tab.go('job', { id: await submit('pages', '') });
    await tab.button('Show checkpoint').click();
    await tab.shows('page 1', 'pre');
    seen.open();
    await tab.shows('page 2', 'pre');
  });

  test('the table of functions leads to the jobs in backoff', async () => {
    const { tab } = stage;
    await tab.go('functions');
    const link = tab.page.getByRole('link', { name: /^1 job of .* in backoff$/ });
    await link.waitFor();
    await tab.look({ theme: 'light', width: 1120 });
    await tab.inspect('functions-backoff');
    await tab.inspectAllLooks('functions-backoff');
    await link.click();
    await tab.shows('the API is down', 'tbody');
  });

  test('selects a whole page, and forgets the selection with the filter', async () => {
    const { tab, shop } = stage;
    await shop.client.submitMany(Array.from({ length: 60 }, () => ({ function: 'flood' })));
    await tab.go('jobs', { function: 'flood' });
    await tab.shows('60 jobs');
    await tab.page.getByLabel('Select all shown').check();
    await tab.button('Cancel 50').click();
    await tab.button('Cancel 50', 'dialog').click();
    await tab.shows('50 jobs are cancelled', '.outcomes');
    expect((await shop.client.queues.get('flood')).waiting.normal).toBe(10);
    await tab.page.getByLabel('State').selectOption('cancelled');
    await tab.shows('50 jobs, newest first');
    expect(await tab.page.getByRole('checkbox', { checked: true }).count()).toBe(0);
  });

  test('a search that is too costly to repeat every second shows its age', async () => {
    const { tab, shop } = stage;
    // Escapes are the slowest text to search.
    const payload = '\\n'.repeat(30_000);
    await shop.client.submitMany(Array.from({ length: 150 }, () => ({ function: 'slow', payload })));
    const id = await submit('slow', 'needle');
    await tab.go('jobs', { function: 'slow', find: 'needle' });
    await tab.shows('Queued', 'tbody');
    await shop.client.cancel(id);
    await tab.shows(/As of \d+.* ago/, 'header');
    await tab.inspectAllLooks('stale-search');
    await tab.go('jobs', { find: id });
    await tab.shows('Cancelled', 'tbody');
    await tab.shows('Live from n1', 'header');
  });
});
