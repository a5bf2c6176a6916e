/**
 * Goal: each gRPC method serves exactly the documented roles, and only for their functions. The expectations do not use the
 * tables of the product. The methods come from the protos, so a new method fails until it has a row.
 */
import { randomUUID } from 'node:crypto';
import type { JsonObject } from '@bufbuild/protobuf';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { GrpcCaller, METHODS } from '../support/grpc-caller.js';
import { SecureCluster } from '../support/secure-cluster.js';

const LIMITED_ROLES = ['viewer', 'submitter', 'worker', 'operator', 'monitor'] as const;
type Role = (typeof LIMITED_ROLES)[number];

/** Namespace and prefix of the functions. Limited callers have a grant only for the first place. */
const PLACES = {
  'own function': ['shop', 'own.'],
  'foreign function': ['shop', 'foreign.'],
  'other namespace': ['bank', 'own.'],
} as const;
type Place = keyof typeof PLACES;

/** A function that no other call has used. */
type Target = { readonly namespace: string; readonly function: string };

interface Row {
  /** Callers that are served in addition to administrators. */
  readonly roles: readonly Role[] | 'everybody' | 'authenticated';
  /** Result for one of these roles outside its functions. Absent: the method concerns no function. */
  readonly outside?: 'PERMISSION_DENIED' | 'NOT_FOUND' | 'LEASE_LOST' | 'NOT_LISTED';
  /** Replaces `outside` in a namespace for which the caller has no grant. */
  readonly otherNamespace?: 'PERMISSION_DENIED';
  /** True: the grant must cover all namespaces and functions. */
  readonly isClusterWide?: boolean;
  /** Creates the objects that the request needs, as administrator, and returns the request. Default: an empty request. */
  readonly request?: (target: Target) => JsonObject | Promise<JsonObject>;
  /** Result for a permitted caller. Default `OK`. */
  readonly served?: string;
}

interface Subject {
  readonly caller: GrpcCaller;
  /** `stranger`: no valid credential. `none`: no grant. */
  readonly role: Role | 'admin' | 'stranger' | 'none';
  readonly hasAllFunctions: boolean;
}

let secure: SecureCluster;
let admin: GrpcCaller;
const subjects = new Map<string, Subject>();
let targets = 0;

beforeAll(async () => {
  // A node does not offer WatchFitness with longer timeouts, or without the detection of sickness.
  secure = await SecureCluster.start({
    nodes: 1,
    flags: ['--election-timeout-ms', '1000', '--node-sick-ms', '600'],
  });
  const add = (name: string, role: Subject['role'], token?: string, hasAllFunctions = false): GrpcCaller => {
    const caller = new GrpcCaller(secure.cluster.endpoints[0]!, secure.tls);
    caller.token = token;
    subjects.set(name, { caller, role, hasAllFunctions });
    return caller;
  };
  const valid = await secure.token('root', [{ role: 'admin', namespace: '*', function: '*' }]);
  add('no credential', 'stranger');
  add('wrong token', 'stranger', `${valid.slice(0, -10)}${'0'.repeat(10)}`);
  add('token without grants', 'none', await secure.token('none', []));
  for (const role of LIMITED_ROLES) {
    add(role, role, await secure.token(role, [{ role, namespace: 'shop', function: 'own.*' }]));
    add(
      `${role} of all functions`,
      role,
      await secure.token(`all-${role}`, [{ role, namespace: '*', function: '*' }]),
      true,
    );
  }
  add('admin', 'admin', valid);
  admin = new GrpcCaller(secure.cluster.endpoints[0]!, { ...secure.tls, token: secure.adminToken });
});

afterAll(async () => {
  for (const { caller } of subjects.values()) caller.close();
  admin?.close();
  await secure?.remove();
});

const submission = ({ namespace, function: fn }: Target): JsonObject => ({
  namespace,
  job: { function: fn, payload: 'AAAA' },
});
const batch = ({ namespace, function: fn }: Target): JsonObject => ({ namespace, jobs: [{ function: fn }] });
const yearly = (target: Target): JsonObject => ({
  ...submission(target),
  calendar: { minute: '0', hour: '0', dayOfMonth: '1', month: '1' },
});
const declared = ({ namespace, function: fn }: Target): JsonObject => ({
  namespace,
  set: `set-${++targets}`,
  schedules: [{ name: 'yearly', timing: { cron: '@yearly' }, job: { function: fn } }],
});
const poll = ({ namespace, function: fn }: Target): JsonObject => ({
  namespace,
  workerName: 'w',
  functions: [fn],
});

