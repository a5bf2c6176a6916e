import { JobAction } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { Permission } from '../../../../cluster/node/contract/permissions.js';
import { BULK_OPTIONS, bulk } from './bulk.js';
import { submitMany } from './bulk-submit.js';
import type { Handler } from './call.js';
import { DEFAULTS_OPTIONS, getDefaults, setDefaults } from './defaults.js';
import { FILTER_OPTIONS } from './filter.js';
import { createGroup, deleteGroup, endGroup, GROUP_OPTIONS, getGroup, listGroups } from './groups.js';
import { getInput, listInputs } from './inputs.js';
import { JOB_OPTIONS } from './job-fields.js';
import {
  cancel,
  changeJob,
  getJob,
  getPayload,
  getResult,
  setPayload,
  UPDATE_OPTIONS,
  update,
} from './jobs.js';
import {
  done,
  extend,
  fail,
  getCheckpoint,
  LEASE_OPTIONS,
  lease,
  log,
  progress,
  release,
  saveCheckpoint,
  snooze,
} from './leases.js';
import { listEnds, listFailures, listJobs } from './lists.js';
import { reportOutcomes } from './outcomes.js';
import { getDemand, getQueue } from './queues.js';
import { APPLY_OPTIONS, applySet } from './schedules.js';
import { addStep, getSteps, restartJob, START_OPTIONS, sendOrStartJob, signal } from './steps.js';
import { run, submit } from './submissions.js';

export interface Route {
  readonly method: 'GET' | 'POST';
  /** Path with the placeholder FUNCTION, GROUP or ID. */
  readonly path: string;
  /** The first group is the text in place of the placeholder. */
  readonly pattern: RegExp;
  readonly permission: Permission;
  readonly handler: Handler;
  readonly options: readonly string[];
  readonly takesBody: boolean;
}

function routeOf(method: Route['method'], takesBody: boolean) {
  return (path: string, permission: Permission, handler: Handler, options: readonly string[]): Route => {
    const pattern = new RegExp(`^${path.replace(/FUNCTION|GROUP/, '(.*)').replace('ID', '([^/]*)')}$`);
    return { method, path, pattern, permission, handler, options: [...options, 'namespace'], takesBody };
  };
}

const get = routeOf('GET', false);
const post = routeOf('POST', true);
const postEmpty = routeOf('POST', false);

const TYPE = 'content-type';
const NEXT = ['next', ...LEASE_OPTIONS];

