import { expect, it, vi } from 'vitest';
import { jobSpec } from '../unit/cluster/node/parts.js';
import { SimFixture } from '../unit/cluster/node/sim-fixture.js';

const [KiB, MiB] = [1 << 10, 1 << 20];
const RESERVE_BYTES = 2 * MiB;
const ROOM_BYTES = MiB;

it('jobs that waited in memory for disk space do not fill the reserve', async () => {
  const f = await SimFixture.started(1, {
    nodes: 1,
    diskReserveBytes: RESERVE_BYTES,
    jobsMemoryBytes: 256 * KiB,
  });
  const { disk } = f.leader;
  const node = f.leader.node!;
  const heldBack = vi.spyOn(f.core(f.leader), 'spillPages').mockReturnValue(false);
  for (let batch = 0; batch < 40; batch++) {
    const specs = Array.from({ length: 100 }, () =>
      jobSpec({ id: node.newJobId(), payload: Buffer.alloc(KiB) }),
    );
    await f.settled(node.submit('default', specs, { allOrNothing: false }));
  }
  await f.pass(2_000);
  await f.settled(node.engine!.snapshots.take());
  await f.pass(2_000);
  disk.sizeBytes = disk.bytes + RESERVE_BYTES + ROOM_BYTES;
  await f.pass(2_000);

  heldBack.mockRestore();
  await f.submit(f.leader);
  await f.pass(5_000);
  const files = disk.paths().filter((path) => path.includes('/spill/'));
  const spilled = files.reduce((sum, path) => sum + disk.contentOf(path).length, 0);
  expect(spilled).toBeGreaterThan(ROOM_BYTES / 2);
  // The last page of jobs may begin above the reserve and end in it.
  expect(spilled).toBeLessThan(ROOM_BYTES + RESERVE_BYTES / 4);
});
