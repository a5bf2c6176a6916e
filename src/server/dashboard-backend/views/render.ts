import type { Permission } from '../../../cluster/node/contract/permissions.js';
import type { Query, ViewName, Views } from '../view-types.js';
import { history } from './charts.js';
import { cluster } from './cluster.js';
import type { Steps, ViewContext } from './context.js';
import { failures } from './failures.js';
import { functionDetail, functions } from './functions.js';
import { groupDetail, groups } from './groups.js';
import { jobDetail, jobs } from './jobs.js';
import { overview, status } from './overview.js';
import { schedules } from './schedules.js';
import { workers } from './workers.js';

/** What a caller needs to watch a view. Each view then leaves out the functions for which the caller lacks the permission. */
export const VIEW_PERMISSIONS: Readonly<Record<ViewName, Permission>> = {
  status: 'readQueues',
  overview: 'readQueues',
  history: 'readQueues',
  functions: 'readQueues',
  function: 'readQueues',
  jobs: 'readJobs',
  failures: 'readJobs',
  job: 'readJobs',
  groups: 'readJobs',
  group: 'readJobs',
  workers: 'readWorkers',
  schedules: 'readJobs',
  cluster: 'readCluster',
};

export type Rendering = Steps<Views[ViewName], Views[ViewName]>;

export function* render(context: ViewContext, query: Query): Rendering {
  switch (query.view) {
    case 'status':
      return yield* status(context);
    case 'overview':
      return yield* overview(context);
    case 'history':
      return yield* history(context, query.range);
    case 'functions':
      return yield* functions(context, query);
    case 'function':
      return yield* functionDetail(context, query);
    case 'jobs':
      return yield* jobs(context, query);
    case 'failures':
      return yield* failures(context, query);
    case 'job':
      return jobDetail(context, query.job, query.namespace, query.stepsBefore);
    case 'groups':
      return yield* groups(context, query);
    case 'group':
      return groupDetail(context, query.namespace, query.group);
    case 'workers':
      return yield* workers(context, query);
    case 'schedules':
      return yield* schedules(context, query);
    case 'cluster':
      return cluster(context);
  }
}
