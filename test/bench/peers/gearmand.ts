import { join } from 'node:path';
import { freePorts } from '../../support/ports.js';
import { Loads } from './loads.js';
import type { Peer } from './peer.js';
import { dataFolder, missing, program, versionOf } from './programs.js';
import { ask, Server } from './server.js';

/**
 * Size of gearmand's hash table. With the default of 991, each bucket would be a list of thousands of jobs under the measured
 * loads.
 */
const BUCKETS = '--hashtable-buckets=1000003';
/**
 * Length of the queue for new connections. The workers open 512 connections in quick succession. With the default of 32, those
 * that do not fit into the queue would be delayed by a second.
 */
const BACKLOG = '--backlog=1024';

async function start(): Promise<Loads> {
  const [port] = (await freePorts(1)) as [number];
  const folder = dataFolder('gearmand');
  const file = (name: string): string => join(folder.path, name);
  const command = [
    program('gearmand'),
    '--listen=127.0.0.1',
    `--port=${port}`,
    '--queue-type=builtin',
    BUCKETS,
    BACKLOG,
  ];
  command.push(`--log-file=${file('log')}`, `--pid-file=${file('pid')}`);
  // If gearmand is started as root, it requires the name of a user.
  if (process.getuid?.() === 0) command.push('--user=root');
  const server = new Server({ name: 'gearmand', command, directory: folder.path, log: file('log') });
  const stop = async (): Promise<void> => {
    await server.kill();
    folder.remove();
  };
  try {
    await server.untilListening(port);
    return await Loads.start({
      version: versionOf('gearmand', '--version'),
      batches: '100 pipelined SUBMIT_JOB_BG',
      driver: 'gearman',
      clients: { submit: 1, work: 1 },
      pids: () => [server.pid],
      addresses: async () => [`127.0.0.1:${port}`],
      async left() {
        const status = await ask(port, 'status\n', /^\.\n/m);
        return [...status.matchAll(/^\w+\t(\d+)\t/gm)].reduce((sum, [, jobs]) => sum + Number(jobs), 0);
      },
      // gearmand cannot drop a function that has jobs, so it is restarted.
      async purge() {
        await server.kill();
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

export const gearmand: Peer = {
  name: 'gearmand',
  durability: 'in the memory of one process',
  missing: async () => missing('gearmand', BUCKETS, '--version'),
  start,
};
