import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type Assignment,
  LeaseJobsRequest,
  WorkerServiceService,
} from '../../proto/gen/gearmesh/v1/worker.js';
import { rawCall, refusal } from '../support/raw.js';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';

const JOBS = 30;
const PAYLOAD = Buffer.alloc(200_000, 'x');

/**
 * Goal: the answers of LeaseJobs fit in the 4 MiB that a gRPC client accepts by default. The client would discard a larger
 * answer. The leases in that answer would expire, and jobs would fail without having reached a worker.
 */
describe('LeaseJobs with 6 MB of waiting jobs', () => {
  let cluster: RealCluster;
  const lease = async (fields: Partial<LeaseJobsRequest>): Promise<Assignment[]> => {
    const request = LeaseJobsRequest.fromPartial({ workerName: 'w', maxJobs: 50, ...fields });
    const [answer] = await rawCall(cluster.endpoints[0]!, WorkerServiceService.leaseJobs, request, WAIT_MS);
    return answer!.assignments;
  };

  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1 });
  });
  afterAll(() => cluster.remove());

  async function submitted(fn: string): Promise<string[]> {
    const client = cluster.client();
    const jobs = await Promise.all(Array.from({ length: JOBS }, () => client.submit(fn, PAYLOAD)));
    await client.close();
    return jobs.map(({ jobId }) => jobId).sort();
  }

  it('keeps each answer within 4 MiB, so that no job loses an attempt', async () => {
    const ids = await submitted('plain');
    const got: Assignment[] = [];
    for (let call = 0; call < 2; call++) got.push(...(await lease({ functions: ['plain'] })));
    expect(got.map(({ jobId }) => jobId).sort()).toEqual(ids);
    expect(got.every(({ attempt, payload }) => attempt === 1 && PAYLOAD.equals(payload))).toBe(true);
  });

  it('returns as many jobs as fit in maxBytes, but at least one', async () => {
    await submitted('bounded');
    expect(await lease({ functions: ['bounded'], maxBytes: 1_000_000 })).toHaveLength(4);
    expect(await lease({ functions: ['bounded'], maxBytes: 1 })).toHaveLength(1);
    const tooMuch = await refusal(lease({ functions: ['bounded'], maxBytes: 2 ** 31 }));
    expect(tooMuch.reason).toBe('INVALID_FIELD');
  });
});
