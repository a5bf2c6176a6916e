/**
 * Client for Gearmesh: submits, follows and manages jobs.
 *
 * @example
 * import { Client } from 'gearmesh/client';
 *
 * const client = new Client({ endpoints: ['n1:7730', 'n2:7730', 'n3:7730'] });
 *
 * // Background job: resolves once the job is on disk on a majority of the nodes.
 * await client.submit('thumbnail', { file: 'cat.png' }, { priority: 'low', uniqueKey: 'cat.png' });
 *
 * // Foreground job: follows the job and returns its result, even if a node fails meanwhile.
 * const run = client.run('reverse', 'Hello World!');
 * for await (const event of run) console.log(event.type);
 * console.log(await (await run.result).text());
 *
 * await client.close();
 *
 * @module gearmesh/client
 */

export type * from '../../shared/model/access-types.js';
export {
  AbortedError,
  BatchError,
  type FieldViolation,
  GearmeshError,
  JobCancelledError,
  type JobEnd,
  JobEndedError,
  JobExpiredError,
  JobFailedError,
  type Outcome,
  type Reason,
  type StatusCode,
} from '../../shared/model/errors.js';
export type * from '../../shared/model/groups/group-types.js';
export { defineJob, type JobDefaults, type JobDefinition } from '../../shared/model/jobs/definition.js';
export type { Json } from '../../shared/model/jobs/schema.js';
export type * from '../../shared/model/limit-types.js';
export {
  decodeJson,
  decodePayload,
  decodeText,
  type EncodedPayload,
  encodePayload,
  type JsonValue,
  type PayloadInput,
  type PayloadStream,
} from '../../shared/model/payload.js';
export type * from '../../shared/model/rule-types.js';
export type * from '../../shared/model/schedules/schedule-types.js';
export type * from '../../shared/model/security-options.js';
export type * from '../../shared/model/step-types.js';
export type * from '../../shared/model/types.js';
export type { Access } from './administration/access.js';
export type { BulkOptions, BulkResult } from './administration/bulk.js';
export type { Cluster, ReplaceOptions } from './administration/cluster.js';
export type { JobFilter } from './administration/job-filter.js';
export type { Limits, SharedLimitChanges } from './administration/limits.js';
export type { Namespaces, QuotaChanges } from './administration/namespaces.js';
export type { ListKeysOptions, ListQueuesOptions, Queues } from './administration/queues.js';
export type { ClusterSettings } from './administration/settings.js';
export type { SendOptions, SignalTarget } from './administration/signals.js';
export type { DrainOptions, ListWorkersOptions, WorkerInfo, Workers } from './administration/workers.js';
export {
  Client,
  type FailuresOptions,
  type GetOptions,
  type JobInput,
  type ListOptions,
  type SubmitManyOptions,
  type WatchOptions,
} from './client.js';
export type { EndedJob, EndsOptions } from './feed.js';
export { toMermaid } from './groups/group-picture.js';
export type { Groups } from './groups/groups.js';
export type { AfterStep, Step, StepOptions, Workflow, WorkflowOptions } from './groups/workflow.js';
export { PayloadStreamError } from './payloads/source.js';
export { PayloadLostError } from './payloads/upload.js';
export type { JobResult } from './results/result.js';
export type { RunEvent } from './results/run-events.js';
export type { GetScheduleOptions, ListSchedulesOptions, Schedules } from './schedules/schedules.js';
export type { Submission, SubmitMiddleware } from './submission/middleware.js';
export type { OutboxOptions, SqlConnection } from './submission/outbox.js';
export type { Run } from './submission/run.js';
