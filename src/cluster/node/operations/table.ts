import type { ChangeResult } from '../contract/call-options.js';
import { ACCESS_OPERATIONS } from './access.js';
import { BACKUP_OPERATIONS } from './backups.js';
import { GROUP_OPERATIONS } from './groups.js';
import { JOB_OPERATIONS } from './jobs.js';
import type { Operation } from './operation.js';
import { QUEUE_OPERATIONS } from './queues.js';
import { QUOTA_OPERATIONS } from './quotas.js';
import { SCHEDULE_OPERATIONS } from './schedules.js';
import { SETTING_OPERATIONS } from './settings.js';
import { SHARED_LIMIT_OPERATIONS } from './shared-limits.js';
import { STEP_OPERATIONS } from './steps.js';
import { WORKER_OPERATIONS } from './workers.js';

const ROWS = {
  ...JOB_OPERATIONS,
  ...STEP_OPERATIONS,
  ...GROUP_OPERATIONS,
  ...QUEUE_OPERATIONS,
  ...QUOTA_OPERATIONS,
  ...WORKER_OPERATIONS,
  ...SHARED_LIMIT_OPERATIONS,
  ...SCHEDULE_OPERATIONS,
  ...SETTING_OPERATIONS,
  ...ACCESS_OPERATIONS,
  ...BACKUP_OPERATIONS,
};

export type OperationName = keyof typeof ROWS;
export type RequestOf<Name extends OperationName> = Parameters<(typeof ROWS)[Name]['plan']>[0];
type OwnResult<Name extends OperationName> =
  (typeof ROWS)[Name] extends Operation<RequestOf<Name>, infer Result> ? Result : never;
export type ResultOf<Name extends OperationName> = ChangeResult & OwnResult<Name>;

/** All operations of `NodeApi.change`. An operation with a gRPC method has the name of that method. */
export const OPERATIONS = ROWS as {
  readonly [Name in OperationName]: Operation<RequestOf<Name>, OwnResult<Name>>;
};
