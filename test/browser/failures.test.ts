// @module-tag long
/** Goal: after a night of failures, the person on call finds the cause and repairs the jobs with a few clicks. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { Handler } from '../../src/sdk/worker/index.js';
import { Snooze, Worker } from '../../src/sdk/worker/index.js';
import { freePorts } from '../support/ports.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { withStack } from '../support/with-stack.js';
import { NO_CHROMIUM } from './chromium.js';
import { PATIENT, useStage } from './stage.js';

const LETTERS = 562;
const BROKEN_LETTERS = 7;

describe.skipIf(NO_CHROMIUM)('a night without the mail server', () => {
  const stage = useStage(() => RealCluster.prepare());
  let port = 0;
  let lastLetter = '';

  const sendMail: Handler = async (job, context) => {
    const { to } = job.json<{ to: { address: string } }>();
    const body = to.address;
    context.log(`sending to ${body}`);
    await fetch(`http://127.0.0.1:${port}/send`, { method: 'POST', body }).catch(withStack);
  };

  const link = (name: string | RegExp, within = 'main'): Promise<void> =>
    stage.tab.page.locator(within).getByRole('link', { name }).first().click();

  beforeAll(async () => {
    const { shop } = stage;
    port = (await freePorts(1))[0]!;
    await shop.work('web-1', 64, { mail: sendMail });
    const letters = Array.from({ length: BROKEN_LETTERS + LETTERS }, (_, i) => {
      const tenant = i % 100 === 50 ? 'acme' : `shop-${i % 9}`;
      return {
        function: 'mail',
        payload: i < BROKEN_LETTERS ? {} : { to: { address: `customer${i}@example.com` } },
        key: tenant,
        metadata: { tenant },
        retry: { maxAttempts: 2, initialBackoffMs: 1 },
      };
    });
    lastLetter = (await shop.client.submitMany(letters)).at(-1)!.jobId;
    await until(WAIT_MS, async () => (await shop.client.queues.get('mail')).kept.failed === letters.length);
  });

  test('one query finds the jobs of a tenant in a period', async () => {
    const { tab } = stage;
    await tab.go('jobs', { code: 'Error' });
    await tab.shows('No jobs match');
    await tab.go('jobs', { code: 'TypeError' });
    await tab.page.getByLabel('Metadata').fill('tenant=acme');
    await tab.shows(/6 jobs, newest first.*mailacmeFailed.*TypeError fetch failed/);
    await tab.page.getByLabel('Period').selectOption('Yesterday');
    await tab.shows('No jobs match');
    await tab.page.getByLabel('Until').fill('2999-01-01T00:00');
    await tab.shows('6 jobs, newest first');
    await tab.inspect('night-tenant');
  });

  test('the cause is two clicks from the overview, and two more retry the jobs of this error only', async () => {
    const { tab, shop } = stage;
    await tab.go('overview');
    await tab.shows('mail has 569 failed jobs (TypeError: fetch failed, and 1 other error).');
    await tab.inspect('night-overview');
    await link('View failed jobs');
    await tab.shows(/569 failed jobs in 2 groups.*fetch failed562 jobs.*Cannot read properties.*7 jobs/);
    await tab.inspectAllLooks('night-failures');
    await link('View example');
    await tab.shows(`connect ECONNREFUSED 127.0.0.1:${port}`, '.report');
    const [, line] = /sendMail .*failures\.test\.ts:(\d+)/.exec((await tab.page.textContent('.report'))!)!;
    expect(readFileSync(import.meta.filename, 'utf8').split('\n')[Number(line) - 1]).toContain(
      'await fetch(',
    );
    await tab.shows(/Log of the latest attempt.*sending to customer/);
    await tab.button('Retry 562').waitFor();
    await tab.inspectAllLooks('night-job');

    await tab.button('Retry 562').click();
    await tab.inspect('night-retry', 'dialog');
    // A job that fails after the count is not among those that the user confirms.
    const late = await shop.client.submit('mail', { to: { address: 'late' } }, { retry: { maxAttempts: 1 } });
    await expect(shop.client.watch(late.jobId).result).rejects.toThrow('fetch failed');
    let delivered = 0;
    const server = createServer((_request, response) => response.end(String(++delivered)));
    onTestFinished(() => void server.close().closeAllConnections());
    await once(server.listen(port, '127.0.0.1'), 'listening');
    await tab.button('Retry 562', 'dialog').click();
    await tab.shows('562 jobs are queued again.', '.outcome');
    await expect
      .poll(() => shop.client.queues.get('mail'), PATIENT)
      .toMatchObject({ totals: { succeeded: LETTERS }, kept: { failed: BROKEN_LETTERS + 1 } });
    expect([delivered, (await shop.client.get(late.jobId)).state]).toEqual([LETTERS, 'failed']);
  });

  test('a retried job keeps its earlier attempts, with their stacks and logs', async () => {
    const { tab } = stage;
    await tab.go('job', { id: lastLetter });
    await tab.shows(/Attempt 1 failed.*Attempt 2 failed.*Retried by hand.*Attempt 1 succeeded/);
    for (const report of await tab.page.locator('.event:has-text("Attempt 2") summary').all())
      await report.click();
    await tab.shows(/ECONNREFUSED.*sending to customer568/s, '.event:has-text("Attempt 2")');
    await tab.inspect('night-history');
  });

  test('the problem ends when the other jobs are acknowledged or deleted', async () => {
    const { tab, shop } = stage;
    await tab.go('functions');
    await link('8 failed jobs of mail');
    for (const [button, text] of [
      ['Acknowledge 7', '7 jobs are acknowledged.'],
      ['Delete 1', '1 job is deleted.'],
    ] as const) {
      await tab.button(button, 'main').click();
      await tab.button(button, 'dialog').click();
      await tab.shows(text, '.outcome');
    }
    expect(await shop.client.queues.get('mail')).toMatchObject({
      kept: { failed: BROKEN_LETTERS },
      unacknowledged: 0,
    });
    await tab.go('function', { function: 'mail' });
    await tab.shows(/^(?!.*View failed jobs).*7 jobsall acknowledged/);
  });

  test('the defaults of a function can be set and removed', async () => {
    const { tab, shop } = stage;
    const defaults = async (): Promise<unknown> => (await shop.client.queues.get('mail')).defaults;
    await tab.shows('Attempts36 for definitions, else 5');
    await tab.button('Edit defaults').click();
    await tab.page.getByLabel('Attempts').fill('60');
    await tab.page.getByLabel('Longest backoff').fill('60');
    await tab.shows('Longest backoff: enter a whole number with a unit', 'dialog');
    await tab.page.getByLabel('Longest backoff').fill('1h');
    await tab.shows('Jobs have 60 attempts, and are retried for about 2 days.', 'dialog');
    await tab.inspect('night-defaults', 'dialog');
    await tab.button('Save').click();
    await tab.shows('Longest backoff1h set for this function');
    await tab.inspect('night-function');
    expect(await defaults()).toEqual({ maxAttempts: 60, maxBackoffMs: 3_600_000 });
    await tab.button('Edit defaults').click();
    await tab.page.getByLabel('Attempts').fill('');
    await tab.button('Save').click();
    await expect.poll(defaults, PATIENT).toEqual({ maxBackoffMs: 3_600_000 });
  });

  test('a waiting job can be changed, but not from an outdated form, and then shows its log as it runs', async () => {
    const { tab, shop } = stage;
    let log = (_line: string): void => {};
    await shop.work('batch-1', 1, {
      import: async (job, context) => {
        if (job.snoozes === 0) {
          await context.checkpoint({ row: 400 });
          throw new Snooze(3_600_000);
        }
        log = (line) => context.log(line);
        log(`reading ${job.json<{ file: string }>().file}`);
        return new Promise(() => {});
      },
    });
    const { jobId } = await shop.client.submit('import', { file: 'wrong.csv' });
    await tab.go('job', { id: jobId });
    await tab.shows(/snoozed it once.*Snoozes1/);
    await tab.button('Show checkpoint').click();
    await tab.shows('{"row":400}');
    await tab.inspect('night-snoozed');

    await tab.button('Edit priority or time').click();
    await tab.page.getByLabel('Priority').selectOption('high');
    await shop.client.update(jobId, { priority: 'low' });
    await tab.shows('PriorityLow');
    await tab.button('Save').click();
    await tab.shows(/not applied.*has changed since it was read/, '.outcome');

    await tab.button('Edit priority or time').click();
    await tab.page.getByLabel('Priority').selectOption('high');
    await tab.page.getByLabel('Start not before').fill('2099-01-31T12:00');
    await tab.inspect('night-change', 'dialog');
    await tab.button('Save').click();
    await tab.shows(/due at 31 Jan 2099, 12:00:00.*PriorityHigh/);

    await tab.button('Show payload').click();
    await tab.shows('wrong.csv', 'pre');
    await tab.button('Edit payload').click();
    const field = tab.page.getByRole('textbox', { name: 'Payload' });
    expect(await field.inputValue()).toBe('{"file":"wrong.csv"}');
    await field.fill('{"file":"right.csv"');
    await tab.shows('enter valid JSON', 'dialog');
    await field.fill('{"file":"right.csv"}');
    await tab.inspect('night-payload', 'dialog');
    await tab.button('Save').click();
    await tab.shows('The payload is replaced.', '.outcome');
    await tab.shows('right.csv', 'pre');
    await tab.button('Run now').click();
    await tab.shows(/Running on batch-1.*reading right\.csv/);
    for (let row = 1; row <= 2_000; row++) log(`row ${row} is done`);
    await tab.shows(/^(?!.*reading).*row 2000 is done/s, '.report');
    await tab.button('Show all').click();
    await tab.shows(/^reading right\.csv.*row 2000 is done/s, '.report');
    log('all rows are done');
    await tab.shows(/^reading right\.csv.*all rows are done/s, '.report');
  });

  test('shows the steps of a job, and sends the signal for which it waits', async () => {
    const { tab, shop } = stage;
    const worker = new Worker({ endpoints: stage.cluster.endpoints }).durable('contract', async (_, step) => {
      await step.run('draft', () => 'first draft');
      return (await step.wait<number>('review', { signals: ['yes', 'no'], timeoutMs: 86_400_000 })).value;
    });
    onTestFinished(() => worker.stop());
    await worker.start();
    const { jobId } = await shop.client.submit('contract');
    await tab.go('job', { id: jobId });
    await tab.shows(/The step "review" waits for the signal "yes" or "no".*draft.*Succeeded/);
    await tab.page.locator('summary', { hasText: 'Value' }).click();
    await tab.shows('"first draft"');
    await tab.inspect('night-steps');
    await tab.button('Send signal').click();
    await tab.page.getByLabel('Signal', { exact: true }).selectOption('no');
    await tab.page.getByLabel('Value as JSON').fill('7');
    await tab.button('Send').click();
    await tab.shows('Got the signal "no"');
    expect(await (await shop.client.watch(jobId).result).json()).toBe(7);
  });

  test('shows the earlier steps of a long job, and sends it a message', async () => {
    const { tab, shop } = stage;
    const worker = new Worker({ endpoints: stage.cluster.endpoints }).durable('talk', async (_, step) => {
      await step.run('opening', () => 'hello '.repeat(50_000));
      await Promise.all(Array.from({ length: 110 }, (_, turn) => step.run(`turn-${turn}`, () => {})));
      return (await step.receive<number>('next', 'chat', { timeoutMs: 86_400_000 })).value;
    });
    onTestFinished(() => worker.stop());
    await worker.start();
    const { jobId } = await shop.client.submit('talk');
    await tab.go('job', { id: jobId });
    await tab.button('Send message').click();
    await tab.page.getByLabel('Message', { exact: true }).selectOption('chat');
    await tab.page.getByLabel('Value as JSON').fill('8');
    await tab.button('Send').click();
    expect(await (await shop.client.watch(jobId).result).json()).toBe(8);
    await tab.page.getByRole('button', { name: /earlier steps/ }).click();
    await tab.shows(/opening/);
    await tab.page.locator('summary', { hasText: 'Value' }).first().click();
    await tab.shows(/hello hello/);
  });
});
