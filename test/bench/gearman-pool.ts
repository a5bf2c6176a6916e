import { setTimeout as sleep } from 'node:timers/promises';
import { argsOf, RawGearman, type ReceivedPacket } from '../support/gearman.js';

/** Number of calls of `startTimes` so far. */
let pools = 0;

/**
 * Workers that behave like those of libgearman. Each worker is connected to every server and requests a job from one server after
 * the other. If no server has a job, the worker sends PRE_SLEEP to all of them. It does not respond while it runs a job.
 */

/** Parameters of `startTimes`. */
export interface PoolConfig {
  readonly addresses: readonly string[];
  readonly workers: number;
  /** Duration of each job. */
  readonly jobMs: number;
  /** Number of measured jobs. */
  readonly jobs: number;
  /** Submissions per second. */
  readonly perSecond: number;
  /** Number of additional workers, each busy with one long job. */
  readonly busy: number;
}

/** Returns the time from submission to start of each job in milliseconds, in the order in which the jobs started. */
export async function startTimes(config: PoolConfig): Promise<number[]> {
  const { addresses, jobs, perSecond } = config;
  // Each call uses a new function, because jobs of an earlier call may still exist.
  const fn = `turns-${++pools}`;
  const submitted = new Map<string, number>();
  const waits: number[] = [];
  let isEnded = false;
  let busy = 0;
  const workerConnections: RawGearman[] = [];
  const work = async (connections: readonly RawGearman[]): Promise<void> => {
    while (!isEnded) {
      const job = await grabbed(connections);
      if (job === null) {
        for (const connection of connections) connection.send('PRE_SLEEP');
        await Promise.race(connections.map((connection) => connection.untilReadable()));
        continue;
      }
      const { connection, handle, payload } = job;
      if (payload === 'long') {
        busy++;
        while (!isEnded) await sleep(100);
      } else {
        waits.push(performance.now() - submitted.get(payload)!);
        await sleep(config.jobMs);
      }
      connection.send('WORK_COMPLETE', handle, '');
    }
  };
  const start = async (count: number): Promise<Promise<void>[]> => {
    const loops: Promise<void>[] = [];
    for (let i = 0; i < count; i++) {
      const connections = await Promise.all(addresses.map((address) => RawGearman.open(address)));
      for (const connection of connections) {
        connection.waitMs = 3_600_000;
        connection.send('CAN_DO', fn);
      }
      workerConnections.push(...connections);
      loops.push(work(connections).catch(() => {}));
    }
    return loops;
  };
  const clients = await Promise.all(addresses.map((address) => RawGearman.open(address)));
  const submit = async (i: number, payload: string): Promise<void> => {
    const client = clients[i % clients.length]!;
    client.send('SUBMIT_JOB_BG', fn, '', payload);
    await client.expect('JOB_CREATED');
  };
  const loops = await start(config.busy);
  for (let i = 0; i < config.busy; i++) await submit(i, 'long');
  while (busy < config.busy) await sleep(10);
  loops.push(...(await start(config.workers)));
  await sleep(500);
  const began = performance.now();
  for (let i = 0; i < jobs; i++) {
    await sleep(Math.max(0, began + (i * 1_000) / perSecond - performance.now()));
    submitted.set(String(i), performance.now());
    await submit(i, String(i));
  }
  while (waits.length < jobs) await sleep(10);
  isEnded = true;
  for (const connection of [...workerConnections, ...clients]) connection.end();
  await Promise.all(loops);
  return waits;
}

interface Job {
  readonly connection: RawGearman;
  readonly handle: string;
  readonly payload: string;
}

/** Requests a job from each server in turn. Returns the first job that is assigned; null if no server has one. */
async function grabbed(connections: readonly RawGearman[]): Promise<Job | null> {
  for (const connection of connections) {
    connection.send('GRAB_JOB');
    let received: ReceivedPacket;
    do received = await connection.next();
    while (received.name === 'NOOP');
    if (received.name !== 'JOB_ASSIGN') continue;
    const [handle, , payload] = argsOf(received, 3) as [string, string, string];
    return { connection, handle, payload };
  }
  return null;
}
