/**
 * Goal: no client call fails because a node shuts down. Plain gRPC clients without retries switch to another node as soon as the
 * drain begins, whether they use one address (pick_first) or all addresses in turn (round_robin).
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { type ChannelOptions, credentials } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  JobServiceClient,
  JobServiceService,
  JobSpec,
  RunJobRequest,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import { Client } from '../../../../../src/sdk/client/index.js';
import { Gate } from '../../../../support/gate.js';
import { Answers, detailsOf, type GrpcFixture, startGrpcFixture, unary } from './harness.js';

/** Number of concurrent calls of each client. */
const CALLERS = 4;

let fixtures: GrpcFixture[];
let clients: { close(): unknown }[];
beforeEach(async () => {
  fixtures = await Promise.all([startGrpcFixture(), startGrpcFixture(), startGrpcFixture()]);
  clients = [];
});
afterEach(async () => {
  for (const client of clients) await client.close();
  await Promise.all(fixtures.map((fixture) => fixture.stop()));
});

const addresses = () => fixtures.map(({ server }) => server.address);
const submit = (client: JobServiceClient) =>
  unary(client, JobServiceService.submitJob, { namespace: '', job: JobSpec.create({ function: 'f' }) });

function plainClient(target: string, options: ChannelOptions): JobServiceClient {
  const client = new JobServiceClient(target, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
    ...options,
  });
  clients.push(client);
  return client;
}

/** Submits jobs continuously until `stop`. */
function load(client: JobServiceClient) {
  let isRunning = true;
  const callers = Promise.all(
    Array.from({ length: CALLERS }, async () => {
      while (isRunning) await submit(client);
    }),
  );
  return {
    /** Resolves when the node has received `more` further submissions. Rejects with the first error of any call. */
    async reaches({ node }: GrpcFixture, more: number): Promise<void> {
      const count = node.submitted.length + more;
      await Promise.race([node.until(() => node.submitted.length >= count), callers]);
    },
    async stop(): Promise<void> {
      isRunning = false;
      await callers;
    },
  };
}

const shipped = readFileSync('proto/service_config.json', 'utf8');
test.each<[string, ChannelOptions]>([
  ['pick_first', {}],
  ['round_robin', { 'grpc.service_config': '{"loadBalancingConfig":[{"round_robin":{}}]}' }],
  ['the shipped service config', { 'grpc.service_config': shipped }],
])('no call fails while the nodes shut down one after the other: %s', async (_, options) => {
  const client = plainClient(`ipv4:${addresses().join()}`, options);
  const running = load(client);
  const [first, second, third] = fixtures as [GrpcFixture, GrpcFixture, GrpcFixture];
  await running.reaches(first, 20);
  await first.server.drain();
  const submittedAtDrain = first.node.submitted.length;
  await running.reaches(second, 20);
  await second.server.drain();
  await running.reaches(third, 20);
  await running.stop();
  expect(first.node.submitted).toHaveLength(submittedAtDrain);
});

test('an SDK client behind a load balancer switches to the next node', async () => {
  const balancer = await startBalancer(addresses());
  const client = new Client({ endpoints: [balancer.address] });
  clients.push(client, balancer);
  await client.queues.list();
  await fixtures[0]!.server.drain();
  // The client repeats the call until it has a new connection.
  await client.queues.list({ timeoutMs: 10_000 });
  expect(fixtures[1]!.node.calls.length).toBeGreaterThan(0);
});

test('a call that is running when the drain begins is completed', async () => {
  const [{ node, server, job }] = fixtures as [GrpcFixture];
  const answered = new Gate();
  const answer = node.submitAnswer;
  node.submitAnswer = async (specs) => {
    await answered.passed;
    return answer(specs);
  };
  const submitted = submit(job);
  await node.until(() => node.submitted.length === 1);
  await server.drain();
  answered.open();
  await submitted;
});

test('calls that only watch are ended, and new connections are refused', async () => {
  const [{ node, server, job }] = fixtures as [GrpcFixture];
  const events = new Answers(job.runJob(RunJobRequest.create({ job: { function: 'f' } })));
  await node.until(() => node.watchers.length === 1);
  await server.drain();
  expect(detailsOf(await events.end).metadata).toEqual({ cause: 'SHUTTING_DOWN', outcome: 'UNKNOWN' });
  const [host, port] = server.address.split(':') as [string, string];
  const [error] = await once(connect(Number(port), host), 'error');
  expect(error).toMatchObject({ code: 'ECONNREFUSED' });
});

/** Forwards each connection to the first of the addresses that accepts it. */
async function startBalancer(targets: readonly string[]) {
  const sockets = new Set<Socket>();
  const server: Server = createServer((client) => {
    const dial = (at: number): void => {
      const [host, port] = targets[at]!.split(':') as [string, string];
      const backend = connect(Number(port), host, () => client.pipe(backend).pipe(client));
      backend.once('error', () => {
        if (backend.remoteAddress === undefined && at + 1 < targets.length) dial(at + 1);
        else client.destroy();
      });
      backend.on('close', () => sockets.delete(backend));
      sockets.add(backend);
    };
    client.on('error', () => {});
    sockets.add(client);
    dial(0);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      for (const socket of sockets) socket.destroy();
      server.close();
    },
  };
}
