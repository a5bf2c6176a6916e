import { Message, MessageType } from '@coaty/consensus.raft/ported/raftpb/raft.pb.js';
import { describe, expect, test } from 'vitest';
import { Durability } from '../../../../src/cluster/consensus/durability.js';
import {
  createConsensus,
  messageFromWire,
  messageToWire,
  raftIdFromDiskId,
} from '../../../../src/cluster/consensus/index.js';
import { decodeProposal, encodeProposal } from '../../../../src/cluster/consensus/membership.js';
import type {
  ConsensusOptions,
  InitialState,
  MembershipChange,
} from '../../../../src/cluster/consensus/types.js';
import { Withheld } from '../../../../src/cluster/consensus/withheld.js';
import { InvariantError } from '../../../../src/shared/base/invariant.js';
import { SILENT_LOG } from '../../../../src/shared/base/log.js';
import { logTo } from '../../../support/log.js';
import { bytes, Cluster, members, text } from './cluster.js';

describe('Raft ids', () => {
  test('rule: formation - a Raft id derives from the disk id: its first 52 bits', () => {
    expect(raftIdFromDiskId('00000000000010000000000000000000')).toBe(1);
    expect(raftIdFromDiskId('fffffffffffff0000000000000000000')).toBe(2 ** 52 - 1);
    expect(raftIdFromDiskId('0123456789ABCdef0123456789abcdef')).toBe(0x123456789abc);
  });

  test('are never 0', () => {
    expect(raftIdFromDiskId('0'.repeat(32))).toBe(1);
  });

  test.each(['', 'abc', 'g'.repeat(32), `0x${'1'.repeat(30)}`])(
    'are not derived from the invalid disk id %j',
    (hex) => {
      expect(() => raftIdFromDiskId(hex)).toThrow(RangeError);
    },
  );
});

describe('the durable index', () => {
  test('includes written entries that no pending write replaces', () => {
    const durability = new Durability(10);
    const first = durability.begin(11, 20);
    const hard = durability.begin(0, 0);
    const replaced = durability.begin(15, 16);
    expect(durability.index).toBe(10);
    durability.persisted(first);
    expect(durability.index).toBe(14);
    durability.persisted(hard);
    expect(durability.index).toBe(14);
    durability.persisted(replaced);
    expect(durability.index).toBe(16);
  });

  test('does not fall if an earlier write is reported late', () => {
    const durability = new Durability(10);
    const writes = [durability.begin(11, 12), durability.begin(13, 14)];
    for (const write of writes.toReversed()) durability.persisted(write);
    expect([durability.index, durability.lastCompleted]).toEqual([14, writes[1]]);
  });

  test('rule: durable index - a truncation lowers it at once', () => {
    const durability = new Durability(10);
    const write = durability.begin(6, 6);
    expect(durability.index).toBe(5);
    durability.persisted(write);
    expect(durability.index).toBe(6);
  });

  test('rule: durable index - the completed sync of entries that were replaced meanwhile does not raise it', () => {
    const durability = new Durability(10);
    const first = durability.begin(11, 20);
    durability.begin(15, 16);
    durability.begin(15, 20);
    durability.persisted(first);
    expect(durability.index).toBe(14);
    durability.persisted(3);
    expect(durability.index).toBe(20);
  });

  test('rejects the completion of a write that was not started', () => {
    expect(() => new Durability(0).persisted(1)).toThrow(InvariantError);
  });
});

describe('responses that wait for the disk', () => {
  const answer = (to: string, term: number, index: number) =>
    new Message({ type: MessageType.MsgAppResp, from: '2', to, term, index });
  const released = (withheld: Withheld, done: number, term: number) => {
    const out: Message[] = [];
    withheld.release(done, term, out);
    return out.map(({ to, term: of, index }) => `${index} of term ${of} to ${to}`);
  };

  test('rule: durable index - append responses are reduced to the one with the highest index, per leader', () => {
    const withheld = new Withheld();
    withheld.hold(answer('1', 4, 7), 1);
    withheld.hold(answer('1', 4, 9), 2);
    withheld.hold(answer('1', 4, 12), 3);
    expect(released(withheld, 0, 4)).toEqual([]);
    expect(released(withheld, 2, 4)).toEqual(['9 of term 4 to 1']);
    expect(released(withheld, 3, 4)).toEqual(['12 of term 4 to 1']);
    expect(released(withheld, 3, 4)).toEqual([]);
  });

  test('rule: durable index - append responses of an earlier term are dropped', () => {
    const withheld = new Withheld();
    withheld.hold(answer('1', 4, 30), 1);
    withheld.hold(answer('3', 5, 12), 2);
    expect(released(withheld, 2, 5)).toEqual(['12 of term 5 to 3']);
    // The same node is leader again. Entries that were confirmed to it in term 4 may have been replaced since.
    withheld.hold(answer('1', 5, 30), 3);
    withheld.hold(answer('1', 6, 14), 4);
    expect(released(withheld, 4, 6)).toEqual(['14 of term 6 to 1']);
  });
});

