import { client } from './clients.js';
import type { Driver } from './driver.js';

interface JobData {
  readonly payload: string;
}

const JOB_OPTIONS = { removeOnComplete: true, removeOnFail: true } as const;

/** Name of every job. */
const JOB_NAME = 'job';

/**
 * Returns the options for a connection to Redis. With `maxRetriesPerRequest: null`, which BullMQ requires for workers, requests
 * wait until a lost connection is restored.
 */
function connectionTo(address: string): { host: string; port: number; maxRetriesPerRequest: null } {
  const [host, port] = address.split(':') as [string, string];
  return { host, port: Number(port), maxRetriesPerRequest: null };
}

function fail(error: unknown): never {
  throw error;
}

export const bullmqDriver: Driver = {
  async producer(address, name) {
    const { Queue } = client('bullmq');
    const queue = new Queue<JobData>(name, {
      connection: connectionTo(address),
      defaultJobOptions: JOB_OPTIONS,
    });
    queue.on('error', fail);
    await queue.waitUntilReady();
    // The data of a job is JSON, so the payload becomes a random text of the same length.
    const dataOf = (payload: Buffer): JobData => ({
      payload: payload.toString('base64', 0, (payload.length * 3) / 4),
    });
    return {
      submit: (payload, accepted) => {
        queue.add(JOB_NAME, dataOf(payload)).then(accepted).catch(endProcess);
      },
      submitMany: (payload, count, accepted) => {
        const data = dataOf(payload);
        const jobs = Array.from({ length: count }, () => ({ name: JOB_NAME, data }));
        queue.addBulk(jobs).then(accepted).catch(endProcess);
      },
      close: () => queue.close(),
    };
  },

  async consumer(address, name, credits, listener) {
    const work = async (): Promise<void> => listener.started();
    const { Worker } = client('bullmq');
    const worker = new Worker(name, work, { connection: connectionTo(address), concurrency: credits });
    worker.on('completed', () => listener.done());
    worker.on('failed', (_job, error) => fail(error));
    worker.on('error', fail);
    await worker.waitUntilReady();
    return { settle: async () => {}, close: () => worker.close() };
  },
};

/** Throws the error outside of the promise chain, so that it ends the process. */
function endProcess(error: unknown): void {
  process.nextTick(fail, error);
}
