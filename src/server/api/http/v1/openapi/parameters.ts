/** The type and meaning of each option in a query, and of each header. */
import { GROUP_STATES } from '../../../../../cluster/state/types.js';
import { DEFAULT_FIELDS } from '../defaults.js';
import { JOB_STATES } from '../filter.js';
import { PRIORITIES } from '../job-fields.js';
import { STEP_KINDS } from '../steps.js';
import { choice, decimal, flag, list, type Schema, text, time, whole } from './schema.js';

interface Parameter {
  readonly schema: Schema;
  readonly description: string;
  readonly required?: true;
  /** False: commas separate the values of a list. Otherwise the option is repeated. */
  readonly explode?: false;
}

const of = (schema: Schema, description: string): Parameter => ({ schema, description });
const required = (schema: Schema, description: string): Parameter => ({
  schema,
  description,
  required: true,
});
const commas = (values: readonly string[], description: string): Parameter => ({
  schema: list(choice(...values)),
  description,
  explode: false,
});

const duration: Schema = { type: 'string', pattern: '^(0|[0-9]+(ms|s|m|h|d))$', examples: ['30s'] };
const onlyTrue: Schema = { ...flag, const: true };

/** The usual meaning of each option. */
const OPTIONS: Readonly<Record<string, Parameter>> = {
  after: of(
    list(text),
    'Id of a job, or `group:ID`, for which the job waits. Prefixes: `ended:`, `failed:`, `undo:`, `each:`.',
  ),
  'allow-empty': of(flag, 'An empty list deletes all schedules of the set.'),
  'as-of': of(text, '`as_of` of a dry run. Later jobs are not selected.'),
  at: of(time, 'Earliest start.'),
  'at-most-once': of(flag, 'The job never starts twice.'),
  attempts: of(whole, 'Maximum number of attempts.'),
  backoff: of(duration, 'Delay before the second attempt.'),
  'backoff-jitter': of(decimal, 'Random variation of each delay, 0 to 1.'),
  'backoff-max': of(duration, 'Longest delay between attempts.'),
  'backoff-multiplier': of(decimal, 'Factor from one delay to the next.'),
  'clean-up': of(
    flag,
    'The cancellation of a group lets its clean-up run (default true), or the step has a clean-up.',
  ),
  clear: commas(Object.keys(DEFAULT_FIELDS), 'Defaults to remove.'),
  code: of(text, 'Error code.'),
  'content-type': of(text, 'Media type of the body, such as `application/json`. It replaces the header.'),
  cost: of(whole, 'Cost for a shared limit: estimated in a submission, true in an outcome.'),
  debounce: of(duration, 'With `unique`: the job starts this long after the last submission.'),
  'debounce-max': of(duration, 'Latest start after the first debounced submission.'),
  delay: of(duration, 'Time until the earliest start.'),
  done: of(whole, 'Amount of work that is done.'),
  'dry-run': of(flag, 'Changes nothing, and returns what would change.'),
  duration: of(duration, 'Duration of a sleep, or longest wait.'),
  error: of(text, 'Error code.'),
  'fail-fast': of(flag, 'The first failure of a member stops the others.'),
  for: of(duration, 'Duration of the lease from now.'),
  function: of(text, 'Selects the jobs of this function.'),
  grace: of(duration, 'Time for the worker of a cancelled job to stop.'),
  group: of(text, 'Id of a group.'),
  id: of(text, 'Makes the call safe to repeat: a new ULID, or any text for a group or message.'),
  'idle-timeout': of(duration, 'Time without an unfinished member after which an open group fails.'),
  'if-revision': of(text, 'The update is rejected unless the job has this revision.'),
  input: of(text, 'JSON payload of a new job.'),
  job: required(text, 'Id of the input.'),
  keep: of(duration, 'Retention after the end.'),
  'keep-failed': of(duration, 'Retention of failed jobs.'),
  key: of(text, 'Party for whom the job runs.'),
  kind: of(choice(...Object.keys(STEP_KINDS)), 'Kind of the step.'),
  lease: required(whole, 'Value of the header `Gearmesh-Lease`.'),
  limit: of(whole, 'Largest number of entries on a page.'),
  message: of(text, 'Message of the error.'),
  'message-bytes': of(whole, 'Length of the message, with which the body begins. The rest is the stack.'),
  'meta.NAME': of(
    // With a type in `additionalProperties`, the client of openapi-generator for Java sends the whole map as one option.
    { type: 'object', propertyNames: { pattern: '^meta\\.' }, patternProperties: { '^meta\\.': text } },
    'Metadata. Each key is an option of its own, and must begin with `meta.`.',
  ),
  name: required(text, 'Name of the signal, message or step.'),
  namespace: of(text, 'Namespace of the call; `default` if absent.'),
  next: of(list(text), 'Functions of which the response leases a job.'),
  number: of(whole, 'Rises with each checkpoint of a lease. A call without a higher number has no effect.'),
  of: of(whole, 'Total amount of work.'),
  'on-failure': of(text, 'Function that gets a job for each job that fails for good.'),
  once: of(text, 'A new random text. A repeated call gets the same lease.'),
  order: of(choice('oldest', 'newest'), 'The job that comes first.'),
  ordered: of(flag, 'A job of an earlier function comes first.'),
  page: of(text, '`next` of the previous response.'),
  parent: of(text, 'Id of the containing group.'),
  'pause-key': of(duration, 'Time for which no job with the same key starts.'),
  'pause-limit': of(duration, 'Time for which no job of the shared limit starts.'),
  priority: of(choice(...Object.keys(PRIORITIES)), 'Priority of the job.'),
  reason: of(text, 'Reason of the cancellation.'),
  retention: of(duration, 'Time for which the group is stored after its end.'),
  retry: of(flag, 'False fails the job although attempts are left.'),
  round: required(whole, '`round` of the journal.'),
  'retry-for': of(duration, 'Time that the backoffs between all attempts of a job span.'),
  'run-timeout': of(duration, 'Longest duration of one attempt.'),
  schedule: of(text, 'Selects the jobs of this schedule id.'),
  signal: of(list(text), 'Names of the signals for which the step waits.'),
  signature: of(text, 'Selects the jobs whose latest error is like `CODE: message`.'),
  'skip-missed': of(flag, 'Counts the ends whose jobs were deleted or retried, instead of failing.'),
  since: of(text, 'Selects the jobs from this time on. A duration counts back from now.'),
  stack: of(onlyTrue, 'The body is a stack.'),
  'start-before': of(time, 'The job expires unless it has started by then.'),
  state: commas(Object.keys(JOB_STATES), 'Selects the jobs in these states.'),
  step: of(text, 'Name of the step whose children are listed.'),
  steps: of(flag, 'The worker records durable steps.'),
  throttle: of(duration, 'With `unique`: time after the acceptance of a job in which submissions join it.'),
  timeout: of(duration, 'Time limit of the step.'),
  unacknowledged: of(onlyTrue, 'Selects the failed jobs that need attention.'),
  unique: of(text, 'Unique key of the job.'),
  'unique-from-end': of(flag, 'The window begins at the end of the job.'),
  'unique-max-delay': of(duration, 'Longest delay through replacements.'),
  'unique-replace': of(flag, 'The submission replaces the waiting job.'),
  'unique-scope': of(choice('live', 'waiting'), 'The jobs that hold their unique key.'),
  'unique-window': of(duration, 'Time for which the job holds its unique key.'),
  until: of(text, 'Selects the jobs before this time. A duration counts back from now.'),
  value: of(text, '`value_id` of a step. The response is then that value.'),
  view: of(choice('basic', 'full'), '`full` adds payload, result, checkpoint, logs and stacks.'),
  wait: of(duration, 'Longest wait, up to 5m.'),
  host: of(
    text,
    'Machine of the worker, for drains. Default: HOST in a name HOST-PID, or the address of a worker without a name.',
  ),
  worker: of(text, 'Name of the worker in the history of the job.'),
};

