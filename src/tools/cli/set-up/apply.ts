import { GearmeshError } from '../../../sdk/client/index.js';
import { FILE_MIB_MAX, type Path } from '../../../server/schedule-file/declaration.js';
import { LOCATED_MAX, YamlFile } from '../../../server/schedule-file/yaml-file.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { CliError, mistakes } from '../cli-error.js';
import { type ClusterFlags, cliError, withClient } from '../cluster/cluster-client.js';
import { type CliContext, print, printJson } from '../context.js';
import { readTextOrInput } from '../read-payload.js';
import { openCluster } from './cluster.js';
import { readSetUp } from './file.js';
import { type Change, labelOf } from './kind.js';
import { Ownership } from './ownership.js';
import { SetUpPlan } from './plan.js';
import { reportJson, reportText } from './report.js';

export interface ApplyFlags extends ClusterFlags {
  readonly dryRun?: boolean;
  readonly prune?: boolean;
}

export async function applyFile(context: CliContext, path: string, flags: ApplyFlags): Promise<void> {
  const { dryRun = false, prune = false } = flags;
  const text = await readTextOrInput(context, 'file', path, FILE_MIB_MAX);
  const file = new YamlFile(path === '-' ? 'stdin' : path, text, readSetUp);
  if (file.declaration === null) throw mistakes('USAGE', file.problems);
  const { set, things } = file.declaration;
  const describe = (change: Change, at: Path, problem: string): string =>
    change.declared
      ? file.describe([...change.declared.path!, ...at], problem)
      : [`${change.isNeeded ? 'pruning ' : ''}${labelOf(change)}`, ...at, problem].join(': ');

  await withClient(context, flags, async (client) => {
    const [cluster, records] = await openCluster(client, set, context.signal);
    const plan = await SetUpPlan.make(cluster, new Ownership(cluster, records), things, prune);
    const { refusals } = plan;
    if (refusals.length > 0)
      throw mistakes(
        refusals[0]!.exit,
        refusals.map(({ change, at, problem }, i) =>
          i < LOCATED_MAX ? describe(change, at, problem) : problem,
        ),
      );
    plan.ownership.requireRoom();
    if (!dryRun) await execute(plan, describe);
    else if (plan.needed.length > 0) context.exitCode = EXIT_CODES.DRIFT.code;
    // Nothing is printed earlier, because a closed pipe ends the process with the exit code 0.
    if (flags.json) printJson(context, reportJson(plan, dryRun));
    else print(context, reportText(plan, dryRun));
  });
}

async function execute(
  plan: SetUpPlan,
  describe: (change: Change, at: Path, problem: string) => string,
): Promise<void> {
  await plan.ownership.begin();
  let current: Change | undefined;
  try {
    for (const { change, run } of plan.steps) {
      current = change;
      await run();
    }
    current = undefined;
    await plan.ownership.finish();
  } catch (error) {
    if (!(error instanceof GearmeshError)) throw error;
    const { exit, message, hint } = cliError(error);
    throw new CliError(
      // The exit code UNAVAILABLE promises that nothing was changed.
      exit === 'UNAVAILABLE' ? 'UNKNOWN' : exit,
      current ? describe(current, [], message) : message,
      `${hint}\nthe apply is incomplete: repeat the command to complete it`.trim(),
    );
  }
}
