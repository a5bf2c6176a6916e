import { AccessServiceService } from '../../../../proto/gen/gearmesh/v1/access.js';
import { BackupServiceService } from '../../../../proto/gen/gearmesh/v1/backup.js';
import { CallServiceService } from '../../../../proto/gen/gearmesh/v1/calls.js';
import { ClusterServiceService } from '../../../../proto/gen/gearmesh/v1/cluster.js';
import { DiagnosisServiceService } from '../../../../proto/gen/gearmesh/v1/diagnosis.js';
import { FitnessServiceService } from '../../../../proto/gen/gearmesh/v1/fitness.js';
import { GroupServiceService } from '../../../../proto/gen/gearmesh/v1/group.js';
import { JobServiceService } from '../../../../proto/gen/gearmesh/v1/job.js';
import { PayloadServiceService } from '../../../../proto/gen/gearmesh/v1/payloads.js';
import { QueueServiceService } from '../../../../proto/gen/gearmesh/v1/queue.js';
import { ScheduleServiceService } from '../../../../proto/gen/gearmesh/v1/schedule.js';
import { WorkerServiceService } from '../../../../proto/gen/gearmesh/v1/worker.js';
import { HealthService } from '../../../../proto/gen/grpc/health/v1/health.js';
import { ServerReflectionService } from '../../../../proto/gen/grpc/reflection/v1/reflection.js';
import { ServerReflectionService as ServerReflectionServiceAlpha } from '../../../../proto/gen/grpc/reflection/v1alpha/reflection.js';
import type { Permission } from '../../../cluster/node/contract/permissions.js';
import { OPERATIONS, type OperationName } from '../../../cluster/node/operations/table.js';
import { CHANNELZ } from './channelz-definition.js';

/** What a call needs before its request is read. `open`: nothing; the caller is not even identified. */
export type MethodPermission = Permission | 'open';

/** Permissions by the path of the method, for example `/gearmesh.v1.JobService/GetJob`. */
export type MethodPermissions = ReadonlyMap<string, MethodPermission>;

type Row = readonly [path: string, permission: MethodPermission];

/** A method with the name of an operation has its permission. Any other method without a permission is a type error. */
function rows<Name extends string>(
  service: Readonly<Record<Name, { readonly path: string }>>,
  permissions: Readonly<Record<Exclude<NoInfer<Name>, OperationName>, MethodPermission>>,
): Row[] {
  return (Object.keys(service) as Name[]).map((name) => [
    service[name].path,
    name in OPERATIONS
      ? OPERATIONS[name as OperationName].permission
      : permissions[name as keyof typeof permissions],
  ]);
}

const OWN_ROWS: readonly Row[] = [
  ...rows(JobServiceService, {
    submitJob: 'submit',
    submitJobs: 'submit',
    importJobs: 'submit',
    submitStream: 'submit',
    runJob: 'submit',
    watchJob: 'readJobs',
    getJob: 'readStates',
    listJobs: 'readStates',
    listEnds: 'readJobs',
    watchEnds: 'readJobs',
    listFailures: 'readJobs',
    // Every role that may retry or delete jobs may also cancel them.
    changeJobs: 'cancel',
  }),
  ...rows(GroupServiceService, { getGroup: 'readJobs', listGroups: 'readJobs' }),
  ...rows(WorkerServiceService, {
    work: 'work',
    leaseJobs: 'work',
    extendLeases: 'work',
    completeJob: 'work',
    failJob: 'work',
    releaseJob: 'work',
    snoozeJob: 'work',
    reportOutcomes: 'work',
    listInputs: 'work',
    recordSteps: 'work',
    reportProgress: 'work',
    sendData: 'work',
  }),
  // Each of its calls needs its own permission.
  ...rows(CallServiceService, { shareCalls: 'connect' }),
  ...rows(PayloadServiceService, {
    uploadPayload: 'upload',
    downloadPayload: 'readPayload',
    readStepValues: 'readPayload',
  }),
  ...rows(QueueServiceService, {
    listQueues: 'readQueues',
    getQueue: 'readQueues',
    listKeys: 'readKeys',
    listNamespaces: 'readQueues',
    listWorkers: 'readWorkers',
    watchQueues: 'readQueues',
  }),
  ...rows(ScheduleServiceService, {
    getSchedule: 'readJobs',
    listSchedules: 'readJobs',
    previewSchedule: 'readJobs',
  }),
  ...rows(ClusterServiceService, {
    getCluster: 'readCluster',
    transferLeadership: 'administer',
    replaceNode: 'administer',
    addNodes: 'administer',
    removeNodes: 'administer',
    promoteNode: 'administer',
    raiseFeatureLevel: 'administer',
    recoverNode: 'administer',
    getSettings: 'readCluster',
  }),
  ...rows(BackupServiceService, { readState: 'backUp', readLog: 'backUp', readBlob: 'backUp' }),
  ...rows(FitnessServiceService, { watchFitness: 'open' }),
  ...rows(DiagnosisServiceService, { diagnose: 'readCluster' }),
  ...rows(AccessServiceService, {
    listTokens: 'manageAccess',
    listGrants: 'manageAccess',
    listSetUps: 'administer',
    whoAmI: 'connect',
    listAudit: 'manageAccess',
  }),
];

/**
 * Returns the permissions of all methods of the server. A call is admitted if its caller has the permission for any function.
 * `Caller.api` then checks it for the function that the request concerns.
 */
export function methodPermissions(): MethodPermissions {
  return new Map([
    ...OWN_ROWS,
    ...rows(HealthService, { check: 'open', list: 'open', watch: 'open' }),
    ...rows(ServerReflectionService, { serverReflectionInfo: 'connect' }),
    ...rows(ServerReflectionServiceAlpha, { serverReflectionInfo: 'connect' }),
    ...Object.values(CHANNELZ).map(({ path }): Row => [path, 'readCluster']),
  ]);
}
