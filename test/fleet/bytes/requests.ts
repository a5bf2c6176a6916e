/** The cells with large requests. The first three send one to every call, so that no new call is left out. */
import {
  JobServiceService as Jobs,
  RunJobRequest,
  SubmitFrame,
  SubmitJobRequest,
  SubmitJobsRequest,
} from '../../../proto/gen/gearmesh/v1/job.js';
import { PayloadServiceService as Payloads } from '../../../proto/gen/gearmesh/v1/payloads.js';
import {
  CompleteJobRequest,
  OutcomeKind,
  SendDataRequest,
  WorkerServiceService as Workers,
  WorkFrame,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { ROUTES } from '../../../src/server/api/http/v1/routes.js';
import { PACKETS, RPC_PATHS } from './calls.js';
import { type Cell, type Scene, times } from './cell.js';
import { BIG, DOCUMENT, FILE, gearman, rpc, type Stage } from './stage.js';
import type { Request } from './wire.js';

const MALFORMED = Buffer.alloc(1 << 20, 0xff);
const TEXT = Buffer.alloc(DOCUMENT.length, 'x');
const JOB = { function: BIG, payload: DOCUMENT };
export const HELLO = { workerName: 'w', functions: [{ name: BIG }], heartbeatInterval: { seconds: 600 } };

/** Each client takes the next few of the requests. */
function inRotation(all: readonly Request[], count: number): Scene {
  return { requests: (client) => times(count, (i) => all[(client + i) % all.length]!), mayFail: true };
}

/** Each client repeats a request until the queue has received this many jobs from it. */
function submitting(
  stage: Stage,
  request: Request,
  jobsEach: number,
  count = Math.ceil(stage.rounds / jobsEach),
): Scene {
  const isDone = async (): Promise<boolean> =>
    (await stage.client.queues.get(BIG).catch(() => null))?.totals.submitted ===
    stage.clients * count * jobsEach;
  return { requests: () => times(count, () => request), isDone };
}

async function completing(
  stage: Stage,
  requests: (leases: { jobId: string; leaseToken: number }[]) => Request[],
): Promise<Scene> {
  const { clients, rounds } = stage;
  const leases = await stage.running(clients * rounds);
  return {
    requests: (client) => requests(leases.slice(client * rounds, (client + 1) * rounds)),
    isDone: async () => (await stage.client.queues.get(BIG)).totals.succeeded === leases.length,
  };
}

function streams(via: 'grpc' | 'websocket'): Cell[] {
  const frame = Jobs.submitStream.requestSerialize(
    SubmitFrame.fromPartial({ jobs: [{ function: BIG, payload: DOCUMENT.subarray(0, 100_000) }] }),
  );
  const outcome = (lease: object): Buffer =>
    Workers.work.requestSerialize(
      WorkFrame.fromPartial({ outcomes: [{ ...lease, kind: OutcomeKind.COMPLETE, result: DOCUMENT }] }),
    );
  const hello = Workers.work.requestSerialize(WorkFrame.fromPartial({ hello: HELLO }));
  return [
    {
      name: `UploadPayload (${via})`,
      prepare() {
        const chunk = Payloads.uploadPayload.requestSerialize({ size: 0, data: FILE.subarray(0, 128 << 10) });
        const request = { via, path: Payloads.uploadPayload.path, parts: times(32, () => chunk) };
        // The end of a call does not close a WebSocket. Its answer has more bytes than this.
        return { requests: () => [request], mayFail: true, ...(via === 'websocket' && { answerBytes: 64 }) };
      },
    },
    {
      name: `submissions on SubmitStream (${via})`,
      prepare(stage) {
        const parts = times(2 * stage.rounds, () => frame);
        return submitting(
          stage,
          { via, path: Jobs.submitStream.path, parts, staysOpen: true },
          parts.length,
          1,
        );
      },
    },
    {
      name: `results on Work (${via})`,
      prepare: (stage) =>
        completing(stage, (leases) => [
          { via, path: Workers.work.path, parts: [hello, ...leases.map(outcome)], staysOpen: true },
        ]),
    },
  ];
}

export const REQUEST_CELLS: readonly Cell[] = [
  {
    name: 'every RPC',
    prepare: () =>
      inRotation(
        RPC_PATHS.map((path) => ({ via: 'grpc', path, parts: [MALFORMED] })),
        2,
      ),
  },
  {
    name: 'every route',
    prepare(stage) {
      const requests = ROUTES.filter(({ takesBody }) => takesBody).map(({ path, options }) => {
        const query = ['lease=1', 'wait=1ms', 'unique=u', 'name=n', 'round=0'].filter((one) =>
          options.includes(one.split('=')[0]!),
        );
        const target = path.replace('FUNCTION', BIG).replace('ID', '01ARZ3NDEKTSV4RRFFQ69G5FAV');
        return stage.http(`POST ${target}?${query.join('&')}`, TEXT);
      });
      return inRotation(requests, 1);
    },
  },
  {
    name: 'every packet',
    prepare: () =>
      inRotation(
        PACKETS.map((name) => ({
          via: 'gearman',
          parts: [gearman('ECHO_REQ', ''), gearman(name, BIG, '', TEXT)],
        })),
        1,
      ),
  },
  {
    name: 'SubmitJob',
    prepare: (stage) => submitting(stage, rpc(Jobs.submitJob, SubmitJobRequest.fromPartial({ job: JOB })), 1),
  },
  {
    name: 'SubmitJobs',
    prepare: (stage) =>
      submitting(
        stage,
        rpc(Jobs.submitJobs, SubmitJobsRequest.fromPartial({ jobs: times(4, () => JOB) })),
        4,
      ),
  },
  ...streams('grpc'),
  ...streams('websocket'),
  {
    name: 'payloads of RunJob',
    prepare: (stage) => ({
      ...submitting(stage, rpc(Jobs.runJob, RunJobRequest.fromPartial({ job: JOB })), 1),
      answerBytes: 1,
    }),
  },
  {
    name: 'results of CompleteJob',
    prepare: (stage) =>
      completing(stage, (leases) =>
        leases.map((lease) =>
          rpc(Workers.completeJob, CompleteJobRequest.fromPartial({ ...lease, result: DOCUMENT })),
        ),
      ),
  },
  {
    name: 'SendData',
    async prepare(stage) {
      const leases = await stage.running(stage.clients * stage.rounds);
      const send = (at: number): Request =>
        rpc(
          Workers.sendData,
          SendDataRequest.fromPartial({ leaseToken: leases[at]!.leaseToken, chunks: [DOCUMENT] }),
        );
      return { requests: (client) => times(stage.rounds, (i) => send(client * stage.rounds + i)) };
    },
  },
  {
    name: 'HTTP submissions',
    prepare: (stage) => submitting(stage, stage.http(`POST /v1/submit/${BIG}`, DOCUMENT), 1),
  },
  {
    name: 'HTTP results',
    prepare: (stage) =>
      completing(stage, (leases) =>
        leases.map(({ jobId, leaseToken }) =>
          stage.http(`POST /v1/jobs/${jobId}/done?lease=${leaseToken}`, DOCUMENT),
        ),
      ),
  },
  {
    name: 'HTTP uploads',
    prepare: (stage) => ({ requests: () => [stage.http(`POST /v1/submit/${BIG}`, FILE)], mayFail: true }),
  },
  {
    name: 'Gearman submissions',
    prepare(stage) {
      const packet = gearman('SUBMIT_JOB_BG', BIG, '', DOCUMENT);
      return submitting(stage, { via: 'gearman', parts: times(stage.rounds, () => packet) }, stage.rounds, 1);
    },
  },
  {
    name: 'Gearman uploads',
    prepare(stage) {
      const request = {
        via: 'gearman',
        parts: [gearman('SUBMIT_JOB_BG', BIG, '', FILE.subarray(0, 1 << 20))],
      } as const;
      // Beyond `blob-uploads-max`, an upload that pauses for a second loses its place.
      return { requests: () => [request], mayFail: stage.clients > 100 };
    },
  },
];
