import type { Client, JobOptions } from '../../../sdk/client/index.js';
import type { ExitName } from '../../../shared/base/exit-codes.js';
import { type RuleOptions, ruleProblem, rulesOf } from '../../../shared/model/jobs/rule-options.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, cliError, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson, printNotice } from '../context.js';
import { addJobFlags, type JobFlags, optionsOfJobFlags } from '../flags/job-flags.js';
import { dateTime } from '../flags/local-time.js';
import { addRuleFlags } from '../flags/rule-flags.js';
import { duration } from '../flags/values.js';
import { followJob, waitLimitOf, warnWithoutWorker } from '../follow-job.js';
import type { ImportFlags } from '../job-files/import.js';
import { payloadLines } from '../job-files/parse.js';
import { payloadTooLarge, readPayload, waitForInput } from '../read-payload.js';
import { addImportFlags, importJobs } from './job-files.js';

interface SubmitFlags extends ClusterFlags, JobFlags, RuleOptions, ImportFlags {
  readonly lines?: boolean;
  readonly wait?: boolean;
  readonly background?: boolean;
  readonly delay?: number;
  readonly at?: Date;
  readonly startBefore?: Date;
  readonly id?: string;
}

const NOTES = `The payload is the argument, the content of --file, or standard input. The argument "-" selects standard input.
Without an argument and without --file, the command also reads standard input, unless that is a terminal. The command waits
indefinitely for the first data on standard input. After that, it fails if no data arrives for 30 s. If --timeout is given, it
limits both waits. The maximum size of a payload is the cluster setting limits.blob-bytes-max.

Without --wait, the command prints the id of the job as soon as the job is on disk on a majority of the nodes. With --wait, it
prints the data that the worker sends while the job runs, and then the result. A file or pipe gets their exact bytes; on a
terminal, control characters are escaped. If data was lost on its way, the exit code is 1. Ctrl-C and --timeout end the wait, not the job.

With --json the command prints one line of JSON. Without --wait: {"job_id","disposition","state","revision"}. With --wait, if the
job succeeded: {"job_id","state","attempt","content_type","result"}. With --wait, if the job failed, was cancelled or expired:
{"job_id","state","attempt","error":{"code","message"}}. "data" is added if the worker sent data. If "result" or "data" is not valid
UTF-8, the field is in base 64 and called "result_base64" or "data_base64".

Submitting again with the same --id returns the existing job instead of creating a second one. If the command cannot tell whether
the job was accepted, for example because --timeout passed, it exits with code 9 and prints the id of the job on standard error.
Repeat the command with this id as --id. Do so soon: an id contains the time of its creation, and the cluster creates no job for
an id that is older than the cluster setting jobs.dedupe-window-ms.`;

export function submitCommand(context: CliContext): CliCommand {
  const submit = command('submit', 'Submit a job.')
    .argument('<function>', 'Function to call.')
    .argument('[payload]', 'Input of the job.')
    .option('-w, --wait', 'Wait until the job ends and print its result.')
    .option('-b, --background', 'Do not wait. This is the default.')
    .option('--delay <DURATION>', 'Start the job after this delay, e.g. 30s.', duration)
    .option('--at <DATE-TIME>', 'Start the job at this time or later, e.g. 2030-01-31T12:00:00Z.', dateTime)
    .option('--start-before <DATE-TIME>', 'Let the job expire if it has not started by this time.', dateTime)
    .option('--id <ULID>', 'Id for the job, a ULID. Default: a new id.')
    .option(
      '--lines',
      'Submit one job for each line of --file or standard input, as "gearmesh jobs import" does. Each line is a payload, and must be JSON unless --content-type names another type.',
    );
  return addClusterFlags(addRuleFlags(addJobFlags(addImportFlags(submit, 'With --lines: '))))
    .note(NOTES)
    .example(
      "gearmesh submit reverse 'Hello World!' --wait",
      'Wait for the result and print it: !dlroW olleH',
    )
    .example("echo 'Hello World!' | gearmesh submit reverse", 'Submit a background job and print its id')
    .example(
      'gearmesh submit reverse "later" --delay 1h --priority low',
      'Start the job in an hour, with low priority',
    )
    .example(
      'gearmesh submit reverse "once" --unique once --json',
      'Submit the job unless an unfinished job has this unique key',
    )
    .example(
      'gearmesh submit index "version 2" --unique doc-7 --debounce 30s --debounce-max 5m',
      'Run the job once the edits stop, with the newest payload',
    )
    .example(
      'gearmesh submit notify "album ready" --after group:album-7',
      'Run the job when all members of the group have succeeded',
    )
    .action((name: string, payload: string | undefined, flags: SubmitFlags, self: CliCommand) => {
      if (flags.wait && flags.background) self.error('error: --wait and --background cannot be combined');
      if (flags.delay && flags.at) self.error('error: --delay and --at cannot be combined');
      const problem = ruleProblem(flags, (flag) => `--${flag}`);
      if (problem !== null) self.error(`error: ${problem.join(' ')}`);
      if (flags.lines) return submitLines(context, name, payload, flags);
      if ((flags.again ?? flags.remember ?? flags.dryRun) !== undefined)
        self.error('error: --again, --remember and --dry-run require --lines');
      return submitJob(context, name, payload, flags);
    });
}

