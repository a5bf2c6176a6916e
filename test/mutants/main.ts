import { cpus } from 'node:os';
import { parseArgs } from 'node:util';
import { Pool } from '../sim-runs/cli/pool.js';
import { table } from '../sim-runs/cli/tally.js';
import { planOf, type SimPlan, withoutAccess } from '../simulator/plan.js';
import { bundle } from './build.js';
import { type Find, type Hunted, hunt } from './hunt.js';
import { knownSeeds, recordSeeds } from './known-seeds.js';
import type { Mutant } from './mutant.js';
import { MUTANTS } from './planted/index.js';
import { RuleTests } from './rule-test.js';

/** Number of mutants that must be exposed by the history of clients and workers, without inspecting the nodes. */
const BY_HISTORY = 12;
/**
 * Makes the runs shorter than those of `npm run sim`. Most bugs appear only at one rare moment, so many short runs find them
 * faster than a few long ones.
 */
const SHORT_RUN = { chaosMs: 25_000, operations: 800, loads: [] } as const;
/**
 * Number of further runs in which the history may expose a bug that another check has found. Without `--record`, these runs are
 * omitted once the history has exposed the required number of bugs.
 */
const PATIENCE = 6;
/** Time limit of a run, because a mutant may loop forever. */
const LIMIT_SECONDS = 300;

const HELP = `Plants known bugs in the simulator, one at a time, and runs seeds until each bug is found. This proves that
the checks of the simulation can fail. The command fails if a bug is not found, or if the history of clients and workers
exposes fewer than ${BY_HISTORY} bugs. A bug that the simulation does not reach names a test, which must fail with the bug.

    npm run sim:mutants                              run all bugs
    npm run sim:mutants -- --list                    list the bugs
    npm run sim:mutants -- --only "vote not persisted,term not persisted" --seeds 200

  --only a,b   run only these bugs, by name
  --record     search from the first seed, and write the seed that exposes each bug to test/mutants/known-seeds.json.
               Other runs try that seed first
  --seeds N    largest number of seeds per bug (default 60)
  --from N     first seed (default 1)
  --jobs K     number of processes (default ${cpus().length}, the number of cores)
  --list       print the names of the bugs and the rules that they violate
  --verbose    print the text of each violation
  -h, --help   print this text

Exit code 0: all bugs were found; 1: too few were found, or the unchanged code fails too; 2: invalid arguments.
`;

interface Result {
  readonly mutant: Mutant;
  /** The plans in the order of the search. */
  readonly plans: readonly SimPlan[];
  readonly hunted: Hunted;
}

const flags = readFlags();
/** The minimum applies only if all mutants are run. */
const requiredByHistory = flags.only === undefined ? BY_HISTORY : 0;
process.exitCode = await main();

/** Parses the command line. Exits with code 2 if a flag is unknown or lacks its value. */
function readFlags() {
  try {
    return parseArgs({
      options: {
        only: { type: 'string' },
        seeds: { type: 'string', default: '60' },
        from: { type: 'string', default: '1' },
        jobs: { type: 'string', default: String(cpus().length) },
        record: { type: 'boolean', default: false },
        list: { type: 'boolean', default: false },
        verbose: { type: 'boolean', default: false },
        help: { type: 'boolean', short: 'h', default: false },
      },
    }).values;
  } catch (error) {
    process.stderr.write(`sim:mutants: ${(error as Error).message}; --help prints all flags\n`);
    process.exit(2);
  }
}

