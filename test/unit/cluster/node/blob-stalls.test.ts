import { describe, expect, it } from 'vitest';
import { LINGERING_MAX } from '../../../../src/cluster/node/blobs/blobs.js';
import { GearmeshError } from '../../../../src/cluster/state/index.js';
import type { SimNode } from '../../../simulator/cluster.js';
import type { DiskOperation } from '../../../simulator/memory-disk.js';
import { BlobFixture, content, sha256 } from './blob-fixture.js';

const BYTES = content(1_000_000);
const HANG_MS = 60_000;

/** Delays the operations of one kind on payload files, except for the first `spared` ones. */
function delay(
  fixture: BlobFixture,
  node: SimNode,
  kind: DiskOperation['kind'],
  ms: number,
  spared = 0,
): void {
  const { before } = node.disk;
  let seen = 0;
  node.disk.before = (operation) =>
    operation.kind === kind && operation.path.includes('/blobs/') && ++seen > spared
      ? fixture.world.sleep(ms)
      : before?.(operation);
}

/** Starts a cluster in which all nodes but `lacking` have an unreferenced blob. `lacking` asks the `holders` in their order. */
async function withMissingCopy() {
  const fixture = await BlobFixture.started(61);
  const lacking = fixture.follower;
  lacking.kill();
  const ref = await fixture.upload(fixture.leader, BYTES);
  void lacking.start();
  await fixture.until(() => fixture.cluster.allReady());
  await fixture.pass(2_000);
  expect(fixture.files(lacking)).toEqual([]);
  const readMs = async (): Promise<number> => {
    const began = fixture.world.now;
    expect(sha256(await fixture.read(lacking, ref))).toEqual(ref.digest);
    return fixture.world.now - began;
  };
  return { fixture, lacking, holders: fixture.others(lacking), ref, readMs };
}

it('an upload outlasts a stall of all disks', async () => {
  const fixture = await BlobFixture.started(61, { timings: { sickMs: 0 } });
  const stall = fixture.world.sleep(40_000);
  for (const { disk } of [fixture.leader, ...fixture.others(fixture.leader)])
    disk.before = ({ kind, path }) => (kind === 'write' && path.includes('/blobs/') ? stall : undefined);
  const bytes = content(4_000_000);
  expect((await fixture.upload(fixture.leader, bytes)).digest).toEqual(sha256(bytes));
});

describe('a node without a blob', () => {
  it.each([
    ['hangs', HANG_MS, 0],
    ['hangs after some chunks', HANG_MS, 4],
    ['needs 300 ms for a chunk', 300, 2],
  ])('leaves a holder that %s, and avoids it at the next read', async (_, ms, spared) => {
    const { fixture, holders, readMs } = await withMissingCopy();
    delay(fixture, holders[0], 'read', ms, spared);
    expect(await readMs()).toBeLessThan(500);
    expect(await readMs()).toBeLessThan(100);
  });

  it.each([300, 3_000])('reads it if all disks need %i ms for a chunk', async (ms) => {
    const { fixture, holders, readMs } = await withMissingCopy();
    for (const holder of holders) delay(fixture, holder, 'read', ms);
    await readMs();
  });

  it('does not report it as lost while all holders hang', async () => {
    const { fixture, holders, readMs } = await withMissingCopy();
    for (const holder of holders) delay(fixture, holder, 'read', HANG_MS);
    await expect(readMs()).rejects.toMatchObject({ code: 'NO_LEADER' });
  });

  it('ends a cancelled read at once while all holders hang', async () => {
    const { fixture, lacking, holders, ref } = await withMissingCopy();
    for (const holder of holders) delay(fixture, holder, 'read', HANG_MS);
    const cancel = new AbortController();
    const chunk = lacking.node!.readBlob(ref, 0, { signal: cancel.signal })[Symbol.asyncIterator]().next();
    await fixture.pass(10);
    cancel.abort();
    await expect(fixture.settled(chunk, 1)).rejects.toMatchObject({ code: 'CANCELLED' });
  });

  it('accepts a job with it while one holder hangs', async () => {
    const { fixture, lacking, holders, ref } = await withMissingCopy();
    delay(fixture, holders[0], 'read', HANG_MS, 4);
    await fixture.submit(lacking, { payload: Buffer.alloc(0), payloadBlob: ref }, 500);
  });

  it.each([
    ['for a job that it accepts', true, 1_000],
    ['in the background', false, 3_500],
  ])('fetches it %s if the node that sends it hangs halfway', async (_, isOwnJob, ms) => {
    const { fixture, lacking, ref } = await withMissingCopy();
    const sender = fixture.others(lacking).find((node) => node !== fixture.leader)!;
    delay(fixture, sender, 'read', HANG_MS, 4);
    await fixture.settled(sender.node!.engine!.blobs.recount(ref, undefined));
    await fixture.until(() => fixture.files(lacking).length === 1);
    await fixture.submit(
      isOwnJob ? lacking : fixture.leader,
      { payload: Buffer.alloc(0), payloadBlob: ref },
      ms,
    );
    await fixture.until(() => fixture.statistics(lacking).held === 1, ms);
  });
});

describe('uploads while the disk of a peer hangs', () => {
  it('keep their speed, and leave a bounded number of streams to that peer', async () => {
    const fixture = await BlobFixture.started(62);
    const { leader, follower } = fixture;
    delay(fixture, follower, 'write', HANG_MS);
    let streams = 0;
    fixture.cluster.network.onSend = ({ type }, _, to) => {
      if (to === follower.name) streams += Number(type === 'blob-put') - Number(type === 'blob-stop');
    };
    const began = fixture.world.now;
    await fixture.upload(leader, content(8_000_000));
    expect(fixture.world.now - began).toBeLessThan(250);
    for (let i = 0; i < 2 * LINGERING_MAX; i++) await fixture.upload(leader, content(100));
    expect(streams).toBe(LINGERING_MAX);
  });
});

describe('an interruption', () => {
  const error = new GearmeshError('NO_LEADER');

  it.each(['open', 'write', 'sync'] as const)(
    'fails an upload at a hung %s, and leaves no file',
    async (kind) => {
      const fixture = await BlobFixture.started(63);
      const { follower } = fixture;
      delay(fixture, follower, kind, 2_000);
      const upload = follower.node!.createBlob(-1, {}).then(async (writer) => {
        await writer.write(BYTES);
        await writer.finish();
      });
      await fixture.pass(100);
      follower.node!.engine!.blobs.interrupt(error);
      await expect(fixture.settled(upload, 10)).rejects.toBe(error);
      await fixture.pass(3_000);
      expect(fixture.cluster.nodes.flatMap((node) => fixture.files(node))).toEqual([]);
      expect(fixture.statistics(follower).uploads).toBe(0);
    },
  );

  it('fails waiting and idle downloads and recounts, but no later download', async () => {
    const fixture = await BlobFixture.started(64);
    const { follower } = fixture;
    const { blobs } = follower.node!.engine!;
    const ref = await fixture.upload(follower, BYTES);
    const download = () => blobs.read(ref, 0, {})[Symbol.asyncIterator]();
    const idle = download();
    await fixture.settled(idle.next());
    delay(fixture, follower, 'read', 50);
    const waiting = [download().next(), blobs.recount(ref, undefined)];
    blobs.interrupt(error);
    const results = await fixture.settled(Promise.allSettled([...waiting, idle.next()]), 10);
    expect(results).toEqual(Array(3).fill({ status: 'rejected', reason: error }));
    expect((await fixture.settled(download().next())).done).toBe(false);
  });
});
