/** The workers of the kind `typescript`. The argument and the output are those of the program in `program`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from '../../src/sdk/worker/index.js';
import type { ProgramConfig } from './processes.js';

const { nodes, ca, token, workers }: ProgramConfig = JSON.parse(process.argv[2]!);
const endpoints = nodes.map(({ grpc }) => grpc);

async function runJob({ payload }: { readonly payload: Uint8Array }, signal: AbortSignal): Promise<void> {
  const [job, ms] = Buffer.from(payload).toString().split(' ');
  console.log('started typescript', job);
  try {
    await sleep(Number(ms), null, { signal });
  } catch (error) {
    console.log('aborted typescript', job, String(signal.reason));
    throw error;
  }
  console.log('finished typescript', job);
}

const all = Array.from({ length: workers.typescript }, (_, i) =>
  new Worker({
    endpoints,
    tls: { ca },
    token,
    concurrency: 1,
    printFailures: false,
    transport: i % 4 === 0 ? 'grpc' : undefined,
  })
    .on('error', () => {})
    .handle('typescript', (job, { signal }) => runJob(job, signal)),
);
process.once('SIGTERM', () => void Promise.all(all.map((one) => one.stop())).then(() => process.exit()));
await Promise.allSettled(all.map((one) => one.start()));
