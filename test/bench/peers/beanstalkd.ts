import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../support/ports.js';
import { Loads } from './loads.js';
import type { Peer } from './peer.js';
import { dataFolder, missing, program, versionOf } from './programs.js';
import { ask, Server } from './server.js';

/** Line of the reply to `stats` that follows all job counts. The rest of the reply is not needed. */
const LAST_LINE = /^current-waiting: \d+$/m;

async function start(onDisk: boolean): Promise<Loads> {
  const [port] = (await freePorts(1)) as [number];
  const folder = dataFolder('beanstalkd');
  const binlog = join(folder.path, 'binlog');
  if (onDisk) mkdirSync(binlog);
  const command = [program('beanstalkd'), '-l', '127.0.0.1', '-p', String(port)];
  if (onDisk) command.push('-b', binlog, '-f0');
  const server = new Server({
    name: 'beanstalkd',
    command,
    directory: folder.path,
    log: join(folder.path, 'log'),
  });
  const stop = async (): Promise<void> => {
    await server.kill();
    folder.remove();
  };
  try {
    await server.untilListening(port);
    return await Loads.start({
      version: versionOf('beanstalkd', '-v'),
      batches: '100 pipelined puts',
      driver: 'beanstalk',
      clients: { submit: 1, work: 1 },
      pids: () => [server.pid],
      addresses: async () => [`127.0.0.1:${port}`],
      async left() {
        const stats = await ask(port, 'stats\r\n', LAST_LINE);
        const of = (state: string): number =>
          Number(new RegExp(`^current-jobs-${state}: (\\d+)`, 'm').exec(stats)![1]);
        return of('ready') + of('reserved') + of('delayed') + of('buried');
      },
      // beanstalkd can only delete single jobs, so it is restarted without its binlog.
      async purge() {
        await server.kill();
        if (onDisk) {
          rmSync(binlog, { recursive: true });
          mkdirSync(binlog);
        }
        server.start();
        await server.untilListening(port);
      },
      stop,
    });
  } catch (error) {
    await stop();
    throw error;
  }
}

export const beanstalkd: Peer = {
  name: 'beanstalkd',
  durability: 'in the memory of one process',
  missing: async () => missing('beanstalkd', '-v'),
  start: () => start(false),
};

export const beanstalkdSync: Peer = {
  name: 'beanstalkd-f0',
  durability: 'on one disk: its binlog, with fsync after each write (-f0)',
  missing: async () => missing('beanstalkd', '-v'),
  start: () => start(true),
};
