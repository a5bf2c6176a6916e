/** Goal: each action changes the cluster only after its confirmation, reports the truth, and has a command that does the same. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { GroupInfo, JobInfo, QueueInfo, ScheduleInfo, WorkerInfo } from '../../src/sdk/client/index.js';
import { PROTOCOL } from '../../src/server/dashboard-backend/protocol.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster } from '../support/real-cluster.js';
import { type Case, testActions } from './action-cases.js';
import { NO_CHROMIUM } from './chromium.js';
import { useStage } from './stage.js';

const isGone = (read: Promise<unknown>): Promise<boolean> =>
  read.then(
    () => false,
    (error: { reason: string }) => error.reason.endsWith('NOT_FOUND'),
  );

describe.skipIf(NO_CHROMIUM)('actions', () => {
  const stage = useStage(() => RealCluster.prepare({ nodes: 1 }));

  async function openJob(fn: string, state: 'queued' | 'cancelled'): Promise<() => Promise<string>> {
    const { client } = stage.shop;
    const { jobId } = await client.submit(fn);
    if (state === 'cancelled') await client.cancel(jobId);
    await stage.tab.go('job', { id: jobId });
    return async () => (await client.get(jobId)).state;
  }

  async function openFunction(fn: string, before?: 'pause' | 'purge'): Promise<() => Promise<QueueInfo>> {
    const { client } = stage.shop;
    await client.submit(fn);
    if (before !== undefined) await client.queues[before](fn);
    await stage.tab.go('function', { function: fn });
    return () => client.queues.get(fn);
  }

  async function openSchedule(fn: string, paused = false): Promise<() => Promise<ScheduleInfo>> {
    const { schedules } = stage.shop.client;
    const { scheduleId } = await schedules.create({ cron: '0 0 29 2 *' }, fn, '', { paused });
    await stage.tab.go('schedules', { function: fn });
    await stage.tab.shows(fn, 'tbody');
    return () => schedules.get(scheduleId);
  }

  /** Opens the page of a failed job, or of its group. */
  async function openFailure(fn: string, page: 'job' | 'failures'): Promise<() => Promise<JobInfo>> {
    const { client } = stage.shop;
    const { jobId } = await client.submit(fn, '', { retry: { maxAttempts: 1 } });
    const http = new PlainHttp(`http://${stage.cluster.nodes[0]!.http}`);
    await http.call((await http.lease(encodeURIComponent(fn))).to('fail'));
    await stage.tab.go(page, page === 'job' ? { id: jobId } : { function: fn });
    await stage.tab.shows(fn, page === 'job' ? 'main' : 'tbody');
    return () => client.get(jobId);
  }

  async function openDelayed(fn: string): Promise<() => Promise<JobInfo>> {
    const { client } = stage.shop;
    const { jobId } = await client.submit(fn, '', { delayMs: 3_600_000 });
    await stage.tab.go('job', { id: jobId });
    return () => client.get(jobId);
  }

  /** Opens the page of an open group with one cancelled job. */
  async function openGroup(id: string): Promise<() => Promise<GroupInfo>> {
    const { client } = stage.shop;
    await client.groups.create({ id });
    await client.cancel((await client.submit(id, '', { groupId: id })).jobId);
    await stage.tab.go('group', { id });
    await stage.tab.shows(id, 'tbody');
    return () => client.groups.get(id);
  }

  async function openBackoff(fn: string): Promise<() => Promise<JobInfo>> {
    const { client } = stage.shop;
    const { jobId } = await client.submit(fn, '', { retry: { initialBackoffMs: 3_600_000 } });
    const http = new PlainHttp(`http://${stage.cluster.nodes[0]!.http}`);
    await http.call((await http.lease(encodeURIComponent(fn))).to('fail'));
    await stage.tab.go('function', { function: fn });
    await stage.tab.shows('1 more in backoff');
    return () => client.get(jobId);
  }

  async function openWorkflow(id: string): Promise<() => Promise<JobInfo>> {
    const { client } = stage.shop;
    const flow = client.workflow('order', { id });
    const undo = flow.job('undo', id, '', { after: { step: flow.job('charge', id), on: 'undo' } });
    await flow.start();
    await stage.tab.go('group', { id });
    await stage.tab.shows(id, 'main');
    return () => client.get(undo.id);
  }

  /** Opens the list with only the worker `fn`, whose host has the name `fn` with a suffix. */
  async function openWorker(fn: string, drained = false): Promise<() => Promise<WorkerInfo>> {
    const { workers } = stage.shop.client;
    await stage.shop.client.submit(fn);
    const names = new URLSearchParams({ function: fn, worker: fn, host: `${fn}.host`, for: '1h' });
    await new PlainHttp(`http://${stage.cluster.nodes[0]!.http}`).call(`POST lease?${names}`);
    if (drained) await workers.drain(fn);
    await stage.tab.go('workers', { function: fn });
    await stage.tab.shows(`on ${fn}.host${drained ? 'Draining' : 'Working'}`, 'tbody');
    return async () => (await workers.list({ name: fn }))[0]!;
  }

  /** `applied` is a test of the object, or `gone` if the action deletes it. */
  function action<T>(
    name: string,
    button: string,
    confirmation: Case['confirmation'],
    open: (fn: string) => Promise<() => Promise<T>>,
    applied: ((object: T) => boolean) | 'gone',
  ): Case {
    const prepare: Case['prepare'] = async (fn) => {
      const read = await open(fn);
      return () => (applied === 'gone' ? isGone(read()) : read().then(applied));
    };
    return { name, button, confirmation, prepare };
  }

  const CASES: readonly Case[] = [
    action(
      'retry-job',
      'Retry',
      'none',
      (fn) => openJob(fn, 'cancelled'),
      (state) => state === 'queued',
    ),
    action(
      'cancel-job',
      'Cancel job',
      'dialog',
      (fn) => openJob(fn, 'queued'),
      (state) => state === 'cancelled',
    ),
    action('drain-worker', 'Drain', 'dialog', openWorker, ({ drain, name }) => drain?.name === name),
    action('drain-host', 'Drain host', 'dialog', openWorker, ({ drain, host }) => drain?.name === host),
    action(
      'resume-worker',
      'Resume',
      'dialog',
      (fn) => openWorker(fn, true),
      ({ drain }) => drain === undefined,
    ),
    action('delete-job', 'Delete', 'dialog', (fn) => openJob(fn, 'cancelled'), 'gone'),
    action('run-job', 'Run now', 'none', openDelayed, (job) => job.state === 'queued'),
    action(
      'acknowledge-job',
      'Acknowledge',
      'none',
      (fn) => openFailure(fn, 'job'),
      (job) => !job.unacknowledged,
    ),
    action('delete-failures', 'Delete 1', 'dialog', (fn) => openFailure(fn, 'failures'), 'gone'),
    action('retry-members', 'Retry 1 failed', 'dialog', openGroup, (group) => group.counts.live === 1),
    action('cancel-group', 'Cancel group', 'dialog', openGroup, (group) => group.state === 'cancelled'),
    action('wind-down', 'Cancel group', 'dialog', openWorkflow, (undo) => undo.state === 'queued'),
    action('stop', 'Cancel without clean-up', 'dialog', openWorkflow, (undo) => undo.state === 'cancelled'),
    action('end-backoff', 'Run 1 in backoff now', 'dialog', openBackoff, (job) => job.state === 'queued'),
    action('pause', 'Pause', 'dialog', openFunction, (queue) => queue.paused),
    action(
      'resume',
      'Resume',
      'none',
      (fn) => openFunction(fn, 'pause'),
      (queue) => !queue.paused,
    ),
    action('purge', 'Purge', 'typed', openFunction, (queue) => queue.waiting.normal === 0),
    action('drop', 'Drop', 'typed', (fn) => openFunction(fn, 'purge'), 'gone'),
    action('run-schedule', 'Run now', 'none', openSchedule, (schedule) => schedule.lastJobId !== ''),
    action('pause-schedule', 'Pause', 'dialog', openSchedule, (schedule) => schedule.paused),
    action(
      'resume-schedule',
      'Resume',
      'none',
      (fn) => openSchedule(fn, true),
      (schedule) => !schedule.paused,
    ),
    action('delete-schedule', 'Delete', 'dialog', openSchedule, 'gone'),
  ];

  testActions(stage, CASES);

  test('an action that the node rejects is reported as not applied', async () => {
    const { tab, shop } = stage;
    const read = await openFunction('used-again', 'purge');
    await tab.button('Drop').click();
    await shop.client.submit('used-again');
    await tab.page.keyboard.type('used-again\n');
    await tab.shows(/not applied.*Drop used-again/, '.outcome');
    await tab.inspect('not-applied');
    expect((await read()).waiting.normal).toBe(1);
  });

  test('a job can be retried in its row of the list', async () => {
    const { tab } = stage;
    const read = await openJob('listed', 'cancelled');
    await tab.go('jobs', { function: 'listed' });
    await tab.button('Retry', 'tbody').click();
    await tab.shows('The job is queued again', '.outcome');
    expect(await read()).toBe('queued');
  });

  test('a double click runs a schedule once', async () => {
    const { tab } = stage;
    await openSchedule('once');
    const before = tab.asks;
    await tab.button('Run now').dblclick({ delay: 150 });
    await tab.page.getByRole('link', { name: 'View the job' }).click();
    await tab.shows('Queued');
    expect(tab.asks).toBe(before + 1);
  });

  test('a foreign page cannot act, submit, or show the dashboard in a frame', async () => {
    const { tab, cluster } = stage;
    const read = await openFunction('guarded');
    const { http } = cluster.nodes[0]!;
    const site = createServer((_request, response) =>
      response.setHeader('content-type', 'text/html').end(`<iframe src="http://${http}/"></iframe>`),
    );
    await once(site.listen(0, '127.0.0.1'), 'listening');
    const foreign = await tab.page.context().browser()!.newPage();
    onTestFinished(async () => {
      await foreign.close();
      site.close();
    });
    const script = `fetch('http://${http}/v1/submit/guarded', { method: 'POST', mode: 'no-cors', body: 'a' }).catch(() => {}).then(() => new Promise((resolve) => {
      const socket = new WebSocket('ws://${http}/live');
      socket.onopen = () => socket.send('{"hello":{"protocol":${PROTOCOL}}}');
      socket.onmessage = ({ data }) => JSON.parse(data).done
        ? resolve('done')
        : socket.send('{"ask":{"id":1,"do":"pause","namespace":"default","function":"guarded"}}');
      socket.onclose = () => resolve('refused');
    }))`;
    await foreign.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}/`);
    expect(await foreign.evaluate(script)).toBe('refused');
    expect(await foreign.frames()[1]!.locator('#app').count()).toBe(0);
    expect(await read()).toMatchObject({ paused: false, waiting: { normal: 1 } });
    // The same script succeeds on the node's own page, so the origin was the reason.
    expect(await tab.page.evaluate(script)).toBe('done');
    expect(await read()).toMatchObject({ paused: true, waiting: { normal: 2 } });
  });
});