async function job(target: Target): Promise<JsonObject> {
  const { jobId } = await admin.call('JobService/SubmitJob', submission(target));
  return { namespace: target.namespace, jobId: jobId! };
}

async function poller(target: Target): Promise<JsonObject> {
  const name = `poller.${++targets}`;
  await admin.call('WorkerService/LeaseJobs', { ...poll(target), workerName: name });
  return { namespace: target.namespace, name };
}

async function cancelledJob(target: Target): Promise<JsonObject> {
  const name = await job(target);
  await admin.call('JobService/CancelJob', name);
  return name;
}

async function lease(target: Target): Promise<JsonObject & { leaseToken: string }> {
  const name = await job(target);
  const { assignments } = await admin.call<{ assignments: [{ leaseToken: string }] }>(
    'WorkerService/LeaseJobs',
    { ...poll(target), steps: true },
  );
  return { ...name, leaseToken: assignments[0].leaseToken };
}

async function failedJob(target: Target): Promise<JsonObject> {
  const { leaseToken, ...name } = await lease(target);
  await admin.call('WorkerService/FailJob', { ...name, leaseToken, error: { code: 'E' } });
  return name;
}

async function result(target: Target): Promise<JsonObject> {
  const held = await lease(target);
  await admin.call('WorkerService/CompleteJob', { ...held, result: 'AAAA' });
  return { ...held, leaseToken: 0, part: 'PAYLOAD_PART_RESULT' };
}

async function queue(target: Target): Promise<JsonObject> {
  await admin.call('QueueService/PauseQueue', target);
  return target;
}

async function schedule(target: Target): Promise<JsonObject> {
  const { scheduleId } = await admin.call('ScheduleService/CreateSchedule', yearly(target));
  return { namespace: target.namespace, scheduleId: scheduleId! };
}

/** An open group with one member. */
async function group({ namespace, function: fn }: Target): Promise<{ namespace: string; groupId: string }> {
  const name = { namespace, groupId: `group-${++targets}` };
  await admin.call('GroupService/CreateGroup', name);
  await admin.call('JobService/SubmitJob', { namespace, job: { function: fn, groupId: name.groupId } });
  return name;
}

async function token({ function: name }: Target): Promise<JsonObject> {
  await admin.call('AccessService/CreateToken', { name });
  return { name };
}

const newGrant = (target: Target): JsonObject => ({
  grant: { principal: 'cert:app', role: 'ROLE_VIEWER', ...target },
});

const READERS = ['viewer', 'submitter', 'operator'] as const;
const OBSERVERS = [...READERS, 'monitor'] as const;
const SUBMIT: Row = { roles: ['submitter'], outside: 'PERMISSION_DENIED' };
const READ: Row = { roles: READERS, outside: 'NOT_FOUND' };
const LIST: Row = { roles: READERS, outside: 'NOT_LISTED' };
const CANCEL: Row = { roles: ['submitter', 'operator'], outside: 'NOT_FOUND' };
const OPERATE: Row = { roles: ['operator'], outside: 'NOT_FOUND' };
const TAKE: Row = { roles: ['worker'], outside: 'PERMISSION_DENIED' };
const LEASE: Row = { roles: ['worker'], outside: 'LEASE_LOST' };
const GROUP = { outside: 'NOT_FOUND', otherNamespace: 'PERMISSION_DENIED' } as const;
const STATUS: Row = { roles: ['viewer', 'operator', 'monitor'], isClusterWide: true };
const ALL_QUEUES: Row = {
  roles: ['operator'],
  isClusterWide: true,
  request: () => ({ namespace: 'no-queues' }),
};
const ADMIN: Row = { roles: [] };
const REFLECTION: Row = { roles: 'authenticated', request: () => ({ listServices: '*' }) };

