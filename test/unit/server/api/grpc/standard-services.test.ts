import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import {
  getChannelzServiceDefinition,
  type ServiceDefinition,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  HealthService,
  HealthCheckResponse_ServingStatus as Serving,
} from '../../../../../proto/gen/grpc/health/v1/health.js';
import type { ServerReflectionRequest } from '../../../../../proto/gen/grpc/reflection/v1/reflection.js';
import { errorOfCall } from '../../../../../src/sdk/client/connection/status.js';
import { DEFAULT_API_LIMITS } from '../../../../../src/server/api/common/limits.js';
import { CHANNELZ } from '../../../../../src/server/api/grpc/channelz-definition.js';
import { ROOT } from '../../../../support/root.js';
import { Answers, errorOf, type GrpcFixture, startGrpcFixture, unary } from './harness.js';
import { ManualClock } from './manual-clock.js';

let fixture: GrpcFixture;
let clock: ManualClock;
beforeEach(async () => {
  clock = new ManualClock();
  fixture = await startGrpcFixture({ clock, limits: { healthPollMs: 1_000, leaderlessMs: 3_000 } });
});
afterEach(async () => {
  const stopped = fixture.stop();
  clock.advance(1);
  await stopped;
});

const check = async (service: string) =>
  Serving[(await unary(fixture.health, HealthService.check, { service })).status];

test('the health status follows the phase of the node', async () => {
  expect(await check('')).toBe('SERVING');
  fixture.node.phase = 'catching-up';
  expect(await check('gearmesh.v1.JobService')).toBe('NOT_SERVING');
  expect(await check('gearmesh.v1.ClusterService')).toBe('SERVING');
  const unknown = await errorOf(unary(fixture.health, HealthService.check, { service: 'nothing' }));
  expect(unknown.code).toBe(status.NOT_FOUND);
});

const statuses = async () => {
  const { statuses } = await unary(fixture.health, HealthService.list, {});
  return Object.fromEntries(Object.entries(statuses).map(([name, one]) => [name, Serving[one.status]]));
};

test('the health service lists the whole server and every service in proto/gearmesh', async () => {
  const folder = join(ROOT, 'proto/gearmesh/v1');
  const texts = readdirSync(folder).map((file) => readFileSync(join(folder, file), 'utf8'));
  const services = texts.flatMap((text) => [...text.matchAll(/^service (\w+) /gm)].map(([, name]) => name));
  expect(services).toHaveLength(12);
  const names = ['', ...services.map((name) => `gearmesh.v1.${name}`)];
  expect(Object.keys(await statuses()).sort()).toEqual(names.sort());
  for (const name of names) expect(await check(name)).toBe('SERVING');
});

test('if its disk is full and other nodes have space, a node is SERVING only for the worker, queue and cluster services', async () => {
  fixture.node.diskSpace = 'elsewhere';
  expect(await statuses()).toEqual({
    '': 'NOT_SERVING',
    'gearmesh.v1.GroupService': 'NOT_SERVING',
    'gearmesh.v1.JobService': 'NOT_SERVING',
    'gearmesh.v1.PayloadService': 'NOT_SERVING',
    'gearmesh.v1.ScheduleService': 'NOT_SERVING',
    'gearmesh.v1.AccessService': 'SERVING',
    'gearmesh.v1.BackupService': 'NOT_SERVING',
    'gearmesh.v1.CallService': 'SERVING',
    'gearmesh.v1.ClusterService': 'SERVING',
    'gearmesh.v1.DiagnosisService': 'SERVING',
    'gearmesh.v1.FitnessService': 'SERVING',
    'gearmesh.v1.QueueService': 'SERVING',
    'gearmesh.v1.WorkerService': 'SERVING',
  });
  fixture.node.diskSpace = 'nowhere';
  expect(new Set(Object.values(await statuses()))).toEqual(new Set(['SERVING']));
});

test('a sick node is at once SERVING only for the cluster and its diagnosis', async () => {
  fixture.node.sickness = 'the disk is slow';
  const serving = Object.entries(await statuses()).flatMap(([name, status]) =>
    status === 'SERVING' ? name : [],
  );
  expect(serving.sort()).toEqual([
    'gearmesh.v1.ClusterService',
    'gearmesh.v1.DiagnosisService',
    'gearmesh.v1.FitnessService',
  ]);
  fixture.node.sickness = '';
  expect(await check('')).toBe('SERVING');
});

test('a health watch reports the loss of the leader, a new leader, and the shutdown of the node', async () => {
  const updates = new Answers(fixture.health.watch({ service: 'gearmesh.v1.WorkerService' }));
  const seen = () => updates.all.map((update) => Serving[update.status]);
  await updates.count(1);
  fixture.node.clusterNow = { ...fixture.node.clusterNow, leader: '' };
  await clock.walk(2_000, 1_000);
  expect(seen()).toEqual(['SERVING']);
  await clock.walk(2_000, 1_000);
  await updates.count(2);
  fixture.node.clusterNow = { ...fixture.node.clusterNow, leader: 'n2' };
  await clock.walk(1_000, 1_000);
  await updates.count(3);
  const cluster = new Answers(fixture.health.watch({ service: 'gearmesh.v1.ClusterService' }));
  await cluster.count(1);
  await fixture.server.drain();
  await updates.count(4);
  expect(seen()).toEqual(['SERVING', 'NOT_SERVING', 'SERVING', 'NOT_SERVING']);
  await cluster.count(2);
  expect(cluster.all.map((update) => Serving[update.status])).toEqual(['SERVING', 'NOT_SERVING']);
});