async function main(): Promise<number> {
  if (flags.help) {
    process.stdout.write(HELP);
    return 0;
  }
  if (flags.list) {
    process.stdout.write(`${MUTANTS.map(({ name, rule }) => `${name}\n    ${rule}`).join('\n')}\n`);
    return 0;
  }
  const chosen = selectMutants(flags.only);
  const [seeds, from, jobs] = [numberFlag('seeds'), numberFlag('from'), numberFlag('jobs')];
  if (chosen === null || seeds === null || from === null || jobs === null) return 2;
  const known = flags.record ? {} : knownSeeds();
  const range = Array.from({ length: seeds }, (_, i) => from + i);
  const results: Result[] = [];
  const simulated = chosen.filter(({ test }) => test === undefined);
  // One process for each bug wastes no runs. Several share the search for a bug only if there are fewer bugs than processes.
  const width = Math.max(1, Math.floor(jobs / simulated.length));
  await inParallel(simulated, jobs, async (mutant) => {
    const first = known[mutant.name];
    const plans = plansFor(mutant, first === undefined ? range : new Set([first, ...range]));
    const isHistoryWanted = flags.record || exposedByHistory(results) < requiredByHistory;
    const untilHistory =
      isHistoryWanted && mutant.whyNotInHistory === undefined && mutant.foundBy === undefined;
    const hunted = await run(mutant, plans, width, untilHistory);
    results.push({ mutant, plans, hunted });
    printResult(mutant, hunted);
  });
  results.sort((a, b) => chosen.indexOf(a.mutant) - chosen.indexOf(b.mutant));
  process.stdout.write(`\n${tableOf(results)}\n\n`);
  if (flags.record) recordSeeds(exposingSeeds(results));
  return Math.max(await summarize(results, jobs), await runRuleTests(chosen, jobs));
}

/** Calls `work` for each item, at most `jobs` calls at a time. */
async function inParallel<T>(
  items: readonly T[],
  jobs: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const remaining = items.values();
  const takeItems = async (): Promise<void> => {
    for (const item of remaining) await work(item);
  };
  await Promise.all(Array.from({ length: jobs }, takeItems));
}

function exposedByHistory(results: readonly Result[]): number {
  return results.filter(({ hunted }) => hunted.byHistory !== null).length;
}

/** Returns a seed for each bug that was found: one whose history exposes the bug, if there is one. */
function exposingSeeds(results: readonly Result[]): Record<string, number> {
  const seeds: Record<string, number> = {};
  for (const { mutant, plans, hunted } of results) {
    const find = hunted.byHistory ?? hunted.found;
    if (find !== null) seeds[mutant.name] = plans[find.seeds - 1]!.seed;
  }
  return seeds;
}

/** Runs the tests that mutants name. Returns the exit code. */
async function runRuleTests(mutants: readonly Mutant[], jobs: number): Promise<number> {
  const named = mutants.flatMap(({ name, test }) => (test === undefined ? [] : [{ name, test }]));
  const tests = new RuleTests(LIMIT_SECONDS);
  const all = named.map(({ test }) => test);
  await inParallel([...new Set(all.map(({ file }) => file))], jobs, (file) =>
    tests.runUnchanged(all.filter((test) => test.file === file)),
  );
  let code = 0;
  await inParallel(named, jobs, async ({ name, test }) => {
    const reason = await tests.whyMissed(name, test);
    const which = `the test "${test.title}" of ${test.file}`;
    process.stdout.write(
      `${name}: ${reason === null ? `found by ${which}` : `NOT FOUND, ${which} ${reason}`}\n`,
    );
    if (reason !== null) code = 1;
  });
  return code;
}

/** Returns the value of a numeric flag. Prints an error and returns null if the value is invalid. */
function numberFlag(name: 'seeds' | 'from' | 'jobs'): number | null {
  const value = Number(flags[name]);
  if (Number.isSafeInteger(value) && value >= 1) return value;
  process.stderr.write(`sim:mutants: --${name} must be a whole number of at least 1, not "${flags[name]}"\n`);
  return null;
}

/** Returns the mutants with the given names. Prints an error and returns null if a name is unknown. */
function selectMutants(only: string | undefined): readonly Mutant[] | null {
  if (only === undefined) return MUTANTS;
  const names = new Set(only.split(','));
  const chosen = MUTANTS.filter(({ name }) => names.delete(name));
  if (names.size === 0) return chosen;
  process.stderr.write(`sim:mutants: unknown bug "${[...names].join('", "')}"; --list prints all names\n`);
  return null;
}