async function sharedLimit(t: Parameters<typeof queue>[0]) {
  const request = { namespace: t.namespace, name: t.function, functions: [t.function] };
  await admin.call('QueueService/SetSharedLimit', request);
  return request;
}

/** A text after the name of the method distinguishes further rows of this method. */
const ROWS: Readonly<Record<string, Row>> = {
  'JobService/SubmitJob': { ...SUBMIT, request: submission },
  'JobService/SubmitJobs': { ...SUBMIT, request: batch },
  'JobService/ImportJobs': {
    ...SUBMIT,
    request: (target) => ({ ...batch(target), importId: randomUUID(), position: 0, total: 1 }),
  },
  'JobService/SubmitStream': { ...SUBMIT, request: batch },
  'JobService/RunJob': { ...SUBMIT, request: submission },
  'JobService/WatchJob': { ...READ, request: job },
  'JobService/GetJob': { ...READ, roles: OBSERVERS, request: job },
  'JobService/GetJob in full': {
    ...READ,
    request: async (t) => ({ ...(await job(t)), view: 'JOB_VIEW_FULL' }),
  },
  'JobService/ListJobs': {
    ...LIST,
    roles: OBSERVERS,
    request: (t) =>
      job(t).then(() => ({ namespace: t.namespace, order: 'JOB_ORDER_NEWEST_FIRST', pageSize: 5 })),
  },
  'JobService/CancelJob': { ...CANCEL, request: job },
  'JobService/SignalJob': {
    ...SUBMIT,
    outside: 'NOT_FOUND',
    request: async (t) => ({ ...(await job(t)), name: 's' }),
  },
  'JobService/SignalJob by unique key': {
    ...SUBMIT,
    request: async ({ namespace, function: fn }) => {
      await admin.call('JobService/SubmitJob', { namespace, job: { function: fn, uniqueKey: 'u' } });
      return { namespace, function: fn, uniqueKey: 'u', name: 's' };
    },
  },
  'JobService/SendMessage': {
    ...SUBMIT,
    outside: 'NOT_FOUND',
    request: async (t) => ({ message: { ...(await job(t)), name: 'm' } }),
  },
  'JobService/SendOrStart': {
    ...SUBMIT,
    request: async ({ namespace, function: fn }) => ({
      namespace,
      job: { function: fn, uniqueKey: 'u' },
      name: 'm',
    }),
  },
  'JobService/RetryJob': { ...OPERATE, request: cancelledJob },
  'JobService/DeleteJob': { ...OPERATE, request: cancelledJob },
  'JobService/AcknowledgeJob': { ...OPERATE, request: failedJob },
  'JobService/ListEnds': {
    ...LIST,
    outside: 'PERMISSION_DENIED',
    request: (t) => cancelledJob(t).then(() => t),
  },
  'JobService/WatchEnds': {
    ...LIST,
    outside: 'PERMISSION_DENIED',
    request: (t) => cancelledJob(t).then(() => t),
  },
  'JobService/ListFailures': {
    ...LIST,
    request: (t) => failedJob(t).then(() => ({ namespace: t.namespace })),
  },
  'JobService/UpdateJob': { ...CANCEL, request: async (t) => ({ ...(await job(t)), delay: '0s' }) },
  'JobService/UpdateJob of the payload': {
    ...SUBMIT,
    outside: 'NOT_FOUND',
    request: async (t) => ({ ...(await job(t)), payload: 'AAAA' }),
  },
  'JobService/ChangeJobs to acknowledge': {
    ...OPERATE,
    outside: 'PERMISSION_DENIED',
    request: ({ namespace, function: fn }) => ({
      namespace,
      filter: { function: fn },
      action: 'JOB_ACTION_ACKNOWLEDGE',
    }),
  },
  // No single role has the permissions for both functions.
  'JobService/ChangeJobs to move': {
    ...ADMIN,
    request: ({ namespace, function: fn }) => ({
      namespace,
      filter: { function: fn },
      action: 'JOB_ACTION_MOVE',
      toFunction: `${fn}2`,
    }),
  },
  'JobService/ChangeJobs': {
    ...CANCEL,
    outside: 'PERMISSION_DENIED',
    request: ({ namespace, function: fn }) => ({
      namespace,
      filter: { function: fn },
      action: 'JOB_ACTION_CANCEL',
    }),
  },
  'GroupService/CreateGroup': {
    ...SUBMIT,
    ...GROUP,
    request: (t) => group(t).then(({ namespace, groupId }) => ({ namespace, parentId: groupId })),
  },
  'GroupService/CloseGroup': { ...SUBMIT, ...GROUP, request: group },
  'GroupService/WindDownGroup': { ...CANCEL, ...GROUP, request: group },
  'GroupService/CancelGroup': { ...CANCEL, ...GROUP, request: group },
  'GroupService/DeleteGroup': {
    ...OPERATE,
    ...GROUP,
    request: async (t) => {
      const name = await group(t);
      await admin.call('GroupService/CancelGroup', name);
      return name;
    },
  },
  'GroupService/GetGroup': { ...READ, request: group },
  'GroupService/ListGroups': { ...LIST, request: (t) => group(t).then(() => ({ namespace: t.namespace })) },
  'JobService/SubmitJob after a job': {
    ...SUBMIT,
    ...GROUP,
    request: async (t) => ({
      namespace: t.namespace,
      job: { function: 'own.next', after: [{ jobId: (await job(t)).jobId! }] },
    }),
  },
  'JobService/SubmitJobs to a group': {
    ...SUBMIT,
    ...GROUP,
    request: async (t) => ({
      namespace: t.namespace,
      jobs: [{ function: 'own.next', groupId: (await group(t)).groupId }],
    }),
  },
  'WorkerService/ListInputs': {
    ...LEASE,
    request: async (t) => ({ leaseToken: (await lease(t)).leaseToken }),
  },
  'WorkerService/Work': {
    ...TAKE,
    request: (t) => ({ hello: { ...poll(t), functions: [{ name: t.function }] } }),
  },
  'WorkerService/LeaseJobs': { ...TAKE, request: poll },
  'WorkerService/ExtendLeases': {
    ...LEASE,
    request: async (t) => ({ leaseTokens: [(await lease(t)).leaseToken] }),
  },
  'WorkerService/CompleteJob': { ...LEASE, request: lease },
  'WorkerService/FailJob': {
    ...LEASE,
    request: async (t) => ({ ...(await lease(t)), error: { code: 'E', message: 'm' } }),
  },
  'WorkerService/ReleaseJob': { ...LEASE, request: lease },
  'WorkerService/SnoozeJob': { ...LEASE, request: lease },
  'WorkerService/ReportOutcomes': {
    ...LEASE,
    request: async (t) => {
      const { jobId, leaseToken } = await lease(t);
      return {
        namespace: t.namespace,
        outcomes: [{ jobId: jobId!, leaseToken, kind: 'OUTCOME_KIND_COMPLETE' }],
      };
    },
  },
  'WorkerService/SaveCheckpoint': {
    ...LEASE,
    request: async (t) => ({ leaseToken: (await lease(t)).leaseToken, checkpoint: { value: 'AAAA' } }),
  },
  'WorkerService/RecordSteps': {
    ...LEASE,
    request: async (t) => ({
      steps: [{ leaseToken: (await lease(t)).leaseToken, kind: 'ENTRY_KIND_RUN', name: 's' }],
    }),
  },
  'WorkerService/AppendLog': {
    ...LEASE,
    request: async (t) => ({ leaseToken: (await lease(t)).leaseToken, text: 'line' }),
  },
  'WorkerService/ReportProgress': {
    ...LEASE,
    request: async (t) => ({ leaseToken: (await lease(t)).leaseToken, progress: { message: 'm' } }),
  },
  'WorkerService/SendData': {
    ...LEASE,
    request: async (t) => ({ leaseToken: (await lease(t)).leaseToken, first: 1, chunks: ['AAAA'] }),
  },
  'PayloadService/UploadPayload': { roles: ['submitter', 'worker'], request: () => ({ data: 'AAAA' }) },
  'PayloadService/DownloadPayload': {
    ...READ,
    roles: [...READERS, 'worker'],
    request: async (t) => ({ ...(await job(t)), part: 'PAYLOAD_PART_PAYLOAD' }),
  },
  'PayloadService/DownloadPayload of a result': { ...READ, request: result },
  'PayloadService/ReadStepValues': { ...READ, roles: [...READERS, 'worker'], request: job },
  'QueueService/ListQueues': {
    ...LIST,
    roles: OBSERVERS,
    request: (t) => queue(t).then(() => ({ allNamespaces: true })),
  },
  'QueueService/GetQueue': { ...READ, roles: OBSERVERS, request: queue },
  'QueueService/PauseQueue': { ...OPERATE, request: queue },
  'QueueService/ResumeQueue': { ...OPERATE, request: queue },
  'QueueService/PauseAllQueues': ALL_QUEUES,
  'QueueService/ResumeAllQueues': ALL_QUEUES,
  'QueueService/ResumeRestored': ADMIN,
  'QueueService/PurgeQueue': {
    ...OPERATE,
    request: async (t) => ({ ...(await queue(t)), states: ['JOB_STATE_QUEUED'] }),
  },
  'QueueService/SetQueueLimits': { ...OPERATE, request: queue },
  'QueueService/SetQueueFlow': {
    ...OPERATE,
    request: async (t) => ({ ...(await queue(t)), flow: { ordered: true } }),
  },
  'QueueService/DeclareQueueDefaults': {
    ...OPERATE,
    request: async (t) => ({ ...(await queue(t)), defaults: { runTimeout: '600s' } }),
  },
  'QueueService/SetQueueDefaults': {
    ...OPERATE,
    request: async (t) => ({ ...(await queue(t)), defaults: { maxAttempts: 9 } }),
  },
  'QueueService/SetKeyLimits': {
    ...OPERATE,
    request: async (t) => ({ ...(await queue(t)), key: 'k', weight: 2 }),
  },
  'QueueService/SetSharedLimit': { ...OPERATE, outside: 'PERMISSION_DENIED', request: sharedLimit },
  'QueueService/DeleteSharedLimit': {
    ...OPERATE,
    ...GROUP,
    request: async (t) => ({ namespace: t.namespace, name: (await sharedLimit(t)).name }),
  },
  'QueueService/SetQuota': { ...ADMIN, request: (t) => ({ namespace: t.namespace, running: 0 }) },
  'QueueService/ListNamespaces': { roles: OBSERVERS, request: () => ({}) },
  'QueueService/ListWorkers': { roles: STATUS.roles, outside: 'NOT_LISTED', request: poller },
  'QueueService/DrainWorker': { ...ALL_QUEUES, request: poller },
  'QueueService/ResumeWorker': { ...ALL_QUEUES, request: poller },
  'QueueService/ListKeys': { ...READ, request: queue },
  'QueueService/ListKeys of one key': { ...READ, request: async (t) => ({ ...(await queue(t)), key: 'k' }) },
  'QueueService/ListKeys in order': {
    ...READ,
    request: async (t) => ({ ...(await queue(t)), order: 'KEY_ORDER_WAITING' }),
  },
  'QueueService/DropQueue': { ...OPERATE, request: queue },
  'QueueService/WatchQueues': {
    ...LIST,
    roles: OBSERVERS,
    request: (t) => queue(t).then(() => ({ allNamespaces: true, functions: [t.function] })),
  },
  'ScheduleService/CreateSchedule': { ...SUBMIT, request: yearly },
  'ScheduleService/ApplySchedules': { ...SUBMIT, request: declared },
  'ScheduleService/ApplySchedules that removes': {
    ...SUBMIT,
    request: async (t) => {
      const request = declared(t);
      await admin.call('ScheduleService/ApplySchedules', request);
      return { ...request, schedules: [], allowEmpty: true };
    },
  },
  'ScheduleService/GetSchedule': { ...READ, request: schedule },
  'ScheduleService/ListSchedules': {
    ...LIST,
    request: (t) => schedule(t).then(() => ({ allNamespaces: true })),
  },
  'ScheduleService/DeleteSchedule': { ...CANCEL, request: schedule },
  'ScheduleService/UpdateSchedule': {
    ...SUBMIT,
    outside: 'NOT_FOUND',
    request: async (t) => ({ ...(await schedule(t)), timing: { cron: '@yearly' } }),
  },
  'ScheduleService/PauseSchedule': { ...CANCEL, request: schedule },
  'ScheduleService/ResumeSchedule': { ...CANCEL, request: schedule },
  'ScheduleService/TriggerSchedule': { ...CANCEL, request: schedule },
  'ScheduleService/BackfillSchedule': {
    ...CANCEL,
    request: async (t) => ({
      ...(await schedule(t)),
      startAt: new Date(Date.now() - 400 * 86_400_000).toISOString(),
    }),
  },
  'ScheduleService/PreviewSchedule': { ...READ, request: schedule },
  'ScheduleService/PreviewSchedule of a timing': {
    roles: READERS,
    request: () => ({ timing: { cron: '@yearly' } }),
  },
  'ClusterService/GetCluster': STATUS,
  'ClusterService/GetSettings': STATUS,
  'ClusterService/ChangeSettings': { ...ADMIN, request: () => ({ settings: { maxAttempts: 7 } }) },
  'ClusterService/TransferLeadership': { ...ADMIN, request: () => ({ node: 'n1' }) },
  'ClusterService/RaiseFeatureLevel': ADMIN,
  'ClusterService/RequestErasure': ADMIN,
  'ClusterService/ReplaceNode': { ...ADMIN, request: () => ({ node: 'n9' }), served: 'NOT_FOUND' },
  'ClusterService/AddNodes': { ...ADMIN, request: () => ({ nodes: ['n1'] }) },
  'ClusterService/RemoveNodes': { ...ADMIN, request: () => ({ nodes: ['n9'] }), served: 'NOT_FOUND' },
  'ClusterService/PromoteNode': { ...ADMIN, request: () => ({ node: 'n9' }), served: 'NOT_FOUND' },
  'ClusterService/RecoverNode': { ...ADMIN, request: () => ({ node: 'n1' }), served: 'WRONG_STATE' },
  'BackupService/ReadState': ADMIN,
  'BackupService/ReadLog': {
    ...ADMIN,
    request: () => ({ clusterId: 'other', fromIndex: 1 }),
    served: 'WRONG_STATE',
  },
  'BackupService/ReadBlob': {
    ...ADMIN,
    request: () => ({ blob: { id: 'a'.repeat(32), size: 1, sha256: Buffer.alloc(32).toString('base64') } }),
    served: 'NOT_FOUND',
  },
  'BackupService/NoteBackup': { ...ADMIN, request: () => ({ completeAt: new Date().toISOString() }) },
  'DiagnosisService/Diagnose': STATUS,
  'AccessService/CreateToken': { ...ADMIN, request: (t) => ({ name: t.function }) },
  'AccessService/RotateToken': { ...ADMIN, request: token },
  'AccessService/RevokeToken': { ...ADMIN, request: token },
  'AccessService/ListTokens': ADMIN,
  'AccessService/Grant': { ...ADMIN, request: newGrant },
  'AccessService/Ungrant': {
    ...ADMIN,
    request: (t) => admin.call('AccessService/Grant', newGrant(t)).then(() => newGrant(t)),
  },
  'AccessService/ListGrants': ADMIN,
  'AccessService/ListSetUps': ADMIN,
  'AccessService/RecordSetUp': { ...ADMIN, request: () => ({ setUp: { name: 'teams' } }) },
  'AccessService/SetEnforced': { ...ADMIN, request: () => ({ enforced: true }) },
  'AccessService/WhoAmI': { roles: 'authenticated' },
  'AccessService/ListAudit': ADMIN,
  'CallService/ShareCalls': { roles: 'authenticated' },
  'FitnessService/WatchFitness': { roles: 'everybody' },
  'grpc.health.v1.Health/Check': { roles: 'everybody' },
  'grpc.health.v1.Health/List': { roles: 'everybody' },
  'grpc.health.v1.Health/Watch': { roles: 'everybody' },
  'grpc.reflection.v1.ServerReflection/ServerReflectionInfo': REFLECTION,
  'grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': REFLECTION,
  'grpc.channelz.v1.Channelz/GetTopChannels': STATUS,
  'grpc.channelz.v1.Channelz/GetServers': STATUS,
  'grpc.channelz.v1.Channelz/GetServer': { ...STATUS, served: 'NOT_FOUND' },
  'grpc.channelz.v1.Channelz/GetServerSockets': { ...STATUS, served: 'NOT_FOUND' },
  'grpc.channelz.v1.Channelz/GetChannel': { ...STATUS, served: 'NOT_FOUND' },
  'grpc.channelz.v1.Channelz/GetSubchannel': { ...STATUS, served: 'NOT_FOUND' },
  'grpc.channelz.v1.Channelz/GetSocket': { ...STATUS, served: 'NOT_FOUND' },
};

