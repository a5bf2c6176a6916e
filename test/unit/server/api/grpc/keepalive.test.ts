import { credentials } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  LeaseJobsRequest,
  type ServeFrame,
  WorkerServiceClient,
  WorkFrame,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { type Link, startLink } from '../../../../support/link.js';
import { useSteadyTime } from '../../../../support/steady-time.js';
import { Answers, type GrpcFixture, startGrpcFixture } from './harness.js';

useSteadyTime();

/**
 * Goal: a connection is closed if the client does not answer pings, unless it has a Work stream. A worker may block its event
 * loop for a long time, and the heartbeats of the stream detect lost connections.
 */
const KEEPALIVE_MS = 50;
let fixture: GrpcFixture;
const links: Link[] = [];
const clients: WorkerServiceClient[] = [];

beforeEach(async () => {
  fixture = await startGrpcFixture({
    limits: { keepaliveMs: KEEPALIVE_MS, keepaliveTimeoutMs: KEEPALIVE_MS },
  });
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  for (const link of links.splice(0)) link.close();
  await fixture.stop();
});

async function linked(): Promise<{ link: Link; client: WorkerServiceClient }> {
  const link = await startLink(fixture.server.address);
  const client = new WorkerServiceClient(link.address, credentials.createInsecure());
  links.push(link);
  clients.push(client);
  return { link, client };
}

test('a client that does not answer pings loses its connection, a worker does not', async () => {
  const worker = await linked();
  const stream = worker.client.work();
  const answers = new Answers<ServeFrame>(stream);
  stream.write(WorkFrame.create({ hello: { workerName: 'w', functions: [{ name: 'f' }] }, credit: 1 }));
  await answers.count(1);
  worker.link.hold();

  const other = await linked();
  // The node aborts a waiting call when its connection is closed.
  const lost = new Promise((resolve) => {
    fixture.node.leasing = (signal) => {
      other.link.hold();
      signal!.addEventListener('abort', resolve);
      return new Promise(() => {});
    };
  });
  other.client.leaseJobs(
    LeaseJobsRequest.create({ workerName: 'x', functions: ['f'], wait: { seconds: 60 } }),
    () => {},
  );
  await lost;
  // Waits until a ping on the worker's connection would have timed out too.
  await new Promise((resolve) => setTimeout(resolve, 2 * KEEPALIVE_MS));

  worker.link.release();
  const session = fixture.node.sessions.at(-1)!;
  stream.write(WorkFrame.create({ acks: [1] }));
  await fixture.node.until(() => session.calls.some(([verb]) => verb === 'ack'));
  expect(session.calls.map(([verb]) => verb)).not.toContain('detach');
});
