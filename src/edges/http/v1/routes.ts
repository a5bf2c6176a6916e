import type { Permission } from '../../../node/contract/permissions.js';
import type { Handler } from './call.js';
import { JOB_OPTIONS } from './job-fields.js';
import { cancel, getJob, getPayload, getResult, retry } from './jobs.js';
import { done, extend, fail, lease, progress, release } from './leases.js';
import { run, submit } from './submissions.js';

export interface Route {
  readonly method: 'GET' | 'POST';
  /** Path with the placeholder FUNCTION or ID. */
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
    const pattern = new RegExp(`^${path.replace('FUNCTION', '(.*)').replace('ID', '([^/]*)')}$`);
    return { method, path, pattern, permission, handler, options: [...options, 'namespace'], takesBody };
  };
}

const get = routeOf('GET', false);
const post = routeOf('POST', true);
const postEmpty = routeOf('POST', false);

export const ROUTES: readonly Route[] = [
  post('/v1/run/FUNCTION', 'submit', run, ['wait', ...JOB_OPTIONS]),
  post('/v1/submit/FUNCTION', 'submit', submit, JOB_OPTIONS),
  get('/v1/jobs/ID', 'readJobs', getJob, ['wait']),
  get('/v1/jobs/ID/result', 'readJobs', getResult, ['wait']),
  get('/v1/jobs/ID/payload', 'readPayload', getPayload, []),
  post('/v1/jobs/ID/cancel', 'cancel', cancel, ['grace']),
  postEmpty('/v1/jobs/ID/retry', 'operate', retry, []),
  postEmpty('/v1/lease', 'work', lease, ['function', 'wait', 'for', 'once', 'worker']),
  post('/v1/jobs/ID/done', 'work', done, ['lease']),
  post('/v1/jobs/ID/fail', 'work', fail, ['lease', 'code', 'retry', 'after', 'pause-key']),
  post('/v1/jobs/ID/release', 'work', release, ['lease', 'pause-key']),
  postEmpty('/v1/jobs/ID/extend', 'work', extend, ['lease', 'for']),
  post('/v1/jobs/ID/progress', 'work', progress, ['lease', 'done', 'of']),
];
