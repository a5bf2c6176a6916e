/** What the table of routes does not contain: the name, body and responses of each call. */
import {
  ASSIGNMENT,
  type Headers,
  IDEMPOTENCY,
  JOB,
  LEASE_STATUS,
  LOCATION,
  RETRY,
  TRACE,
  UNFINISHED,
} from './parameters.js';
import { ref, type Schema, text } from './schema.js';
import type { SHAPES } from './shapes.js';

type Content = Readonly<Record<string, { readonly schema: Schema }>>;

interface Message {
  readonly description: string;
  readonly content?: Content;
  readonly headers?: Headers;
}

export interface Operation {
  /** Generated clients name their methods after it, so it never changes. */
  readonly id: string;
  readonly summary: string;
  readonly responses: Readonly<Record<number, Message>>;
  readonly request?: Message;
}

const BINARY = { schema: { type: 'string', format: 'binary' } };

function json(shape: keyof typeof SHAPES, description: string, headers?: Headers): Message {
  return { description, content: { 'application/json': { schema: ref(shape) } }, headers };
}

/** The range of all types is left out, because generators then write the bytes as JSON. */
function upload(what: string, headers?: Headers): Message {
  const description = `${what} Any Content-Type is accepted.`;
  return { description, content: { 'application/octet-stream': BINARY }, headers };
}

function download(description: string, headers?: Headers): Message {
  return { description, content: { 'application/octet-stream': BINARY, '*/*': BINARY }, headers };
}

const plain = (description: string): Message => ({
  description,
  content: { 'text/plain': { schema: text } },
});

export const ERROR = json('Error', 'An error. After 503, the call was not applied.', RETRY);

const PAYLOAD = upload('The payload.', { ...TRACE, ...IDEMPOTENCY });
const VALUE: Message = { description: 'Any JSON value.', content: { 'application/json': { schema: {} } } };
const CHANGED = { 200: json('Change', 'The change is stored.') };
const DELIVERED = { 200: json('Delivery', 'The job has received the value.') };
const GROUP = { 200: json('Group', 'The group.') };
const RESULT = { 200: download('The result.') };
const REPORTED = { 204: { description: 'The report is accepted.', headers: LEASE_STATUS } };
const LEASED = download('The payload of a leased job.', ASSIGNMENT);
const SETTLED = { 200: LEASED, 204: { description: 'The outcome is stored, and no job is leased.' } };
const BULK = {
  200: json('BulkChange', 'The change is complete.'),
  202: json('BulkChange', 'Only with `wait`: the change continues with a call for `next`.'),
};

function call(id: string, summary: string, responses: Operation['responses'], request?: Message): Operation {
  return { id, summary, responses, request };
}

