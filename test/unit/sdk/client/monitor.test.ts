import { expect, onTestFinished, test, vi } from 'vitest';
import { Monitor, TICK_MS } from '../../../../src/sdk/client/connection/monitor.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { startGrpcFixture } from '../../server/api/grpc/harness.js';

test('a client requests reports for one long wait, but not for many short ones without a gap', async () => {
  const fixture = await startGrpcFixture();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const open = vi.spyOn(Monitor.prototype, 'open');
  const client = new Client({ endpoints: [fixture.server.address] });
  onTestFinished(async () => {
    await client.close();
    open.mockRestore();
    vi.useRealTimers();
    await fixture.stop();
  });
  const answer = fixture.node.submitAnswer;
  let ticks = 1;
  fixture.node.submitAnswer = (specs) => {
    vi.advanceTimersByTime(ticks * TICK_MS);
    return answer(specs);
  };
  for (let i = 0; i < 10; i++) await client.submit('f', '');
  expect(open).not.toHaveBeenCalled();
  ticks = 2;
  await client.submit('f', '');
  expect(open).toHaveBeenCalledOnce();
});
