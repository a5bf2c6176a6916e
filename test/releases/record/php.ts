import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { JobInfo } from '../../../src/sdk/client/index.js';
import { Application } from '../../compat/php/application.js';
import { RealCluster } from '../../support/real-cluster.js';
import { installReleased, PHP_JOBS, type StoredPhpJob } from '../../support/releases/php.js';
import { RELEASES, SMALL_FILES } from '../../support/releases/recorded.js';

const CONSOLES = { laravel: 'artisan.php', symfony: 'console.php' };
const PAYLOAD_BYTES_MAX = 10_000;

/** Records the jobs that the PHP programs of a release dispatch with its package. Needs the part `sdk-sources`. */
export async function recordPhp(program: string, version: string): Promise<void> {
  const cluster = await RealCluster.start({ nodes: 1, program, flags: SMALL_FILES });
  const lines: string[] = [];
  try {
    await installReleased(version, cluster.directory);
    for (const [framework, entry] of Object.entries(CONSOLES)) {
      const app = await Application.open(cluster, join(cluster.directory, 'released', entry), {
        onTestFailed: () => {},
        onTestFinished: (close) => cluster.onRemove(close as () => unknown),
      });
      await app.eval(`require '${join(RELEASES, version, 'sdk', framework)}.php'`);
      const jobs = (await app.jobs()).map((job) => ({
        ...job,
        text: Buffer.from(job.payload).toString('latin1'),
      }));
      for (const { function: fn, text, contentType, metadata, retry } of jobs.filter(runsAlone)) {
        const stored: StoredPhpJob = {
          framework,
          function: fn,
          payload: text,
          contentType,
          metadata,
          retry: { maxAttempts: retry.maxAttempts },
        };
        lines.push(JSON.stringify(stored));
      }
    }
  } finally {
    await cluster.remove();
  }
  const file = join(RELEASES, version, PHP_JOBS);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `[\n${lines.join(',\n')}\n]\n`);
}

/** False for a job that is large, has no worker, or needs the row of its batch in the database of the application. */
function runsAlone(job: JobInfo & { readonly text: string }): boolean {
  return job.payloadSize <= PAYLOAD_BYTES_MAX && job.function !== 'resize' && !job.text.includes('batched');
}
