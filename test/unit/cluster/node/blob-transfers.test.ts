import { describe, expect, it } from 'vitest';
import { type BlobEnd, type BlobSink, BlobTransfers } from '../../../../src/cluster/node/blobs/transfers.js';
import type { PeerFrame } from '../../../../src/cluster/peer/types.js';
import { newWorld, pass } from './parts.js';

const ID = 'ab'.repeat(16);
const DIGEST = Buffer.alloc(32, 1);
const CHUNK = Buffer.alloc(131_072, 7);

/** Records the events of one stream. */
class Sink implements BlobSink {
  readonly events: string[] = [];
  /** While set, no chunk is accepted. */
  hold: Promise<void> | null = null;

  async piece(bytes: Uint8Array): Promise<void> {
    await this.hold;
    this.events.push(`${bytes.length}`);
  }

  async end(end: BlobEnd): Promise<void> {
    this.events.push(`end ${end.size}`);
  }

  stopped(reason: string): void {
    this.events.push(`stopped: ${reason}`);
  }
}

/** One node, and a peer whose frames the test sends. */
class Fixture {
  readonly world = newWorld();
  readonly sent: PeerFrame[] = [];
  readonly sink = new Sink();
  /** Sink for the next incoming blob; null: the node already has the blob. */
  accepted: BlobSink | null = this.sink;
  refuses: Error | null = null;
  isQueueFull = false;
  isConnected = true;
  readonly transfers = new BlobTransfers({
    ownName: 'n1',
    transport: {
      send: (_to, _channel, frame) => {
        if (!this.isQueueFull) this.sent.push(frame);
        return !this.isQueueFull;
      },
      isConnected: () => this.isConnected,
    },
    clock: this.world.clock(0),
    accept: async () => {
      if (this.refuses !== null) throw this.refuses;
      return this.accepted;
    },
    serve: async () => {
      if (this.refuses !== null) throw this.refuses;
      const source = {
        id: ID,
        announced: 0,
        chunks: 3,
        end: { size: 3 * CHUNK.length, digest: DIGEST },
        read: async () => CHUNK,
      };
      return { source, close: () => this.sink.events.push('closed') };
    },
  });

  put(transfer = 1): void {
    this.receive({ type: 'blob-put', transfer, id: ID, size: 0, digest: Buffer.alloc(0) });
  }

  piece(number: number, bytes: Uint8Array = CHUNK, transfer = 1): void {
    this.receive({ type: 'blob-piece', transfer, fetch: false, number, bytes });
  }

  receive(frame: PeerFrame): void {
    this.transfers.frame('n2', frame);
  }

  async rest(ms = 50): Promise<void> {
    await this.world.run(this.world.now + ms, () => false);
  }

  /** The last frame that the node sent. */
  get answer(): PeerFrame | undefined {
    return this.sent.at(-1);
  }
}

