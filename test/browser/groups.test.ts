// @module-tag long
/** Goal: the pages show how far a group has come, why its jobs wait or were skipped, and repair it with one action. */
import { describe, expect, test } from 'vitest';
import { RealCluster } from '../support/real-cluster.js';
import { NO_CHROMIUM } from './chromium.js';
import { PATIENT, useStage } from './stage.js';

const NIGHTLY = 'nightly-2026-05-01';

/** Finds the points at which a line of the picture runs behind a step. Runs in the browser. */
const HIDDEN_POINTS = `(() => {
  const boxes = [...document.querySelectorAll('.step')].map((step) => step.getBoundingClientRect());
  return [...document.querySelectorAll('.workflow .desktop path')].flatMap((path) =>
    Array.from({ length: 100 }, (_, i) =>
      path.getPointAtLength((path.getTotalLength() * i) / 100).matrixTransform(path.getScreenCTM()),
    ).filter(({ x, y }) => boxes.some((box) => x > box.left + 1 && x < box.right - 1 && y > box.top && y < box.bottom)),
  ).length;
})()`;

describe.skipIf(NO_CHROMIUM)('groups', () => {
  const stage = useStage(() => RealCluster.prepare({ nodes: 1 }));
  let isBroken = true;

  const link = (name: string | RegExp, within = 'main'): Promise<void> =>
    stage.tab.page.locator(within).getByRole('link', { name }).first().click();

  test('a job that waits for a group names it, and is no problem', async () => {
    const { tab, shop } = stage;
    const { client } = shop;
    await client.groups.create({ id: 'import', name: 'Customer import' });
    await client.groups.create({ id: 'import/eu', parentId: 'import' });
    await shop.work('import-1', 4, { row: (job) => (job.text() === 'slow' ? new Promise(() => {}) : '') });
    await client.submitMany(
      Array.from({ length: 12 }, (_, i) => ({
        function: 'row',
        payload: i < 9 ? '' : 'slow',
        groupId: i < 4 ? 'import/eu' : 'import',
      })),
    );
    const { jobId } = await client.submit('notify', '', { after: { groupId: 'import' } });
    await tab.go('job', { id: jobId });
    await tab.shows(/Pending.*The job waits for its predecessor.*Customer importGroup importSuccessNot yet/);
    expect([await tab.button('Run now').count(), await tab.button('Cancel job').count()]).toEqual([0, 1]);
    await tab.inspect('group-pending-job');
    await link('Customer import');
    await tab.shows('9 of 12 jobs have ended. The group cannot end until it is closed.');
    await tab.shows(/Nested groups.*import\/euOpen4 of 4 jobs ended/);
    await tab.inspect('group-open');
    await link('Unfinished: 3');
    await tab.shows(/3 jobs, newest first.*rowRunning/);
    await tab.page.goBack();
    await link('Succeeded: 9');
    await tab.shows('9 jobs, newest first');
    await tab.inspect('group-jobs');
    await tab.go('overview');
    await tab.shows('Everything is healthy');
  });

  test('the picture of a workflow leads to the failed job and to what it skipped', async () => {
    const { tab, shop } = stage;
    await shop.runNightly(() => isBroken);
    await tab.page.keyboard.type('gg');
    await tab.shows(/2 groups.*Nightly reportFailed11 of 11 jobs ended1.*Customer importOpen9 of 12/);
    await tab.inspectAllLooks('groups');
    await link(NIGHTLY);
    await tab.shows(/1 of 11 jobs failed, and 2 jobs were skipped.*Failed jobs.*NO_RATE/);
    expect(await tab.page.locator('.step').allTextContents()).toEqual([
      'loadSucceeded',
      'ratesSucceeded',
      'crunchFailed1 of 4After load, rates',
      'auditSucceededAfter load',
      'mergeSkippedAfter crunch',
      'publishSkippedAfter merge, audit',
      'alertNot neededOn failure of load',
      'clean upSucceededAfter any end of publish',
    ]);
    expect(await tab.page.locator('.workflow .desktop path').count()).toBe(8);
    expect(await tab.page.evaluate(HIDDEN_POINTS)).toBe(0);
    await tab.inspectAllLooks('group');
    await link(/^publish/, '.workflow');
    await tab.shows(/Skipped: the job merge did not succeed.*merge.*Not met.*audit.*Met.*Groupnightly/);
    expect(await tab.button('Retry').count()).toBe(0);
    await tab.inspectAllLooks('group-skipped-job');
  });

  test('one action retries the failed job, and the skipped steps follow', async () => {
    const { tab, shop } = stage;
    isBroken = false;
    await tab.page.keyboard.type('/nightly');
    await link(`${NIGHTLY}/crunch`, 'dialog');
    await link(NIGHTLY, '.facts');
    await tab.shows('Steps');
    await tab.button('Retry 1 failed', 'main').click();
    await tab.button('Retry 1 failed', 'dialog').click();
    await tab.shows('1 job is retried.', '.outcome');
    await expect
      .poll(() => shop.client.groups.get(NIGHTLY), PATIENT)
      .toMatchObject({ state: 'succeeded', counts: { succeeded: 10, notNeeded: 1 } });
    await tab.shows(/^(?!.*Failed jobs).*after its creation.*publishSucceeded/);
  });

  test('a superseded job links to the newer one', async () => {
    const { tab, shop } = stage;
    const options = {
      debounce: { key: 'page-7', ms: 1 },
      retry: { maxAttempts: 2, initialBackoffMs: 600_000 },
    };
    await shop.work('index-1', 1, { index: (job) => job.json() });
    const old = shop.client.run('index', 'no JSON', options);
    for await (const event of old) if (event.type === 'attempt-failed') break;
    const { jobId } = await shop.client.submit('index', {}, options);
    await tab.go('jobs', { state: 'cancelled', function: 'index' });
    await tab.shows('Superseded', 'tbody');
    await tab.page.locator('tbody th a').click();
    await link('View the newer job');
    await tab.shows(jobId);
  });
});
