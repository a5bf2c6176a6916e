/** `npm run fleet`: runs fleets of workers through rollouts and faults, and judges them. docs/internals/reliability.md describes it. */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { hasGo } from '../support/go.js';
import { unpackProgram } from '../support/releases/recorded.js';
import { releasesWithSdk, unpackSdk } from '../support/releases/sdk-sources.js';
import { REQUIRED } from '../support/required.js';
import { ROOT } from '../support/root.js';
import { MODES, runTable } from './bytes/run.js';
import { measureCost } from './cost.js';
import { Fleet } from './fleet.js';
import { type FleetRun, harmed, judge, keptConnections } from './judge.js';
import { count } from './options.js';
import { drawPlan, EVENTS, type FleetEvent, KINDS, type Kind, only, type Plan } from './plan.js';
import { buildProgram } from './processes.js';

/** From this size on, jobs outlast the grace of a session, and the program is built without the race detector. */
const LARGE = 500;

const versions = releasesWithSdk('go');
const options = new Command('npm run fleet --')
  .option('--seed <n>', 'the first seed', count, 1)
  .option('--seeds <n>', 'number of fleets', count, 1)
  .option('--workers <n>', 'size of each fleet', count, 2_000)
  .addOption(new Option('--kind <kind>', 'only workers of this kind').choices(KINDS))
  .addOption(new Option('--events <event...>', 'these events instead of the drawn ones').choices(EVENTS))
  .addOption(new Option('--nodes-of <version>', 'nodes of this release').choices(versions))
  .addOption(new Option('--sdk-of <version>', 'the Go SDK of this release').choices(versions))
  .option('--cost', 'instead measures what idle workers cost a single node')
  .option(
    '--bytes [cell...]',
    'instead runs the table of bytes, or the cells with these words in their names',
  )
  .option('--clients <n>', 'clients in each cell of that table', count, 100)
  .addOption(new Option('--mode <mode>', 'only such clients').choices(MODES))
  .option('--logs <folder>', 'keeps the logs of the nodes and the events of the jobs there')
  .parse()
  .opts<{
    seed: number;
    seeds: number;
    workers: number;
    kind?: Kind;
    events?: FleetEvent[];
    nodesOf?: string;
    sdkOf?: string;
    logs?: string;
    cost?: true;
    bytes?: true | string[];
    clients: number;
    mode?: (typeof MODES)[number];
  }>();

function planOf(seed: number): Plan {
  const { kind, events, workers: size } = options;
  const plan = drawPlan(seed, size);
  return { ...plan, workers: kind ? only(kind, size) : plan.workers, events: events ?? plan.events };
}

function printFigures(run: FleetRun): void {
  for (const { event, fromMs, untilMs, connections } of run.periods) {
    const factor = (connections / keptConnections(run.plan)).toFixed(1);
    console.log(
      `  ${event}: ${Math.round((untilMs - fromMs) / 1_000)} s, ${connections} new connections (${factor} x)`,
    );
  }
  const jobs = run.jobs.filter(({ type }) => type === 'accepted').length;
  const harm = Object.entries(harmed(run)).map(([what, { length }]) => `${length} ${what}`);
  console.log(
    `  ${jobs} jobs: ${harm.join(', ')}; at most ${Math.round(run.peakBytes / 2 ** 20)} MiB in a node`,
  );
}

async function runAll(directory: string): Promise<number> {
  const { nodesOf, sdkOf, workers, bytes, clients, mode } = options;
  const server = nodesOf && unpackProgram(nodesOf, join(directory, 'server'));
  if (bytes)
    return runTable({ clients, only: bytes === true ? [] : bytes, modes: mode ? [mode] : MODES, server });
  const program = join(directory, 'program');
  const sdk = sdkOf === undefined ? join(ROOT, 'sdk/go') : unpackSdk(sdkOf, 'go', join(directory, 'sdk'));
  await buildProgram(program, sdk, workers >= LARGE);
  if (options.cost) {
    for (const kind of options.kind ? [options.kind] : KINDS)
      console.log(await measureCost(kind, workers, program));
    return 0;
  }
  let failed = 0;
  for (let seed = options.seed; seed < options.seed + options.seeds; seed++) {
    const plan = planOf(seed);
    const mix = KINDS.map((kind) => `${plan.workers[kind]} ${kind}`).join(', ');
    console.log(`seed ${seed}: ${mix}; ${plan.route}; ${Math.round(100 * plan.busyShare)} % busy`);
    const logs = options.logs && join(options.logs, `${seed}`);
    const run = await Fleet.run(plan, { program, server, logs, jobMsMax: workers >= LARGE ? 20_000 : 2_000 });
    if (logs) {
      const lines = run.jobs.map(({ atMs, ...event }) =>
        JSON.stringify({ time: new Date(performance.timeOrigin + atMs), ...event }),
      );
      writeFileSync(join(logs, 'jobs.log'), `${lines.join('\n')}\n`);
    }
    printFigures(run);
    const problems = judge(run);
    for (const problem of problems) console.log(`  FAILED: ${problem}`);
    if (problems.length > 0) failed++;
  }
  console.log(`${options.seeds} fleets, ${failed} failed`);
  return failed;
}

if (REQUIRED || ((options.bytes || hasGo()) && process.platform === 'linux')) {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-fleet-'));
  const failed = await runAll(directory).finally(() => rmSync(directory, { recursive: true, force: true }));
  process.exit(failed > 0 ? 1 : 0);
}
console.log('skipped: the fleet needs Linux and Go 1.26');
