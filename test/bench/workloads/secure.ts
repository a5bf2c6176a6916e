import { ENGINE_FLAGS } from '../../../src/server/engine-flags.js';
import { startCluster, startSecureCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { quiet } from '../gauge.js';
import { Gearmesh, type OwnLoad } from '../gearmesh.js';
import { digits } from '../report.js';

/** Duration of one load. Short loads in turn give both clusters the same conditions, even if the speed of the machine varies. */
const SLICE_SECONDS = 1;

const LOADS = [
  { name: 'W2', figure: 'cycleCpu', run: (system: Gearmesh) => system.cyclesFor(SLICE_SECONDS) },
  { name: 'W1', figure: 'submitCpu', run: (system: Gearmesh) => system.submitFor(SLICE_SECONDS) },
] as const;

/** Runs the loads of W1 and W2 in turn on a plain-text cluster and on one with TLS and access control. */
export async function secureCost({ report, options }: Context): Promise<void> {
  const systems: Gearmesh[] = [];
  try {
    for (const start of [startCluster, startSecureCluster]) {
      systems.push(new Gearmesh(await start({ nodeFlags: ENGINE_FLAGS })));
    }
    const pids = systems.flatMap((system) => system.pids);
    const rounds = Math.ceil((options.runs * options.seconds) / SLICE_SECONDS);
    for (const { name, figure, run } of LOADS) {
      const loads: OwnLoad[][] = [[], []];
      // Round 0 is the warm-up.
      for (let round = 0; round <= rounds; round++) {
        for (const side of round % 2 === 0 ? [0, 1] : [1, 0]) {
          await quiet(pids);
          const load = await run(systems[side]!);
          if (round > 0) loads[side]!.push(load);
          await systems[side]!.purge();
        }
      }
      const [plain, secure] = loads.map(cpuPerJob) as [number, number];
      report.add(
        'W14',
        `${name}, CPU of the servers per job: ${digits(plain)} µs in plain text, ${digits(secure)} µs with TLS and access control`,
        { [figure]: secure / plain },
      );
    }
    for (const { cluster } of systems) await cluster.agreedHash();
  } finally {
    for (const system of systems) await system.stop();
  }
}

function cpuPerJob(loads: readonly OwnLoad[]): number {
  const jobs = loads.reduce((sum, load) => sum + load.jobs, 0);
  return loads.reduce((sum, load) => sum + load.serversUs * load.jobs, 0) / jobs;
}