const FUNCTIONS = { function: required(list(text), 'Names of functions.') };
const AFTER = { after: of(duration, 'Delay before the next attempt.') };
const UNIQUE = { unique: required(text, 'Unique key of the job.') };
const GROUP_NAME = { name: of(text, 'Name of the group for people.') };

/** Other meanings, by operation. */
const EXCEPTIONS: Readonly<Record<string, Readonly<Record<string, Parameter>>>> = {
  createGroup: {
    ...GROUP_NAME,
    keep: of(flag, 'Stores the members and their results as long as the group.'),
  },
  listGroups: { ...GROUP_NAME, state: commas(GROUP_STATES, 'Selects the groups in these states.') },
  listEnds: {
    after: of(text, 'A cursor from a call with the same filters, `start` or `now`.'),
    state: commas(Object.keys(JOB_STATES).slice(3), 'Selects the ends with these states.'),
  },
  getDemand: FUNCTIONS,
  leaseJob: FUNCTIONS,
  failJob: AFTER,
  snoozeJob: { ...AFTER, step: of(list(text), 'Names of the steps for which the job waits.') },
  reportOutcomes: {
    next: of(list(text), 'Functions of which the response leases jobs.'),
    limit: of(whole, 'Largest number of jobs to lease; the number of outcomes if absent.'),
  },
  signalUnique: UNIQUE,
  sendToUnique: UNIQUE,
  sendOrStart: UNIQUE,
};

