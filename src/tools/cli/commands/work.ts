import { accessSync, constants } from 'node:fs';
import { hostname } from 'node:os';
import { delimiter, join } from 'node:path';
import { Option } from 'commander';
import { timerMs } from '../../../sdk/client/connection/timers.js';
import type { Job, JobContext } from '../../../sdk/worker/index.js';
import type { Running } from '../../../sdk/worker/running.js';
import { aborted } from '../../../server/process/process-context.js';
import { jobFacts, jobVariables } from '../../agent/launcher/job-facts.js';
import { EX_DATAERR, failureOf } from '../../agent/process/exit-failure.js';
import { OutputTail } from '../../agent/process/output-tail.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, cliError, namespaceOf } from '../cluster/cluster-client.js';
import { connectionOf } from '../cluster/connection.js';
import { withoutIdentity } from '../cluster/credentials.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { printNotice } from '../context.js';
import { duration, wholeNumber } from '../flags/values.js';
import { type CommandResult, killCommands, type RunningCommand, runCommand } from '../run-command.js';

interface WorkFlags extends ClusterFlags {
  readonly concurrency: number;
  readonly name?: string;
  readonly contentType?: string;
  readonly stopAfter: number;
  readonly killGrace: number;
  readonly quiet?: boolean;
}

/**
 * Largest blob that the worker downloads before the job starts, bytes. The value is so low that blobs are streamed to the command
 * instead.
 */
const PAYLOAD_BYTES_MAX = 1;
/** Time for the outcomes of a stopping worker, after its last command must have ended. */
const LAST_OUTCOMES_MS = 1_000;

const NOTES = `The command runs once for each job. It reads the payload from standard input. Its standard output is the result of
the job. Payload and result are streamed. Their maximum size is the cluster setting limits.blob-bytes-max. Standard error becomes
the log of the job, which keeps the newest 64 KiB. If the command fails, the error message is the exception of a final stack trace,
or else the last 4 KiB. The end of its standard output is added to the log. That output is also the message if standard error
is empty.

    exit code 0    the job succeeds
    exit code 65   (EX_DATAERR) the job fails and is not retried
    otherwise      the attempt fails, and the job is retried according to its retry policy; this includes
                   exit code 75 (EX_TEMPFAIL) and commands that are ended by a signal

After exit code 0, the job lasts until the background processes of the command have ended, and its standard output and error are
closed. Their exit codes do not count, unless the command waits for them. To leave a daemon running, start it with setsid and redirect
its output. After a failure of the command, its background processes are stopped.

The command has these environment variables: GEARMESH_JOB_ID, GEARMESH_FUNCTION, GEARMESH_NAMESPACE, GEARMESH_ATTEMPT and
GEARMESH_LEASE_TOKEN. The lease token is a number that increases with each lease in the cluster: other systems can use it to reject
writes of an older attempt. The command does not inherit GEARMESH_TOKEN, GEARMESH_TOKEN_FILE, GEARMESH_CLIENT_CERT and
GEARMESH_CLIENT_KEY. It runs as the same user as the worker, so it can still read the same files.
GEARMESH_KEY is the key of the job, and GEARMESH_GROUP_ID the id of its group. GEARMESH_NOMINAL_AT is the time for which a schedule
submitted it, e.g. 2030-01-31T06:00:00.000Z. Each is empty if the job has no such value. GEARMESH_CHECKPOINT and GEARMESH_SNOOZES
are set as by "gearmesh agent", whose commands can also store a checkpoint and snooze.

To read the results of the jobs for which its job has waited, the command writes the line "inputs" to descriptor 3, and reads one
line of JSON from it: echo inputs >&3; head -n 1 <&3. docs/reference/agent-details.md describes the fields and large results.

A worker that is rejected at its start ends with exit code 6. A worker that loses its permission later prints the reason and keeps
trying: it continues when its credential file is replaced or its role is granted again.

If the job is cancelled, exceeds its run timeout or loses its lease, the command and its children get SIGTERM, and SIGKILL after
--kill-grace. The command keeps its slot until it has ended.
On Ctrl-C or SIGTERM the worker accepts no new jobs and waits up to --stop-after for the running ones. It then stops the
remaining commands. Their jobs return to their queues when their processes have ended. A second signal stops the worker immediately.`;

export function workCommand(context: CliContext): CliCommand {
  const work = command('work', 'Run a worker that executes a command for each job of a function.')
    .argument('<function>', 'Function that this worker offers.')
    .argument('<command...>', 'Command with its arguments, after --.')
    .option('-c, --concurrency <N>', 'Number of concurrent jobs.', wholeNumber(1, 10_000), 1)
    .option('--name <NAME>', 'Name of this worker. Default: the host name.')
    .option('--content-type <TYPE>', 'Media type of the results.', 'application/octet-stream')
    .addOption(
      new Option('--stop-after <DURATION>', 'Time for running jobs to finish when the worker stops.')
        .argParser(duration)
        .default(30_000, '30s'),
    )
    .addOption(
      new Option('--kill-grace <DURATION>', 'Time between SIGTERM and SIGKILL when a command is stopped.')
        .argParser(duration)
        .default(5_000, '5s'),
    )
    .option('-q, --quiet', 'Do not print a line for each job on standard error.');
  return addClusterFlags(work, {
    json: false,
    timeout: 'Longest time to wait until a node accepts this worker, e.g. 10s. Default: no limit.',
  })
    .showHelpAfterError('(usage: gearmesh work [options] <function> -- <command> [arguments of the command])')
    .allowEmpty('command', 'content-type')
    .note(NOTES)
    .example('gearmesh work reverse -- rev', 'Reverse each payload')
    .example('gearmesh work checksum --concurrency 4 -- sha256sum', 'Run up to four jobs at the same time')
    .example(
      `gearmesh work greet -- sh -c 'echo "Hello $(cat), attempt $GEARMESH_ATTEMPT"'`,
      'Run a shell script',
    )
    .action((fn: string, commandLine: string[], flags: WorkFlags) =>
      runWorker(context, fn, commandLine, flags),
    );
}

