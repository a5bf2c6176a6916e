import { expect, it } from 'vitest';
import { salvage } from '../../../../src/cluster/node/cluster/salvage.js';
import { SimFixture } from './sim-fixture.js';

it('salvaged data gives each entry of its log by index, and none outside the log; its spilled jobs are deleted for good', async () => {
  const fixture = await SimFixture.started(1, { nodes: 1 });
  const only = fixture.leader;
  await fixture.submit(only, { payload: Buffer.from('the last job') });
  await fixture.settled(only.stop());
  only.disk.before = async () => {};
  const options = {
    disk: only.disk.mount(),
    clock: fixture.world.clock(0),
    jobsMemoryBytes: 2 ** 26,
    clusterName: 'sim',
  };
  const folders = {
    wal: '/data/wal',
    snapshots: '/data/snapshots',
    blobs: '/data/blobs',
    spill: '/data/spill-test',
  };
  const { core, entryAt, close } = await fixture.settled(salvage(options, folders));
  const index = core.job(1)!.revision;
  expect(Buffer.from(entryAt(index)!.data).includes('the last job')).toBe(true);
  expect([0, index, core.appliedIndex + 1].map((one) => entryAt(one)?.index)).toEqual([
    undefined,
    index,
    undefined,
  ]);
  await fixture.settled(options.disk.makeDirectory(folders.spill));
  await fixture.settled(options.disk.open(`${folders.spill}/spill-00000001`, { create: true }));
  await fixture.settled(close());
  expect([...only.disk.paths(), ...only.disk.unsynced().names].join()).not.toContain('spill-00000001');
});
