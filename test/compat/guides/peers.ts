import { spawn, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isListening } from '../../support/listening.js';
import { freePorts } from '../../support/ports.js';
import { until, WAIT_MS } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { ROOT } from '../../support/root.js';

/** The folder that install.sh fills. */
export const PEERS = join(ROOT, 'build/guides');

export const IS_SKIPPED =
  !REQUIRED && !(existsSync(join(PEERS, 'python')) && spawnSync('redis-server', ['--version']).status === 0);

export interface Redis {
  readonly port: number;
  stop(): void;
}

export async function startRedis(cwd: string): Promise<Redis> {
  const [port] = (await freePorts(1)) as [number];
  const flags = ['--bind', '127.0.0.1', '--port', `${port}`, '--save', ''];
  const server = spawn('redis-server', flags, { cwd, stdio: 'ignore' });
  await until(WAIT_MS, () => isListening(port));
  return { port, stop: () => server.kill('SIGKILL') };
}
