import { cpus } from 'node:os';
import { version } from '../../src/server/process/version.js';
import { backlog } from './applications/backlog.js';
import { dueFromDisk } from './applications/due.js';
import { applications } from './applications/run.js';
import { chosenPeers } from './comparison/chosen.js';
import { compared, ratioLines } from './comparison/ratios.js';
import { turns } from './comparison/turns.js';
import type { Context } from './context.js';
import { fdatasync } from './gauge.js';
import { HELP, type Options, readOptions } from './options.js';
import { Report } from './report.js';
import { TURN } from './turn.js';
import { backupAndRestore } from './workloads/backup.js';
import { bulkRetry } from './workloads/bulk.js';
import { commandRoundTrips } from './workloads/commands.js';
import { deep, deepest } from './workloads/deep.js';
import { frozen, killed, stopped } from './workloads/failover.js';
import { PARTS } from './workloads/gearman.js';
import { growth } from './workloads/growth.js';
import { idle } from './workloads/idle.js';
import { javaBesideRelease } from './workloads/java.js';
import { laravelWorker } from './workloads/laravel.js';
import { outage } from './workloads/outage.js';
import { outbox } from './workloads/outbox.js';
import { plainWorkers } from './workloads/plain-workers.js';
import { sdkWorkers } from './workloads/sdks.js';
import { sickNode } from './workloads/sick.js';
import { longJobs, sleepers, tenSteps } from './workloads/steps.js';
import { width } from './workloads/width.js';

/** Workloads that run once and start their own servers. The function of a row runs if one of the row's names is selected. */
const ONCE: readonly (readonly [readonly string[], (context: Context) => Promise<void>])[] = [
  [['W5j', 'W5f', 'W5w'], growth],
  [['W6'], killed],
  [['W6t'], stopped],
  [['W6s'], frozen],
  [['W7', 'W8'], deep],
  [['W7d'], deepest],
  [['W15'], commandRoundTrips],
  [['W19'], bulkRetry],
  [['W20'], outage],
  [['W23'], outbox],
  [['W24'], backupAndRestore],
  [['W25'], idle],
  [['W26'], sdkWorkers],
  [['W47'], javaBesideRelease],
  [['W37'], laravelWorker],
  [['W33'], dueFromDisk],
  [['W38'], backlog],
  [['W39'], plainWorkers],
  [['W35'], tenSteps],
  [['W36'], sleepers],
  [['W45'], longJobs],
  [['W48'], width],
];
/** Workloads that the function `turns` runs on one shared cluster. */
const IN_TURNS: readonly string[] = [...TURN, ...PARTS.map((part) => `W10${part}`)];

const options = optionsOrExit();
if (options === null) process.stdout.write(HELP);
else process.exitCode = await bench(options);

function optionsOrExit(): Options | null {
  try {
    return readOptions(process.argv.slice(2));
  } catch (error) {
    process.stderr.write(`${(error as Error).message}\n`);
    process.exit(2);
  }
}

/** Runs the selected workloads and returns the exit code. */
async function bench(options: Options): Promise<number> {
  const print = (line: string): void => {
    (options.json ? process.stderr : process.stdout).write(`${line}\n`);
  };
  const report = new Report(print);
  const context: Context = { report, options };
  const any = (names: readonly string[]): boolean => names.some((name) => options.only.has(name));
  const disk = await fdatasync(200, 1);
  const conditions =
    `Measured on ${new Date().toLocaleDateString('en-GB', { dateStyle: 'long' })} with Gearmesh ${version()} and Node.js ${process.versions.node}, ` +
    `on ${cpus().length} cores (${cpus()[0]?.model ?? 'unknown'}).\nAn \`fdatasync\` of 4 KiB took ${disk.p50.toFixed(2)} ms.`;
  print(conditions);
  const peers = await chosenPeers(options.peers, report);
  const jobServers = peers.filter(({ isStore }) => !isStore);
  const comparesFailover = jobServers.length > 0 && options.only.has('W6');
  const failed = any(IN_TURNS) || comparesFailover ? await turns(context, jobServers) : [];
  failed.push(...(await applications(context, peers)));
  for (const [names, run] of ONCE.filter(([names]) => any(names)))
    await run(context).catch((error: Error) => {
      process.stderr.write(`${error.stack}\n`);
      failed.push(names[0]!);
    });
  if (options.only.has('W27')) failed.push(...(await sickNode(context, peers)));

  report.checkLimits();
  const lines = compared(report);
  for (const line of ratioLines(lines)) print(line);
  if (options.json) {
    const rows = report.rows.map(({ figures, workload, run, side, ...row }) => ({
      ...figures,
      workload,
      run,
      side,
      label: row.label,
      calm: report.isCalm({ figures, workload, run, side, ...row }),
    }));
    process.stdout.write(`${JSON.stringify({ conditions, rows, ratios: lines })}\n`);
  }
  if (failed.length > 0) process.stderr.write(`failed: ${failed.join(', ')}\n`);
  return failed.length > 0 ? 1 : 0;
}
