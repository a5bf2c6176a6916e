import type { GearmeshError, QueueInfo } from '../../../sdk/client/index.js';
import { printable } from '../../../shared/common/printable.js';
import { heldJson, placeJson } from '../../../shared/model/json-shapes.js';
import { addClusterFlags, type ClusterFlags, withClient } from '../cluster/cluster-client.js';
import { leaderlessStatus } from '../cluster/cluster-status.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printJson } from '../context.js';
import { explainJob, type Reason } from '../output/explain.js';
import { conditionReasons } from '../output/explain-conditions.js';
import { formatsOf } from '../output/formats.js';

const NOTES = `For a queued job, the command shows the job's place in line, and the limit that holds the job back. For a job with
conditions, it shows the jobs and groups for which the job waits, or because of which it was skipped.

With --json: {"job_id","function","state","held","place","reasons":[{"code","text"},…]}. The codes are NO_LEADER, NOT_DUE, BACKOFF,
SNOOZED, HELD, QUEUE_PAUSED, SLOTS_STUCK, NO_WORKER, WORKERS_BUSY, IN_TURN, QUEUE_FULL, PLACE, OTHER_FUNCTIONS, START_DEADLINE,
RUNNING, CANCEL_REQUESTED, ENDED, FAILED_ON, UNIQUE_KEY, SCHEDULE, AFTER_JOB, AFTER_GROUP, AFTER_SAME_KEY, CONDITION_UNMET and GROUP.`;

export function explainCommand(context: CliContext): CliCommand {
  const explain = command('explain', 'Show why a job is waiting, or how it ended.');
  return addClusterFlags(explain.argument('<id>', 'Id of the job.'))
    .note(NOTES)
    .example(
      'gearmesh jobs explain 01JZ0000000000000000000000',
      'Print the reasons, e.g. "no worker offers reverse"',
    )
    .action((id: string, flags: ClusterFlags) =>
      withClient(context, flags, async (client) => {
        const { signal } = context;
        const leaderless = await leaderlessStatus(client, signal);
        const read = { consistency: leaderless !== null ? 'eventual' : 'linearizable', signal } as const;
        const basic = await client.get(id, read);
        // The log can have the reason for a snooze. Not every caller may read it.
        const job =
          basic.snoozes > 0 ? await client.get(id, { ...read, view: 'full' }).catch(() => basic) : basic;
        // A function without a queue has neither workers nor a limit.
        const queue = await client.queues
          .get(job.function, read)
          .catch((error: GearmeshError): QueueInfo | null => {
            if (error.reason === 'NOT_FOUND') return null;
            throw error;
          });
        // Not every caller may read the other queues.
        const rivals = await Promise.all(
          (job.place?.otherFunctions ?? []).map((fn) => client.queues.get(fn, read)),
        ).catch(() => []);
        const formats = formatsOf(context, flags);
        const conditions = await conditionReasons(job, { client, read, command: formats.command });
        const reasons: Reason[] = explainJob(job, queue, formats, conditions, rivals);
        if (leaderless !== null) {
          const text = `the cluster has no leader (${leaderless}): no jobs start`;
          reasons.unshift({ code: 'NO_LEADER', text });
        }
        if (flags.json) {
          printJson(context, {
            job_id: job.id,
            function: job.function,
            state: job.state,
            held: heldJson(job.held),
            place: placeJson(job.place),
            reasons,
          });
          return;
        }
        print(context, `job ${job.id} (function ${printable(job.function)}): ${job.state}`);
        for (const { text } of reasons) print(context, `- ${printable(text)}`);
      }),
    );
}
