import { spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { javaProgram, QUICK_JVM } from '../../support/java.js';
import { installApplication, PHP, PHP_MISSING } from '../../support/php.js';
import type { RealNode } from '../../support/real-cluster.js';
import { ROOT } from '../../support/root.js';
import { cleanUpAtExit } from '../peers/clean-up.js';
import { missing } from '../peers/programs.js';
import { goProgram, MISSING, PYTHON } from '../sdks/sides.js';
import type { Via } from './features.js';

const SOURCES = join(ROOT, 'test/bench/width');
/** A driver that takes longer for one line hangs, and is killed. */
const ANSWER_MS = 300_000;

/**
 * A process with a client and a worker of one interface. Its first line of output lists its features. For each line `FEATURE UNITS`
 * of its input, it does that work with the function `INTERFACE-FEATURE`, and prints the number of units that it has seen done.
 */
export interface Driver {
  readonly pid: number;
  readonly features: readonly string[];
  /** Rejects unless all units were done. */
  play(feature: string, units: number): Promise<void>;
  stop(): void;
}

/** Returns why an interface cannot run, or null. */
export function obstacleOf(via: Via): string | null {
  if (via === 'php') return PHP_MISSING ?? missing('php', '--version') ?? missing('composer', '--version');
  return via === 'python' || via === 'go' || via === 'java' ? MISSING[via]() : null;
}

async function commandOf(via: Via, folder: string): Promise<readonly string[]> {
  switch (via) {
    case 'python':
      return [PYTHON, '-B', join(SOURCES, 'driver.py')];
    case 'go':
      return [await goProgram(join(SOURCES, 'driver.go'), folder)];
    case 'java':
      return javaProgram('Width', [...QUICK_JVM, '-Dorg.slf4j.simpleLogger.defaultLogLevel=error']);
    case 'php':
      await installApplication(folder);
      return [...PHP, 'artisan.php', 'eval', 'App\\Width::serve()'];
    default:
      return [process.execPath, join(ROOT, 'dist/test/bench/width/driver.js'), via];
  }
}

/** Builds and starts a driver in a new folder below `directory`. */
export async function startDriver(via: Via, node: RealNode, directory: string): Promise<Driver> {
  const cwd = mkdtempSync(join(directory, `${via}-`));
  const [program, ...args] = await commandOf(via, cwd);
  const env = {
    ...process.env,
    GEARMESH_ENDPOINT: node.grpc,
    GEARMESH_URL: `gearmesh://${node.http}?namespace=default`,
    HTTP_ADDRESS: node.http,
    GEARMAN_ADDRESS: node.gearman,
    PYTHONPATH: join(ROOT, 'sdk/python/src'),
    QUEUE_CONNECTION: 'gearmesh',
    STATE: cwd,
  };
  // The driver leads a process group, so that its workers end with it.
  const child = spawn(program!, args, { cwd, env, stdio: ['pipe', 'pipe', 'inherit'], detached: true });
  const pid = child.pid!;
  const stop = (): void => {
    cancelCleanUp();
    try {
      process.kill(-pid, 'SIGKILL');
    } catch {
      // All processes of the group have ended.
    }
  };
  const cancelCleanUp = cleanUpAtExit(stop);
  child.once('exit', stop);
  // `answer` reports a driver that has ended.
  child.stdin.on('error', () => {});
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const answer = async (): Promise<string> => {
    const timer = setTimeout(stop, ANSWER_MS);
    const { done, value } = await lines.next();
    clearTimeout(timer);
    if (done) throw new Error(`the driver has ended, or was silent for ${ANSWER_MS} ms`);
    return value;
  };
  return {
    pid,
    features: (await answer()).split(' '),
    async play(feature, units) {
      child.stdin.write(`${feature} ${units}\n`);
      const done = await answer();
      if (Number(done) !== units) throw new Error(`the driver has done ${done} of ${units} units`);
    },
    stop,
  };
}
