/**
 * Goal: an application for Laravel or Symfony keeps working when its package is upgraded or rolled back. One version dispatches the jobs
 * and fails the first try of one of them, and the other version runs the rest. The jobs that any release has dispatched still run.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { installApplication, PHP_MISSING } from '../../support/php.js';
import { RealCluster } from '../../support/real-cluster.js';
import { installReleased, PHP_JOBS, type StoredPhpJob } from '../../support/releases/php.js';
import { LAST_RELEASE, RELEASES, releasesWith } from '../../support/releases/recorded.js';
import { REQUIRED } from '../../support/required.js';
import { Application } from '../php/application.js';

const FRAMEWORKS = [
  {
    name: 'laravel',
    entry: 'artisan.php',
    prints: 'INVALID_FIELD',
    stored: 'bulk committed debounced first released released retried retried second',
    once: ['queue:work', '--once'],
    work: ['queue:work', '--sleep=0.2'],
    first: 'retried',
    rest: 'batched bulk committed debounced first large released released retried retried second',
  },
  {
    name: 'symfony',
    entry: 'console.php',
    prints: '1',
    stored: 'audit audited audited debounced delayed json',
    once: ['messenger:consume', '--limit=1', 'default'],
    work: ['messenger:consume', '--sleep=0.2', 'default', 'json'],
    first: 'audited',
    rest: 'audit audited audited debounced delayed json large',
  },
];

describe.skipIf(!REQUIRED && PHP_MISSING).each([LAST_RELEASE])(
  'the PHP programs of release %s',
  (version) => {
    let cluster: RealCluster;
    beforeAll(async () => {
      cluster = await RealCluster.start({ nodes: 1, flags: ['--retry-initial-backoff-ms', '10'] });
      const sources = await installReleased(version, cluster.directory);
      await installApplication(join(cluster.directory, 'present'), undefined, sources);
    });
    afterAll(() => cluster?.remove());

    describe.for(FRAMEWORKS)('$name', (framework) => {
      it.for([
        ['released', 'present'],
        ['present', 'released'],
      ] as const)('begins with the %s package and ends with the %s one', async ([before, after], test) => {
        const app = await Application.open(cluster, join(cluster.directory, before, framework.entry), test);
        expect(await app.eval(`require '${join(RELEASES, version, 'sdk', framework.name)}.php'`)).toBe(
          framework.prints,
        );
        await app.run(...framework.once);
        expect(app.journal[0]).toBe(framework.first);
        app.entry = join(cluster.directory, after, framework.entry);
        app.start(...framework.work);
        await expect.poll(() => app.journal.sort().join(' ')).toBe(framework.rest);
        const ended = async () =>
          (await app.jobs()).every((job) => job.state === 'succeeded' || job.function === 'resize');
        await expect.poll(ended).toBe(true);
      });

      it.for(releasesWith(PHP_JOBS))(
        'runs the stored jobs of release %s with the present package',
        async (release, test) => {
          const app = await Application.open(
            cluster,
            join(cluster.directory, 'present', framework.entry),
            test,
          );
          const stored = JSON.parse(
            readFileSync(join(RELEASES, release, PHP_JOBS), 'utf8'),
          ) as StoredPhpJob[];
          for (const { framework: name, function: fn, payload, ...options } of stored)
            if (name === framework.name) await app.client.submit(fn, Buffer.from(payload, 'latin1'), options);
          app.start(...framework.work);
          await expect.poll(() => app.journal.sort().join(' ')).toBe(framework.stored);
          await expect
            .poll(async () => new Set((await app.jobs()).map(({ state }) => state)))
            .toEqual(new Set(['succeeded']));
        },
      );
    });
  },
);