/** The key is the method and path of a route. */
export const OPERATIONS: Readonly<Record<string, Operation>> = {
  'POST /v1/run/FUNCTION': call(
    'runJob',
    'Submit a job and wait for its result',
    {
      200: download('The result.', JOB),
      409: json(
        'Error',
        'An error. With `Gearmesh-Job`, the job has not ended yet, and continues.',
        UNFINISHED,
      ),
      422: json(
        'FailedRun',
        'The job has failed, expired or was cancelled, or has succeeded with the error INVALID_RESULT.',
        JOB,
      ),
    },
    PAYLOAD,
  ),
  'POST /v1/submit/FUNCTION': call(
    'submitJob',
    'Submit a job',
    { 201: json('Submitted', 'The job is stored.', { ...JOB, ...LOCATION }) },
    PAYLOAD,
  ),
  'GET /v1/jobs/ID': call('getJob', 'Read a job', {
    200: json('Job', 'The job, at its end or after `wait`.'),
  }),
  'GET /v1/jobs/ID/result': call('getResult', 'Read the result of a job that has succeeded', RESULT),
  'GET /v1/jobs/ID/payload': call('getPayload', 'Read the payload of a job', {
    200: download('The payload.'),
  }),
  'POST /v1/jobs/ID/cancel': call('cancelJob', 'Cancel a job', CHANGED, plain('The reason.')),
  'POST /v1/jobs/ID/signal': call('signalJob', 'Send a signal to a job', DELIVERED, VALUE),
  'POST /v1/signal/FUNCTION': call(
    'signalUnique',
    'Send a signal to the job with a unique key',
    DELIVERED,
    VALUE,
  ),
  'POST /v1/jobs/ID/send': call('sendToJob', 'Send a message to a job', DELIVERED, VALUE),
  'POST /v1/send/FUNCTION': call(
    'sendToUnique',
    'Send a message to the job with a unique key',
    DELIVERED,
    VALUE,
  ),
  'POST /v1/send-or-start/FUNCTION': call(
    'sendOrStart',
    'Send a message, and create its job if necessary',
    { 200: json('DeliveryOrStart', 'The job has received the message.') },
    { ...VALUE, headers: TRACE },
  ),
  'POST /v1/jobs/ID/retry': call('retryJob', 'Queue an ended job again', CHANGED),
  'POST /v1/jobs/ID/acknowledge': call('acknowledgeJob', 'Acknowledge a failed job', CHANGED),
  'POST /v1/jobs/ID/delete': call('deleteJob', 'Delete an ended job', CHANGED),
  'POST /v1/jobs/ID/update': call('updateJob', 'Change the priority or time of a waiting job', CHANGED),
  'POST /v1/jobs/ID/payload': call(
    'setPayload',
    'Replace the payload of a waiting job',
    CHANGED,
    upload('The payload, not empty.'),
  ),
  'GET /v1/jobs': call('listJobs', 'List jobs', { 200: json('JobPage', 'A page of jobs.') }),
  'GET /v1/ends': call('listEnds', 'Read the jobs that have ended after a cursor', {
    200: json('EndPage', 'A page of ends.'),
  }),
  'GET /v1/failures': call('listFailures', 'Group the failed jobs by their errors', {
    200: json('Failures', 'The groups.'),
  }),
  'POST /v1/bulk/submit/FUNCTION': call(
    'submitJobs',
    'Submit several jobs, all or none',
    { 201: json('SubmittedJobs', 'The jobs are stored.') },
    json('NewJobs', 'Up to 1,000 jobs.', TRACE),
  ),
  'POST /v1/bulk/retry': call('retryJobs', 'Queue the selected jobs again', BULK),
  'POST /v1/bulk/acknowledge': call('acknowledgeJobs', 'Acknowledge the selected jobs', BULK),
  'POST /v1/bulk/delete': call('deleteJobs', 'Delete the selected jobs', BULK),
  'POST /v1/bulk/cancel': call('cancelJobs', 'Cancel the selected jobs', BULK),
  'POST /v1/groups': call('createGroup', 'Create a group', { 201: json('Group', 'The group.', LOCATION) }),
  'GET /v1/groups': call('listGroups', 'List groups', { 200: json('GroupPage', 'A page of groups.') }),
  'POST /v1/groups/GROUP/close': call('closeGroup', 'Close a group', GROUP),
  'POST /v1/groups/GROUP/cancel': call('cancelGroup', 'Cancel a group', GROUP),
  'POST /v1/groups/GROUP/delete': call('deleteGroup', 'Delete an ended group', CHANGED),
  'GET /v1/groups/GROUP': call('getGroup', 'Read a group', GROUP),
  'GET /v1/queues/FUNCTION': call('getQueue', 'Read the counts and limits of a queue', {
    200: json('Queue', 'The queue.'),
  }),
  'GET /v1/demand': call('getDemand', 'Count the jobs that run or could start', {
    200: json('Demand', 'The count.'),
  }),
  'GET /v1/defaults/FUNCTION': call('getDefaults', 'Read the defaults of a function', {
    200: json('Defaults', 'The defaults.'),
  }),
  'POST /v1/defaults/FUNCTION': call('setDefaults', 'Change the defaults of a function', CHANGED),
  'POST /v1/schedules/apply': call(
    'applySchedules',
    'Declare a set of schedules',
    { 200: json('AppliedSchedules', 'The changes.') },
    json('ScheduleSet', 'The whole set.'),
  ),
  'POST /v1/lease': call('leaseJob', 'Lease a job', {
    200: LEASED,
    204: { description: 'No job is waiting.' },
  }),
  'POST /v1/jobs/ID/done': call('completeJob', 'Report the result of a job', SETTLED, upload('The result.')),
  'POST /v1/jobs/ID/fail': call('failJob', 'Report a failure', SETTLED, plain('The message or stack.')),
  'POST /v1/jobs/ID/release': call(
    'releaseJob',
    'Return a job to its queue',
    { 204: { description: 'The attempt does not count.' } },
    plain('The reason.'),
  ),
  'POST /v1/jobs/ID/snooze': call('snoozeJob', 'Return a job with a delay', SETTLED),
  'POST /v1/outcomes': call(
    'reportOutcomes',
    'Report many outcomes, and lease further jobs',
    {
      200: json('ReportedOutcomes', 'All outcomes are stored.'),
      422: json(
        'ReportedOutcomes',
        'Some outcomes are rejected, the others are stored, and `jobs` is empty.',
      ),
    },
    json('NewOutcomes', 'Up to 1,000 outcomes.'),
  ),
  'POST /v1/jobs/ID/extend': call('extendLease', 'Extend a lease', REPORTED),
  'POST /v1/jobs/ID/progress': call('reportProgress', 'Report progress', REPORTED, plain('A message.')),
  'POST /v1/jobs/ID/log': call('appendLog', 'Append to the log of the attempt', REPORTED, plain('Lines.')),
  'POST /v1/jobs/ID/checkpoint': call(
    'saveCheckpoint',
    'Save a checkpoint',
    REPORTED,
    upload('The checkpoint.'),
  ),
  'GET /v1/jobs/ID/checkpoint': call('getCheckpoint', 'Read the checkpoint', {
    200: download('The checkpoint.'),
    204: { description: 'The job has no checkpoint.' },
  }),
  'POST /v1/jobs/ID/steps': call(
    'addStep',
    'Record a step',
    { 200: json('Step', 'The step.', LEASE_STATUS), ...REPORTED },
    VALUE,
  ),
  'GET /v1/jobs/ID/steps': call('getSteps', 'Read the journal, or one of its values', {
    200: {
      description: 'The journal; with the option `value`, any JSON value.',
      content: { 'application/json': { schema: { anyOf: [ref('Journal'), {}] } } },
    },
  }),
  'POST /v1/jobs/ID/restart': call(
    'restartJob',
    'Restart a durable job',
    REPORTED,
    upload('The new payload.'),
  ),
  'GET /v1/jobs/ID/inputs': call('listInputs', 'List the jobs for which a job has waited', {
    200: json('InputPage', 'A page of inputs.'),
  }),
  'GET /v1/jobs/ID/input': call('getInput', 'Read the result of an input', RESULT),
};