describe('a stream from a peer', () => {
  it('is written in order and confirmed, and ends when it is sealed', async () => {
    const fixture = new Fixture();
    fixture.put();
    for (let i = 0; i < 3; i++) fixture.piece(i);
    expect(fixture.transfers.receives(ID)).toBe(true);
    await fixture.rest();
    expect(fixture.answer).toMatchObject({ type: 'blob-taken', count: 3, sealed: false });
    fixture.receive({ type: 'blob-end', transfer: 1, fetch: false, size: 3 * CHUNK.length, digest: DIGEST });
    await fixture.rest();
    expect(fixture.answer).toMatchObject({ type: 'blob-taken', count: 3, sealed: true });
    expect(fixture.sink.events).toEqual(['131072', '131072', '131072', `end ${3 * CHUNK.length}`]);
    expect(fixture.transfers.receives(ID)).toBe(false);
    fixture.piece(3);
    fixture.receive({ type: 'blob-stop', transfer: 1, fetch: false, reason: 'late' });
    await fixture.rest();
    expect(fixture.sink.events).toHaveLength(4);
  });

  it('is confirmed at once if the blob is already here', async () => {
    const fixture = new Fixture();
    fixture.accepted = null;
    fixture.put();
    fixture.piece(0);
    await fixture.rest();
    expect(fixture.sent).toEqual([{ type: 'blob-taken', transfer: 1, fetch: false, count: 0, sealed: true }]);
  });

  it('is stopped with the reason if the blob is rejected', async () => {
    const fixture = new Fixture();
    fixture.refuses = new Error('the disk is nearly full');
    fixture.put();
    fixture.piece(0);
    await fixture.rest();
    expect(fixture.sent).toEqual([
      { type: 'blob-stop', transfer: 1, fetch: false, reason: 'the disk is nearly full' },
    ]);
  });

  it.each<[string, (fixture: Fixture) => void]>([
    ['chunks out of order', (fixture) => fixture.piece(1)],
    ['an empty chunk', (fixture) => fixture.piece(0, Buffer.alloc(0))],
    ['a chunk that is too long', (fixture) => fixture.piece(0, Buffer.alloc(131_073))],
    [
      'a chunk after the end',
      (fixture) => {
        fixture.receive({ type: 'blob-end', transfer: 1, fetch: false, size: 0, digest: DIGEST });
        fixture.piece(0);
      },
    ],
    [
      'more than 16 unconfirmed chunks',
      (fixture) => {
        fixture.sink.hold = new Promise(() => {});
        for (let i = 0; i < 17; i++) fixture.piece(i);
      },
    ],
  ])('is stopped after %s, and no longer counts as being received', async (_, act) => {
    const fixture = new Fixture();
    fixture.put();
    act(fixture);
    expect(fixture.answer).toMatchObject({ type: 'blob-stop', fetch: false });
    expect(fixture.transfers.receives(ID)).toBe(false);
    fixture.sink.hold = null;
    await fixture.rest();
    expect(fixture.sink.events.filter((line) => line === '131072')).toEqual([]);
  });

  it('ends with its connection, and after a long time without data', async () => {
    const fixture = new Fixture();
    fixture.put();
    await fixture.rest();
    fixture.transfers.peerLost('n3');
    expect(fixture.sink.events).toEqual([]);
    fixture.transfers.peerLost('n2');
    await fixture.rest();
    expect(fixture.sink.events).toEqual(['stopped: the connection was lost']);
    fixture.put(2);
    await fixture.rest(299_000);
    fixture.transfers.checkTimeouts();
    await fixture.rest();
    expect(fixture.sink.events).toHaveLength(1);
    await fixture.rest(2_000);
    fixture.transfers.checkTimeouts();
    await fixture.rest();
    expect(fixture.sink.events.at(-1)).toBe('stopped: the sender made no progress');
  });

  it('counts towards the maximum after its stop, until the disk has finished its write', async () => {
    const fixture = new Fixture();
    fixture.sink.hold = fixture.world.sleep(1_000);
    for (let transfer = 1; transfer <= 257; transfer++) {
      fixture.put(transfer);
      fixture.piece(0, CHUNK, transfer);
      await pass(fixture.world, 1);
      fixture.receive({ type: 'blob-stop', transfer, fetch: false, reason: '' });
    }
    await pass(fixture.world, 1_000);
    fixture.put(258);
    await pass(fixture.world, 1);
    expect(fixture.sent.filter(({ type }) => type === 'blob-stop')).toMatchObject([{ transfer: 257 }]);
  });

  it('is rejected above the maximum number of streams', async () => {
    const fixture = new Fixture();
    for (let i = 1; i <= 256; i++) fixture.put(i);
    await fixture.rest();
    expect(fixture.sent).toEqual([]);
    fixture.put(257);
    await fixture.rest();
    expect(fixture.answer).toMatchObject({ type: 'blob-stop', reason: 'too many blobs are being received' });
    fixture.transfers.stop();
    await fixture.rest();
    expect(fixture.sink.events).toHaveLength(256);
  });
});

