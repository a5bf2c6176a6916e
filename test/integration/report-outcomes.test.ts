/** Goal: ReportOutcomes gives each outcome its own answer, leases with the same entry, and can be repeated at any node. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import * as wire from '../../proto/gen/gearmesh/v1/worker.js';
import { ErrorInfo } from '../../proto/gen/google/rpc/error_details.js';
import type { Client } from '../../src/sdk/client/index.js';
import { PlainHttp } from '../support/plain-http.js';
import { rawCall } from '../support/raw.js';
import { RealCluster, type RealNode, WAIT_MS } from '../support/real-cluster.js';

const { WorkerServiceService: service, OutcomeKind: Kind } = wire;

let cluster: RealCluster;
let client: Client;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 3 });
  client = cluster.client();
});
afterAll(async () => {
  await client.close();
  await cluster.remove();
});

type Request = Parameters<typeof wire.ReportOutcomesRequest.create>[0];
const pollOf = (fn: string, maxJobs: number, requestId: string) => ({
  workerName: 'w',
  functions: [fn],
  maxJobs,
  requestId,
});
const report = async (node: RealNode, request: Request, ms = WAIT_MS) =>
  (await rawCall(node.grpc, service.reportOutcomes, wire.ReportOutcomesRequest.create(request), ms))[0]!;
const reasons = ({ results }: wire.ReportOutcomesResponse) =>
  results.map(({ error }) => (error ? ErrorInfo.decode(error.details[0]!.value).reason : 'ok'));
const states = (jobs: readonly { jobId: string }[]) =>
  Promise.all(jobs.map(async ({ jobId }) => (await client.get(jobId)).state));

/** Submits `count` jobs, and leases the first `leased` of them. */
async function held(fn: string, count: number, leased = count) {
  await Promise.all(Array.from({ length: count }, () => client.submit(fn, '')));
  const poll = wire.LeaseJobsRequest.create(pollOf(fn, leased, fn));
  const [answer] = await rawCall(cluster.nodes[0]!.grpc, service.leaseJobs, poll, WAIT_MS);
  expect(answer!.assignments).toHaveLength(leased);
  return answer!.assignments.map(({ jobId, leaseToken }) => ({ jobId, leaseToken, kind: Kind.COMPLETE }));
}

it('applies all kinds and the next leases in one entry, and returns the same at each node', async () => {
  const jobs = await held('kinds', 7, 4);
  const outcomes = [
    { ...jobs[0], result: Buffer.from('"r"'), resultContentType: 'application/json' },
    { ...jobs[1], kind: Kind.FAIL, error: { code: 'NO' } },
    { ...jobs[2], kind: Kind.SNOOZE, retryAfter: { seconds: 3_600 } },
    { ...jobs[3], kind: Kind.RELEASE },
  ];
  const request = { outcomes, next: pollOf('kinds', 3, 'kinds-next') };
  const first = await report(cluster.nodes[0]!, request);
  expect(await states(jobs)).toEqual(['succeeded', 'failed', 'scheduled', 'queued']);
  expect(
    (await new PlainHttp(`http://${cluster.nodes[0]!.http}`).call(`GET jobs/${jobs[0]!.jobId}/result`)).json,
  ).toBe('r');
  const { revision, assignments } = first.next!;
  expect(first.results).toEqual(jobs.map(({ leaseToken }) => ({ leaseToken, revision })));
  expect(await states(assignments)).toEqual(['running', 'running', 'running']);
  const tokens = assignments.map(({ leaseToken }) => leaseToken);
  for (const node of cluster.nodes) {
    const again = await report(node, request);
    expect(reasons(again)).toEqual(['ok', 'ok', 'ok', 'ok']);
    expect(again.next!.assignments.map(({ leaseToken }) => leaseToken)).toEqual(tokens);
  }
  expect(await states(jobs)).toEqual(['succeeded', 'failed', 'scheduled', 'queued']);
});

