import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { AccessServiceService } from '../../../../../proto/gen/gearmesh/v1/access.js';
import { BackupServiceService } from '../../../../../proto/gen/gearmesh/v1/backup.js';
import { ClusterServiceService } from '../../../../../proto/gen/gearmesh/v1/cluster.js';
import { DiagnosisServiceService } from '../../../../../proto/gen/gearmesh/v1/diagnosis.js';
import { GroupServiceService } from '../../../../../proto/gen/gearmesh/v1/group.js';
import { JobServiceService } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { QueueServiceService } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import { ScheduleServiceService } from '../../../../../proto/gen/gearmesh/v1/schedule.js';
import { WorkerServiceService } from '../../../../../proto/gen/gearmesh/v1/worker.js';

interface ServiceConfig {
  readonly healthCheckConfig: { readonly serviceName: string };
  readonly methodConfig: readonly {
    readonly name: readonly { readonly service: string; readonly method: string }[];
    readonly retryPolicy: { readonly retryableStatusCodes: readonly string[] };
  }[];
}

const config = JSON.parse(readFileSync('proto/service_config.json', 'utf8')) as ServiceConfig;
const SERVICES = [
  JobServiceService,
  GroupServiceService,
  WorkerServiceService,
  QueueServiceService,
  ScheduleServiceService,
  ClusterServiceService,
  DiagnosisServiceService,
  AccessServiceService,
  BackupServiceService,
];
const known = SERVICES.flatMap((service) => Object.values(service).map(({ path }) => path));
const retried = config.methodConfig.flatMap(({ name }) =>
  name.map(({ service, method }) => `/${service}/${method}`),
);

/** Methods that must not be retried automatically: a repetition can have an effect of its own, or the client streams requests. */
const NOT_RETRIED = [
  'SubmitJob',
  'SubmitJobs',
  'ImportJobs',
  'SubmitStream',
  'RunJob',
  'Work',
  'CancelJob',
  'RetryJob',
  'DeleteJob',
  'ChangeJobs',
  'UpdateJob',
  'AcknowledgeJob',
  'CreateGroup',
  'CloseGroup',
  'CancelGroup',
  'WindDownGroup',
  'DeleteGroup',
  'AppendLog',
  'SaveCheckpoint',
  'SetQueueDefaults',
  'DeclareQueueDefaults',
  'SendData',
  'PauseQueue',
  'ResumeQueue',
  'PauseAllQueues',
  'ResumeAllQueues',
  'ResumeRestored',
  'PurgeQueue',
  'SetQueueLimits',
  'SetQueueFlow',
  'SetKeyLimits',
  'SignalJob',
  'SendMessage',
  'SendOrStart',
  'RecordSteps',
  'SetSharedLimit',
  'DeleteSharedLimit',
  'SetQuota',
  'DrainWorker',
  'ResumeWorker',
  'DropQueue',
  'TransferLeadership',
  'ReplaceNode',
  'AddNodes',
  'RemoveNodes',
  'PromoteNode',
  'RecoverNode',
  'ChangeSettings',
  'RaiseFeatureLevel',
  'RequestErasure',
  'CreateSchedule',
  'ApplySchedules',
  'DeleteSchedule',
  'UpdateSchedule',
  'PauseSchedule',
  'ResumeSchedule',
  'TriggerSchedule',
  'BackfillSchedule',
  'CreateToken',
  'RotateToken',
  'RevokeToken',
  'Grant',
  'Ungrant',
  'SetEnforced',
  'RecordSetUp',
  'WatchEnds',
  'ReadState',
  'ReadLog',
  'ReadBlob',
  'NoteBackup',
];

test('the published service config retries exactly the methods that can be repeated safely', () => {
  const notRetried = known.filter((path) => NOT_RETRIED.includes(path.split('/')[2]!));
  expect(notRetried).toHaveLength(NOT_RETRIED.length);
  expect([...retried, ...notRetried].sort()).toEqual([...known].sort());
  for (const { retryPolicy } of config.methodConfig) {
    expect(retryPolicy.retryableStatusCodes).toEqual(['UNAVAILABLE']);
  }
});

test('the service config checks the health of the service that accepts jobs, which reports a full disk', () => {
  expect(JobServiceService.submitJob.path).toBe(`/${config.healthCheckConfig.serviceName}/SubmitJob`);
});
