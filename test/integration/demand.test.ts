// @module-tag long
/** Goal: a loop with the rules of KEDA and the settings in k8s/workers scales real workers by the demand, and loses no attempt. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { Client } from '../../src/sdk/client/index.js';
import { CliProcess } from '../support/cli.js';
import { httpRequest } from '../support/http-request.js';
import { until, WAIT_MS } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';
import { SecureCluster } from '../support/secure-cluster.js';

const specOf = (name: string) =>
  parseAllDocuments(readFileSync(join(ROOT, 'k8s/workers', name), 'utf8'))[0]!.toJS().spec;
const POD = specOf('deployment.yaml').template.spec;
const ARGS: string[] = POD.containers[0].args;
const SCALED = specOf('scaledobject.yaml');
const TRIGGER = SCALED.triggers[0].metadata;
const GAUGE = 'gearmesh_queue_demand_slots{namespace="default",function="checksum.limited"}';

let secure: SecureCluster;
let client: Client;
let token: string;

beforeAll(async () => {
  secure = await SecureCluster.start({ nodes: 2 });
  client = secure.cluster.client();
  token = await secure.token('keda', [{ role: 'monitor', namespace: 'default', function: 'checksum*' }]);
});

afterAll(() => secure?.remove());

const get = (path: string) =>
  httpRequest(`https://${secure.cluster.node('n1').http}${path}`, { ...secure.tls, token });
const read = (...functions: string[]) =>
  get(`/v1/demand?${functions.map((fn) => `function=${fn}`).join('&')}`);
const submit = (fn: string, length: number) =>
  Promise.all(Array.from({ length }, () => client.submit(fn, '')));
const metrics = () => secure.cluster.node('n1').text('/metrics');

it('sums the functions of a set, with their limits and without workers', async () => {
  await client.queues.limit('checksum.limited', { all: { running: 5 } });
  await Promise.all([submit('checksum.limited', 100), submit('checksum.free', 2)]);
  await client.submit('checksum.free', '', { delayMs: 3_600_000 });
  const { body } = await read('checksum.limited', 'checksum.free', 'checksum.free', 'checksum.unknown');
  expect(JSON.parse(body)).toEqual({ demand: 7 });
  expect((await client.queues.get('checksum.limited')).demand).toBe(5);
  await expect.poll(metrics).toContain(`${GAUGE} 5\n`);
});

it('refuses a set without functions, and one with a function that the caller may not read', async () => {
  expect((await read()).status).toBe(400);
  expect((await read('checksum', 'other')).status).toBe(403);
});

it('gives a pod more time than its worker needs to stop', () => {
  expect(ARGS).toContain(`--stop-after=${POD.terminationGracePeriodSeconds - 15}s`);
});

it('scales from 0 to 8 to 0 workers, and also stops busy ones', async () => {
  const { directory, endpoints } = secure.cluster;
  const gate = join(directory, 'gate');
  // A job ends when the file in its payload exists.
  const command = ['sh', '-c', 'read -r file; until [ -e "$file" ]; do sleep 1; done'];
  const args = [
    ...ARGS.slice(0, ARGS.indexOf('--')),
    '--endpoint',
    endpoints.join(),
    ...secure.adminFlags,
    '--',
    ...command,
  ];
  const pods: CliProcess[] = [];
  const stopped: CliProcess[] = [];
  onTestFinished(async () => {
    for (const number of [0, 1]) writeFileSync(gate + number, '');
    await Promise.all([...pods, ...stopped].map((pod) => pod.stop()));
  });
  const { pathname, search } = new URL(TRIGGER.url);
  const scaleUntil = (count: number, running: number) =>
    until(WAIT_MS, async () => {
      const { status, body } = await get(pathname + search);
      if (status !== 200) return false;
      const needed = Math.ceil(JSON.parse(body)[TRIGGER.valueLocation] / TRIGGER.targetValue);
      const wanted = Math.max(SCALED.minReplicaCount, Math.min(SCALED.maxReplicaCount, needed));
      while (pods.length < wanted) pods.push(new CliProcess(args));
      for (const pod of pods.splice(0, pods.length - wanted)) {
        stopped.push(pod);
        void pod.stop();
      }
      return (
        pods.length === count && (running === 0 || (await client.queues.get('checksum')).running === running)
      );
    });
  const submitFor = (file: string, length: number) =>
    Promise.all(Array.from({ length }, () => client.submit('checksum', file)));

  await scaleUntil(0, 0);
  // The oldest worker has the jobs that end last, and is the first to be stopped.
  await submitFor(`${gate}1`, 4);
  await scaleUntil(1, 4);
  await submitFor(`${gate}0`, 40);
  await scaleUntil(8, 32);
  writeFileSync(`${gate}0`, '');
  await scaleUntil(1, 4);
  await stopped[0]!.printed('stopping');
  writeFileSync(`${gate}1`, '');
  await scaleUntil(0, 0);

  const ends = await Promise.all(stopped.map((pod) => pod.ended));
  expect(ends.map(({ code }) => code)).toEqual(Array(8).fill(0));
  const { totals } = await client.queues.get('checksum');
  expect(totals).toMatchObject({ started: 44, succeeded: 44, failedAttempts: 0, leasesLost: 0 });
});

it('gives no figure without a majority', async () => {
  await secure.cluster.node('n2').end('SIGKILL');
  expect((await read('checksum.unknown')).status).toBeGreaterThanOrEqual(500);
  await expect.poll(metrics).not.toContain(GAUGE);
  expect(await metrics()).toContain('gearmesh_queue_workers{');
});
