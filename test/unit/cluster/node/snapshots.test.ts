import { beforeEach, describe, expect, it } from 'vitest';
import { messageFromWire } from '../../../../src/cluster/consensus/index.js';
import { FullDisk } from '../../../../src/cluster/node/snapshots/full-disk.js';
import { SnapshotReceiver } from '../../../../src/cluster/node/snapshots/snapshot-receiver.js';
import {
  SnapshotSender,
  UNWRITTEN_BYTES_MAX,
} from '../../../../src/cluster/node/snapshots/snapshot-sender.js';
import type { PeerFrame } from '../../../../src/cluster/peer/types.js';
import type { JobSpec } from '../../../../src/cluster/state/types.js';
import { openSnapshots, type SnapshotStore } from '../../../../src/cluster/storage/index.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { SimCluster } from '../../../simulator/cluster.js';
import { MemoryDisk } from '../../../simulator/memory-disk.js';
import type { World } from '../../../simulator/world.js';
import { type LogLine, logTo } from '../../../support/log.js';
import { newWorld, pass } from './parts.js';

const PAGE_BYTES = 1024 * 1024;
const PAGES = 40;

/** Goal: a full or slow disk can abort a snapshot, but it must neither stop a node nor exhaust its memory. */
describe('the transfer of a snapshot', () => {
  type Taken = Extract<PeerFrame, { type: 'piece-taken' }>;
  let world: World;
  let disk: MemoryDisk;
  let store: SnapshotStore;
  let sender: SnapshotSender;
  let receiver: SnapshotReceiver;
  let failures: number;
  let logged: LogLine[];
  let reported: boolean[];
  let arrived: number;
  let sent: number;
  let answers: Taken[];
  /** False while answers are lost. */
  let answersArrive: boolean;

  /** Message with a snapshot: type, to, from, term, log term, index, commit, reject, hint, context, entries, mark. */
  const message = messageFromWire([7, 2, 1, 1, 0, 0, 0, 0, 0, '', [], [100, 1, [1, 2], [], [], [], 0]]);

  beforeEach(async () => {
    world = newWorld();
    disk = new MemoryDisk();
    store = await openSnapshots(disk.mount(), '/s', { log: SILENT_LOG });
    [failures, reported, arrived, sent, answers, answersArrive, logged] = [0, [], 0, 0, [], true, []];
    const clock = world.clock(0);
    const fullDisk = new FullDisk({
      clock,
      log: logTo((line) => void (line.level === 'error' && logged.push(line))),
      observer: { snapshotFailed: () => failures++ },
      freeBytes: () => disk.freeBytes('/s'),
      retry: () => {},
    });
    receiver = new SnapshotReceiver({
      core: { appliedIndex: 0 },
      store,
      transport: {
        send: (_to, _channel, frame) => {
          answers.push(frame as Taken);
          if (answersArrive) world.after(1, () => sender.pieceTaken('n2', frame as Taken));
          return true;
        },
      },
      clock,
      log: SILENT_LOG,
      fullDisk,
      storeFree: () => Promise.resolve(),
      allowLevel: () => Promise.resolve(),
      arrived: () => arrived++,
    });
    sender = new SnapshotSender({
      consensus: {
        status: () => ({ progress: [{ id: 2, match: arrived > 0 ? 100 : 0, state: 'snapshot' }] }) as never,
        reportSnapshot: (_id, ok) => reported.push(ok),
      },
      store: {
        newest: null,
        async *pages() {
          for (let i = 0; i < PAGES; i++)
            yield { key: `p${i}`, version: 1, bytes: Buffer.alloc(PAGE_BYTES, i) };
        },
      },
      transport: {
        isConnected: () => true,
        send: (_to, _channel, frame) => {
          const piece = frame as Extract<PeerFrame, { type: 'piece' }>;
          if (Array.isArray(piece.body) && piece.piece > 0) sent += PAGE_BYTES;
          world.after(1, () => receiver.piece('n1', piece));
          return true;
        },
      },
      clock,
      log: SILENT_LOG,
      isInstalling: () => false,
    });
  });

  it('writes all pages at the receiver', async () => {
    sender.start('n2', message, message.snapshot!);
    await pass(world, 5_000);
    expect(reported).toEqual([true]);
    expect(arrived).toBe(1);
    expect(store.newest).toMatchObject({ pages: PAGES, bytes: PAGES * PAGE_BYTES });
  });

  it('limits the bytes that were sent but are not yet written at the receiver', async () => {
    let written = 0;
    let most = 0;
    disk.before = async ({ kind, bytes }) => {
      if (kind === 'write') {
        await world.sleep(100);
        written += bytes;
      }
      most = Math.max(most, sent - written);
    };
    sender.start('n2', message, message.snapshot!);
    await pass(world, 1_000);
    expect(sent).toBeLessThan((PAGES * PAGE_BYTES) / 2);
    await pass(world, 10_000);
    expect(reported).toEqual([true]);
    expect(sent).toBe(PAGES * PAGE_BYTES);
    expect(most).toBeGreaterThan(UNWRITTEN_BYTES_MAX / 2);
    expect(most).toBeLessThanOrEqual(UNWRITTEN_BYTES_MAX);
  });

  it('is abandoned when the receiver makes no progress', async () => {
    answersArrive = false;
    sender.start('n2', message, message.snapshot!);
    await pass(world, 9_000);
    expect(reported).toEqual([]);
    expect(sent).toBeLessThanOrEqual(UNWRITTEN_BYTES_MAX);
    await pass(world, 2_000);
    expect(reported).toEqual([false]);
    expect(sender.isDelayed('n2')).toBe(true);
  });

  it('is abandoned by the receiver after 20 s without a piece', async () => {
    answersArrive = false;
    sender.start('n2', message, message.snapshot!);
    await pass(world, 19_000);
    expect(receiver.receiving).toBe(true);
    await pass(world, 2_000);
    expect(receiver.receiving).toBe(false);
    await receiver.idle;
    expect(disk.bytes).toBe(0);
  });

  it.each([[null], [['key', 1, 'text']]])('is abandoned after the malformed page %j', async (body) => {
    answersArrive = false;
    sender.start('n2', message, message.snapshot!);
    await pass(world, 100);
    receiver.piece('n1', { type: 'piece', transfer: 1, piece: 8, last: false, body });
    await receiver.idle;
    expect([answers.at(-1)!.refusal, disk.bytes]).toEqual(['a piece is malformed', 0]);
  });

  it('ends without a failure if the receiver no longer needs it', async () => {
    answersArrive = false;
    sender.start('n2', message, message.snapshot!);
    await pass(world, 100);
    arrived = 1;
    await pass(world, 100);
    expect([reported, sender.isReading]).toEqual([[true], false]);
  });

  it('fails if the receiver has written it, but does not install it within 30 s', async () => {
    // Consensus sees an installation only once this count is positive.
    arrived = -1;
    sender.start('n2', message, message.snapshot!);
    await pass(world, 29_000);
    expect(reported).toEqual([]);
    await pass(world, 2_000);
    expect(reported).toEqual([false]);
  });

  it('ends when the sender stops', async () => {
    sender.start('n2', message, message.snapshot!);
    sender.stop();
    await pass(world, 100);
    expect([reported, sent]).toEqual([[false], 0]);
  });

  it('is ignored by a receiver that has stopped', async () => {
    await receiver.stop();
    sender.start('n2', message, message.snapshot!);
    await pass(world, 100);
    expect([answers, disk.bytes]).toEqual([[], 0]);
  });

  it('is refused while two abandoned transfers wait for a hung disk, and succeeds afterwards', async () => {
    const hang = world.sleep(35_000);
    disk.before = () => hang;
    for (let i = 0; i < 4; i++) {
      sender.start('n2', message, message.snapshot!);
      await pass(world, 12_000);
    }
    expect(answers.filter(({ refusal }) => refusal.includes('wait for the disk'))).toMatchObject([
      { transfer: 3 },
    ]);
    expect(reported).toEqual([false, false, false, true]);
  });

  it('is refused by a receiver that gets more bytes than the limit', async () => {
    disk.before = () => world.sleep(1_000);
    const piece = (number: number): PeerFrame => ({
      type: 'piece',
      transfer: 1,
      piece: number,
      last: false,
      body: [`p${number}`, 1, Buffer.alloc(PAGE_BYTES)],
    });
    answersArrive = false;
    sender.start('n2', message, message.snapshot!);
    await pass(world, 100);
    expect(answers).toEqual([]);
    for (let number = 8; number < 12; number++) receiver.piece('n1', piece(number) as never);
    expect(answers).toMatchObject([{ transfer: 1, refusal: expect.stringContaining('not written') }]);
    expect(receiver.receiving).toBe(false);
  });

  it('fails if the disk is full, leaves no files there, and is delayed before the next attempt', async () => {
    disk.fullAfter(PAGE_BYTES * 3);
    sender.start('n2', message, message.snapshot!);
    await pass(world, 500);
    expect(reported).toEqual([false]);
    expect(failures).toBe(1);
    expect(logged).toMatchObject([
      {
        event: 'snapshot.disk_full',
        fields: { from: 'n1', index: 100, againMs: 1_000, free: expect.any(Number) },
      },
    ]);
    expect(disk.bytes).toBe(0);
    expect(sender.isDelayed('n2')).toBe(true);
    // The backoff of the receiver has not ended yet, so it refuses the first piece of the next transfer.
    answers = [];
    sent = 0;
    sender.start('n2', message, message.snapshot!);
    await pass(world, 100);
    expect(answers).toMatchObject([{ piece: 0, refusal: 'the disk is full, or no file descriptor is free' }]);
    disk.fullAfter(Number.POSITIVE_INFINITY);
    await pass(world, 5_000);
    expect(sender.isDelayed('n2')).toBe(false);
    sender.start('n2', message, message.snapshot!);
    await pass(world, 5_000);
    expect(reported).toEqual([false, false, true]);
    expect(arrived).toBe(1);
  });
});

