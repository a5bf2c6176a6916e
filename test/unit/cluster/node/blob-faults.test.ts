/** Goal: a fault of a disk, a cancellation or a stop ends a call on a blob with the right error. */
import { describe, expect, it } from 'vitest';
import type { SimNode } from '../../../simulator/cluster.js';
import type { DiskOperation } from '../../../simulator/memory-disk.js';
import { BlobFixture, content, sha256 } from './blob-fixture.js';

const BYTES = content(300_000);

/** Makes all operations of one kind on blob files fail with this code. */
function fail({ disk }: SimNode, kind: DiskOperation['kind'], code: string): void {
  const { before } = disk;
  disk.before = (operation) => {
    if (operation.kind !== kind || !operation.path.includes('/blobs/')) return before?.(operation);
    throw Object.assign(new Error(code), { code });
  };
}

/** Starts a cluster in which each node has the blob of one job. */
async function withBlob(nodes = 3) {
  const fixture = await BlobFixture.started(71, { nodes });
  const node = fixture.leader;
  const ref = fixture.job(node, await fixture.submitBlob(node, BYTES)).payloadBlob!;
  await fixture.until(() => fixture.cluster.nodes.every((one) => fixture.statistics(one).held === 1));
  return { fixture, node, ref, blobs: node.node!.engine!.blobs, path: fixture.files(node)[0]! };
}

describe('an upload', () => {
  it.each(['open', 'sync'] as const)('fails without files if %s finds the disk full', async (kind) => {
    const fixture = await BlobFixture.started(71, { nodes: 1 });
    const { leader } = fixture;
    fail(leader, kind, 'ENOSPC');
    await expect(fixture.upload(leader, BYTES)).rejects.toMatchObject({ code: 'LIMIT_REACHED' });
    await fixture.pass(100);
    expect([leader.fatal, fixture.files(leader)]).toEqual([null, []]);
  });

  it.each(['open', 'write', 'sync'] as const)('stops its node if %s finds the disk broken', async (kind) => {
    const fixture = await BlobFixture.started(71, { nodes: 1 });
    const { leader } = fixture;
    fail(leader, kind, 'EIO');
    const upload = leader.node!.createBlob(-1, {}).then(async (writer) => {
      await writer.write(BYTES);
      await writer.finish();
    });
    upload.catch(() => {});
    await fixture.until(() => leader.fatal !== null);
    expect(leader.fatal!.message).toContain('EIO');
  });

  it('succeeds without a peer whose disk is broken, and that peer stops', async () => {
    const fixture = await BlobFixture.started(71);
    const { leader, follower } = fixture;
    fail(follower, 'open', 'EIO');
    expect((await fixture.upload(leader, BYTES)).digest).toEqual(sha256(BYTES));
    await fixture.until(() => follower.fatal !== null);
  });

  it('fails once its disk is nearly full', async () => {
    const fixture = await BlobFixture.started(71, { nodes: 1, diskReserveBytes: 10_000_000 });
    const writer = await fixture.begin(fixture.leader);
    fixture.leader.disk.fullAfter(5_000_000);
    await fixture.pass(20_000);
    await expect(writer.finish()).rejects.toMatchObject({ code: 'LIMIT_REACHED' });
  });

  it('does not begin for a cancelled call, and accepts no bytes after its end', async () => {
    const fixture = await BlobFixture.started(71, { nodes: 1 });
    const { leader } = fixture;
    await expect(fixture.begin(leader, -1, AbortSignal.abort())).rejects.toMatchObject({ code: 'CANCELLED' });
    const writer = await fixture.begin(leader);
    const ref = await fixture.settled(writer.write(BYTES).then(() => writer.finish()));
    await expect(writer.write(BYTES)).rejects.toMatchObject({ code: 'WRONG_STATE' });
    expect(sha256(await fixture.read(leader, ref))).toEqual(sha256(BYTES));
  });
});

it('a peer deletes its part of an upload once its disk is nearly full', async () => {
  const fixture = await BlobFixture.started(71, { diskReserveBytes: 10_000_000 });
  const { leader, follower } = fixture;
  const writer = await fixture.begin(leader);
  await fixture.settled(writer.write(BYTES));
  await fixture.until(() => fixture.files(follower).length === 1);
  follower.disk.fullAfter(5_000_000);
  await fixture.pass(20_000);
  await fixture.settled(writer.write(BYTES).then(() => writer.finish()));
  await fixture.pass(100);
  expect(fixture.files(follower)).toEqual([]);
});

