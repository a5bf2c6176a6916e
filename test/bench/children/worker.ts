import { Worker } from '../../../src/sdk/worker/index.js';
import type { TestCredentials } from '../../support/http-get.js';
import { type Places, placed } from '../places.js';

/**
 * This process runs workers whose handlers do nothing. Its parent sends a `WorkRequest` and gets a reply. `open` is answered with
 * `ready` once the workers are started, `close` with `closed` once they are stopped, and `count` with the number of jobs handled
 * so far.
 */

/** The workers to start. */
export interface WorkConfig {
  readonly endpoints: readonly string[];
  readonly credentials: TestCredentials;
  readonly places: Places;
  /** Each worker offers all of these functions. */
  readonly functions: readonly string[];
  /** Number of workers. */
  readonly sessions: number;
  /** Number of jobs that each worker handles at the same time. */
  readonly credits: number;
}

export type WorkRequest =
  | { readonly kind: 'open'; readonly config: WorkConfig }
  | { readonly kind: 'close' }
  | { readonly kind: 'count' };

let worked = 0;
let workers: Worker[] = [];

process.on('message', (request: WorkRequest) => {
  if (request.kind === 'count') process.send?.(worked);
  else if (request.kind === 'open') void open(request.config).then(() => process.send?.('ready'));
  else void close().then(() => process.send?.('closed'));
});
process.on('disconnect', () => process.exit(0));

async function open({
  endpoints,
  credentials,
  places,
  functions,
  sessions,
  credits,
}: WorkConfig): Promise<void> {
  for (let i = 0; i < sessions; i++) {
    const worker = new Worker({
      ...placed(endpoints, i, places),
      ...credentials,
      concurrency: credits,
      name: `bench-${i}`,
      printFailures: false,
    });
    for (const fn of functions) {
      worker.handle(fn, () => {
        worked++;
      });
    }
    workers.push(worker);
    await worker.start();
  }
}

async function close(): Promise<void> {
  const open = workers;
  workers = [];
  await Promise.all(open.map((worker) => worker.stop()));
}