describe('a node whose disk is full, or that has no free file descriptor', () => {
  it('continues without a snapshot, and takes one once that is possible', async () => {
    const world = newWorld();
    const lines: string[] = [];
    const noted = world.note.bind(world);
    world.note = (line) => {
      lines.push(line);
      noted(line);
    };
    const cluster = new SimCluster(world, { nodes: 1, snapshotLogBytes: 16 * 1024, keepLogBytes: 1024 });
    const [one] = cluster.nodes;
    void one!.start();
    expect(await world.run(30_000, () => cluster.allReady())).toBe(true);
    await pass(world, 1_000);
    const node = one!.node!;
    const spec = (): JobSpec => ({
      id: node.newJobId(),
      function: 'fn',
      payload: Buffer.alloc(2_000, 7),
      payloadBlob: null,
      contentType: '',
      metadata: [],
      priority: 1,
      runAtWall: 0,
      delayMs: 0,
      uniqueKey: '',
      retry: null,
      runTimeoutMs: 0,
      startDeadlineWall: 0,
      retentionMs: -1,
      traceparent: '',
      foreground: false,
      seed: 1,
    });
    let acknowledged = 0;
    const submit = async (jobs: number): Promise<void> => {
      for (let i = 0; i < jobs; i++) {
        void node.submit('default', [spec()], { allOrNothing: false }).then(() => acknowledged++);
        await pass(world, 10);
      }
    };
    const failures = (): string[] => lines.filter((line) => line.includes('snapshot.disk_full'));

    one!.disk.fullAfter(1_000);
    const before = one!.disk.paths();
    await submit(30);
    expect(failures().length).toBe(1);
    expect(failures()[0]).toContain('"free":');
    expect(one!.disk.paths()).toEqual(before);
    // The node retries by itself, with increasing delays.
    await pass(world, 10_000);
    expect(failures().length).toBeGreaterThanOrEqual(3);
    expect(failures().length).toBeLessThanOrEqual(5);
    await submit(10);
    expect(acknowledged).toBe(40);
    expect(one!.fatal).toBeNull();
    expect(node.booted!.store.newest!.mark.index).toBe(1);

    one!.disk.fullAfter(Number.POSITIVE_INFINITY);
    const usual = one!.disk.before;
    one!.disk.before = (operation) => {
      if (operation.kind !== 'open' || !operation.path.includes('/snapshots/')) return usual?.(operation);
      throw Object.assign(new Error('too many open files'), { code: 'EMFILE' });
    };
    await pass(world, 20_000);
    expect(lines.filter((line) => line.includes('snapshot.no_descriptors'))).not.toEqual([]);
    expect(one!.fatal).toBeNull();

    one!.disk.before = usual;
    await pass(world, 60_000);
    expect(node.booted!.store.newest!.mark.index).toBeGreaterThan(40);
    expect(node.booted!.core.counts().jobs).toBe(40);
    one!.kill();
    void one!.start();
    expect(await world.run(world.now + 30_000, () => cluster.allReady())).toBe(true);
    expect(one!.node!.booted!.core.counts().jobs).toBe(40);
  });
});
