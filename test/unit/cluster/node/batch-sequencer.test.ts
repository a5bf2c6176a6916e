import { beforeEach, describe, expect, it } from 'vitest';
import type { ProposalResult } from '../../../../src/cluster/consensus/types.js';
import { BatchSequencer } from '../../../../src/cluster/node/proposals/batch-sequencer.js';
import { BATCH_HEAD_BYTES } from '../../../../src/cluster/state/encoding/codec.js';
import { encodeNodeUp } from '../../../../src/cluster/state/index.js';
import { MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import type { World } from '../../../simulator/world.js';
import { Machine, newWorld, pass } from './parts.js';

/**
 * `accept` returns null for an accepted or repeated batch, 0 for an unknown incarnation, and otherwise the number from which the
 * sender must resend.
 */
describe('the batch sequencer', () => {
  let world: World;
  let machine: Machine;
  let sequencer: BatchSequencer;
  let proposed: Uint8Array[];
  let answer: ProposalResult;
  let incarnation: number;
  let mayStamp: boolean;
  let wantsTurn: boolean;
  let uncommitted: number;

  beforeEach(() => {
    world = newWorld();
    mayStamp = true;
    wantsTurn = false;
    uncommitted = 0;
    machine = new Machine();
    proposed = [];
    answer = 'accepted';
    const consensus = {
      propose: (entries: readonly Uint8Array[]) => {
        if (answer === 'accepted') proposed.push(...entries);
        return answer;
      },
      get uncommittedBytes() {
        return uncommitted;
      },
    };
    sequencer = new BatchSequencer({
      stallMs: Number.POSITIVE_INFINITY,
      core: machine.core,
      consensus: consensus as never,
      clock: world.clock(0),
      clocks: {
        get mayStamp() {
          return mayStamp;
        },
        wallMs: () => world.clock(0).wallMs(),
      },
      scheduleTurn: () => {
        wantsTurn = true;
      },
    });
    incarnation = machine.nodeUp('n2');
    sequencer.open(0);
  });

  function batch(number: number): Uint8Array {
    return machine.batch(incarnation, number, (builder) => builder.pause('default', 'f', number % 2 === 0));
  }

  /** A batch with `bytes` bytes of commands. */
  function sized(number: number, bytes: number): Uint8Array {
    return Buffer.concat([batch(number).subarray(0, BATCH_HEAD_BYTES), new Uint8Array(bytes)]);
  }

  it('accepts each batch once and in order', () => {
    expect(sequencer.accept('n2', incarnation, 1, batch(1))).toBeNull();
    expect(sequencer.accept('n2', incarnation, 1, batch(1))).toBeNull();
    expect(sequencer.accept('n2', incarnation, 3, batch(3))).toBe(2);
    expect(sequencer.accept('n2', incarnation, 2, batch(2))).toBeNull();
    sequencer.flush();
    expect(proposed).toHaveLength(1);
    machine.core.apply(++machine.index, proposed[0]!, machine.effects);
    expect(machine.core.lastBatch(incarnation)).toBe(2);
  });

  it('keeps batches until the clock of its node may be used for timestamps', () => {
    mayStamp = false;
    expect(sequencer.accept('n2', incarnation, 1, batch(1))).toBeNull();
    sequencer.flush();
    expect(proposed).toHaveLength(0);
    mayStamp = true;
    wantsTurn = false;
    sequencer.clockRead();
    expect(wantsTurn).toBe(true);
    sequencer.flush();
    expect(proposed).toHaveLength(1);
    // No batch is waiting any more.
    wantsTurn = false;
    sequencer.clockRead();
    expect(wantsTurn).toBe(false);
  });

  it('refuses batches of an unknown incarnation', () => {
    incarnation += 7;
    expect(sequencer.accept('n2', incarnation, 1, batch(1))).toBe(0);
  });

  it('rejects a batch whose header does not match its frame, because an unreadable log entry stops every replica', () => {
    const good = batch(1);
    const changed = (at: number, byte: number) => {
      const bytes = Buffer.from(good);
      bytes[at] = byte;
      return bytes;
    };
    const up = encodeNodeUp({ name: 'n2', nonce: 1, grpc: '', http: '', version: '0' });
    const malformed: [string, number, number, Uint8Array][] = [
      ['a batch of version 9', incarnation, 1, changed(0, 9)],
      ['a batch of kind 1 under', incarnation, 1, changed(1, 1)],
      ['a batch of kind 7 under', incarnation, 1, changed(1, 7)],
      ['in the frame of batch 1', incarnation, 1, batch(2)],
      ['in the frame of batch 1', incarnation + 1, 1, good],
      ['a batch of 0 commands', incarnation, 1, changed(BATCH_HEAD_BYTES - 4, 0)],
      ['commands in', incarnation, 1, changed(BATCH_HEAD_BYTES - 1, 200)],
      ['more bytes, but only', incarnation, 1, good.subarray(0, 10)],
      ['a batch of kind 2 under incarnation 0', 0, 0, good],
      ['a NodeUp of n2', 0, 0, up],
      ['more bytes, but only', 0, 0, up.subarray(0, up.length - 2)],
      ['a NodeUp with an invalid form', 0, 0, Buffer.concat([up, Buffer.alloc(1)])],
    ];
    for (const [why, of, number, bytes] of malformed) {
      const accept = () => sequencer.accept('n3', of, number, bytes);
      expect(accept, why).toThrow(MalformedBytesError);
      expect(accept).toThrow(why);
    }
    sequencer.flush();
    expect(proposed).toEqual([]);
    expect(sequencer.accept('n2', 0, 0, up)).toBeNull();
    expect(sequencer.accept('n2', incarnation, 1, good)).toBeNull();
  });

  it('of a new leader expects the batch that follows the last one in the log', () => {
    machine.entry([batch(1)]);
    sequencer.close();
    sequencer.open(0);
    expect(sequencer.accept('n2', incarnation, 1, batch(1))).toBeNull();
    sequencer.flush();
    expect(proposed).toEqual([]);
    expect(sequencer.accept('n2', incarnation, 3, batch(3))).toBe(2);
  });

  it('accepts a batch again if it was proposed in an earlier term and its log entry was lost', () => {
    sequencer.accept('n2', incarnation, 1, batch(1));
    sequencer.flush();
    sequencer.close();
    sequencer.open(0);
    proposed = [];
    expect(sequencer.accept('n2', incarnation, 1, batch(1))).toBeNull();
    sequencer.flush();
    expect(proposed).toHaveLength(1);
  });

  it('keeps batches while consensus drops proposals', () => {
    answer = 'dropped';
    sequencer.accept('n2', incarnation, 1, batch(1));
    sequencer.flush();
    expect(sequencer.isOpen).toBe(true);
    answer = 'accepted';
    sequencer.flush();
    expect(proposed).toHaveLength(1);
    sequencer.flush();
    expect(proposed).toHaveLength(1);
  });

  it('delays small batches while many bytes are uncommitted', () => {
    uncommitted = 16 * 1024 - 1;
    sequencer.accept('n2', incarnation, 1, batch(1));
    sequencer.flush();
    expect(proposed).toHaveLength(1);

    uncommitted = 16 * 1024;
    sequencer.accept('n2', incarnation, 2, sized(2, 30 * 1024));
    sequencer.accept('n2', incarnation, 3, sized(3, 30 * 1024));
    sequencer.flush();
    expect(proposed).toHaveLength(1);
    sequencer.accept('n2', incarnation, 4, sized(4, 4 * 1024));
    sequencer.flush();
    expect(proposed).toHaveLength(2);

    sequencer.accept('n2', incarnation, 5, batch(5));
    sequencer.accept('n2', incarnation, 6, batch(6));
    sequencer.flush();
    expect(proposed).toHaveLength(2);
    // Once the earlier entries are applied, all waiting batches go into one entry.
    uncommitted = 0;
    wantsTurn = false;
    sequencer.afterApply();
    expect(wantsTurn).toBe(true);
    sequencer.flush();
    expect(proposed).toHaveLength(3);
    sequencer.flush();
    expect(proposed).toHaveLength(3);
  });

  it('closes when its node no longer leads', () => {
    answer = 'not-leader';
    sequencer.accept('n2', incarnation, 1, batch(1));
    sequencer.flush();
    expect(sequencer.isOpen).toBe(false);
  });

  it('refuses a batch while 1,024 others wait, but still accepts a NodeUp', () => {
    let number = 1;
    while (sequencer.accept('n2', incarnation, number, batch(number)) === null) number += 1;
    expect(number).toBe(1_025);
    const up = encodeNodeUp({ name: 'n3', nonce: 1, grpc: '', http: '', version: '0' });
    for (let i = 0; i < 10; i++) expect(sequencer.accept('n3', 0, 0, up)).toBeNull();
    expect(sequencer.accept('n2', incarnation, number, batch(number))).toBe(number);
  });

  it('rule: bounded apply - log entries have at most 1 MiB', () => {
    for (let number = 1; number <= 4; number++)
      sequencer.accept('n2', incarnation, number, sized(number, 200 * 1024));
    sequencer.flush();
    expect(proposed).toHaveLength(2);
    for (const entry of proposed) expect(entry.length).toBeLessThanOrEqual(1024 * 1024);
  });

  it('does not advance the elapsed time while there is no leader', async () => {
    const before = machine.core.elapsedUs;
    sequencer.close();
    await pass(world, 60_000);
    sequencer.open(0);
    expect(sequencer.elapsedUs()).toBe(before);
    await pass(world, 5);
    expect(sequencer.elapsedUs()).toBe(before + 5_000);
  });

  it('delays the deletion of expired records by at most a second', async () => {
    let wall = 0;
    let expiryWall = 0;
    const core = {
      elapsedUs: 0,
      wall: 0,
      nextDue: () => ({ elapsedUs: Number.POSITIVE_INFINITY, wall, expiryWall, hasWork: false }),
    };
    const one = new BatchSequencer({
      stallMs: Number.POSITIVE_INFINITY,
      core: core as never,
      consensus: {
        propose: (entries: Uint8Array[]) => {
          proposed.push(...entries);
          return 'accepted';
        },
      } as never,
      clock: world.clock(0),
      clocks: { mayStamp: true, wallMs: () => world.clock(0).wallMs() },
      scheduleTurn: () => {},
    });
    wall = Number.POSITIVE_INFINITY;
    expiryWall = world.clock(0).wallMs() + 100;
    one.open(0);
    await pass(world, 1_050);
    one.flush();
    expect(proposed).toEqual([]);
    await pass(world, 60);
    one.flush();
    expect(proposed).toHaveLength(1);
  });

  it('proposes a Tick when a timer is due', async () => {
    const spec = {
      id: '01KDVDNW00ABCDEFGHJKMNPQRS',
      function: 'f',
      payload: new Uint8Array(0),
      payloadBlob: null,
      contentType: '',
      metadata: [],
      priority: 1,
      runAtWall: 0,
      delayMs: 500,
      uniqueKey: '',
      retry: null,
      runTimeoutMs: 0,
      startDeadlineWall: 0,
      retentionMs: -1,
      traceparent: '',
      foreground: false,
      seed: 1,
    } as const;
    machine.entry([machine.batch(incarnation, 1, (builder) => builder.submit('default', spec))]);
    const seq = machine.core.seqOf('default', spec.id);
    expect(machine.core.stateOf(seq)).toBe('scheduled');
    sequencer.afterApply();
    await pass(world, 400);
    sequencer.flush();
    expect(proposed).toEqual([]);
    await pass(world, 200);
    // A dropped Tick is proposed again, although no entry is applied meanwhile.
    answer = 'dropped';
    sequencer.flush();
    expect(proposed).toEqual([]);
    answer = 'accepted';
    sequencer.flush();
    expect(proposed).toHaveLength(1);
    sequencer.flush();
    expect(proposed).toHaveLength(1);
    machine.core.apply(++machine.index, proposed[0]!, machine.effects);
    expect(machine.core.stateOf(seq)).toBe('queued');
  });
});
