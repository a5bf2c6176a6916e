import { describe, expect, it } from 'vitest';
import type { LogEntry, Output, SnapshotMark } from '../../../../src/cluster/consensus/types.js';
import { Replica } from '../../../../src/cluster/node/replication/replica.js';
import { newWorld, pass, settled } from './parts.js';

const noOutput: Output = {
  hardState: null,
  entries: [],
  snapshot: null,
  mustSync: false,
  messages: [],
  committed: [],
  reads: [],
  standing: null,
  write: 0,
};

function entries(from: number, to: number): LogEntry[] {
  const all: LogEntry[] = [];
  for (let index = from; index <= to; index++) {
    all.push({ index, term: 1, kind: 'command', data: new Uint8Array(0) });
  }
  return all;
}

describe('a replica', () => {
  /** `failsAt`: index of an entry that cannot be applied. */
  function newReplica(failsAt = 0) {
    const world = newWorld();
    const clock = world.clock(0);
    const outputs: Output[] = [];
    const done: string[] = [];
    /** Number of steps that were done when each sync began. */
    const syncsAt: number[] = [];
    let now = 0;
    const replica = new Replica({
      consensus: {
        take: () => outputs.shift() ?? null,
        persisted: (write: number) => done.push(`persisted ${write}`),
        applied: () => {},
      } as never,
      wal: {
        append: () => {},
        sync: async () => {
          syncsAt.push(done.length);
          await world.sleep(5);
          done.push('synced');
        },
      } as never,
      // Each entry takes 4 ms to apply, so the replica yields to the event loop after a few entries.
      clock: { ...clock, defer: (fn: () => void) => clock.defer(fn), monotonicMs: () => now } as never,
      observer: { synced: () => {}, applied: () => {} } as never,
      send: () => done.push('sent'),
      apply: (entry) => {
        if (entry.index === failsAt) throw new Error('defect');
        now += 4;
        done.push(`applied ${entry.index}`);
      },
      applied: () => {},
      reads: (reads) => done.push(`read ${reads[0]!.context}`),
      pause: () => null,
      standing: () => {},
      install: async () => {
        done.push('install begins');
        await world.sleep(20);
        done.push('install ends');
      },
      fatal: (error) => done.push(`fatal ${error.message}`),
    });
    return { world, outputs, done, syncsAt, replica };
  }

  const mark = { index: 50, term: 1, membership: {} } as SnapshotMark;

  it('sends messages before its write is on disk, and reports the write to consensus only after the sync', async () => {
    const { world, outputs, done, replica } = newReplica();
    outputs.push({ ...noOutput, entries: entries(1, 1), mustSync: true, write: 1, messages: [{} as never] });
    replica.pump();
    expect(done).toEqual(['sent']);
    await pass(world, 10);
    expect(done).toEqual(['sent', 'synced', 'persisted 1']);
  });

  it('starts the sync of new entries before it applies earlier ones', () => {
    const { outputs, done, syncsAt, replica } = newReplica();
    outputs.push({ ...noOutput, entries: entries(2, 2), committed: entries(1, 1), mustSync: true, write: 2 });
    replica.pump();
    expect([syncsAt, done]).toEqual([[0], ['applied 1']]);
  });

  it('applies no entry while a snapshot replaces the state', async () => {
    const { world, outputs, done, replica } = newReplica();
    outputs.push({ ...noOutput, committed: entries(1, 20) });
    outputs.push({ ...noOutput, snapshot: mark, mustSync: true, write: 1 });
    replica.pump();
    await pass(world, 100);
    const begins = done.indexOf('install begins');
    expect(done.slice(begins)).toEqual(['install begins', 'install ends', 'synced', 'persisted 1']);
    expect(done).not.toContain('applied 20');
  });

  it('answers reads that arrive together with a snapshot', async () => {
    const { world, outputs, done, replica } = newReplica();
    outputs.push({
      ...noOutput,
      snapshot: mark,
      mustSync: true,
      write: 1,
      reads: [{ context: 'r', index: 50 }],
    });
    replica.pump();
    await pass(world, 100);
    expect(done).toContain('read r');
  });

  it('reports a write that needs no sync at once, but not before an earlier sync has ended', async () => {
    const { world, outputs, done, replica } = newReplica();
    for (const write of [1, 2, 3]) {
      outputs.push({ ...noOutput, mustSync: write === 2, write });
      replica.pump();
    }
    expect(done).toEqual(['persisted 1']);
    await pass(world, 10);
    expect(done).toEqual(['persisted 1', 'synced', 'persisted 2', 'persisted 3']);
  });

  it('stops for good if an entry fails in a later turn of the event loop', async () => {
    const { world, outputs, done, replica } = newReplica(5);
    outputs.push({ ...noOutput, committed: entries(1, 9) });
    replica.pump();
    expect(done.at(-1)).toBe('applied 3');
    await pass(world, 10);
    outputs.push({ ...noOutput, committed: entries(10, 10), messages: [{} as never] });
    replica.pump();
    await pass(world, 10);
    expect(done.slice(3)).toEqual(['applied 4', 'fatal defect']);
  });

  it('sends the messages that arrive together with a snapshot after its installation', async () => {
    const { world, outputs, done, replica } = newReplica();
    outputs.push({ ...noOutput, snapshot: mark, mustSync: true, write: 1, messages: [{} as never] });
    replica.pump();
    await pass(world, 100);
    expect(done).toEqual(['install begins', 'install ends', 'sent', 'synced', 'persisted 1']);
  });

  it('installs no snapshot if it is stopped during the sync before it', async () => {
    const { world, outputs, done, replica } = newReplica();
    outputs.push({ ...noOutput, entries: entries(1, 1), mustSync: true, write: 1 });
    replica.pump();
    outputs.push({ ...noOutput, snapshot: mark, mustSync: true, write: 2 });
    replica.pump();
    await settled(world, replica.stop());
    expect(done).toEqual(['synced']);
  });

  it('stops only after a sync or the installation of a snapshot has ended', async () => {
    const { world, outputs, done, replica } = newReplica();
    outputs.push({ ...noOutput, entries: entries(1, 1), mustSync: true, write: 1 });
    replica.pump();
    outputs.push({ ...noOutput, snapshot: mark, mustSync: true, write: 2 });
    replica.pump();
    await pass(world, 10);
    let stopped = false;
    void replica.stop().then(() => {
      stopped = true;
    });
    await pass(world, 5);
    expect(stopped).toBe(false);
    await pass(world, 100);
    expect(stopped).toBe(true);
    expect(done.at(-1)).toBe('install ends');
  });
});
