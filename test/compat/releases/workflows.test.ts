/** Goal: below feature level 6, workflows work as before, and each newer feature is rejected. */
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { RealCluster } from '../../support/real-cluster.js';
import { unpackProgram } from '../../support/releases/recorded.js';

it.each(['0.3.0', 'level 5'])('%s runs an empty map, and ignores no new option', async (kind) => {
  const cluster = await RealCluster.prepare({ nodes: 1, flags: ['--feature-level-max', '5'] });
  onTestFinished(() => cluster.remove());
  if (kind === '0.3.0') cluster.node('n1').program = unpackProgram(kind, join(cluster.directory, 'program'));
  await cluster.launch();
  const client = cluster.client();
  onTestFinished(() => client.close());

  const flow = client.workflow('empty');
  const first = flow.job('first', 'f');
  const last = flow.job('last', 'f', '', { after: flow.map('none', 'f', [], { after: first }) });
  await flow.start();
  const computed = client.workflow('computed');
  computed.map('pages', 'f', computed.job('split', 'f'));
  for (const call of [
    () => computed.start(),
    () => client.submit('f', '', { after: { jobId: first.id, on: 'undo' } }),
    () => client.groups.cancel(flow.id, { cleanUp: true }),
    () => client.retryMany({ states: ['scheduled'] }),
  ])
    await expect(call()).rejects.toThrow(/feature level 6|not a known end|must be among/);
  await expect(client.groups.get(computed.id)).rejects.toMatchObject({ reason: 'NOT_FOUND' });
  expect((await client.get(last.id)).state).toBe('scheduled');
});
