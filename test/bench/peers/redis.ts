import { join } from 'node:path';
import { freePorts } from '../../support/ports.js';
import { client } from './clients.js';
import { dataFolder, program } from './programs.js';
import { Server } from './server.js';

/** Starts a Redis with a log on disk, and connects a client to it. */
export async function startRedis(fsync: 'everysec' | 'always') {
  const [port] = (await freePorts(1)) as [number];
  const folder = dataFolder('redis');
  const flags = { bind: '127.0.0.1', port: String(port), dir: folder.path, save: '', appendonly: 'yes' };
  const all = { ...flags, appendfsync: fsync, 'maxmemory-policy': 'noeviction', daemonize: 'no' };
  const command = [
    program('redis-server'),
    ...Object.entries(all).flatMap(([name, value]) => [`--${name}`, value]),
  ];
  const server = new Server({
    name: 'redis-server',
    command,
    directory: folder.path,
    log: join(folder.path, 'log'),
  });
  const { Redis } = client('ioredis');
  const redis = new Redis({ host: '127.0.0.1', port, lazyConnect: true, maxRetriesPerRequest: null });
  const stop = async (): Promise<void> => {
    redis.disconnect();
    await server.kill();
    folder.remove();
  };
  try {
    await server.untilListening(port);
    await redis.connect();
    return { server, port, redis, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
