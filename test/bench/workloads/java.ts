import { spawn } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import { hasMaven, javaClassPath } from '../../support/java.js';
import { releasedJar } from '../../support/releases/java.js';
import { LAST_RELEASE } from '../../support/releases/recorded.js';
import { purge } from '../bench-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { median } from '../gauge.js';
import { shareOf } from '../options.js';

/** The first rounds let the JVM compile its code. */
const WARM_ROUNDS = 10;
const ROUNDS = 10;

/** The verb of programs/Turns.java, the number of threads or slots, and the jobs of each in a round. */
export const JAVA_LOADS = {
  thread: { text: 'submissions of 1 KiB from one thread', verb: 'submit', threads: 1, each: 500 },
  slot: { text: 'empty jobs in one slot', verb: 'work', threads: 1, each: 500 },
  threads: { text: 'submissions of 1 KiB from 64 threads', verb: 'submit', threads: 64, each: 150 },
} as const;

/** Lets the Java library and that of the last release take turns at the same nodes (W47). */
export async function javaBesideRelease({ report, options }: Context): Promise<void> {
  if (!hasMaven()) return report.add('W47', 'skipped: Maven is not installed', {});
  const cluster = await startCluster({ nodeFlags: ENGINE_FLAGS });
  const env = { ...process.env, GEARMESH_ENDPOINT: (await cluster.leader()).grpc };
  const own = await javaClassPath();
  const released = await releasedJar(LAST_RELEASE, join(cluster.directory, 'java'));
  const sides = [own, [released, own].join(delimiter)].map((path) => {
    const child = spawn('java', ['-cp', path, 'programs.Turns'], { env, stdio: ['pipe', 'pipe', 'inherit'] });
    return { child, lines: createInterface(child.stdout)[Symbol.asyncIterator]() };
  });
  try {
    for (const [name, { text, verb, threads, each }] of Object.entries(JAVA_LOADS)) {
      const rates: number[][] = [[], []];
      for (let round = -WARM_ROUNDS; round < ROUNDS; round++) {
        for (const at of round % 2 === 0 ? [0, 1] : [1, 0]) {
          const { child, lines } = sides[at]!;
          child.stdin.write(`${verb} ${name} ${threads} ${Math.ceil(each * shareOf(options.scale))}\n`);
          const { done, value } = await lines.next();
          if (done) throw new Error('the program in Java has ended');
          if (round >= 0) rates[at]!.push(Number(value));
        }
        await purge(cluster, [name]);
      }
      const [now, before] = rates.map(median) as [number, number];
      const line = `${text}: ${now.toFixed(0)} jobs/s, ${(now / before).toFixed(2)} × ${LAST_RELEASE}`;
      report.add('W47', line, { [name]: now, [`${name}Ratio`]: now / before });
    }
  } finally {
    for (const { child } of sides) child.kill('SIGKILL');
    await cluster.remove();
  }
}
