/**
 * Goal: the commands for backups and restores work as printed, under load. Only their ports and their time are replaced. The
 * restored cluster has exactly the jobs of the chosen second, and repeats no lease token.
 */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { Client, type JobInfo } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { startRestored, untilStored } from '../support/backups.js';
import { Exercise } from '../support/exercise.js';
import { freePorts } from '../support/ports.js';
import { until, WAIT_MS } from '../support/real-cluster.js';

const PAGES = ['membership.md#Add nodes', 'backups.md', 'restore.md'].map((part) => `docs/operating/${part}`);
const SHOWN_SECOND = '2030-01-31T14:02:00';

async function jobsOf(client: Client): Promise<JobInfo[]> {
  const jobs: JobInfo[] = [];
  for await (const job of client.list({ pageSize: 1_000 })) jobs.push(job);
  return jobs;
}

/** Runs one job, and returns its lease token. */
async function nextToken(endpoints: string[]): Promise<number> {
  const client = new Client({ endpoints });
  const worker = new Worker({ endpoints }).handle('token', (_, ctx) => String(ctx.leaseToken));
  try {
    await worker.start();
    return Number(await (await client.run('token', '').result).text());
  } finally {
    await worker.stop();
    await client.close();
  }
}

it('one node grows to three, is backed up under load, loses all disks, and is restored to a chosen second', {
  tags: 'long/variants',
}, async () => {
  const exercise = new Exercise(PAGES, await freePorts(10));
  const { folder } = exercise;
  const store = [join(folder, 'backups'), '--key-file', join(folder, 'backup.key')];
  onTestFinished(() => exercise.killAll().then(() => rmSync(folder, { recursive: true, force: true })));
  await exercise.runUpTo('backup create');

  const { endpoints } = exercise;
  const client = new Client({ endpoints, timeoutMs: WAIT_MS });
  const tokens: number[] = [];
  const worker = new Worker({ endpoints, concurrency: 8 }).handle(
    'resize',
    (_, ctx) => void tokens.push(ctx.leaseToken),
  );
  onTestFinished(() => client.close());
  let isLoading = true;
  const load = async (fn: string): Promise<void> => {
    for (; isLoading; await sleep(10)) await client.submit(fn, 'x', { resultRetentionMs: 3_600_000 });
  };
  await worker.start();
  const loads = Promise.all(['mail', 'resize', 'resize'].map(load));
  let time: number;
  try {
    await exercise.runUpTo('backup list');
    await untilStored(store);
    await exercise.runUpTo('queues purge');
    time = Math.ceil(Date.now() / 1_000) * 1_000;
    await until(WAIT_MS, () => Date.now() > time);
    const count = tokens.length;
    await until(WAIT_MS, () => tokens.length > count + 20);
  } finally {
    isLoading = false;
    await loads.finally(() => worker.stop());
  }
  const all = await jobsOf(client);
  exercise.replacements.set(SHOWN_SECOND, new Date(time).toISOString().slice(0, 19));
  await exercise.runUpTo('backup restore');
  const purgedAt = Date.now();
  // An idle cluster would extend its backup only after a minute.
  await client.submit('mail', 'after the purge');
  await untilStored(store, purgedAt - 2);
  await exercise.killAll();
  for (const name of ['n1', 'n2', 'n3']) rmSync(join(folder, name), { recursive: true });
  await exercise.runUpTo();

  const expected = all
    .filter(({ createdAt }) => createdAt!.getTime() <= time)
    .map(({ id, finishedAt }) => [
      id,
      finishedAt !== undefined && finishedAt.getTime() <= time ? 'succeeded' : 'queued',
    ]);
  expect(expected.length).toBeLessThan(all.length);
  expect(new Set(expected.map(([, state]) => state))).toEqual(new Set(['succeeded', 'queued']));
  expect((await jobsOf(client)).map(({ id, state }) => [id, state])).toEqual(expected);
  expect((await client.cluster.get()).nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);

  const restoredToken = await nextToken(endpoints);
  expect(restoredToken).toBeGreaterThan(Math.max(...tokens));
  await exercise.killAll();
  const again = await startRestored(store, { flags: ['--cluster-name', 'gearmesh'] });
  onTestFinished(() => again.remove());
  expect(await nextToken(again.endpoints)).toBeGreaterThan(restoredToken);
});
