import { Client, GearmeshError, type QueueInfo, type SubmitOptions } from '../../src/sdk/client/index.js';
import type { RealCluster } from '../support/real-cluster.js';
import { cpuUs } from './gauge.js';
import { type Places, placed } from './places.js';

export const FUNCTION = 'bench';
export const payload = Buffer.alloc(100, 'x');
/** Number of clients, each with its own connection. */
const CONNECTIONS = 8;
/** Number of pending submissions of each client. */
export const IN_FLIGHT = 64;
/** Jobs per call of `submitManyFor`, and number of pending calls of each client. */
const BATCH = 100;
const BATCHES_IN_FLIGHT = 4;
/** Jobs per call when a queue is filled. */
const FILL_BATCH = 1_000;
/** Time between two checks whether a queue is empty. */
const EMPTY_CHECK_MS = 20;
/** Time between two checks whether all jobs have ended. */
const ENDED_CHECK_MS = 2;

/** Opens clients for `work` and closes them afterwards. */
export async function withClients<T>(
  cluster: RealCluster,
  work: (clients: readonly Client[]) => Promise<T>,
  places: Places = 'leader',
): Promise<T> {
  const clients = Array.from(
    { length: CONNECTIONS },
    (_, i) => new Client({ ...placed(cluster.endpoints, i, places), ...cluster.credentials }),
  );
  try {
    return await work(clients);
  } finally {
    await Promise.all(clients.map((one) => one.close()));
  }
}

/** Returns `count` function names. For a count of 1, the name is `FUNCTION`. */
export function functionNames(count: number): string[] {
  return count === 1 ? [FUNCTION] : Array.from({ length: count }, (_, i) => `${FUNCTION}-${i}`);
}

/**
 * Keeps `IN_FLIGHT` submissions of each client pending for `seconds` seconds. The jobs use the given functions in turn. Returns
 * the latency of each submission, in milliseconds.
 */
export async function submitFor(
  clients: readonly Client[],
  seconds: number,
  functions: readonly string[] = [FUNCTION],
): Promise<number[]> {
  const waits: number[] = [];
  const end = performance.now() + seconds * 1000;
  let next = 0;
  const loop = async (one: Client): Promise<void> => {
    for (let began = performance.now(); began < end; ) {
      await one.submit(functions[next++ % functions.length]!, payload);
      const now = performance.now();
      waits.push(now - began);
      began = now;
    }
  };
  await Promise.all(clients.flatMap((one) => Array.from({ length: IN_FLIGHT }, () => loop(one))));
  return waits;
}

/**
 * Like `submitFor`, but with 4 pending calls of 100 jobs per client. Returns the number of jobs. Throws if a job was rejected.
 */
export async function submitManyFor(clients: readonly Client[], seconds: number): Promise<number> {
  const jobs = Array.from({ length: BATCH }, () => ({ function: FUNCTION, payload }));
  let done = 0;
  const end = performance.now() + seconds * 1000;
  const loop = async (one: Client): Promise<void> => {
    while (performance.now() < end) {
      await one.submitMany(jobs);
      done += jobs.length;
    }
  };
  await Promise.all(clients.flatMap((one) => Array.from({ length: BATCHES_IN_FLIGHT }, () => loop(one))));
  return done;
}

/** Adds `count` waiting jobs of the function `fn`. */
export async function fillQueue(
  cluster: RealCluster,
  fn: string,
  count: number,
  nextOptions?: () => SubmitOptions,
): Promise<void> {
  const before = await waiting(cluster, [fn]);
  let left = count;
  await withClients(cluster, async (clients) => {
    const loop = async (one: Client): Promise<void> => {
      while (left > 0) {
        const size = Math.min(FILL_BATCH, left);
        left -= size;
        await one.submitMany(
          Array.from({ length: size }, () => ({ function: fn, payload, ...nextOptions?.() })),
        );
      }
    };
    await Promise.all(clients.map(loop));
  });
  const more = (await waiting(cluster, [fn])) - before;
  if (more !== count) throw new Error(`${count} jobs were accepted, but ${more} are waiting`);
}

/** Returns the queues of these functions. The read is linearizable. */
export async function queuesOf(one: Client, functions: readonly string[]): Promise<QueueInfo[]> {
  const consistency = 'linearizable';
  if (functions.length > 1) {
    const wanted = new Set(functions);
    return (await one.queues.list({ consistency })).filter((queue) => wanted.has(queue.function));
  }
  try {
    return [await one.queues.get(functions[0]!, { consistency })];
  } catch (error) {
    if (error instanceof GearmeshError && error.reason === 'NOT_FOUND') return [];
    throw error;
  }
}

async function waitingOf(one: Client, functions: readonly string[]): Promise<number> {
  const queues = await queuesOf(one, functions);
  return queues.reduce((sum, { waiting: w }) => sum + w.high + w.normal + w.low, 0);
}

async function withClient<T>(cluster: RealCluster, call: (one: Client) => Promise<T>): Promise<T> {
  const one = cluster.client();
  try {
    return await call(one);
  } finally {
    await one.close();
  }
}

/** Returns the number of jobs that wait for a worker. */
export function waiting(cluster: RealCluster, functions: readonly string[] = [FUNCTION]): Promise<number> {
  return withClient(cluster, (one) => waitingOf(one, functions));
}

/** Removes all waiting jobs of these functions. */
export function purge(cluster: RealCluster, functions: readonly string[] = [FUNCTION]): Promise<void> {
  return withClient(cluster, async (one) => {
    for (const queue of await queuesOf(one, functions)) {
      const { high, normal, low } = queue.waiting;
      if (high + normal + low > 0) await one.queues.purge(queue.function);
    }
    while ((await waitingOf(one, functions)) > 0)
      await new Promise((resolve) => setTimeout(resolve, EMPTY_CHECK_MS));
  });
}

/** Returns the number of jobs that have succeeded so far. */
export async function succeeded(one: Client, functions: readonly string[] = [FUNCTION]): Promise<number> {
  return (await queuesOf(one, functions)).reduce((sum, queue) => sum + queue.totals.succeeded, 0);
}

/** Resolves once `count` jobs in total have succeeded. */
export async function untilSucceeded(
  one: Client,
  functions: readonly string[],
  count: number,
): Promise<void> {
  // The checks are spaced out, because each costs the servers as much CPU time as several jobs.
  while ((await succeeded(one, functions)) < count)
    await new Promise((resolve) => setTimeout(resolve, ENDED_CHECK_MS));
}

/** Returns the gRPC addresses of the followers. */
export async function followersOf(cluster: RealCluster): Promise<string[]> {
  const leader = await cluster.leader();
  return cluster.nodes.filter((node) => node !== leader).map((node) => node.grpc);
}

export async function appliedIndex(cluster: RealCluster): Promise<number> {
  return Math.max(...(await cluster.info()).nodes.map((node) => node.appliedIndex));
}

/** Returns the CPU time of all running nodes so far, in microseconds. */
export function serversCpuUs(cluster: RealCluster): number {
  return cluster.nodes.reduce((sum, node) => sum + (node.running ? cpuUs(node.pid) : 0), 0);
}
