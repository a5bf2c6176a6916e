import { runPlan } from '../simulator/run.js';
import { type Flags, flagsOf, HELP, planWith, UsageError } from './cli/flags.js';
import { failureText, Session } from './cli/session.js';

// A reader such as `head` may close the pipe early.
process.stdout.on('error', () => process.exit(0));
/** Matches trace lines of frames between nodes, which are almost all lines. */
const FRAME = /^[\d.]+ \S+>\S+ (control|data|bulk) /;
process.exitCode = await main();

async function main(): Promise<number> {
  let flags: Flags;
  try {
    flags = flagsOf(process.argv.slice(2));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`sim: ${error.message}\nRun "npm run sim -- --help" for usage.\n`);
    return 2;
  }
  if (flags.help) {
    process.stdout.write(HELP);
    return 0;
  }
  return flags.trace ? trace(flags) : new Session(flags).run();
}

/** Runs one plan in this process and prints its events. */
async function trace({ first, overrides, frames }: Flags): Promise<number> {
  const plan = planWith(first, overrides);
  const report = await runPlan(plan, {
    onLine: (line) => {
      if (frames || !FRAME.test(line)) process.stdout.write(`${line}\n`);
    },
  });
  const { violations, traceHash, virtualMs, events } = report;
  process.stdout.write(
    `\nseed ${plan.seed}: trace hash ${traceHash}, ${Math.round(virtualMs)} virtual ms, ${events} events\n`,
  );
  if (violations.length === 0) process.stdout.write('no violations\n');
  else process.stdout.write(failureText(report));
  return violations.length === 0 ? 0 : 1;
}