function expectedResult(
  { roles, outside, otherNamespace, isClusterWide, served = 'OK' }: Row,
  { role, hasAllFunctions }: Subject,
  place: Place,
): string {
  if (roles === 'everybody' || role === 'admin') return served;
  if (role === 'stranger') return 'UNAUTHENTICATED';
  if (roles === 'authenticated') return served;
  if (role === 'none' || !roles.includes(role)) return 'PERMISSION_DENIED';
  if (hasAllFunctions) return served;
  if (isClusterWide) return 'PERMISSION_DENIED';
  if (place === 'other namespace') return otherNamespace ?? outside!;
  return place === 'own function' ? served : outside!;
}

async function prepare(row: Row, place: Place): Promise<{ target: Target; request: JsonObject }> {
  const [namespace, prefix] = PLACES[place];
  const target = { namespace, function: `${prefix}${++targets}` };
  return { target, request: (await row.request?.(target)) ?? {} };
}

/** Returns `OK`, `NOT_LISTED`, or the reason of the error of the call or of an item in its first response. */
async function resultOf(
  method: string,
  row: Row,
  caller: GrpcCaller,
  { target, request }: { target: Target; request: JsonObject },
): Promise<string> {
  const { stream, first, ended } = caller.open(method, request);
  if (METHODS.get(method)!.methodKind === 'client_streaming') stream.end();
  const response = await first;
  if (response === null) return (await ended).code;
  if (METHODS.get(method)!.proto.serverStreaming) stream.cancel();
  const text = JSON.stringify(response);
  if (row.outside === 'NOT_LISTED' && !text.includes(`"${target.function}"`)) return 'NOT_LISTED';
  return /"reason":"(\w+)"/.exec(text)?.[1] ?? 'OK';
}

