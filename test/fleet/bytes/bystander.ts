/** A client and a worker with small jobs. They have their own thread, because the clients of a cell keep theirs busy for seconds. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, parentPort, Worker as Thread, workerData } from 'node:worker_threads';
import { Client } from '../../../src/sdk/client/index.js';
import { Worker } from '../../../src/sdk/worker/index.js';

export interface BystanderOptions {
  readonly endpoints: string[];
  readonly tls: { readonly ca: string };
  readonly token: string;
}

export class Bystander {
  /** Number of small jobs that have ended. */
  jobs = 0;
  /** Resolves when the first one has. */
  readonly ready: Promise<unknown>;
  readonly #thread: Thread;

  constructor(options: BystanderOptions, fail: (problem: string) => void) {
    this.#thread = new Thread(new URL(import.meta.url), { workerData: options });
    this.#thread
      .on('message', () => this.jobs++)
      .on('error', (error) => fail(`a small job failed: ${error}`));
    this.ready = new Promise((resolve) => this.#thread.once('message', resolve));
  }

  /** The jobs after the first one begin only now, so that they do not slow the preparation. */
  begin(): void {
    this.jobs = 0;
    this.#thread.postMessage(null);
  }

  stop(): Promise<unknown> {
    return this.#thread.terminate();
  }
}

if (!isMainThread) {
  const options = workerData as BystanderOptions;
  const client = new Client(options);
  const worker = new Worker({ ...options, printFailures: false }).on('error', () => {});
  await worker.handle('small', ({ payload }) => payload).start();
  const begun = once(parentPort!, 'message');
  for (;;) {
    await client.run('small', 'x').result;
    parentPort!.postMessage(null);
    await sleep(20, await begun);
  }
}