/** Throws for an option that is not described. */
export function optionOf(operation: string, name: string): Parameter {
  const option = EXCEPTIONS[operation]?.[name] ?? OPTIONS[name];
  if (option === undefined) throw new Error(`the option ${name} of ${operation} needs an entry in OPTIONS`);
  return option;
}

export type Headers = Readonly<Record<string, Parameter>>;

export const TRACE: Headers = { traceparent: of(text, 'Trace context of the job.') };
export const IDEMPOTENCY: Headers = {
  'Idempotency-Key': of(text, 'Makes the submission safe to repeat for 24 hours.'),
};
export const JOB: Headers = { 'Gearmesh-Job': required(text, 'Id of the job.') };
export const LOCATION: Headers = {
  Location: required(text, 'URL of the job or group, relative to the request.'),
};
export const UNFINISHED: Headers = {
  'Gearmesh-Job': of(text, 'Id of the job, which has not ended yet and continues.'),
  Location: of(text, 'URL of that job, relative to the request.'),
};
export const RETRY: Headers = { 'Retry-After': of(whole, 'Seconds after which to repeat the call.') };

export const LEASE_STATUS: Headers = {
  'Gearmesh-Ends': of(time, 'End of the lease.'),
  'Gearmesh-Remaining-Ms': of(whole, 'Time until the end of the lease.'),
  'Gearmesh-Cancel': of(flag, 'The job is being cancelled, so the worker should stop.'),
};

export const ASSIGNMENT: Headers = {
  ...JOB,
  ...LEASE_STATUS,
  ...TRACE,
  'Gearmesh-Lease': required(whole, 'Token of the lease.'),
  'Gearmesh-Function': required(text, 'Function, percent-encoded.'),
  'Gearmesh-Attempt': required(whole, 'Number of the attempt, from 1.'),
  'Gearmesh-Max-Attempts': of(whole, 'Number of the last possible attempt.'),
  'Gearmesh-Run-Timeout-Ms': of(whole, 'Longest duration of the attempt.'),
  'Gearmesh-Key': of(text, 'Key, percent-encoded.'),
  'Gearmesh-Group': of(text, 'Id of the group, percent-encoded.'),
  'Gearmesh-Schedule': of(text, 'Id of the schedule that submitted the job.'),
  'Gearmesh-Nominal': of(time, 'Time for which the schedule submitted the job.'),
  'Gearmesh-Snoozes': of(whole, 'Number of snoozes so far.'),
  'Gearmesh-Checkpoint': of(flag, 'The job has a checkpoint.'),
  'Gearmesh-Meta': of(text, 'Metadata, encoded like a query.'),
  'Gearmesh-Meta-Omitted': of(flag, 'The metadata is too large for a header.'),
  'Gearmesh-Feature-Level': of(whole, 'Feature level of the cluster.'),
};