it('a node keeps its blob if a peer starts an upload with the same id', async () => {
  const { fixture, node, blobs, ref } = await withBlob();
  const reasons: string[] = [];
  fixture.cluster.network.onSend = (frame) => void (frame.type === 'blob-stop' && reasons.push(frame.reason));
  blobs.frame(fixture.follower.name, {
    type: 'blob-put',
    transfer: 99,
    id: ref.id,
    size: 0,
    digest: Buffer.alloc(0),
  });
  await fixture.pass(100);
  expect(reasons).toEqual(['another blob with this id exists here']);
  expect(sha256(await fixture.read(node, ref))).toEqual(ref.digest);
});

describe('a read', () => {
  it('rejects a malformed reference', async () => {
    const { fixture, node, ref } = await withBlob(1);
    await expect(fixture.read(node, { ...ref, id: 'x' })).rejects.toMatchObject({ code: 'INVALID_FIELD' });
  });

  it('ends at the next chunk after its cancellation', async () => {
    const { fixture, blobs, ref } = await withBlob(1);
    const cancel = new AbortController();
    const chunks = blobs.read(ref, 0, { signal: cancel.signal })[Symbol.asyncIterator]();
    await fixture.settled(chunks.next());
    cancel.abort();
    await expect(fixture.settled(chunks.next())).rejects.toMatchObject({ code: 'CANCELLED' });
  });

  it.each([
    ['its header', 0],
    ['a chunk', 1],
  ])('does not report the blob as lost if the disk cannot read %s', async (_, chunksBefore) => {
    const { fixture, node, blobs, ref } = await withBlob(1);
    const chunks = blobs.read(ref, 0, {})[Symbol.asyncIterator]();
    if (chunksBefore > 0) await fixture.settled(chunks.next());
    fail(node, 'read', 'EIO');
    await expect(fixture.settled(chunks.next())).rejects.toMatchObject({ code: 'SHUTTING_DOWN' });
  });

  it('of a damaged blob fails at a single node, which keeps the intact chunks', async () => {
    const { fixture, node, ref, path } = await withBlob(1);
    node.disk.flipBit(path, 10_000);
    await expect(fixture.read(node, ref)).rejects.toMatchObject({ code: 'NOT_FOUND' });
    expect(fixture.statistics(node).missing).toBe(1);
    expect(sha256(await fixture.read(node, ref, 200_000))).toEqual(sha256(BYTES.subarray(200_000)));
  });
});

it.each(['read', 'recount'])('a %s that finds a damaged header replaces the copy', async (call) => {
  const { fixture, node, blobs, ref, path } = await withBlob();
  node.disk.flipBit(path, 20);
  if (call === 'read') expect(sha256(await fixture.read(node, ref))).toEqual(ref.digest);
  else await fixture.settled(blobs.recount(ref, undefined));
  await fixture.until(() => fixture.statistics(node).fetched === 1);
  for (const other of fixture.others(node)) other.kill();
  expect(sha256(await fixture.read(node, ref))).toEqual(ref.digest);
});

it('a node stops if its disk is broken when it fetches a copy', async () => {
  const { fixture, node, ref, path } = await withBlob();
  node.disk.flipBit(path, 10_000);
  await fixture.read(node, ref);
  fail(node, 'open', 'EIO');
  await fixture.until(() => node.fatal !== null);
});

it('a recount that finds a damaged chunk while it sends the blob replaces the copy', async () => {
  const fixture = await BlobFixture.started(71);
  const { leader, follower } = fixture;
  follower.kill();
  const ref = await fixture.upload(leader, BYTES);
  void follower.start();
  await fixture.until(() => fixture.cluster.allReady());
  leader.disk.flipBit(fixture.files(leader)[0]!, 10_000);
  await fixture.settled(leader.node!.engine!.blobs.recount(ref, undefined));
  expect(fixture.statistics(leader).fetched).toBe(1);
});

it('a recount fails without a long wait if each copy has a damaged chunk', async () => {
  const { fixture, blobs, ref } = await withBlob();
  for (const node of fixture.cluster.nodes) node.disk.flipBit(fixture.files(node)[0]!, 10_000);
  await expect(fixture.settled(blobs.recount(ref, undefined))).rejects.toMatchObject({ code: 'NO_LEADER' });
});

it.each([
  ['CANCELLED', 'its cancellation', 100],
  ['SHUTTING_DOWN', 'a stop', 100],
  ['NO_LEADER', '30 s', 32_000],
])('a recount without a majority fails with %s after %s', async (code, _, ms) => {
  const { fixture, node, blobs, ref } = await withBlob();
  for (const other of fixture.others(node)) other.kill();
  const cancel = new AbortController();
  const recount = blobs.recount(ref, cancel.signal);
  await fixture.pass(100);
  if (code === 'CANCELLED') cancel.abort();
  if (code === 'SHUTTING_DOWN') blobs.stop();
  await expect(fixture.settled(recount, ms)).rejects.toMatchObject({ code });
});
