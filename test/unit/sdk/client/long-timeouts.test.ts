/** Goal: timeouts above 2^31 ms work. Node.js would replace them by 1 ms. */
import { Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import {
  Cluster,
  ClusterServiceService,
  type GetClusterRequest,
} from '../../../../proto/gen/gearmesh/v1/cluster.js';
import type { SubmitJobsRequest } from '../../../../proto/gen/gearmesh/v1/job.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { accepted, created, ScriptedNode, UPLOADED } from './scripted-node.js';

const LONG_MS = 30 * 86_400_000;

test('submissions, uploads, streams and connections wait for their answers', async () => {
  const node = await ScriptedNode.start();
  const client = new Client({ endpoints: node.address, timeoutMs: LONG_MS, connectTimeoutMs: LONG_MS });
  const small = client.submit('f');
  const stream = await node.submits.next();
  const frame = await stream.frames.next();
  // Long enough for a timer of 1 ms to fire.
  await new Promise((later) => setTimeout(later, 20));
  stream.send(accepted(frame));
  expect((await small).disposition).toBe('created');

  node.unary.set('submitJobs', ({ jobs }: SubmitJobsRequest) => ({
    results: jobs.map(({ id }) => created(id)),
    serverTime: undefined,
  }));
  const large = client.submit('f', Buffer.alloc(300_000));
  const upload = await node.uploads.next();
  await upload.whole;
  await new Promise((later) => setTimeout(later, 20));
  await upload.take();
  expect((await large).disposition).toBe('created');

  const run = client.run('f', UPLOADED);
  const followed = await node.uploadedRun();
  await new Promise((later) => setTimeout(later, 20));
  expect(node.runs.size).toBe(0);
  followed.end();
  run.close();
  node.kill();
  await client.close();
});

test('a unary call has a deadline that servers with grpc-js support', async () => {
  const server = new Server();
  const remainingMs: number[] = [];
  server.addService(
    { getCluster: ClusterServiceService.getCluster },
    {
      getCluster: (call: ServerUnaryCall<GetClusterRequest, Cluster>, answer: sendUnaryData<Cluster>) => {
        remainingMs.push(Number(call.getDeadline()) - Date.now());
        answer(null, Cluster.fromPartial({}));
      },
    },
  );
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  const client = new Client({ endpoints: `127.0.0.1:${port}` });
  await client.cluster.get({ timeoutMs: LONG_MS }).catch(() => {});
  expect(remainingMs).toHaveLength(1);
  // Such a server stores the timeout in 32 bits. A longer timeout would overflow to a deadline in the past.
  expect(remainingMs[0]).toBeGreaterThan(0);
  await client.close();
  server.forceShutdown();
});