export const ROUTES: readonly Route[] = [
  post('/v1/run/FUNCTION', 'submit', run, ['wait', ...JOB_OPTIONS, TYPE]),
  post('/v1/submit/FUNCTION', 'submit', submit, [...JOB_OPTIONS, TYPE]),
  get('/v1/jobs/ID', 'readStates', getJob, ['wait', 'view']),
  get('/v1/jobs/ID/result', 'readJobs', getResult, ['wait']),
  get('/v1/jobs/ID/payload', 'readPayload', getPayload, []),
  post('/v1/jobs/ID/cancel', 'cancel', cancel, ['grace']),
  post('/v1/jobs/ID/signal', 'submit', signal('jobId'), ['name']),
  post('/v1/signal/FUNCTION', 'submit', signal('function'), ['unique', 'name']),
  post('/v1/jobs/ID/send', 'submit', signal('jobId', 'message'), ['name', 'id']),
  post('/v1/send/FUNCTION', 'submit', signal('function', 'message'), ['unique', 'name', 'id']),
  post('/v1/send-or-start/FUNCTION', 'submit', sendOrStartJob, START_OPTIONS),
  postEmpty('/v1/jobs/ID/retry', 'operate', changeJob('retry'), []),
  postEmpty('/v1/jobs/ID/acknowledge', 'operate', changeJob('acknowledge'), []),
  postEmpty('/v1/jobs/ID/delete', 'operate', changeJob('delete'), []),
  postEmpty('/v1/jobs/ID/update', 'updateJobs', update, UPDATE_OPTIONS),
  post('/v1/jobs/ID/payload', 'submit', setPayload, [...UPDATE_OPTIONS, TYPE]),
  get('/v1/jobs', 'readStates', listJobs, [...FILTER_OPTIONS, 'order', 'limit', 'view', 'page', 'wait']),
  get('/v1/ends', 'readJobs', listEnds, [
    'function',
    'state',
    'after',
    'limit',
    'view',
    'wait',
    'skip-missed',
  ]),
  get('/v1/failures', 'readJobs', listFailures, ['function']),
  post('/v1/bulk/submit/FUNCTION', 'submit', submitMany, []),
  postEmpty('/v1/bulk/retry', 'operate', bulk(JobAction.RETRY), BULK_OPTIONS),
  postEmpty('/v1/bulk/acknowledge', 'operate', bulk(JobAction.ACKNOWLEDGE), BULK_OPTIONS),
  postEmpty('/v1/bulk/delete', 'operate', bulk(JobAction.DELETE), BULK_OPTIONS),
  // The reason is an option, so that a filter that is sent as the body by mistake is refused.
  postEmpty('/v1/bulk/cancel', 'cancel', bulk(JobAction.CANCEL), [...BULK_OPTIONS, 'reason', 'grace']),
  postEmpty('/v1/groups', 'submit', createGroup, GROUP_OPTIONS),
  get('/v1/groups', 'readJobs', listGroups, ['state', 'name', 'parent', 'limit', 'page']),
  postEmpty('/v1/groups/GROUP/close', 'submit', endGroup('close'), []),
  postEmpty('/v1/groups/GROUP/cancel', 'cancel', endGroup('cancel'), ['clean-up']),
  postEmpty('/v1/groups/GROUP/delete', 'operate', deleteGroup, []),
  get('/v1/groups/GROUP', 'readJobs', getGroup, ['wait']),
  get('/v1/queues/FUNCTION', 'readQueues', getQueue, []),
  get('/v1/demand', 'readQueues', getDemand, ['function']),
  get('/v1/defaults/FUNCTION', 'readQueues', getDefaults, []),
  postEmpty('/v1/defaults/FUNCTION', 'operate', setDefaults, DEFAULTS_OPTIONS),
  post('/v1/schedules/apply', 'submit', applySet, APPLY_OPTIONS),
  postEmpty('/v1/lease', 'work', lease, ['function', 'wait', ...LEASE_OPTIONS]),
  post('/v1/jobs/ID/done', 'work', done, ['lease', 'cost', ...NEXT, TYPE]),
  post('/v1/jobs/ID/fail', 'work', fail, [
    'lease',
    'code',
    'message',
    'message-bytes',
    'stack',
    'retry',
    'after',
    'pause-key',
    'pause-limit',
    'cost',
    ...NEXT,
  ]),
  post('/v1/jobs/ID/release', 'work', release, ['lease', 'pause-key']),
  postEmpty('/v1/jobs/ID/snooze', 'work', snooze, [
    'lease',
    'after',
    'step',
    'pause-key',
    'pause-limit',
    'cost',
    ...NEXT,
  ]),
  post('/v1/outcomes', 'work', reportOutcomes, [...NEXT, 'limit']),
  postEmpty('/v1/jobs/ID/extend', 'work', extend, ['lease', 'for']),
  post('/v1/jobs/ID/progress', 'work', progress, ['lease', 'done', 'of']),
  post('/v1/jobs/ID/log', 'work', log, ['lease']),
  post('/v1/jobs/ID/checkpoint', 'work', saveCheckpoint, ['lease', 'number', TYPE]),
  get('/v1/jobs/ID/checkpoint', 'work', getCheckpoint, ['lease']),
  post('/v1/jobs/ID/steps', 'work', addStep, [
    'lease',
    'name',
    'kind',
    'duration',
    'signal',
    'timeout',
    'clean-up',
    'error',
    'message',
  ]),
  get('/v1/jobs/ID/steps', 'work', getSteps, ['lease', 'value']),
  post('/v1/jobs/ID/restart', 'work', restartJob, ['lease', 'round']),
  get('/v1/jobs/ID/inputs', 'work', listInputs, ['lease', 'page', 'step']),
  get('/v1/jobs/ID/input', 'work', getInput, ['lease', 'job']),
];