test('a health watch of an unknown service stays open', async () => {
  const stream = fixture.health.watch({ service: 'nothing' });
  const updates = new Answers(stream);
  await updates.count(1);
  expect(Serving[updates.all[0]!.status]).toBe('SERVICE_UNKNOWN');
  stream.cancel();
});

async function ask(...requests: NonNullable<ServerReflectionRequest['messageRequest']>[]) {
  const stream = fixture.reflection.serverReflectionInfo();
  const answers = new Answers(stream);
  for (const messageRequest of requests) stream.write({ host: '', messageRequest });
  stream.end();
  expect(await answers.end).toBeNull();
  return answers.all.map((answer) => answer.messageResponse!);
}

test('reflection lists the services and returns files with their dependencies', async () => {
  const [list, symbol, method, file, unknown, noExtension, channelz] = await ask(
    { $case: 'listServices', value: '' },
    { $case: 'fileContainingSymbol', value: 'gearmesh.v1.JobService' },
    { $case: 'fileContainingSymbol', value: 'gearmesh.v1.WorkerService.Work' },
    { $case: 'fileByFilename', value: 'google/rpc/status.proto' },
    { $case: 'fileContainingSymbol', value: 'unknown.Service' },
    { $case: 'allExtensionNumbersOfType', value: 'gearmesh.v1.Job' },
    { $case: 'fileContainingSymbol', value: 'grpc.channelz.v1.Channelz' },
  );
  const services = list!.$case === 'listServicesResponse' ? list!.value.service.map(({ name }) => name) : [];
  expect(services).toEqual([
    'gearmesh.v1.AccessService',
    'gearmesh.v1.BackupService',
    'gearmesh.v1.CallService',
    'gearmesh.v1.ClusterService',
    'gearmesh.v1.DiagnosisService',
    'gearmesh.v1.FitnessService',
    'gearmesh.v1.GroupService',
    'gearmesh.v1.JobService',
    'gearmesh.v1.PayloadService',
    'gearmesh.v1.QueueService',
    'gearmesh.v1.ScheduleService',
    'gearmesh.v1.WorkerService',
    'grpc.channelz.v1.Channelz',
    'grpc.health.v1.Health',
    'grpc.reflection.v1.ServerReflection',
    'grpc.reflection.v1alpha.ServerReflection',
  ]);
  const files = (answer: typeof symbol) =>
    answer?.$case === 'fileDescriptorResponse'
      ? answer.value.fileDescriptorProto.map((bytes) => fromBinary(FileDescriptorProtoSchema, bytes).name)
      : [];
  expect(files(symbol)).toEqual(
    expect.arrayContaining([
      'gearmesh/v1/job.proto',
      'gearmesh/v1/common.proto',
      'google/protobuf/any.proto',
    ]),
  );
  expect(files(method)[0]).toBe('gearmesh/v1/worker.proto');
  expect(files(file)[0]).toBe('google/rpc/status.proto');
  expect(files(channelz)[0]).toBe('grpc/channelz/v1/channelz.proto');
  expect(unknown).toMatchObject({ $case: 'errorResponse', value: { errorCode: status.NOT_FOUND } });
  expect(noExtension).toMatchObject({ $case: 'allExtensionNumbersResponse', value: { extensionNumber: [] } });
});

test('channelz has the methods of its proto', () => {
  const methodsOf = (service: ServiceDefinition) =>
    Object.values(service)
      .map(({ path, requestStream, responseStream }) => `${path} ${requestStream} ${responseStream}`)
      .sort();
  expect(methodsOf(CHANNELZ)).toEqual(methodsOf(getChannelzServiceDefinition()));
});

test('channelz returns the server with its number of calls', async () => {
  await check('');
  const { server } = await unary(fixture.health, getChannelzServiceDefinition().GetServers, {});
  expect(server).toContainEqual(
    expect.objectContaining({
      data: expect.objectContaining({ calls_succeeded: expect.stringMatching(/^[1-9]/) }),
    }),
  );
});

test('a call of an unknown method is UNIMPLEMENTED without details', async () => {
  const unknown = { ...HealthService.check, path: '/gearmesh.v1.JobService/Nothing' };
  const error = await unary(fixture.health, unknown, { service: '' }).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: status.UNIMPLEMENTED });
  // docs/reference/errors.md documents the missing details. Change the page if this fails.
  expect((error as ServiceError).metadata.get('grpc-status-details-bin')).toEqual([]);
  const seen = errorOfCall(error as ServiceError);
  expect(seen).toMatchObject({ code: 'UNIMPLEMENTED', outcome: 'NOT_APPLIED' });
});

test('docs/operating/monitoring.md has the time without a leader after which the health status is NOT_SERVING', () => {
  const page = readFileSync(join(ROOT, 'docs/operating/monitoring.md'), 'utf8');
  const [, seconds] = /`NOT_SERVING`\s+after (\d+) s/.exec(page)!;
  expect(Number(seconds) * 1_000).toBe(DEFAULT_API_LIMITS.leaderlessMs);
});
