/** Goal: a list of jobs shows which ones are retrying and what they contain, and acts on exactly the selected rows. */
import { describe, expect, test } from 'vitest';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { NO_CHROMIUM } from './chromium.js';
import { PATIENT, useStage } from './stage.js';

const HOUR = 3_600_000;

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
});
