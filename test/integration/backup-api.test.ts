/** Goal: a real node serves a backup, and records it. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { gearmesh } from '../support/cli.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

const METRIC = 'gearmesh_last_backup_timestamp_seconds';
const TIME = '2020-01-01T00:00:00.000Z';

let current: RealCluster;

beforeAll(async () => {
  current = await RealCluster.start({ nodes: 1 });
});

afterAll(() => current?.remove());

it('the log can be read from the index of the state on', async ({ onTestFinished }) => {
  const grpc = new GrpcCaller(current.node('n1').grpc);
  onTestFinished(() => grpc.close());
  const { head } = await grpc.call<{ head: { clusterId: string; index: string } }>('BackupService/ReadState');
  expect(head).toMatchObject({ clusterId: (await current.info()).id });
  const fromIndex = String(Number(head.index) + 1);
  await grpc.call('JobService/SubmitJob', { job: { function: 'f' } });
  const { first } = grpc.open('BackupService/ReadLog', { clusterId: head.clusterId, fromIndex });
  expect(await first).toHaveProperty('entries.0.index', fromIndex);
});

it('the status and the metrics show the time of the last backup', async ({ onTestFinished }) => {
  const node = current.node('n1');
  const grpc = new GrpcCaller(node.grpc);
  onTestFinished(() => grpc.close());
  const status = async (): Promise<string> =>
    (await gearmesh(['cluster', 'status', '--endpoint', node.grpc])).stdout;
  expect(await node.text('/metrics')).toContain(`\n${METRIC} 0\n`);
  await grpc.call('BackupService/NoteBackup', { completeAt: TIME });
  expect(await status()).toContain(`last backup ${TIME}`);
  await until(WAIT_MS, async () =>
    (await node.text('/metrics')).includes(`${METRIC} ${Date.parse(TIME) / 1000}`),
  );
});

it.each([[[]], [['f', '--restored']]])(
  '"queues resume" with the arguments %j is a usage error',
  async (args) => {
    const { code, stderr } = await gearmesh([
      'queues',
      'resume',
      ...args,
      '--endpoint',
      current.node('n1').grpc,
    ]);
    expect([code, stderr]).toEqual([2, expect.stringContaining('name a function, or pass --restored')]);
  },
);
