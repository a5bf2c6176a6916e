import { Agent, request } from 'node:http';
import { promisify } from 'node:util';
import { credentials } from '@grpc/grpc-js';
import * as wire from '../../../proto/gen/gearmesh/v1/worker.js';
import { ENGINE_FLAGS } from '../../../src/server/process/engine-flags.js';
import type { RealNode } from '../../support/real-cluster.js';
import { startCluster } from '../clusters.js';
import type { Context } from '../context.js';
import { median } from '../gauge.js';

const ROUNDS = 10;
const FN = 'plain';

interface Held {
  readonly jobId: string;
  readonly leaseToken: number;
}

/** The calls of one worker. Both return the leased job, if any. */
interface Edge {
  lease(id: string): Promise<Held | undefined>;
  /** With `id`, the call also asks for the next job. */
  done(job: Held, id?: string): Promise<Held | undefined>;
  close(): void;
}

function overGrpc(node: RealNode): Edge {
  const client = new wire.WorkerServiceClient(node.grpc, credentials.createInsecure());
  const lease = promisify<wire.LeaseJobsRequest, wire.LeaseJobsResponse>(client.leaseJobs.bind(client));
  const done = promisify<wire.CompleteJobRequest, wire.CompleteJobResponse>(client.completeJob.bind(client));
  const poll = (requestId: string) =>
    wire.LeaseJobsRequest.create({ workerName: FN, functions: [FN], requestId });
  return {
    lease: async (id) => (await lease(poll(id))).assignments[0],
    async done({ jobId, leaseToken }, id) {
      const next = id === undefined ? undefined : poll(id);
      return (await done(wire.CompleteJobRequest.create({ jobId, leaseToken, next }))).next?.assignments[0];
    },
    close: () => client.close(),
  };
}

function overHttp(node: RealNode): Edge {
  const agent = new Agent({ keepAlive: true });
  const post = (path: string) =>
    new Promise<Held | undefined>((resolve, reject) => {
      const sent = request(`http://${node.http}/v1/${path}`, { method: 'POST', agent }, (answer) => {
        const { 'gearmesh-job': jobId, 'gearmesh-lease': lease } = answer.headers;
        if (answer.statusCode! >= 400) reject(new Error(`${path}: status ${answer.statusCode}`));
        const held = typeof jobId === 'string' ? { jobId, leaseToken: Number(lease) } : undefined;
        answer.resume().on('end', () => resolve(held));
      });
      sent.on('error', reject).end();
    });
  return {
    lease: (id) => post(`lease?function=${FN}&once=${id}`),
    done: (job, id) =>
      post(`jobs/${job.jobId}/done?lease=${job.leaseToken}${id ? `&next=${FN}&once=${id}` : ''}`),
    close: () => agent.destroy(),
  };
}

/** Lets one worker without a stream drain empty jobs, with two calls for each job and with one, in turn (W39). */
export async function plainWorkers({ report, options }: Context): Promise<void> {
  const jobs = Math.ceil(options.scale / 1_000);
  let requests = 0;
  for (const nodes of [1, 3]) {
    const cluster = await startCluster({ nodes, nodeFlags: ENGINE_FLAGS });
    const client = cluster.client();
    const drain = async (edge: Edge, asksAhead: boolean): Promise<number> => {
      await Promise.all(Array.from({ length: jobs }, () => client.submit(FN, '')));
      const begin = performance.now();
      let next: Held | undefined;
      for (let done = 0; done < jobs; done++) {
        const job = next ?? (await edge.lease(`${++requests}`));
        next = await edge.done(job!, asksAhead ? `${++requests}` : undefined);
      }
      return (jobs * 1_000) / (performance.now() - begin);
    };
    try {
      for (const [name, open] of Object.entries({ grpc: overGrpc, http: overHttp })) {
        const edge = open(await cluster.leader());
        const [two, one] = [[] as number[], [] as number[]];
        for (let round = 0; round < ROUNDS; round++) {
          two.push(await drain(edge, false));
          one.push(await drain(edge, true));
        }
        edge.close();
        const text = `${name}, cluster of ${nodes}: ${median(one).toFixed(0)} jobs/s with next, ${median(two).toFixed(0)} with two calls`;
        report.add('W39', text, { ratio: median(one) / median(two) });
      }
    } finally {
      await client.close();
      await cluster.remove();
    }
  }
}
