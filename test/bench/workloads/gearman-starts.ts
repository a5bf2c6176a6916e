import { Gearmand, gearmandMissing } from '../../support/gearmand.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { percentile, sorted, spin } from '../gauge.js';
import { startTimes } from '../gearman-pool.js';
import { programEnvironment } from '../peers/programs.js';

const POOL = { workers: 10, jobMs: 300, perSecond: 12 } as const;
/**
 * Number of busy workers. Each is connected to every node and runs a job from one of them. The other nodes may still regard the
 * worker as sleeping and try to wake it.
 */
const BUSY = 333;
/** Duration of the measurement as a multiple of `--seconds`. It is long because the rate is low. */
const SECONDS_FACTOR = 7;

/** Measures the time from submission to start with workers that ask one server after the other for a job. */
export async function startsByTurns({ report, options }: Context): Promise<void> {
  const jobs = Math.ceil(options.seconds * SECONDS_FACTOR * POOL.perSecond);
  const measure = async (
    text: string,
    side: string,
    addresses: readonly string[],
    busy = 0,
  ): Promise<void> => {
    const spinBefore = spin();
    const waits = sorted(await startTimes({ ...POOL, addresses, jobs, busy }));
    const [p50, p90, max] = [percentile(waits, 50), percentile(waits, 90), waits.at(-1)!];
    const line = `${text}: p50 ${p50.toFixed(1)}, p90 ${p90.toFixed(1)}, longest ${max.toFixed(0)} ms`;
    const speed = { spinBefore, spinAfter: spin() };
    report.add('W13', line, busy === 0 ? { p50, p90, max } : { busyP50: p50, busyP90: p90 }, { side, speed });
  };
  const missing = options.peers === 'none' ? 'not selected' : gearmandMissing(programEnvironment());
  if (missing === '') {
    const gearmand = await Gearmand.start(programEnvironment());
    try {
      await measure('submit to start', 'gearmand', [gearmand.address]);
    } finally {
      await gearmand.stop();
    }
  } else {
    report.add('W13', `gearmand: skipped: ${missing}`, {});
  }
  const cluster = await startCluster();
  try {
    const addresses = cluster.nodes.map((node) => node.gearman);
    await measure('submit to start', '', addresses);
    await measure(`with ${BUSY} busy workers`, '', addresses, BUSY);
  } finally {
    await cluster.remove();
  }
}
