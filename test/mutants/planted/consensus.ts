import type { Edit, Mutant } from '../mutant.js';

const CONFORMANCE = 'test/unit/cluster/consensus/raft-consensus.test.ts';
const CONTEXT_OF_THE_FOLLOWER: Edit = {
  text: 'request.entries = [new Entry({ data: String(++this.#readCount) }), ...request.entries];',
  replacement: '',
};
const REPEATED_ID: Edit = { text: '++this.#messageCount', replacement: '0' };

/** Bugs in elections and in the commit of log entries. */
export const CONSENSUS: readonly Mutant[] = [
  {
    name: 'append answered before its sync',
    rule: 'a follower acknowledges only entries that are on its disk',
    faults: ['slow-disk', 'power-loss', 'power-loss-all', 'crash'],
    edits: [
      {
        text: 'return message.reject || message.index === 0 ? 0 : newest;',
        replacement: 'return 0;',
      },
    ],
  },
  {
    name: 'apply before commit',
    rule: 'only committed entries are applied',
    edits: [
      {
        text: 'const upTo = Math.min(raft.raftLog.committed, this.#durability.index);',
        replacement: 'const upTo = this.#durability.index;',
      },
      {
        text: 'raft.raftLog.appliedTo(index);',
        replacement: 'raft.raftLog.appliedTo(Math.min(index, raft.raftLog.committed));',
      },
    ],
  },
  {
    name: 'commit by half',
    rule: 'an entry is committed only when more than half of the voters have it',
    edits: [
      {
        text: 'const pos = n - (Math.floor(n / 2) + 1);',
        replacement: 'const pos = n - Math.floor(n / 2);',
      },
    ],
  },
  {
    name: 'commit without the current-term rule',
    rule: 'an entry of an earlier term is committed only together with a later entry of the current term',
    faults: ['old-entries', 'crash'],
    edits: [
      {
        text: 'this.zeroTermOnErrCompacted(...this.term(maxIndex)) === term) {',
        replacement: 'term > 0) {',
      },
    ],
  },
  {
    name: 'two votes in a term',
    rule: 'a node votes at most once in a term',
    edits: [
      {
        text: '(this.lead === raft_pb_1.ridnone && this.vote === raft_pb_1.ridnone) ||',
        replacement: 'this.lead === raft_pb_1.ridnone ||',
      },
    ],
  },
  {
    name: 'vote for a candidate with an older log',
    rule: 'a node votes only for candidates whose log is at least as recent as its own',
    faults: ['laggard'],
    edits: [
      {
        text: 'return term > this.lastTerm() || (term === this.lastTerm() && lasti >= this.lastIndex());',
        replacement: 'return term >= this.lastTerm();',
      },
    ],
  },
  {
    name: 'conflicting entries kept',
    rule: 'a follower replaces entries that conflict with those of the leader',
    edits: [
      {
        text: 'if (!this.matchTerm(ne.index, ne.term)) {',
        replacement: 'if (ne.index > this.lastIndex()) {',
      },
    ],
  },
  {
    name: "old leader's append accepted",
    rule: 'messages from a leader of an earlier term are ignored',
    // During a transfer, a delayed append of the old leader can reach its successor after the election has begun.
    faults: ['transfer', 'message-delay'],
    edits: [
      {
        text: 'else if (m.term < this.term) {',
        replacement: 'else if (m.term < this.term && m.type !== raft_pb_1.MessageType.MsgApp) {',
      },
    ],
  },
  {
    name: 'heartbeat commits entries that the follower lacks',
    rule: 'the commit index in a heartbeat does not exceed the log that the follower is known to have',
    edits: [
      {
        text: '!== void 0 ? _b : 0, this.raftLog.committed);\n        const m = new raft_pb_1.Message({\n            to: to,\n            type: raft_pb_1.MessageType.MsgHeartbeat,',
        replacement:
          '!== void 0 ? this.raftLog.committed : 0, this.raftLog.committed);\n        const m = new raft_pb_1.Message({\n            to: to,\n            type: raft_pb_1.MessageType.MsgHeartbeat,',
      },
    ],
  },
  {
    name: 'ReadIndex without a quorum',
    rule: 'a leader answers a read only after a majority has confirmed its leadership',
    faults: ['deposed-leader', 'transfer'],
    edits: [
      {
        text: '        checkQuorum: true,\n',
        replacement: '        checkQuorum: true,\n        readOnlyOption: 1,\n',
      },
    ],
  },
  {
    name: 'read confirmed by a late heartbeat',
    rule: 'a response to a heartbeat confirms only reads that began before the heartbeat was sent',
    faults: ['late-frames'],
    edits: [CONTEXT_OF_THE_FOLLOWER, REPEATED_ID],
  },
  {
    name: 'read context of the follower',
    rule: 'the contexts of heartbeats are unique, whatever ids the followers send',
    edits: [CONTEXT_OF_THE_FOLLOWER],
    test: { file: CONFORMANCE, title: 'a late repetition with the same id' },
  },
  {
    name: 'repeated read id',
    rule: 'a follower never sends the id of a read request twice',
    edits: [REPEATED_ID],
    test: { file: CONFORMANCE, title: 'each repetition has its own id' },
  },
];
