import { status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { Worker } from '../../../../src/sdk/worker/index.js';
import { refusal, ScriptedNode } from '../client/scripted-node.js';
import { WorkSession } from './work-session.js';

it('a worker reports a missing leader only after some time, and starts when there is one', async () => {
  const node = await ScriptedNode.start();
  const worker = new Worker({ endpoints: [node.address], name: 'w' }).handle('f', () => undefined);
  const reported = new Promise<Error>((resolve) => worker.once('error', resolve));
  const started = worker.start();
  let refused = 0;
  let done = false;
  void reported.then(() => {
    done = true;
  });
  while (!done) {
    (await node.works.next()).fail(refusal(status.UNAVAILABLE, 'NO_LEADER'));
    refused++;
  }
  expect(await reported).toMatchObject({ code: 'UNAVAILABLE', reason: 'NO_LEADER' });
  // The first failures are not reported, because a normal election causes them too.
  expect(refused).toBeGreaterThan(3);
  await WorkSession.welcome(node);
  await started;
  await Promise.all([worker.stop({ timeoutMs: 0 }), node.kill()]);
});