describe('membership entries', () => {
  test('are decoded as they were encoded', () => {
    const changes = [
      { kind: 'remove', id: 2 ** 52 + 1 },
      { kind: 'add-learner', id: 7 },
      { kind: 'promote', id: 1 },
    ] as const;
    const back = decodeProposal(encodeProposal({ changes, context: bytes('context') }));
    expect(back.changes).toEqual(changes);
    expect(text(back.context)).toBe('context');
  });
});

describe('the state found on disk', () => {
  const start = (initial: Partial<InitialState>) => {
    const found: InitialState = {
      hardState: { term: 3, vote: 0, commit: 1 },
      mark: { index: 1, term: 1, membership: members([1]) },
      entries: [],
      ...initial,
    };
    const options: ConsensusOptions = {
      id: 1,
      initial: found,
      electionTicks: 10,
      heartbeatTicks: 1,
      maxMessageBytes: 1000,
      maxInflight: 4,
      maxUncommittedBytes: 1000,
      random: () => 0,
      log: SILENT_LOG,
    };
    return createConsensus(options);
  };
  const entry = (index: number, term: number) => ({
    index,
    term,
    kind: 'command' as const,
    data: bytes('x'),
  });

  test('is rejected if the log has a gap', () => {
    expect(() => start({ entries: [entry(3, 1)] })).toThrow(InvariantError);
  });

  test('is rejected if the log is ahead of the term', () => {
    expect(() => start({ entries: [entry(2, 4)] })).toThrow(InvariantError);
  });

  test('is rejected if terms decrease along the log', () => {
    expect(() => start({ entries: [entry(2, 2), entry(3, 1)] })).toThrow(InvariantError);
  });

  test('is rejected if it has members without a snapshot', () => {
    const mark = { index: 0, term: 0, membership: members([1]) };
    expect(() => start({ mark })).toThrow(InvariantError);
    expect(start({ mark: { ...mark, membership: members([]) } }).status()).toMatchObject({ lastIndex: 0 });
  });

  test('is protected against a wrong index for applied(), applyMembership() and compact()', () => {
    const node = start({});
    node.campaign();
    node.take();
    expect(() => node.applied(2)).toThrow(InvariantError);
    expect(() => node.applyMembership(entry(2, 1))).toThrow(InvariantError);
    expect(() => node.compact({ index: 2, term: 4, membership: members([1]) }, 3)).toThrow(InvariantError);
  });
});

test.each([
  [0, 'the unknown format 99'],
  [5, 'a change of an unknown kind'],
])('a membership entry with an unknown value in byte %i is refused', (at, message) => {
  const data = encodeProposal({ changes: [{ kind: 'remove', id: 2 }], context: bytes('') });
  data[at] = 99;
  expect(() => decodeProposal(data)).toThrow(message);
});

test('a follower cannot transfer the leadership', () => {
  const cluster = new Cluster({
    factory: createConsensus,
    codec: { toWire: messageToWire, fromWire: messageFromWire },
    voters: [1, 2, 3],
  });
  const leader = cluster.elect(1);
  cluster.settle();
  const { consensus } = cluster.node(2);
  consensus.transferTo(3);
  expect(consensus.take()).toBeNull();
  cluster.tick(5);
  expect(cluster.leader).toBe(leader);
});

describe('a committed membership change', () => {
  function committed(change: MembershipChange, voters: number[]) {
    const data = encodeProposal({ changes: [change], context: bytes('') });
    const logged: string[] = [];
    const node = createConsensus({
      id: 1,
      initial: {
        hardState: { term: 1, vote: 0, commit: 2 },
        mark: { index: 1, term: 1, membership: members(voters) },
        entries: [{ index: 2, term: 1, kind: 'membership', data }],
      },
      electionTicks: 10,
      heartbeatTicks: 1,
      maxMessageBytes: 1000,
      maxInflight: 4,
      maxUncommittedBytes: 1000,
      random: () => 0,
      log: logTo(({ event }) => logged.push(event)),
    });
    return { node, entry: node.take()!.committed[0]!, logged };
  }

  test('is ignored if it would leave no voter', () => {
    const { node, entry, logged } = committed({ kind: 'remove', id: 1 }, [1]);
    expect(node.applyMembership(entry).membership).toEqual(members([1]));
    expect(logged).toContain('raft.change_ignored');
  });

  test('does not replace the membership of a snapshot that has arrived meanwhile', () => {
    const { node, entry } = committed({ kind: 'add-learner', id: 7 }, [1, 2, 3]);
    node.step(messageFromWire([7, 1, 2, 5, 0, 0, 0, 0, 0, '', [], [9, 4, [1, 2], [], [], [], 0]]));
    expect(node.applyMembership(entry).membership).toEqual(members([1, 2]));
  });
});