async function runWorker(
  context: CliContext,
  fn: string,
  commandLine: readonly string[],
  flags: WorkFlags,
): Promise<void> {
  if (!isExecutable(commandLine[0]!, context.environment.PATH ?? '')) {
    throw new CliError('USAGE', `command not found: ${commandLine[0]}`);
  }
  const { reportSessions } = await import('../session-reports.js');
  const { GearmeshError, NonRetryableError, ReleaseJob, Worker } = await import(
    '../../../sdk/worker/index.js'
  );
  const worker = new Worker({
    ...connectionOf(context, flags),
    namespace: namespaceOf(context, flags),
    name: flags.name ?? hostname(),
    concurrency: flags.concurrency,
    payloadBytesMax: PAYLOAD_BYTES_MAX,
  });
  const running = new Set<RunningCommand>();
  /** Commands that were ended because the worker stops. Their output may be incomplete even with exit code 0. */
  let interrupted: readonly RunningCommand[] = [];
  // Copied once, because each read of the environment of the process is slow.
  const environment = withoutIdentity(context.environment);
  worker.handle(fn, (job, ctx) => {
    ctx.resultContentType = flags.contentType;
    const run = runFor(environment, commandLine, flags, job, ctx);
    const forget = (): boolean => running.delete(run);
    running.add(run);
    const ended = run.result.then(forget, forget);
    // A lost lease ends the reading of the output at once, but the command may run until SIGKILL.
    (ctx as Running).endWork = () => {
      run.output.destroy();
      return ended;
    };
    return outputOf(run, (result, printed) => {
      if (interrupted.includes(run)) return new ReleaseJob('the worker stops');
      if (result.code === 0) return undefined;
      if (printed.lines !== '') ctx.log(printed.lines);
      const { code, message } = failureOf({ ...result, errorTail: result.errorTail || printed.message });
      const error = result.code === EX_DATAERR ? new NonRetryableError(message) : new Error(message);
      // The frames of this program do not explain the failure of the command.
      return Object.assign(error, { code, stack: '' });
    });
  });
  worker.on('job', (report) => {
    if (flags.quiet || report.type === 'started') return;
    const why = report.error === undefined ? '' : `: ${causeOf(report.error).message.split('\n')[0]}`;
    printNotice(context, `${report.jobId} attempt ${report.attempt} ${report.type}${why}`);
  });
  reportSessions(context, worker);

  process.once('exit', killCommands);
  printNotice(context, `working on ${fn}: ${commandLine.join(' ')} (Ctrl-C stops)`);
  try {
    await Promise.race([worker.start(), aborted(context.signal), startTimeout(flags.timeout)]);
    await aborted(context.signal);
    printNotice(context, 'stopping; running jobs may finish first');
  } catch (error) {
    throw error instanceof GearmeshError ? cliError(error) : error;
  } finally {
    const timer = setTimeout(() => {
      interrupted = [...running];
      for (const run of interrupted) run.end();
    }, timerMs(flags.stopAfter));
    await worker.stop({ timeoutMs: flags.stopAfter + flags.killGrace + LAST_OUTCOMES_MS });
    clearTimeout(timer);
    killCommands();
    process.removeListener('exit', killCommands);
  }
}

/** The SDK reports a failed command as a failure of its output stream. Returns the error of the command in that case. */
function causeOf(error: Error): Error {
  return error.name === 'PayloadStreamError' && error.cause instanceof Error ? error.cause : error;
}

/** Rejects with a CliError after `timeoutMs`. Stays pending if `timeoutMs` is undefined. */
async function startTimeout(timeoutMs: number | undefined): Promise<void> {
  await aborted(
    timeoutMs === undefined ? new AbortController().signal : AbortSignal.timeout(timerMs(timeoutMs)),
  );
  throw new CliError(
    'TIMEOUT',
    'no node accepted this worker within --timeout',
    'check that the nodes are running',
  );
}

function runFor(
  environment: CliContext['environment'],
  commandLine: readonly string[],
  flags: WorkFlags,
  job: Job,
  ctx: JobContext,
): RunningCommand {
  return runCommand({
    command: commandLine[0]!,
    args: commandLine.slice(1),
    input: job.stream(),
    environment: { ...environment, ...jobVariables(jobFacts(job, ctx)) },
    signal: ctx.signal,
    killGraceMs: flags.killGrace,
    log: ctx.log,
    job: ctx,
  });
}

/** Streams the output of the command. Throws the error that `failure` returns at its end. */
async function* outputOf(
  { output, result, end }: RunningCommand,
  failure: (result: CommandResult, printed: OutputTail) => Error | undefined,
): AsyncGenerator<Uint8Array, void, undefined> {
  const printed = new OutputTail();
  let isComplete = false;
  try {
    for await (const chunk of output) {
      printed.write(chunk);
      yield chunk;
    }
    isComplete = true;
    const error = failure(await result, printed);
    if (error !== undefined) throw error;
  } finally {
    // The reader has stopped early: the rest of the output is not needed.
    if (!isComplete) end();
  }
}

function isExecutable(program: string, path: string): boolean {
  const places = program.includes('/') ? [program] : path.split(delimiter).map((d) => join(d, program));
  return places.some((place) => {
    try {
      accessSync(place, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}