describe('a stream that a peer requested', () => {
  const get = { type: 'blob-get', transfer: 5, id: ID, size: 3 * CHUNK.length, digest: DIGEST } as const;

  it('starts at the requested chunk, and is closed at its end', async () => {
    const fixture = new Fixture();
    fixture.receive({ ...get, from: 1 });
    await fixture.rest();
    expect(fixture.sent.map((frame) => (frame.type === 'blob-piece' ? frame.number : frame.type))).toEqual([
      1,
      2,
      'blob-end',
    ]);
    fixture.receive({ type: 'blob-taken', transfer: 5, fetch: true, count: 3, sealed: true });
    expect(fixture.sink.events).toEqual(['closed']);
  });

  it.each([
    ['continues when the queue has room', true, ['blob-piece', 'blob-end'], []],
    ['is closed when the connection is lost', false, [], ['closed']],
  ])('waits at a full queue, and %s', async (_, isConnected, frames, events) => {
    const fixture = new Fixture();
    fixture.isQueueFull = true;
    fixture.receive({ ...get, from: 2 });
    await fixture.rest();
    fixture.isConnected = isConnected;
    fixture.isQueueFull = !isConnected;
    await fixture.rest();
    expect([fixture.sent.map(({ type }) => type), fixture.sink.events]).toEqual([frames, events]);
  });

  it('is rejected above the maximum number of streams', async () => {
    const fixture = new Fixture();
    for (let transfer = 1; transfer <= 257; transfer++) fixture.receive({ ...get, transfer, from: 3 });
    await fixture.rest();
    expect(fixture.sent.filter(({ type }) => type === 'blob-stop')).toMatchObject([
      { transfer: 257, reason: 'too many blobs are being sent' },
    ]);
  });

  it('sends nothing if it was stopped while its file was being opened', async () => {
    const fixture = new Fixture();
    fixture.receive({ type: 'blob-get', transfer: 1, id: ID, size: 1, digest: DIGEST, from: 0 });
    fixture.receive({ type: 'blob-stop', transfer: 1, fetch: true, reason: '' });
    await pass(fixture.world, 1);
    expect([fixture.sent, fixture.sink.events]).toEqual([[], ['closed']]);
  });

  it('is rejected if the first chunk does not exist or the blob is not here', async () => {
    const fixture = new Fixture();
    fixture.receive({ ...get, from: 4 });
    await fixture.rest();
    expect(fixture.sent).toEqual([
      {
        type: 'blob-stop',
        transfer: 5,
        fetch: true,
        reason: 'chunk 4 was requested, and the blob has 3 chunks',
      },
    ]);
    expect(fixture.sink.events).toEqual(['closed']);
    fixture.refuses = new Error('it is not here');
    fixture.receive({ ...get, from: 0 });
    await fixture.rest();
    expect(fixture.answer).toMatchObject({ reason: 'it is not here' });
  });
});

describe('two nodes that send a blob to each other', () => {
  it('continue one stream when the other one is stopped', async () => {
    const world = newWorld();
    const node = (ownName: string): BlobTransfers =>
      new BlobTransfers({
        ownName,
        transport: {
          send: (to, _channel, frame) => {
            world.after(1, () => (to === 'n1' ? n1 : n2).frame(ownName, frame));
            return true;
          },
          isConnected: () => true,
        },
        clock: world.clock(0),
        accept: async () => new Sink(),
        serve: () => Promise.reject(new Error('unexpected request')),
      });
    const n1 = node('n1');
    const n2 = node('n2');
    const source = { id: ID, announced: 0, chunks: 1, end: null, read: async () => CHUNK };
    const ended: string[] = [];
    const listener = (name: string) => ({ progressed: () => {}, ended: () => ended.push(name) });
    n2.put('n1', source, listener('from n2'));
    n1.put('n2', source, listener('from n1'))!.stop('the client cancelled the upload');
    await world.run(50, () => false);
    expect(ended).toEqual(['from n1']);
    expect([n1.receives(ID), n2.receives(ID)]).toEqual([true, false]);
  });
});