it('a bad outcome affects no other, and not the next leases', async () => {
  const jobs = await held('mixed', 7, 6);
  const blob = { id: 'ab'.repeat(16), size: 5, sha256: Buffer.alloc(32, 1) };
  const answer = await report(cluster.nodes[0]!, {
    outcomes: [
      { ...jobs[0], kind: Kind.FAIL },
      jobs[1]!,
      { ...jobs[2], leaseToken: 2 ** 40 },
      { ...jobs[3], result: Buffer.alloc(1_100_000) },
      { ...jobs[4], resultBlob: blob },
      jobs[5]!,
      jobs[5]!,
      { ...jobs[5], kind: Kind.FAIL, error: { code: 'LATE' } },
    ],
    next: pollOf('mixed', 9, 'mixed-next'),
  });
  expect(reasons(answer)).toEqual([
    ...['INVALID_FIELD', 'ok', 'LEASE_LOST', 'PAYLOAD_TOO_LARGE', 'NOT_FOUND'],
    ...['ok', 'ok', 'LEASE_LOST'],
  ]);
  expect(answer.results[0]!.error!.message).toContain('outcomes[0].error');
  expect(answer.results.map(({ revision }) => revision !== '')).toEqual(
    reasons(answer).map((r) => r === 'ok'),
  );
  expect(await states(jobs)).toEqual(['running', 'succeeded', 'running', 'running', 'running', 'succeeded']);
  expect(answer.next!.assignments).toHaveLength(1);
});

it('leases after an outcome that must wait, because payloads are valid for only one turn', async () => {
  const [job] = await held('later', 2, 1);
  const outcomes = [job!, { ...job, leaseToken: 2 ** 40 }];
  const { results, next } = await report(cluster.nodes[0]!, {
    outcomes,
    next: pollOf('later', 1, 'later-next'),
  });
  expect(next!.assignments).toHaveLength(1);
  expect(next!.revision).not.toBe(results[0]!.revision);
});

it('takes 1,000 outcomes without a warning, and rejects an invalid request as a whole', async () => {
  const outcomes = await held('many', 1_000);
  const [node] = cluster.nodes;
  await expect(report(node!, { outcomes: [] })).rejects.toThrow(/outcomes.* is required/);
  await expect(report(node!, { outcomes: [...outcomes, outcomes[0]!] })).rejects.toThrow(/more than 1000/);
  await expect(report(node!, { outcomes, next: pollOf('', 1, '') })).rejects.toThrow(/next\./);
  expect(await states(outcomes.slice(0, 1))).toEqual(['running']);
  const unknown = outcomes.map((_, i) => ({
    jobId: outcomes[0]!.jobId,
    leaseToken: 2 ** 40 + i,
    kind: Kind.COMPLETE,
  }));
  expect(reasons(await report(node!, { outcomes: unknown }))).not.toContain('ok');
  expect(new Set(reasons(await report(node!, { outcomes })))).toEqual(new Set(['ok']));
  expect(node!.log()).not.toContain('MaxListeners');
});

it('the outcomes free the slots that the next jobs need', async () => {
  await client.queues.limit('limited', { all: { running: 2 } });
  const outcomes = await held('limited', 5, 2);
  const { next } = await report(cluster.nodes[0]!, { outcomes, next: pollOf('limited', 9, 'limited-next') });
  expect(next!.assignments).toHaveLength(2);
});

it('fails as a whole without a majority, and succeeds when it is repeated', async () => {
  const outcomes = await held('outage', 3);
  const [leader, others] = [await cluster.leader(), await cluster.followers()];
  for (const node of others) node.signal('SIGSTOP');
  const code = await report(leader, { outcomes }, 1_000).catch((error) => error.code);
  for (const node of others) node.signal('SIGCONT');
  expect(['UNAVAILABLE', 'ABORTED', 'DEADLINE_EXCEEDED']).toContain(code);
  await cluster.ready();
  expect(reasons(await report(await cluster.leader(), { outcomes }))).toEqual(['ok', 'ok', 'ok']);
  expect(await states(outcomes)).toEqual(['succeeded', 'succeeded', 'succeeded']);
});
