/** Work for the commands that reserve jobs ahead, return them, and pass a reserved job to another worker. */
import type { Client } from '../../../src/sdk/client/index.js';
import { Worker } from '../../../src/sdk/worker/index.js';
import { argsOf, RawGearman } from '../../support/gearman.js';
import { type RealCluster, until } from '../../support/real-cluster.js';
import { sleep } from './hash-log.js';

const WAIT_MS = 120_000;
const JOBS = 240;
/** After this many jobs that take no time, one takes `SLOW_MS`. The node then returns the jobs that it has reserved ahead. */
const FAST_JOBS = 40;
const SLOW_MS = 150;
/** A job is passed only within some milliseconds after its reservation, which a busy machine can miss. */
const PASSES = 8;

export async function useReservations(cluster: RealCluster): Promise<void> {
  const { grpc, gearman } = await cluster.leader();
  const client = cluster.client();
  await client.submitMany(Array.from({ length: JOBS }, () => ({ function: 'fast' })));
  let done = 0;
  const worker = new Worker({ endpoints: grpc, name: 'fast', concurrency: 1 });
  await worker.handle('fast', () => (++done % FAST_JOBS === 0 ? sleep(SLOW_MS) : undefined)).start();
  await until(WAIT_MS, () => done >= JOBS);
  await worker.stop();

  for (let i = 0; i < PASSES; i++) await passReserved(client, gearman, `passed-${i}`);
  await client.close();
}

/** Lets one worker ask for the job that is reserved for another one. */
async function passReserved(client: Client, address: string, fn: string): Promise<void> {
  const [sleeping, asking] = [await RawGearman.open(address), await RawGearman.open(address)];
  for (const one of [sleeping, asking]) await one.send('CAN_DO', fn).send('GRAB_JOB').expect('NO_JOB');
  await sleeping.send('PRE_SLEEP').packetsSoFar();
  const submitted = client.submit(fn);
  await sleeping.expect('NOOP');
  await sleep(3);
  const answer = await asking.send('GRAB_JOB').next();
  if (answer.name === 'JOB_ASSIGN')
    await asking.send('WORK_COMPLETE', argsOf(answer, 3)[0]!, '').packetsSoFar();
  for (const one of [sleeping, asking]) one.end();
  await submitted;
}
