import { beforeEach, describe, expect, it } from 'vitest';
import { CommandBuffer } from '../../../../src/cluster/node/proposals/command-buffer.js';
import { ProposalQueue } from '../../../../src/cluster/node/proposals/proposal-queue.js';
import { waiters } from '../../../../src/cluster/state/commands/jobs.js';
import { pause } from '../../../../src/cluster/state/commands/pauses.js';
import { createBatchBuilder } from '../../../../src/cluster/state/encoding/batch-builder.js';
import { NO_EFFECTS } from '../../../../src/cluster/state/index.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { Machine, newWorld } from './parts.js';

/** Goal: the changes of many connections in one turn of the event loop become one command when the batch is encoded. */
describe('a command buffer', () => {
  let machine: Machine;
  let proposals: ProposalQueue;
  let buffer: CommandBuffer;
  let sent: Uint8Array[];
  let encoded: [number, number][][];
  let hasLeader: boolean;

  beforeEach(() => {
    machine = new Machine();
    sent = [];
    encoded = [];
    hasLeader = true;
    proposals = new ProposalQueue({
      core: machine.core,
      builder: createBatchBuilder(),
      clock: newWorld().clock(0),
      log: SILENT_LOG,
      observer: { proposed: () => {} } as never,
      pendingBytesMax: 1_000_000,
      deliver: (_incarnation, _seq, bytes) => sent.push(bytes) > 0,
      leaderInReach: () => hasLeader,
      scheduleTurn: () => {},
    });
    machine.effects = {
      ...NO_EFFECTS,
      batchStart: (incarnation, seq) => proposals.batchStart(incarnation, seq),
      batchEnd: () => proposals.batchEnd(machine.index),
    };
    buffer = new CommandBuffer(proposals, (items) => {
      encoded.push([...items]);
      return waiters(Array.from(items, ([seq, change]) => ({ seq, change })));
    });
    // The buffer has measured its largest command.
    encoded = [];
    proposals.begin(machine.nodeUp('n1'));
  });

  /** Number of commands in each batch that was sent. */
  const commands = (): number[] => sent.map((bytes) => Buffer.from(bytes).readUInt32LE(18));

  it('combines its changes into one command, among other proposals', () => {
    buffer.add(1, 1);
    proposals.propose({
      bytes: 100,
      repeatable: false,
      encode: (builder) => pause({ namespace: 'default', fn: 'f', paused: true }).encode(builder),
      done: () => {},
      failed: () => {},
    });
    buffer.add(2, -1);
    buffer.add(1, 1);
    proposals.flush();
    expect(encoded).toEqual([
      [
        [1, 2],
        [2, -1],
      ],
    ]);
    expect(commands()).toEqual([2]);
    buffer.add(3, 1);
    proposals.flush();
    expect(encoded[1]).toEqual([[3, 1]]);
  });

  it('omits keys that were removed or add up to 0, and sends no empty command', () => {
    buffer.add(1, 1);
    buffer.remove(1);
    buffer.add(2, 1);
    buffer.add(2, -1);
    proposals.flush();
    expect(encoded).toEqual([]);
    expect(sent).toEqual([]);
    expect(proposals.pendingBytes).toBe(0);
    // A change that is already encoded cannot be removed.
    buffer.add(3, 1);
    proposals.flush();
    buffer.remove(3);
    expect(encoded).toEqual([[[3, 1]]]);
  });

  it('waits for a leader, and splits its changes into commands of bounded size', () => {
    hasLeader = false;
    for (let key = 1; key <= 1_000; key++) buffer.add(key, 1);
    proposals.flush();
    expect(encoded).toEqual([]);
    buffer.add(1_001, 1);
    hasLeader = true;
    proposals.flush();
    expect(encoded.map((items) => items.length)).toEqual([256, 256, 256, 233]);
    expect(encoded.flat()).toHaveLength(1_001);
  });

  it('discards all changes at the end of an incarnation, encoded or not', () => {
    buffer.add(1, 1);
    proposals.flush();
    buffer.add(2, 1);
    proposals.retire('none');
    buffer.clear();
    buffer.add(3, 1);
    encoded = [];
    sent = [];
    proposals.begin(machine.nodeUp('n1', 2));
    proposals.flush();
    expect(encoded).toEqual([[[3, 1]]]);
    machine.entry(sent);
    expect(proposals.pendingBytes).toBe(0);
  });
});
