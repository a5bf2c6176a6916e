import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { examine, type Violation } from '../checker/index.js';
import { checkNamedFaults } from './faults/schedule.js';
import { readHistory, writeHistory } from './history-file.js';
import { inspectMachine, isInNamespace, runInNamespace } from './machine.js';
import { HELP, type Options, readOptions, UsageError } from './options.js';
import { type Outcome, run } from './run.js';
import { formatSummary } from './summary.js';

const SEEDS = 1_000_000;
const EVENTS_SHOWN = 8;
const EXIT_MS = 3_000;

// A defect of this program leads to exit code 2, so that it is not mistaken for a violation (exit code 1).
process.on('uncaughtException', (error) => {
  process.stderr.write(`${error.stack}\n`);
  process.exit(2);
});
process.exitCode = await main();
// Workers that were abandoned may still try to connect, which would keep the process alive.
setTimeout(() => process.exit(), EXIT_MS).unref();

/** Runs the command and returns its exit code. */
async function main(): Promise<number> {
  try {
    const options = readOptions(process.argv.slice(2), () => randomInt(SEEDS));
    if (options.help) process.stdout.write(HELP);
    if (options.help) return 0;
    if (options.judge !== '') return await checkHistory(options);
    // Run again in separate namespaces if possible.
    const code = isInNamespace() ? null : await runInNamespace(options.network);
    return code ?? (await chaos(options));
  } catch (error) {
    const isUsage = error instanceof UsageError;
    process.stderr.write(isUsage ? `${error.message}\n` : `${(error as Error).stack ?? String(error)}\n`);
    return 2;
  }
}

async function checkHistory({ judge: file, json }: Options): Promise<number> {
  const history = await readHistory(file);
  const { violations, undecided } = examine(history);
  const events = history.events.length;
  if (json) process.stdout.write(`${JSON.stringify({ events, undecided, violations })}\n`);
  else {
    process.stdout.write(
      `${events} events, ${violations.length} violations, ${undecided.length} jobs not fully checked\n`,
    );
    printViolations(violations);
  }
  return violations.length === 0 ? 0 : 1;
}

async function chaos(options: Options): Promise<number> {
  const log = (line: string): void => {
    process.stderr.write(`${line}\n`);
  };
  const machine = inspectMachine();
  if (options.network === 'packets' && machine.packets !== '') {
    throw new UsageError(`--network packets: ${machine.packets}`);
  }
  checkNamedFaults(options, machine);
  log(`seed ${options.seed}`);
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => stop.abort());
  const outcome = await run(options, machine, log, stop.signal);
  return finish(options, outcome, log);
}

/** Checks the history, prints the result, and keeps the data if there is a violation or `--keep` is set. */
async function finish(
  options: Options,
  { summary, observations, stage }: Outcome,
  log: (line: string) => void,
): Promise<number> {
  const history = observations.recorder.history();
  const { violations, undecided } = examine(history);
  const texts = [...summary.findings, ...violations.map(({ rule, text }) => `${rule}: ${text}`)];
  const isBroken = texts.length > 0;
  if (isBroken && !options.json) {
    process.stderr.write(`${stage.cluster.logs()}\n`);
    printViolations(violations);
  }
  const { directory } = stage.cluster;
  const keep = options.keep || isBroken;
  await stage.close({ keep });
  if (keep) {
    const file = join(directory, 'history.jsonl');
    await writeHistory(file, history);
    log(`data kept in ${directory}; to check the history again: npm run chaos -- --judge ${file}`);
  }
  const kept = keep ? directory : '';
  if (options.json) process.stdout.write(`${JSON.stringify({ ...summary, undecided, violations, kept })}\n`);
  else process.stdout.write(formatSummary(summary, texts, undecided.length));
  return isBroken ? 1 : 0;
}

function printViolations(violations: readonly Violation[]): void {
  for (const { rule, text, events } of violations) {
    process.stdout.write(`${rule}: ${text}\n`);
    for (const event of events.slice(0, EVENTS_SHOWN)) process.stdout.write(`    ${JSON.stringify(event)}\n`);
  }
}
