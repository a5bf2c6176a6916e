import type { MethodDefinition } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { EntryKind } from '../../proto/gen/gearmesh/v1/common.js';
import * as wire from '../../proto/gen/gearmesh/v1/worker.js';
import type { Client } from '../../src/sdk/client/index.js';
import { PlainHttp } from '../support/plain-http.js';
import { rawCall } from '../support/raw.js';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';

/** Goal: each answer to a worker without a stream has the same facts about its lease, in gRPC and in HTTP. */
const HOUR_MS = 3_600_000;
const RUN_TIMEOUT_MS = 2 * HOUR_MS;
const GRACE_MS = HOUR_MS / 2;
const DAY = { seconds: 86_400 };
const { WorkerServiceService: service } = wire;

let cluster: RealCluster;
let client: Client;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
});
afterAll(async () => {
  await client.close();
  await cluster.remove();
});

interface Facts {
  readonly isCancelled: boolean;
  readonly endMs: number;
  readonly remainingMs: number;
}

const msOf = (time: { seconds: number; nanos: number }): number => time.seconds * 1_000 + time.nanos / 1e6;

/** Makes each call about the lease over both edges. The first of them takes the lease, the others repeat its request. */
async function factsOfAllCalls(fn: string): Promise<Record<string, Facts>> {
  const [node] = cluster.nodes;
  const all: Record<string, Facts> = {};
  const grpc = async <Q, A>(
    method: MethodDefinition<Q, A>,
    request: Q,
    find: (answer: A) => wire.LeaseStatus | undefined,
  ) => {
    const [answer] = await rawCall(node!.grpc, method, request, WAIT_MS);
    const { cancelRequested, deadline, remaining } = find(answer!)!;
    all[method.path] = {
      isCancelled: cancelRequested,
      endMs: msOf(deadline!),
      remainingMs: msOf(remaining!),
    };
    return answer!;
  };
  const http = async (call: string, body = ''): Promise<void> => {
    const { headers } = await new PlainHttp(`http://${node!.http}`).call(`POST ${call}`, body);
    all[call] = {
      isCancelled: headers['gearmesh-cancel'] === 'true',
      endMs: Date.parse(String(headers['gearmesh-ends'])),
      remainingMs: Number(headers['gearmesh-remaining-ms']),
    };
  };
  const poll = wire.LeaseJobsRequest.create({
    workerName: 'w',
    functions: [fn],
    requestId: fn,
    steps: true,
    leaseDuration: DAY,
  });
  const { assignments } = await grpc(service.leaseJobs, poll, (answer) => answer.assignments[0]!.lease);
  const { jobId, leaseToken } = assignments[0]!;
  const own = ({ lease }: { lease?: wire.LeaseStatus }) => lease;
  const extend = wire.ExtendLeasesRequest.create({ leaseTokens: [leaseToken], leaseDuration: DAY });
  const { extensions } = await grpc(service.extendLeases, extend, (answer) => answer.extensions[0]!.lease);
  expect(extensions[0]!.deadline).toEqual(extensions[0]!.lease!.deadline);
  expect(assignments[0]!.deadline).toEqual(assignments[0]!.lease!.deadline);
  await grpc(service.reportProgress, wire.ReportProgressRequest.create({ leaseToken, progress: {} }), own);
  await grpc(service.sendData, wire.SendDataRequest.create({ leaseToken, chunks: [Buffer.from('x')] }), own);
  await grpc(service.appendLog, wire.AppendLogRequest.create({ leaseToken, text: 'x\n' }), own);
  await grpc(service.saveCheckpoint, wire.SaveCheckpointRequest.create({ leaseToken, checkpoint: {} }), own);
  const steps = wire.RecordStepsRequest.create({ steps: [{ leaseToken, kind: EntryKind.RUN, name: 'a' }] });
  await grpc(service.recordSteps, steps, (answer) => answer.results[0]!.lease);
  await http(`lease?function=${fn}&once=${fn}&worker=w&steps=true`);
  for (const action of ['extend?for=24h&', 'progress?', 'log?', 'checkpoint?', 'steps?name=b&'])
    await http(`jobs/${jobId}/${action}lease=${leaseToken}`);
  return all;
}

it('each call reports the run timeout, and after a cancellation the end of its grace', async () => {
  const { jobId } = await client.submit('f', '', { runTimeoutMs: RUN_TIMEOUT_MS });
  const check = async (isCancelled: boolean, limitMs: number): Promise<void> => {
    for (const [call, facts] of Object.entries(await factsOfAllCalls('f'))) {
      expect(facts.isCancelled, call).toBe(isCancelled);
      for (const leftMs of [facts.remainingMs, facts.endMs - Date.now()]) {
        expect(leftMs, call).toBeLessThanOrEqual(limitMs);
        expect(leftMs, call).toBeGreaterThan(limitMs - 5 * WAIT_MS);
      }
    }
  };
  await check(false, RUN_TIMEOUT_MS);
  await client.cancel(jobId, { graceMs: GRACE_MS });
  await check(true, GRACE_MS);
});
