import { describe, expect, it } from 'vitest';
import { SimFixture } from '../cluster/node/sim-fixture.js';

describe('a simulated machine', () => {
  it('runs one process at a time: a second start fails, and the first process continues', async () => {
    const fixture = await SimFixture.started(1);
    const node = fixture.follower;
    const { processNumber } = node;
    await expect(node.start()).rejects.toThrow('a process is running on this machine');
    await fixture.pass(1_000);
    expect(node.processNumber).toBe(processNumber);
    await fixture.submit(node);
    node.kill();
    const starting = node.start();
    // A process that is still starting counts too.
    await expect(node.start()).rejects.toThrow('a process is running on this machine');
    await fixture.settled(starting);
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
  });
});