const methodOf = (title: string): string => title.split(' ')[0]!;

test('each method of the protos has a row', () => {
  expect(new Set(Object.keys(ROWS).map(methodOf))).toEqual(new Set(METHODS.keys()));
});

test.each(Object.entries(ROWS))('%s', async (title, row) => {
  const places = Object.keys(PLACES).slice(0, row.outside === undefined ? 1 : undefined) as Place[];
  const expected: Record<string, string> = {};
  const actual: Record<string, string> = {};
  const isRead = /\/(Get|List|Watch|Download)/.test(title);
  const checkPlace = async (place: Place): Promise<void> => {
    const shared = await prepare(row, place);
    const checkSubject = async ([name, subject]: [string, Subject]): Promise<void> => {
      const cell = `${name}, ${place}`;
      expected[cell] = expectedResult(row, subject, place);
      // A permitted change may use up its object.
      const prepared = expected[cell] === 'OK' && !isRead ? await prepare(row, place) : shared;
      actual[cell] = await resultOf(methodOf(title), row, subject.caller, prepared);
    };
    await Promise.all([...subjects].map(checkSubject));
  };
  await Promise.all(places.map(checkPlace));
  expect(actual).toEqual(expected);
});

test('a drain and its end are in the audit log', async () => {
  const request = await poller({ namespace: 'audited', function: 'f' });
  for (const method of ['DrainWorker', 'ResumeWorker']) await admin.call(`QueueService/${method}`, request);
  const client = secure.cluster.client();
  const actions: string[] = [];
  for await (const { action, target } of client.access.listAudit())
    if (target.includes('audited')) actions.push(action);
  await client.close();
  expect(actions).toEqual(['worker.drain', 'worker.resume']);
});