function submitLines(
  context: CliContext,
  name: string,
  argument: string | undefined,
  flags: SubmitFlags,
): Promise<void> {
  if ((argument ?? '-') !== '-' || (argument !== undefined && flags.file !== undefined))
    throw new CliError('USAGE', '--lines reads either --file or standard input, and takes no payload');
  if (
    flags.wait ||
    flags.id !== undefined ||
    Object.values(rulesOf(flags)).some((rule) => rule !== undefined)
  )
    throw new CliError(
      'USAGE',
      '--lines cannot be combined with --wait, --id, --group, --after, or the flags for unique keys',
    );
  return importJobs(context, flags, flags.file ?? '-', payloadLines(name, jobOptions(flags)));
}

async function submitJob(
  context: CliContext,
  name: string,
  argument: string | undefined,
  flags: SubmitFlags,
): Promise<void> {
  const payload = readPayload(context, argument, flags.file);
  const options = jobOptions(flags);
  if (payload === context.stdin && flags.timeout === undefined) await waitForInput(context);
  const { GearmeshError } = await import('../../../sdk/client/index.js');
  let accepted = false;
  const submitted = async (client: Client): Promise<void> => {
    if (!flags.wait) {
      const done = await client.submit(name, payload, { ...options, signal: context.signal });
      if (!flags.json) {
        print(context, done.jobId);
        if (done.disposition === 'coalesced') {
          const isLive = ['scheduled', 'queued', 'running'].includes(done.state);
          const job = isLive ? 'unfinished job' : `ended job (${done.state})`;
          printNotice(context, `no new job was created: this ${job} has the same unique key`);
        }
        if (done.disposition === 'replaced')
          printNotice(context, 'no new job was created: this waiting job has the new payload');
        if (done.state === 'queued') await warnWithoutWorker(context, client, name, done.revision);
        return;
      }
      const { jobId, disposition, state, revision } = done;
      printJson(context, { job_id: jobId, disposition, state, revision });
      return;
    }
    const limit = waitLimitOf(context, flags);
    const run = client.run(name, payload, { ...options, signal: limit.signal });
    let hasGap = false;
    try {
      await followJob(context, flags, run, limit, (event) => {
        accepted = true;
        hasGap ||= event.type === 'gap';
        const isWaiting = event.type === 'accepted' && event.state === 'queued' && !flags.json;
        if (isWaiting) void warnWithoutWorker(context, client, name);
      });
    } catch (error) {
      if (accepted || limit.timeout?.aborted !== true || context.signal.aborted) throw error;
      const isSent = error instanceof GearmeshError && error.outcome === 'UNKNOWN';
      if (isSent) throw unknownOutcome('UNKNOWN', 'no answer within --timeout', run.jobId);
      throw new CliError(
        'UNAVAILABLE',
        'no node accepted the job within --timeout',
        'check that the nodes are running',
      );
    }
    if (hasGap)
      throw new CliError('FAILED', `job ${run.jobId} has succeeded, but the output lacks a part of its data`);
  };
  await withClient(context, flags, async (client) => {
    try {
      await submitted(client);
    } catch (error) {
      if (error instanceof GearmeshError && error.metadata.limit === 'limits.blob-bytes-max') {
        // The node reports only the size of the part that it has received.
        throw payloadTooLarge(flags.file, `${error.metadata.limit} (${error.metadata.value} bytes)`);
      }
      const isLost = error instanceof GearmeshError && error.outcome === 'UNKNOWN' && !accepted;
      if (!isLost || error.metadata.jobId === undefined) throw error;
      const { exit, message } = cliError(error);
      if (error.reason === 'ID_TOO_OLD') {
        throw new CliError(
          exit,
          message,
          'to create a new job, submit without --id; if an earlier submission was accepted, the work is then done twice',
        );
      }
      throw unknownOutcome(exit === 'TIMEOUT' ? 'UNKNOWN' : exit, message, error.metadata.jobId);
    }
  });
}

/**
 * Error for a submission with an unknown outcome. Contains the id: repeating the command without it could create a second job.
 */
function unknownOutcome(exit: ExitName, why: string, jobId: string): CliError {
  return new CliError(
    exit,
    `${why}; job ${jobId} may have been accepted`,
    `repeat with --id ${jobId}: this does not create a second job`,
  );
}

function jobOptions(flags: SubmitFlags): JobOptions {
  return {
    ...optionsOfJobFlags(flags),
    id: flags.id,
    delayMs: flags.delay,
    runAt: flags.at,
    startDeadline: flags.startBefore,
    ...rulesOf(flags),
  };
}
