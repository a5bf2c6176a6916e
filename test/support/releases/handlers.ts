/** Runs the durable handlers in the folder `handlers` of a recording, with the SDKs of the release or with the present ones. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { type Client, defineJob } from '../../../src/sdk/client/index.js';
import { go } from '../go.js';
import { KEEP_BYTECODE, PYTHONS } from '../python.js';
import { until, WAIT_MS } from '../real-cluster.js';
import { ROOT } from '../root.js';
import { ShellLine } from '../shell.js';

/** Extensions of the files `worker.*`. Each is also the namespace of that worker's jobs. */
export const LANGUAGES = ['ts', 'py', 'go'] as const;
/** Inputs of the function `order`. Each names the step in which its job waits in the recording. */
export const WAITS = ['approval', 'rest', 'parcels'] as const;
/** Unique keys of the jobs of `chat`, from level 7 on. Each has restarted, and waits with a large value and two unread messages. */
export const CHATS = ['continues', 'is cancelled'] as const;
/** The job of `desk`, from level 8 on. It has decided one race, waits in a second one, and has a message for its next job. */
export const DESK = { function: defineJob<string, string[]>('desk'), uniqueKey: 'ada' } as const;
/** File with the time of the recording, ISO 8601. */
export const TIME = 'time';

/** Resolves when a durable job holds no worker, and waits in the step `name`. */
export function waitsIn(client: Client, jobId: string, name: string): Promise<void> {
  return until(WAIT_MS, async () => {
    const { state, journal = [] } = await client.get(jobId);
    return state === 'scheduled' && journal.some((step) => step.name === name && step.state === 'waiting');
  });
}

/** Runs `use` beside a worker with the SDK in the checkout `sources`. Rejects with the output of the worker if either fails. */
export async function withWorker(
  folder: string,
  language: (typeof LANGUAGES)[number],
  sources: string,
  endpoint: string,
  use: () => Promise<void>,
): Promise<void> {
  // The program is inside the checkout, so that the dependencies of the SDK are found.
  mkdirSync(join(sources, 'build'), { recursive: true });
  const directory = mkdtempSync(join(sources, 'build/handlers-'));
  const words = await commandOf(join(folder, `worker.${language}`), sources, join(directory, 'worker'));
  const worker = new ShellLine(words.map((word) => `'${word}'`).join(' '), {
    cwd: directory,
    environment: {
      ...KEEP_BYTECODE,
      PYTHONPATH: join(sources, 'sdk/python/src'),
      GEARMESH_ENDPOINT: endpoint,
      GEARMESH_NAMESPACE: language,
      SDK: sources === ROOT ? 'present' : 'released',
    },
  });
  try {
    await Promise.race([use(), worker.ended.then(() => Promise.reject(new Error('the worker has ended')))]);
  } catch (cause) {
    throw new Error(`worker.${language}: ${cause}\n${(await worker.stop()).stderr}`, { cause });
  } finally {
    await worker.stop();
    rmSync(directory, { recursive: true });
  }
}

/** Compiles a program to `output` if its language needs that. Returns the command that runs it. */
async function commandOf(file: string, sources: string, output: string): Promise<string[]> {
  if (file.endsWith('.py')) return [PYTHONS.newest, file];
  if (file.endsWith('.go')) {
    await go(join(sources, 'sdk/go'), ['build', '-ldflags=-s', '-o', output, file]);
    return [output];
  }
  const outfile = `${output}.mjs`;
  const alias = { gearmesh: join(sources, 'src/sdk') };
  await build({
    entryPoints: [file],
    outfile,
    alias,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
  });
  return [process.execPath, outfile];
}
