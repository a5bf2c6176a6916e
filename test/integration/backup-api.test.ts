/** Goal: a real node serves a backup before feature level 5, and records it from that level on. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { gearmesh } from '../support/cli.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

const METRIC = 'gearmesh_last_backup_timestamp_seconds';
const TIME = '2020-01-01T00:00:00.000Z';

let old: RealCluster;
let current: RealCluster;

beforeAll(async () => {
  [old, current] = await Promise.all([
    RealCluster.start({ nodes: 1, flags: ['--feature-level-max', '4'] }),
    RealCluster.start({ nodes: 1 }),
  ]);
});

afterAll(() => Promise.all([old?.remove(), current?.remove()]));

it('below level 5, state and log can be read, and the other calls name the level', async ({
  onTestFinished,
}) => {
  const grpc = new GrpcCaller(old.node('n1').grpc);
  onTestFinished(() => grpc.close());
  const { head } = await grpc.call<{ head: { clusterId: string; index: string } }>('BackupService/ReadState');
  expect(head).toMatchObject({ clusterId: (await old.info()).id, featureLevel: 4 });
  const fromIndex = String(Number(head.index) + 1);
  await grpc.call('JobService/SubmitJob', { job: { function: 'f' } });
  const { first } = grpc.open('BackupService/ReadLog', { clusterId: head.clusterId, fromIndex });
  expect(await first).toHaveProperty('entries.0.index', fromIndex);
  const tooLow = { code: 'WRONG_STATE', message: expect.stringContaining('needs feature level 5') };
  await expect(grpc.call('BackupService/NoteBackup', { completeAt: TIME })).rejects.toMatchObject(tooLow);
  await expect(grpc.call('QueueService/ResumeRestored')).rejects.toMatchObject(tooLow);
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
