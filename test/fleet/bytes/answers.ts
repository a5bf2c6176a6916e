/** The cells with large answers. Each call is in one of them or in `SMALL_ANSWERS`, which a test checks. */

import { BackupServiceService as Backups } from '../../../proto/gen/gearmesh/v1/backup.js';
import { CallServiceService as Calls } from '../../../proto/gen/gearmesh/v1/calls.js';
import { JobView } from '../../../proto/gen/gearmesh/v1/common.js';
import {
  GetJobRequest,
  JobServiceService as Jobs,
  ListEndsRequest,
  ListJobsRequest,
  RunJobRequest,
  SubmitFrame,
  SubmitJobRequest,
  WatchJobRequest,
} from '../../../proto/gen/gearmesh/v1/job.js';
import {
  DownloadPayloadRequest,
  PayloadPart,
  PayloadServiceService as Payloads,
} from '../../../proto/gen/gearmesh/v1/payloads.js';
import {
  ListQueuesRequest,
  QueueServiceService as Queues,
  WatchQueuesRequest,
} from '../../../proto/gen/gearmesh/v1/queue.js';
import {
  type Assignment,
  CompleteJobRequest,
  LeaseJobsRequest,
  ListInputsRequest,
  SendDataRequest,
  WorkerServiceService as Workers,
  WorkFrame,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { parseRevision } from '../../../src/server/api/common/convert/revision.js';
import { until } from '../../support/real-cluster.js';
import { PACKETS } from './calls.js';
import { type Cell, type Scene, times } from './cell.js';
import { HELLO } from './requests.js';
import { BIG, DOCUMENT, FILE, gearman, inTurns, rpc, type Stage } from './stage.js';
import type { Request } from './wire.js';

const SIZE = DOCUMENT.length;
/** 12 MB. */
const CHUNKS = 48;

/** All clients send the same request. */
function all(request: Request, answerBytes: number, more: Partial<Scene> = {}): Scene {
  return { requests: () => [request], answerBytes, ...more };
}

/** The workers are connected when a paused queue is resumed. */
async function resuming(stage: Stage, request: Request, jobsEach = stage.rounds): Promise<Scene> {
  await stage.submit(stage.clients * jobsEach, DOCUMENT);
  await stage.client.queues.pause(BIG);
  return all(request, jobsEach * SIZE, { trigger: () => stage.client.queues.resume(BIG) });
}

/** Returns the id of a job with a large payload and result that are on disk. */
async function finished(stage: Stage): Promise<string> {
  const [id] = await stage.submit(1, DOCUMENT);
  await stage.complete(await stage.lease(1), DOCUMENT);
  await stage.submit(600, DOCUMENT);
  return id!;
}

async function withFile(stage: Stage): Promise<string> {
  return (await stage.client.submit(BIG, FILE)).jobId;
}

async function sendChunks(stage: Stage, leases: readonly Assignment[], count: number): Promise<void> {
  await inTurns(leases, 8, async ({ leaseToken }) => {
    for (let first = 0; first < count; first++)
      await stage.call(
        Workers.sendData,
        SendDataRequest.fromPartial({ leaseToken, first, chunks: [DOCUMENT] }),
      );
  });
  await stage.complete(leases, Buffer.alloc(0), count);
}

async function withQueues(stage: Stage): Promise<void> {
  await inTurns(
    times(1_000, (i) => `${i}`.padEnd(250, 'x')),
    50,
    (fn) => stage.submit(1, undefined, fn),
  );
}

const LEASE = {
  workerName: 'w',
  functions: [BIG],
  wait: { seconds: 300 },
  leaseDuration: { seconds: 3_600 },
};
const SUBMISSIONS = PACKETS.filter((name) => /^SUBMIT_/.test(name));

function streams(via: 'grpc' | 'websocket'): Cell[] {
  return [
    {
      name: `DownloadPayload (${via})`,
      answersOf: ['DownloadPayload', 'ReadBlob'],
      async prepare(stage) {
        const { path, requestSerialize } = Payloads.downloadPayload;
        const request = DownloadPayloadRequest.fromPartial({
          jobId: await withFile(stage),
          part: PayloadPart.PAYLOAD,
        });
        return all({ via, path, parts: [requestSerialize(request)] }, FILE.length);
      },
    },
    {
      name: `jobs on Work (${via})`,
      answersOf: ['Work'],
      prepare(stage) {
        const parts = [
          Workers.work.requestSerialize(WorkFrame.fromPartial({ hello: HELLO, credit: stage.rounds })),
        ];
        return resuming(stage, { via, path: Workers.work.path, parts, staysOpen: true });
      },
    },
    {
      name: `results on SubmitStream (${via})`,
      answersOf: ['SubmitStream'],
      prepare(stage) {
        const { clients, rounds } = stage;
        const frame = SubmitFrame.fromPartial({
          jobs: times(rounds, () => ({ function: BIG })),
          follow: times(rounds, (i) => i + 1),
        });
        const request = {
          via,
          path: Jobs.submitStream.path,
          parts: [Jobs.submitStream.requestSerialize(frame)],
          staysOpen: true,
        };
        return all(request, rounds * SIZE, {
          trigger: async () => stage.complete(await stage.lease(clients * rounds), DOCUMENT),
        });
      },
    },
  ];
}

export const ANSWER_CELLS: readonly Cell[] = [
  ...streams('grpc'),
  ...streams('websocket'),
  {
    name: 'LeaseJobs',
    answersOf: ['LeaseJobs'],
    prepare: (stage) =>
      resuming(
        stage,
        rpc(Workers.leaseJobs, LeaseJobsRequest.fromPartial({ ...LEASE, maxJobs: stage.rounds })),
        Math.min(16, stage.rounds),
      ),
  },
  {
    name: 'next',
    answersOf: ['CompleteJob', 'FailJob', 'SnoozeJob', 'ReportOutcomes'],
    async prepare(stage) {
      const maxJobs = Math.min(16, stage.rounds);
      const leases = await stage.running(stage.clients, 'first');
      await stage.submit(stage.clients * maxJobs, DOCUMENT);
      const next = { ...LEASE, wait: undefined, maxJobs };
      return {
        requests: (client) => [
          rpc(Workers.completeJob, CompleteJobRequest.fromPartial({ ...leases[client], next })),
        ],
        answerBytes: maxJobs * SIZE,
      };
    },
  },
  {
    name: 'HTTP leases',
    answersOf: [
      'POST /v1/lease',
      'POST /v1/jobs/ID/done',
      'POST /v1/jobs/ID/fail',
      'POST /v1/jobs/ID/snooze',
      'POST /v1/outcomes',
    ],
    prepare(stage) {
      // Only so many calls may wait.
      const count = Math.floor(1_000 / stage.clients);
      return resuming(
        stage,
        stage.http(`POST /v1/lease?function=${BIG}&wait=300s&for=1h`, undefined, count),
        count,
      );
    },
  },
  {
    name: 'GRAB_JOB',
    answersOf: ['GRAB_JOB', 'GRAB_JOB_UNIQ', 'GRAB_JOB_ALL'],
    async prepare(stage) {
      await stage.submit(stage.clients * stage.rounds, DOCUMENT);
      const grab = gearman('GRAB_JOB');
      const parts = [gearman('CAN_DO', BIG), ...times(stage.rounds, () => grab)];
      return all({ via: 'gearman', parts }, 1, {
        // A worker that gets NO_JOB asks again.
        poll: { via: 'gearman', parts: [grab] },
        isDone: async () =>
          (await stage.client.queues.get(BIG)).totals.started === stage.clients * stage.rounds,
      });
    },
  },
  {
    name: 'jobs for sleeping Gearman workers',
    async prepare(stage) {
      const sleep = { via: 'gearman', parts: [gearman('CAN_DO', BIG), gearman('PRE_SLEEP')] } as const;
      // Each gets NOOP, and leaves the job that is reserved for it.
      return { ...(await resuming(stage, sleep)), answerBytes: 1 };
    },
  },
  {
    name: 'GetJob',
    answersOf: ['GetJob', 'GetSchedule'],
    prepare: async (stage) =>
      all(
        rpc(Jobs.getJob, GetJobRequest.fromPartial({ jobId: await finished(stage), view: JobView.FULL })),
        2 * SIZE,
      ),
  },
  {
    name: 'ShareCalls',
    answersOf: ['ShareCalls'],
    async prepare(stage) {
      const { path, requestSerialize } = Jobs.getJob;
      const request = requestSerialize(
        GetJobRequest.fromPartial({ jobId: await finished(stage), view: JobView.FULL }),
      );
      // All calls come at once from one host, and the intake of this node has room for about 1,400 of them.
      const count = Math.floor(1_000 / stage.clients);
      const calls = times(count, (id) => ({ id, path, request, timeoutMs: 0 }));
      return all(rpc(Calls.shareCalls, { calls, cancelled: [] }), count * 2 * SIZE);
    },
  },
  {
    name: 'ListJobs',
    answersOf: ['ListJobs', 'ListFailures', 'ListSchedules'],
    async prepare(stage) {
      await finished(stage);
      return all(rpc(Jobs.listJobs, ListJobsRequest.fromPartial({ view: JobView.FULL })), 3 * SIZE);
    },
  },
  {
    name: 'WatchEnds',
    answersOf: ['ListEnds', 'WatchEnds'],
    async prepare(stage) {
      await finished(stage);
      return all(rpc(Jobs.watchEnds, ListEndsRequest.fromPartial({ view: JobView.FULL })), 2 * SIZE);
    },
  },
  {
    name: 'ListInputs',
    answersOf: ['ListInputs', 'ReadStepValues', 'RecordSteps'],
    async prepare(stage) {
      const after = [{ jobId: await finished(stage) }];
      await stage.call(Jobs.submitJob, SubmitJobRequest.fromPartial({ job: { function: 'next', after } }));
      const [lease] = await stage.lease(1, 'next');
      return all(
        rpc(Workers.listInputs, ListInputsRequest.fromPartial({ leaseToken: lease!.leaseToken })),
        SIZE,
      );
    },
  },
  {
    name: 'ListQueues',
    answersOf: [
      'ListQueues',
      'GetQueue',
      'ListKeys',
      'ListNamespaces',
      'ListWorkers',
      'GetGroup',
      'ListGroups',
      'ListTokens',
      'ListGrants',
      'ListAudit',
      'ListSetUps',
    ],
    prepare: async (stage) =>
      withQueues(stage).then(() => all(rpc(Queues.listQueues, ListQueuesRequest.create()), SIZE)),
  },
  {
    name: 'WatchQueues',
    answersOf: ['WatchQueues'],
    prepare: async (stage) =>
      withQueues(stage).then(() => all(rpc(Queues.watchQueues, WatchQueuesRequest.create()), SIZE)),
  },
  {
    name: 'Gearman lists',
    answersOf: ['status', 'prioritystatus', 'workers', 'show jobs', 'show unique jobs'],
    prepare: async (stage) =>
      withQueues(stage).then(() => all({ via: 'gearman', parts: [Buffer.from('status\n')] }, SIZE)),
  },
  {
    name: 'one result for all',
    answersOf: ['WatchJob'],
    async prepare(stage) {
      const leases = await stage.running(1);
      const request = rpc(Jobs.watchJob, WatchJobRequest.fromPartial({ jobId: leases[0]!.jobId }));
      return all(request, SIZE, { trigger: () => stage.complete(leases, DOCUMENT) });
    },
  },
  {
    name: 'results of RunJob',
    answersOf: ['RunJob'],
    prepare: (stage) =>
      all(rpc(Jobs.runJob, RunJobRequest.fromPartial({ job: { function: BIG } })), SIZE, {
        trigger: async () => stage.complete(await stage.lease(stage.clients), DOCUMENT),
      }),
  },
  {
    name: 'chunks on WatchJob',
    async prepare(stage) {
      const leases = await stage.running(1);
      const request = rpc(Jobs.watchJob, WatchJobRequest.fromPartial({ jobId: leases[0]!.jobId }));
      // Chunks may become gaps, so only the end of the call counts.
      return all(request, Infinity, { trigger: () => sendChunks(stage, leases, CHUNKS) });
    },
  },
  {
    name: 'chunks on Gearman',
    answersOf: SUBMISSIONS,
    prepare(stage) {
      const count = Math.ceil((100 * CHUNKS) / stage.clients);
      const trigger = async (): Promise<void> => sendChunks(stage, await stage.lease(stage.clients), count);
      return all({ via: 'gearman', parts: [gearman('SUBMIT_JOB', BIG, '', '')] }, count * SIZE, { trigger });
    },
  },
  {
    name: 'one Gearman result for all',
    prepare(stage) {
      const trigger = async (): Promise<void> => {
        await until(
          60_000,
          async () => (await stage.client.queues.get(BIG)).totals.coalesced === stage.clients - 1,
        );
        await stage.complete(await stage.lease(1), DOCUMENT);
      };
      return all({ via: 'gearman', parts: [gearman('SUBMIT_JOB', BIG, 'same', '')] }, SIZE, { trigger });
    },
  },
  {
    name: 'ECHO_REQ',
    answersOf: ['ECHO_REQ'],
    prepare(stage) {
      const packet = gearman('ECHO_REQ', DOCUMENT);
      return all({ via: 'gearman', parts: times(2 * stage.rounds, () => packet) }, 2 * stage.rounds * SIZE);
    },
  },
  {
    name: 'one HTTP result for all',
    answersOf: ['POST /v1/run/FUNCTION', 'GET /v1/jobs/ID/result'],
    async prepare(stage) {
      const leases = await stage.running(1);
      const count = Math.floor(1_000 / stage.clients);
      const request = stage.http(`GET /v1/jobs/${leases[0]!.jobId}/result?wait=300s`, undefined, count);
      return all(request, count * SIZE, { trigger: () => stage.complete(leases, DOCUMENT) });
    },
  },
  {
    name: 'HTTP reads',
    answersOf: [
      ...['', '/checkpoint', '/steps', '/inputs', '/input'].map((part) => `GET /v1/jobs/ID${part}`),
      ...['jobs', 'ends', 'failures', 'groups', 'groups/GROUP'].map((part) => `GET /v1/${part}`),
      'POST /v1/jobs/ID/steps',
    ],
    prepare: async (stage) =>
      all(
        stage.http(`GET /v1/jobs/${await finished(stage)}?view=full`, undefined, stage.rounds),
        stage.rounds * 2 * SIZE,
      ),
  },
  {
    name: 'HTTP downloads',
    answersOf: ['GET /v1/jobs/ID/payload'],
    prepare: async (stage) => all(stage.http(`GET /v1/jobs/${await withFile(stage)}/payload`), FILE.length),
  },
  {
    name: 'ReadState',
    answersOf: ['ReadState'],
    async prepare(stage) {
      await stage.submit(16, DOCUMENT);
      // The readers take turns, and each turn has a snapshot of its own.
      const others = rpc(Queues.listQueues, ListQueuesRequest.create());
      return {
        requests: (client) => [client < 500 ? rpc(Backups.readState, {}) : others],
        mayFail: true,
      };
    },
  },
  {
    name: 'ReadLog',
    answersOf: ['ReadLog'],
    async prepare(stage) {
      const { id: clusterId } = await stage.client.cluster.get();
      const { revision } = await stage.client.queues.pause('other');
      for (let i = 0; i < 4; i++) await stage.submit(1, DOCUMENT);
      return all(
        rpc(Backups.readLog, { clusterId, fromIndex: parseRevision(revision)!, storedIndex: 0 }),
        4 * SIZE,
      );
    },
  },
];

const words = (text: string): string[] => text.trim().split(/\s*,\s*/);

/** The calls that answer with a status, an id or a few fields for each item of their request. */
export const SMALL_ANSWERS: readonly string[] = [
  ...words(`
    SubmitJob, SubmitJobs, ImportJobs, CancelJob, RetryJob, SignalJob, SendMessage, SendOrStart, DeleteJob, UpdateJob, AcknowledgeJob,
    ChangeJobs, ExtendLeases, ReleaseJob, SaveCheckpoint, AppendLog, ReportProgress, SendData, UploadPayload,
    CreateGroup, CloseGroup, CancelGroup, WindDownGroup, DeleteGroup,
    PauseQueue, ResumeQueue, ResumeRestored, PurgeQueue, SetQueueLimits, SetQueueFlow, SetKeyLimits, SetSharedLimit, DeleteSharedLimit,
    PauseAllQueues, ResumeAllQueues, SetQueueDefaults, DeclareQueueDefaults, DropQueue, SetQuota, DrainWorker, ResumeWorker,
    CreateSchedule, ApplySchedules, DeleteSchedule, UpdateSchedule, PauseSchedule, ResumeSchedule, TriggerSchedule, BackfillSchedule,
    PreviewSchedule,
    CreateToken, RotateToken, RevokeToken, Grant, Ungrant, SetEnforced, RecordSetUp, WhoAmI, NoteBackup,
    GetCluster, TransferLeadership, ReplaceNode, AddNodes, RemoveNodes, PromoteNode, RaiseFeatureLevel, RecoverNode, GetSettings,
    ChangeSettings, RequestErasure, Diagnose, WatchFitness,
    grpc.health.v1.Health, grpc.reflection.v1.ServerReflection, grpc.reflection.v1alpha.ServerReflection, grpc.channelz.v1.Channelz,
    OPTION_REQ, GET_STATUS, GET_STATUS_UNIQUE, CAN_DO, CAN_DO_TIMEOUT, CANT_DO, RESET_ABILITIES, PRE_SLEEP, WORK_DATA, WORK_WARNING,
    WORK_STATUS, WORK_COMPLETE, WORK_FAIL, WORK_EXCEPTION, SET_CLIENT_ID, ALL_YOURS,
    version, getpid, verbose, cancel job, shutdown, shutdown graceful, maxqueue, create function, drop function
  `),
  ...words('queues/FUNCTION, demand, defaults/FUNCTION').map((path) => `GET /v1/${path}`),
  ...words(`
    submit/FUNCTION, signal/FUNCTION, send/FUNCTION, send-or-start/FUNCTION, defaults/FUNCTION, schedules/apply,
    bulk/submit/FUNCTION, bulk/retry, bulk/acknowledge, bulk/delete, bulk/cancel,
    groups, groups/GROUP/close, groups/GROUP/cancel, groups/GROUP/delete
  `).map((path) => `POST /v1/${path}`),
  ...words(
    'cancel, signal, send, retry, acknowledge, delete, update, payload, release, extend, progress, log, checkpoint, restart',
  ).map((action) => `POST /v1/jobs/ID/${action}`),
];
