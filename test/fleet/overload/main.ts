/** `npm run fleet:overload`: overloads nodes that have CPU quotas, and judges them. docs/internals/overload.md describes it. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { hasGo } from '../../support/go.js';
import { whyNoQuotas } from '../../support/quota.js';
import { unpackProgram } from '../../support/releases/recorded.js';
import { releasesWithSdk } from '../../support/releases/sdk-sources.js';
import { count } from '../options.js';
import { FACTORS, measureCurve, SYSTEMS } from './curve.js';
import { goodput, type Judged, judge, recoverySeconds } from './judge.js';
import { buildProgram, type Span } from './load.js';
import { describeModel, drawModelPlan } from './model/plan.js';
import { runModel } from './model/trial.js';
import { describe, drawPlan, EDGES, type Edge, type Plan, TRIGGERS } from './plan.js';
import { CORES, runTrial } from './trial.js';

const { seed, seeds, seconds, cores, edge, nodesOf, curve, model, logs, verbose, ...given } = new Command(
  'npm run fleet:overload --',
)
  .option('--seed <n>', 'the first seed', count, 0)
  .option('--seeds <n>', 'number of trials', count, 1)
  .option('--seconds <n>', 'duration of a burst, a smaller quota, or a step of the curve', count, 20)
  .option('--cores <share>', 'CPU limit of each node in a trial', Number, CORES)
  .addOption(new Option('--edge <edge>', 'this edge instead of the drawn one').choices([...EDGES, 'java']))
  .addOption(new Option('--trigger <trigger>', 'this trigger instead of the drawn one').choices(TRIGGERS))
  .addOption(new Option('--library <name>', 'this kind of client').choices(['usual', 'core', 'net/http']))
  .option('--pause-max-ms <n>', 'this bound for the pauses between repetitions', count)
  .option('--clients <n>', 'this number of clients', count)
  .option('--waiting-max <n>', 'this bound for the submissions without an answer', count)
  .option('--deadline-ms <n>', 'this time limit for each call', count)
  .addOption(new Option('--nodes-of <version>', 'nodes of this release').choices(releasesWithSdk('go')))
  .addOption(
    new Option('--curve [system...]', 'instead measures the completed jobs at several loads').choices(
      SYSTEMS,
    ),
  )
  .addOption(
    new Option('--model', 'runs the seeds in virtual time, with modelled processes and clients').conflicts([
      'cores',
      'edge',
      'trigger',
      'library',
      'pauseMaxMs',
      'clients',
      'waitingMax',
      'deadlineMs',
      'nodesOf',
      'curve',
      'logs',
      'verbose',
    ]),
  )
  .option('--logs <folder>', 'keeps the logs of the nodes there')
  .option('--verbose', 'prints the counts of each second')
  .parse()
  .opts<
    Partial<Plan> & {
      seed: number;
      seeds: number;
      seconds: number;
      cores: number;
      edge?: Edge;
      nodesOf?: string;
      curve?: true | (typeof SYSTEMS)[number][];
      model?: true;
      logs?: string;
      verbose?: true;
    }
  >();

function printSecond({ seconds: _, speed, ...counts }: Span): void {
  if (verbose)
    console.log(
      `    speed ${speed.toFixed(2)}, ${Object.entries(counts)
        .flatMap(([name, value]) => (value ? `${name} ${value}` : []))
        .join(', ')}`,
    );
}

async function runAll(directory: string): Promise<number> {
  const program = join(directory, 'program');
  await buildProgram(program);
  const server = nodesOf && unpackProgram(nodesOf, join(directory, 'server'));
  const options = { program, server, seconds, onSecond: printSecond };
  if (curve) {
    console.log(
      `system, capacity in jobs/s, and its share that completes at ${FACTORS.join(', ')} times the capacity`,
    );
    for (const system of curve === true ? SYSTEMS : curve) {
      const [capacity, ...shares] = await measureCurve(system, options);
      console.log(system, Math.round(capacity!), ...shares.map((share) => share.toFixed(2)));
    }
    return 0;
  }
  return runSeeds(async (at) => {
    const plan = { ...drawPlan(at, edge), ...given };
    console.log(`seed ${at}: ${describe(plan)}`);
    const trial = await runTrial(plan, { ...options, cores, logs: logs && join(logs, `${at}`) });
    return { trial, problems: judge(trial) };
  });
}

function runModelSeed(at: number): Judged {
  const plan = drawModelPlan(at);
  console.log(`seed ${at}: ${describeModel(plan)}`);
  return runModel(plan, at);
}

/** Returns the number of failed trials. */
async function runSeeds(run: (seed: number) => Judged | Promise<Judged>): Promise<number> {
  let failed = 0;
  for (let at = seed; at < seed + seeds; at++) {
    const { trial, problems } = await run(at);
    const share =
      trial.burst === null ? '' : `, ${goodput(trial, trial.burst).toFixed(2)} of it during the burst`;
    const recovery = recoverySeconds(trial);
    console.log(
      `  capacity ${Math.round(trial.capacity)} jobs/s${share}; ${recovery === null ? 'no recovery' : `recovery in ${recovery} s`}`,
    );
    for (const problem of problems) console.log(`  FAILED: ${problem}`);
    if (problems.length > 0) failed++;
  }
  console.log(`${seeds} trials, ${failed} failed`);
  return failed;
}

if (model) process.exit((await runSeeds(runModelSeed)) > 0 ? 1 : 0);
const obstacle = whyNoQuotas() ?? (hasGo() ? null : 'the load needs Go 1.26');
if (obstacle === null) {
  const directory = mkdtempSync(join(tmpdir(), 'gearmesh-overload-'));
  const failed = await runAll(directory).finally(() => rmSync(directory, { recursive: true, force: true }));
  process.exit(failed > 0 ? 1 : 0);
}
console.log(`skipped: ${obstacle}`);
