import { createHash } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import { readBlob } from '../../../../src/cluster/node/blobs/reading.js';
import { type BlobRef, GearmeshError } from '../../../../src/cluster/state/index.js';
import { BLOB_CHUNK_BYTES } from '../../../../src/cluster/storage/index.js';
import { BlobFixture, content, sha256 } from './blob-fixture.js';

describe('reading a blob', () => {
  it('skips a peer whose queue is full', async () => {
    const asked: string[] = [];
    const parts = {
      store: { open: async () => null },
      transfers: {
        get: (peer: string) => {
          asked.push(peer);
          return null;
        },
      },
      peers: () => ['n2', 'n3'],
      damaged: () => {},
      absent: (lacking: ReadonlySet<string>) => {
        expect(lacking.size).toBe(0);
        return new GearmeshError('NO_LEADER');
      },
    };
    const ref: BlobRef = { id: '0'.repeat(32), size: 10, digest: Buffer.alloc(32) };
    await expect(readBlob(parts, ref, 0, {}).next()).rejects.toMatchObject({ code: 'NO_LEADER' });
    expect(asked).toEqual(['n2', 'n3']);
  });

  it('in large pieces gives the same bytes from any offset, also around a damaged chunk', async () => {
    const fixture = await BlobFixture.started(53);
    const { leader } = fixture;
    const bytes = content(9 * BLOB_CHUNK_BYTES + 7);
    const ref = fixture.job(leader, await fixture.submitBlob(leader, bytes)).payloadBlob!;
    const count = async (offset: number): Promise<number> => {
      const pieces: Uint8Array[] = [];
      const options = { pieceBytes: 4 * BLOB_CHUNK_BYTES };
      for await (const piece of leader.node!.readBlob(ref, offset, options)) pieces.push(piece);
      expect(sha256(Buffer.concat(pieces))).toEqual(sha256(bytes.subarray(offset)));
      return pieces.length;
    };
    const offsets = [0, 3 * BLOB_CHUNK_BYTES + 1, bytes.length - 1];
    expect(await fixture.settled(Promise.all(offsets.map(count)))).toEqual([3, 2, 1]);
    leader.disk.flipBit(fixture.files(leader)[0]!, 6.5 * BLOB_CHUNK_BYTES);
    expect(await fixture.settled(count(0))).toBe(1 + 6);
  });

  for (const pauseMs of [3_000, 40_000]) {
    it(`that only another node has succeeds with pauses of ${pauseMs / 1_000} s between the chunks`, async () => {
      const fixture = await BlobFixture.started(51);
      const bytes = content(5_000_000);
      const id = await fixture.submitBlob(fixture.leader, bytes);
      await fixture.until(
        () => fixture.agree() && fixture.cluster.nodes.every((node) => fixture.statistics(node).held === 1),
      );
      const one = fixture.follower;
      const ref = fixture.job(one, id).payloadBlob!;
      one.kill();
      one.disk.lose(fixture.files(one)[0]!);
      // The node cannot store a new copy on its full disk, so it must read each chunk from another node.
      one.disk.fullAfter(0);
      void one.start();
      await fixture.until(() => fixture.cluster.allReady(), 30_000);
      const hash = createHash('sha256');
      const reading = one.node!.readBlob(ref, 0, {})[Symbol.asyncIterator]();
      for (let next = await fixture.settled(reading.next()); next.done !== true; ) {
        hash.update(next.value);
        await fixture.pass(pauseMs);
        next = await fixture.settled(reading.next(), 60_000);
      }
      expect(hash.digest()).toEqual(sha256(bytes));
    });
  }
});

describe('an upload', () => {
  it('fails and leaves no files if it is cancelled just as a majority has stored it', async () => {
    const fixture = await BlobFixture.started(52);
    const giveUp = new AbortController();
    const { leader } = fixture;
    const writer = await fixture.begin(leader, -1, giveUp.signal);
    await fixture.settled(fixture.give(writer, content(300_000)));
    const core = fixture.core(leader);
    const { configuration } = core;
    vi.spyOn(core, 'configuration', 'get').mockImplementation(() => {
      // The upload reads the configuration whenever it counts its copies. Abort right after the count that finds a majority.
      if (fixture.cluster.nodes.filter((node) => fixture.statistics(node).held === 1).length > 1) {
        queueMicrotask(() => giveUp.abort());
      }
      return configuration;
    });
    await expect(fixture.settled(writer.finish())).rejects.toMatchObject({ code: 'CANCELLED' });
    vi.restoreAllMocks();
    await fixture.until(() => fixture.cluster.nodes.every((node) => fixture.files(node).length === 0));
    expect(fixture.statistics(leader).uploads).toBe(0);
  });
});
