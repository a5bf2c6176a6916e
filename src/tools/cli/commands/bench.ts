import { randomBytes } from 'node:crypto';
import type { Client, GearmeshError } from '../../../sdk/client/index.js';
import { EXIT_CODES } from '../../../shared/base/exit-codes.js';
import { CliError } from '../cli-error.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson, printNotice } from '../context.js';
import { wholeNumber } from '../flags/values.js';
import { counted } from '../output/plural.js';

interface BenchFlags extends ClusterFlags {
  readonly jobs: number;
  readonly bytes: number;
  readonly inFlight: number;
  readonly function: string;
  readonly keep?: boolean;
}

const NOTES = `The command submits jobs as fast as the cluster accepts them. A job is accepted when it is on disk on a majority of the
nodes. At the end, or when it fails or is stopped, the command cancels its jobs that have not ended. It does not change other
jobs. To include the execution of the jobs in the load, start a worker as well, for example "gearmesh work bench -- true".
In a checkout, "npm run bench" starts a cluster of its own and measures all of its interfaces.`;

/** Errors of a cancellation if the job has already ended. */
const ENDED_REASONS: ReadonlySet<string> = new Set(['NOT_FOUND', 'WRONG_STATE']);

export function benchCommand(context: CliContext): CliCommand {
  const bench = command('bench', 'Measure how fast a running cluster accepts jobs.')
    .option('--jobs <N>', 'Number of jobs.', wholeNumber(1, 100_000_000), 100_000)
    .option('--bytes <N>', 'Size of each payload, bytes.', wholeNumber(0, 524_288), 100)
    .option('--in-flight <N>', 'Number of concurrent submissions.', wholeNumber(1, 100_000), 512)
    .option('--function <NAME>', 'Function of the jobs.', 'bench')
    .option('--keep', 'Do not cancel the jobs at the end.');
  return addClusterFlags(bench)
    .note(NOTES)
    .example('gearmesh bench --jobs 10000', 'Submit 10,000 jobs with payloads of 100 bytes')
    .example('gearmesh bench --jobs 1000 --in-flight 1 --json', 'Submit one job at a time and print JSON')
    .action((flags: BenchFlags) =>
      withClient(context, flags, async (client) => {
        const ids: string[] = [];
        let figures: Figures;
        try {
          figures = await measure(client, flags, context.signal, ids);
        } finally {
          if (!flags.keep) await cleanUp(context, client, flags.inFlight, ids);
        }
        if (flags.json) printJson(context, figures);
        else {
          print(
            context,
            `${counted(figures.jobs, 'job')} accepted in ${figures.seconds} s: ${figures.jobs_per_second}/s`,
          );
          const { p50, p99, max } = figures.latency_ms;
          print(context, `latency of a submission: p50 ${p50} ms, p99 ${p99} ms, maximum ${max} ms`);
        }
      }),
    );
}

interface Figures {
  readonly jobs: number;
  readonly seconds: number;
  readonly jobs_per_second: number;
  readonly latency_ms: { readonly p50: number; readonly p99: number; readonly max: number };
}

/**
 * Submits all jobs, `inFlight` of them concurrently. Rejects with the first error. `ids` collects the ids of all jobs that were or
 * may have been accepted.
 */
async function measure(
  client: Client,
  flags: BenchFlags,
  signal: AbortSignal,
  ids: string[],
): Promise<Figures> {
  const payload = randomBytes(flags.bytes);
  const latencies = new Float64Array(flags.jobs);
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < flags.jobs) {
      const index = next++;
      if (signal.aborted) throw new CliError('INTERRUPTED', 'stopped');
      const begin = performance.now();
      try {
        // With a retention of 0, a job is deleted when it ends.
        ids.push((await client.submit(flags.function, payload, { resultRetentionMs: 0 })).jobId);
      } catch (error) {
        next = flags.jobs;
        const { outcome, metadata } = error as Partial<GearmeshError>;
        if (outcome === 'UNKNOWN' && metadata?.jobId !== undefined) ids.push(metadata.jobId);
        throw error;
      }
      latencies[index] = performance.now() - begin;
    }
  };
  const begin = performance.now();
  const loops = Array.from({ length: Math.min(flags.inFlight, flags.jobs) }, loop);
  // Wait for all: after a failure, the other running submissions may still be accepted.
  const failed = (await Promise.allSettled(loops)).find((one) => one.status === 'rejected');
  if (failed !== undefined) throw failed.reason;
  const seconds = (performance.now() - begin) / 1_000;
  latencies.sort();
  const at = (share: number): number =>
    round(latencies[Math.min(flags.jobs - 1, Math.floor(flags.jobs * share))]!);
  return {
    jobs: flags.jobs,
    seconds: round(seconds),
    jobs_per_second: Math.round(flags.jobs / seconds),
    latency_ms: { p50: at(0.5), p99: at(0.99), max: at(1) },
  };
}

/** Cancels the jobs that have not ended. Prints the number of jobs that could not be cancelled. */
async function cleanUp(
  context: CliContext,
  client: Client,
  inFlight: number,
  ids: readonly string[],
): Promise<void> {
  let next = 0;
  let left = 0;
  const loop = async (): Promise<void> => {
    while (next < ids.length) {
      const id = ids[next++]!;
      await client.cancel(id, { reason: 'end of the measurement' }).catch((error: GearmeshError) => {
        if (!ENDED_REASONS.has(error.reason)) left += 1;
      });
    }
  };
  await Promise.all(Array.from({ length: Math.min(inFlight, ids.length) }, loop));
  if (left === 0) return;
  printNotice(context, `gearmesh: ${counted(left, 'job')} could not be cancelled`);
  context.exitCode = EXIT_CODES.FAILED.code;
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}
