import { clientMissing } from './clients.js';
import { QUEUES } from './driver.js';
import { Loads } from './loads.js';
import type { Peer } from './peer.js';
import { missing, versionOf } from './programs.js';
import { startRedis } from './redis.js';

/** Redis keys in which BullMQ stores jobs, by their type: lists for waiting and running jobs, sorted sets for the others. */
const LISTS = ['wait', 'active', 'paused'];
const SETS = ['delayed', 'prioritized', 'failed', 'completed'];

async function start(fsync: 'everysec' | 'always'): Promise<Loads> {
  const { server, port, redis, stop } = await startRedis(fsync);
  try {
    return await Loads.start({
      version: versionOf('redis-server', '--version'),
      batches: 'addBulk of 100',
      driver: 'bullmq',
      // Two processes submit jobs and two run them, because a job needs more CPU time in BullMQ's library than in Redis.
      clients: { submit: 2, work: 2 },
      pids: () => [server.pid],
      addresses: async () => [`127.0.0.1:${port}`],
      async left() {
        const keys = (states: readonly string[]): string[] =>
          QUEUES.flatMap((queue) => states.map((state) => `bull:${queue}:${state}`));
        const counts = await Promise.all([
          ...keys(LISTS).map((key) => redis.llen(key)),
          ...keys(SETS).map((key) => redis.zcard(key)),
        ]);
        return counts.reduce((sum, one) => sum + one, 0);
      },
      async purge() {
        await redis.flushall();
      },
      stop,
    });
  } catch (error) {
    await stop();
    throw error;
  }
}

export const bullmq: Peer = {
  name: 'bullmq',
  durability: 'in one Redis; its log is synced to the disk once per second (appendfsync everysec)',
  missing: async () => missing('redis-server', '--version') ?? clientMissing('bullmq', 'ioredis'),
  start: () => start('everysec'),
};

export const bullmqSync: Peer = {
  name: 'bullmq-always',
  durability: 'on one disk: the log of one Redis, with fsync before the reply (appendfsync always)',
  missing: async () => missing('redis-server', '--version') ?? clientMissing('bullmq', 'ioredis'),
  start: () => start('always'),
};
