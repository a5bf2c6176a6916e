import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../support/root.js';
import { sorted } from './gauge.js';
import type { LoadConfig, LoadResult } from './gearman-load.js';

/** Runs a load of the kind `round-trip` with Perl's client and worker. Their CPU time is not measured. */
export async function perlRoundTrips({
  addresses,
  fn,
  warm,
  counted,
  paceMs,
}: LoadConfig): Promise<LoadResult> {
  const servers = [addresses[0], addresses[1] ?? addresses[0]];
  const args = [join(ROOT, 'test/bench/children/round-trip.pl'), ...servers, fn, warm, counted, paceMs];
  const began = performance.now();
  const { stdout } = await promisify(execFile)('perl', args.map(String));
  const times = sorted(stdout.trim().split('\n').map(Number));
  const jobs = warm + times.length;
  return { accepted: jobs, worked: jobs, seconds: (performance.now() - began) / 1_000, cpuUs: 0, times };
}
