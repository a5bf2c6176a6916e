/** Goal: the gRPC calls and fields for limits and keys, at a real node. */
import type { JsonObject } from '@bufbuild/protobuf';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { GrpcCaller } from '../support/grpc-caller.js';
import { RealCluster, type RealNode, until, WAIT_MS } from '../support/real-cluster.js';

type Lease = { readonly jobId: string; readonly leaseToken: string };
type Keys = { readonly keys?: readonly { readonly key: string }[]; readonly nextPageToken?: string };

let cluster: RealCluster;
let node: RealNode;
let grpc: GrpcCaller;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  node = cluster.node('n1');
  grpc = new GrpcCaller(node.grpc);
});

afterAll(async () => {
  grpc?.close();
  await cluster?.remove();
});

async function submit(fn: string, keys: readonly string[]): Promise<string[]> {
  const jobs = keys.map((key) => ({ function: fn, key }));
  const { results } = await grpc.call<{ results: { jobId: string }[] }>('JobService/SubmitJobs', { jobs });
  return results.map(({ jobId }) => jobId);
}

async function lease(fn: string): Promise<Lease[]> {
  const request = { workerName: 'w', functions: [fn], maxJobs: 10 };
  return (await grpc.call<{ assignments?: Lease[] }>('WorkerService/LeaseJobs', request)).assignments ?? [];
}

const failure = ({ jobId, leaseToken }: Lease): JsonObject => ({
  jobId,
  leaseToken,
  error: { code: 'BUSY' },
});

describe('limits and keys', () => {
  it.each<[string, JsonObject, string]>([
    ['SetQueueFlow', { flow: { all: {} } }, 'flow: must have'],
    ['SetQueueFlow', { flow: { all: { startsMax: 1 } } }, 'flow.all.per: is required'],
    ['SetQueueFlow', { flow: { all: { per: '1s' } } }, 'flow.all.per: requires'],
    [
      'SetQueueFlow',
      { flow: { perKey: { startsMax: 1, per: '0.009s' } } },
      'flow.per_key.per: must be from 10',
    ],
    ['SetQueueFlow', { flow: { stopAfterFailure: true } }, 'flow.stop_after_failure: requires ordered'],
    ['SetKeyLimits', { weight: 1 }, 'key: is required'],
    ['SetKeyLimits', { key: 'é'.repeat(128), weight: 1 }, 'key: is longer than 255 bytes'],
    ['SetKeyLimits', { key: 'k' }, 'limit: is required'],
    ['SetKeyLimits', { key: 'k', weight: 0 }, 'weight: must be from 1 to 1000'],
    ['SetKeyLimits', { key: 'k', pause: '-1s' }, 'pause: must be from 0'],
    ['SetKeyLimits', { key: 'k', limit: {}, resetLimit: true }, 'reset_limit: cannot'],
    ['ListKeys', { order: 9 }, 'order: is not'],
    ['ListKeys', { pageToken: 'x' }, 'page_token: is not'],
  ])('%s names an invalid field (%#)', async (method, fields, message) => {
    await expect(grpc.call(`QueueService/${method}`, { function: 'f', ...fields })).rejects.toMatchObject({
      code: 'INVALID_FIELD',
      message: expect.stringContaining(message),
    });
  });

  it('a change of one limit keeps all others', async () => {
    const queue = { function: 'kept' };
    const rate = { startsMax: 2 ** 32 - 1, per: '60s' };
    await grpc.call('QueueService/SetQueueFlow', { ...queue, flow: { all: rate, ordered: true } });
    await grpc.call('QueueService/SetQueueLimits', { ...queue, jobsMaxLow: 7 });
    await grpc.call('QueueService/SetQueueFlow', {
      ...queue,
      flow: { all: { runningMax: 3 }, stopAfterFailure: true },
    });
    expect(await grpc.call('QueueService/GetQueue', queue)).toMatchObject({
      jobsMaxLow: '7',
      flow: { all: { ...rate, runningMax: 3 }, ordered: true, stopAfterFailure: true },
    });
  });

  it('jobs, keys, queues and metrics show what is held back', async () => {
    const queue = { function: 'held' };
    await grpc.call('QueueService/SetKeyLimits', { ...queue, key: 'a', limit: { runningMax: 1 }, weight: 3 });
    const ids = await submit('held', ['a', 'a', 'a', 'b']);
    const leases = await lease('held');
    expect(leases).toMatchObject([{ key: 'a' }, { key: 'b' }]);
    expect(await grpc.call('JobService/GetJob', { jobId: ids[2]! })).toMatchObject({
      key: 'a',
      held: { reason: 'HELD_REASON_KEY_RUNNING', used: 1, max: 1 },
      place: { ahead: '1', exact: true },
    });
    expect(await grpc.call('JobService/ListJobs', { key: 'b' })).toMatchObject({ jobs: [{ id: ids[3] }] });
    const watch = grpc.open('QueueService/WatchQueues', { functions: ['held'] });
    expect(await watch.first).toMatchObject({ queues: [{ held: '2', keys: '2' }] });
    watch.stream.cancel();
    await grpc.call('WorkerService/FailJob', { ...failure(leases[0]!), pauseKey: '3600s' });
    expect(await grpc.call('QueueService/ListKeys', { ...queue, key: 'a' })).toMatchObject({
      keys: [{ waiting: '2', weight: 3, pausedUntil: expect.any(String) }],
    });
    const metrics = await node.text('/metrics');
    expect(metrics).toContain(
      'gearmesh_queue_held_jobs{namespace="default",function="held",reason="key-paused"} 2',
    );
    expect(metrics).toContain('gearmesh_limit_used{limit="limits.keys-max"} 2');
    await grpc.call('QueueService/SetKeyLimits', { ...queue, key: 'a', resetLimit: true, pause: '0s' });
    expect(await lease('held')).toHaveLength(2);
  });

  it('ListKeys returns each key once, and sorts across all pages', async () => {
    const keys = Array.from({ length: 2_500 }, (_, i) => `k${i}`);
    await submit('many', [...keys, 'k2400', 'k2400', 'k7']);
    const listed: string[] = [];
    for (let pageToken: string | undefined = ''; pageToken !== undefined; ) {
      const page: Keys = await grpc.call('QueueService/ListKeys', {
        function: 'many',
        pageSize: 1_000,
        pageToken,
      });
      listed.push(...(page.keys ?? []).map(({ key }) => key));
      pageToken = page.nextPageToken;
    }
    expect(listed.sort()).toEqual(keys.sort());
    expect(
      await grpc.call('QueueService/ListKeys', { function: 'many', order: 'KEY_ORDER_WAITING', pageSize: 2 }),
    ).toMatchObject({ keys: [{ key: 'k2400' }, { key: 'k7' }] });
  });

  it('the job of a schedule carries its id and nominal time', async () => {
    const schedule = { timing: { cron: '@yearly', timeZone: 'Europe/Berlin' }, job: { function: 'report' } };
    const { scheduleId } = await grpc.call<{ scheduleId: string }>(
      'ScheduleService/CreateSchedule',
      schedule,
    );
    await grpc.call('ScheduleService/TriggerSchedule', { scheduleId });
    const fields = { scheduleId, nominalAt: expect.any(String) };
    expect(await lease('report')).toMatchObject([fields]);
    expect(await grpc.call('JobService/ListJobs', { scheduleId })).toMatchObject({ jobs: [fields] });
    await until(WAIT_MS, async () =>
      (await node.text('/metrics')).includes(
        `gearmesh_zone_data_info{of="cluster",version="${process.versions.tz}"} 1`,
      ),
    );
  });
});