function plansFor({ faults, plan: own }: Mutant, seeds: Iterable<number>): readonly SimPlan[] {
  return Array.from(seeds, (seed) => {
    const plan = withoutAccess(planOf(seed));
    return { ...plan, ...SHORT_RUN, ...own, faults: faults ?? plan.faults };
  });
}

async function run(
  mutant: Mutant | null,
  plans: readonly SimPlan[],
  jobs: number,
  untilHistory: boolean,
): Promise<Hunted> {
  const pool = new Pool({ program: await bundle(mutant), jobs, limitSeconds: LIMIT_SECONDS });
  try {
    return await hunt((plan) => pool.run(plan), {
      plans,
      width: jobs,
      untilHistory,
      patience: PATIENCE,
      rule: mutant?.foundBy,
    });
  } finally {
    pool.close();
  }
}

function printResult({ name }: Mutant, { found, byHistory, runs }: Hunted): void {
  const by = (find: Find): string => `by the rule "${find.violation.rule}" in run ${find.seeds}`;
  if (found === null) {
    process.stdout.write(`${name}: NOT FOUND in ${runs} runs\n`);
    return;
  }
  const alone = byHistory === null ? 'not found in the history' : `in the history ${by(byHistory)}`;
  process.stdout.write(`${name}: found ${by(found)}; ${alone}\n`);
  if (!flags.verbose) return;
  process.stdout.write(`    ${found.violation.text}\n`);
  if (byHistory !== null) process.stdout.write(`    ${byHistory.violation.text}\n`);
}

function tableOf(results: readonly Result[]): string {
  const cells = (find: Find | null): [string, string] =>
    find === null ? ['-', ''] : [String(find.seeds), find.violation.rule];
  return table(
    ['mutant', 'run', 'found by', 'run', 'found in the history by'],
    results.map(({ mutant, hunted }) => [mutant.name, ...cells(hunted.found), ...cells(hunted.byHistory)]),
  ).join('\n');
}

async function summarize(results: readonly Result[], jobs: number): Promise<number> {
  const survived = results.filter(({ hunted }) => hunted.found === null);
  const byHistory = exposedByHistory(results);
  const undetectable = results.filter(({ mutant }) => mutant.whyNotInHistory !== undefined);
  for (const { mutant } of undetectable)
    process.stdout.write(`${mutant.name}: cannot be found in the history: ${mutant.whyNotInHistory}\n`);
  let ok = true;
  const fail = (line: string): void => {
    process.stdout.write(`${line}\n`);
    ok = false;
  };
  process.stdout.write(
    `${results.length} mutants: ${results.length - survived.length} found, ${byHistory} of them in the history\n`,
  );
  if (survived.length > 0) fail(`not found: ${survived.map(({ mutant }) => mutant.name).join(', ')}`);
  if (byHistory < requiredByHistory) fail(`fewer than ${requiredByHistory} were found in the history`);
  // A violation proves something only if the unchanged code has none in the same runs.
  const used = new Map<string, SimPlan>();
  for (const { plans, hunted } of results) {
    for (const find of [hunted.found, hunted.byHistory]) {
      if (find === null) continue;
      const plan = plans[find.seeds - 1]!;
      used.set(JSON.stringify(plan), plan);
    }
  }
  const unchanged = await run(null, [...used.values()], jobs, true);
  if (unchanged.found === null) {
    process.stdout.write(`the unchanged code has no violations in the same ${used.size} runs\n`);
  } else {
    const { rule, text } = unchanged.found.violation;
    fail(
      `the unchanged code fails too, in run ${unchanged.found.seeds} of ${used.size} by the rule "${rule}": ${text}\n` +
        `its plan: ${JSON.stringify([...used.values()][unchanged.found.seeds - 1])}`,
    );
  }
  return ok ? 0 : 1;
}
