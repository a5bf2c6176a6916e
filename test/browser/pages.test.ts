/** Goal: each page answers its question with the data of a real cluster, in each theme and width, with pointer and keyboard. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { NonRetryableError } from '../../src/sdk/worker/index.js';
import { RealCluster } from '../support/real-cluster.js';
import { NO_CHROMIUM } from './chromium.js';
import { PATIENT, paste, useStage } from './stage.js';
import { DESKTOP } from './tab.js';

describe.skipIf(NO_CHROMIUM)('the dashboard', () => {
  const stage = useStage(() => RealCluster.prepare());

  describe('of an empty cluster', () => {
    test.each([
      ['overview', /^OverviewEverything is healthy.*Run your first job/],
      ['functions', 'No functions yet'],
      ['jobs', 'No jobs'],
      ['failures', 'No failed jobs'],
      ['groups', 'No groups'],
      ['workers', 'No workers are connected'],
      ['schedules', 'No schedules yet'],
    ])('tells on %s what to do next', async (page, text) => {
      await stage.tab.go(page);
      await stage.tab.shows(text);
      await stage.tab.inspect(`empty-${page}`);
    });

    test('offers commands that work', async () => {
      const { tab } = stage;
      await tab.go('overview');
      const worker = paste(await tab.copyCommand('main', 0));
      onTestFinished(async () => void (await worker.stop()));
      await tab.shows('A worker is connected');
      expect((await paste(await tab.copyCommand('main', 1)).ended).stdout).toContain('!dlroW olleH');
      await tab.shows('Busiest functions');
      await tab.inspect('first-job');
      for (const [page, params, index, text] of [
        ['schedules', {}, 0, '30 2 * * MON-FRI'],
        ['function', { function: 'reverse' }, 0, '5 running'],
        ['cluster', {}, 0, 'Details'],
        ['cluster', {}, 1, 'Details'],
      ] as const) {
        await tab.go(page, params);
        const { code, stderr } = await paste(await tab.copyCommand('main', index)).ended;
        expect(code, stderr).toBe(0);
        await tab.shows(text);
      }
    });
  });

  describe('of a cluster with problems', () => {
    let failedMail = '';

    beforeAll(async () => {
      await stage.shop.open();
      await stage.shop.breakDown();
      failedMail = (await stage.shop.sell(12))[0]!;
    });

    test('begins with the worst problem, and leads to its cause', async () => {
      const { tab } = stage;
      await tab.go('overview');
      await tab.shows(/^Overviewmail is failing: \d+ of \d+ attempts .*SMTP_DOWN.* Since .*\d\d:\d\d/);
      await tab.shows('import has no workers: 1,284 jobs are waiting');
      await tab.page.getByRole('link', { name: 'View errors' }).click();
      await tab.page.getByRole('link', { name: 'SMTP_DOWN' }).click();
      await tab.shows('12 jobs, newest first');
      await tab.shows('mail is failing', '[role=status]');
    });

    test.each([
      ['overview', {}, /Nodes online3 of 3can lose 1 node/],
      ['functions', {}, /importNo workers1,284/],
      ['function', { function: 'catalog-sync' }, /2 running per key.*store-eu.*store-us.*batch-1/],
      ['jobs', { state: 'failed' }, /12 jobs.*mailorder-\d+Failed.*SMTP_DOWN.*3 of 3/],
      ['workers', {}, /batch-1on .*?Workingn\d6 of 12/],
      ['schedules', {}, /report.*30 2 \* \* MON-FRIEurope\/Berlin.*Succeeded/],
      ['cluster', {}, /can lose 1 node.*LeaderServing.*Safe/],
    ])('shows %s', async (page, params, text) => {
      await stage.tab.go(page, params);
      await stage.tab.shows(text);
      await stage.tab.inspectAllLooks(page);
    });

    test('shows the next runs of a schedule in its own zone, in summer and winter', async () => {
      const { tab, shop } = stage;
      await shop.client.schedules.create({ cron: '30 2 1 1,7 *', timeZone: 'America/New_York' }, 'audit');
      await tab.go('schedules', { function: 'audit' });
      await tab.shows(/America\/New_York.*(\w{3} 1 (Jan|Jul)( \d{4})?, 02:30){3}/, 'tbody');
      expect(new Set(await tab.page.locator('tbody time').allTextContents()).size).toBe(3);
    });

    test('shows the history of a job, and its payload only on request', async () => {
      const { tab } = stage;
      await tab.go('job', { id: failedMail });
      await tab.shows(
        /Failed after 3 attempts.*Accepted(.*Attempt \d failed.*Worker web-\d · node n\d.*SMTP_DOWN){3}/s,
      );
      const { attempts } = await stage.shop.client.get(failedMail);
      expect(await tab.page.locator('.event:has-text("Attempt 1") time').getAttribute('datetime')).toBe(
        attempts[0]!.endedAt!.toISOString(),
      );
      expect(tab.received.join()).not.toMatch(/order-confirmed|base64/);
      await tab.button('Show payload').click();
      await tab.shows('{"template":"order-confirmed","order":48201}');
      await tab.inspectAllLooks('job');
    });

    test('tells what an unfinished job is doing', async () => {
      const { tab, shop } = stage;
      await shop.work('export-1', 1, {
        export: (_job, context) => {
          context.progress(3, 8, 'Tables');
          return new Promise(() => {});
        },
      });
      for (const [name, fn, options, text] of [
        ['running', 'export', {}, /Running on export-1.*Attempt 1 is running.*Tables 3 of 8/],
        ['held', 'catalog-sync', { key: 'store-eu' }, /Queued.*concurrency limit of 2: 2 jobs are running/],
        ['scheduled', 'report', { delayMs: 3_600_000 }, /The job is due at.*Accepted.*Due/],
      ] as const) {
        await tab.go('job', { id: (await shop.client.submit(fn, '', options)).jobId });
        await tab.shows(text);
        await tab.inspect(`job-${name}`);
      }
    });

    test('shows the result of a job', async () => {
      const { tab, shop } = stage;
      await tab.go('job', { id: (await shop.client.submit('invoice')).jobId });
      await tab.button('Show result').click();
      await tab.shows(/Succeeded.*\{"ok":true\}/);
      await tab.inspect('job-succeeded');
    });

    test('watches nothing while its tab is hidden', async () => {
      const { tab } = stage;
      const setHidden = async (value: boolean): Promise<void> => {
        tab.sent.length = 0;
        await tab.page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true });
          document.dispatchEvent(new Event('visibilitychange'))`);
      };
      const kinds = (): string[] => tab.sent.flatMap((message) => Object.keys(JSON.parse(message)));
      await tab.go('workers');
      await tab.shows('batch-1');
      await setHidden(true);
      await expect.poll(() => kinds().slice(-2), PATIENT).toEqual(['unwatch', 'unwatch']);
      await setHidden(false);
      await expect.poll(kinds, PATIENT).toEqual(['watch', 'watch']);
    });

    test('downloads a large binary payload unchanged', async () => {
      const { tab, shop } = stage;
      const payload = randomBytes(1_500_000);
      await tab.go('job', { id: (await shop.client.submit('archive', payload)).jobId });
      const [download] = await Promise.all([
        tab.page.waitForEvent('download'),
        tab.button('Download payload').click(),
      ]);
      expect(readFileSync(await download.path()).equals(payload)).toBe(true);
    });

    test('finds a job by its payload, and keeps the filters in the URL', async () => {
      const { tab } = stage;
      await tab.go('jobs');
      await tab.page.getByRole('searchbox', { name: 'Search' }).fill('"order":48201');
      await tab.shows('Jobs2 jobs');
      await tab.page.getByLabel('State').selectOption('failed');
      await tab.page.getByLabel('Period').selectOption('Last hour');
      await tab.page.reload();
      await expect.poll(() => tab.rows(), PATIENT).toEqual([`…${failedMail.slice(-8)}`]);
      await tab.page.getByRole('searchbox', { name: 'Error' }).fill('another error');
      await tab.shows('No jobs match');
      await tab.inspect('no-match');
    });

    test('sorts, and turns pages', async () => {
      const { tab } = stage;
      await tab.go('functions', { find: 'i' });
      await tab.button('Function').click();
      await expect
        .poll(async () => (await tab.rows()).slice(-4), PATIENT)
        .toEqual(['import', 'invoice', 'mail', 'resize']);
      await tab.shows('Function', '[aria-sort=ascending]');
      await tab.go('jobs', { function: 'import' });
      await tab.shows('1–50 of 1,284');
      const first = await tab.rows();
      // A slow node sends a page in parts. A pointer that ends up over the table would hold the first part.
      await tab.button('Next').press('Enter');
      await expect.poll(async () => new Set([...first, ...(await tab.rows())]).size, PATIENT).toBe(100);
      await tab.button('Previous').press('Enter');
      await expect.poll(() => tab.rows(), PATIENT).toEqual(first);
    });

    test.each(['pointer', 'focus'])('moves no row while the %s is in the table', async (holder) => {
      const { tab, shop } = stage;
      const submit = async (): Promise<string> => `…${(await shop.client.submit(holder)).jobId.slice(-8)}`;
      const old = await submit();
      await tab.go('jobs', { function: holder });
      const link = tab.page.getByRole('link', { name: old });
      await (holder === 'pointer' ? link.hover() : link.press('ArrowRight'));
      const added = await submit();
      await tab.shows('Show 1 new job');
      expect(await tab.rows()).toEqual([old]);
      await tab.inspect(`held-by-${holder}`);
      await tab.button('Show 1 new job').click();
      await expect.poll(() => tab.rows(), PATIENT).toEqual([added, old]);
    });

    test('works with the keyboard alone', async () => {
      const { tab, shop } = stage;
      const { keyboard } = tab.page;
      await keyboard.type('gw');
      await tab.shows('Workers', 'main:focus h1');
      await keyboard.press('?');
      await tab.inspect('shortcuts', 'dialog');
      await keyboard.press('Escape');
      await tab.page.locator('dialog').waitFor({ state: 'detached' });
      await keyboard.type(`/${failedMail}\n`);
      await tab.shows('Failed after 3 attempts');
      await keyboard.type('/resi');
      await tab.shows('resize', 'dialog');
      await tab.inspect('search', 'dialog');
      await keyboard.press('Enter');
      await tab.button('Pause').waitFor();
      for (const key of ['Tab', 'Tab', 'Enter']) await keyboard.press(key);
      await tab.shows('Go back', 'dialog :focus');
      for (const key of ['Tab', 'Enter']) await keyboard.press(key);
      await tab.shows('Resume', 'button:focus');
      expect((await shop.client.queues.get('resize')).paused).toBe(true);
    });

    test('shows a chart as a table, and remembers the chosen theme', async () => {
      const { tab } = stage;
      await tab.go('overview');
      await tab.button('Use the dark theme').click();
      await tab.page.reload();
      await tab.button('Use the light theme').click();
      await tab.button('1 h').click();
      await tab.button('Show as table').first().click();
      await tab.shows(/TimeSucceededFailed attempts.*\d\d:\d\d:00/, 'table');
      await tab.inspect('chart-as-table');
    });

    test('stays connected after a link to something that does not exist', async () => {
      const { tab } = stage;
      const hellos = (): number => tab.sent.filter((message) => message.includes('hello')).length;
      const before = hellos();
      for (const [page, params, text] of [
        ['job', { id: '01JZ0000000000000000000000' }, 'Not found'],
        ['group', { id: 'nonsense' }, 'Not found'],
        ['job', { id: 'nonsense' }, /Not (found|available)/],
        ['function', { function: 'x'.repeat(50_000) }, /Not (found|available)/],
        ['jobs', { state: 'nonsense', from: '-1', since: 'never' }, 'newest first'],
        ['nonsense', {}, 'Page not found'],
      ] as const) {
        await tab.go(page, params);
        await tab.shows(text);
      }
      expect(hellos()).toBe(before);
    });

    test('shows markup in names, keys, metadata, payloads and errors as text', async () => {
      const { tab, shop } = stage;
      const markup = (place: string): string =>
        `"><img/src=x/class=injected><b>${place}</b>${'W'.repeat(24)}`;
      const fn = markup('function');
      await shop.work(markup('worker'), 1, {
        [fn]: () => {
          throw new NonRetryableError(markup('message'), { code: '<b>code</b>' });
        },
      });
      const { jobId } = await shop.client.submit(fn, markup('payload'), {
        contentType: 'text/html',
        key: markup('key'),
        metadata: { note: markup('metadata') },
      });
      await shop.client.schedules.apply(markup('set'), [
        { name: markup('name'), cron: '0 0 1 1 *', function: fn },
      ]);
      const flow = shop.client.workflow(markup('workflow'), { id: markup('group') });
      const last = flow.job('last', fn, '', { after: flow.map(markup('step'), fn, ['']) });
      await flow.start();
      await tab.look({ theme: 'dark', width: 375 });
      for (const [page, params, places] of [
        ['job', { id: jobId }, ['function', 'worker', 'message', 'key', 'metadata', 'payload']],
        ['function', { function: fn }, ['function', 'worker', 'message']],
        ['failures', { function: fn }, ['function', 'message']],
        ['functions', { find: '<b>' }, ['function']],
        ['schedules', { function: fn }, ['function', 'set', 'name']],
        ['groups', {}, ['group', 'workflow']],
        ['group', { id: flow.id }, ['group', 'workflow', 'step', 'function', 'message']],
        ['job', { id: last.id }, ['group', 'step']],
      ] as const) {
        await tab.go(page, params);
        if (places.at(-1) === 'payload') await tab.button('Show payload').click();
        for (const place of places) await tab.shows(markup(place));
        expect(await tab.page.locator('b, main img').count()).toBe(0);
        await tab.inspect(`markup-${page}`);
      }
      await tab.look(DESKTOP);
    });
  });
});
